import { once } from "node:events";
import { type AddressInfo, connect as connectTcp, type Socket } from "node:net";
import { setImmediate as turnOver } from "node:timers/promises";
import { connect as connectTls, createServer, type TLSSocket } from "node:tls";
import { beforeAll, expect, onTestFinished, test, vi } from "vitest";
import type { IssuedCertificate } from "../../../../runtime/identity/certificate.ts";
import { guardListener, type ListenerOptions } from "../../../../runtime/listener/index.ts";
import { createTestCluster } from "../../../support/certificates.ts";
import { eventually } from "../../../support/eventually.ts";

const crowdSize = 20;

let authorityPem: string;
let honest: IssuedCertificate;
let stranger: IssuedCertificate;

beforeAll(async () => {
  const cluster = await createTestCluster();
  authorityPem = cluster.ca.certificatePem;
  honest = await cluster.leaf("honest");
  stranger = await (await createTestCluster()).leaf("stranger");
});

/** A listener that asks for certificates, and ways to begin a handshake with it. */
async function rig(mayBegin?: ListenerOptions["mayBegin"]) {
  const server = createServer({
    key: honest.privateKeyPem,
    cert: honest.certificatePem,
    ca: authorityPem,
    requestCert: true,
    rejectUnauthorized: true,
    minVersion: "TLSv1.3",
  });
  const connections = guardListener(server, { max: 100, mayBegin });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => {
    connections.destroyAll();
    server.close();
  });
  const { port } = server.address() as AddressInfo;
  /** Connections that have said nothing. */
  const dial = async (count: number, localAddress: string): Promise<readonly Socket[]> => {
    const sockets: Socket[] = [];
    while (sockets.length < count) {
      const accepted = once(server, "connection");
      sockets.push(connectTcp({ port, host: "127.0.0.1", localAddress }));
      await accepted;
    }
    return sockets;
  };
  return { server, dial };
}

/** @param certificates how many are shown. */
function shakeHands(socket: Socket, leaf: IssuedCertificate, certificates = 1): TLSSocket {
  const { certificatePem, privateKeyPem: key } = leaf;
  const cert = certificatePem.repeat(certificates);
  const client = connectTls({ socket, key, cert, rejectUnauthorized: false });
  client.on("error", () => undefined).resume();
  return client;
}

test("stalled handshakes are limited per address, and a client from that address connects", async () => {
  const { server, dial } = await rig();
  const crowd = await dial(90, "127.0.0.1");
  // A record, with the head of a greeting that says it has 128 KiB.
  const begun = Buffer.from([22, 3, 1, 0, 4, 1, 2, 0, 0]);
  for (const socket of crowd)
    socket
      .on("error", () => undefined)
      .resume()
      .write(begun);
  await eventually(() => crowd.filter(({ closed }) => !closed).length < 40);
  const accepted = once(server, "secureConnection");
  for (const socket of await dial(1, "127.0.0.1")) shakeHands(socket, honest);
  await accepted;
});

test("a burst of handshakes from one address all complete if none is stalled", async () => {
  // No time passes, so none is stuck.
  const now = vi.spyOn(performance, "now").mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  const { server, dial } = await rig();
  let accepted = 0;
  server.on("secureConnection", () => (accepted += 1));
  const clients = await dial(90, "127.0.0.1");
  for (const socket of clients) shakeHands(socket, honest);
  await eventually(() => accepted === clients.length, { intervalMs: 50 });
});

test("client certificates that arrive together are verified at most two per tick", async () => {
  const { server, dial } = await rig();
  let inTurn = 0;
  let most = 0;
  server.on("keylog", (line: Buffer) => {
    // Told once the client's certificates were looked at.
    if (!line.toString().startsWith("CLIENT_TRAFFIC")) return;
    inTurn += 1;
    most = Math.max(most, inTurn);
  });
  const clients = (await dial(crowdSize, "127.0.0.1")).map((socket) => shakeHands(socket, honest));
  let left = clients.length;
  for (const client of clients) client.once("secureConnect", () => (left -= 1));
  while (left > 0) {
    await turnOver();
    inTurn = 0;
  }
  expect(most).toBeLessThanOrEqual(2);
});

test("an address that sent a long untrusted certificate chain waits behind other addresses", async () => {
  const { server, dial } = await rig();
  const strangers: Socket[] = [];
  for (const network of ["127.0.0.2", "127.0.0.3", "127.0.0.4", "127.0.0.5"]) {
    const [first, ...later] = await dial(6, network);
    if (first !== undefined) await once(shakeHands(first, stranger, 30), "close");
    strangers.push(...later);
  }
  const others = await dial(5, "127.0.0.1");
  let refused = 0;
  for (const socket of strangers) {
    shakeHands(socket, stranger, 30).once("close", () => {
      refused += 1;
    });
  }
  for (const socket of others) shakeHands(socket, honest);
  for (const _ of others) await once(server, "secureConnection");
  expect(refused).toBeLessThan(others.length);
});

test("a valid client at a penalized address connects while other connections are idle", async () => {
  const { server, dial } = await rig();
  const [first] = await dial(1, "127.0.0.2");
  if (first !== undefined) await once(shakeHands(first, stranger, 30), "close");
  await dial(3, "127.0.0.3");
  const [next] = await dial(1, "127.0.0.2");
  if (next !== undefined) shakeHands(next, honest);
  await once(server, "secureConnection");
});

test("a slow failed handshake delays the next one, even if it had few certificates", async () => {
  const { server, dial } = await rig();
  const longMs = 200;
  let endedMs = 0;
  let nextMs = 0;
  server.on("keylog", (line: Buffer) => {
    if (endedMs > 0) nextMs ||= performance.now();
    // Told once the client's certificates were looked at.
    if (endedMs > 0 || !line.toString().startsWith("CLIENT_TRAFFIC")) return;
    const beganMs = performance.now();
    while (performance.now() < beganMs + longMs);
    endedMs = performance.now();
  });
  const [first] = await dial(1, "127.0.0.2");
  if (first !== undefined) await once(shakeHands(first, stranger, 2), "close");
  const [next] = await dial(1, "127.0.0.1");
  if (next !== undefined) await once(shakeHands(next, honest), "secureConnect");
  expect(nextMs - endedMs).toBeGreaterThan(longMs / 2);
});

test("a connection that mayBegin rejects is not read and does not delay others", async () => {
  const { server, dial } = await rig(async (socket) => socket.remoteAddress === "127.0.0.1");
  let read = 0;
  server.on("keylog", () => (read += 1));
  const [other] = await dial(1, "127.0.0.2");
  if (other !== undefined) {
    const ended = new Promise((resolve) => other.once("close", resolve));
    shakeHands(other, stranger, 30);
    await ended;
  }
  expect(read).toBe(0);
  const [next] = await dial(1, "127.0.0.1");
  if (next !== undefined) shakeHands(next, honest);
  await once(server, "secureConnection");
});
