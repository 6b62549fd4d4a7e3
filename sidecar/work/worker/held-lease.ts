/** A worker's data: its leases, its channels, and the demands behind them. */
import { ChurnMap } from "../../../runtime/pure/collections/churn-map.ts";
import type { Lease, ToDemand } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { Incarnation, NodeId } from "../../../runtime/pure/ports.ts";
import type { TermId } from "../../terms/queue-term.ts";
import type { LeaseEndReason, PulledJob, Settlement } from "./capability-events.ts";
import { IndexedHeap } from "../../../runtime/pure/collections/indexed-heap.ts";
import type { JobState } from "../core/job.ts";
import type { WorkRefusal } from "../core/refusal.ts";

/** A settlement that the demand has not confirmed yet. */
export interface PendingSettlement {
  readonly name: Exclude<Settlement["kind"], "heartbeat" | "save">;
  readonly message: ToDemand;
  /** The calls that wait for the confirmation. Empty if the sidecar itself settled the lease. */
  readonly calls: number[];
}

/**
 * One delivery at the worker. Its phases and their transitions:
 * - `parked`: the application does not have it yet. A pull → running; `parkMs` or a lost channel →
 *   removed.
 * - `running`: the application has it. A settlement → settling; a cancel or lapse → ended.
 * - `settling`: its settlement is not confirmed yet. Settled or a timeout → removed.
 * - `ended`: lost or cancelled, and the application was notified. Its next settlement or a timeout
 *   → removed, but a late result → settling.
 *
 * A lease occupies a slot while it is `running` or `ended`. A `parked` one has a slot reserved,
 * unless it was leased ahead.
 */
export interface HeldLease {
  readonly token: string;
  readonly wire: Lease;
  /** Cleared once the application has the job, because the request may be large. */
  job: PulledJob | undefined;
  readonly target: Target;
  /** It is parked before the jobs of a lower rank. See lease-ahead.ts. */
  readonly rank: number;
  phase: "parked" | "running" | "settling" | "ended";
  /** The process that pulled the job. Its presence stream keeps the lease alive. */
  presence: string | undefined;
  /** Whether the sidecar renews the lease. It does if the job was pulled with a presence. */
  autoRenewed: boolean;
  /** When the application got the job. */
  startedAtMs: number | undefined;
  /** When the lease expires, as far as the worker knows. */
  untilMs: number;
  /** A replicated queue has acknowledged a renewal of it. */
  wasRenewed?: true;
  settlement: PendingSettlement | undefined;
  /** The step that the application runs. */
  step?: string | undefined;
  /** The last checkpoint that the queue has confirmed, or else that of the delivery. */
  checkpoint?: Uint8Array;
  /** Its latest Save. It has a message and calls until the demand has responded. */
  save?: {
    readonly number: bigint;
    readonly message?: ToDemand;
    readonly calls: readonly number[];
  };
  endReason: LeaseEndReason | undefined;
  /** A description of why the lease ended. Empty before that. */
  endDetail: string;
  /** Whether the application sent a result for it that was refused. */
  resultRefused: boolean;
  /** The channel to the demand was lost at some point, so heartbeats may not have arrived. */
  wasDisconnected?: true;
  /** When the timer of the current phase fires. */
  dueMs: number;
  timerIndex: number;
}

/** The worker's end of a channel. */
export interface PoolChannel {
  readonly id: number;
  readonly target: Target;
  /** `asking` until the response to Hello. A `guest` can settle its leases but gets no jobs. */
  phase: "asking" | "joined" | "guest";
  /** The last limit that was sent. `received` counts the deliveries since Admit. */
  limit: number;
  received: number;
  revision: number;
  /**
   * The previous limit, which may still apply until the demand confirms the lower one. Undefined if
   * no withdrawal is pending.
   */
  loweredFrom: number | undefined;
  /**
   * The spare credit. A `withdrawn` one may still be used by a delivery that is in flight. A `used`
   * one is offered again when the worker has room for it.
   */
  spare: "none" | "offered" | "withdrawn" | "used";
  sparesReceived: number;
  /** The number of waiting jobs that the demand last reported. */
  backlog: number;
  /** As the last Admit said. */
  mayLeaseAhead: boolean;
  /** The lease that has paused a tenant. Deliveries go back until its Fail is confirmed. */
  pauseToken?: string | undefined;
  /**
   * When the demand last went from no credit to some, had credit withdrawn, or delivered a job.
   */
  creditAtMs: number;
  renewAtMs: number;
  /**
   * When the last Hello or Renew was sent that a replicated queue has responded to, or at first the
   * pending Hello. Every later delivery was granted after this.
   */
  acknowledgedMs: number;
  /** When the Hello times out. */
  helloDeadlineMs: number;
}

/** Why a demand refused the worker. */
export type TargetRefusal = "full" | "draining" | "incompatible";

/** A worker's record of one demand on its route. */
export interface Target {
  readonly key: string;
  /** Changes only for a replicated queue, whose target follows its primary. */
  nodeId: NodeId;
  /** The latest known term of a replicated queue. Undefined for any other queue. */
  term: TermId | undefined;
  readonly demand: string;
  /** False once the demand is no longer announced. */
  announced: boolean;
  desired: number;
  max: number;
  /** The last known number of connected workers. */
  connected: number;
  announcedRttMs: number | undefined;
  isUnverified: boolean;
  errorRate: number;
  /**
   * Placement has chosen this demand. A channel is opened at `joinAtMs`, once its node is
   * connected.
   */
  chosen: boolean;
  joinAtMs: number;
  /** When it was chosen. Used to give up on an unreachable node. */
  chosenAtMs: number;
  retryAtMs: number;
  refusal: TargetRefusal | undefined;
  reason: string;
  channel: PoolChannel | undefined;
  /** The demand asked for the contract's descriptor set, so the next Hello includes it. */
  wantsDescriptors: boolean;
  /** When the application last got a job of this demand. */
  lastJobAtMs?: number;
  /** The incarnation of the demand's node that granted the leases. 0 until it is known. */
  grantedBy: Incarnation;
  leaseDurationMs: number;
  readonly leases: ChurnMap<number, HeldLease>;
}

/** All leases of a pool, indexed by token and by due time. */
export class LeaseRegistry {
  readonly #leases = new ChurnMap<string, HeldLease>();
  readonly #timers = new IndexedHeap<HeldLease>({
    before: (left, right) => left.dueMs < right.dueMs,
    indexOf: (lease) => lease.timerIndex,
    setIndex: (lease, index) => {
      lease.timerIndex = index;
    },
  });
  #occupied = 0;

  /** The number of leases that are not `settling`. */
  get occupied(): number {
    return this.#occupied;
  }

  get size(): number {
    return this.#leases.size;
  }

  get(token: string): HeldLease | undefined {
    return this.#leases.get(token);
  }

  all(): IterableIterator<HeldLease> {
    return this.#leases.values();
  }

  add(lease: HeldLease): void {
    this.#leases.set(lease.token, lease);
    lease.target.leases.set(leaseKey(lease.wire), lease);
    if (lease.phase !== "settling") this.#occupied += 1;
    this.schedule(lease, lease.dueMs);
  }

  setPhase(lease: HeldLease, phase: HeldLease["phase"]): void {
    if (lease.phase === phase) return;
    if (lease.phase === "settling") this.#occupied += 1;
    else if (phase === "settling") this.#occupied -= 1;
    lease.phase = phase;
  }

  /** Sets the lease's timer. */
  schedule(lease: HeldLease, dueMs: number): void {
    lease.dueMs = dueMs;
    if (dueMs === Infinity) this.#timers.remove(lease);
    else this.#timers.put(lease);
  }

  remove(lease: HeldLease): void {
    if (!this.#leases.delete(lease.token)) return;
    const key = leaseKey(lease.wire);
    if (lease.target.leases.get(key) === lease) lease.target.leases.delete(key);
    if (lease.phase !== "settling") this.#occupied -= 1;
    this.#timers.remove(lease);
  }

  due(nowMs: number): HeldLease | undefined {
    const lease = this.#timers.peek();
    return lease !== undefined && lease.dueMs <= nowMs ? lease : undefined;
  }

  nextDeadlineMs(): number {
    return this.#timers.peek()?.dueMs ?? Infinity;
  }
}

/**
 * A map key for a lease of one demand. Two deliveries of a job only collide if their numbers
 * differ by a multiple of 1,024. Only the low bits of the sequence count, so that the key is exact.
 */
export function leaseKey(lease: Lease): number {
  return (Number(lease.sequence) % 2 ** 43) * 1_024 + (lease.delivery % 1_024);
}

/** The number of deliveries that may still arrive on the channel. */
export function outstandingOf(channel: PoolChannel): number {
  return Math.max(0, (channel.loweredFrom ?? channel.limit) - channel.received);
}

/** The number of entries in one generation of `SettlementCache`. */
const generationSize = 1_024;

/** A settlement that the demand has accepted. */
export interface AcceptedSettlement {
  readonly name: string;
  readonly state: JobState;
}

/** The response to a later settlement of the lease: the same as before, or why it is stale. */
type CachedResponse = AcceptedSettlement | WorkRefusal;

/**
 * The responses for the latest finished leases, so that a repeated call gets the same response. It
 * holds 1,024 to 2,048 entries in two generations. The older generation is dropped as a whole,
 * which makes eviction free.
 */
export class SettlementCache {
  #young = new Map<string, CachedResponse>();
  #old = new Map<string, CachedResponse>();

  get(token: string): CachedResponse | undefined {
    return this.#young.get(token) ?? this.#old.get(token);
  }

  has(token: string): boolean {
    return this.#young.has(token) || this.#old.has(token);
  }

  add(token: string, response: CachedResponse): void {
    if (this.#young.size >= generationSize) {
      this.#old = this.#young;
      this.#young = new Map();
    }
    this.#young.set(token, response);
  }
}
