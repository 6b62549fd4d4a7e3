/** Compares what the operator infers from pod placement with the owners that relief pods choose. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  domainsOf,
  effectiveMembers,
  type Places,
  shareNoPartition,
} from "../../../../../operator/reconcile/tier/places.ts";
import { Ring } from "../../../../../sidecar/sessions/ring/owners.ts";
import { partitionCount } from "../../../../../sidecar/sessions/store/records/index.ts";

const anyPlaces = fc.array(fc.constantFrom("a/1", "a/2", "a/3", "b/4", "b/5", "c/6", "/7", ""), {
  minLength: 3,
  maxLength: 9,
  size: "max",
});

/** The ordinals of each partition's owners. */
function ownersAt(places: Places): number[][] {
  const members = domainsOf(places).map(({ zone, host }, at) => {
    return { nodeId: String(at), ...(zone !== "" && { zone }), ...(host !== 0 && { host }) };
  });
  const ring = new Ring({ number: 1, members });
  return Array.from({ length: partitionCount }, (_, it) => ring.ownersOf(it).current.map(Number));
}

test("two members are said to share no partition exactly if they share none", async () => {
  const agree = fc.property(anyPlaces, (places) => {
    const share = ownersAt(places).some((owners) => owners.includes(0) && owners.includes(1));
    expect(shareNoPartition(places, [0, 1])).toBe(!share);
  });
  await fc.assert(agree);
});

test("the estimate of the fullest member's share is never much too low", async () => {
  const agree = fc.property(anyPlaces, (places) => {
    const owned = Map.groupBy(ownersAt(places).flat(), (it) => it);
    const fullest = Math.max(...[...owned.values()].map(({ length }) => length / partitionCount));
    expect(fullest).toBeLessThan((1.25 * 3) / effectiveMembers(places));
  });
  await fc.assert(agree);
});

test.for([
  ["abcdefg", 7],
  ["aabbccdd", 8],
  ["aabbc", 3],
  ["aaabbbcc", 6],
  ["aaabb", 5],
] as const)("pods on the nodes %s hold as much as %i even ones", ([nodes, count]) => {
  expect(effectiveMembers([...nodes].map((it) => `zone/${it}`))).toBe(count);
});
