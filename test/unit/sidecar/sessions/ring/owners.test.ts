import fc from "fast-check";
import { expect, test } from "vitest";
import { partitionCount } from "../../../../../sidecar/sessions/store/records/index.ts";
import { type Member, Ring } from "../../../../../sidecar/sessions/ring/owners.ts";

const pods = (count: number): Member[] =>
  Array.from({ length: count }, (_, index) => ({ nodeId: `sessions-relief-${index}.0a1b2c3d` }));

const partitions = Array.from({ length: partitionCount }, (_, partition) => partition);

test("each partition has three owners, and no node exceeds its share by more than 25 percent", () => {
  for (const count of [3, 4, 5, 9]) {
    const ring = new Ring({ number: 1, members: pods(count) });
    const kept = new Map<string, number>();
    for (const partition of partitions) {
      const { current } = ring.ownersOf(partition);
      expect(new Set(current).size).toBe(3);
      for (const nodeId of current) kept.set(nodeId, (kept.get(nodeId) ?? 0) + 1);
    }
    expect(Math.max(...kept.values())).toBeLessThanOrEqual(((partitionCount * 3) / count) * 1.25);
  }
});

test("adding a node moves partitions only to that node", () => {
  const before = new Ring({ number: 1, members: pods(5) });
  const after = new Ring({ number: 2, members: pods(6) });
  const [, , , , , added] = pods(6);
  for (const partition of partitions) {
    const { current } = before.ownersOf(partition);
    const others = after.ownersOf(partition).current.filter((nodeId) => nodeId !== added?.nodeId);
    expect(current).toEqual(expect.arrayContaining(others));
  }
});

test("replicas are placed in different zones if there are enough zones", () => {
  const zoned = pods(6).map((member, index) => ({ ...member, zone: `zone-${index % 3}` }));
  const zones = new Map(zoned.map(({ nodeId, zone }) => [nodeId, zone]));
  const ring = new Ring({ number: 1, members: zoned });
  const few = new Ring({ number: 1, members: zoned.map((it) => ({ ...it, zone: "one" })) });
  for (const partition of partitions) {
    const { current } = ring.ownersOf(partition);
    expect(new Set(current.map((nodeId) => zones.get(nodeId))).size).toBe(3);
    expect(new Set(few.ownersOf(partition).current).size).toBe(3);
  }
});

test("a partition gets at most one new owner when one member changes its zone, joins or leaves", () => {
  const zone = fc.constantFrom("a", "b", "c", "d");
  const zones = fc.array(zone, { minLength: 4, maxLength: 9, size: "max" });
  const change = fc.property(zones, fc.nat(), zone, (before, at, moved) => {
    const withZones = (all: readonly string[]) =>
      pods(all.length).map((member, index) => ({ ...member, zone: all[index] ?? "" }));
    for (const after of [
      before.with(at % before.length, moved),
      [...before, moved],
      before.slice(0, -1),
    ]) {
      const ring = new Ring({ number: 1, members: withZones(before), next: withZones(after) });
      const newOwners = partitions.map((partition) => {
        const { current, next } = ring.ownersOf(partition);
        return next.filter((nodeId) => !current.includes(nodeId)).length;
      });
      expect(Math.max(...newOwners)).toBeLessThanOrEqual(1);
    }
  });
  fc.assert(change);
});
