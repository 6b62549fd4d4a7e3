/**
 * Uses a table concurrently with another process, and reports the CPU time per operation in ns. The
 * arguments are the table's file, the size of the key space and the number of operations.
 */
import { Keys } from "./keys.ts";
import { spillwayStoreAt, valueBytes } from "./local-stores.ts";

const [file = "", keyCount = "0", operations = "0"] = process.argv.slice(2);
const keys = new Keys(Number(keyCount));
const store = await spillwayStoreAt(file, keys.count);
const order = keys.zipf(Number(operations));
const value = Buffer.alloc(valueBytes, 1);
const acts = {
  get: (key: number) => store.get(keys.fresh(key)),
  set: (key: number) => store.set(keys.fresh(key), value),
};

process.on("message", (does: keyof typeof acts) => {
  const before = process.threadCpuUsage();
  for (const key of order) acts[does](key);
  const { user, system } = process.threadCpuUsage(before);
  process.send?.(((user + system) * 1_000) / order.length);
});
process.on("disconnect", () => {
  process.exit();
});
process.send?.("ready");
