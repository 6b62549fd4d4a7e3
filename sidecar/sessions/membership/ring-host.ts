/**
 * How the nodes of a SessionTier without an operator learn who its members are.
 *
 * **Finding each other.** Gossip says which nodes offer to be relief nodes or relays of a tier.
 * That is only a hint. A node counts if its certificate is one that the tier allows for the role.
 *
 * **Subscriptions.** A node opens a channel to each of its *sources*, which send their whole state
 * then and after each change. The sources of a relief node or a relay are the relief nodes. Those
 * of a front are the relays, or the relief nodes while it reaches none. A relief node feeds these
 * states to ring/consensus.ts, and flushes its own to disk before anything depends on it. All
 * other nodes take the newest epoch that a source reports, and keep it while they have no source.
 *
 * **Fronts without a manifest.** The state includes the tier's settings and its allowed
 * certificates. A front that does not have them yet trusts only the nodes that it is connected to,
 * which are the ones listed in its configuration.
 *
 * **Losses.** The ring survives the loss of one store at a time. A member that has lost its store
 * says so until it is in sync again, and a relief node that sees two of them reports a loss.
 */
import { join } from "node:path";
import { create, equals, toBinary } from "@bufbuild/protobuf";
import type { RingPart } from "../../../proto/gen/spillway/control/v1/node_config_pb.ts";
import {
  AcceptorSchema,
  type RingState,
  RingStateSchema,
  type TierPolicy,
  TierPolicySchema,
} from "../../../proto/gen/spillway/ring/v1/ring_pb.ts";
import { EnginePump } from "../../../runtime/engine/engine-pump.ts";
import { errorMessage } from "../../../runtime/error-message.ts";
import type { Logger, Timers } from "../../../runtime/index.ts";
import { certificateNameOf, isAllowedBy, isOfService } from "../../../runtime/pure/node-id.ts";
import type { Clock, NodeId, Random } from "../../../runtime/pure/ports.ts";
import type { ChannelId } from "../../peers/channels.ts";
import type { GossipHost } from "../../peers/gossip-host.ts";
import { type NamedChannels, ReconnectingChannel } from "../../peers/named-channels.ts";
import type { Neighbourhood } from "../../peers/neighbourhood.ts";
import {
  Consensus,
  type ConsensusEffect,
  type ConsensusInput,
  membersOf,
  type NodeState,
  type RingChange,
  type RingEpoch,
} from "../ring/index.ts";
import {
  acceptorMessageOf,
  acceptorStateOf,
  decodeRingState,
  readAcceptorFile,
  writeAcceptorFile,
} from "./ring-state.ts";

export const ringService = "epochs";

export interface RingOptions {
  readonly part: RingPart;
  /** The tier's settings as JSON, for fronts without a manifest. */
  readonly spec: string;
}

export interface RingHostComponents {
  readonly self: { readonly nodeId: NodeId; readonly incarnation: number };
  readonly stateFolder: string;
  readonly neighbourhood: Pick<Neighbourhood, "channels" | "want">;
  readonly gossip: Pick<GossipHost, "nodesWith" | "problem">;
  /** Whether this node has an intact store of a tier. */
  readonly hasStore: (tier: string) => boolean;
  /** The channels of the service `epochs`. */
  readonly served: NamedChannels;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
}

interface Source {
  readonly channel: ReconnectingChannel;
  /** Undefined until it has sent one on the current channel. */
  state: RingState | undefined;
}

type Role = "fronts" | "relief" | "relays";

/** A front that has reached no relay for this long connects to the relief nodes. */
const relayTimeoutMs = 2_000;

/** One node's view of one ring. Call `refresh` several times a second. */
export class RingHost {
  readonly tier: string;
  /** Only a relief node has one. */
  readonly consensus: Consensus | undefined;
  readonly #components: RingHostComponents;
  readonly #file: string;
  readonly #pump: EnginePump<ConsensusInput, ConsensusEffect> | undefined;
  readonly #sources = new Map<NodeId, Source>();
  readonly #subscribers = new Map<ChannelId, NodeId>();
  #part: RingPart;
  #policy: TierPolicy | undefined;
  /** The state that others may see. A relief node has it on disk. */
  #published: NodeState;
  #diskProblem: string | undefined;
  #hasLostStore: boolean;
  #lossAtMs: number | undefined;
  /** When this front last reached a relay, or knew of none. */
  #relayedAtMs = -Infinity;
  #isBypassingRelays = false;

  /** @throws {NodeError} `START_FAILED` if its file is damaged. */
  constructor(tier: string, options: RingOptions, components: RingHostComponents) {
    const { self, stateFolder, served, random } = components;
    const { part } = options;
    this.tier = tier;
    this.#components = components;
    this.#part = part;
    this.#file = join(stateFolder, "rings", `${tier}.json`);
    if (part.relief) {
      const zone = part.zone || undefined;
      const saved = readAcceptorFile(this.#file);
      const { nodeId, incarnation } = self;
      this.consensus = new Consensus({ self: nodeId, incarnation, zone, saved }, random);
      const perform = ({ state }: ConsensusEffect): void => this.#save(state);
      this.#pump = new EnginePump(this.consensus, { ...components, perform });
    }
    this.#published = this.consensus?.state ?? { isVoter: false, syncedEpoch: 0 };
    this.#hasLostStore = this.#storesIn(this.epoch) && !components.hasStore(tier);
    this.configure(options);
    if (!part.relief && !part.relay) return;
    served.serve(tier, {
      // A node that is not allowed gets only the policy, so that it can say why it is refused.
      from: { has: () => true },
      accept: (channel, { nodeId }) => {
        this.#subscribers.set(channel, nodeId);
        this.#sendTo(channel, nodeId);
        return { onMessage: () => undefined, onLost: () => this.#subscribers.delete(channel) };
      },
    });
  }

  /** The newest chosen epoch that this node knows. */
  get epoch(): RingEpoch | undefined {
    return this.#published.epoch;
  }

  /** Undefined until a front without a manifest has learned it. */
  get policy(): TierPolicy | undefined {
    return this.#policy;
  }

  /** The services to offer by gossip. */
  get services(): readonly string[] {
    return this.#ownRoles.flatMap((role) => (role === "fronts" ? [] : this.#serviceOf(role)));
  }

  /** The other nodes that run as relief nodes, whether or not they are members. */
  get candidates(): readonly NodeId[] {
    return this.#nodesAs("relief");
  }

  /** How long ago two members were without their stores at once, if that has happened. */
  get lossAgeMs(): number | undefined {
    return this.#lossAtMs === undefined
      ? undefined
      : this.#components.clock.nowMs() - this.#lossAtMs;
  }

  /** The nodes that run as relays, this one included. None for a front that cannot reach them. */
  get relays(): readonly NodeId[] {
    if (this.#isBypassingRelays) return [];
    const own = this.#part.relay ? [this.#components.self.nodeId] : [];
    return [...this.#nodesAs("relays"), ...own].toSorted();
  }

  /** Whether this node is a relief node and a member, or is about to be one. */
  get isMember(): boolean {
    const { epoch } = this;
    return this.#part.relief && epoch !== undefined && membersOf(epoch).has(this.#self);
  }

  /** Why this node cannot take its roles, as sentences without the last full stop. */
  get problem(): string | undefined {
    const refused = this.#ownRoles.find((role) => !this.mayBe(role, this.#self));
    if (refused !== undefined) {
      const name = certificateNameOf(this.#self);
      return `it does not allow the certificate ${name}. Add it to spec.certificates.${refused}`;
    }
    if (this.#diskProblem !== undefined) return this.#diskProblem;
    if (this.consensus !== undefined) return this.#reliefProblem(this.consensus);
    if (this.epoch !== undefined) return undefined;
    if (this.#states().length > 0) return noRing(this.tier);
    return (
      this.#components.gossip.problem ??
      "no relief node of it has answered. Check its name, and that its nodes run. For sessions " +
        "of this machine alone, write `perPod: true` into its spec"
    );
  }

  /** Whether a node is this one, or is connected to it. */
  reaches(nodeId: NodeId): boolean {
    return nodeId === this.#self || this.#components.neighbourhood.channels.reaches(nodeId);
  }

  /** Whether the tier allows a node a role. While that is unknown, it is assumed. */
  mayBe(role: Role, nodeId: NodeId): boolean {
    // A member is known by its name, which a process with a service certificate does not keep.
    if (role === "relief" && isOfService(nodeId)) return false;
    return isAllowedBy(this.#policy?.certificates?.[role] ?? ["*"], nodeId);
  }

  /** Applies new settings and certificates. The roles and the zone must be the same as before. */
  configure({ part, spec }: RingOptions): void {
    this.#part = part;
    const { certificates } = part;
    if (certificates === undefined) return;
    this.#policy = create(TierPolicySchema, { spec, certificates });
    this.#publish(this.#published);
  }

  /** @param syncedEpoch The epoch in which this node's store has all of its records, or 0. */
  refresh(syncedEpoch: number): void {
    const wanted = this.#chooseSources();
    for (const [nodeId, { channel }] of this.#sources) {
      if (wanted.has(nodeId)) continue;
      channel.close();
      this.#receive(nodeId, undefined);
      this.#sources.delete(nodeId);
    }
    for (const nodeId of wanted) if (!this.#sources.has(nodeId)) this.#subscribe(nodeId);
    this.#want(this.#policy === undefined ? new Set() : wanted);
    if (syncedEpoch > 0) this.#hasLostStore = false;
    this.#pump?.handle({ type: "synced", epoch: syncedEpoch });
    if (this.#diskProblem !== undefined && this.consensus) this.#save(this.consensus.state);
  }

  /** Proposes a change that `consensus.refusalOf` has not refused. */
  propose(change: RingChange): void {
    this.#pump?.handle({ type: "change", change });
  }

  close(): void {
    this.#pump?.close();
    for (const { channel } of this.#sources.values()) channel.close();
    this.#components.served.serve(this.tier, undefined);
    this.#want(new Set());
  }

  get #self(): NodeId {
    return this.#components.self.nodeId;
  }

  get #ownRoles(): readonly Role[] {
    const { front, relief, relay } = this.#part;
    const roles = { fronts: front, relief, relays: relay };
    return allRoles.filter((role) => roles[role]);
  }

  #chooseSources(): ReadonlySet<NodeId> {
    if (this.#part.relief || this.#part.relay) return new Set(this.candidates);
    const relays = this.#nodesAs("relays");
    const nowMs = this.#components.clock.nowMs();
    // Without the policy it has dialled none yet.
    const isPatient = this.#policy === undefined || relays.length === 0;
    if (isPatient || relays.some((it) => this.reaches(it))) this.#relayedAtMs = nowMs;
    this.#isBypassingRelays = nowMs - this.#relayedAtMs > relayTimeoutMs;
    return new Set(isPatient || this.#isBypassingRelays ? [...relays, ...this.candidates] : relays);
  }

  /** Whether this node should have its records in an epoch. One that joins has none yet. */
  #storesIn(epoch: RingEpoch | undefined): boolean {
    return this.#part.relief && epoch?.members.some(({ nodeId }) => nodeId === this.#self) === true;
  }

  #reviewLosses(): void {
    const others = this.#states().filter(({ hasLostStore }) => hasLostStore).length;
    if (others + Number(this.#hasLostStore) < 2) return;
    if ((this.lossAgeMs ?? Infinity) > 60_000) {
      const message =
        "two members have lost power or their stores. Recent writes and sign-outs may be lost";
      this.#components.logger.error({ tier: this.tier }, message);
    }
    this.#lossAtMs = this.#components.clock.nowMs();
  }

  #serviceOf(role: Role): string {
    return `${role}/${this.tier}`;
  }

  #nodesAs(role: Role): readonly NodeId[] {
    const offering = this.#components.gossip.nodesWith(this.#serviceOf(role));
    return offering.filter((nodeId) => this.mayBe(role, nodeId));
  }

  #want(nodeIds: ReadonlySet<NodeId>): void {
    this.#components.neighbourhood.want(`${ringService}/${this.tier}`, nodeIds);
  }

  #states(): RingState[] {
    return [...this.#sources.values()].flatMap(({ state }) => state ?? []);
  }

  #reliefProblem(consensus: Consensus): string | undefined {
    const { epoch } = this;
    if (epoch === undefined) return noRing(this.tier);
    if (!this.isMember) {
      return `this node is not a member. To add it, run \`spillway ring add --tier ${this.tier} FILE ${this.#self}\` at a member`;
    }
    const missing = [...membersOf(epoch)].filter((it) => consensus.stateOf(it) === undefined);
    if (consensus.isConfirmed) return undefined;
    const needed = consensus.state.isVoter ? "a majority of its members" : "all of its members";
    const remedy = missing.length === 0 ? "" : `. Start ${missing.join(" and ")}`;
    return `this node serves once ${needed} have confirmed the epoch${remedy}`;
  }

  #subscribe(nodeId: NodeId): void {
    const { neighbourhood, timers, logger } = this.#components;
    const channel: ReconnectingChannel = new ReconnectingChannel(
      { nodeId, service: ringService, name: this.tier },
      {
        opened: () => undefined,
        message: (bytes) => {
          const state = decodeRingState(bytes);
          if (state === undefined) channel.refuse("its state of a ring is malformed");
          else this.#receive(nodeId, state);
        },
        lost: () => this.#receive(nodeId, undefined),
      },
      { channels: neighbourhood.channels, timers, logger },
    );
    this.#sources.set(nodeId, { channel, state: undefined });
  }

  #receive(from: NodeId, state: RingState | undefined): void {
    const source = this.#sources.get(from);
    if (source === undefined) return;
    source.state = state;
    if (this.#pump !== undefined) {
      const { acceptor, zone, syncedEpoch = 0 } = state ?? {};
      const told = acceptor && {
        ...acceptorStateOf(acceptor),
        zone: zone || undefined,
        syncedEpoch,
      };
      this.#pump.handle({ type: "peer", from, state: told });
      this.#reviewLosses();
      return;
    }
    if (this.#part.certificates === undefined) this.#policy = state?.policy ?? this.#policy;
    const epochs = this.#states().flatMap(
      (it) => (it.acceptor && acceptorStateOf(it.acceptor).epoch) ?? [],
    );
    const epoch = newestOf(this.epoch, epochs);
    if (epoch !== this.epoch) this.#publish({ ...this.#published, epoch });
  }

  /** A state that cannot be saved is not published, so nothing depends on it. */
  #save(state: NodeState): void {
    const acceptor = acceptorMessageOf(state);
    try {
      const isSaved = equals(AcceptorSchema, acceptor, acceptorMessageOf(this.#published));
      if (!isSaved) writeAcceptorFile(this.#file, acceptor);
    } catch (error) {
      this.#diskProblem = `${this.#file} cannot be written (${errorMessage(error)}). Check the disk`;
      return;
    }
    this.#diskProblem = undefined;
    this.#publish(state);
  }

  #publish(state: NodeState): void {
    const { epoch } = state;
    if (epoch !== undefined && epoch.number !== this.epoch?.number) {
      const [members, next] = [epoch.members, epoch.next].map((it) => it?.map((m) => m.nodeId));
      const fields = { tier: this.tier, epoch: epoch.number, members, next };
      this.#components.logger.info(fields, "the ring of a SessionTier has a new epoch");
    }
    // Every first member has voted for the first epoch. So one that has not, has forgotten it.
    const isNew = this.epoch === undefined && this.#published.promised === undefined;
    this.#hasLostStore ||= isNew && this.#storesIn(epoch);
    this.#published = state;
    for (const [channel, nodeId] of this.#subscribers) this.#sendTo(channel, nodeId);
  }

  #sendTo(channel: ChannelId, nodeId: NodeId): void {
    const { zone, syncedEpoch } = this.#published;
    const isAllowed = allRoles.some((role) => this.mayBe(role, nodeId));
    const acceptor = isAllowed ? acceptorMessageOf(this.#published) : undefined;
    const state = create(RingStateSchema, {
      acceptor,
      zone,
      syncedEpoch,
      policy: this.#policy,
      hasLostStore: this.#hasLostStore,
    });
    this.#components.neighbourhood.channels.send(channel, () => toBinary(RingStateSchema, state));
  }
}

const allRoles: readonly Role[] = ["fronts", "relief", "relays"];

function noRing(tier: string): string {
  return (
    `it has no ring yet. Run \`spillway ring init --tier ${tier} FILE NAME…\` once at a relief node, with the ` +
    "names of three or more. In a program, pass those to `startRing` as `bootstrap`"
  );
}

/** A node changes to another ring only if none of its sources has the old one any more. */
function newestOf(
  known: RingEpoch | undefined,
  reported: readonly RingEpoch[],
): RingEpoch | undefined {
  const same = reported.filter(({ ringId }) => ringId === known?.ringId);
  if (known === undefined || same.length === 0) return reported[0] ?? known;
  return same.reduce((newest, it) => (it.number > newest.number ? it : newest), known);
}
