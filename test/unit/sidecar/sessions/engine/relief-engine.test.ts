import { expect, test } from "vitest";
import { ReliefEngine } from "../../../../../sidecar/sessions/engine/relief-engine.ts";
import { Disk } from "../../../../sim/sessions/disk.ts";
import { MemoryStore } from "../../../../sim/sessions/memory-store.ts";

const epoch = { number: 1, members: ["a", "b", "c"].map((nodeId) => ({ nodeId })) };

test("a pod that has been replaced sends nothing in its member's name, also after a restart", () => {
  const disk = new Disk(new MemoryStore(() => undefined));
  const viewWith = (generation: number) => ({ epoch, generations: new Map([["a", generation]]) });
  disk.save({ generation: 5, view: viewWith(5), inSync: [0], acceptedPod: "a.1" });
  const identity = { self: "a", pod: "a.1", newGeneration: 100, epoch };
  const stores = { store: disk.records, terms: disk, state: disk };
  const life = { ttlMs: 1_000, maxAgeMs: 1_000 };
  const settings = { partitions: [0], maxHeldKeys: 1, life, epochMsOf: () => 0 };
  const start = () => new ReliefEngine({ ...identity, ...stores, ...settings }, 0);
  const engine = start();
  expect(engine.advance(0)).not.toEqual([]);

  const answer = { type: "outdated", call: 1, view: viewWith(6) } as const;
  const message = { type: "response", by: "coordinator", answer } as const;
  engine.handle({ type: "peer", from: "b", message }, 1);
  expect(engine.advance(1_000)).toEqual([]);
  expect(start().advance(0)).toEqual([]);
});
