import * as fc from "fast-check";
import { expect, test } from "vitest";
import { partitionCount } from "../../../../../sidecar/sessions/store/records/index.ts";
import { areEnough, type Member, Ring } from "../../../../../sidecar/sessions/ring/owners.ts";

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

/** Members on the hosts with these numbers. @param zones one letter for each host, from host 1. */
const onHosts = (hosts: readonly number[], zones = ""): Member[] =>
  pods(hosts.length).map((member, at) => {
    const host = hosts[at] ?? 0;
    const zone = zones[host - 1];
    return { ...member, host, ...(zone !== undefined && { zone }) };
  });

const anyHost = fc.integer({ min: 1, max: 5 });
const anyHosts = fc.array(anyHost, { minLength: 4, maxLength: 9, size: "max" });
const anyZones = fc.constantFrom("", "aaaaa", "aaabb", "aabbc", "aa");

test("replicas are on different hosts and in different zones, as far as there are enough", async () => {
  const apart = fc.property(anyHosts, anyZones, (hosts, zones) => {
    const members = onHosts(hosts, zones);
    const countsOf = (some: readonly Member[]) =>
      [some.map(({ host }) => host), some.map(({ zone, host }) => zone ?? host)]
        .map((domains) => Math.min(3, new Set(domains).size))
        .join();
    const ring = new Ring({ number: 1, members });
    const counts = ring.groups.map(([partition = 0]) =>
      countsOf(members.filter(({ nodeId }) => ring.ownersOf(partition).current.includes(nodeId))),
    );
    expect(new Set(counts)).toEqual(new Set([countsOf(members)]));
  });
  await fc.assert(apart, { numRuns: 50 });
});

test("a partition gets at most one new owner when one member joins or leaves", async () => {
  const change = fc.property(anyHosts, anyHost, anyZones, (before, added, zones) => {
    for (const after of [[...before, added], before.slice(0, -1)]) {
      const members = onHosts(before, zones);
      const next = onHosts(after, zones);
      const ring = new Ring({ number: 1, members, next });
      const newOwners = partitions.map((partition) => {
        const { current, next } = ring.ownersOf(partition);
        return next.filter((nodeId) => !current.includes(nodeId)).length;
      });
      expect(Math.max(...newOwners)).toBeLessThanOrEqual(1);
    }
  });
  await fc.assert(change, { numRuns: 50 });
});

test("a partition keeps its first owner wherever the members move", () => {
  const members = onHosts([1, 1, 1, 2, 2, 2]);
  const next = onHosts([1, 2, 3, 1, 2, 3], "abc");
  const ring = new Ring({ number: 1, members, next });
  const firstOf = (list: "current" | "next") => partitions.map((it) => ring.ownersOf(it)[list][0]);
  expect(firstOf("next")).toEqual(firstOf("current"));
});

test("half of the members are enough only if the other half shares one of three hosts", () => {
  const epoch = { number: 1, members: onHosts([1, 1, 2, 3]) };
  const without = (...lost: number[]) =>
    areEnough(epoch, (nodeId) => lost.every((at) => epoch.members[at]?.nodeId !== nodeId));
  expect([without(3), without(0, 1), without(1, 2)]).toEqual([true, true, false]);
});
