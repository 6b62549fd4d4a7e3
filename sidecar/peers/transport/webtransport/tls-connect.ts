import type { ConnectionOptions, TLSSocket } from "node:tls";
import { TransportError } from "../transport-error.ts";

/**
 * Calls `make` with `tls.connect` replaced by `open`. The package has no option for certificates,
 * but its constructor calls the CommonJS `tls.connect` synchronously, through `http2.connect`. The
 * replacement serves one call and is removed before this returns, so no other code ever sees it.
 * @param open Gets the real function, bound to the package's port and host, and its options.
 * @returns the result of `make`, and the socket.
 * @throws {TransportError} `PACKAGE_CHANGED` if `tls.connect` was not called.
 */
export function withTlsConnect<T>(
  open: (
    connect: (options: ConnectionOptions) => TLSSocket,
    options: ConnectionOptions,
  ) => TLSSocket,
  make: () => T,
): { readonly made: T; readonly socket: TLSSocket } {
  const tls = process.getBuiltinModule("node:tls");
  const original = tls.connect;
  let socket: TLSSocket | undefined;
  Reflect.set(tls, "connect", (port: number, host: string, options: ConnectionOptions) => {
    Reflect.set(tls, "connect", original);
    socket = open((changed) => original(port, host, changed), options);
    return socket;
  });
  let made: T;
  try {
    made = make();
  } finally {
    Reflect.set(tls, "connect", original);
  }
  if (socket === undefined) {
    throw new TransportError(
      "PACKAGE_CHANGED",
      "@fails-components/webtransport 1.6.8 is expected: it did not call tls.connect while its " +
        "WebTransport was made",
    );
  }
  return { made, socket };
}
