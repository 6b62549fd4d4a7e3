/** Hostile or broken clients of a discovery agent cannot affect its other clients. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { describe, expect, onTestFinished, test } from "vitest";
import { issueLeaf } from "../../../../../runtime/identity/certificate.ts";
import { AgentError, agentLimits } from "../../../../../sidecar/peers/agent/index.ts";
import { packetFrame } from "../../../../../sidecar/peers/agent/packet-frames.ts";
import { AgentRig } from "./agent-rig.ts";
import { createTestCluster, selfSignedLeaf } from "../../../../support/certificates.ts";
import { eventually } from "../../../../support/eventually.ts";
import { IdleConnections } from "../../../../support/idle-connections.ts";

const refusedSeries = (reason: string): string =>
  `spillway_agent_server_refused_total{reason="${reason}"}`;
const cutSeries = (reason: string): string => `spillway_agent_server_cut_total{reason="${reason}"}`;

/** A sidecar's socket, proved and under no control. */
async function sidecarSocket(rig: AgentRig, nodeId: string): Promise<TLSSocket> {
  const { secureContext } = await rig.security(nodeId);
  const socket = await rig.rawSocket({ ...secureContext });
  await once(socket, "secureConnect");
  return socket;
}

/** However it ends: a refusal shows as an error first. */
const ended = (socket: Socket): Promise<unknown> =>
  socket.closed ? Promise.resolve() : new Promise((resolve) => socket.once("close", resolve));

describe("the discovery agent refuses a client", () => {
  test("without a certificate", async () => {
    const rig = await AgentRig.start();
    const socket = await rig.rawSocket({});
    socket.resume();
    await ended(socket);
    expect(await rig.series(refusedSeries("HANDSHAKE"))).toBe(1);
  });

  test("with a certificate from another CA, even with the same names", async () => {
    const rig = await AgentRig.start();
    const other = await createTestCluster();
    const { secureContext } = await rig.security("a", { cluster: other });
    const socket = await rig.rawSocket({ cert: secureContext.cert, key: secureContext.key });
    socket.resume();
    await ended(socket);
    expect(await rig.series(refusedSeries("HANDSHAKE"))).toBe(1);
  });

  test("with a self-signed certificate", async () => {
    const rig = await AgentRig.start();
    const leaf = await selfSignedLeaf("a");
    const socket = await rig.rawSocket({ cert: leaf.certificatePem, key: leaf.privateKeyPem });
    socket.resume();
    await ended(socket);
    expect(await rig.series(refusedSeries("HANDSHAKE"))).toBe(1);
  });

  test("from another cluster under the same CA", async () => {
    const rig = await AgentRig.start();
    const leaf = await rig.cluster.leaf("a", { clusterId: "elsewhere" });
    const socket = await rig.rawSocket({ cert: leaf.certificatePem, key: leaf.privateKeyPem });
    socket.resume();
    await ended(socket);
    expect(await rig.series(refusedSeries("OTHER_CLUSTER"))).toBe(1);
  });

  test("that does not use TLS", async () => {
    const rig = await AgentRig.start();
    const socket = connect(rig.port, "127.0.0.1");
    socket.on("error", () => undefined);
    onTestFinished(() => void socket.destroy());
    socket.write("GET / HTTP/1.1\r\n\r\n");
    socket.resume();
    await ended(socket);
    expect(await rig.series(refusedSeries("HANDSHAKE"))).toBe(1);
  });
});

test("a sidecar that resets its connections does not affect other sidecars", async () => {
  const rig = await AgentRig.start();
  const honest = await rig.sidecar("honest");
  await rig.waitForSidecars(1);
  const { secureContext } = await rig.security("evil");
  const reset = async (): Promise<void> => {
    for (let times = 0; times < 12; times += 1) {
      const socket = connect(rig.port, "127.0.0.1");
      await once(await rig.rawSocket({ ...secureContext, socket }), "secureConnect");
      // The agent is at work with the next one of the same name then.
      await new Promise((resolve) => setTimeout(resolve, times % 4));
      socket.resetAndDestroy();
    }
  };
  await Promise.all(Array.from({ length: 12 }, reset));
  await rig.sidecar("late");
  await rig.waitForSidecars(2);
  expect(honest.connectCount).toBe(1);
});

test("idle connections neither block nor disconnect a sidecar", async () => {
  const rig = await AgentRig.start();
  const first = await rig.sidecar("first");
  await rig.waitForSidecars(1);
  const crowd = await IdleConnections.open(rig.port);
  await rig.sidecar("second");
  await rig.waitForSidecars(2);
  expect(first.connectCount).toBe(1);
  const { unauthenticatedSockets } = agentLimits;
  await eventually(() => crowd.openCount <= unauthenticatedSockets);
  const refused = await rig.series(refusedSeries("TOO_MANY_SOCKETS"));
  expect(refused).toBeGreaterThanOrEqual(crowd.size - unauthenticatedSockets);
});

describe("the discovery agent disconnects only the offending sidecar", () => {
  test.each([
    ["for a packet that is too long", packetFrame(new Uint8Array(1_201)), "MALFORMED"],
    ["for an empty packet", packetFrame(new Uint8Array(0)), "PACKET_SIZE"],
    ["for a length of 4 GiB", Uint8Array.of(255, 255, 255, 255, 18, 0), "MALFORMED"],
    ["for bytes that are not frames", Buffer.from("GET / HTTP/1.1\r\n\r\n"), "MALFORMED"],
  ])("%s", async (_, bytes, reason) => {
    const rig = await AgentRig.start();
    const good = await rig.sidecar("good");
    await rig.waitForSidecars(1);
    const socket = await sidecarSocket(rig, "bad");
    socket.resume();
    socket.write(bytes);
    await ended(socket);
    expect(await rig.series(cutSeries(reason))).toBe(1);
    rig.receiveAnnouncement("still here");
    await eventually(() => good.packets.includes("still here"));
    expect(rig.multicast).toEqual([]);
  });

  test("for not reading, so that its send buffer stays bounded", async () => {
    const rig = await AgentRig.start();
    const good = await rig.sidecar("good");
    await rig.waitForSidecars(1);
    const socket = await sidecarSocket(rig, "slow");
    socket.pause();
    await rig.waitForSidecars(2);
    // First the system's buffers are filled, some megabytes on loopback. Not at once: who reads
    // must get its turn.
    const full = "x".repeat(1_100);
    await eventually(async () => {
      for (let n = 0; n < 100; n++) rig.receiveAnnouncement(full);
      return (await rig.series(cutSeries("SLOW_READER"))) === 1;
    });
    await rig.waitForSidecars(1);
    rig.receiveAnnouncement("still here");
    await eventually(() => good.packets.includes("still here"));
  });

  test("from its half-open connection when it reconnects", async () => {
    const rig = await AgentRig.start();
    const socket = await sidecarSocket(rig, "a");
    socket.resume();
    await rig.waitForSidecars(1);
    await rig.sidecar("a");
    await ended(socket);
    expect(await rig.series(cutSeries("SUPERSEDED"))).toBe(1);
  });
});

test("junk packets and announcements from other namespaces reach no sidecar", async () => {
  const rig = await AgentRig.start();
  const red = await rig.sidecar("a", "red");
  const test = await rig.sidecar("b");
  await rig.waitForSidecars(2);
  rig.server.receiveFromNetwork(Buffer.alloc(1_200, 1));
  rig.receiveAnnouncement("refund-customers", { clusterId: "elsewhere" });
  rig.receiveAnnouncement("refund-customers");
  await eventually(() => test.packets.length > 0);
  expect(test.packets).toEqual(["refund-customers"]);
  rig.receiveAnnouncement("own", { namespace: "red" });
  await eventually(() => red.packets.length > 0);
  expect(red.packets).toHaveLength(1);
  expect(red.packets[0]).toContain("own");
});

test("a sidecar is disconnected when its certificate expires, and cannot resume its TLS session", async () => {
  const rig = await AgentRig.start();
  const name = { clusterId: rig.cluster.clusterId, namespace: "test", nodeId: "thief" };
  // Certificates last a minute at least; this one has 3 s left.
  const validity = { nowMs: Date.now() - 57_000, validForMs: 60_000 };
  const leaf = await issueLeaf(rig.cluster.ca, { name, ...validity });
  const options = { cert: leaf.certificatePem, key: leaf.privateKeyPem };
  const socket = await rig.rawSocket(options);
  let session: Buffer | undefined;
  socket.on("session", (ticket: Buffer) => {
    session = ticket;
  });
  socket.resume();
  await rig.waitForSidecars(1);
  await ended(socket);
  expect(await rig.series(cutSeries("CERTIFICATE_ENDED"))).toBe(1);
  const again = await rig.rawSocket({ ...options, ...(session === undefined ? {} : { session }) });
  again.resume();
  await ended(again);
  expect(await rig.series(refusedSeries("HANDSHAKE"))).toBe(1);
});

test("a flooding sidecar has its excess packets dropped, and stays connected", async () => {
  const rig = await AgentRig.start();
  const socket = await sidecarSocket(rig, "flood");
  socket.resume();
  const many = Buffer.concat(Array.from({ length: 2_000 }, () => packetFrame(Buffer.from("x"))));
  socket.write(many);
  const droppedSeries = 'spillway_agent_server_dropped_total{from="sidecar"}';
  await eventually(async () => (await rig.series(droppedSeries)) > 0);
  const dropped = await rig.series(droppedSeries);
  expect(rig.multicast.length).toBeGreaterThanOrEqual(300);
  expect(rig.multicast.length + dropped).toBeLessThanOrEqual(2_000);
  await rig.sidecar("other");
  await rig.waitForSidecars(2);
  expect(socket.destroyed).toBe(false);
});

test("credentials without a CA, or with a mismatched key, are refused at once", async () => {
  const rig = await AgentRig.start();
  const { clusterId, secureContext } = await rig.security("agent");
  expect(() => {
    rig.server.updateSecurity({ clusterId, secureContext: { ...secureContext, ca: [] } });
  }).toThrow(AgentError);
  const key = (await rig.security("other")).secureContext.key;
  expect(() => {
    rig.server.updateSecurity({
      clusterId,
      secureContext: { ...secureContext, ...(key === undefined ? {} : { key }) },
    });
  }).toThrow(/used together/);
  await rig.sidecar("a");
  await rig.waitForSidecars(1);
});

test("the discovery agent fails with LISTEN_FAILED on a port that is in use", async () => {
  const rig = await AgentRig.start();
  const other = await AgentRig.start();
  await other.close();
  other.port = rig.port;
  await expect(other.open()).rejects.toMatchObject({ code: "LISTEN_FAILED" });
});
