import type { Lease, ToDemand } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { Incarnation, NodeId } from "../../../runtime/pure/ports.ts";
import { type NotReadyReason, notReadyMessage } from "../core/not-ready-reason.ts";
import type { CapabilityEffect, CapabilityReply, LeaseEndReason } from "./capability-events.ts";
import type { CapabilityOptions } from "./capability-options.ts";
import { CreditSplit } from "./credit-split.ts";
import type { WorkContract } from "../../contract/work-contract.ts";
import {
  type HeldLease,
  LeaseRegistry,
  outstandingOf,
  type PoolChannel,
  type Target,
  SettlementCache,
} from "./held-lease.ts";
import { countLapse, type Lapses, staleRefusal, wasTooSlow } from "./lapsed-lease.ts";
import { nextSpare, RunTimes } from "./lease-ahead.ts";
import { credit, maxLeasesPerMessage, toDemand } from "../core/messages.ts";
import type { CapabilityComponents } from "../core/ports.ts";
import { FreeSlots } from "./free-slots.ts";
import { WaitingPulls } from "./waiting-pulls.ts";
import { countRefusedResult, type RefusedResults } from "./refused-result.ts";
import { LeaseTokenWriter } from "../core/job-id.ts";
import { maxChannelCredit, maxUnconfirmed } from "../core/credit-limits.ts";

/** The state that the parts of a CapabilityPool share, and the effects of the current tick. */
export class CapabilityState {
  readonly name: string;
  readonly components: CapabilityComponents;
  readonly targets = new Map<string, Target>();
  readonly channels = new Map<number, PoolChannel>();
  readonly leases = new LeaseRegistry();
  readonly pulls = new WaitingPulls();
  readonly presences = new Set<string>();
  /** The connected nodes and their incarnations. */
  readonly connections = new Map<NodeId, Incarnation>();
  readonly rtts = new Map<NodeId, number>();
  readonly settlementCache = new SettlementCache();
  readonly runTimes = new RunTimes();
  readonly freeSlots = new FreeSlots();
  readonly tokens: LeaseTokenWriter;
  /** Whether a demand may have credit beyond the free slots. See lease-ahead.ts. */
  isLeasingAhead = false;
  /** Whether something has changed that requires `place` to run. */
  placementDirty = true;
  /** Parked leases, in the order in which they start. */
  parked: HeldLease[] = [];
  contract: WorkContract;
  options: CapabilityOptions;
  draining = false;
  /** Why the application cannot accept jobs, as last reported. */
  notReady: NotReadyReason | undefined;
  /** While the operator or a restart has quiesced the pool, it gives no credit. */
  quiesced = false;
  /** Whether the application is being ended on purpose, so that its failures do not count. */
  isRestarting = false;
  /** The last tick at which a lease was held, or else the first tick. Undefined before that. */
  lastBusyMs: number | undefined;
  /** Recent leases that expired because the application did not renew them. */
  lapses: Lapses | undefined;
  refusedResults: RefusedResults | undefined;
  /** Slots that stay on offer for a moment after a pull has returned. */
  lingerSlots = 0;
  lingerUntilMs = 0;
  /** The nodes with a queue that hoarded credit, and until when their queues get credit last. */
  readonly creditHoarders = new Map<NodeId, number>();
  readonly #split = new CreditSplit(({ target }) => this.creditHoarders.has(target.nodeId));
  /** The channels whose spare credit has changed since their last Credit. */
  readonly #unsentSpares = new Set<PoolChannel>();
  #lastChannel = 0;
  /** For each channel, the lease list of its latest Started message in this tick. */
  readonly #started = new Map<PoolChannel, Lease[]>();
  #effects: CapabilityEffect[] = [];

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

  nextChannel(): number {
    this.#lastChannel += 1;
    return this.#lastChannel;
  }

  emit(effect: CapabilityEffect): void {
    this.#effects.push(effect);
  }

  reply(call: number, reply: CapabilityReply): void {
    this.#effects.push({ type: "reply", call, reply });
  }

  /**
   * Sends a message to the demand if it has a channel whose Hello has been answered.
   * @returns whether the message was sent.
   */
  trySend(target: Target, message: ToDemand): boolean {
    const { channel } = target;
    if (channel === undefined || channel.phase === "asking") return false;
    this.#effects.push({ type: "send", channelId: channel.id, message });
    return true;
  }

  send(channel: PoolChannel, message: ToDemand): void {
    this.#effects.push({ type: "send", channelId: channel.id, message });
  }

  /** Sends Started for a lease, batched with the channel's other starts in this tick. */
  sendStarted({ target: { channel }, wire }: HeldLease): void {
    if (channel === undefined || channel.phase === "asking") return;
    const leases = this.#started.get(channel);
    if (leases !== undefined && leases.length < maxLeasesPerMessage) {
      leases.push(wire);
      return;
    }
    const first = [wire];
    this.#started.set(channel, first);
    const value = { $typeName: "spillway.work.v1.Started", leases: first } as const;
    this.send(channel, toDemand({ case: "started", value }));
  }

  /** Returns and clears the effects of this tick. */
  takeEffects(): CapabilityEffect[] {
    this.#started.clear();
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  /** The number of slots in which the application has a job. */
  get running(): number {
    return this.leases.occupied - this.parked.length;
  }

  /** Reports to a demand why the application cannot accept jobs. */
  sendNotReady(channel: PoolChannel): void {
    this.send(channel, notReadyMessage(this.notReady));
  }

  /** Distributes the free slots over the joined channels. */
  balance(nowMs: number): void {
    const joined: PoolChannel[] = [];
    for (const channel of this.channels.values())
      if (channel.phase === "joined") joined.push(channel);
    if (joined.length === 0) return;
    const ahead = this.#jobsAhead(joined);
    const room = this.#room(ahead, nowMs);
    const allowed = Math.max(0, room ?? 0);
    const offered = this.offered();
    this.isLeasingAhead = ahead > 0 || (this.isLeasingAhead && offered > allowed);
    let usedSpares = 0;
    for (const channel of joined) {
      if (channel.spare === "used") usedSpares += 1;
      // Only the response to the latest Credit confirms a withdrawal.
      if (channel.loweredFrom !== undefined) continue;
      const spare = nextSpare(
        channel,
        ahead > 0 && room !== undefined ? room - offered : undefined,
      );
      if ((spare === "offered") !== (channel.spare === "offered")) this.#unsentSpares.add(channel);
      channel.spare = spare;
    }
    // A job that came on a spare credit must not cause a withdrawal, which takes a round trip.
    const kept = room === undefined ? 0 : Math.min(offered, room + usedSpares);
    this.#split.balance(joined, Math.max(allowed, kept), (channel, limit) => {
      this.setLimit(channel, Math.max(limit, 0), nowMs);
    });
    for (const channel of this.#unsentSpares) this.setLimit(channel, channel.limit, nowMs);
  }

  #jobsAhead(joined: readonly PoolChannel[]): number {
    if (!joined.some((it) => it.backlog > 0) || !joined.every((it) => it.mayLeaseAhead)) return 0;
    const slots = Math.min(this.options.concurrency, this.running + this.pulls.wanted);
    return this.runTimes.jobsAhead(slots);
  }

  /**
   * The free slots that the application is pulling for, and the jobs to lease ahead, less the
   * parked ones. It may be negative. Undefined if the worker must give no credit.
   */
  #room(ahead: number, nowMs: number): number | undefined {
    if (this.draining || this.quiesced) return undefined;
    if (this.leases.size - this.leases.occupied >= maxUnconfirmed) return undefined;
    const lingering = nowMs < this.lingerUntilMs ? this.lingerSlots : 0;
    const free = Math.min(this.options.concurrency - this.running, this.pulls.wanted + lingering);
    return Math.min(free + ahead - this.parked.length, maxChannelCredit);
  }

  /** Sends a demand its new cumulative delivery limit. */
  setLimit(channel: PoolChannel, limit: number, nowMs: number): void {
    const isLowered = limit < channel.limit;
    // More credit does not restart the hoarding timer of a demand that already has some.
    if (isLowered || outstandingOf(channel) === 0) channel.creditAtMs = nowMs;
    if (isLowered) channel.loweredFrom = channel.limit;
    channel.limit = limit;
    channel.revision += 1;
    this.#unsentSpares.delete(channel);
    const spareLimit = channel.spare === "offered" ? channel.sparesReceived + 1 : undefined;
    this.send(channel, credit(limit, channel.revision, spareLimit));
  }

  /**
   * Ends a lease that was lost or withdrawn. If the application has the job, it is notified, and
   * the slot stays occupied because the work may still be running.
   */
  endLease(
    lease: HeldLease,
    end: { readonly reason: LeaseEndReason; readonly detail: string },
    nowMs: number,
  ): void {
    if (lease.phase === "parked") {
      this.unpark(lease);
      this.leases.remove(lease);
      return;
    }
    if (lease.phase !== "running") return;
    this.leases.setPhase(lease, "ended");
    lease.endReason = end.reason;
    lease.endDetail = end.detail;
    this.endSave(lease, { kind: "refused", refusal: staleRefusal(lease) });
    if (end.reason === "LEASE_LOST" && wasTooSlow(lease, this.options.settlementTimeoutMs, nowMs)) {
      this.lapses = countLapse(this.lapses, lease.target.leaseDurationMs, nowMs);
    }
    this.leases.schedule(lease, nowMs + lease.target.leaseDurationMs);
    this.emit({ type: "leaseEnded", lease: lease.token, ...end });
  }

  /** Responds to the calls that wait for the lease's latest Save, if any do. */
  endSave(lease: HeldLease, reply: CapabilityReply): void {
    if (lease.save === undefined) return;
    for (const call of lease.save.calls) this.reply(call, reply);
    lease.save = { number: lease.save.number, calls: [] };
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
  removeEnded(lease: HeldLease): void {
    this.settlementCache.add(lease.token, staleRefusal(lease));
    this.leases.remove(lease);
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
    for (const channel of this.channels.values()) {
      if (channel.phase === "joined") sum += outstandingOf(channel);
    }
    return sum;
  }
}
