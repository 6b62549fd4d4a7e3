/** The synchronous stores, which run in the caller's process. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { open } from "lmdb";
import { LRUCache } from "lru-cache";
import { SharedTable } from "../../../sidecar/sessions/shm/index.ts";

/** A place for sessions. */
export interface LocalStore {
  get(key: string): Uint8Array | undefined;
  set(key: string, value: Uint8Array): void;
  close(): void | Promise<void>;
}

/** Bytes of a value. */
export const valueBytes = 256;
const hourMs = 3_600_000;

/** The table as it ships, in a folder of its own. */
export async function spillwayStore(entryCount: number): Promise<LocalStore> {
  const folder = mkdtempSync("/dev/shm/spillway-bench-");
  const store = await spillwayStoreAt(join(folder, "table"), entryCount);
  return {
    ...store,
    close: async () => {
      await store.close();
      rmSync(folder, { recursive: true });
    },
  };
}

/** The same where other processes use it too; with an end, a tag and its counters. */
export async function spillwayStoreAt(file: string, entryCount: number): Promise<LocalStore> {
  const request = { entryCount, entrySizeBytes: 320 };
  const table = await SharedTable.open({ file, request, isCreator: true });
  const tags = ["user-1"];
  return {
    get: (key) => {
      const found = table.get(key);
      return typeof found === "object" ? found : undefined;
    },
    set: (key, value) => {
      table.set(key, {
        value,
        ttlMs: hourMs,
        maxAgeMs: hourMs,
        keepsTtl: false,
        keepsHardExpiry: true,
        tags,
      });
    },
    close: () => table.close(),
  };
}

/** What most programs use within one process. */
export function lruStore(max: number): LocalStore {
  const cache = new LRUCache<string, Uint8Array>({ max, ttl: hourMs });
  return {
    get: (key) => cache.get(key),
    set: (key, value) => {
      cache.set(key, value);
    },
    close: () => {
      cache.clear();
    },
  };
}

/** Keeps nothing, and answers as if it did: what is left is what asking takes. */
export function idleStore(): LocalStore {
  const value = new Uint8Array(valueBytes);
  return { get: () => value, set: () => undefined, close: () => undefined };
}

/** The floor: no end, no bound. */
export function mapStore(): LocalStore {
  const map = new Map<string, Uint8Array>();
  return {
    get: (key) => map.get(key),
    set: (key, value) => {
      map.set(key, value);
    },
    close: () => {
      map.clear();
    },
  };
}

/** LMDB in memory, each write in a transaction of its own. */
export function lmdbStore(): LocalStore {
  const folder = mkdtempSync(join(tmpdir(), "spillway-bench-"));
  const database = open<Buffer, string>({ path: folder, encoding: "binary", noSync: true });
  return {
    get: (key) => database.getBinary(key),
    set: (key, value) => {
      database.putSync(key, Buffer.from(value.buffer, value.byteOffset, value.length));
    },
    close: async () => {
      await database.close();
      rmSync(folder, { recursive: true });
    },
  };
}
