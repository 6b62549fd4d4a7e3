/**
 * What the parts of one CapabilityPool share: the data, the effects of this turn, the ends of
 * leases.
 */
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

/** Verbs that wait for the demands' answers; at that many no new item is asked for. */
const maxUnconfirmed = 1_000;

/** The shared part of a CapabilityPool. */
export class CapabilityState {
  readonly name: string;
  readonly components: CapabilityComponents;
  readonly targets = new Map<string, Target>();
  readonly links = new Map<number, PoolLink>();
  readonly book = new LeaseBook();
  readonly pulls = new PullLine();
  readonly presences = new Set<string>();
  /** Open sessions and the starts of their nodes. */
  readonly sessions = new Map<NodeId, Incarnation>();
  readonly rtts = new Map<NodeId, number>();
  readonly remembered = new RememberedVerbs();
  readonly tokens: LeaseTokenWriter;
  /** Something changed that `place` should look at. */
  placementDirty = true;
  /** Parked leases, oldest first. */
  parked: HeldLease[] = [];
  contract: WorkContract;
  options: CapabilityOptions;
  draining = false;
  /** What keeps the application from taking items, as it was told last. */
  obstacle: ApplicationObstacle | undefined;
  /** No credit is given, for as long as the operator asks for it. */
  quiesced = false;
  /** When something was held last, at the latest; undefined before the first input. */
  lastBusyMs: number | undefined;
  /** Leases that ran out because the application did not renew them. */
  lapses: Lapses | undefined;
  refusedResults: RefusedResults | undefined;
  /** Slots kept on offer for a moment after a pull was answered. */
  lingerSlots = 0;
  lingerUntilMs = 0;
  /** Nodes of which a queue kept credit, until when their queues come last. */
  readonly creditKeepers = new Map<NodeId, number>();
  readonly #split = new CreditSplit(({ target }) => this.creditKeepers.has(target.nodeId));
  #lastLink = 0;
  /** Leases that were started in this turn: of each link's last message. */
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

  /** Says something to the demand if it can be reached now. @returns whether it could. */
  say(target: Target, message: ToDemand): boolean {
    const { link } = target;
    if (link === undefined || link.phase === "asking") return false;
    this.#out.push({ type: "send", link: link.link, message });
    return true;
  }

  send(link: PoolLink, message: ToDemand): void {
    this.#out.push({ type: "send", link: link.link, message });
  }

  /** Says STARTED for a lease, in one message with the other ones of its link in this turn. */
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

  /** @returns the effects of this turn; the next turn begins with none. */
  takeEffects(): CapabilityEffect[] {
    this.#started.clear();
    const out = this.#out;
    this.#out = [];
    return out;
  }

  /**
   * Slots that may be on offer or filled by what comes: free ones that the application asks for.
   */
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

  /** Tells a demand what keeps the application from taking items. */
  sendObstacle(link: PoolLink): void {
    this.send(link, obstacleMessage(this.obstacle));
  }

  /** Spreads the free slots over the joined links. */
  balance(nowMs: number): void {
    const joined: PoolLink[] = [];
    for (const link of this.links.values()) if (link.phase === "joined") joined.push(link);
    if (joined.length === 0) return;
    this.#split.balance(joined, this.freeSlots(nowMs), (link, limit) => {
      this.setLimit(link, Math.max(limit, 0), nowMs);
    });
  }

  /** Tells a demand how many deliveries it may make in all. */
  setLimit(link: PoolLink, limit: number, nowMs: number): void {
    const isLowered = limit < link.limit;
    // More credit gives no more time to a demand that has some.
    if (isLowered || outstandingOf(link) === 0) link.creditAtMs = nowMs;
    if (isLowered) link.loweredFrom = link.limit;
    link.limit = limit;
    link.revision += 1;
    this.send(link, credit(limit, link.revision));
  }

  /**
   * The lease is lost or withdrawn; the application, if it has it, is told and fills its slot on.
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

  /** The application sent a result that was refused. @param reason names nothing of its payload. */
  resultRefused(lease: HeldLease | undefined, reason: string, nowMs: number): void {
    if (lease === undefined) return;
    lease.resultRefused = true;
    this.refusedResults = countRefusedResult(this.refusedResults, reason, nowMs);
  }

  /** Frees the slot of an ended lease; a later verb still learns why it is stale. */
  forgetEnded(lease: HeldLease): void {
    this.remembered.add(lease.token, staleOf(lease));
    this.book.forget(lease);
  }

  /** Takes a lease out of the parked ones. */
  unpark(lease: HeldLease): void {
    this.parked = this.parked.filter((other) => other !== lease);
  }

  /** Round trip to a demand's node, as far as it is known. */
  rttOf(target: Target): number | undefined {
    return this.rtts.get(target.nodeId) ?? target.announcedRttMs;
  }

  /** Deliveries that may still come over all links. */
  offered(): number {
    let sum = 0;
    for (const link of this.links.values()) {
      if (link.phase === "joined") sum += outstandingOf(link);
    }
    return sum;
  }
}
