import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  PartitionMap,
  partitionSet,
  partitionsIn,
} from "../../../../../sidecar/sessions/ring/partition-sets.ts";

const all = [0, 1, 31, 32, 63, 64, 1_023];

/** The next value of one partition, by whether the call names it. */
const rules = {
  set: (isNamed, before, value) => (isNamed ? value : before),
  raise: (isNamed, before, value) => (isNamed ? Math.max(before ?? value, value) : before),
  retain: (isNamed, before, value) => (isNamed ? (before ?? value) : undefined),
  delete: (isNamed, before) => (isNamed ? undefined : before),
} satisfies Record<
  string,
  (isNamed: boolean, before: number | undefined, value: number) => number | undefined
>;

test("a PartitionMap behaves like one value for each partition, and stores each value once", async () => {
  const method = fc.constantFrom("set", "raise", "retain", "delete");
  await fc.assert(
    fc.property(fc.array(fc.tuple(method, fc.subarray(all), fc.nat(3))), (calls) => {
      const map = new PartitionMap();
      const model = new Map<number, number | undefined>();
      for (const [name, named, value] of calls) {
        map[name](partitionSet(named), value);
        for (const it of all) model.set(it, rules[name](named.includes(it), model.get(it), value));
      }
      const expected = Map.groupBy(all, (it) => model.get(it));
      expected.delete(undefined);
      const found = [...map.byValue].map(([value, set]) => [value, partitionsIn(set)] as const);
      expect(new Map(found)).toEqual(expected);
    }),
  );
});
