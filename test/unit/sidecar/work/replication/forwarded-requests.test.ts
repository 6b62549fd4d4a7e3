/** In the rig, `a` is the primary, and `c` its backup. */
import { expect, test } from "vitest";
import { contiguous } from "../../../../../runtime/pure/collections/gathered-bytes.ts";
import { jobIn } from "../../../../../sidecar/work/jobs/state-records.ts";
import { decodePodMessage, encodePodMessage } from "../../../../../sidecar/work/wire/pod-codec.ts";
import type { TestAdd } from "../../../../support/split-add.ts";
import { PodsRig } from "./pods-rig.ts";

function newRig(...parameters: ConstructorParameters<typeof PodsRig>): PodsRig {
  const rig = new PodsRig(...parameters);
  rig.carry = (message) => decodePodMessage(contiguous(encodePodMessage(message)));
  return rig;
}

/** An add whose request has 5,000 bytes of this value. */
function largeAdd(rig: PodsRig, byte: number, options: TestAdd = {}) {
  const input = rig.addInput(options, 5_000);
  input.request.fill(byte);
  return input;
}

/** The requests that the primary has sent so far, each by the value of its bytes. */
function sentRequests(rig: PodsRig): number[] {
  return rig
    .all("sendToPod")
    .flatMap(({ message: { kind } }) => (kind.case === "changes" ? [kind.value] : []))
    .flatMap(({ records }) => records?.records ?? [])
    .flatMap(({ kind }) => jobIn(kind)?.request[0] ?? []);
}

function expectAfterFailover(rig: PodsRig, bytes: readonly number[]): void {
  rig.set("ended", "a");
  const jobs = [...rig.queue.sequences()].map((it) => jobIn(rig.queue.record(it, rig.nowMs)));
  const requests = jobs.flatMap((job) =>
    job ? [[job.request.length, ...new Set(job.request)]] : [],
  );
  expect(requests).toEqual(bytes.map((byte) => [5_000, byte]));
}

test("only the requests that the backup has forwarded do not travel to it", () => {
  const rig = newRig();
  rig.frozen = "a";
  rig.give("c", largeAdd(rig, 1), largeAdd(rig, 2, { tenant: "acme" }));
  rig.give("b", largeAdd(rig, 3));
  rig.frozen = undefined;
  rig.give("a", largeAdd(rig, 4));
  expect(rig.all("reply").map(({ reply }) => reply.kind)).toEqual(Array(4).fill("added"));
  expect(sentRequests(rig)).toEqual([3, 4]);
  expectAfterFailover(rig, [1, 2, 3, 4]);
});

test("requests whose callers have gone are sent after all, and only once", () => {
  const rig = newRig();
  const inputs = [1, 2].map((byte) => largeAdd(rig, byte));
  rig.isHeld = (from) => from === "a";
  for (const input of inputs) rig.give("c", input);
  for (const { call } of inputs) rig.give("c", { type: "addCancelled", call });
  rig.release();
  expect(sentRequests(rig)).toEqual([1, 2]);
  expect(rig.pod("a").isRedundant(rig.nowMs)).toBe(true);
  expectAfterFailover(rig, [1, 2]);
});

test("a request that replaces that of an earlier job arrives at the backup", () => {
  const rig = newRig();
  for (const byte of [1, 2]) rig.give("c", largeAdd(rig, byte, { uniqueKey: "a", delayMs: 9_000 }));
  expectAfterFailover(rig, [2]);
});

test("a later backup gets the requests that the one before it had forwarded", () => {
  const rig = newRig();
  rig.give("c", largeAdd(rig, 1));
  rig.set("ended", "c");
  rig.wait(5_000);
  expect(rig.term.backup?.nodeId).toBe("b");
  expectAfterFailover(rig, [1]);
});
