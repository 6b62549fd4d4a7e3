/**
 * Keeps V8's young generation small while the process starts. Loading modules produces garbage
 * quickly, so V8 grows the young generation to 16 MiB and more, and an idle process never shrinks
 * it: 28 MB of 74 MB anonymous memory (npm run bench -- sidecar). Some time after the start, when
 * the first calls have been compiled, it may grow with the load again.
 *
 * A main file imports this first, for its side effect. `v8.setFlagsFromString` is documented as
 * unsafe for flags that the running VM relies on, but the growth factor is read at each growth.
 */
import { executionAsyncResource } from "node:async_hooks";
import { setFlagsFromString } from "node:v8";
import { garbageCollector } from "./garbage-collector.ts";

setFlagsFromString("--semi-space-growth-factor=1");

// A full collection frees the hidden class of tick objects if none is alive. The inline cache of
// `process.nextTick` then becomes megamorphic for good, and each call takes four times as long.
process.nextTick(() => Reflect.set(process, Symbol("retained tick"), executionAsyncResource()));

/** How long after the start the young generation may grow again. */
const settleMs = 10_000;

/**
 * Call this once the process is ready. It collects the 15 MB of start-up garbage that an idle
 * process would retain, which takes about 70 ms.
 */
export function finishStartup(): void {
  garbageCollector()({ type: "major", flavor: "last-resort" });
  setTimeout(() => {
    setFlagsFromString("--semi-space-growth-factor=2");
  }, settleMs).unref();
}
