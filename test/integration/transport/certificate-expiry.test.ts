/** The key of an expired certificate no longer gives access to a node. */
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { connect, type ConnectionOptions, type TLSSocket } from "node:tls";
import { expect, it, onTestFinished } from "vitest";
import { type IssuedCertificate, issueLeaf } from "../../../runtime/identity/certificate.ts";
import { realClock, realTimers, silentLogger } from "../../../runtime/index.ts";
import { ConnectionManager, type ConnectionEnd } from "../../../sidecar/peers/transport/index.ts";
import { createWebTransportFactory } from "../../../sidecar/peers/transport/webtransport/index.ts";
import { createTestCluster, type TestCluster } from "../../support/certificates.ts";
import { eventually } from "../../support/eventually.ts";

async function node(cluster: TestCluster, nodeId: string, leaf: IssuedCertificate) {
  const factory = await createWebTransportFactory({
    credentials: {
      certificate: { pem: leaf.certificatePem },
      privateKey: { pem: leaf.privateKeyPem },
      authorities: [{ pem: cluster.ca.certificatePem }],
    },
    logger: silentLogger,
  });
  const transport = new ConnectionManager(
    { factory, clock: realClock, timers: realTimers, logger: silentLogger },
    { local: { clusterId: "test", namespace: "test", nodeId, incarnation: 1 } },
  );
  onTestFinished(() => transport.close("the test is over"));
  return transport;
}

/** A connection, and the job id by which TLS may resume it; undefined when none comes. */
async function connection(options: ConnectionOptions) {
  const socket: TLSSocket = connect(options);
  let id: Buffer | undefined;
  socket.on("session", (session: Buffer) => {
    id = session;
  });
  socket.on("error", () => undefined);
  socket.resume();
  await once(socket, "secureConnect");
  onTestFinished(() => {
    socket.destroy();
  });
  return { socket, id: () => id };
}

it("an expired certificate closes its connection, and cannot resume a TLS session", async () => {
  const cluster = await createTestCluster();
  const name = { clusterId: "test", namespace: "test", nodeId: "thief" };
  const far = await node(cluster, "far", await cluster.leaf("far"));
  const ends: ConnectionEnd[] = [];
  far.onConnection((session) => {
    session.onClosed((end) => ends.push(end));
  });
  const address = await far.listen({ host: "127.0.0.1", port: 0 });
  // Certificates last a minute at least; this one has 4 s left.
  const validity = { nowMs: Date.now() - 56_000, validForMs: 60_000 };
  const short = await issueLeaf(cluster.ca, { name, ...validity });
  const endsAtMs = new X509Certificate(short.certificatePem).validToDate.getTime();
  const thief = await node(cluster, "thief", short);
  await thief.dial({ nodeId: "far", ...address });
  const options: ConnectionOptions = {
    ...address,
    ca: [cluster.ca.certificatePem],
    cert: short.certificatePem,
    key: short.privateKeyPem,
    checkServerIdentity: () => undefined,
    ALPNProtocols: ["h2"],
  };
  const before = await connection(options);
  await eventually(() => before.socket.bytesRead > 0);
  expect(far.connections()).toHaveLength(1);

  await eventually(() => ends.length === 1);
  expect(ends).toMatchObject([{ code: "CERTIFICATE_ENDED" }]);
  expect(far.connections()).toEqual([]);
  await eventually(() => Date.now() > endsAtMs + 1_000);
  const session = before.id() ?? before.socket.getSession();
  const again = await connection({ ...options, ...(session === undefined ? {} : { session }) });
  expect(again.socket.isSessionReused()).toBe(false);
  await eventually(() => again.socket.destroyed);
});
