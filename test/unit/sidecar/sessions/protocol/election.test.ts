/** The safety of elections is shown by `test/sim/sessions`. These are the promises to operators. */
import { expect, test } from "vitest";
import {
  type Epoch,
  PartitionMap,
  partitionSet,
} from "../../../../../sidecar/sessions/ring/index.ts";
import {
  Election,
  type ElectionEffect,
} from "../../../../../sidecar/sessions/protocol/election.ts";

const partitions = Array.from({ length: 64 }, (_, partition) => partition);
const members = (...names: string[]) => names.map((nodeId) => ({ nodeId }));

/** Pods that are in sync from the start, on a network without delay. */
function startPods(...names: string[]) {
  const state = { epoch: { number: 1, members: members(...names) } as Epoch, nowMs: 0 };
  const cut = new Set<string>();
  const effects: (readonly [from: string, effect: ElectionEffect])[] = [];
  const storedTerms = new Map(names.map((it) => [it, new Map<number, number>()]));
  const pods = new Map(
    [...storedTerms].map(([self, terms]) => {
      const owner = {
        get epoch() {
          return state.epoch;
        },
        synced: partitionSet(partitions),
        get terms() {
          return new PartitionMap(terms);
        },
        raiseTerm: (partition: number, term: number) => void terms.set(partition, term),
      };
      const emit = (effect: ElectionEffect) => void effects.push([self, effect]);
      return [self, new Election({ self, owner, partitions, emit, termFloor: () => 0 })] as const;
    }),
  );
  const elapse = (durationMs: number): void => {
    for (const endMs = state.nowMs + durationMs; state.nowMs < endMs; state.nowMs += 50) {
      for (const pod of pods.values()) pod.advance(state.nowMs);
      for (const [from, effect] of effects) {
        if (effect.type === "resigned") pods.get(from)?.release(effect.partitions, state.nowMs);
        else if (!cut.has([from, effect.to].sort().join(""))) {
          pods.get(effect.to)?.receive(from, effect.message, true, state.nowMs);
        }
      }
      effects.length = 0;
    }
  };
  elapse(4_000);
  const stats = (name: keyof ReturnType<Election["stats"]>) =>
    [...pods.values()].map((pod) => pod.stats(state.nowMs)[name]);
  return { state, pods, cut, elapse, stats, storedTerms };
}

const sum = (counts: readonly number[]): number => counts.reduce((a, b) => a + b);

test("every voter has stored the term of a primary, so it rejects the writes of older ones", () => {
  const { pods, storedTerms } = startPods("a", "b", "c");
  for (const partition of partitions) {
    const term = Math.max(...[...pods.values()].map((it) => it.termOf(partition)));
    expect(term).toBeGreaterThan(0);
    for (const terms of storedTerms.values()) expect(terms.get(partition)).toBe(term);
  }
});

test("a failover is not reported as a lack of primaries, except by the pod that is cut off", () => {
  const { cut, elapse, stats } = startPods("a", "b", "c");
  const [ofFirst = 0] = stats("primaryPartitions");
  cut.add("ab").add("ac");
  for (let step = 0; step < 40; step += 1) {
    elapse(250);
    expect(stats("partitionsWithoutPrimary").slice(1)).toEqual([0, 0]);
  }
  expect(stats("partitionsWithoutPrimary")).toEqual([64, 0, 0]);
  expect(sum(stats("primaryPartitions"))).toBe(64);
  expect(sum(stats("termsWon"))).toBe(64 + ofFirst);
});

test("pods that have no majority report all their partitions, until they have one again", () => {
  const { cut, elapse, stats } = startPods("a", "b", "c");
  cut.add("ab").add("ac").add("bc");
  elapse(8_000);
  expect(stats("partitionsWithoutPrimary")).toEqual([64, 64, 64]);
  cut.delete("ab");
  elapse(2_000);
  expect(stats("partitionsWithoutPrimary")).toEqual([0, 0, 64]);
});

test("two pods that reach only the third one report nothing, since every call works", () => {
  const { cut, elapse, stats } = startPods("a", "b", "c");
  cut.add("ab");
  elapse(15_000);
  expect(sum(stats("primaryPartitions"))).toBe(64);
  expect(stats("partitionsWithoutPrimary")).toEqual([0, 0, 0]);
});

test("pods that are going to be removed hand their partitions over within one vote time", () => {
  const { state, elapse, stats } = startPods("a", "b", "c", "d", "e");
  expect(stats("primaryPartitions")).not.toContain(0);
  state.epoch = { ...state.epoch, number: 2, next: members("a", "b", "c") };
  elapse(2_550);
  expect(stats("primaryPartitions").slice(3)).toEqual([0, 0]);
  expect(sum(stats("primaryPartitions"))).toBe(64);
});

test("a pod that is going to be removed is not ready while a delay leaves it a primary", () => {
  const { state, pods, cut, elapse, stats } = startPods("a", "b", "c", "d", "e");
  state.epoch = { ...state.epoch, number: 2, next: members("a", "b", "c") };
  cut.add("ae");
  elapse(1_000);
  cut.clear();
  elapse(1_750);
  expect(stats("primaryPartitions")[4]).toBeGreaterThan(0);
  expect(pods.get("e")?.isReady(state.nowMs)).toBe(false);
  elapse(1_000);
  expect(pods.get("e")?.isReady(state.nowMs)).toBe(true);
});

test("a pod that has lost only the primary does not depose it when it is back", () => {
  const { cut, elapse, stats } = startPods("a", "b", "c");
  const before = stats("termsWon");
  cut.add("ab");
  elapse(8_000);
  cut.delete("ab");
  elapse(4_000);
  expect(stats("termsWon")).toEqual(before);
});

test("a pod that was cut off gets its partitions back", () => {
  const { cut, elapse, stats } = startPods("a", "b", "c");
  const before = stats("primaryPartitions");
  cut.add("ab").add("ac");
  elapse(8_000);
  cut.clear();
  elapse(4_000);
  expect(stats("primaryPartitions")).toEqual(before);
});
