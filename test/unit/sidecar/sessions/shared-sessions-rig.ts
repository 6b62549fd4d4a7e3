/**
 * Runs pods that share the sessions of the tier `web`, on an in-memory network with fake time.
 * `Date.now` follows the fake time.
 */
import { dirname, join } from "node:path";
import { onTestFinished, vi } from "vitest";
import { silentLogger, Health } from "../../../../runtime/index.ts";
import type { Channels } from "../../../../sidecar/peers/channels.ts";
import type { TierSessions } from "../../../../sidecar/sessions/service/session-service.ts";
import type { PrimaryListener } from "../../../../sidecar/sessions/service/session-values.ts";
import { Tiers } from "../../../../sidecar/sessions/tiers.ts";
import type {
  SharedTierResource,
  Participants,
} from "../../../../sidecar/sessions/service/tier-resource.ts";
import type { OpenStore } from "../../../../sidecar/sessions/store/relief-store.ts";
import { type ClusterNode, NodeCluster, port } from "../../../support/node-cluster.ts";
import { shmTable } from "../../../support/shm-folder.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { tierResource } from "./tier-resource.ts";
import { valueOf } from "./tier-rig.ts";

/** What differs from most tests. */
export interface RigOptions {
  /** The clock skew of each pod. @default none */
  readonly aheadMs?: Readonly<Record<string, number>>;
  /** Pods that use the tier. @default 2 */
  readonly fronts?: number;
  /** Pods between the fronts and the relief pods. @default 0 */
  readonly relays?: number;
  /** @default 0 */
  readonly maxStalenessMs?: number;
  /** Gives the tier `redis` with these tags, but no listener. @default no `redis` */
  readonly redisTags?: readonly string[];
  /** @default that of `tierResource` */
  readonly ttl?: SharedTierResource["settings"]["ttl"];
  /** @default the relief pods store the sessions */
  readonly openStore?: OpenStore;
}

interface Pod {
  readonly node: ClusterNode;
  readonly tiers: Tiers;
  readonly health: Health;
}

/** Pods are `web-0`, `web-1`, `relay-0` … and `relief-0` … */
export class SharedSessionsRig {
  readonly cluster = new NodeCluster();
  /** Gets the events of all primaries. */
  onSessionEvent: PrimaryListener = () => undefined;
  readonly #folder: string;
  readonly #memory = dirname(shmTable());
  readonly #pods = new Map<string, Pod>();
  readonly #participants: Participants & { readonly fronts: ReadonlySet<string> };
  readonly #aheadMs: Readonly<Record<string, number>>;
  readonly #maxStalenessMs: number;
  readonly #redis: { readonly port: 0; readonly tags: readonly string[] } | undefined;
  readonly #openStore: OpenStore | undefined;
  readonly #ttl: RigOptions["ttl"];

  private constructor(reliefs: number, folder: string, options: RigOptions) {
    const { aheadMs = {}, fronts = 2, relays = 0, maxStalenessMs = 0 } = options;
    this.#maxStalenessMs = maxStalenessMs;
    this.#openStore = options.openStore;
    this.#ttl = options.ttl;
    this.#redis = options.redisTags && { port: 0, tags: options.redisTags };
    this.#folder = folder;
    this.#aheadMs = aheadMs;
    const members = Array.from({ length: reliefs }, (_, index) => ({
      nodeId: `relief-${String(index)}`,
    }));
    this.#participants = {
      fronts: new Set(Array.from({ length: fronts }, (_, index) => `web-${String(index)}`)),
      relays: Array.from({ length: relays }, (_, index) => `relay-${String(index)}`),
      epoch: { number: 1, members },
      nodes: new Map(members.map(({ nodeId }) => [nodeId, nodeId])),
      hashSeed: "0123456789abcdef",
    };
  }

  /**
   * Starts the fronts, the relays and `reliefs` relief pods.
   * @param folder where the relief pods store the sessions.
   */
  static async start(
    reliefs = 1,
    folder = temporaryFolder(),
    options: RigOptions = {},
  ): Promise<SharedSessionsRig> {
    const rig = new SharedSessionsRig(reliefs, folder, options);
    const startMs = Date.now() - rig.cluster.time.nowMs();
    const date = vi.spyOn(Date, "now");
    date.mockImplementation(() => Math.floor(startMs + rig.cluster.time.nowMs()));
    onTestFinished(async () => {
      date.mockRestore();
      await Promise.all([...rig.#pods.values()].map(({ tiers }) => tiers.close()));
    });
    for (const { nodeId } of rig.#participants.epoch.members) await rig.startPod(nodeId);
    for (const nodeId of rig.#participants.relays) await rig.startPod(nodeId);
    for (const nodeId of rig.#participants.fronts) await rig.startPod(nodeId);
    // A relief pod votes one vote time after it has caught up.
    await rig.cluster.time.elapse(5_000);
    return rig;
  }

  /**
   * Starts a pod, also one that was killed.
   * @param state name of the folder that outlives it. @default its own
   */
  async startPod(
    nodeId: string,
    state = nodeId,
    participants: Partial<Participants> = {},
  ): Promise<void> {
    const { time, random } = this.cluster;
    const { epoch, relays, fronts } = this.#participants;
    const peers = [...epoch.members.map((it) => it.nodeId), ...relays, ...fronts];
    const node = await this.cluster.start(nodeId, {});
    this.#introduce(node, peers);
    const network = {
      nodeId,
      stateFolder: join(this.#folder, state),
      neighbourhood: node.node.neighbourhood,
      clock: time,
      random,
      wallClock: { nowEpochMs: () => Date.now() + (this.#aheadMs[nodeId] ?? 0) },
    };
    const folder = join(this.#memory, nodeId);
    const logger = silentLogger;
    const health = new Health();
    const onSessionEvent: PrimaryListener = (...event) => this.onSessionEvent(...event);
    const components = { folder, timers: time, machineClock: time, logger, health, network };
    const tiers = new Tiers({ ...components, onSessionEvent, openStore: this.#openStore });
    await tiers.configure([this.#tier(participants)]);
    this.#pods.set(nodeId, { node, tiers, health });
  }

  /** Reconfigures every pod with the members of the tier and an optional gateway. */
  async configureAll(participants: Partial<Participants>, gatewayUrl?: string): Promise<void> {
    for (const nodeId of this.#pods.keys())
      await this.configurePod(nodeId, participants, gatewayUrl);
  }

  /** Reconfigures one pod. Without `participants`, the tier is removed from the pod. */
  async configurePod(
    nodeId: string,
    participants?: Partial<Participants>,
    gatewayUrl?: string,
  ): Promise<void> {
    const { node, tiers } = this.#podOf(nodeId);
    this.#introduce(node, [...this.#pods.keys()]);
    await tiers.configure(participants === undefined ? [] : [this.#tier(participants, gatewayUrl)]);
  }

  /** Gives a pod the addresses of others. It dials only those that its tiers want. */
  #introduce({ node }: ClusterNode, nodeIds: readonly string[]): void {
    const peers = nodeIds.map((nodeId) => ({ nodeId, endpoints: [{ host: nodeId, port }] }));
    node.neighbourhood.configurePeers("control", peers, false);
  }

  /** The nodes that a pod is connected to, in alphabetical order. */
  peersOf(nodeId: string): string[] {
    const connections = this.#podOf(nodeId).node.node.neighbourhood.connections();
    return connections.map(({ peer }) => peer.nodeId).toSorted();
  }

  #tier(participants: Partial<Participants>, gatewayUrl?: string): SharedTierResource {
    const { name, settings } = tierResource();
    const relief = gatewayUrl === undefined ? settings.relief : { gateway: { url: gatewayUrl } };
    return {
      name,
      settings: {
        ...settings,
        ttl: this.#ttl ?? settings.ttl,
        relief,
        redis: this.#redis,
        maxStalenessMs: this.#maxStalenessMs,
      },
      participants: { ...this.#participants, ...participants },
    };
  }

  /** Ends a pod as SIGKILL would. */
  async kill(nodeId: string): Promise<void> {
    const pod = this.#pods.get(nodeId);
    this.#pods.delete(nodeId);
    await pod?.node.kill();
    await pod?.tiers.close();
  }

  tiersOf(nodeId: string): Tiers {
    return this.#podOf(nodeId).tiers;
  }

  /** Why a pod is not ready. */
  reasonsOf(nodeId: string): readonly string[] {
    return this.#podOf(nodeId).health.readiness().reasons;
  }

  #podOf(nodeId: string): Pod {
    const pod = this.#pods.get(nodeId);
    if (pod === undefined) throw new Error(`there is no pod ${nodeId}`);
    return pod;
  }

  channelsOf(nodeId: string): Channels {
    return this.#podOf(nodeId).node.node.neighbourhood.channels;
  }

  /** Sessions as a pod has them. */
  sessionsOf(nodeId: string): TierSessions {
    return valueOf(this.tiersOf(nodeId).sessions("web"));
  }

  /** Advances the clock until the call has its response. */
  after<T>(call: Promise<T>): Promise<T> {
    return this.cluster.after(call, 7_000);
  }

  /** @returns the code of a refusal, or `ok`. */
  async write(nodeId: string, id: string, text: string, rest = {}): Promise<string> {
    const session = { value: Buffer.from(text), ...rest };
    const written = await this.after(this.sessionsOf(nodeId).write(id, session));
    return written.ok ? "ok" : written.refusal.code;
  }

  /** @returns the session's value and its source, or the code of a refusal. */
  async read(nodeId: string, id: string): Promise<string> {
    const found = await this.after(this.sessionsOf(nodeId).read(id));
    if (!found.ok) return found.refusal.code;
    return `${Buffer.from(found.value.value).toString()} from ${found.value.source}`;
  }
}
