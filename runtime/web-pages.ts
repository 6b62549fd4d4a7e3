/** Detects requests from web pages: a local browser can reach loopback and forwarded ports. */
import type { IncomingHttpHeaders } from "node:http";
import { isIP } from "node:net";

/** The port of the operations listener demands it of each POST. A forged request lacks it. */
export const opsHeader = "spillway-ops";

/**
 * Whether a request may come from a web page: it has an `Origin`, or its `Host` is a name other
 * than localhost, which may have been pointed here by DNS rebinding.
 */
export function mayBeWebPage({ origin, host = "" }: IncomingHttpHeaders): boolean {
  const name = host.replace(/:\d*$/, "").replace(/^\[|\]$/g, "");
  return origin !== undefined || (name !== "localhost" && isIP(name) === 0);
}

/** @param address the local address of a connection. */
export function isLoopback(address: string | undefined): boolean {
  return address !== undefined && /^(::1|(::ffff:)?127\..*)$/.test(address);
}
