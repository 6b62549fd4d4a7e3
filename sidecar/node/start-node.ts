/** Starts a node with real parts: WebTransport, multicast, the machine's clock. */
import type { MemoryAlarm } from "../../runtime/memory-alarm.ts";
import { isFromSameUser } from "../../runtime/own-client.ts";
import type { NodeConfig } from "../../proto/gen/spillway/control/v1/node_config_pb.ts";
import type { DemandSummary } from "../../proto/gen/spillway/discovery/v1/announcement_pb.ts";
import type { AgentPlace, AgentSecurity } from "../peers/agent/index.ts";
import type { NodeService, NodeResources, NodeStatus } from "./ports.ts";
import { nextIncarnation } from "../../runtime/incarnation.ts";
import {
  type Health,
  type Metrics,
  realClock,
  realRandom,
  realTimers,
  realWallClock,
  type RootLogger,
} from "../../runtime/index.ts";
import { CarrierTransport } from "../peers/transport/index.ts";
import {
  type CredentialOptions,
  createWebTransportFactory,
  readCredentials,
} from "../peers/transport/webtransport/index.ts";
import { type AnnouncementKey, announcementKey } from "../peers/signed-announcement.ts";
import type { Announcements } from "../peers/announcements.ts";
import type { Incompatible } from "../work/host-components.ts";
import { announcementKeyOf, credentialsOf } from "./identity.ts";
import { mirrorNode, nodeMetrics, observeItemTimes } from "../work/metrics.ts";
import { LateQueueLog } from "../store/queue-log.ts";
import type { NamedPeer } from "../peers/neighbourhood.ts";
import { Node } from "../work/node.ts";
import { NodeError } from "../../runtime/node-error.ts";
import { workServiceOf } from "../work/work-service.ts";
import { type Machines, MulticastProbe, type MulticastSetup } from "../peers/multicast-probe.ts";
import { nodeStatus, unsavedItemsOf } from "./status-of-node.ts";
import { startTiers } from "../sessions/start-tiers.ts";
import type { Tiers } from "../sessions/tiers.ts";
import { startAnnouncements, type StartedAnnouncements } from "./start-announcements.ts";
import { durationToMs } from "../../runtime/pure/duration-message.ts";

/** What a started node is given. */
export interface StartNodeComponents {
  readonly logger: RootLogger;
  readonly metrics: Metrics;
  readonly health: Health;
  /** Without it, memory is never short. */
  readonly memory?: MemoryAlarm;
  /** Instead of the files that the configuration names: the SDK has its certificates in memory. */
  readonly credentials?: CredentialOptions;
  /** Instead of the file `identity.clusterKeyFile`: 32 bytes. */
  readonly clusterKey?: Uint8Array;
  /** Instead of a key derived from the cluster's: a pod is given its namespace's only. */
  readonly announcementKey?: AnnouncementKey;
  /** The discovery agent of the machine, with which announcements go too. Default none. */
  readonly agent?: AgentPlace;
  /** Peers that the operator names, before it names others. Absent: there is no operator. */
  readonly controlPeers?: readonly NamedPeer[];
  /** A demand that `configure` leaves out was closed by its program, so it ends at once. */
  readonly endsRemoved?: boolean;
  /** Instead of the next one of the state folder. */
  readonly incarnation?: number;
  /** Told once for each peer and reason, beside the log. */
  readonly onIncompatible?: (incompatible: Incompatible) => void;
}

/** A running node. */
export interface RunningNode {
  readonly service: NodeService;
  /** Where peers dial. */
  readonly peerAddress: { readonly host: string; readonly port: number };
  readonly incarnation: number;
  /** What came of the session tiers of the configuration. */
  readonly tiers: Pick<Tiers, "states">;
  /**
   * Takes over what the node is to do, and of its configuration the static peers. Tables of session
   * tiers are made in the background.
   * @throws {NodeError} `CONTRACT_UNRESOLVED`; then everything stays as it was.
   */
  configure(resources: NodeResources, config: NodeConfig): void;
  /** Takes over the peers that the operator names, all of them each time. */
  configureControlPeers(peers: readonly NamedPeer[]): void;
  /**
   * These nodes have certainly ended: what there are copies of goes on here.
   * @param terminated those of `NodeStatus.missingNodes` that can never run again.
   */
  nodesEnded(nodeIds: readonly string[], terminated: readonly string[]): void;
  /** These capabilities take nothing new from now on; all others do. */
  quiesce(capabilities: ReadonlySet<string>): void;
  /**
   * Proves and checks by these from the next handshake on; open sessions stay.
   * @throws {NodeError} `IDENTITY_INVALID` when they name another node.
   * @throws {TransportError} `BAD_CREDENTIALS`. Either way everything stays as it was.
   */
  updateCredentials(credentials: CredentialOptions): Promise<void>;
  /**
   * How it is doing.
   * @param addresses where peers can dial it, most preferred first.
   * @param machines where nodes run.
   */
  status(addresses: readonly string[], machines: Machines): NodeStatus;
  /** By Demand, the unfinished items that are on no disk and in no replica, if there are any. */
  unsavedItems(): ReadonlyMap<string, number>;
  /** Takes nothing new; resolves when nothing is held or pending, at the latest after the grace. */
  drain(): Promise<void>;
  /** Releases what is held, says goodbye to every peer, ends. */
  close(reason: string): Promise<void>;
}

const defaultDrainGraceMs = 25_000;

/**
 * Starts a node and gives it its first configuration: who it is, where it listens, what it does, in
 * this order.
 * @param config checked by `wire/node-config`.
 * @throws {NodeError} `IDENTITY_INVALID`, `CONTRACT_UNRESOLVED`.
 * @throws {TransportError} `BAD_CREDENTIALS`, `LISTEN_FAILED`, `PACKAGE_CHANGED`.
 */
export async function startNode(
  config: NodeConfig,
  resources: NodeResources,
  components: StartNodeComponents,
): Promise<RunningNode> {
  const identity = await openIdentity(config, components);
  const listening = await openListener(config, components, identity);
  return begin(config, resources, components, { ...identity, ...listening });
}

/** Who the node is: its incarnation and its certificate. */
async function openIdentity(config: NodeConfig, components: StartNodeComponents) {
  const { clusterId, namespace, nodeId } = config;
  const nowMs = realWallClock.nowEpochMs();
  const incarnation = components.incarnation ?? nextIncarnation(config.stateFolder, nowMs);
  const self = { clusterId, namespace, nodeId, incarnation };
  const handles = components.metrics.register(nodeMetrics);
  const logger = components.logger.forComponent("sidecar:transport");
  const factory = await createWebTransportFactory({
    credentials: components.credentials ?? (await credentialsOf(config, nowMs, logger)),
    logger,
    onRefusal: ({ code }) => {
      handles.peersRefused.inc({ code });
    },
    mayBegin: config.ownProgramsOnly ? isFromSameUser : undefined,
  });
  checkIdentity(factory.identity, self);
  return { self, factory, handles };
}

type OpenIdentity = Awaited<ReturnType<typeof openIdentity>>;

/** Where it listens. */
async function openListener(
  config: NodeConfig,
  components: StartNodeComponents,
  { self, factory }: OpenIdentity,
) {
  const logger = components.logger.forComponent("sidecar:transport");
  const real = { clock: realClock, timers: realTimers, random: realRandom };
  const transport = new CarrierTransport({ ...real, factory, logger }, { local: self });
  const { host, port } = config.listeners?.peer ?? { host: "", port: 0 };
  const peerAddress = await transport.listen({ host: host === "" ? "0.0.0.0" : host, port });
  return { transport, peerAddress };
}

type OpenNode = OpenIdentity & Awaited<ReturnType<typeof openListener>>;

/** What it does: its first configuration, its neighbours. */
async function begin(
  config: NodeConfig,
  resources: NodeResources,
  components: StartNodeComponents,
  open: OpenNode,
): Promise<RunningNode> {
  const { self, factory, transport, peerAddress } = open;
  const told = new LateDemands();
  const queueFile = new LateQueueLog(config, components.logger.forComponent("sidecar:node"));
  const usesMulticast = config.discovery?.multicast !== undefined;
  const node = makeNode(components, { ...open, queueFile, usesMulticast }, told);
  node.configure(resources, config.discovery?.staticPeers ?? []);
  const announcing = await announce(config, components, { ...open, node });
  told.tellTo(announcing?.announcements);
  const network = { ...self, stateFolder: config.stateFolder, neighbourhood: node.neighbourhood };
  const place = { folder: config.sharedMemoryFolder, network };
  const tiers = await startTiers(place, resources.tiers, components);
  const multicast = new MulticastProbe(multicastSetup(announcing));
  let draining = false;
  const drainOf = (part: Pick<Node, "drain">) => (): Promise<void> => {
    draining = true;
    return within(durationToMs(config.drainGrace) ?? defaultDrainGraceMs, part.drain());
  };
  return {
    service: serviceOf(node, tiers, components, drainOf({ drain: () => node.stopping() })),
    peerAddress,
    incarnation: self.incarnation,
    tiers,
    configure: (changed, { discovery }) => {
      node.configure(changed, discovery?.staticPeers ?? []);
      void tiers.configure(changed.tiers);
    },
    configureControlPeers: (peers) => node.configureControlPeers(peers),
    nodesEnded: (nodeIds, terminated) => {
      node.sharing.directory.confirmTerminated(terminated);
      for (const host of node.demands.hosts.values()) host.podsEnded(nodeIds);
    },
    quiesce: (capabilities) => {
      node.capabilities.quiesce(capabilities);
    },
    updateCredentials: async (credentials) => {
      const { identity } = await readCredentials(credentials);
      checkIdentity(identity, self);
      await factory.updateCredentials(credentials);
      announcing?.announcements.setFingerprint(Buffer.from(identity.fingerprint, "hex"));
      announcing?.agent?.updateSecurity(await securityOf(credentials));
    },
    status: (addresses, machines) =>
      nodeStatus(node, {
        peerAddress: { addresses, port: peerAddress.port },
        multicast,
        machines,
        tiers: tiers.states(),
        draining,
        certificateNotAfterMs: factory.notAfterMs,
        nowMs: realClock.nowMs(),
      }),
    unsavedItems: () => unsavedItemsOf(node),
    drain: drainOf(bothOf(node, tiers)),
    close: async (reason) => {
      // First, because the fronts say goodbye on their links.
      const tiersClosed = tiers.close();
      node.close(reason);
      await Promise.all([queueFile.close(), tiersClosed]);
      await announcing?.announcements.stop();
      await transport.close(reason);
    },
  };
}

/** What its listeners offer. */
function serviceOf(
  node: Node,
  sessions: RunningNode["service"]["sessions"],
  { health }: StartNodeComponents,
  drain: () => Promise<void>,
): RunningNode["service"] {
  return {
    configured: true,
    work: workServiceOf(node.demands, node.sharing, node.capabilities),
    sessions,
    peers: () => node.neighbourhood.views(),
    readiness: () => health.readiness(),
    drain,
  };
}

function makeNode(
  components: StartNodeComponents,
  open: OpenNode & { readonly queueFile: LateQueueLog; readonly usesMulticast: boolean },
  told: LateDemands,
): Node {
  const { self, transport, handles, queueFile } = open;
  const logger = components.logger.forComponent("sidecar:node");
  const node = new Node({
    clock: realClock,
    timers: realTimers,
    random: realRandom,
    self,
    transport,
    wallClock: realWallClock,
    endsRemoved: components.endsRemoved ?? false,
    ...(components.controlPeers && { controlPeers: components.controlPeers }),
    usesMulticast: open.usesMulticast,
    memory: components.memory,
    queueFile: queueFile.open,
    isStateKept: queueFile.isStateKept,
    logger,
    announceDemands: (demands) => {
      told.tell(demands);
    },
    onItemTimes: observeItemTimes(handles),
    onIncompatible: (incompatible) => {
      logger.warn({ ...incompatible }, "a Demand and a Capability cannot work together");
      components.onIncompatible?.(incompatible);
    },
  });
  mirrorNode(node, components.metrics, handles);
  return node;
}

/** Demands that change before the announcements run are told once they do. */
class LateDemands {
  #demands: readonly DemandSummary[] = [];
  #announcements: Announcements | undefined;

  tell(demands: readonly DemandSummary[]): void {
    this.#demands = demands;
    this.#announcements?.setDemands(demands);
  }

  tellTo(announcements: Announcements | undefined): void {
    this.#announcements = announcements;
    announcements?.setDemands(this.#demands);
  }
}

/** Announcements, when anything is to carry them. */
async function announce(
  config: NodeConfig,
  components: StartNodeComponents,
  { self, factory, peerAddress, node }: OpenNode & { readonly node: Node },
): Promise<StartedAnnouncements | undefined> {
  const { agent: place, credentials } = components;
  if (config.discovery?.multicast === undefined && place === undefined) return undefined;
  const { fingerprint } = factory.identity;
  const { incarnation } = self;
  const announced = { node, incarnation, sessionPort: peerAddress.port, fingerprint };
  const key = components.announcementKey ?? keyOf(config, components.clusterKey);
  const agent =
    place === undefined || credentials === undefined
      ? undefined
      : { place, security: await securityOf(credentials) };
  return startAnnouncements(config, announced, { ...components, key, agent });
}

/** With what a node proves itself to the agent: the same as to its peers. */
async function securityOf(credentials: CredentialOptions): Promise<AgentSecurity> {
  const { identity, secureContext } = await readCredentials(credentials);
  return { clusterId: identity.clusterId, secureContext };
}

function multicastSetup(started: StartedAnnouncements | undefined): MulticastSetup {
  if (started?.member === undefined) {
    return { type: "off", reason: "the configuration does not ask for it" };
  }
  const { member, multicastOff: reason } = started;
  return reason === undefined ? { type: "on", member } : { type: "failed", reason };
}

function keyOf(config: NodeConfig, clusterKey: Uint8Array | undefined): AnnouncementKey {
  return clusterKey === undefined
    ? announcementKeyOf(config)
    : announcementKey(clusterKey, config.clusterId, config.namespace);
}

/** HELLO, announcements and the certificate must name the same node. */
function checkIdentity(
  proven: { readonly clusterId: string; readonly namespace: string; readonly nodeId: string },
  self: { readonly clusterId: string; readonly namespace: string; readonly nodeId: string },
): void {
  for (const part of ["clusterId", "namespace", "nodeId"] as const) {
    if (proven[part] !== self[part]) {
      throw new NodeError(
        "IDENTITY_INVALID",
        `the certificate names ${part} ${proven[part]}, the configuration ${self[part]}`,
      );
    }
  }
}

async function within(timeoutMs: number, work: Promise<void>): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<undefined>();
  const cancel = realTimers.after(timeoutMs, () => {
    resolve(undefined);
  });
  await Promise.race([work, promise]);
  cancel();
}

/** Ends its work, and sends pods whose sessions it keeps to others. */
function bothOf(node: Pick<Node, "drain">, tiers: Pick<Tiers, "leave">): Pick<Node, "drain"> {
  return {
    drain: async () => {
      await Promise.all([node.drain(), tiers.leave()]);
    },
  };
}
