import type { NodeId } from "../../../runtime/pure/ports.ts";
import type { Neighbourhood } from "../../peers/neighbourhood.ts";
import { NamedChannels } from "../../peers/named-channels.ts";
import { catchUp } from "../host/erasure.ts";
import type { Demands } from "../host/demands.ts";
import type { HostComponents } from "../host/host-components.ts";
import type { DemandHost } from "../host/demand-host.ts";
import type { AddOptions } from "../core/add-options.ts";
import { type AnnouncedQueue, isExclusive, needsSingleQueue } from "../replication/index.ts";
import { passOn, repeatResumes } from "./all-queues.ts";
import { PassedState } from "./passed-state.ts";
import { QueueResponder } from "./queue-responder.ts";
import { replicationService } from "../host/pod-channels.ts";
import { QueueCalls } from "./queue-calls.ts";
import { type OtherQueue, QueueClient, queuesService } from "./queue-client.ts";

/** Another pod of a Demand. */
export interface OtherPod extends AnnouncedQueue {
  readonly incarnation?: number | undefined;
}

export interface QueuePeersComponents
  extends Pick<HostComponents, "self" | "clock" | "wallClock" | "timers" | "logger"> {
  readonly neighbourhood: Pick<Neighbourhood, "channels" | "want">;
  /** The other pods that have a queue of each Demand, by its name. */
  readonly queues: () => ReadonlyMap<string, readonly OtherPod[]>;
  /** How long discovery needs after the start to find the other own queues. @default no time */
  readonly discoveryMs?: number | undefined;
}

/** A client that has been idle for this long is closed. */
const idleTimeoutMs = 30_000;

/**
 * How long a pod may keep its channels after it has left the Demand. A pod that was deleted by
 * force still runs for a while, and its backup must get these last changes.
 */
const leaveGraceMs = 30_000;

/**
 * Connects this pod's queues with the queues that other pods have for the same Demands. It owns the
 * clients for those pods, and serves their channels.
 */
export class QueuePeers {
  readonly calls: QueueCalls;
  readonly #demands: Demands;
  readonly #components: QueuePeersComponents;
  readonly #served: NamedChannels;
  readonly #servedToPods: NamedChannels;
  readonly #clients = new Map<
    string,
    { readonly queue: OtherQueue; readonly client: QueueClient }
  >();
  /**
   * Pods that left the Demand with an open channel, each with a function that cancels its timer.
   */
  readonly #leaving = new Map<OtherQueue, () => void>();
  /** The other pods of each Demand, as of the last `refresh`. */
  #queues: ReadonlyMap<string, readonly OtherPod[]> = new Map();
  /** The pods whose channels are served. */
  readonly #pods = new Map<string, readonly OtherPod[]>();
  #cancelSweep: (() => void) | undefined;
  /** Resolves, and is removed, when `discoveryMs` has passed. */
  #discovery: PromiseWithResolvers<void> | undefined;
  #cancelDiscovery: (() => void) | undefined;
  /** One for each own queue. */
  readonly #states = new Map<DemandHost, PassedState>();

  constructor(demands: Demands, components: QueuePeersComponents) {
    this.#demands = demands;
    this.#components = components;
    this.#served = new NamedChannels(components.neighbourhood.channels, queuesService);
    this.#servedToPods = new NamedChannels(components.neighbourhood.channels, replicationService);
    const clientFor = (queue: OtherQueue): QueueClient => this.#clientFor(queue);
    const discoveryFor = (host: DemandHost) => this.discoveryFor(host);
    this.calls = new QueueCalls(demands, { ...components, clientFor, discoveryFor });
    const { discoveryMs, timers } = components;
    if (discoveryMs === undefined) return;
    this.#discovery = Promise.withResolvers();
    // The first configuration follows at once, and may block for seconds while it restores queues.
    this.#cancelDiscovery = timers.after(0, () => {
      this.#cancelDiscovery = timers.after(discoveryMs, () => {
        this.#endDiscovery();
        this.refresh();
      });
    });
  }

  /**
   * A program that has just started would otherwise get what it is refused a moment later, or erase
   * a tenant only in its own empty queue. Adds also wait for the state of the older queues. Plain
   * ones without a tenant do not wait, unless they would overtake one.
   * @param add its options. Absent for any other call.
   * @returns undefined if the call need not wait for discovery.
   */
  discoveryFor(host: DemandHost, add?: AddOptions): Promise<void> | undefined {
    if (this.#components.discoveryMs === undefined || host.store.isShared) return undefined;
    if (add === undefined) return this.#discovery?.promise;
    const needsOthers = this.#discovery && (isExclusive(host.options) || needsSingleQueue(add));
    return this.#stateOf(host)?.hold(Boolean(add.tenant || needsOthers));
  }

  /** Call it when a queue of this pod or of another pod has appeared or disappeared. */
  refresh(): void {
    const queues = this.#components.queues();
    this.#queues = queues;
    for (const [host, state] of this.#states) {
      if (this.#demands.hosts.get(host.name) === host) continue;
      state.close();
      this.#states.delete(host);
    }
    for (const name of this.#pods.keys()) {
      if (queues.has(name) || this.#isRetained(name)) continue;
      this.#pods.delete(name);
      this.#served.serve(name, undefined);
      this.#servedToPods.serve(name, undefined);
    }
    for (const [name, pods] of queues) {
      this.#followOwnQueues(name, pods);
      if (isSamePods(this.#pods.get(name), pods)) continue;
      this.#noteLeaving(name, pods);
      this.#pods.set(name, pods);
      this.#serve(name);
    }
  }

  /** Ends the calls that wait for an earlier primary, so that they go to the new one. */
  primaryChanged(demand: string): void {
    for (const [key, { client, queue }] of this.#clients) {
      if (queue.demand !== demand) continue;
      client.close();
      this.#clients.delete(key);
    }
    this.#updateWanted();
  }

  #endDiscovery(): void {
    this.#cancelDiscovery?.();
    this.#discovery?.resolve();
    this.#discovery = undefined;
  }

  #followOwnQueues(demand: string, others: readonly OtherPod[]): void {
    const host = this.#demands.hosts.get(demand);
    if (host === undefined || this.#discovery !== undefined) return;
    host.ownStore?.setOthers(others);
    this.#stateOf(host)?.refresh();
  }

  #stateOf(host: DemandHost): PassedState | undefined {
    const known = this.#states.get(host);
    if (known !== undefined || host.ownStore === undefined) return known;
    const { self, timers, clock } = this.#components;
    const state = new PassedState({
      own: { nodeId: self.nodeId, sinceEpochMs: host.ownStore.sinceEpochMs },
      timers,
      others: () => this.#queues.get(host.name) ?? [],
      passOn: (to) => this.#passOn(host, to),
    });
    this.#states.set(host, state);
    if (host.ownStore.pod.isBehind) void state.hold(true)?.then(() => catchUp(host, clock.nowMs()));
    return state;
  }

  async #passOn(host: DemandHost, to: NodeId): Promise<boolean> {
    const { self, clock, wallClock, logger } = this.#components;
    const tombstones = () => host.queue.tombstones(clock.nowMs());
    const at = this.calls.at(host);
    const isDone = await passOn({ from: self.nodeId, to }, tombstones, at, wallClock);
    if (!isDone && host.ownStore?.queues?.has(to) === true) {
      const message = "another node has not got this queue's tombstones, pauses and settings";
      logger.warn({ demand: host.name, peer: to }, message);
    }
    return isDone;
  }

  /** Erasures come first, because a resume would remove their tombstones. */
  async #catchUp(host: DemandHost): Promise<void> {
    const { self, clock } = this.#components;
    await catchUp(host, clock.nowMs());
    await this.#stateOf(host)?.repeatUntilDone(async () => {
      const from = host.ownStore?.witness;
      return from === undefined || repeatResumes({ from, to: self.nodeId }, this.calls.at(host));
    });
  }

  #noteLeaving(demand: string, staying: readonly OtherPod[]): void {
    const connected = new Set<NodeId>();
    const term = this.#demands.hosts.get(demand)?.term;
    for (const member of [term?.primary, term?.backup]) if (member) connected.add(member.nodeId);
    for (const { nodeId } of staying) connected.delete(nodeId);
    for (const { nodeId } of this.#pods.get(demand) ?? []) {
      if (!connected.has(nodeId)) continue;
      const queue = { demand, nodeId };
      const cancel = this.#components.timers.after(leaveGraceMs, () => {
        this.#leaving.delete(queue);
        if (!this.#isRetained(demand)) this.#serve(demand);
      });
      this.#leaving.set(queue, cancel);
    }
  }

  /** The pods of a shared queue stay connected for as long as a removed Demand is retained. */
  #isRetained(demand: string): boolean {
    const host = this.#demands.hosts.get(demand);
    return host?.store.isShared === true && host.removedUntilMs !== Infinity;
  }

  #serve(name: string): void {
    const pods = this.#pods.get(name);
    if (pods === undefined) return;
    const leaving = [...this.#leaving.keys()].filter(({ demand }) => demand === name);
    const others = new Set([...pods, ...leaving].map(({ nodeId }) => nodeId));
    this.#served.serve(name, {
      from: new Set([...others, this.#components.self.nodeId]),
      accept: () =>
        new QueueResponder(name, this.#demands, {
          ...this.#components,
          channels: this.#components.neighbourhood.channels,
          takes: (host, message) => {
            const isTaken = this.#stateOf(host)?.receive(message) === true;
            if (!isTaken || !message.isLast) return isTaken;
            this.refresh();
            // Discovery may have ended before this queue has heard of the sender.
            if (host.ownStore?.isRestored) void this.#catchUp(host);
            return true;
          },
        }),
    });
    if (this.#demands.hosts.get(name)?.store.isShared !== true) return;
    this.#servedToPods.serve(name, {
      from: others,
      accept: (id, peer) => {
        const close = (): void => this.#servedToPods.close(id);
        return this.#demands.hosts.get(name)?.podChannels.accept(peer, { id, close });
      },
    });
  }

  close(): void {
    this.#endDiscovery();
    for (const state of this.#states.values()) state.close();
    this.#cancelSweep?.();
    for (const cancel of this.#leaving.values()) cancel();
    for (const { client } of this.#clients.values()) client.close();
    this.#clients.clear();
  }

  #clientFor(queue: OtherQueue): QueueClient {
    const key = `${queue.nodeId}/${queue.demand}`;
    const known = this.#clients.get(key)?.client;
    if (known !== undefined) return known;
    const { neighbourhood, ...components } = this.#components;
    const client = new QueueClient(queue, { ...components, channels: neighbourhood.channels });
    this.#clients.set(key, { queue, client });
    this.#updateWanted();
    this.#scheduleSweep();
    return client;
  }

  #updateWanted(): void {
    const nodeIds = new Set([...this.#clients.values()].map(({ queue }) => queue.nodeId));
    this.#components.neighbourhood.want(queuesService, nodeIds);
  }

  #scheduleSweep(): void {
    this.#cancelSweep ??= this.#components.timers.after(idleTimeoutMs, () => {
      this.#cancelSweep = undefined;
      const untilMs = this.#components.clock.nowMs() - idleTimeoutMs;
      for (const [key, { client }] of this.#clients) {
        if (client.idleSinceMs > untilMs) continue;
        client.close();
        this.#clients.delete(key);
      }
      this.#updateWanted();
      if (this.#clients.size > 0) this.#scheduleSweep();
    });
  }
}

function isSamePods(before: readonly OtherPod[] | undefined, now: readonly OtherPod[]): boolean {
  const incarnations = new Map(before?.map(({ nodeId, incarnation }) => [nodeId, incarnation]));
  return (
    before !== undefined &&
    incarnations.size === now.length &&
    now.every((it) => incarnations.has(it.nodeId) && incarnations.get(it.nodeId) === it.incarnation)
  );
}
