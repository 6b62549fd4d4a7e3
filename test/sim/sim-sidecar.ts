/**
 * The model of a pod in every simulation of queues. A sidecar is a process with a queue engine for
 * each of its Demands, and perhaps a worker's pool. It makes no decisions. It tells its engines of
 * connections, and carries their channels and their messages to other pods, as a real sidecar does.
 *
 * A subclass adds the engines and their drivers, the program, and what its checkers must see.
 */
import type { PodMessage } from "../../proto/gen/spillway/queues/v1/replication_pb.ts";
import type { ToDemand, ToWorker } from "../../proto/gen/spillway/work/v1/work_pb.ts";
import { contiguous } from "../../runtime/pure/collections/gathered-bytes.ts";
import { SlabAllocator } from "../../runtime/pure/collections/slab-allocator.ts";
import type { Member } from "../../sidecar/terms/queue-term.ts";
import type { ContractComparer } from "../../sidecar/work/core/ports.ts";
import type { QueuePodEffect, QueuePodInput } from "../../sidecar/work/replication/index.ts";
import { decodePodMessage, encodePodMessage } from "../../sidecar/work/wire/pod-codec.ts";
import {
  decodeToDemand,
  decodeToWorker,
  encodeToDemand,
  encodeToWorker,
  type WorkDecodeResult,
} from "../../sidecar/work/wire/work-messages.ts";
import type {
  CapabilityEffect,
  CapabilityInput,
} from "../../sidecar/work/worker/capability-events.ts";
import type { World } from "./world.ts";

/** What takes the inputs of an engine, and gives it its ticks. */
export interface Driver<Input> {
  handle(input: Input): void;
}

/** How much longer than the network's delay a message takes. */
export interface Transfer {
  /** For how long it occupies the connection. */
  readonly transferMs?: number;
  /** The same and its wait for earlier messages, if the sender computes that. */
  readonly waitMs?: number;
}

/** One end of a connection, which delivers in order until it breaks. */
export interface Connection {
  readonly peer: SimSidecar;
  /** The peer's end. */
  readonly back: Connection;
  /** @param deliver runs in the peer's process, unless the message is lost. */
  send(deliver: () => void): void;
}

interface Network {
  /** It calls `connected` at both ends once the dial has succeeded. */
  dial(from: SimSidecar, nodeId: string): void;
  /** Drops the message and dials if there is no connection. */
  send(from: SimSidecar, to: string, deliver: (to: SimSidecar) => void, transfer: Transfer): void;
}

export interface SidecarComponents {
  readonly world: World;
  readonly network: Network;
  /** Whether messages are encoded and decoded, which takes most of a run's time. */
  readonly isEncoded: boolean;
}

/** A queue's end of a channel. */
interface AcceptedChannel {
  readonly connection: Connection;
  readonly demand: string;
  /** The id that the worker has given it. */
  readonly workerChannelId: number;
}

/** The contracts of a simulation always understand each other. */
export const compareContracts: ContractComparer = () => ({
  difference: undefined,
  isVerified: true,
});

const slabs = new SlabAllocator();

export class SimSidecar {
  readonly self: Member;
  readonly world: World;
  /** By the name of the Demand. */
  readonly queues = new Map<string, Driver<QueuePodInput>>();
  pool: Driver<CapabilityInput> | undefined;
  /** The nodes that the pool wants connections to. */
  wanted: readonly string[] = [];
  isAlive = true;
  readonly #components: SidecarComponents;
  /** The latest connection to each node. */
  readonly #connections = new Map<string, Connection>();
  /** The channels of the pool, by its ids. */
  readonly #opened = new Map<number, Connection>();
  /** The channels of the queues, by their ids. */
  readonly #accepted = new Map<number, AcceptedChannel>();
  #lastAcceptedId = 0;
  /** What has reached this process while it is frozen. */
  #inbox: (() => void)[] | undefined;

  constructor(self: Member, components: SidecarComponents) {
    this.self = self;
    this.world = components.world;
    this.#components = components;
  }

  get id(): string {
    return this.self.nodeId;
  }

  get isFrozen(): boolean {
    return this.#inbox !== undefined;
  }

  /** Whether it sends no heartbeats, so that only the pings of a connection show a silence. */
  get isHibernating(): boolean {
    return false;
  }

  /** Runs a step in this process. It waits while the process is frozen, behind earlier ones. */
  run(step: () => void): void {
    if (this.#inbox !== undefined) this.#inbox.push(step);
    else if (this.isAlive) step();
  }

  freeze(forMs: number): void {
    if (this.#inbox !== undefined) return;
    const inbox: (() => void)[] = [];
    this.#inbox = inbox;
    this.world.after(forMs, () => {
      this.#inbox = undefined;
      for (const step of inbox) this.run(step);
    });
  }

  tellQueues(input: QueuePodInput): void {
    for (const queue of this.queues.values()) queue.handle(input);
  }

  isConnectedTo(nodeId: string): boolean {
    return this.#connections.has(nodeId);
  }

  connected(connection: Connection): void {
    const { self, queues } = connection.peer;
    this.#connections.set(self.nodeId, connection);
    if (queues.size === 0) return;
    this.tellQueues({ type: "podConnected", nodeId: self.nodeId });
    this.pool?.handle({ type: "connectionUp", ...self });
  }

  disconnected(connection: Connection): void {
    const { id: nodeId, queues } = connection.peer;
    for (const [channelId, it] of this.#opened) {
      if (it === connection) this.#opened.delete(channelId);
    }
    // The peer may have noticed the break first, and have dialled again.
    if (this.#connections.get(nodeId) === connection) {
      this.#connections.delete(nodeId);
      if (queues.size > 0) this.tellQueues({ type: "podDisconnected", nodeId });
      this.pool?.handle({ type: "connectionDown", nodeId });
    }
    for (const [channelId, it] of this.#accepted) {
      if (it.connection === connection) this.#loseAccepted(channelId, it);
    }
  }

  /** Performs the effects of a queue that need the network, and ignores the others. */
  protected carryForQueue(demand: string, effect: QueuePodEffect): void {
    if (effect.type === "sendToPod") this.#sendToPod(demand, effect.to, effect.message);
    else if (effect.type === "send") this.#sendToWorker(effect.channelId, effect.message);
    else if (effect.type === "closeChannel") {
      this.#sendToWorker(effect.channelId, undefined);
      this.#accepted.delete(effect.channelId);
    }
  }

  /** Performs the effects of the pool that need the network, and ignores the others. */
  protected carryForPool(effect: CapabilityEffect): void {
    if (effect.type === "want") {
      this.wanted = effect.nodeIds;
      for (const nodeId of effect.nodeIds) this.#components.network.dial(this, nodeId);
    } else if (effect.type === "openChannel") {
      const { nodeId, channelId } = effect;
      const connection = this.#connections.get(nodeId);
      if (connection === undefined) this.pool?.handle({ type: "channelLost", channelId });
      else this.#opened.set(channelId, connection);
    } else if (effect.type === "send") {
      this.#sendToQueue(effect.channelId, effect.message);
    } else if (effect.type === "closeChannel") {
      this.#sendToQueue(effect.channelId, undefined);
      this.#opened.delete(effect.channelId);
    }
  }

  /** Called for each message to another pod, even if there is no connection. */
  protected transferOf(_demand: string, _to: string, _message: PodMessage): Transfer {
    return {};
  }

  /** Called when a queue's message has entered an open channel. */
  protected onSentToWorker(_message: ToWorker): void {}

  /** Called when a queue's message has come out of an open channel. */
  protected onReceivedFromQueue(_message: ToWorker, _sentAtMs: number): void {}

  #sendToPod(demand: string, to: string, sent: PodMessage): void {
    const { isEncoded, network } = this.#components;
    const message = isEncoded ? decodePodMessage(contiguous(encodePodMessage(sent))) : sent;
    if (message === undefined) throw new Error("a pod has sent a message that others refuse");
    const input = { type: "podMessage", from: this.self, message } as const;
    const deliver = (pod: SimSidecar) => pod.queues.get(demand)?.handle(input);
    network.send(this, to, deliver, this.transferOf(demand, to, message));
  }

  /** Here and below, an undefined message closes the channel. */
  #sendToQueue(channelId: number, sent: ToDemand | undefined): void {
    const connection = this.#opened.get(channelId);
    if (connection === undefined) return;
    const isEncoded = this.#components.isEncoded && sent !== undefined;
    const message = isEncoded ? validated(decodeToDemand(encodeToDemand(sent), slabs)) : sent;
    if (message?.kind.case === "credit" && hasOlderRelease(this, connection.peer)) {
      message.kind.value.spareLimit = undefined;
    }
    connection.send(() => connection.peer.#receiveFromWorker(connection.back, channelId, message));
  }

  #sendToWorker(channelId: number, sent: ToWorker | undefined): void {
    const channel = this.#accepted.get(channelId);
    if (channel === undefined) return;
    const { connection, workerChannelId } = channel;
    const isEncoded = this.#components.isEncoded && sent !== undefined;
    const message = isEncoded
      ? validated(decodeToWorker(contiguous(encodeToWorker(sent)), slabs))
      : sent;
    if (message?.kind.case === "deliver" && hasOlderRelease(this, connection.peer)) {
      for (const job of message.kind.value.jobs) job.isSparse = undefined;
    }
    if (message !== undefined) this.onSentToWorker(message);
    const { nowMs } = this.world;
    connection.send(() => connection.peer.#receiveFromQueue(workerChannelId, message, nowMs));
  }

  #receiveFromQueue(channelId: number, message: ToWorker | undefined, sentAtMs: number): void {
    if (!this.#opened.has(channelId)) return;
    if (message === undefined) {
      this.#opened.delete(channelId);
      this.pool?.handle({ type: "channelLost", channelId });
    } else {
      this.onReceivedFromQueue(message, sentAtMs);
      this.pool?.handle({ type: "message", channelId, message });
    }
  }

  #receiveFromWorker(
    connection: Connection,
    workerChannelId: number,
    message: ToDemand | undefined,
  ): void {
    if (message?.kind.case === "hello") {
      this.#accept({ connection, workerChannelId, demand: message.kind.value.demand });
    }
    const found = this.#findAccepted(connection, workerChannelId);
    if (found === undefined) return;
    const [channelId, channel] = found;
    if (message === undefined) this.#loseAccepted(channelId, channel);
    else this.queues.get(channel.demand)?.handle({ type: "message", channelId, message });
  }

  #findAccepted(connection: Connection, workerChannelId: number) {
    return [...this.#accepted].find(
      ([, it]) => it.connection === connection && it.workerChannelId === workerChannelId,
    );
  }

  #accept(channel: AcceptedChannel): void {
    const { connection, workerChannelId, demand } = channel;
    if (this.#findAccepted(connection, workerChannelId) !== undefined) return;
    const channelId = ++this.#lastAcceptedId;
    const peer = connection.peer.self;
    this.#accepted.set(channelId, channel);
    this.queues.get(demand)?.handle({ type: "channelOpened", channelId, peer });
  }

  #loseAccepted(channelId: number, { demand }: AcceptedChannel): void {
    this.#accepted.delete(channelId);
    this.queues.get(demand)?.handle({ type: "channelLost", channelId, clean: false });
  }
}

/** Every third start of a node is of a release that knows no spare credit and no sparse tenants. */
function hasOlderRelease(...ends: SimSidecar[]): boolean {
  return ends.some(({ self }) => self.incarnation % 3 === 2);
}

/** A sidecar would close the connection for a message that exceeds a limit. */
function validated<Message>(decoded: WorkDecodeResult<Message>): Message {
  if (!decoded.ok) throw new Error(decoded.reason);
  return decoded.value;
}
