/**
 * Keeps V8's young generation small while the process starts. Loading modules produces garbage
 * quickly, so V8 grows the young generation to 16 MiB and more, and an idle process never shrinks
 * it: 28 MB of 74 MB anonymous memory (npm run bench -- sidecar). Some time after the start, when
 * the first calls have been compiled, it may grow with the load again.
 *
 * A main file imports this first, for its side effect. `v8.setFlagsFromString` is documented as
 * unsafe for flags that the running VM relies on, but V8 reads these at each decision.
 */
import { executionAsyncResource } from "node:async_hooks";
import { setFlagsFromString } from "node:v8";
import { garbageCollector } from "./garbage-collector.ts";

setFlagsFromString("--semi-space-growth-factor=1");

// A full collection frees the hidden class of tick objects if none is alive. The inline cache of
// `process.nextTick` then becomes megamorphic for good, and each call takes four times as long.
process.nextTick(() => Reflect.set(process, Symbol("retained tick"), executionAsyncResource()));

/** Most code of the start runs once, and V8 never frees what its baseline compiler has made. */
const interpretMs = 3_000;
setFlagsFromString("--no-sparkplug");
setTimeout(() => setFlagsFromString("--sparkplug"), interpretMs).unref();

/** How long after the start the young generation may grow again. */
const settleMs = 10_000;

/**
 * Call this once the process is ready. It collects the 15 MB of start-up garbage that an idle
 * process would retain, which takes about 70 ms.
 */
export function finishStartup(): void {
  // V8 drops unused bytecode after six collections, which an idle process does not reach.
  setFlagsFromString("--bytecode-old-age=1");
  garbageCollector()({ type: "major", flavor: "last-resort" });
  setFlagsFromString("--bytecode-old-age=6");
  setTimeout(() => {
    setFlagsFromString("--semi-space-growth-factor=2");
  }, settleMs).unref();
}
