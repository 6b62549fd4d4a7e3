/**
 * The library's build uses these in place of the globals of the same names, so that the fake timers
 * of a program's tests do not stop the library. They are real even if a test has replaced the
 * globals before it loads the library. `Date` stays the test's.
 */
import * as timers from "node:timers";
import { runInThisContext } from "node:vm";

export { performance } from "node:perf_hooks";

/** They are copied now, because fake timers may replace the members of the module later. */
export const {
  setTimeout,
  clearTimeout,
  setInterval,
  clearInterval,
  setImmediate,
  clearImmediate,
} = timers;

interface MainGlobals {
  readonly queueMicrotask: (callback: () => void) => void;
  readonly process: Readonly<Record<"nextTick" | "hrtime", unknown>>;
}

/** Jest runs each test in a context of its own, and fakes the globals of that context only. */
// oxlint-disable-next-line typescript/no-unsafe-assignment
const mainGlobals: MainGlobals = runInThisContext("globalThis");

/** No module of Node exports it. */
export const { queueMicrotask } = mainGlobals;

/** They replace the members of `process`. */
export const { nextTick, hrtime } = mainGlobals.process;
