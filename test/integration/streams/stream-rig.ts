/**
 * Two real nodes in this process, each behind its own socket: one has the Demand `jobs`, and the
 * other the Capability `jobs`. The contract is JSON. A test fails if either logs an error.
 */
import { join } from "node:path";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { expect, onTestFinished } from "vitest";
import type { AddSchema, OpenProducerSchema } from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import { NodeConfigSchema } from "../../../proto/gen/spillway/control/v1/node_config_pb.ts";
import { capabilitySettings, demandSettings } from "../../../resources/settings/index.ts";
import { ByteBudget } from "../../../runtime/byte-budget.ts";
import { createLogger, createMetrics, Health } from "../../../runtime/index.ts";
import { contractNames } from "../../../runtime/pure/contract-names.ts";
import { startNode } from "../../../sidecar/node/index.ts";
import type { WorkResources } from "../../../sidecar/work/service/work-resource.ts";
import { appServerOf } from "../../support/app-server.ts";
import { createTestCluster } from "../../support/certificates.ts";
import { settingsOf } from "../../support/engine-options.ts";
import {
  GrpcCall,
  grpcClient,
  type ProduceKind,
  type ProducerCall,
  produce,
  type WorkerCall,
  type WorkKind,
  work,
} from "./grpc-client.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

/** What a test changes. */
export interface StreamRigOptions {
  /** Settings of the Demand, as the SDK takes them. */
  readonly demand?: object;
  /** Of the Capability. @default 100 */
  readonly concurrency?: number;
  /** The programs' budget of each sidecar. @default 64 MiB */
  readonly budgetBytes?: number;
}

const contract = { ...contractNames({ json: "job" }), descriptorSet: "" };
let cluster: ReturnType<typeof createTestCluster> | undefined;

async function startSidecar(
  nodeId: string,
  resources: Partial<WorkResources>,
  { peerPort, budgetBytes = 64 * 1_048_576 }: StreamRigOptions & { readonly peerPort?: number },
) {
  const { clusterId, ca, ...issuer } = await (cluster ??= createTestCluster());
  const leaf = await issuer.leaf(nodeId);
  const folder = temporaryFolder();
  const host = "127.0.0.1";
  const errors: string[] = [];
  const root = createLogger({ level: "error", destination: { write: (it) => errors.push(it) } });
  const config = create(NodeConfigSchema, {
    clusterId,
    namespace: "test",
    nodeId,
    stateFolder: folder,
    listeners: { peer: { host, port: 0 } },
    discovery: { staticPeers: peerPort ? [{ nodeId: "web", host, port: peerPort }] : [] },
  });
  const credentials = {
    certificate: { pem: leaf.certificatePem },
    privateKey: { pem: leaf.privateKeyPem },
    authorities: [{ pem: ca.certificatePem }],
  };
  const node = await startNode(
    config,
    { demands: [], capabilities: [], descriptorSets: [], tiers: [], ...resources },
    { logger: root, metrics: createMetrics(), health: new Health(), credentials },
  );
  const budget = new ByteBudget(budgetBytes);
  const server = await appServerOf(node.service, { logger: root.forComponent("api"), budget });
  const socketPath = join(folder, "app.sock");
  await server.listen(socketPath);
  onTestFinished(async () => {
    await server.close(0);
    await node.close("the test is over");
    expect(errors).toEqual([]);
  });
  return { node, server, budget, socketPath, client: grpcClient(`unix:${socketPath}`) };
}

/** Starts both sidecars. They end with the test. */
export async function streamRig(options: StreamRigOptions = {}) {
  const { demand, concurrency = 100 } = options;
  const demands = [{ name: "jobs", contract, settings: settingsOf(demandSettings, demand) }];
  const settings = settingsOf(capabilitySettings, { concurrency });
  const web = await startSidecar("web", { demands }, options);
  const pod = await startSidecar(
    "worker",
    { capabilities: [{ name: "jobs", contract, settings }] },
    { ...options, peerPort: web.node.peerAddress.port },
  );
  const producer = (open: MessageInitShape<typeof OpenProducerSchema> = {}): ProducerCall =>
    new GrpcCall(web.client, produce).send({ case: "open", value: { ...open, demand: "jobs" } });
  const worker = (credit: number): WorkerCall =>
    new GrpcCall(pod.client, work).send(openWorker, { case: "credit", value: credit });
  return {
    /** The producer's sidecar. */
    web,
    /** The worker's sidecar. */
    pod,
    /** Opens a stream, which does not read yet. */
    producer,
    /** Opens a stream, which does not read yet. */
    worker,
    /** Opens a worker that completes each job with `result`, or else with its request. */
    completeAll(result?: Uint8Array): WorkerCall {
      const call = worker(concurrency);
      return call.read((event) => {
        if (event.case !== "job") return;
        const { delivery, request } = event.value;
        call.send(complete(delivery, result ?? request), { case: "credit", value: 1 });
      });
    },
    /** The jobs of the queue by state. */
    counts: () => web.node.service.work.demands()[0]?.counts,
    /** A job as the queue has it. */
    async job(id: string) {
      const found = await web.node.service.work.call({ case: "lookup", value: id });
      if (!found.ok) throw new Error(found.refusal.detail);
      return found.value;
    },
  };
}

/** What `streamRig` returns. */
export type StreamRig = Awaited<ReturnType<typeof streamRig>>;

/** The first command of a worker. */
export const openWorker = { case: "open", value: { capability: "jobs" } } as const;

/** A JSON string of this size. */
export function jsonOf(sizeBytes: number): Buffer {
  return Buffer.from(`"${"x".repeat(sizeBytes - 2)}"`);
}

/** An add whose request is its number, unless `fields` has one. */
export function add(number: number, fields: MessageInitShape<typeof AddSchema> = {}): ProduceKind {
  const value = { number: BigInt(number), request: Buffer.from(String(number)), ...fields };
  return { case: "add", value };
}

/** The adds from `first` on. */
export function adds(first: number, count: number, request?: Uint8Array): ProduceKind[] {
  return Array.from({ length: count }, (_, index) => add(first + index, request && { request }));
}

/** Settles a delivery with a result. */
export function complete(delivery: bigint, result: Uint8Array = Buffer.from("true")): WorkKind {
  return { case: "settle", value: { delivery, kind: { case: "complete", value: result } } };
}
