/** Compares the hit ratio of a table that holds a tenth of the sessions with an exact LRU's. */
import { Keys } from "./keys.ts";
import { type LocalStore, lruStore, spillwayStore, valueBytes } from "./local-stores.ts";

/** Percent of reads that hit, by system. */
export interface HitRatios {
  readonly table: number;
  readonly lru: number;
}

/**
 * @param scanEvery after so many requests a tenth as many keys come that nobody asks for again; 0:
 *   never.
 */
export async function hitRatios(requests: number, scanEvery: number): Promise<HitRatios> {
  const keys = new Keys(100_000);
  const entryCount = keys.count / 10;
  const order = keys.zipf(requests);
  const table = await spillwayStore(entryCount);
  // As many slots as the table has.
  const lru = lruStore(Math.ceil((entryCount * 1.25) / 16) * 16);
  const found = { table: percent(table, keys, order, scanEvery), lru: 0 };
  found.lru = percent(lru, keys, order, scanEvery);
  await table.close();
  await lru.close();
  return found;
}

function percent(store: LocalStore, keys: Keys, order: Uint32Array, scanEvery: number): number {
  const value = Buffer.alloc(valueBytes);
  let hits = 0;
  let scanned = 0;
  const warmUp = order.length / 4;
  for (const [index, key] of order.entries()) {
    const name = keys.fresh(key);
    if (store.get(name) === undefined) store.set(name, value);
    else if (index >= warmUp) hits += 1;
    if (scanEvery === 0 || index % scanEvery !== 0) continue;
    for (let one = 0; one < scanEvery / 10; one += 1) store.set(`scan-${String(scanned++)}`, value);
  }
  return (100 * hits) / (order.length - warmUp);
}
