/**
 * Two processes change one table. Before each store and each load of the first, the second makes a
 * complete change. For any pair of changes, no key is duplicated, no entry is torn, and neither
 * process blocks forever.
 */
import { describe, expect, test } from "vitest";
import { busy, revoked } from "../../../../../sidecar/sessions/table/session-table.ts";
import {
  expectOthers,
  rigOf,
  type TableRig,
  type TableScenario,
  tableScenarios,
} from "./table-scenarios.ts";

const pairs = tableScenarios.flatMap((first) =>
  tableScenarios.filter(({ base }) => base === first.base).map((second) => ({ first, second })),
);

/** Makes the second change in the midst of the first, once after each number of stores. */
function expectWhole(
  { first, second }: { readonly first: TableScenario; readonly second: TableScenario },
  prepare: (other: TableRig) => void = () => undefined,
): void {
  for (let [stores, isMet] = [0, true]; isMet; stores += 1) {
    const one = rigOf(first, 1);
    const other = rigOf(first, 2, { buffer: one.buffer });
    prepare(other);
    let answer: unknown;
    isMet = false;
    one.memory.storesLeft = stores;
    one.memory.onCrash = () => {
      one.memory.storesLeft = Number.POSITIVE_INFINITY;
      isMet = true;
      answer = second.act(other);
    };
    first.act(one);
    one.memory.storesLeft = Number.POSITIVE_INFINITY;
    expectAfter(one, first, second);
    const isRevoked = second.allowed.includes(revoked) && typeof answer === "number";
    if (isRevoked) expect(one.get(second.subject, second.atMs)).toBe(revoked);
    expect(first.act(other)).not.toBe(busy);
    expect(second.act(one)).not.toBe(busy);
  }
}

function expectAfter(rig: TableRig, first: TableScenario, second: TableScenario): void {
  const atMs = Math.max(first.atMs, second.atMs);
  const names = new Set([...first.others, first.subject, second.subject]);
  const there = [...names].filter((name) => rig.get(name, atMs) instanceof Uint8Array);
  expect(rig.table.stats(atMs).entries).toBe(there.length);
  const allowed = first.subject === second.subject ? second.allowed : [];
  expect([...first.allowed, ...allowed]).toContainEqual(rig.get(first.subject, atMs));
  const others = first.others.filter((name) => name !== second.subject);
  expectOthers(rig, { ...first, others, atMs }, first.evicts + second.evicts);
}

describe("two concurrent changes", () => {
  test.each(pairs)(
    "leave the table consistent: $first.name interrupted by $second.name",
    (pair) => {
      expectWhole(pair);
    },
  );
});

test("fail the consistency check if a process ignores the locks", () => {
  const noticed = pairs.filter((pair) => {
    try {
      expectWhole(pair, ({ memory }) => {
        const load = memory.load.bind(memory);
        memory.load = (word) => load(word) & ~1;
        memory.compareAndSwap = () => true;
      });
      return false;
    } catch {
      return true;
    }
  });
  expect(noticed.map(({ first, second }) => `${first.name} / ${second.name}`)).toContain(
    "an insert / an insert",
  );
});
