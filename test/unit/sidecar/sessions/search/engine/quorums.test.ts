import { expect, test } from "vitest";
import {
  type Assignment,
  Quorums,
} from "../../../../../../sidecar/sessions/search/engine/index.ts";
import { partitionOf } from "../../../../../../sidecar/sessions/store/records/index.ts";

const epoch = { number: 1, members: ["a", "b", "c"].map((nodeId) => ({ nodeId })) };
const keys = Array.from({ length: 60 }, (_, at) => `key ${at}`);

/** @param versionAt Undefined: the key does not match there. */
function scanAll(
  versionAt: (pod: string) => string | undefined,
  generationsAt: (pod: string) => [string, number][] = () => [],
): Quorums {
  const quorums = new Quorums(epoch);
  const respond = (assignment: Assignment): void => {
    const version = versionAt(assignment.pod);
    const own = keys.filter((key) => assignment.partitions.includes(partitionOf(key)));
    const matches = version === undefined ? [] : own.map((key) => ({ key, version, cells: [] }));
    const generations = new Map(generationsAt(assignment.pod));
    quorums.add(assignment, { matches, isComplete: true, after: undefined, generations });
  };
  for (let round = 0; round < 5; round += 1) quorums.assign().forEach(respond);
  expect(quorums.isComplete).toBe(true);
  return quorums;
}

test("two owners with the same version agree, and each key counts once", () => {
  const { agreed, disputed, heldCount } = scanAll(() => "1");
  expect(agreed.map(({ key }) => key).toSorted()).toEqual(keys.toSorted());
  expect({ disputed, heldCount }).toEqual({ disputed: [], heldCount: keys.length });
});

test("owners with different versions dispute a key", () => {
  const { agreed, disputed } = scanAll((pod) => pod);
  expect({ agreed, disputed: disputed.toSorted() }).toEqual({
    agreed: [],
    disputed: keys.toSorted(),
  });
});

test("a store that has been replaced makes no majority with an owner that missed a sign-out", () => {
  // The successor of `a` and `c` have stored the sign-outs.
  const generations = (pod: string): [string, number][] => [["a", pod === "a" ? 1 : 2]];
  const { agreed, disputed } = scanAll((pod) => (pod === "c" ? undefined : "1"), generations);
  expect({ agreed, disputed: disputed.toSorted() }).toEqual({
    agreed: [],
    disputed: keys.toSorted(),
  });
});
