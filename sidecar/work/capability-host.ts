import type { ToDemand } from "../../proto/gen/spillway/work/v1/work_pb.ts";
import { randomUUID } from "node:crypto";
import type { Refusal, Result } from "../http/refusal.ts";
import type { LeaseVerb, PulledItem, Unsubscribe, VerbResult } from "./work-service.ts";
import { assertNever } from "../../runtime/pure/ports.ts";
import {
  type CapabilityEffect,
  type CapabilityInput,
  CapabilityPool,
  type CapabilityReply,
  type CapabilitySnapshot,
} from "./engine/index.ts";
import { SlabAllocator } from "../../runtime/pure/slab-allocator.ts";
import { decodeToProvider, encodeToDemand } from "./messages/work-messages.ts";
import { faultOf, type NodeContract } from "./contracts.ts";
import type { BatchPump } from "../../runtime/batch-pump.ts";
import { type HostComponents, workService, hostPump } from "./host-components.ts";
import type { LinkId, LinkOwner } from "../peers/links.ts";
import { PendingCalls, refusalOf, type Unanswered } from "./pending-calls.ts";
import { type PreparedCapability, samePrepared } from "./work-options.ts";

/** The callbacks from a `CapabilityHost` to its node. */
export interface CapabilityHostEvents {
  /** Reports all nodes to which the pool wants a connection. */
  wanted(nodeIds: readonly string[]): void;
}

/** The inputs that the node sends to the pool. */
export type PoolInput = Extract<
  CapabilityInput,
  {
    readonly type:
      | "candidates"
      | "sessionUp"
      | "sessionDown"
      | "dialFailed"
      | "rtt"
      | "obstacle"
      | "resultRefused"
      | "quiesce";
  }
>;

/**
 * How many ended leases are remembered. A listener subscribes within one tick of getting its item.
 */
const maxEndedLeases = 1_000;

/** The pool and the node each have their own id for a channel. */
interface PoolLink {
  readonly inPool: number;
  readonly inNode: LinkId;
}

/**
 * Runs the pool engine of one Capability. It supplies the time, carries out the engine's effects on
 * channels, and returns the engine's replies to the application.
 */
export class CapabilityHost implements LinkOwner {
  readonly name: string;
  readonly #components: HostComponents;
  readonly #events: CapabilityHostEvents;
  readonly #pool: CapabilityPool;
  readonly #presences = new Map<string, (() => void) | undefined>();
  readonly #pump: BatchPump<CapabilityInput, CapabilityEffect>;
  readonly #room = new SlabAllocator();
  readonly #calls = new PendingCalls<CapabilityReply>();
  readonly #byPool = new Map<number, PoolLink>();
  readonly #byNode = new Map<LinkId, PoolLink>();
  readonly #leaseListeners = new Map<string, Set<(reason: string) => void>>();
  /**
   * Why recent leases ended, for listeners that subscribe too late. The oldest entry is evicted.
   */
  readonly #ended = new Map<string, string>();
  readonly #drained = Promise.withResolvers<void>();
  #prepared: PreparedCapability;

  constructor(
    prepared: PreparedCapability,
    components: HostComponents,
    events: CapabilityHostEvents,
  ) {
    this.name = prepared.name;
    this.#components = components;
    this.#events = events;
    this.#prepared = prepared;
    this.#pool = new CapabilityPool(
      { name: prepared.name, contract: prepared.contract.work, options: prepared.options },
      {
        self: components.self,
        random: components.random,
        requests: { check: (request) => faultOf(this.contract.resolved.request, request) },
      },
    );
    this.#pump = hostPump(this.#pool, components, {
      perform: (effect) => {
        this.#perform(effect);
      },
      onFailure: (error, input) => {
        this.#failed(error, input);
      },
    });
  }

  get contract(): NodeContract {
    return this.#prepared.contract;
  }

  /** Passes on what the node has learned about Demands, connections and the application. */
  tell(input: PoolInput): void {
    // A round-trip time is not urgent. `handle` would also process all queued messages at once.
    if (input.type === "rtt") this.#pump.later(input);
    else this.#pump.handle(input);
  }

  /** See ProviderService.pull. */
  pull(
    options: { readonly max: number; readonly waitMs: number; readonly presence?: string },
    signal?: AbortSignal,
  ): Promise<Result<readonly PulledItem[]>> {
    const pulled = new Promise<Result<readonly PulledItem[]>>((resolve) => {
      const call = this.#calls.open((reply) => {
        resolve(pulledOf(reply));
      }, signal && { signal, onGone: this.#abandon });
      this.#pump.later({ type: "pull", call, ...options });
    });
    return signal === undefined
      ? pulled
      : pulled.then((result) => this.#unlessGone(result, signal));
  }

  /** See ProviderService.settle. */
  settle(lease: string, verb: LeaseVerb): Promise<Result<VerbResult>> {
    return new Promise((resolve) => {
      const call = this.#calls.open((reply) => {
        resolve(settledOf(reply));
      });
      this.#pump.later({ type: "verb", call, lease, verb });
    });
  }

  /** See ProviderService.openPresence. */
  openPresence(onEnd?: () => void): { readonly id: string; readonly close: () => void } {
    const id = randomUUID();
    this.#pump.handle({ type: "presenceOpened", presence: id });
    this.#presences.set(id, onEnd);
    const close = (): void => {
      if (this.#presences.delete(id)) this.#pump.handle({ type: "presenceClosed", presence: id });
    };
    return { id, close };
  }

  /** See ProviderService.onLeaseEnded. */
  onLeaseEnded(lease: string, listener: (reason: string) => void): Unsubscribe {
    const reason = this.#ended.get(lease);
    if (reason !== undefined) {
      listener(reason);
      return () => undefined;
    }
    const listeners = this.#leaseListeners.get(lease) ?? new Set();
    this.#leaseListeners.set(lease, listeners.add(listener));
    return () => {
      listeners.delete(listener);
      if (listeners.size === 0) this.#leaseListeners.delete(lease);
    };
  }

  /**
   * Whether settlements of this lease belong here. It stays true for a while after the lease ends.
   */
  holds(lease: string): boolean {
    return this.#pool.holds(lease);
  }

  snapshot(): CapabilitySnapshot {
    return this.#pool.snapshot(this.#components.clock.nowMs());
  }

  onMessage(link: LinkId, message: Uint8Array): void {
    const known = this.#byNode.get(link);
    if (known === undefined) {
      return;
    }
    const decoded = decodeToProvider(message, this.#room);
    if (decoded.ok) {
      this.#pump.later({ type: "message", link: known.inPool, message: decoded.value });
    } else {
      this.#components.links.refuse(link, decoded.reason);
    }
  }

  onLost(link: LinkId): void {
    const known = this.#forget(this.#byNode.get(link));
    if (known !== undefined) {
      this.#pump.handle({ type: "linkLost", link: known.inPool });
    }
  }

  /** Applies a configuration. Does nothing if it is unchanged. */
  configure(prepared: PreparedCapability): void {
    if (samePrepared(prepared, this.#prepared)) {
      return;
    }
    this.#prepared = prepared;
    const { contract, options } = prepared;
    this.#pump.handle({ type: "configure", contract: contract.work, options });
  }

  /** Stops taking items. Resolves when no leases are held. */
  drain(): Promise<void> {
    this.#pump.handle({ type: "drain" });
    return this.#drained.promise;
  }

  /** Releases the remaining leases with this reason, leaves every Demand, and closes the host. */
  close(reason: string): void {
    this.#pump.handle({ type: "close", reason });
    this.#pump.close();
    this.#calls.closeAll();
    for (const onEnd of this.#presences.values()) onEnd?.();
    this.#drained.resolve();
  }

  readonly #abandon = (call: number): void => {
    this.#pump.handle({ type: "pullCancelled", call });
  };

  #perform(effect: CapabilityEffect): void {
    switch (effect.type) {
      case "want":
        this.#events.wanted(effect.nodeIds);
        break;
      case "openLink":
        this.#open(effect.link, effect.nodeId);
        break;
      case "send":
        this.#send(effect.link, effect.message);
        break;
      case "closeLink":
        this.#close(effect.link);
        break;
      case "reply":
        this.#reply(effect.call, effect.reply);
        break;
      case "leaseEnded":
        this.#leaseEnded(effect.lease, effect.detail);
        break;
      case "incompatible": {
        const { nodeId: peer, demand, reason } = effect;
        const capability = this.name;
        this.#components.onIncompatible({ own: "capability", demand, capability, peer, reason });
        break;
      }
      case "drained":
        this.#drained.resolve();
        break;
      default:
        assertNever(effect);
    }
  }

  /**
   * Handles a bug in the engine. It fails the channel or call that sent the input, not the process.
   */
  #failed(error: unknown, input: CapabilityInput | undefined): void {
    const { links, logger } = this.#components;
    const link = input?.type === "message" ? this.#byPool.get(input.link) : undefined;
    if (link !== undefined) {
      links.fail(link.inNode, error);
      return;
    }
    logger.error({ err: error, capability: this.name, input: input?.type }, "a pool failed");
    if (input !== undefined && "call" in input) this.#calls.answer(input.call, { kind: "failed" });
  }

  #open(inPool: number, nodeId: string): void {
    const inNode = this.#components.links.open(nodeId, workService, this);
    if (inNode === undefined) {
      this.#pump.handle({ type: "linkLost", link: inPool });
      return;
    }
    const link = { inPool, inNode };
    this.#byPool.set(inPool, link);
    this.#byNode.set(inNode, link);
  }

  #send(inPool: number, message: ToDemand): void {
    const link = this.#byPool.get(inPool);
    if (link === undefined) return;
    const resultBytes = message.kind.case === "complete" ? message.kind.value.result.length : 0;
    this.#components.links.sendLazily(link.inNode, resultBytes, () => encodeToDemand(message));
  }

  #close(inPool: number): void {
    const link = this.#forget(this.#byPool.get(inPool));
    if (link !== undefined) this.#components.links.close(link.inNode);
  }

  #forget(link: PoolLink | undefined): PoolLink | undefined {
    if (link !== undefined) {
      this.#byPool.delete(link.inPool);
      this.#byNode.delete(link.inNode);
    }
    return link;
  }

  /**
   * If the caller of a pull is gone, its items are released, which does not count as an attempt.
   */
  #reply(call: number, reply: CapabilityReply): void {
    if (!this.#calls.answer(call, reply) && reply.kind === "pulled") {
      this.#giveBack(reply.items);
    }
  }

  /** The caller may also abort after the reply, but before the promise has delivered it. */
  #unlessGone(
    result: Result<readonly PulledItem[]>,
    signal: AbortSignal,
  ): Result<readonly PulledItem[]> {
    if (!signal.aborted || !result.ok) return result;
    this.#giveBack(result.value);
    return { ok: true, value: [] };
  }

  #giveBack(items: readonly PulledItem[]): void {
    const reason = "the application disconnected before it got the item";
    for (const { lease } of items) {
      const call = this.#calls.open(() => undefined);
      this.#pump.handle({ type: "verb", call, lease, verb: { verb: "release", reason } });
    }
  }

  #leaseEnded(lease: string, reason: string): void {
    this.#ended.set(lease, reason);
    const [oldest] = this.#ended.keys();
    if (this.#ended.size > maxEndedLeases && oldest !== undefined) this.#ended.delete(oldest);
    const listeners = [...(this.#leaseListeners.get(lease) ?? [])];
    this.#leaseListeners.delete(lease);
    for (const listener of listeners) listener(reason);
  }
}

function pulledOf(reply: CapabilityReply | Unanswered): Result<readonly PulledItem[]> {
  if (reply.kind === "pulled") return { ok: true, value: reply.items };
  return reply.kind === "gone" ? { ok: true, value: [] } : refusalOf(reply, gone);
}

function settledOf(reply: CapabilityReply | Unanswered): Result<VerbResult> {
  if (reply.kind !== "settled") return refusalOf(reply, gone);
  return { ok: true, value: { state: reply.state, cancelled: reply.cancelled } };
}

const gone: Refusal = {
  code: "STALE_LEASE",
  detail: "The sidecar stopped before the Demand had saved it.",
};
