import { expect, test } from "vitest";
import { chargeOf, noCharge } from "../../../../../sidecar/work/core/memory-charge.ts";
import { DemandRig } from "../../../../support/demand-rig.ts";
import type { TestAdd } from "../../../../support/split-add.ts";
import { restoreQueue } from "../queue-steps.ts";

const dayMs = 86_400_000;

/** A queue with the least room: 1,000 keys. */
function smallRig(options: ConstructorParameters<typeof DemandRig>[0] = {}): DemandRig {
  const rig = new DemandRig({ retention: { maxJobs: 0 }, ...options });
  rig.limitMemory(200_000);
  return rig;
}

/** Adds and ends jobs with new keys, until one is refused. @returns how many were not. */
function fill(rig: DemandRig, options: TestAdd = {}, most = 3_000): number {
  for (let count = 0; count < most; count++) {
    const reply = rig.tryAdd({ ...options, idempotencyKey: `key-${count}` });
    if (reply?.kind !== "added") return count;
    rig.cancel(reply.sequence);
  }
  return most;
}

test.for(["refuse", "wait"] as const)(
  "a new key is refused at once when the room is full, and a repeat is answered, with %s",
  (overflow) => {
    const rig = smallRig({ queue: { overflow } });
    expect(fill(rig)).toBe(1_000);
    expect(rig.tryAdd({ idempotencyKey: "new" })).toMatchObject({
      refusal: {
        code: "QUEUE_FULL",
        bound: 1_000,
        detail: expect.stringContaining("retention.keys.maxAge"),
      },
    });
    expect(rig.queue.report(rig.nowMs).fullRefusals).toContain("retention.keys.maxAge");
    expect(rig.tryAdd({ idempotencyKey: "key-0" })).toMatchObject({ created: false });
    expect(rig.tryAdd({})).toMatchObject({ created: true });
    rig.elapse(dayMs + 1_000);
    expect(rig.tryAdd({ idempotencyKey: "new" })).toMatchObject({ created: true });
  },
);

test("a tenant gets eight ninths of the room for keys, also after a failover", () => {
  const first = smallRig();
  expect(fill(first, { tenant: "flood" })).toBe(888);
  const rig = restoreQueue(first, smallRig());
  expect(rig.tryAdd({ tenant: "flood", idempotencyKey: "new" })?.kind).toBe("refused");
  expect(fill(rig, { tenant: "small" })).toBe(99);
});

test("the report says how full the room is for the tenant that has most", () => {
  const rig = smallRig();
  expect(rig.queue.report(0).keyRoom).toBeUndefined();
  fill(rig, { tenant: "flood" }, 711);
  expect(rig.queue.report(0).keyRoom).toEqual({ count: 711, usedShare: expect.closeTo(0.8, 2) });
});

test("the keys of other Demands take room, but never the least", () => {
  const roomBeside = (keyBytes: number) => {
    const rig = smallRig();
    const others = { ...noCharge, keyBytes };
    rig.queue.setMemories([{ nodeId: "web-0", limit: chargeOf(518_401, 0), others }]);
    return fill(rig);
  };
  expect([0, 54_000, 216_000].map(roomBeside)).toEqual([2_000, 1_500, 1_000]);
});

test.for(["window", "outcome"])(
  "keys with the lifetime %s take no room and need none",
  (keyLifetime) => {
    const rig = smallRig();
    expect(fill(rig, { keyLifetime, kind: "before" }, 1_100)).toBe(1_100);
    expect(fill(rig)).toBe(1_000);
    expect(fill(rig, { keyLifetime, kind: "after" }, 10)).toBe(10);
  },
);
