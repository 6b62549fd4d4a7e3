import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { DeltaTracker } from "../../../../../operator/control/config/delta-tracker.ts";
import { SnapshotHistory, snapshotOf } from "../../../../../operator/control/config/snapshot.ts";
import { VersionSchema } from "../../../../../proto/gen/spillway/control/v1/control_pb.ts";

const at = (...keys: string[]) => snapshotOf(keys.map((key) => ({ key, digest: "1", value: key })));
const version = (number: bigint, digest: string) =>
  create(VersionSchema, { number, digest: Buffer.from(digest, "hex") });

test("a sidecar without a version gets snapshot 1, then consecutively numbered deltas", () => {
  const history = new SnapshotHistory(at("a"));
  const follower = new DeltaTracker<string>(undefined);
  expect(follower.next(history)).toEqual({
    base: undefined,
    version: version(1n, history.latest.digest),
    changed: ["a"],
    removed: [],
  });
  expect(follower.next(history)).toBeUndefined();
  const before = history.latest;
  history.push(at("b"));
  expect(follower.next(history)).toEqual({
    base: version(1n, before.digest),
    version: version(2n, history.latest.digest),
    changed: ["b"],
    removed: ["a"],
  });
});

test("a sidecar at the latest version gets nothing, then deltas even if the history moved on", () => {
  const history = new SnapshotHistory(at("a"));
  const follower = new DeltaTracker<string>(version(7n, history.latest.digest));
  expect(follower.next(history)).toBeUndefined();
  for (const key of ["b", "c", "d", "e", "f"]) history.push(at("a", key));
  expect(follower.next(history)).toMatchObject({ changed: ["f"], removed: [] });
});

test("a sidecar with an unknown version gets a snapshot with a higher number", () => {
  const history = new SnapshotHistory(at("a"));
  const follower = new DeltaTracker<string>(version(7n, "ab".repeat(32)));
  expect(follower.hasUnknownVersion(history)).toBe(true);
  expect(follower.pending(history).changed).toEqual(["a"]);
  const step = follower.next(history);
  expect(step?.base).toBeUndefined();
  expect(step?.version.number).toBe(8n);
  expect(follower.hasUnknownVersion(history)).toBe(false);
});

test("an empty set is sent too, because it differs from having no set", () => {
  const follower = new DeltaTracker<string>(undefined);
  expect(follower.next(new SnapshotHistory(at()))).toMatchObject({ changed: [], removed: [] });
});
