/** The short life of one pod in the operator's soak, as its kubelet and its sidecar show it. */
import { setTimeout as delay } from "node:timers/promises";
import { Applied, RefusalCode } from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import { createCertificateRequest } from "../../../runtime/identity/certificate-request.ts";
import { TestSidecar, tokenOf } from "../../unit/operator/control/control-rig.ts";
import { shopPaths, shopPod } from "../../component/operator/controller-rig.ts";
import { eventually } from "../../support/eventually.ts";
import type { FakeApiServer } from "../../support/fake-api-server.ts";
import type { Json } from "../../support/manifests.ts";

export interface PodCluster {
  readonly server: FakeApiServer;
  /** The port of the control stream. */
  readonly port: number;
  readonly caPem: string;
}

/** The operator batches changes, and must have time to act on a report. */
const runningMs = 400;

/** A certificate is the most expensive part of a pod, so only some request one. */
const certifiedEvery = 7;

const { requestDer } = await createCertificateRequest();

/** @throws {Error} if the operator does not serve the pod. */
export async function runPod(cluster: PodCluster, number: number, release: string): Promise<void> {
  const { server } = cluster;
  const name = `pod-${number}`;
  // The operator limits the token reviews of each address.
  const ip = `127.${1 + (number >> 16)}.${(number >> 8) & 255}.${number & 255}`;
  const pod: Json = shopPod(name, { app: number % 2 === 0 ? "web" : "worker", release });
  pod.spec = { nodeName: `node-${number}` };
  pod.status.podIPs = [{ ip }];
  const { uid = "" } = server.put(shopPaths.pods, pod).metadata;
  const token = tokenOf({ uid, name, namespace: "shop" }, Date.now() + 3_600_000);
  const what = `the control stream of ${name}`;
  const retries = { what, intervalMs: 1_000, timeoutMs: 180_000 };
  const sidecar = await eventually(() => attach(cluster, token, ip), retries);
  report(sidecar, ip);
  if (number % certifiedEvery === 0) {
    sidecar.sendKind({ case: "certificateRequest", value: { request: requestDer } });
    await eventually(() => sidecar.count("certificate") > 0, { what: `a certificate for ${name}` });
  }
  await delay(runningMs);
  confirmTerms(sidecar);
  await delay(runningMs);
  // A sidecar ends in order, or it crashes, or it outlives a pod that was deleted by force.
  const ending = (["orderly", "crash", "forced"] as const)[number % 3];
  if (ending === "orderly") sidecar.halfClose();
  if (ending === "crash") sidecar.disconnect();
  if (ending !== "forced") {
    pod.metadata.deletionTimestamp = new Date().toISOString();
    pod.status = { ...pod.status, phase: ending === "crash" ? "Failed" : "Succeeded" };
    server.put(shopPaths.pods, pod);
  }
  server.remove(`${shopPaths.pods}/${name}`);
  await eventually(() => sidecar.ended, { what: `the end of ${what}`, intervalMs: 50 });
  sidecar.disconnect();
  if (sidecar.refusal?.code === RefusalCode.MESSAGE_INVALID) throw sidecar.error;
}

async function attach({ port, caPem }: PodCluster, token: string, ip: string) {
  const sidecar = new TestSidecar({ port, caPem, localAddress: ip });
  sidecar.attach(token, { sidecarVersion: "soak", incarnation: 1n, peerAddress: addressOf(ip) });
  // A real sidecar also gives up a connection without a response, and dials again.
  for (let poll = 0; poll < 400 && !sidecar.ended; poll += 1) {
    if (sidecar.count("configDelta") > 0) return sidecar;
    await delay(50);
  }
  sidecar.disconnect();
  throw new Error("the operator has not attached the pod", { cause: sidecar.error });
}

function report(sidecar: TestSidecar, ip: string): void {
  const deltas = sidecar.all("configDelta");
  const byUid = new Map(deltas.flatMap((it) => it.resources).map((it) => [it.uid, it]));
  const resources = [...byUid.values()].map(({ kind, uid, generation }) => ({
    kind,
    resource: { uid, generation },
    applied: Applied.ACTIVE,
  }));
  const byKind = Object.groupBy(resources, (it) => it.kind);
  const { Demand: demands = [], Capability: capabilities = [], SessionTier: tiers = [] } = byKind;
  const configVersion = deltas.at(-1)?.version;
  sidecar.sendKind({ case: "acknowledgement", value: { configVersion, resources } });
  const peerAddress = addressOf(ip);
  sidecar.sendKind({ case: "report", value: { demands, capabilities, tiers, peerAddress } });
  const queues = demands.map(({ resource }) => ({ demandUid: resource.uid }));
  sidecar.sendKind({ case: "queueStatuses", value: { queues } });
}

/** Only a pod that knows the current term can become the next primary. */
function confirmTerms(sidecar: TestSidecar): void {
  const terms = new Map(sidecar.all("termNotice").map((it) => [it.demandUid, it.term]));
  const queues = [...terms].map(([demandUid, term]) => ({ demandUid, term, isFinal: true }));
  if (queues.length > 0) sidecar.sendKind({ case: "queueStatuses", value: { queues } });
}

function addressOf(ip: string) {
  return { addresses: [ip], port: 17_070 };
}
