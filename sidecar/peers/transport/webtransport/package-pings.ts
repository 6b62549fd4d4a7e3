import type { Http2Session } from "node:http2";

/**
 * Stops the timer with which the package pings each session every second. It wakes an idle process,
 * and throws on a destroyed session. The package clears the timer if its first call finds the
 * session closed, so call this right before the package's listener runs.
 */
export function stopPackagePings(session: Http2Session): void {
  session.ping = () => false;
  // Only the next read is true, because it removes the property that hides Node's own.
  const get = () => Reflect.deleteProperty(session, "closed");
  Object.defineProperty(session, "closed", { get, configurable: true });
}
