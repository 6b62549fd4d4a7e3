import type { MemoryAlarm } from "../../runtime/memory-alarm.ts";
import { isIP } from "node:net";
import { create } from "@bufbuild/protobuf";
import {
  MulticastFinding,
  MulticastReachability,
  type Peer,
} from "../../proto/gen/spillway/control/v1/control_pb.ts";
import type { AgentAddress } from "../peers/agent/index.ts";
import type { NamedPeer } from "../peers/neighbourhood.ts";
import {
  type NodeConfig,
  NodeConfigSchema,
} from "../../proto/gen/spillway/control/v1/node_config_pb.ts";
import type { NodeService, NodeStatus } from "../node/ports.ts";
import type { ControlCredentials, ControlledNode } from "../control/index.ts";
import type { ConfigOutcome, FullConfig } from "../control/protocol/index.ts";
import type { Deliveries } from "../work/http/deliveries.ts";
import { type NodeResources, type RunningNode, startNode } from "../node/index.ts";
import type { Health, Metrics, RootLogger } from "../../runtime/index.ts";
import { type OwnPorts, Resources } from "./resources.ts";
import type { CredentialOptions } from "../peers/transport/webtransport/index.ts";

/** The settings that come from the pod, before the operator has sent any. */
export interface PodSettings {
  /** The folder for state that outlives the process. */
  readonly stateFolder: string;
  /** The quota of `stateFolder`. */
  readonly stateBytes: number;
  /** A folder for queues on a volume that outlives the pod. @default they are in `stateFolder` */
  readonly queueFolder?: string | undefined;
  /** The pod's 1 to 4 IP addresses, most preferred first. */
  readonly podIps: readonly string[];
  /** The port of the peer listener. 0 picks a free one. */
  readonly peerPort: number;
  /** Whether to send and receive announcements by multicast. */
  readonly multicast: boolean;
  /** The host's discovery agent, which also carries announcements. @default none */
  readonly discoveryAgent?: AgentAddress;
  /** The shared-memory folder, writable by the pod's group. @default no session tiers */
  readonly shmFolder?: string;
}

export interface ControlledNodeComponents {
  readonly logger: RootLogger;
  readonly metrics: Metrics;
  readonly health: Health;
  readonly deliveries: Deliveries;
  readonly incarnation: number;
  readonly ownPorts: OwnPorts;
  /** Without it, the node never considers memory to be short. */
  readonly memory?: MemoryAlarm;
  /** Called once the node has started. */
  readonly started: (node: RunningNode) => void;
  /** Called if the node cannot start, for example because its port is in use. */
  readonly failed: (error: unknown) => void;
}

const noLatency = { count: 0, p50Us: 0, p99Us: 0 };

/**
 * The node of a sidecar that the operator configures. The node starts when a certificate and the
 * first configuration have arrived, and is updated whenever either changes.
 */
export class LateControlledNode implements ControlledNode {
  readonly #pod: PodSettings;
  readonly #components: ControlledNodeComponents;
  readonly #resources: Resources;
  #credentials: CredentialOptions | undefined;
  #node: RunningNode | undefined;
  #peers: readonly Peer[] = [];
  #kubeNodes: ReadonlyMap<string, string> = new Map();
  #ownKubeNode = "";
  #quiesced: ReadonlySet<string> = new Set();
  #announcementKey: Uint8Array = new Uint8Array();

  constructor(pod: PodSettings, components: ControlledNodeComponents) {
    this.#pod = pod;
    this.#resources = new Resources(pod.shmFolder ?? "", components.ownPorts);
    this.#components = components;
  }

  /** The node's API, or undefined before the node has started. */
  get service(): NodeService | undefined {
    return this.#node?.service;
  }

  async useCredentials(credentials: ControlCredentials): Promise<void> {
    const options: CredentialOptions = {
      certificate: { pem: credentials.certificatePem },
      privateKey: { pem: credentials.privateKeyPem },
      authorities: [{ pem: credentials.trustBundlePem }],
    };
    await this.#node?.updateCredentials(options);
    this.#credentials = options;
  }

  async configure(full: FullConfig): Promise<ConfigOutcome> {
    const { resources, acknowledged, appliedResources } = this.#resources.update(full);
    const config = create(NodeConfigSchema, this.#staticConfig(full));
    if (this.#node === undefined) await this.#start(config, resources, full);
    else this.#node.configure(resources, config);
    this.#components.deliveries.configure(resources.capabilities);
    this.#checkAnnouncementKey(full.announcementKey);
    const tiers = this.#node?.tiers.states() ?? [];
    return { version: full.version, acknowledged, appliedResources, tiers };
  }

  setPeers(peers: readonly Peer[]): void {
    this.#peers = peers;
    this.#kubeNodes = new Map(peers.map(({ nodeId, kubeNode }) => [nodeId, kubeNode]));
    this.#node?.configureControlPeers(this.#namedPeers());
  }

  nodesEnded(nodeIds: readonly string[], terminated: readonly string[]): void {
    this.#node?.nodesEnded(nodeIds, terminated);
  }

  setKubeNode(kubeNode: string): void {
    if (kubeNode === this.#ownKubeNode) return;
    this.#ownKubeNode = kubeNode;
    this.setPeers(this.#peers);
  }

  quiesce(capabilities: ReadonlySet<string>): void {
    this.#quiesced = capabilities;
    this.#node?.quiesce(capabilities);
  }

  status(): NodeStatus {
    if (this.#node !== undefined) {
      const machines = { own: this.#ownKubeNode, of: (id: string) => this.#kubeNodes.get(id) };
      return this.#node.status(this.#pod.podIps, machines);
    }
    return {
      demands: [],
      capabilities: [],
      tiers: [],
      multicast: {
        reachability: MulticastReachability.UNKNOWN,
        finding: MulticastFinding.NOBODY_KNOWN,
        message: "the sidecar has no configuration yet",
        heard: 0,
        known: 0,
      },
      openConnections: 0,
      roundTrip: noLatency,
      draining: false,
      certificateNotAfterMs: 0,
    };
  }

  async #start(config: NodeConfig, resources: NodeResources, full: FullConfig): Promise<void> {
    const { clusterId, namespace } = full.identity;
    const { logger, metrics, health, incarnation, memory } = this.#components;
    const key = full.announcementKey;
    const agent = this.#pod.discoveryAgent;
    const credentials = this.#credentials;
    try {
      const node = await startNode(config, resources, {
        ...{ logger, metrics, health, incarnation, memory },
        credentials,
        controlPeers: this.#namedPeers(),
        ...(key.length === 0 ? {} : { announcementKey: { clusterId, namespace, key } }),
        // Without a key, anybody could forge announcements.
        ...(key.length === 0 || agent === undefined ? {} : { agent }),
      });
      this.#node = node;
      this.#announcementKey = key;
      this.setPeers(this.#peers);
      node.quiesce(this.#quiesced);
      this.#components.started(node);
    } catch (error) {
      this.#components.failed(error);
      throw error;
    }
  }

  /** The settings that cannot change while the node runs. Multicast needs an announcement key. */
  #staticConfig({ identity, announcementKey }: FullConfig) {
    const { podIps, peerPort, multicast, shmFolder = "" } = this.#pod;
    const { queueFolder, stateFolder, stateBytes } = this.#pod;
    const [only, ...others] = podIps;
    const host = only === undefined || others.length > 0 ? "::" : only;
    return {
      ...identity,
      // A persistent volume needs no quota, because its own size is the limit.
      ...(queueFolder === undefined
        ? { stateFolder, stateBytes: BigInt(stateBytes) }
        : { stateFolder: queueFolder, stateBytes: 0n }),
      sharedMemoryFolder: shmFolder,
      listeners: { peer: { host, port: peerPort } },
      discovery: {
        advertiseAddresses: podIps.slice(),
        ...(multicast && announcementKey.length > 0 ? { multicast: {} } : {}),
      },
    };
  }

  #namedPeers(): NamedPeer[] {
    return this.#peers.map((peer) => {
      const isNear = peer.kubeNode !== "" && peer.kubeNode === this.#ownKubeNode;
      return { ...namedPeer(peer), isNear };
    });
  }

  #checkAnnouncementKey(key: Uint8Array): void {
    const same = Buffer.compare(key, this.#announcementKey) === 0;
    const reason =
      "the key for announcements has changed. Restart the pod, so that others accept its announcements";
    this.#components.health.set("announcement key", same ? undefined : reason);
  }
}

function namedPeer({ nodeId, address, incarnation, demands }: Peer): NamedPeer {
  return {
    nodeId,
    endpoints: (address?.addresses ?? [])
      .filter((host) => isIP(host) !== 0)
      .map((host) => ({ host, port: address?.port ?? 0 })),
    ...(incarnation === 0n ? {} : { incarnation: Number(incarnation), demands }),
  };
}
