/** Table operations that tests interrupt at each store, with a crash or a concurrent process. */
import { expect } from "vitest";
import type { TagHash } from "../../../../../sidecar/sessions/table/revocations.ts";
import { revoked } from "../../../../../sidecar/sessions/table/session-table.ts";
import { entryOf, Killed, type RigOptions, tableRig } from "./table-rig.ts";

/** One process on a table. */
export type TableRig = ReturnType<typeof tableRig>;

/** A table and one operation on it. */
export interface TableScenario {
  readonly name: string;
  /** The table before the operation. */
  readonly base: ArrayBuffer;
  readonly act: (rig: TableRig) => unknown;
  /** The key that is changed. */
  readonly subject: string;
  /**
   * The values that a read may return before, during and after the operation, if nothing crashes.
   */
  readonly allowed: readonly unknown[];
  /** Keys that are there besides. */
  readonly others: readonly string[];
  /** How many of them the change may evict. */
  readonly evicts: number;
  /** When it is, ms. */
  readonly atMs: number;
}

/** What a key has as its value at first (0) and after it was written again. */
export function valueOf(name: string, generation: number): Uint8Array {
  return Uint8Array.from(`${name}/${String(generation)}`.padEnd(20, "."), (it) => it.charCodeAt(0));
}

const tag: TagHash = { low: 5, high: 6 };
const subject = "key-3";
const expiredKey = "key-55";
const before = valueOf(subject, 0);
const after = valueOf(subject, 1);
const expiryMs = 1_000;

const shape = { entryCount: 24, entrySizeBytes: 80 };

/** Fills a table. One entry expires after 50 ms. */
function filled(first: number): ArrayBuffer {
  const rig = tableRig(shape);
  for (let n = first; n < 60; n += 1) {
    const name = `key-${String(n)}`;
    rig.set(name, valueOf(name, 0), { expiresAtMs: name === expiredKey ? 50 : expiryMs });
  }
  rig.table.set(rig.keyOf(subject), { ...entryOf(before, expiryMs), tags: [tag] }, 0);
  return rig.buffer;
}

const bases = [
  { isFull: false, base: filled(38) },
  { isFull: true, base: filled(0) },
] as const;

type Change = Pick<TableScenario, "name" | "act" | "allowed"> & Partial<TableScenario>;

const changes: readonly Change[] = [
  {
    name: "an overwrite",
    act: (rig) => rig.set(subject, after),
    allowed: [before, after],
  },
  {
    name: "an overwrite with a tag",
    act: (rig) =>
      rig.table.set(rig.keyOf(subject), { ...entryOf(after, expiryMs), tags: [tag, tag] }, 0),
    allowed: [before, after],
  },
  { name: "a deletion", act: (rig) => rig.delete(subject), allowed: [before, undefined] },
  { name: "a new end", act: (rig) => rig.touch(subject, 5_000), allowed: [before] },
  {
    name: "a revocation",
    act: (rig) => rig.table.revoke(rig.keyOf(subject), expiryMs, 0),
    allowed: [before, revoked],
  },
  {
    name: "a revocation by tag",
    act: (rig) => rig.table.revokeTag(tag, 0),
    allowed: [before, undefined],
  },
  {
    name: "an insert",
    act: (rig) => rig.set("new", valueOf("new", 1)),
    subject: "new",
    allowed: [undefined, valueOf("new", 1)],
    evicts: 1,
  },
  {
    name: "a sweep",
    act: (rig) => {
      rig.table.sweep.advance(rig.layout.sets, 60);
    },
    subject: expiredKey,
    allowed: [undefined],
    atMs: 60,
  },
];

/** Each operation in a table with free capacity, and in a full table. */
export const tableScenarios: readonly TableScenario[] = bases.flatMap(({ isFull, base }) =>
  changes.map((change): TableScenario => {
    const scenario = { subject, evicts: 0, atMs: 0, ...change };
    const rig = tableRig({ ...shape, buffer: base });
    const names = Array.from({ length: 60 }, (_, n) => `key-${String(n)}`);
    return {
      ...scenario,
      name: `${scenario.name}${isFull ? " in a full table" : ""}`,
      base,
      evicts: isFull ? scenario.evicts : 0,
      others: names.filter(
        (name) => name !== scenario.subject && rig.get(name, scenario.atMs) !== undefined,
      ),
    };
  }),
);

/** A process on a copy of a scenario's table. */
export function rigOf(
  { base }: TableScenario,
  slot: number,
  { isAlive = () => true, buffer = base.slice(0) }: Partial<RigOptions> = {},
): TableRig {
  return tableRig({ ...shape, slot, isAlive, buffer });
}

/** Checks that the other keys are intact, except for up to `mayBeGone` evicted ones. */
export function expectOthers(
  rig: TableRig,
  { others, atMs }: TableScenario,
  mayBeGone: number,
): void {
  const seen = others.map((name) => rig.get(name, atMs));
  const gone = others.filter((_, index) => seen[index] === undefined);
  expect(gone.length, `gone: ${gone.join(", ")}`).toBeLessThanOrEqual(mayBeGone);
  for (const [index, name] of others.entries()) {
    if (seen[index] !== undefined) expect(seen[index]).toEqual(valueOf(name, 0));
  }
}

/** The table after each number of stores of the change, from none to all. */
export function snapshots(scenario: TableScenario): ArrayBuffer[] {
  const found: ArrayBuffer[] = [];
  for (let stores = 0; ; stores += 1) {
    const rig = rigOf(scenario, 1);
    rig.memory.storesLeft = stores;
    try {
      scenario.act(rig);
      return [...found, rig.buffer];
    } catch (error) {
      if (!(error instanceof Killed)) throw error;
      found.push(rig.buffer);
    }
  }
}
