/**
 * Runs a `ReliefEngine` with real channels, time and files.
 *
 * The engine gets all inputs of a tick of the event loop as one batch. Then the file commits, and
 * only then are the batch's messages sent: no vote or acknowledgement leaves before it is stored.
 * If the engine or the file fails, the engine's state can no longer be trusted, and the host stops
 * as if its process had been killed.
 */
import type { Clock, NodeId, Random } from "../../../runtime/pure/ports.ts";
import type { WallClock } from "../../../runtime/index.ts";
import { BatchPump } from "../../../runtime/engine/batch-pump.ts";
import type { ChannelId, ChannelHandler, Channels } from "../../peers/channels.ts";
import type { ReconnectingChannelComponents, NamedChannels } from "../../peers/named-channels.ts";
import { type Epoch, membersOf, type OwnerState, ringOf } from "../ring/index.ts";
import { type Entry, partitionCount, partitionOf } from "../store/records/index.ts";
import { MemberChannels } from "../membership/member-channels.ts";
import { AgreedClock } from "../store/agreed-clock.ts";
import { recordLayouts } from "../store/record-bytes.ts";
import type { RecordFile } from "../store/record-file.ts";
import type { OpenStore, StoreStatus } from "../store/relief-store.ts";
import { lifetimeOf } from "../../../runtime/pure/session-lifetime.ts";
import type { ServerEffect } from "../protocol/backend.ts";
import type { KeyEvent, ReliefMessage } from "../protocol/messages.ts";
import type { PrimarySettings } from "../protocol/primary.ts";
import {
  type PeerMessage,
  type ReliefEffect,
  ReliefEngine,
  type ReliefStats,
  type ReliefInput,
} from "../protocol/relief-engine.ts";
import { SessionKeys, toLatin1 } from "../keys/session-keys.ts";
import type { PrimaryListener } from "../service/session-values.ts";
import { tagAt } from "../protocol/value-paths.ts";
import { maxSharedValueBytes, parseHex64 } from "../table/index.ts";
import { memberAt, reliefNodesOf, type SharedTierResource } from "../service/tier-resource.ts";
import {
  decodeFrontMessages,
  encodeReliefMessages,
  estimateReliefBytes,
} from "../wire/channel-codec.ts";
import { EventListeners } from "../service/event-listeners.ts";
import { Outbox } from "../wire/outbox.ts";
import type { Pong } from "../wire/peer-codec.ts";
import { Scanner } from "./scanner.ts";
import { blocksQuorum, DiskWatch } from "./disk-watch.ts";
import { LayoutNegotiation } from "./layout-negotiation.ts";
import { ExternalStore } from "./external-store.ts";
import { type PeerChannel, PeerChannels } from "./peer-channels.ts";
import { relayDrainMs } from "./relays.ts";

/** One run of a relief pod's engine. */
export interface ReliefHostOptions {
  readonly tier: SharedTierResource;
  /** The member's name in the ring. */
  readonly self: NodeId;
  /** The node id of this pod. */
  readonly pod: string;
  readonly file: RecordFile<OwnerState>;
  /** Called once. The host has closed its channels by then, but not the file. */
  readonly onFailure: (error: unknown) => void;
}

/** The dependencies of a host. */
export interface ReliefHostComponents extends ReconnectingChannelComponents {
  readonly channels: ReconnectingChannelComponents["channels"] & Pick<Channels, "flush">;
  readonly clock: Clock;
  readonly random: Random;
  /** The local wall clock, not the agreed one. */
  readonly wallClock: WallClock;
  /** Opens the external store. Without one, the relief pods store the records. */
  readonly openStore: OpenStore;
  /** Gets the events of the sessions whose primary this pod is. */
  readonly onEvent?: PrimaryListener | undefined;
  /** The channels that relief pods, fronts and relays open. */
  readonly served: Readonly<Record<"peers" | "fronts" | "relayed", NamedChannels>>;
}

type Input = ReliefInput & { readonly replyChannel?: PeerChannel };

const partitions = Array.from({ length: partitionCount }, (_, partition) => partition);

/** So that two stores that are created in the same millisecond have different generations. */
const generationsPerMs = 1_024;
/** About 30 MB. */
const maxHeldKeys = 200_000;
/** The values of the calls at the backend. More would not be written within a second. */
const inFlightBytes = 4 * 1_048_576;
/** The calls that start before other messages get their turn: about 5 ms of CPU time. */
const sliceCalls = 32;
/** A batch's messages wait for its commit, so a long batch would leave the other pods idle. */
const maxInputs = 256;
/** The period of the sweep for expired records, and of the check for drained relays. */
const periodMs = 1_000;
/** The period of checkpoints. A power cut loses this much, and what the disk takes for a flush. */
const checkpointMs = 1_000;
/**
 * Each sweep scans `count` records. While it finds expired ones, the next follows after `soonMs`,
 * and while it may find some, after `passMs`.
 */
const sweep = { count: 500, soonMs: 25, passMs: 500 } as const;

/** The running engine of one tier. */
export class ReliefHost {
  readonly #options: ReliefHostOptions;
  readonly #components: ReliefHostComponents;
  readonly #engine: ReliefEngine;
  readonly #pump: BatchPump<Input, never>;
  readonly #memberChannels: MemberChannels;
  readonly #peers: PeerChannels;
  readonly #toFronts: Outbox<ChannelId, ReliefMessage>;
  readonly #scanner: Scanner;
  readonly #agreedClock: AgreedClock;
  readonly #server: ExternalStore | undefined;
  #serverProblem: string | undefined = "its server could not be reached yet";
  /** The last pong of each member that is connected. */
  readonly #pongs = new Map<NodeId, Pong>();
  readonly #disks: DiskWatch;
  readonly #layouts = new LayoutNegotiation(recordLayouts);
  readonly #cancelTimers = new Map<string, () => void>();
  readonly #listeners: EventListeners;
  /** The events of the current batch. */
  readonly #events: KeyEvent[] = [];
  /** The relays, with the time at which each stops counting. Infinity: it is listed. */
  readonly #relays = new Map<NodeId, number>();
  #connectedEpoch: Epoch | undefined;
  #onStopped: (() => void) | undefined;
  #closingServer: Promise<void> | undefined;
  #isClosed = false;

  constructor(options: ReliefHostOptions, components: ReliefHostComponents) {
    const { tier, self, pod, file } = options;
    const { clock, channels, wallClock, random } = components;
    this.#options = options;
    this.#components = components;
    this.#listeners = listenersOf(tier.name, components);
    this.#agreedClock = new AgreedClock(wallClock, clock);
    this.#server = this.#openServer();
    this.#disks = this.#newDiskWatch();
    this.#engine = new ReliefEngine(
      {
        self,
        pod,
        partitions,
        maxHeldKeys,
        sliceCalls,
        ...settingsOf(tier, file),
        epoch: tier.participants.epoch,
        store: file,
        terms: file.terms,
        state: file.state,
        newGeneration: Math.floor((wallClock.nowEpochMs() + random.next()) * generationsPerMs),
        hasServer: this.#server !== undefined,
        epochMsOf: () => (this.#server?.clock ?? this.#agreedClock).nowEpochMs(),
        knowsTime: () => this.#server?.clock !== undefined || this.#knowsTime,
        isFullFor: (key, moreBytes) => this.#isFullFor(key, moreBytes),
        disks: this.#disks,
      },
      clock.nowMs(),
    );
    this.#memberChannels = new MemberChannels(channels, tier.participants.nodes);
    this.#peers = new PeerChannels(
      tier.name,
      {
        onMessage: (from, message, replyChannel) =>
          this.#pump.later({ type: "peer", from, message, replyChannel }),
        onPong: (from, pong) => this.#onPong(from, pong),
        ownState: () => this.#ownState(),
        onLost: (member) => this.#onLost(member),
        layout: () => this.#layouts.layout,
      },
      { ...components, channels: this.#memberChannels },
    );
    this.#toFronts = new Outbox({
      estimateSize: estimateReliefBytes,
      encode: encodeReliefMessages,
      send: (channel, encode) => channels.send(channel, encode),
    });
    this.#pump = this.#newPump();
    this.#scanner = this.#newScanner();
    this.#repeat("checkpoint", () => {
      this.#observeSelf();
      file.checkpoint();
      return checkpointMs;
    });
    // The first sweep runs before any digest is sent, so that no expired records are copied.
    this.#repeat("sweep", () => this.#sweep());
    this.configure(tier);
  }

  /** Whether the pod counts for the majorities of the partitions that it owns now. */
  get isVoting(): boolean {
    return this.#engine.isVoting(this.#components.clock.nowMs());
  }

  /** Whether an external store has the records. */
  get hasServer(): boolean {
    return this.#server !== undefined;
  }

  /** Why the tier's external server cannot be used, as one clause. */
  get serverProblem(): string | undefined {
    return this.#server && this.#serverProblem;
  }

  /** The policy by which the tier's external server may evict keys. */
  get evictionPolicy(): string | undefined {
    return this.#server?.evictionPolicy;
  }

  /** What is wrong with this pod's disk, as one clause. */
  get diskProblem(): string | undefined {
    return this.#disks.problem;
  }

  /** Why the members cannot read each other's records. */
  get layoutProblem(): string | undefined {
    return this.#layouts.problem;
  }

  /** Why the external server's records are refused, if one was of another release lately. */
  get unknownFormat(): string | undefined {
    return this.#server?.unknownFormat;
  }

  /** When this pod found that acknowledged writes may be lost, on the monotonic clock. */
  get lossAtMs(): number | undefined {
    return this.hasServer ? undefined : this.#engine.owner.lossAtMs;
  }

  /** Whether another pod has taken this one's place for good. */
  get isReplaced(): boolean {
    return this.#engine.isReplaced;
  }

  /**
   * The epoch in which this pod has all of its records and no others. Undefined if there is none
   * yet.
   */
  get syncedEpoch(): number | undefined {
    const engine = this.#engine;
    const isInSync = engine.isReady(this.#components.clock.nowMs()) && !engine.owner.hasDisowned;
    return isInSync && this.serverProblem === undefined ? engine.epoch.number : undefined;
  }

  get stats(): ReliefStats {
    return this.#engine.stats(this.#components.clock.nowMs());
  }

  configure(tier: SharedTierResource): void {
    const { name, participants } = tier;
    const { served } = this.#components;
    this.#memberChannels.configure(participants.nodes);
    const { file } = this.#options;
    file.slotBytes = tier.settings.table.entrySizeBytes;
    file.maxValueBytes = maxSharedValueBytes(file.slotBytes);
    this.#pump.handle({ type: "settings", settings: settingsOf(tier, file) });
    this.#pump.handle({ type: "epoch", epoch: participants.epoch });
    if (this.#isClosed) return;
    served.peers.serve(name, {
      from: reliefNodesOf(participants),
      accept: (replyChannel, { nodeId }) =>
        this.#peers.accept(replyChannel, memberAt(nodeId, participants)),
    });
    served.fronts.serve(name, {
      from: participants.fronts,
      accept: (channel) => this.#acceptFront(channel, false),
    });
    this.#cancelTimers.get("relays")?.();
    this.#repeat("relays", () => this.#serveRelays(tier));
  }

  /** Hands all partitions over. Resolves when nobody depends on this pod as a primary any more. */
  stop(): Promise<void> {
    if (this.#isClosed) return Promise.resolve();
    const { promise, resolve } = Promise.withResolvers<void>();
    const earlier = this.#onStopped;
    this.#onStopped = () => {
      earlier?.();
      resolve();
    };
    this.#pump.handle({ type: "stop" });
    return promise;
  }

  /** Stops at once, and leaves the file open. Resolves when the external store is closed. */
  async close(): Promise<void> {
    if (this.#isClosed) return this.#closingServer;
    this.#isClosed = true;
    this.#pump.close();
    this.#scanner.close();
    for (const cancel of this.#cancelTimers.values()) cancel();
    this.#peers.close();
    this.#closingServer = this.#server?.close();
    for (const served of Object.values(this.#components.served))
      served.serve(this.#options.tier.name, undefined);
    this.#onStopped?.();
    return this.#closingServer;
  }

  #openServer(): ExternalStore | undefined {
    const { name: tier, participants } = this.#options.tier;
    const store = this.#components.openStore(tier);
    const onStatus = ({ runId, problem }: StoreStatus): void => {
      this.#serverProblem = problem ?? (runId === undefined ? "its store is unusable" : undefined);
      this.#pump.later({ type: "server", runId });
    };
    const options = { tier, hashSeed: participants.hashSeed, onStatus };
    return store && new ExternalStore(store, options, this.#components);
  }

  #newDiskWatch(): DiskWatch {
    const { self, file } = this.#options;
    const { clock } = this.#components;
    const ownersOf = (key: string) => ringOf(this.#engine.epoch).ownersOf(partitionOf(key)).current;
    return new DiskWatch({ self, file, clock, ownersOf, members: this.#pongs });
  }

  #newScanner(): Scanner {
    const { self, file, tier } = this.#options;
    const { clock, timers, logger } = this.#components;
    const keys = new SessionKeys(parseHex64(tier.participants.hashSeed));
    return new Scanner({
      self,
      clock,
      timers,
      tier: { keys, tagPaths: tier.settings.redis?.tags ?? [] },
      store: file,
      owner: this.#engine.owner,
      epochMs: () => (this.#knowsTime ? this.#agreedClock.nowEpochMs() : undefined),
      onError: (error) => logger.error({ err: error, tier: tier.name }, "cannot scan the records"),
    });
  }

  #newPump(): BatchPump<Input, never> {
    const { clock, timers, channels } = this.#components;
    const engine = this.#engine;
    return new BatchPump<Input, never>(
      {
        nextDeadlineMs: () => engine.nextDeadlineMs(),
        begin: (nowMs) => {
          if (nowMs >= engine.nextDeadlineMs()) this.#queue(engine.advance(nowMs), undefined);
        },
        take: (input, nowMs) => {
          if (this.#isClosed || (input.type === "peer" && !this.#fits(input.message))) return;
          this.#queue(engine.handle(input, nowMs), input.replyChannel);
        },
        finish: () => this.#finishBatch(),
      },
      {
        clock,
        timers,
        maxInputs,
        afterTick: queueMicrotask,
        perform: () => undefined,
        onWaiting: () => undefined,
        flush: () => channels.flush(),
        onFailure: (error) => this.#fail(error),
      },
    );
  }

  #queue(effects: readonly ReliefEffect[], requestChannel: PeerChannel | undefined): void {
    for (const effect of effects) {
      if (effect.type === "peer") this.#peers.send(effect.to, effect.message, requestChannel);
      else if (effect.type === "send") this.#toFronts.add(effect.channel, effect.message);
      else if (effect.type === "close") this.#closeChannel(effect.channel);
      else if (effect.type === "event") this.#events.push(effect);
      else if (effect.type === "yield") this.#pump.later({ type: "resume" });
      else if (effect.type === "scan") {
        const { caller, request } = effect;
        this.#scanner.add(request, (result) =>
          this.#pump.later({ type: "scanned", caller, result }),
        );
      } else this.#sendToServer(effect);
    }
  }

  #closeChannel(channel: ChannelId): void {
    const { served, logger } = this.#components;
    const tier = this.#options.tier.name;
    logger.info({ tier }, "a front has not confirmed an invalidation, so its channel is closed");
    served.fronts.close(channel);
    served.relayed.close(channel);
  }

  #sendToServer({ id, request }: ServerEffect): void {
    void this.#server
      ?.request(request, this.#layouts.layout)
      .then((response) => this.#pump.later({ type: "serverResponse", id, response }));
  }

  #finishBatch(): readonly never[] {
    if (this.#isClosed) return [];
    const { epoch } = this.#engine;
    // A new member must count before this batch's records are written.
    if (epoch !== this.#connectedEpoch) this.#layouts.setMembers(membersOf(epoch));
    this.#options.file.layout = this.#layouts.layout;
    this.#options.file.commit();
    this.#peers.flush();
    this.#toFronts.flush();
    for (const event of this.#events.splice(0)) this.#listeners.emit(event);
    // The engine may hear of an epoch from another pod.
    if (epoch !== this.#connectedEpoch) this.#connectMembers(epoch);
    if (this.#engine.isStopped) this.#onStopped?.();
    return [];
  }

  #fail(error: unknown): void {
    if (this.#isClosed) return;
    void this.close();
    this.#options.onFailure(error);
  }

  /** Admits the relays, and those that were removed lately and drain. Returns the pause in ms. */
  #serveRelays({ name, participants }: SharedTierResource): number {
    const { clock, served } = this.#components;
    const nowMs = clock.nowMs();
    for (const [relay, untilMs] of this.#relays) {
      if (untilMs <= nowMs) this.#relays.delete(relay);
      else this.#relays.set(relay, Math.min(untilMs, nowMs + relayDrainMs));
    }
    for (const relay of participants.relays) this.#relays.set(relay, Infinity);
    served.relayed.serve(name, {
      from: this.#relays,
      arguments: participants.fronts,
      accept: (channel) => this.#acceptFront(channel, true),
    });
    return this.#relays.size > participants.relays.length ? periodMs : Infinity;
  }

  #acceptFront(channel: ChannelId, isRelayed: boolean): ChannelHandler {
    const { channels, served, logger } = this.#components;
    const malformed = "a message of a front is malformed";
    this.#pump.later({ type: "opened", channel });
    return {
      onMessage: (_channel, bytes) => {
        // The engine gets the messages after this call, when `bytes` is no longer valid.
        const messages = decodeFrontMessages(Buffer.from(bytes));
        if (messages === undefined && isRelayed) {
          // The relay's connection stays, because other fronts share it.
          logger.warn({ tier: this.#options.tier.name }, malformed);
          served.relayed.close(channel);
          this.#pump.later({ type: "closed", channel });
        } else if (messages === undefined) channels.refuse(channel, malformed);
        for (const message of messages ?? []) this.#pump.later({ type: "front", channel, message });
      },
      onLost: () => this.#pump.later({ type: "closed", channel }),
    };
  }

  #connectMembers(epoch: Epoch): void {
    this.#connectedEpoch = epoch;
    const others = new Set(membersOf(epoch));
    others.delete(this.#options.self);
    this.#peers.setMembers(others);
    for (const member of this.#pongs.keys()) {
      if (!membersOf(epoch).has(member)) this.#pongs.delete(member);
    }
  }

  get #knowsTime(): boolean {
    return this.#agreedClock.hasQuorum(this.#engine.epoch.members);
  }

  #ownState(): Omit<Pong, "type" | "sentAtMs"> {
    const epochMs = this.#components.wallClock.nowEpochMs();
    const { growthBytes } = this.#options.file;
    return { epochMs, growthBytes, ad: this.#layouts.ad, ...this.#disks.state };
  }

  #observeSelf(): void {
    const sentAtMs = this.#components.clock.nowMs();
    this.#onPong(this.#options.self, { type: "pong", sentAtMs, ...this.#ownState() });
    this.#agreedClock.retainOnly(membersOf(this.#engine.epoch));
  }

  #onPong(from: NodeId, pong: Pong): void {
    const atMs = this.#components.clock.nowMs();
    this.#pongs.set(from, pong);
    this.#layouts.observe(from, pong.ad);
    this.#agreedClock.observe(from, pong.epochMs, (atMs - pong.sentAtMs) / 2);
  }

  #onLost(member: NodeId): void {
    this.#pongs.delete(member);
    this.#layouts.observe(member, undefined);
  }

  /** A write needs space in this pod's store, and in those of a majority. */
  #isFullFor(key: string, moreBytes: number): boolean {
    if (this.#options.file.growthBytes < moreBytes) return true;
    const owners = ringOf(this.#engine.epoch).ownersOf(partitionOf(key)).current;
    return blocksQuorum(owners, this.#pongs, ({ growthBytes }) => growthBytes < moreBytes);
  }

  /**
   * A message whose records do not fit, or would wait for the disk, is dropped, so that nothing is
   * acknowledged without being stored.
   */
  #fits(message: PeerMessage): boolean {
    const { file } = this.#options;
    const fit = (all: readonly Entry[]): boolean =>
      all.length === 0 || (file.hasSpaceFor(all) && file.keepsUpWith(all, true));
    if (message.type === "request" && message.request.type === "write") {
      return fit([message.request.entry]);
    }
    if (message.type !== "response" || message.response.type !== "copied") return true;
    return fit(message.response.entries);
  }

  /** Deletes expired records, and those that other pods own now. Returns the pause in ms. */
  #sweep(): number {
    const { file, tier } = this.#options;
    const { owner } = this.#engine;
    try {
      // With a wrong clock, live records could be deleted as expired.
      const count = this.#knowsTime ? sweep.count : 0;
      const nowEpochMs = this.#agreedClock.nowEpochMs();
      const expired = file.purgeExpired(count, nowEpochMs, owner.repairedBeforeMs);
      owner.purgeDisowned(sweep.count);
      if (expired > 0 || owner.hasDisowned) return sweep.soonMs;
      return file.mayHaveExpired(nowEpochMs) ? sweep.passMs : periodMs;
    } catch (error) {
      this.#components.logger.error({ err: error, tier: tier.name }, "cannot delete old records");
      return periodMs;
    }
  }

  /** Runs a task now, and again after each pause that it returns, until that is Infinity. */
  #repeat(name: string, task: () => number): void {
    const pauseMs = task();
    if (pauseMs === Infinity) return;
    const cancel = this.#components.timers.after(pauseMs, () => this.#repeat(name, task));
    this.#cancelTimers.set(name, cancel);
  }
}

function listenersOf(tier: string, { onEvent, logger }: ReliefHostComponents): EventListeners {
  const listeners = new EventListeners(tier, logger);
  if (onEvent === undefined) return listeners;
  listeners.add((it) => (it.kind === "missed" ? undefined : onEvent(tier, it.kind, it.handle)));
  return listeners;
}

function settingsOf(tier: SharedTierResource, file: RecordFile<OwnerState>): PrimarySettings {
  const slotBytes = tier.settings.table.entrySizeBytes;
  const maxInFlight = Math.ceil(inFlightBytes / slotBytes);
  return {
    lifetime: lifetimeOf(tier.settings),
    redis: redisOf(tier),
    slotBytes,
    // The limit shrinks while the file fills.
    get maxInFlight() {
      return Math.min(maxInFlight, file.maxWritesInFlight);
    },
  };
}

function redisOf({ settings, participants }: SharedTierResource): PrimarySettings["redis"] {
  const paths = settings.redis?.tags;
  if (paths === undefined) return undefined;
  const keys = new SessionKeys(parseHex64(participants.hashSeed));
  return {
    tagsOf: (stored) =>
      paths.flatMap((path) => tagAt(stored, path) ?? []).map((tag) => toLatin1(keys.forTag(tag))),
  };
}
