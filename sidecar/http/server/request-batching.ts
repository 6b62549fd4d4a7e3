/**
 * Lets the requests that arrive in one iteration of the event loop reach an engine together.
 *
 * Node runs microtasks after each connection that it reads, and an engine runs as soon as they are
 * over. So without this, 64 requests on 64 connections cause 64 runs of the engine and 64 writes to
 * the other sidecar. Nothing waits for a timer, so a single request is not delayed.
 */
import { setImmediate } from "node:timers/promises";

let pending: Promise<void> | undefined;

/** Resolves when all connections that are ready have been read. Callers continue in order. */
export function afterOtherRequests(): Promise<void> {
  pending ??= setImmediate().then(() => {
    pending = undefined;
  });
  return pending;
}
