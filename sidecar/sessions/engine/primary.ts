/**
 * Carries out the calls of the partitions that this pod leads, one after the other for each key.
 * It does not know where records are stored: it asks for them to be loaded and stored.
 *
 * A call *loads* its record, and checks that its term still lasts. If it changes the record, it
 * then *stores* the new one and invalidates the holders at the same time, and responds after both.
 * Reads wait in the same queue, so nobody sees a record before the write of it could be
 * acknowledged.
 */
import { laterStamp, noStamp } from "../../../runtime/pure/stamp.ts";
import { partitionOf } from "../../ring/engine/index.ts";
import type { RecordContext } from "../sharing/next-record.ts";
import type { BackendClient, BackendRequest, Loaded, Stored } from "./backend.ts";
import type { Election } from "./election.ts";
import type { Leases } from "./leases.ts";
import type { CallResult, KeyCall } from "./messages.ts";
import { type Plan, planCall } from "./plan-call.ts";

/** The dependencies and limits of a primary. */
export interface PrimaryOptions {
  readonly election: Pick<Election, "termOf" | "endTerm" | "release">;
  readonly leases: Leases;
  readonly life: RecordContext["life"];
  /** The time on which the relief pods agree, ms since 1970, for a time of the monotonic clock. */
  readonly epochMsOf: (nowMs: number) => number;
  /** Holders are known for this many keys. */
  readonly maxHeldKeys: number;
  /** Fronts may use a cache entry for this long. Undefined: until it is invalidated. */
  readonly maxCacheMs: number | undefined;
  readonly emit: (request: BackendRequest) => void;
}

/** The address of a response. */
export interface Caller {
  readonly channel: number;
  readonly id: number;
}

interface Running extends Caller {
  readonly call: KeyCall;
  term: number;
  plan: Plan | undefined;
  /** Undefined until the backend has responded. */
  stored: Stored | undefined;
  isInvalidated: boolean;
}

interface Resignation {
  readonly partitions: readonly number[];
  isRecalled: boolean;
}

/** This share of the held keys is invalidated together when there are too many. */
const evictedShare = 0.01;

const moved: CallResult = { type: "moved" };

/** The calls of one relief pod. */
export class Primary implements BackendClient {
  readonly #options: PrimaryOptions;
  /** The calls that wait, for each key that is busy with a call or an eviction. */
  readonly #queues = new Map<string, Running[]>();
  readonly #running = new Map<string, Running>();
  readonly #resignations = new Set<Resignation>();
  #lastVersion = noStamp;

  constructor(options: PrimaryOptions) {
    this.#options = options;
  }

  call(caller: Caller, call: KeyCall, nowMs: number): void {
    const { channel, id } = caller;
    const running = {
      channel,
      id,
      call,
      term: 0,
      plan: undefined,
      stored: undefined,
      isInvalidated: true,
    };
    const queue = this.#queues.get(call.key);
    if (queue !== undefined) queue.push(running);
    else {
      this.#queues.set(call.key, [running]);
      this.#startNext(call.key, nowMs);
    }
  }

  loaded(key: string, found: Loaded, nowMs: number): void {
    const running = this.#running.get(key);
    if (running === undefined) return;
    const { call, term, channel } = running;
    const { leases, life, epochMsOf, emit } = this.#options;
    if (found === undefined || !this.#leads(running)) {
      this.#finish(running, moved, nowMs);
      return;
    }
    const context = {
      found: found.record,
      nowMs: epochMsOf(nowMs),
      life,
      relay: 0,
      last: this.#lastVersion,
    };
    const plan = planCall(call, term, context);
    if (plan.record === undefined) {
      this.#finish(running, plan.result, nowMs);
      return;
    }
    running.plan = plan;
    this.#lastVersion = laterStamp(this.#lastVersion, plan.record.stamp);
    emit({ type: "store", entry: [key, plan.record], term, over: found.record });
    if (plan.changes !== "version") return;
    running.isInvalidated = false;
    const onDone = (atMs: number): void => {
      running.isInvalidated = true;
      this.#finishWrite(running, atMs);
    };
    // A front drops its entry before it sends a write, but not before a touch.
    leases.invalidate(
      [key],
      { except: call.type === "touch" ? undefined : channel, onDone },
      nowMs,
    );
  }

  stored(key: string, result: Stored, nowMs: number): void {
    const running = this.#running.get(key);
    if (running === undefined) return;
    running.stored = result;
    // The backend may now have a record of the current term that nobody may be shown.
    if (result === "unknown") this.#options.election.endTerm(partitionOf(key), running.term, nowMs);
    this.#finishWrite(running, nowMs);
  }

  /** Recalls the cache entries of partitions, and releases them when their calls have ended too. */
  resigned(partitions: readonly number[], nowMs: number): void {
    const resignation = { partitions, isRecalled: false };
    this.#resignations.add(resignation);
    const onDone = (atMs: number): void => {
      resignation.isRecalled = true;
      this.#releaseIdle(atMs);
    };
    this.#options.leases.recall(partitions, onDone, nowMs);
  }

  #leads({ call, term }: Running): boolean {
    return this.#options.election.termOf(partitionOf(call.key)) === term;
  }

  #startNext(key: string, nowMs: number): void {
    const { election, leases, emit } = this.#options;
    const term = election.termOf(partitionOf(key));
    const queue = this.#queues.get(key) ?? [];
    const next = term === 0 ? undefined : queue.shift();
    if (next !== undefined) {
      next.term = term;
      this.#running.set(key, next);
      emit({ type: "load", key, term });
      return;
    }
    this.#queues.delete(key);
    for (const { channel, id } of queue) {
      leases.respond(channel, { type: "response", id, result: moved }, undefined, nowMs);
    }
  }

  #finishWrite(running: Running, nowMs: number): void {
    const { plan, stored, isInvalidated } = running;
    if (plan === undefined || stored === undefined || !isInvalidated) return;
    this.#finish(running, stored === "stored" ? plan.result : failureOf(plan, stored), nowMs);
  }

  #finish(running: Running, result: CallResult, nowMs: number): void {
    const { channel, id, call } = running;
    const mayCache = call.type !== "peek" && result.type === "session" && this.#leads(running);
    const { maxCacheMs } = this.#options;
    const response = { type: "response", id, result, mayCache, maxCacheMs } as const;
    this.#options.leases.respond(channel, response, mayCache ? call.key : undefined, nowMs);
    this.#running.delete(call.key);
    this.#startNext(call.key, nowMs);
    if (mayCache) this.#evict(nowMs);
    this.#releaseIdle(nowMs);
  }

  /** The calls of an evicted key wait, because a write would no longer find its holders. */
  #evict(nowMs: number): void {
    const { leases, maxHeldKeys } = this.#options;
    if (leases.holders.size <= maxHeldKeys) return;
    const keys: string[] = [];
    for (const key of leases.holders.keys()) {
      if (keys.length >= maxHeldKeys * evictedShare) break;
      if (!this.#queues.has(key)) keys.push(key);
    }
    for (const key of keys) this.#queues.set(key, []);
    const onDone = (atMs: number): void => {
      for (const key of keys) this.#startNext(key, atMs);
    };
    leases.invalidate(keys, { onDone }, nowMs);
  }

  #releaseIdle(nowMs: number): void {
    if (this.#resignations.size === 0) return;
    const busy = new Set([...this.#running.keys()].map(partitionOf));
    for (const resignation of this.#resignations) {
      const { partitions, isRecalled } = resignation;
      if (!isRecalled || partitions.some((partition) => busy.has(partition))) continue;
      this.#resignations.delete(resignation);
      this.#options.election.release(partitions, nowMs);
    }
  }
}

/** A call that has changed nothing that programs can see may be sent again. */
function failureOf({ changes }: Plan, stored: Exclude<Stored, "stored">): CallResult {
  if (changes === "none" || stored === "rejected") return moved;
  return stored === "full" ? { type: "refused", reason: "full" } : { type: "unknown" };
}
