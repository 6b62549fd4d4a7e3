/** What a provider holds: its leases, the links they came over, the demands behind the links. */
import { ChurnMap } from "../../../runtime/pure/churn-map.ts";
import type { Lease, ToDemand } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { Incarnation, NodeId } from "../../../runtime/pure/ports.ts";
import type { LeaseEndReason, PulledWork, WorkVerb } from "./capability-events.ts";
import { IndexedHeap } from "../../../runtime/pure/indexed-heap.ts";
import type { ItemState } from "./item.ts";
import type { WorkRefusal } from "./refusal.ts";

/** A verb on its way to the demand. */
export interface PendingVerb {
  readonly name: Exclude<WorkVerb["verb"], "heartbeat">;
  readonly message: ToDemand;
  /** Calls that wait for the answer; none when the sidecar itself said it. */
  readonly calls: number[];
}

/**
 * One delivery. Phases and what leaves them:
 * `parked` the application has not got it (pull → running; park time, loss → forgotten) ·
 * `running` it has (verb → settling; cancel, lapse → ended) ·
 * `settling` its verb is not confirmed (Settled, time → forgotten) ·
 * `ended` lost or cancelled, the application was told (its next verb, time → forgotten).
 * All but `settling` fill a slot.
 */
export interface HeldLease {
  readonly token: string;
  /** Another one, and another target, once the queue goes on at another node. */
  wire: Lease;
  /** Undefined once the application has it: the request may be large. */
  item: PulledWork | undefined;
  target: Target;
  phase: "parked" | "running" | "settling" | "ended";
  /** The process that pulled it; its stream keeps the lease alive. */
  presence: string | undefined;
  /** The sidecar renews it: it was pulled with a presence. */
  renewed: boolean;
  /** As far as this side knows the lease lasts until then. */
  untilMs: number;
  verb: PendingVerb | undefined;
  endReason: LeaseEndReason | undefined;
  /** In words; empty while it has not ended. */
  endDetail: string;
  /** The application sent a result for it that was refused. */
  resultRefused: boolean;
  /** The connection to its demand was lost meanwhile, so heartbeats may not have arrived. */
  wasDisconnected?: true;
  /** Next time it needs a look; meaning depends on the phase. */
  dueMs: number;
  timerIndex: number;
}

/** A link to a demand. */
export interface PoolLink {
  readonly link: number;
  readonly target: Target;
  /** `asking` until the answer to Hello; a `guest` may settle what is held and gets nothing. */
  phase: "asking" | "joined" | "guest";
  /** Last limit sent, and deliveries that came since Admit. */
  limit: number;
  received: number;
  revision: number;
  /**
   * The limit that may still hold until the demand confirms a lower one; undefined: none is open.
   */
  loweredFrom: number | undefined;
  /** Items wait at the demand that this link had no credit for. */
  backlog: number;
  /** When it last got its first credit, had some taken back, or sent an item. */
  creditAtMs: number;
  renewAtMs: number;
  /** When an unanswered Hello is given up. */
  askedUntilMs: number;
}

/** Why a demand is not joined. */
export type TargetRefusal = "full" | "draining" | "incompatible";

/** A demand of the capability's route. */
export interface Target {
  readonly key: string;
  readonly nodeId: NodeId;
  readonly demand: string;
  /** False once nobody announces it any more. */
  announced: boolean;
  desired: number;
  max: number;
  /** Providers that are believed to be connected. */
  connected: number;
  announcedRttMs: number | undefined;
  isHearsay: boolean;
  errorRate: number;
  /** Chosen to be joined; a link is opened at `joinAtMs` once its node has a session. */
  chosen: boolean;
  joinAtMs: number;
  /** Chosen since, to give up on a node that cannot be reached. */
  chosenAtMs: number;
  retryAtMs: number;
  refusal: TargetRefusal | undefined;
  reason: string;
  link: PoolLink | undefined;
  /** It asked for the contract's descriptor set: the next Hello has it. */
  wantsDescription: boolean;
  /** Start of the demand's node that granted the leases; 0 before the first Admit. */
  grantedBy: Incarnation;
  leaseDurationMs: number;
  readonly leases: ChurnMap<number, HeldLease>;
}

/** All leases of a pool, by their tokens and by the time they need a look. */
export class LeaseBook {
  readonly #leases = new ChurnMap<string, HeldLease>();
  readonly #timers = new IndexedHeap<HeldLease>({
    before: (left, right) => left.dueMs < right.dueMs,
    indexOf: (lease) => lease.timerIndex,
    setIndex: (lease, index) => {
      lease.timerIndex = index;
    },
  });
  #occupied = 0;

  /** Slots filled. */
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
    this.look(lease, lease.dueMs);
  }

  setPhase(lease: HeldLease, phase: HeldLease["phase"]): void {
    if (lease.phase === phase) return;
    if (lease.phase === "settling") this.#occupied += 1;
    else if (phase === "settling") this.#occupied -= 1;
    lease.phase = phase;
  }

  /** The lease goes on at another demand, under another name. */
  move(lease: HeldLease, target: Target, wire: Lease): void {
    const { target: before, wire: name } = lease;
    if (before.leases.get(leaseKey(name)) === lease) before.leases.delete(leaseKey(name));
    lease.target = target;
    lease.wire = wire;
    target.leases.set(leaseKey(wire), lease);
  }

  /** Sets when the lease needs a look. */
  look(lease: HeldLease, dueMs: number): void {
    lease.dueMs = dueMs;
    if (dueMs === Infinity) this.#timers.remove(lease);
    else this.#timers.put(lease);
  }

  forget(lease: HeldLease): void {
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
 * A lease of one demand as a map key; two deliveries of an item differ unless 1,024 lie between.
 */
export function leaseKey(lease: Lease): number {
  return Number(lease.sequence) * 1_024 + (lease.delivery % 1_024);
}

/** Deliveries that may still come over the link. */
export function outstandingOf(link: PoolLink): number {
  return Math.max(0, (link.loweredFrom ?? link.limit) - link.received);
}

/** Answers of one generation. */
const maxRemembered = 1_024;

/** A verb that took effect. */
export interface RememberedVerb {
  readonly name: string;
  readonly state: ItemState;
}

/** What a later verb for the lease is answered: the same as before, or why it is stale. */
type Remembered = RememberedVerb | WorkRefusal;

/**
 * The latest leases that are over: a copy of a call gets the same answer. Between 1,024
 * and 2,048 of them, in two generations of which the older is forgotten as a whole: nothing has to
 * be looked for to be deleted.
 */
export class RememberedVerbs {
  #young = new Map<string, Remembered>();
  #old = new Map<string, Remembered>();

  get(token: string): Remembered | undefined {
    return this.#young.get(token) ?? this.#old.get(token);
  }

  has(token: string): boolean {
    return this.#young.has(token) || this.#old.has(token);
  }

  add(token: string, verb: Remembered): void {
    if (this.#young.size >= maxRemembered) {
      this.#old = this.#young;
      this.#young = new Map();
    }
    this.#young.set(token, verb);
  }
}
