/**
 * All V8 settings that a process changes. `setFlagsFromString` is documented as unsafe for flags
 * that the running VM relies on, but V8 reads these flags again each time it uses them.
 * Source: V8's `src/heap/heap.cc` and `src/heap/heap-controller.cc`.
 */
import { executionAsyncResource } from "node:async_hooks";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

/** How long after the start V8's baseline compiler stays off. */
const interpretMs = 3_000;

/** small-start.ts calls this, before other modules load. */
export function beginStartup(): void {
  // Loading modules would grow the young generation to 16 MiB and more. It stays this small in a
  // process that never calls `finishStartup`.
  setFlagsFromString("--semi-space-growth-factor=1");
  // Most code of the start runs once, and V8 never frees what this compiler has made: 1.5 MiB.
  setFlagsFromString("--no-sparkplug");
  setTimeout(() => setFlagsFromString("--sparkplug"), interpretMs).unref();
  // A full collection frees the hidden class of tick objects if none is alive. The inline cache of
  // `process.nextTick` then becomes megamorphic for good, and each call takes four times as long.
  process.nextTick(() => Reflect.set(process, Symbol("retained tick"), executionAsyncResource()));
}

/**
 * Call this once the process is ready. It collects the 15 MB of start-up garbage that an idle
 * process would retain, which takes about 70 ms. The young generation then grows with the load, up
 * to a size that V8 derives from the memory limit.
 */
export function finishStartup(): void {
  collectGarbage({ type: "major", flavor: "last-resort" });
  setFlagsFromString("--semi-space-growth-factor=2");
}

/**
 * Sets how far the heap may grow beyond its live data before the next major collection. It applies
 * from the end of the next one. V8 never goes more than halfway to the heap's limit.
 * @param percent with 0, V8 chooses.
 */
export function setHeapGrowth(percent: number): void {
  setFlagsFromString(`--heap-growing-percent=${percent}`);
}

/** Makes collections return free pages to the system, and begins one. It runs incrementally. */
export function startSavingMemory(): void {
  setFlagsFromString("--memory-saver-mode");
  // After a minor collection, V8 decides whether to begin a major one.
  setFlagsFromString("--stress-incremental-marking");
  collectGarbage({ type: "minor" });
  setFlagsFromString("--no-stress-incremental-marking");
}

export function stopSavingMemory(): void {
  setFlagsFromString("--no-memory-saver-mode");
}

interface Collection {
  readonly type: "major" | "minor";
  /** Also frees the pages that V8 would retain for reuse. Takes three times as long. */
  readonly flavor?: "last-resort";
}

type Collector = (collection: Collection) => void;

let gc: Collector | undefined;

/** Collects garbage at once, and blocks meanwhile. Source: `src/extensions/gc-extension.cc`. */
export function collectGarbage(collection: Collection): void {
  gc ??= exposeCollector();
  gc(collection);
}

function exposeCollector(): Collector {
  // The flag is read when a context is created.
  setFlagsFromString("--expose-gc");
  const collect: unknown = runInNewContext("gc");
  setFlagsFromString("--no-expose-gc");
  if (!isCollector(collect)) throw new Error("unreachable: a V8 without gc");
  return collect;
}

function isCollector(value: unknown): value is Collector {
  return typeof value === "function";
}
