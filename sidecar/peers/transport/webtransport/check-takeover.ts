import { PassThrough } from "node:stream";
import { propertyOf } from "../../../../runtime/pure/unknown-value.ts";
import { TransportError } from "../transport-error.ts";
import { DirectSession } from "./direct-session.ts";
import { assertShape } from "./package-shape.ts";

/** Internal modules of the package, which its entry point does not export. */
export interface InternalModules {
  /** lib/client.js */
  readonly client: unknown;
  /** lib/session.js */
  readonly facade: unknown;
  /** lib/http2/session.js */
  readonly session: unknown;
  /** lib/http2/node/capsuleparser.js */
  readonly parser: unknown;
}

interface Constructible {
  readonly make: new (options: object) => object;
}

/**
 * Checks at start-up that the package's internals are as expected. It builds a session on a dummy
 * HTTP/2 stream, takes the session over, and opens a stream.
 * @throws {TransportError} `PACKAGE_CHANGED` with the version and the missing part.
 */
export function checkTakeover(modules: InternalModules): void {
  const client = classOf(modules.client, "HttpClient");
  assertShape<{ onClientWebTransportSupport: unknown }>(client.make.prototype, "HttpClient", {
    onClientWebTransportSupport: "function",
  });
  const facade = classOf(modules.facade, "HttpWTSession");
  assertShape<{ setSessionObj: unknown }>(facade.make.prototype, "HttpWTSession", {
    setSessionObj: "function",
  });
  const stream = new PassThrough();
  const written: Buffer[] = [];
  stream.write = (chunk: Buffer) => {
    written.push(chunk);
    return true;
  };
  const windows = {
    initialStreamSendWindowOffsetBidi: 64,
    initialStreamSendWindowOffsetUnidi: 64,
    initialStreamReceiveWindowOffset: 64,
    streamShouldAutoTuneReceiveWindow: true,
    streamReceiveWindowSizeLimit: 64,
  };
  const parser = classOf(modules.parser, "Http2CapsuleParser");
  const object = new (classOf(modules.session, "Http2WebTransportSession").make)({
    stream,
    isclient: true,
    createParser: (nativesession: object) =>
      new parser.make({ ...windows, stream, nativesession, isclient: true }),
    sendWindowOffset: 64,
    receiveWindowOffset: 64,
    shouldAutoTuneReceiveWindow: true,
    receiveWindowSizeLimit: 64,
    initialBidirectionalSendStreams: 2,
    initialBidirectionalReceiveStreams: 2,
    initialUnidirectionalSendStreams: 2,
    initialUnidirectionalReceiveStreams: 2,
  });
  const { ready, closed } = rejectionsOf(new facade.make({ object, parentobj: {} }));
  ready.catch(() => undefined);
  closed.catch(() => undefined);
  const direct = new DirectSession(object, true, {
    stream: () => undefined,
    fault: () => undefined,
    peerClosed: () => undefined,
  });
  const { id } = direct.openStream();
  direct.end();
  stream.removeAllListeners();
  // The package opens a stream with a capsule of type 0x190b4d3b (no FIN), length 1, stream id 1.
  const opened = Buffer.concat(written).toString("hex");
  if (id !== 1 || opened !== "990b4d3b0101") {
    throw new TransportError(
      "PACKAGE_CHANGED",
      `@fails-components/webtransport 1.6.8 is expected: it opened stream ${id} with ${opened}`,
    );
  }
}

function classOf(module: unknown, name: string): Constructible {
  const make = propertyOf(module, name);
  const found = { make };
  assertShape<Constructible>(found, name, { make: "function" });
  return found;
}

function rejectionsOf(facade: unknown): {
  readonly ready: Promise<unknown>;
  readonly closed: Promise<unknown>;
} {
  assertShape<{ readonly ready: Promise<unknown>; readonly closed: Promise<unknown> }>(
    facade,
    "HttpWTSession",
    { ready: "object", closed: "object" },
  );
  return facade;
}
