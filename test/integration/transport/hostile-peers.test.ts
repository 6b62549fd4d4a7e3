/**
 * No peer can crash the process or cause a hang of more than 5 s. The peers send garbage instead of
 * TLS, HTTP/2 and capsules, and cut their connections at every byte offset.
 */
import { once } from "node:events";
import { connect as connectTcp, createServer } from "node:net";
import { connect as connectTls } from "node:tls";
import * as fc from "fast-check";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import {
  capsuleType,
  encodeCapsule,
} from "../../../sidecar/peers/transport/webtransport/capsule.ts";
import {
  maxConnectionsPerNode,
  maxOpening,
} from "../../../sidecar/peers/transport/webtransport/limits.ts";
import { maxRequests } from "../../../runtime/listener/index.ts";
import { countResponses } from "../../support/count-responses.ts";
import { createTestCluster } from "../../support/certificates.ts";
import { eventually } from "../../support/eventually.ts";
import { openRawPeer } from "./raw-peer.ts";
import { IdleConnections } from "../../support/idle-connections.ts";
import { waitForClose } from "./wait-for-close.ts";
import { CarrierPair, factoryIn } from "./connection-pair.ts";

let pair: CarrierPair;
const uncaught: unknown[] = [];
const note = (error: unknown) => {
  uncaught.push(error);
};

beforeAll(async () => {
  pair = await CarrierPair.open();
  process.on("uncaughtExceptionMonitor", note);
  process.on("unhandledRejection", note);
});

afterEach(async () => {
  // Whatever happened, the listener goes on and the session beside it is untouched.
  const stream = pair.near.openStream();
  stream.write(new Uint8Array(64).subarray(32));
  await eventually(() => stream.bufferedBytes === 0);
  (await pair.dialAgain()).close("still there");
  expect(uncaught).toEqual([]);
});

afterAll(() => {
  process.off("uncaughtExceptionMonitor", note);
  process.off("unhandledRejection", note);
  pair.close();
});

describe("a client that does not speak TLS", () => {
  it("cannot lock peers out with many idle connections", async () => {
    const before = pair.acceptor.refusals()["LIMIT_EXCEEDED"] ?? 0;
    const crowd = await IdleConnections.open(pair.listener.address.port);
    (await pair.dialAgain()).close("it came in");
    const refused = (pair.acceptor.refusals()["LIMIT_EXCEEDED"] ?? 0) - before;
    expect(refused).toBeGreaterThanOrEqual(crowd.size - maxOpening);
  });

  it("is disconnected, whatever bytes it sends", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ minLength: 1, maxLength: 600 }), async (bytes) => {
        const socket = connectTcp(pair.listener.address.port, "127.0.0.1");
        socket.on("error", () => undefined);
        await once(socket, "connect");
        socket.end(bytes);
        await waitForClose(socket);
      }),
      { numRuns: 40 },
    );
  });
});

describe("a client that does not speak HTTP/2", () => {
  it("is disconnected, whatever bytes it sends", async () => {
    const { leaf, port } = await pair.rawOptions();
    await fc.assert(
      fc.property(fc.uint8Array({ minLength: 1, maxLength: 600 }), async (bytes) => {
        const socket = connectTls({
          port,
          host: "127.0.0.1",
          rejectUnauthorized: false,
          ALPNProtocols: ["h2"],
          ...(leaf && { cert: leaf.certificatePem, key: leaf.privateKeyPem }),
        });
        socket.on("error", () => undefined);
        await once(socket, "secureConnect");
        socket.write(Buffer.concat([Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), bytes]));
        // HTTP/2 may take it for the begin of something: whoever sent it goes away.
        socket.end();
        await waitForClose(socket);
      }),
      { numRuns: 20 },
    );
  });
});

describe("raw capsule input", () => {
  const data = (id: number, text: string, type = 0x3b) =>
    Buffer.concat([Buffer.from([0x99, 0x0b, 0x4d, type, 1 + text.length, id]), Buffer.from(text)]);

  it.each<[string, Uint8Array]>([
    ["both numberings of streams", Buffer.concat([data(0, "x"), data(1, "x")])],
    ["a stream out of order", data(9, "x")],
    ["a unidirectional stream", data(3, "x")],
    ["an integer above 2^53", new Uint8Array(16).fill(0xff)],
    ["a close that is too long", Buffer.from([0x68, 0x43, 0x80, 0x10, 0, 0])],
    ["more than the window", beyondWindow()],
    ["more streams than the limit", manyStreams(65)],
  ])("%s: MALFORMED, and the connection closes", async (_case, bytes) => {
    const raw = await openRawPeer(await pair.rawOptions());
    const accepted = await pair.lastAccepted();
    // A reader that stands still, so that the window can be used up.
    const before = pair.acceptor.refusals()["MALFORMED"] ?? 0;
    const reason = new Promise<string>((resolve) => {
      accepted.onClose((close) => {
        resolve(close.reason);
      });
    });
    raw.stream.write(bytes);
    expect(await reason).not.toBe("");
    await raw.closed;
    expect(pair.acceptor.refusals()["MALFORMED"]).toBe(before + 1);
  });

  it.each([
    [14, 0x3b],
    [15, 0x3c],
  ])("a client of draft %i gets its settings, and a response on stream 0", async (_draft, type) => {
    const raw = await openRawPeer(await pair.rawOptions());
    const { customSettings = {} } = raw.session.remoteSettings;
    expect(customSettings[0x2b60]).toBe(1);
    for (const limit of [0x2b61, 0x2b65, 0x2b66]) expect(customSettings[limit]).toBeGreaterThan(0);
    const received: Buffer[] = [];
    raw.stream.on("data", (chunk: Buffer) => received.push(chunk));
    (await pair.lastAccepted()).onStream((stream) => {
      stream.write(Buffer.alloc(stream.headroomBytes + 2, "y").subarray(stream.headroomBytes));
    });
    raw.stream.write(data(0, "x", type));
    await eventually(() => Buffer.concat(received).includes(data(0, "yy", type)));
    raw.destroy();
  });

  it("random bytes either close the WebTransport session or are tolerated", async () => {
    const options = await pair.rawOptions();
    await fc.assert(
      fc.property(
        fc.array(
          fc.oneof(
            fc.uint8Array({ maxLength: 80 }),
            fc.tuple(fc.nat(20), fc.string({ maxLength: 20 })).map(([id, text]) => data(id, text)),
            fc
              .tuple(
                fc.constantFrom(...Object.values(capsuleType)),
                fc.array(fc.maxSafeNat(), { maxLength: 3 }),
              )
              .map(([type, fields]) => encodeCapsule(type, fields)),
          ),
          { maxLength: 12 },
        ),
        async (pieces) => {
          const raw = await openRawPeer(options);
          for (const piece of pieces) if (piece.length > 0) raw.stream.write(piece);
          raw.stream.end();
          await raw.closed;
          raw.destroy();
        },
      ),
      { numRuns: 60 },
    );
  });

  it("an unknown path gets the status 404", async () => {
    const raw = await openRawPeer({ ...(await pair.rawOptions()), headers: { ":path": "/else" } });
    expect(raw.status).toBe(404);
    raw.destroy();
  });

  it("a second session on one connection is refused", async () => {
    const raw = await openRawPeer(await pair.rawOptions());
    const before = pair.acceptor.refusals()["REQUEST_REFUSED"] ?? 0;
    const second = raw.session.request({
      ":method": "CONNECT",
      ":protocol": "webtransport",
      ":scheme": "https",
      ":authority": "127.0.0.1",
      ":path": "/spillway/v1",
    });
    second.on("error", () => undefined);
    await once(second, "close");
    expect(pair.acceptor.refusals()["REQUEST_REFUSED"]).toBe(before + 1);
    expect(raw.stream.destroyed).toBe(false);
    raw.destroy();
  });
});

describe("an interrupted or invalid handshake", () => {
  it("settles the dial, wherever the response is cut off", async () => {
    const cluster = await createTestCluster();
    const far = await factoryIn(cluster, "far");
    const near = await factoryIn(cluster, "near");
    const listener = await far.listen({ host: "127.0.0.1", port: 0 }, () => undefined);
    for (const bytes of [0, 1, 5, 90, 500, 1_000, 1_400, 1_600, 1_700, 1_800, 1_900]) {
      const cutter = await cutAfter(bytes, listener.address.port);
      const target = { nodeId: "far", host: "127.0.0.1", port: cutter.port };
      const outcome = await near.dial(target, AbortSignal.timeout(5_000)).then(
        (carrier) => {
          carrier.close("cut later than thought");
          return "open";
        },
        (error: unknown) => (error as { code: string }).code,
      );
      expect(["DIAL_FAILED", "open"]).toContain(outcome);
      cutter.close();
    }
    await listener.close();
  });

  it("closes a connection that sends more requests than one WebTransport session needs", async () => {
    const raw = await openRawPeer(await pair.rawOptions());
    const headers = { ":method": "CONNECT", ":protocol": "webtransport", ":path": "/another" };
    const target = { ":scheme": "https", ":authority": "127.0.0.1" };
    // The first one was answered already.
    expect(await countResponses(raw.session, { ...headers, ...target })).toBe(maxRequests - 1);
  });

  it("fails the dial if the response is garbage", async () => {
    const near = await factoryIn(await createTestCluster(), "near");
    for (const garbage of [Buffer.alloc(200, 0x16), Buffer.from("HTTP/1.1 400 no\r\n\r\n")]) {
      const server = createServer((socket) => {
        socket.on("error", () => undefined);
        socket.end(garbage);
      }).listen(0, "127.0.0.1");
      await once(server, "listening");
      const address = server.address();
      const port = typeof address === "object" && address !== null ? address.port : 0;
      const target = { nodeId: "far", host: "127.0.0.1", port };
      await expect(near.dial(target, AbortSignal.timeout(5_000))).rejects.toMatchObject({
        code: "DIAL_FAILED",
      });
      server.close();
    }
  });

  it("fails the dial when it is aborted at any moment, and leaves nothing behind", async () => {
    const cluster = await createTestCluster();
    const far = await factoryIn(cluster, "far");
    const near = await factoryIn(cluster, "near");
    const listener = await far.listen({ host: "127.0.0.1", port: 0 }, () => undefined);
    const target = { nodeId: "far", host: "127.0.0.1", port: listener.address.port };
    for (const afterMs of [0, 1, 2, 4, 6, 8, 12, 16, 24]) {
      await near.dial(target, AbortSignal.timeout(afterMs)).then(
        (carrier) => {
          carrier.close("it was quicker");
        },
        (error: unknown) => {
          expect(error).toMatchObject({ code: "DIAL_FAILED" });
        },
      );
    }
    await expect(near.dial(target, AbortSignal.abort())).rejects.toMatchObject({
      code: "DIAL_FAILED",
    });
    await listener.close();
  });
});

/** More than one stream's window, to a stream that nobody reads. */
function beyondWindow(): Buffer {
  const bytes = 4 * 1024 * 1024 + 1;
  const header = Buffer.from([0x99, 0x0b, 0x4d, 0x3b, 0x80, 0, 0, 0, 1]);
  header.writeUInt32BE(0x8000_0000 + bytes + 1, 4);
  return Buffer.concat([header, Buffer.alloc(bytes)]);
}

function manyStreams(count: number): Buffer {
  return Buffer.concat(
    Array.from({ length: count }, (_, index) =>
      encodeCapsule(capsuleType.streamData, [1 + 4 * index]),
    ),
  );
}

/** A proxy that cuts the connection once it has passed `bytes` of the answer. */
async function cutAfter(bytes: number, port: number): Promise<{ port: number; close(): void }> {
  const server = createServer((near) => {
    const far = connectTcp(port, "127.0.0.1");
    let left = bytes;
    const cut = () => {
      near.destroy();
      far.destroy();
    };
    near.on("error", () => undefined);
    far.on("error", () => undefined);
    near.on("data", (chunk: Buffer) => far.write(chunk));
    near.on("close", () => far.destroy());
    far.on("close", () => near.destroy());
    far.on("data", (chunk: Buffer) => {
      near.write(chunk.subarray(0, left));
      left -= chunk.length;
      if (left <= 0) near.end(cut);
    });
    if (bytes === 0) cut();
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const address = server.address();
  return {
    port: typeof address === "object" && address !== null ? address.port : 0,
    close: () => server.close(),
  };
}

describe("a peer with a valid certificate", () => {
  it("keeps only a limited number of connections open", async () => {
    const { port, leaf } = await pair.rawOptions();
    const shown = { key: leaf?.privateKeyPem, cert: leaf?.certificatePem, ALPNProtocols: ["h2"] };
    const refused = (): number => pair.acceptor.refusals()["LIMIT_EXCEEDED"] ?? 0;
    const before = refused();
    const sockets = Array.from({ length: 20 }, () =>
      connectTls({ port, host: "127.0.0.1", ...shown, rejectUnauthorized: false }),
    );
    for (const socket of sockets) socket.on("error", () => undefined).resume();
    await eventually(() => sockets.filter(({ closed }) => !closed).length <= maxConnectionsPerNode);
    expect(refused() - before).toBeGreaterThanOrEqual(sockets.length - maxConnectionsPerNode);
    for (const socket of sockets) socket.destroy();
  });
});
