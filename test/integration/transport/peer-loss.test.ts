/** A killed peer is soon detected by its closed socket, and a frozen peer by a timeout. */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { afterEach, beforeEach, expect, it } from "vitest";
import { realClock, realTimers, silentLogger } from "../../../runtime/index.ts";
import { ConnectionManager, type PeerConnection } from "../../../sidecar/peers/transport/index.ts";
import { createTestCluster, type TestCluster } from "../../support/certificates.ts";
import { eventually } from "../../support/eventually.ts";
import { factoryIn } from "./connection-pair.ts";

const script = fileURLToPath(new URL("./probes/peer-process.ts", import.meta.url));

let cluster: TestCluster;
let near: ConnectionManager;
let nearPort: number;
let peer: ChildProcess | undefined;

beforeEach(async () => {
  cluster = await createTestCluster();
  near = new ConnectionManager(
    {
      factory: await factoryIn(cluster, "near"),
      clock: realClock,
      timers: realTimers,
      logger: silentLogger,
    },
    { local: { clusterId: "test", namespace: "test", nodeId: "near", incarnation: 1 } },
  );
  nearPort = (await near.listen({ host: "127.0.0.1", port: 0 })).port;
});

afterEach(async () => {
  peer?.kill("SIGKILL");
  await near.close("the test is over");
});

async function startPeer(...args: string[]): Promise<number> {
  const leaf = await cluster.leaf("far");
  const credentials = JSON.stringify({
    certificate: { pem: leaf.certificatePem },
    privateKey: { pem: leaf.privateKeyPem },
    authorities: [{ pem: cluster.ca.certificatePem }],
  });
  peer = fork(script, [credentials, ...args]);
  const [port] = (await once(peer, "message")) as [number];
  return port;
}

/** A session with the peer's process, dialled by us or by it. */
async function openSession(dialled: boolean): Promise<PeerConnection> {
  if (dialled) {
    const port = await startPeer();
    return near.dial({ nodeId: "far", host: "127.0.0.1", port });
  }
  await startPeer(String(nearPort));
  return eventually(() => near.connections()[0]);
}

/** @returns how the connection ends after the peer's process gets the signal. */
async function endAfter(session: PeerConnection, signal: NodeJS.Signals) {
  const end = new Promise<{ code: string; clean: boolean }>((resolve) => {
    session.onClosed(resolve);
  });
  peer?.kill(signal);
  return await end;
}

it.each([
  ["dialled", true],
  ["accepted", false],
])("a killed peer that was %s is detected without a heartbeat", async (_, dialled) => {
  const end = await endAfter(await openSession(dialled), "SIGKILL");
  // A loss that only the heartbeat noticed would have another code.
  expect(end).toMatchObject({ code: "TRANSPORT_LOST", clean: false });
});

it.each([
  ["dialled", true],
  ["accepted", false],
])("a frozen peer that was %s is detected by the heartbeat", async (_how, dialled) => {
  const end = await endAfter(await openSession(dialled), "SIGSTOP");
  expect(end).toMatchObject({ code: "HEARTBEAT_TIMEOUT", clean: false });
});
