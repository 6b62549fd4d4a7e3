/** Three owners, of which one misses the deletion of a key that has no TTL. */
import { expect, test } from "vitest";
import { lifetimeOf } from "../../../../../runtime/pure/session-lifetime.ts";
import type { Operation } from "../../../../../sidecar/sessions/protocol/operations.ts";
import { planCall } from "../../../../../sidecar/sessions/protocol/plan-call.ts";
import { Owner, type OwnerEffect } from "../../../../../sidecar/sessions/ring/index.ts";
import type { SessionRecord } from "../../../../../sidecar/sessions/store/records/index.ts";
import { MemoryStore } from "../../../../sim/sessions/memory-store.ts";

const minuteMs = 60_000;
const names = ["a", "b", "c"];
const key = "visits";

function startOwners() {
  const epoch = { number: 1, members: names.map((nodeId) => ({ nodeId })) };
  const pods = new Map(
    names.map((self) => {
      const store = new MemoryStore(() => expect.unreachable());
      const terms = { all: new Map<number, number>(), set: () => undefined };
      const state = { saved: undefined, save: () => undefined };
      const owner = new Owner({ self, pod: self, newGeneration: 1, epoch, store, terms, state }, 0);
      return [self, { owner, store }] as const;
    }),
  );
  let nowMs = 0;
  /** @param isLost whether a pod's request to another is lost. */
  const run = (minutes: number, isLost = (_from: string, _to: string) => false): void => {
    const deliver = (from: string, effects: readonly OwnerEffect[]): void => {
      for (const { to, ...effect } of effects) {
        if (effect.type === "request" && isLost(from, to)) continue;
        deliver(to, pods.get(to)?.owner.handle({ ...effect, from }, nowMs) ?? []);
      }
    };
    for (const endMs = nowMs + minutes * minuteMs; nowMs < endMs; nowMs += minuteMs) {
      for (const [name, { owner, store }] of pods) {
        store.purgeExpired(nowMs, owner.repairedBeforeMs);
        deliver(name, owner.advance(nowMs));
      }
    }
  };
  const lifetime = lifetimeOf({ ttl: {}, redis: { port: 0, tags: [] } });
  const apply = (operation: Operation, at: readonly string[]): void => {
    const change = { operations: [operation], prefixes: [], maxValueBytes: 9 };
    const context = {
      found: pods.get("a")?.store.get(key),
      nowMs,
      lifetime,
      redis: { tagsOf: () => [] },
    };
    const { record } = planCall({ type: "change", key, ...change }, 1, context);
    for (const name of at) pods.get(name)?.store.put([key, record as SessionRecord]);
  };
  const states = () =>
    [...pods.values()].map(({ store }) => {
      const record = store.get(key);
      return record && (record.value === undefined ? "tombstone" : "alive");
    });
  run(6);
  apply({ type: "set", value: Buffer.from("1") }, names);
  run(6);
  return { run, apply, states, pods };
}

test("the tombstone of a key without a TTL goes when all owners have had it", () => {
  const { run, apply, states } = startOwners();
  apply({ type: "delete" }, names);
  run(37);
  expect(states()).toEqual([undefined, undefined, undefined]);
});

test("no such tombstone goes while members change, because a joining owner may have the key", () => {
  const { run, apply, states, pods } = startOwners();
  apply({ type: "delete" }, names);
  const members = names.map((nodeId) => ({ nodeId }));
  const epoch = { number: 2, members, next: [...members, { nodeId: "d" }] };
  for (const { owner } of pods.values()) owner.handle({ type: "epoch", epoch }, 12 * minuteMs);
  run(60);
  expect(states()).toEqual(["tombstone", "tombstone", "tombstone"]);
});

test.each([
  ["is cut off", (from: string, to: string) => from === "c" || to === "c"],
  ["responds, but copies nothing", (from: string) => from === "c"],
])("an owner that has missed a deletion and %s does not bring the key back", (_name, isLost) => {
  const { run, apply, states } = startOwners();
  apply({ type: "delete" }, ["a", "b"]);
  run(60, isLost);
  expect(states()).toEqual(["tombstone", "tombstone", "alive"]);
  run(15);
  expect(states()).not.toContain("alive");
  expect(states().slice(0, 2)).toEqual([undefined, undefined]);
});
