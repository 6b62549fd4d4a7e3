import { expect, test, vi } from "vitest";
import { type ReliefStore, storeContract } from "../../../../../cli/relief.ts";
import { MapStore } from "../map-store.ts";

/** @returns the names of the checks that fail. */
async function failuresOf(changes: (db: MapStore) => Partial<ReliefStore>): Promise<string[]> {
  const db = new MapStore();
  const failures: string[] = [];
  for (const { name, run } of storeContract(() => db.open(changes(db)))) {
    await run().catch(() => failures.push(name));
  }
  return failures;
}

test("a correct store passes the contract checks", async () => {
  expect(await failuresOf(() => ({}))).toEqual([]);
});

const broken: Record<string, (db: MapStore) => Partial<ReliefStore>> = {
  "does not compare": (db) => ({
    store: (write) => db.store({ ...write, over: db.records.get(write.key)?.revision }),
  }),
  "compares and writes in two steps": (db) => ({
    async store(write) {
      const found = await Promise.resolve(db.records.get(write.key));
      if (found?.revision !== write.over) return "rejected";
      return db.store({ ...write, over: db.records.get(write.key)?.revision });
    },
  }),
  "inserts a record that is gone": (db) => ({
    store: (write) => db.store(db.records.has(write.key) ? write : { ...write, over: undefined }),
  }),
  "skips touches": (db) => ({
    store: (write) => (write.isNewVersion ? db.store(write) : Promise.resolve("stored")),
  }),
  "is not shared": () => new MapStore().open(),
  "caches reads": (db) => {
    const cache = new Map<string, Uint8Array | undefined>();
    return { load: async (key) => cache.set(key, cache.get(key) ?? (await db.load(key))).get(key) };
  },
  "truncates large records": (db) => ({
    store: (write) => db.store({ ...write, record: write.record.subarray(0, 65_535) }),
  }),
  "forgets the tags that a key has lost": (db) => ({
    search: async (tag, after, limit) =>
      (await db.search(tag, after, limit)).filter((key) => db.records.get(key)?.tags.includes(tag)),
  }),
  "begins each page at the start": (db) => ({
    search: (tag, _after, limit) => db.search(tag, undefined, limit),
  }),
};

test.each(Object.entries(broken))(
  "a store that %s fails the contract checks",
  async (_name, changes) => {
    expect(await failuresOf(changes)).not.toEqual([]);
  },
);

test("a check that fails still closes both stores", async () => {
  const close = vi.fn<() => void>();
  const load = () => Promise.reject(new Error("no database"));
  const [first] = storeContract(() => new MapStore().open({ load, close }));
  await expect(first?.run()).rejects.toThrow("no database");
  expect(close).toHaveBeenCalledTimes(2);
});
