import { AsyncLocalStorage, AsyncResource } from "node:async_hooks";

/** Runs a function of the program in an earlier context of `AsyncLocalStorage`. */
export type RunInContext = <T>(action: () => T) => T;

/**
 * Captures the current context. Each run gets a copy, because on Node 22 `enterWith` would change
 * the captured one for all later runs.
 */
export function captureContext(): RunInContext {
  const inCaptured = AsyncLocalStorage.snapshot();
  return (action) => inCaptured(() => new AsyncResource("Spillway").runInAsyncScope(action));
}
