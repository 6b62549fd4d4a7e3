/** Runs complete nodes on an in-memory network with fake time. Only the sockets are missing. */
import { FakeMemoryAlarm } from "./fake-memory-alarm.ts";
import { createHash } from "node:crypto";
import { create } from "@bufbuild/protobuf";
import { StaticPeerSchema } from "../../proto/gen/spillway/control/v1/node_config_pb.ts";
import type { DemandSummary } from "../../proto/gen/spillway/discovery/v1/announcement_pb.ts";
import { capabilitySettings, demandSettings } from "../../resources/settings/index.ts";
import type { AddOptions, PulledJob } from "../../sidecar/work/service/work-service.ts";
import type { Incompatible } from "../../sidecar/node/index.ts";
import { Neighbourhood } from "../../sidecar/peers/neighbourhood.ts";
import { Node } from "../../sidecar/work/node.ts";
import type { WorkResources } from "../../sidecar/work/service/work-resource.ts";
import { type Logger, silentLogger } from "../../runtime/index.ts";
import { ConnectionManager } from "../../sidecar/peers/transport/index.ts";
import { MemoryAuthority } from "./memory-authority.ts";
import { MemoryNetwork } from "./memory-network.ts";
import { descriptorSetOf } from "./descriptor-set.ts";
import { settingsOf } from "./engine-options.ts";
import { FakeTime } from "./fake-time.ts";
import { SeededRandom } from "./seeded-random.ts";
import { type TestWork, testWork } from "./work-calls.ts";

/** What an `Ask` and an `Answer` have beside their body, by version of the contract. */
const echoFields = {
  1: { size: "uint32" },
  /** A changed field type, which is incompatible with version 1. */
  2: { size: "uint64" },
  /** An added field, which is compatible with version 1. */
  3: { size: "uint32", note: "string" },
} as const;

/** Version of the contract that a demand or capability has. */
export type EchoVersion = keyof typeof echoFields;

/** Descriptors of `echo.v1.Ask` and `echo.v1.Answer`. */
export function echoDescriptorSet(version: EchoVersion = 1): Uint8Array {
  const fields = { body: "bytes", ...echoFields[version] };
  return descriptorSetOf("echo.v1", { Ask: fields, Answer: fields });
}

/** Every node listens on it, at the host that has its name. */
export const port = 17_077;

/** A demand or capability; its messages are `echo.v1.Ask` and `echo.v1.Answer` unless named. */
export interface ClusterContract {
  readonly name: string;
  readonly request?: string;
  readonly response?: string;
  /** Of the descriptors; 1 unless named. */
  readonly version?: EchoVersion;
}

/** What a node of the cluster holds. */
export interface ClusterNodeSpec {
  readonly demands?: readonly (ClusterContract & {
    readonly maxProviders?: number;
    readonly paused?: boolean;
    readonly isStandby?: boolean;
    /** How many outcomes are retained. */
    readonly retainedJobs?: number;
    /** Further settings. */
    readonly more?: object;
  })[];
  readonly capabilities?: readonly (ClusterContract & {
    readonly concurrency?: number;
    readonly maxDemands?: number;
  })[];
  /** Nodes that it knows by configuration. */
  readonly peers?: readonly string[];
  /** The maximum number of inputs in one tick of an engine. Read at the start. @default 32 */
  readonly maxInputsPerTick?: number;
  /** How long its own queues wait for news of others. Read at the start. @default no time */
  readonly discoveryMs?: number;
  /** Where it saves its queues. @default they end with it */
  readonly queueFolder?: string;
  /** As the embedded SDK has it; taken at the start. */
  readonly endsRemoved?: boolean;
  /** It is in a cluster, and its operator has named no peers yet. */
  readonly isControlled?: boolean;
  /** Its queues are replicated, and not its own; taken at the start. */
  readonly hasAuthority?: boolean;
  /** It is the pod of a Kubernetes Job, and never primary or backup; taken at the start. */
  readonly isOfKubernetesJob?: boolean;
  /** Read at the start. @default a logger that discards everything */
  readonly logger?: Logger;
}

/** A node of the cluster. */
export interface ClusterNode {
  readonly nodeId: string;
  readonly node: Node;
  /** The API that its program sees. */
  readonly work: TestWork;
  readonly memory: FakeMemoryAlarm;
  readonly incarnation: number;
  /** What it announces of its demands. */
  readonly announced: () => readonly DemandSummary[];
  /** Takes over a changed list of demands and capabilities. */
  configure(spec: ClusterNodeSpec): void;
  /** Stops it as SIGKILL would. Its peers notice only that their connections close. */
  kill(): Promise<void>;
}

function resourcesOf({ demands = [], capabilities = [] }: ClusterNodeSpec): WorkResources {
  const descriptorSets = ([1, 2, 3] as const).map((version) => {
    const content = echoDescriptorSet(version);
    return { hash: createHash("sha256").update(content).digest("hex"), content };
  });
  const contractOf = ({
    request = "echo.v1.Ask",
    response = "echo.v1.Answer",
    version = 1,
  }: ClusterContract) => ({
    request,
    response,
    descriptorSet: descriptorSets[version - 1]?.hash ?? "",
  });
  return {
    demands: demands.map((it) => {
      const { name, maxProviders, paused, retainedJobs } = it;
      const written = {
        maxProviders,
        paused,
        retention: { maxJobs: retainedJobs },
        ...it.more,
      };
      const settings = settingsOf(demandSettings, written);
      return { name, isStandby: it.isStandby, contract: contractOf(it), settings };
    }),
    capabilities: capabilities.map((it) => {
      const { name, concurrency, maxDemands } = it;
      const settings = settingsOf(capabilitySettings, { concurrency, maxDemands });
      return { name, contract: contractOf(it), settings };
    }),
    descriptorSets,
  };
}

/** Sends each node the list of peers, as the operator does. The list includes the node itself. */
export function introducePeers(...nodes: readonly ClusterNode[]): void {
  const peers = nodes.map(({ nodeId, announced, incarnation }) => ({
    nodeId,
    incarnation,
    demands: announced(),
    endpoints: [{ host: nodeId, port }],
  }));
  for (const { node } of nodes) node.configureControlPeers(peers);
}

/** Several nodes that share a network and a clock. */
export class NodeCluster {
  readonly time = new FakeTime();
  /** How long certificates stay valid after a connection opens. */
  certificateTtlMs = Infinity;
  /** The one-way delay between nodes. It is fractional because real times are too. */
  delayMs = 1.3;
  readonly network = new MemoryNetwork({
    timers: this.time,
    delayMs: () => this.delayMs,
    certificateTtlMs: () => this.certificateTtlMs,
  });
  readonly random = new SeededRandom(1);
  /** It learns that a node was killed only from `authority.reportTerminated`. */
  readonly authority = new MemoryAuthority({
    nowMs: () => this.time.nowMs(),
    nowEpochMs: () => this.nowEpochMs(),
    after: (delayMs, callback) => this.time.after(delayMs, callback),
  });
  /** The incompatible contracts that nodes have reported, in order. */
  readonly incompatible: (Incompatible & { readonly nodeId: string })[] = [];
  nextIncarnation = 1;

  /** Starts a node; a second one of the same name is its restart, with a newer incarnation. */
  async start(nodeId: string, spec: ClusterNodeSpec): Promise<ClusterNode> {
    const self = {
      clusterId: "test",
      namespace: "test",
      nodeId,
      incarnation: this.nextIncarnation,
    };
    this.nextIncarnation += 1;
    const { time, random, network } = this;
    const { logger = silentLogger, endsRemoved = false } = spec;
    const { hasAuthority = false, isOfKubernetesJob = false } = spec;
    const components = { clock: time, timers: time, random, logger };
    const transport = new ConnectionManager(
      { ...components, ticks: time, factory: network.factoryOf(self) },
      { local: self },
    );
    await transport.listen({ host: nodeId, port });
    let announced: readonly DemandSummary[] = [];
    const memory = new FakeMemoryAlarm();
    const node = new Node({
      memory,
      ...components,
      self,
      neighbourhood: new Neighbourhood({ ...components, self, transport }),
      receiveBudget: transport.receiveBudget,
      authority: hasAuthority
        ? this.authority.linkOf(nodeId, self.incarnation, { isOfKubernetesJob })
        : undefined,
      ticks: time,
      maxInputsPerTick: spec.maxInputsPerTick ?? 32,
      endsRemoved,
      discoveryMs: spec.discoveryMs,
      queueFolder: spec.queueFolder,
      ...(spec.isControlled === true && { controlPeers: [] }),
      wallClock: { nowEpochMs: () => this.nowEpochMs() },
      announceDemands: (demands) => {
        announced = demands;
      },
      onIncompatible: (incompatible) => {
        this.incompatible.push({ nodeId, ...incompatible });
      },
    });
    const configure = (changed: ClusterNodeSpec): void => {
      const peers = (changed.peers ?? []).map((peer) =>
        create(StaticPeerSchema, { nodeId: peer, host: peer, port }),
      );
      node.configure(resourcesOf(changed), peers);
    };
    configure(spec);
    const kill = async (): Promise<void> => {
      // Cut the connections first, so that no peer receives a GOODBYE.
      for (const other of this.#names) network.cut(nodeId, other);
      node.neighbourhood.close();
      const closed = transport.close("killed");
      await time.elapse(10);
      await closed;
    };
    this.#names.add(nodeId);
    const { incarnation } = self;
    const work = testWork(node);
    return { nodeId, node, work, incarnation, memory, announced: () => announced, configure, kill };
  }

  readonly #names = new Set<string>();

  /** The wall clock of every node. */
  nowEpochMs(): number {
    return 1_800_000_000_000 + this.time.nowMs();
  }

  /** Adds a job. @param job its request, else empty, and options. @returns its id. */
  async add(
    producer: ClusterNode,
    demand: string,
    job: AddOptions & { readonly request?: Uint8Array } = {},
  ): Promise<string> {
    const { request = new Uint8Array(), ...options } = job;
    const added = await producer.work.add(demand, request, options);
    if (!added.ok) throw new Error(`${added.refusal.code}: ${added.refusal.detail}`);
    return added.value.id;
  }

  /** Pulls one job within 5 s of fake time; fails when none comes. */
  async pull(worker: ClusterNode, capability: string, presence?: string): Promise<PulledJob> {
    const options = { max: 1, waitMs: 5_000, ...(presence === undefined ? {} : { presence }) };
    const pulled = await this.after(worker.node.capabilities.pull(capability, options), 5_100);
    const [job] = pulled.ok ? pulled.value : [];
    if (job === undefined) throw new Error(`nothing was pulled: ${JSON.stringify(pulled)}`);
    return job;
  }

  /** Lets time pass until the promise settles. */
  async after<T>(promise: Promise<T>, withinMs: number): Promise<T> {
    let settled = false;
    const onSettled = (): void => {
      settled = true;
    };
    promise.then(onSettled, onSettled);
    await this.time.until(() => settled, withinMs, "the answer");
    return promise;
  }
}
