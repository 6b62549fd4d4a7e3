import fc from "fast-check";
import { expect, test } from "vitest";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { QueuePlayer, restoreQueue, stepsOf } from "../queue-steps.ts";

const keys = { maxJobs: 100_000, maxAgeMs: 86_400_000 };
const options = { retention: { maxJobs: 0, keys }, deadLetter: { maxJobs: 0 } };

function idOf(rig: DemandRig, idempotencyKey: string): string | undefined {
  const reply = rig.tryAdd({ idempotencyKey });
  if (reply?.kind !== "added") return undefined;
  if (reply.created) rig.cancel(reply.sequence);
  return reply.id;
}

test("a key gives one job id in each kind, through evictions, replacements and failovers", () => {
  const adds = fc.record(
    {
      idempotencyKey: fc.nat(5).map(String),
      kind: fc.constantFrom("a", "b"),
      uniqueKey: fc.constantFrom("x", "y"),
    },
    { requiredKeys: ["idempotencyKey"] },
  );
  const property = fc.property(stepsOf(adds), (steps) => {
    const player = new QueuePlayer(options);
    for (const step of steps) player.play(step);
    const firsts = new Set<string>();
    for (const [index, { options: add, id }] of player.adds.entries()) {
      const key = [add.kind, add.idempotencyKey].join();
      // Each add has a request of its own, so all but the first of a key are conflicts.
      expect(id === undefined).toBe(firsts.has(key));
      firsts.add(key);
      if (id === undefined) continue;
      const repeat = player.rig.tryAdd(add, Uint8Array.of(index));
      expect(repeat).toMatchObject({ id, created: false });
    }
  });
  fc.assert(property);
});

test("a key lasts for maxAge from its add, also after a failover", () => {
  const rig = new DemandRig(options);
  const id = idOf(rig, "k");
  rig.elapse(keys.maxAgeMs - 1);
  const next = restoreQueue(rig, new DemandRig(options, { self: { nodeId: "b", incarnation: 1 } }));
  expect(idOf(next, "k")).toBe(id);
  next.elapse(1_001);
  expect(next.queue.sequences()).toEqual([]);
  expect(idOf(next, "k")).not.toBe(id);
});

test("the oldest keys are evicted beyond maxJobs", () => {
  const rig = new DemandRig({ retention: { maxJobs: 0, keys: { ...keys, maxJobs: 2 } } });
  const ids = ["a", "b", "c"].map((key) => (rig.elapse(1), idOf(rig, key)));
  expect(["c", "b", "a"].map((key) => ids.includes(idOf(rig, key)))).toEqual([true, true, false]);
});

test("with keys.maxJobs of 0, a key is dropped with its outcome", () => {
  const rig = new DemandRig({ retention: { maxJobs: 0, keys: { maxJobs: 0 } } });
  expect(idOf(rig, "k")).not.toBe(idOf(rig, "k"));
});

test("the record of a key is written, and is deleted by the next primary when it expires", () => {
  const rig = new DemandRig(options);
  rig.queue.trackChanges(true);
  idOf(rig, "k");
  rig.elapse(1);
  const sequences = rig.queue.sequences();
  expect([...rig.queue.takeChanges()]).toEqual(expect.arrayContaining(sequences));
  const next = restoreQueue(rig, new DemandRig(options));
  next.queue.trackChanges(true);
  next.elapse(2 * keys.maxAgeMs);
  expect([[...next.queue.takeChanges()], sequences.length]).toEqual([sequences, 1]);
});
