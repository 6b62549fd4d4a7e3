/** Two sidecars find each other only through the operator: connections, certificates, QUIESCE. */
import { create } from "@bufbuild/protobuf";
import { describe, expect, it, onTestFinished } from "vitest";
import { type Peer, PeerSchema } from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import { routeHash } from "../../../sidecar/peers/signed-announcement.ts";
import { ControlledPod, echoConfig } from "./controlled-pod.ts";
import { eventually } from "../../support/eventually.ts";
import { FakeOperator, type FakeOperatorOptions } from "./fake-operator.ts";

interface Pair {
  readonly operator: FakeOperator;
  readonly producer: ControlledPod;
  readonly worker: ControlledPod;
}

/** A producer, and a worker that is told where it is. */
async function pair(options?: FakeOperatorOptions): Promise<Pair> {
  const operator = await FakeOperator.start(options);
  onTestFinished(() => operator.stop());
  operator.setConfig("producer", echoConfig({ demand: true }));
  operator.setConfig("worker", echoConfig({ capability: true }));
  const producer = new ControlledPod("producer", operator);
  const worker = new ControlledPod("worker", operator);
  await Promise.all([producer.start(), worker.start()]);
  await Promise.all([producer.sidecar.ready(), worker.sidecar.ready()]);
  operator.setPeers("worker", [await peerOf(operator, "producer")]);
  await works({ operator, producer, worker });
  return { operator, producer, worker };
}

/** What the real operator makes of a sidecar's words. */
async function peerOf(operator: FakeOperator, nodeId: string): Promise<Peer> {
  const stream = await eventually(() => operator.stream(nodeId));
  const address = await eventually(() => stream.report?.peerAddress, { what: "an address" });
  const incarnation = stream.all("hello")[0]?.incarnation ?? 0n;
  const demand = {
    routeHash: routeHash("test", "echo.v1.Ask", "echo.v1.Answer"),
    name: "echo",
    desiredProviders: 1,
    maxProviders: 10,
    isReplicated: true,
    queueId: Number(incarnation),
    primarySince: 1,
  };
  return create(PeerSchema, { nodeId, address, incarnation, demands: [demand] });
}

async function works({ producer, worker }: Pair): Promise<void> {
  const id = await producer.add(4);
  await worker.work();
  await expect(producer.result(id)).resolves.toMatchObject({ size: 8 });
}

/**
 * Bytes that the session with the other node has carried, after some jobs: a new session begins
 * at 0, and one job more would not make up for them.
 */
async function carried(pods: Pair): Promise<number> {
  for (let job = 0; job < 5; job++) await works(pods);
  return sentBytes(pods.worker);
}

async function sentBytes(pod: ControlledPod): Promise<number> {
  const { host, port } = pod.sidecar.addresses.ops ?? { host: "", port: 0 };
  const answer = await fetch(`http://${host}:${String(port)}/v1/peers`);
  const { peers } = (await answer.json()) as { peers: { sentBytes?: number }[] };
  return peers[0]?.sentBytes ?? 0;
}

describe("sidecars that discover each other only through the operator", () => {
  it("exchange work, and report `control` as the discovery source", async () => {
    const { operator, worker } = await pair();
    const { host, port } = worker.sidecar.addresses.ops ?? { host: "", port: 0 };
    const answer = await fetch(`http://${host}:${String(port)}/v1/peers`);
    expect(await answer.json()).toMatchObject({
      peers: [{ id: "producer", sources: ["session", "control"], connected: true }],
    });
    const stream = await eventually(() => operator.stream("producer"));
    await eventually(() => stream.report?.demands[0]?.connectedWorkers[0] === "worker");
  });

  it("renew their certificates without losing their connection", async () => {
    const pods = await pair({ renewAfterMs: 200 });
    const before = await carried(pods);
    const { issued } = pods.operator;
    await eventually(() => pods.operator.issued > issued + 4, { what: "renewals" });
    await works(pods);
    expect(await sentBytes(pods.worker)).toBeGreaterThan(before);
  });

  it("keep their connection through a CA rotation", async () => {
    const pods = await pair();
    const { operator, producer, worker } = pods;
    const before = await carried(pods);
    await operator.rotateCa();
    await eventually(() => operator.issued === 4, { what: "certificates of the new authority" });
    operator.dropOldCa();
    await eventually(() => acknowledgedLast(operator), { what: "the bundle of the new one" });
    await works(pods);
    expect(await sentBytes(worker)).toBeGreaterThan(before);
    // A new handshake is proven and checked by the new authority alone.
    await producer.stop();
    await producer.start();
    await producer.sidecar.ready();
    operator.setPeers("worker", [await peerOf(operator, "producer")]);
    await works(pods);
  });

  it("find each other again after a restart while the operator is down", async () => {
    const pods = await pair();
    await pods.operator.stop();
    await pods.worker.stop();
    await pods.worker.start();
    await pods.worker.sidecar.ready();
    await works(pods);
  });

  it("stop taking jobs on a quiesce request, confirm it, and resume afterwards", async () => {
    const pods = await pair();
    const stream = await eventually(() => pods.operator.stream("worker"));
    const quiesce = (sequence: bigint, capabilityUids: string[]) => {
      const ttl = { seconds: 60n, nanos: 0 };
      stream.send({ case: "quiesce", value: { sequence, capabilityUids, ttl } });
    };
    quiesce(1n, ["capability-uid"]);
    const confirmation = await eventually(
      () => stream.all("quiesceConfirmation").findLast(({ capabilities }) => capabilities[0]?.idle),
      { what: "a confirmation" },
    );
    expect(confirmation.sequence).toBe(1n);
    await eventually(() => stream.report?.capabilities[0]?.quiesced);
    const id = await pods.producer.add(5);
    const pulled = await pods.worker.call({
      method: "POST",
      path: "/v1/capabilities/echo/pull",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ max: 1, wait: "300ms" }),
    });
    expect(JSON.parse(pulled.text)).toMatchObject({ jobs: [] });
    quiesce(2n, []);
    await pods.worker.work();
    await expect(pods.producer.result(id)).resolves.toMatchObject({ size: 10 });
  });
});

/** Both have acknowledged the configuration that they were told last. */
function acknowledgedLast(operator: FakeOperator): boolean {
  return ["producer", "worker"].every((nodeId) => {
    const stream = operator.stream(nodeId);
    const last = stream?.all("acknowledgement").at(-1)?.configVersion?.number;
    return last !== undefined && last === operator.sentVersions.get(nodeId);
  });
}
