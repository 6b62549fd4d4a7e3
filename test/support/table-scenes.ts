/** Changes of a table, to be cut off or met at each of their stores: the code that ships. */
import { expect } from "vitest";
import type { TagHash } from "../../sidecar/sessions/table/revocations.ts";
import { revoked } from "../../sidecar/sessions/table/session-table.ts";
import { entryOf, Killed, type RigOptions, tableRig } from "./table-rig.ts";

/** One process on a table. */
export type TableRig = ReturnType<typeof tableRig>;

/** A table, and a change of it. */
export interface TableScene {
  readonly name: string;
  /** As it was before. */
  readonly base: ArrayBuffer;
  readonly act: (rig: TableRig) => unknown;
  /** The key that is changed. */
  readonly subject: string;
  /** What may be read of it before, meanwhile and after, as long as nobody is killed. */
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
const ended = "key-55";
const before = valueOf(subject, 0);
const after = valueOf(subject, 1);
const endMs = 1_000;

const shape = { entryCount: 24, entrySizeBytes: 80 };

/** Fills a table. One entry ends after 50 ms. */
function filled(first: number): ArrayBuffer {
  const rig = tableRig(shape);
  for (let n = first; n < 60; n += 1) {
    const name = `key-${String(n)}`;
    rig.set(name, valueOf(name, 0), { expiresAtMs: name === ended ? 50 : endMs });
  }
  rig.table.set(rig.taken(subject), { ...entryOf(before, endMs), tags: [tag] }, 0);
  return rig.buffer;
}

const bases = [
  { isFull: false, base: filled(38) },
  { isFull: true, base: filled(0) },
] as const;

type Act = Pick<TableScene, "name" | "act" | "allowed"> & Partial<TableScene>;

const changes: readonly Act[] = [
  {
    name: "an overwrite",
    act: (rig) => rig.set(subject, after),
    allowed: [before, after],
  },
  {
    name: "an overwrite with a tag",
    act: (rig) =>
      rig.table.set(rig.taken(subject), { ...entryOf(after, endMs), tags: [tag, tag] }, 0),
    allowed: [before, after],
  },
  { name: "a deletion", act: (rig) => rig.delete(subject), allowed: [before, undefined] },
  { name: "a new end", act: (rig) => rig.touch(subject, 5_000), allowed: [before] },
  {
    name: "a revocation",
    act: (rig) => rig.table.revoke(rig.taken(subject), endMs, 0),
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
    subject: ended,
    allowed: [undefined],
    atMs: 60,
  },
];

/** Each change in a table with room, and in one that is full. */
export const tableScenes: readonly TableScene[] = bases.flatMap(({ isFull, base }) =>
  changes.map((change): TableScene => {
    const scene = { subject, evicts: 0, atMs: 0, ...change };
    const rig = tableRig({ ...shape, buffer: base });
    const names = Array.from({ length: 60 }, (_, n) => `key-${String(n)}`);
    return {
      ...scene,
      name: `${scene.name}${isFull ? " in a full table" : ""}`,
      base,
      evicts: isFull ? scene.evicts : 0,
      others: names.filter(
        (name) => name !== scene.subject && rig.get(name, scene.atMs) !== undefined,
      ),
    };
  }),
);

/** A process on a copy of a scene's table. */
export function onStage(
  { base }: TableScene,
  slot: number,
  { living = () => true, buffer = base.slice(0) }: Partial<RigOptions> = {},
): TableRig {
  return tableRig({ ...shape, slot, living, buffer });
}

/** All others are there, whole, but for those that made room. */
export function expectOthers(rig: TableRig, { others, atMs }: TableScene, mayBeGone: number): void {
  const seen = others.map((name) => rig.get(name, atMs));
  const gone = others.filter((_, index) => seen[index] === undefined);
  expect(gone.length, `gone: ${gone.join(", ")}`).toBeLessThanOrEqual(mayBeGone);
  for (const [index, name] of others.entries()) {
    if (seen[index] !== undefined) expect(seen[index]).toEqual(valueOf(name, 0));
  }
}

/** The table after each number of stores of the change, from none to all. */
export function snapshots(scene: TableScene): ArrayBuffer[] {
  const found: ArrayBuffer[] = [];
  for (let stores = 0; ; stores += 1) {
    const rig = onStage(scene, 1);
    rig.memory.storesLeft = stores;
    try {
      scene.act(rig);
      return [...found, rig.buffer];
    } catch (error) {
      if (!(error instanceof Killed)) throw error;
      found.push(rig.buffer);
    }
  }
}
