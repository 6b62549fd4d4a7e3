/**
 * A relief process of `TierProcesses` with a custom store, whose calls are delayed on their way to
 * the database and back. `STORE_FOLDER` has the file `sqlite-store.ts`, and gets the database.
 */
import { Socket } from "node:net";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import type { ReliefStore } from "../../cli/relief.ts";
import { createLogger } from "../../runtime/index.ts";
import { watchParent } from "../../runtime/process/parent-pipe.ts";
import { readNodeConfig, watchNodeConfig } from "../../sidecar/process/config.ts";
import { startFromLoader } from "../../sidecar/process/file-source.ts";
import { stopSignal } from "../../sidecar/process/signals.ts";
import { watchMemory } from "../../sidecar/process/watch-memory.ts";
import { seededDelays } from "./seeded-delays.ts";

const folder = process.env["STORE_FOLDER"] ?? "";
const { sqliteStore } = await import(join(folder, "sqlite-store.ts"));
const nextDelayMs = seededDelays();

async function delayed<T>(call: () => Promise<T>): Promise<T> {
  await setTimeout(nextDelayMs());
  return setTimeout(nextDelayMs(), await call());
}

function openStore(): ReliefStore {
  const store: ReliefStore = sqliteStore(join(folder, "sessions.db"));
  return {
    ...store,
    load: (key) => delayed(() => store.load(key)),
    store: (write) => delayed(() => store.store(write)),
    search: (...given) => delayed(() => store.search(...given)),
  };
}

const file = process.argv[process.argv.indexOf("--config") + 1] ?? "";
const logger = createLogger({ level: "info" });
const sidecar = await startFromLoader(readNodeConfig(file), {
  logger,
  memory: watchMemory(logger.forComponent("sidecar:main")),
  loader: {
    load: async () => readNodeConfig(file),
    watch: (reload) => {
      // The file may have changed since it was read.
      reload();
      return watchNodeConfig(file, reload);
    },
  },
  extras: { openStore },
});
void stopSignal()
  .then((signal) => sidecar.stop(signal, { drain: true }))
  .then((isClean) => process.exit(isClean ? 0 : 1));
watchParent(new Socket({ fd: 3, readable: true, writable: false }), () => process.exit(1));
await sidecar.ready();
