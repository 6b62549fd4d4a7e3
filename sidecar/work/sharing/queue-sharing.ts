import type { NodeId } from "../../../runtime/pure/ports.ts";
import type { ChannelId, ChannelHandler, ChannelPeer } from "../../peers/channels.ts";
import type { Neighbourhood } from "../../peers/neighbourhood.ts";
import { NamedChannels } from "../../peers/named-channels.ts";
import type { Demands } from "../demands.ts";
import type { HandOverResponse, HandOverRequest, KnownPods, OtherPod } from "../engine/index.ts";
import type { HostComponents } from "../host-components.ts";
import { QueueResponder } from "./queue-responder.ts";
import { encodeResponse, type QueueResponse } from "../messages/queue-messages.ts";
import { AllQueues } from "./all-queues.ts";
import { ItemsByTicket } from "./items-by-ticket.ts";
import { replicationService } from "./pod-channels.ts";
import { PrimaryCalls } from "./primary-calls.ts";
import { discoveryDelayMs, type OtherQueue, QueueDirectory } from "./queue-directory.ts";
import { type CallResult, QueueClient, queuesService } from "./queue-client.ts";

export interface QueueSharingComponents
  extends Pick<HostComponents, "self" | "clock" | "wallClock" | "timers" | "logger" | "memory"> {
  readonly neighbourhood: Pick<Neighbourhood, "channels" | "want">;
  /** The other pods that have a queue of each Demand, by its name. */
  readonly queues: () => ReadonlyMap<string, readonly OtherPod[]>;
}

/** A client that has been idle for this long is closed. */
const idleTimeoutMs = 30_000;

/**
 * How long a pod may keep its channels after it has left the Demand. A pod that was deleted by
 * force still runs for a while, and its backup must get these last changes.
 */
const leaveGraceMs = 30_000;

const ending: QueueResponse = { case: "ending", value: {} };

/**
 * Connects this pod's queues with the queues that other pods have for the same Demands. It owns the
 * clients for those pods, and serves their channels. items-by-ticket.ts explains the search for an
 * item.
 */
export class QueueSharing {
  readonly items: ItemsByTicket;
  readonly allQueues: AllQueues;
  readonly primaries: PrimaryCalls;
  readonly directory: QueueDirectory;
  readonly #demands: Demands;
  readonly #components: QueueSharingComponents;
  readonly #served: NamedChannels;
  readonly #servedToPods: NamedChannels;
  readonly #clients = new Map<
    string,
    { readonly queue: OtherQueue; readonly client: QueueClient }
  >();
  /** The incoming channels, by Demand. */
  readonly #channels = new Map<string, Map<ChannelId, NodeId>>();
  /**
   * Pods that left the Demand with an open channel, each with a function that cancels its timer.
   */
  readonly #leaving = new Map<OtherQueue, () => void>();
  /** The other pods of each Demand, as last reported to its host. */
  readonly #pods = new Map<string, readonly OtherPod[]>();
  readonly #startedMs: number;
  #cancelSweep: (() => void) | undefined;
  readonly #stopSamples: (() => void) | undefined;

  constructor(demands: Demands, components: QueueSharingComponents) {
    this.#demands = demands;
    this.#components = components;
    this.#startedMs = components.clock.nowMs();
    this.#stopSamples = components.memory?.listen(({ level, excessBytes }) => {
      if (level === "critical" && excessBytes > 0) this.#dropReplicas();
    });
    this.#served = new NamedChannels(components.neighbourhood.channels, queuesService);
    this.#servedToPods = new NamedChannels(components.neighbourhood.channels, replicationService);
    this.directory = new QueueDirectory(components.self.nodeId, components.queues);
    const clientFor = (queue: OtherQueue): QueueClient => this.#clientFor(queue);
    const withOthers = { ...components, directory: this.directory, clientFor };
    this.items = new ItemsByTicket(demands, withOthers);
    this.allQueues = new AllQueues(demands, withOthers);
    this.primaries = new PrimaryCalls(demands, withOthers);
  }

  /** Call it when a queue of this pod or of another pod has appeared or disappeared. */
  refresh(): void {
    const queues = this.#components.queues();
    for (const name of this.#pods.keys()) {
      if (queues.has(name) || this.#isRetained(name)) continue;
      this.#pods.delete(name);
      this.#served.serve(name, undefined);
      this.#servedToPods.serve(name, undefined);
    }
    for (const [name, pods] of queues) {
      if (isSamePods(this.#pods.get(name), pods)) continue;
      this.directory.update(name, pods);
      this.#noteLeaving(name, pods);
      this.#pods.set(name, pods);
      this.#serve(name);
      this.#demands.hosts.get(name)?.podsChanged(pods);
    }
  }

  /**
   * The pods that may have the item of a repeated add.
   * @param expectsPods whether discovery may still find some.
   */
  knownPods(demand: string, expectsPods: boolean): KnownPods {
    const { present, missing, hasRoster } = this.directory.queuesOf(demand);
    const isNew = this.#components.clock.nowMs() < this.#startedMs + discoveryDelayMs;
    const isEarly = isNew && expectsPods && !hasRoster;
    // A stranded disk is from an earlier run of `spillway up`, whose producers have ended.
    const hasMissing = missing.some((nodeId) => !this.directory.isStranded(demand, nodeId));
    return { present, isComplete: !isEarly && !hasMissing };
  }

  /** See `DemandHostEvents`. */
  async requestPod(
    queue: OtherQueue,
    request: HandOverRequest,
  ): Promise<HandOverResponse | undefined> {
    const response = await this.#request(queue, request);
    switch (response?.case) {
      case "offered":
      case "kept":
      case "taken":
      case "claimed":
      case "receipts":
      case "refused":
        return response;
      default:
        return undefined;
    }
  }

  /** A request that cannot be encoded gets no response, and does not end the process. */
  async #request(queue: OtherQueue, request: HandOverRequest): Promise<CallResult> {
    try {
      return await this.#clientFor(queue).request(request);
    } catch (error) {
      const { demand, nodeId } = queue;
      this.#components.logger.error(
        { err: error, demand, nodeId },
        "cannot send a request to another pod",
      );
      return undefined;
    }
  }

  /** See `DemandHostEvents`. */
  announceShutdown(demand: string): void {
    for (const channel of this.#channels.get(demand)?.keys() ?? []) {
      this.#components.neighbourhood.channels.send(channel, encodeResponse(0n, ending));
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

  #noteLeaving(demand: string, staying: readonly OtherPod[]): void {
    const connected = new Set(this.#channels.get(demand)?.values());
    const term = this.#demands.hosts.get(demand)?.pod?.term;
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

  /** The pods of a replicated queue stay connected for as long as a removed Demand is retained. */
  #isRetained(demand: string): boolean {
    const host = this.#demands.hosts.get(demand);
    return host?.pod !== undefined && host.removedUntilMs !== Infinity;
  }

  #serve(name: string): void {
    const pods = this.#pods.get(name);
    if (pods === undefined) return;
    const leaving = [...this.#leaving.keys()].filter(({ demand }) => demand === name);
    const others = new Set([...pods, ...leaving].map(({ nodeId }) => nodeId));
    this.#served.serve(name, {
      from: new Set([...others, this.#components.self.nodeId]),
      accept: (channel, peer) => this.#accept(name, channel, peer),
    });
    this.#servedToPods.serve(name, {
      from: others,
      accept: (id, peer) => {
        const close = (): void => this.#servedToPods.close(id);
        return this.#demands.hosts.get(name)?.pod?.channels.accept(peer, { id, close });
      },
    });
  }

  #dropReplicas(): void {
    for (const name of this.#pods.keys()) {
      if (this.#demands.hosts.get(name)?.dropReplicas() !== true) continue;
      // Closing its channel tells a primary that its replica is lost, so that it makes a new one.
      this.#served.serve(name, undefined);
      this.#serve(name);
    }
  }

  #accept(demand: string, channel: ChannelId, pod: ChannelPeer): ChannelHandler {
    const { neighbourhood, wallClock, logger } = this.#components;
    const components = {
      channels: neighbourhood.channels,
      wallClock,
      logger,
      directory: this.directory,
    };
    const responder = new QueueResponder({ demand, pod }, this.#demands, components);
    const channels = this.#channels.get(demand) ?? new Map<ChannelId, NodeId>();
    this.#channels.set(demand, channels.set(channel, pod.nodeId));
    return {
      onMessage: (from, message) => {
        responder.onMessage(from, message);
      },
      onLost: () => {
        channels.delete(channel);
        responder.onLost();
        this.#demands.hosts.get(demand)?.primaryLost(pod.nodeId);
      },
    };
  }

  close(): void {
    this.#cancelSweep?.();
    this.#stopSamples?.();
    for (const cancel of this.#leaving.values()) cancel();
    for (const { client } of this.#clients.values()) client.close();
    this.#clients.clear();
  }

  #clientFor(queue: OtherQueue): QueueClient {
    const key = `${queue.nodeId}/${queue.demand}`;
    const known = this.#clients.get(key)?.client;
    if (known !== undefined) return known;
    const { neighbourhood, ...components } = this.#components;
    const { nodeId, demand } = queue;
    const client = new QueueClient(
      queue,
      { ...components, channels: neighbourhood.channels },
      {
        stopping: () => this.#demands.hosts.get(demand)?.podStopping(nodeId),
        lost: () => this.#demands.hosts.get(demand)?.podLost(nodeId),
      },
    );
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
      for (const [key, { client, queue }] of this.#clients) {
        // The channel to a backup stays open, because the backup announces its shutdown on it.
        const { backupPods = [] } = this.#demands.hosts.get(queue.demand) ?? {};
        if (client.idleSinceMs > untilMs || backupPods.includes(queue.nodeId)) continue;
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
