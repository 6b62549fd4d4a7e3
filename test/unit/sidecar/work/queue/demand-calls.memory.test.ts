/** A queue in a process that is short of memory. */
import { expect, test } from "vitest";
import { DemandRig } from "../../../../support/demand-rig.ts";

const large = new Uint8Array(2 ** 21);
const memory = (isShort: boolean) => ({ type: "memory", isShort, dropBytes: 0 }) as const;

test("a queue short of memory refuses a large job with the reason, until memory is free", () => {
  const rig = new DemandRig();
  rig.handle(memory(true));
  const detail = expect.stringContaining("spillway.dev/memory-limit");
  expect(rig.tryAdd({}, large)).toMatchObject({ refusal: { code: "QUEUE_FULL", detail } });
  rig.handle(memory(false));
  expect(rig.queue.snapshot(rig.nowMs).fullRefusals).toEqual(detail);
  expect(rig.tryAdd({}, large)).toMatchObject({ kind: "added" });
});

test("a queue short of memory still accepts some small jobs, so others cannot starve it", () => {
  const rig = new DemandRig();
  rig.handle(memory(true));
  const kinds = Array.from({ length: 1_000 }, () => rig.tryAdd()?.kind);
  expect([kinds.at(0), kinds.at(-1)]).toEqual(["added", "refused"]);
});

test("an add with overflow wait also waits for memory", () => {
  const rig = new DemandRig({ queue: { overflow: "wait" } });
  rig.handle(memory(true));
  expect(rig.tryAdd({}, large)).toBeUndefined();
  expect(rig.handle(memory(true))).toEqual([]);
  expect(rig.handle(memory(false))).toMatchObject([{ reply: { kind: "added" } }]);
});
