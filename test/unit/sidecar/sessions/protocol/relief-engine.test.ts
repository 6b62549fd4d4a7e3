import { expect, test } from "vitest";
import type { Epoch } from "../../../../../sidecar/sessions/ring/index.ts";
import {
  ReliefEngine,
  type ReliefOptions,
} from "../../../../../sidecar/sessions/protocol/relief-engine.ts";
import { partitionOf } from "../../../../../sidecar/sessions/store/records/index.ts";
import { Disk } from "../../../../sim/sessions/disk.ts";
import { MemoryStore } from "../../../../sim/sessions/memory-store.ts";

const epoch = { number: 1, members: ["a", "b", "c"].map((nodeId) => ({ nodeId })) };

function engineOn(disk: Disk, options: Partial<ReliefOptions> = {}): ReliefEngine {
  const identity = { self: "a", pod: "a.1", newGeneration: 100, epoch };
  const stores = { store: disk.records, terms: disk, state: disk };
  const lifetime = { ttlMs: 1_000, maxAgeMs: 1_000 };
  const settings = { partitions: [0], maxHeldKeys: 1, lifetime, epochMsOf: () => 0 };
  return new ReliefEngine({ ...identity, ...stores, ...settings, ...options }, 0);
}

test("a pod that has been replaced sends nothing in its member's name, also after a restart", () => {
  const disk = new Disk(new MemoryStore(() => undefined));
  const viewWith = (generation: number) => ({ epoch, generations: new Map([["a", generation]]) });
  disk.save({
    generation: 5,
    view: viewWith(5),
    inSync: [0],
    mayLackWrites: false,
    acceptedPod: "a.1",
  });
  const engine = engineOn(disk);
  expect(engine.advance(0)).not.toEqual([]);

  const response = { type: "outdated", call: 1, view: viewWith(6) } as const;
  const message = { type: "response", by: "coordinator", response } as const;
  engine.handle({ type: "peer", from: "b", message }, 1);
  expect(engine.advance(1_000)).toEqual([]);
  expect(engineOn(disk).advance(0)).toEqual([]);
});

const members = (...names: string[]) => names.map((nodeId) => ({ nodeId }));
const leaving = { number: 2, members: members("a", "b", "c", "d"), next: epoch.members };
const left = { number: 3, members: epoch.members };
const joining = { number: 4, members: epoch.members, next: leaving.members };

/** Starts a pod whose kept store knows a generation of member a. */
function restart(self: string, saved: Epoch, configured: Epoch, generationOfA: number) {
  const disk = new Disk(new MemoryStore(() => undefined));
  const view = { epoch: saved, generations: new Map([["a", generationOfA]]) };
  disk.save({ generation: 5, view, inSync: [0], mayLackWrites: false, acceptedPod: self });
  return engineOn(disk, { self, pod: self, epoch: configured });
}

/** Has a pod send its heartbeats, copy requests and a search, and delivers those for member a. */
function deliver(from: string, sender: ReliefEngine, a: ReliefEngine, nowMs: number): void {
  const message = { type: "request", id: 1, call: { type: "search", tag: "user" } } as const;
  const search = sender.handle({ type: "front", channel: 1, message }, nowMs);
  for (const effect of [...search, ...sender.advance(nowMs)]) {
    if (effect.type !== "peer" || effect.to !== "a") continue;
    a.handle({ type: "peer", from, message: effect.message }, nowMs);
  }
}

test.each([
  [leaving, leaving],
  [leaving, joining],
  [left, left],
  [left, joining],
])(
  "a former member does not mark a new pod whose clock is behind as replaced (%#)",
  (saved, configured) => {
    const a = restart("a", left, left, 5);
    const former = restart("d", saved, configured, 9);
    deliver("d", former, a, 0);
    former.handle({ type: "epoch", epoch: joining }, 0);
    deliver("d", former, a, 1_000);
    expect(a.epoch).toEqual(joining);
    expect(a.isReplaced).toBe(false);
  },
);

test("an owner that has missed an epoch still rejects a store that was replaced", () => {
  const a = restart("a", left, left, 5);
  deliver("b", restart("b", leaving, joining, 9), a, 0);
  expect(a.isReplaced).toBe(true);
});

test("a busy primary refuses a call that cannot start within the time that its front gives", () => {
  const disk = new Disk(new MemoryStore(() => undefined));
  const alone = { number: 1, members: members("a") };
  // It yields after the first call, and is never resumed.
  const engine = engineOn(disk, { epoch: alone, partitions: [partitionOf("k")], sliceCalls: 1 });
  for (let nowMs = 0; nowMs <= 5_000; nowMs += 250) engine.advance(nowMs);
  engine.handle({ type: "opened", channel: 1 }, 5_000);
  const call = { type: "write", key: "k", session: { value: Buffer.of(1) } } as const;
  for (const id of [1, 2]) {
    const message = { type: "request", id, call, startWithinMs: 300 } as const;
    engine.handle({ type: "front", channel: 1, message }, 5_000);
  }
  const refusal = { message: { id: 2, result: { type: "overloaded" } } };
  expect(engine.advance(5_250)).toEqual([]);
  expect(engine.advance(5_500)).toMatchObject([refusal]);
});
