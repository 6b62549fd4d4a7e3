import { expect, test } from "vitest";
import { SnapshotHistory, snapshotOf } from "../../../../../operator/control/config/snapshot.ts";

const at = (...keys: string[]) => snapshotOf(keys.map((key) => ({ key, digest: "1", value: key })));

test("the history retains the latest four snapshots", () => {
  const sets = [at(), at("a"), at("b"), at("c"), at("d")];
  const history = new SnapshotHistory(at());
  for (const set of sets.slice(1)) expect(history.push(set)).toBe(true);
  expect(sets.map(({ digest }) => history.find(digest) !== undefined)).toEqual([
    false,
    true,
    true,
    true,
    true,
  ]);
});

test("pushing the same snapshot again is not a change", () => {
  const history = new SnapshotHistory(at("a"));
  expect(history.push(at("a"))).toBe(false);
});

test("a snapshot that is pushed again later counts as the most recent", () => {
  const history = new SnapshotHistory(at("a"));
  for (const set of [at("b"), at("a"), at("c"), at("d"), at("e")]) history.push(set);
  expect(history.find(at("a").digest)).toBeDefined();
  expect(history.find(at("b").digest)).toBeUndefined();
});

test("a delta is computed once and cached until the next change", () => {
  const history = new SnapshotHistory(at("a"));
  const from = history.latest;
  history.push(at("a", "b"));
  const first = history.toLatest(from);
  expect(history.toLatest(from)).toBe(first);
  history.push(at("c"));
  expect(history.toLatest(from)).toEqual({ changed: ["c"], removed: ["a"] });
  expect(history.toLatest(undefined)).toEqual({ changed: ["c"], removed: [] });
});

test("a delta from a snapshot outside the history is correct, and is not cached", () => {
  const history = new SnapshotHistory(at("a"));
  const foreign = at("x");
  const made = history.toLatest(foreign);
  expect(made).toEqual({ changed: ["a"], removed: ["x"] });
  expect(history.toLatest(foreign)).not.toBe(made);
});
