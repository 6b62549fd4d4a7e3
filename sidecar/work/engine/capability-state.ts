import type { Lease, ToDemand } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { Incarnation, NodeId } from "../../../runtime/pure/ports.ts";
import { type ApplicationObstacle, obstacleMessage } from "./application-obstacle.ts";
import type { CapabilityEffect, CapabilityReply, LeaseEndReason } from "./capability-events.ts";
import type { CapabilityOptions } from "./capability-options.ts";
import { CreditSplit } from "./credit-split.ts";
import type { WorkContract } from "../../contract/work-contract.ts";
import {
  type HeldLease,
  LeaseBook,
  outstandingOf,
  type PoolLink,
  type Target,
  RememberedVerbs,
} from "./held-lease.ts";
import { countLapse, type Lapses, staleOf, wasTooSlow } from "./lapsed-lease.ts";
import { credit, maxNamed, toDemand } from "./messages.ts";
import type { CapabilityComponents } from "./ports.ts";
import { PullLine } from "./pull-line.ts";
import { countRefusedResult, type RefusedResults } from "./refused-result.ts";
import { LeaseTokenWriter } from "./ticket.ts";

/** The pool gives no credit while this many settlements are unconfirmed. */
const maxUnconfirmed = 1_000;

/** The state that the parts of a CapabilityPool share, and the effects of the current tick. */
export class CapabilityState {
  readonly name: string;
  readonly components: CapabilityComponents;
  readonly targets = new Map<string, Target>();
  readonly links = new Map<number, PoolLink>();
  readonly book = new LeaseBook();
  readonly pulls = new PullLine();
  readonly presences = new Set<string>();
  /** The connected nodes and their incarnations. */
  readonly sessions = new Map<NodeId, Incarnation>();
  readonly rtts = new Map<NodeId, number>();
  readonly remembered = new RememberedVerbs();
  readonly tokens: LeaseTokenWriter;
  /** Whether something has changed that requires `place` to run. */
  placementDirty = true;
  /** Parked leases, oldest first. */
  parked: HeldLease[] = [];
  contract: WorkContract;
  options: CapabilityOptions;
  draining = false;
  /** Why the application cannot accept items, as last reported. */
  obstacle: ApplicationObstacle | undefined;
  /** While the operator has quiesced the pool, it gives no credit. */
  quiesced = false;
  /** The last tick at which a lease was held, or else the first tick. Undefined before that. */
  lastBusyMs: number | undefined;
  /** Recent leases that expired because the application did not renew them. */
  lapses: Lapses | undefined;
  refusedResults: RefusedResults | undefined;
  /** Slots that stay on offer for a moment after a pull has returned. */
  lingerSlots = 0;
  lingerUntilMs = 0;
  /** The nodes with a queue that hoarded credit, and until when their queues get credit last. */
  readonly creditKeepers = new Map<NodeId, number>();
  readonly #split = new CreditSplit(({ target }) => this.creditKeepers.has(target.nodeId));
  #lastLink = 0;
  /** For each channel, the lease list of its latest Started message in this tick. */
  readonly #started = new Map<PoolLink, Lease[]>();
  #out: CapabilityEffect[] = [];

  constructor(
    spec: {
      readonly name: string;
      readonly contract: WorkContract;
      readonly options: CapabilityOptions;
    },
    components: CapabilityComponents,
  ) {
    this.name = spec.name;
    this.contract = spec.contract;
    this.options = spec.options;
    this.components = components;
    this.tokens = new LeaseTokenWriter(components.self.incarnation);
  }

  nextLink(): number {
    this.#lastLink += 1;
    return this.#lastLink;
  }

  emit(effect: CapabilityEffect): void {
    this.#out.push(effect);
  }

  reply(call: number, reply: CapabilityReply): void {
    this.#out.push({ type: "reply", call, reply });
  }

  /**
   * Sends a message to the demand if it has a channel whose Hello has been answered.
   * @returns whether the message was sent.
   */
  say(target: Target, message: ToDemand): boolean {
    const { link } = target;
    if (link === undefined || link.phase === "asking") return false;
    this.#out.push({ type: "send", link: link.link, message });
    return true;
  }

  send(link: PoolLink, message: ToDemand): void {
    this.#out.push({ type: "send", link: link.link, message });
  }

  /** Sends Started for a lease, batched with the channel's other starts in this tick. */
  sayStarted({ target: { link }, wire }: HeldLease): void {
    if (link === undefined || link.phase === "asking") return;
    const leases = this.#started.get(link);
    if (leases !== undefined && leases.length < maxNamed) {
      leases.push(wire);
      return;
    }
    const first = [wire];
    this.#started.set(link, first);
    const value = { $typeName: "spillway.work.v1.Started", leases: first } as const;
    this.send(link, toDemand({ case: "started", value }));
  }

  /** Returns and clears the effects of this tick. */
  takeEffects(): CapabilityEffect[] {
    this.#started.clear();
    const out = this.#out;
    this.#out = [];
    return out;
  }

  /** How much credit may be outstanding: the free slots that the application is pulling for. */
  freeSlots(nowMs: number): number {
    if (this.draining || this.quiesced) return 0;
    const { concurrency } = this.options;
    const taken = this.book.occupied;
    const unconfirmed = this.book.size - taken;
    if (unconfirmed >= maxUnconfirmed) return 0;
    const lingering = nowMs < this.lingerUntilMs ? this.lingerSlots : 0;
    return Math.max(
      0,
      Math.min(concurrency - taken, this.pulls.wanted + lingering - this.parked.length),
    );
  }

  /** Reports to a demand why the application cannot accept items. */
  sendObstacle(link: PoolLink): void {
    this.send(link, obstacleMessage(this.obstacle));
  }

  /** Distributes the free slots over the joined channels. */
  balance(nowMs: number): void {
    const joined: PoolLink[] = [];
    for (const link of this.links.values()) if (link.phase === "joined") joined.push(link);
    if (joined.length === 0) return;
    this.#split.balance(joined, this.freeSlots(nowMs), (link, limit) => {
      this.setLimit(link, Math.max(limit, 0), nowMs);
    });
  }

  /** Sends a demand its new cumulative delivery limit. */
  setLimit(link: PoolLink, limit: number, nowMs: number): void {
    const isLowered = limit < link.limit;
    // More credit does not restart the hoarding timer of a demand that already has some.
    if (isLowered || outstandingOf(link) === 0) link.creditAtMs = nowMs;
    if (isLowered) link.loweredFrom = link.limit;
    link.limit = limit;
    link.revision += 1;
    this.send(link, credit(limit, link.revision));
  }

  /**
   * Ends a lease that was lost or withdrawn. If the application has the item, it is notified, and
   * the slot stays occupied because the work may still be running.
   */
  endLease(
    lease: HeldLease,
    end: { readonly reason: LeaseEndReason; readonly detail: string },
    nowMs: number,
  ): void {
    if (lease.phase === "parked") {
      this.unpark(lease);
      this.book.forget(lease);
      return;
    }
    if (lease.phase !== "running") return;
    this.book.setPhase(lease, "ended");
    lease.endReason = end.reason;
    lease.endDetail = end.detail;
    if (end.reason === "LEASE_LOST" && wasTooSlow(lease, this.options.verbTimeoutMs, nowMs)) {
      this.lapses = countLapse(this.lapses, lease.target.leaseDurationMs, nowMs);
    }
    this.book.look(lease, nowMs + lease.target.leaseDurationMs);
    this.emit({ type: "leaseEnded", lease: lease.token, ...end });
  }

  /**
   * Records that a result of the application was refused.
   * @param reason must not contain any of the payload.
   */
  resultRefused(lease: HeldLease | undefined, reason: string, nowMs: number): void {
    if (lease === undefined) return;
    lease.resultRefused = true;
    this.refusedResults = countRefusedResult(this.refusedResults, reason, nowMs);
  }

  /** Frees the slot of an ended lease. A later settlement still learns why it is stale. */
  forgetEnded(lease: HeldLease): void {
    this.remembered.add(lease.token, staleOf(lease));
    this.book.forget(lease);
  }

  unpark(lease: HeldLease): void {
    this.parked = this.parked.filter((other) => other !== lease);
  }

  /** The round-trip time to a demand's node, if it is known. */
  rttOf(target: Target): number | undefined {
    return this.rtts.get(target.nodeId) ?? target.announcedRttMs;
  }

  /** The outstanding credit of all joined channels. */
  offered(): number {
    let sum = 0;
    for (const link of this.links.values()) {
      if (link.phase === "joined") sum += outstandingOf(link);
    }
    return sum;
  }
}
