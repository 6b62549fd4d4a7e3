/**
 * Executes the calls for the partitions that this pod leads, one at a time for each key. It does
 * not know where records are stored: it asks for them to be loaded and stored.
 *
 * A call *loads* its record, and checks that its term still lasts. If it changes the record, it
 * then *stores* the new one and invalidates the holders at the same time, and responds after both.
 * Reads wait in the same queue, so nobody sees a record before the write of it could be
 * acknowledged. A longer life is a change too: a front that still knew the former expiry would
 * report it to programs, and our stores decide by it whether to touch.
 *
 * **Overload.** Calls queue here, where waiting is harmless. If they queued with the votes and
 * acknowledgements, the delay would make primaries lose their terms.
 * - Calls start in *slices*. After each, the primary yields until the host has handled all that has
 *   arrived meanwhile. So the more slowly a pod responds, the fewer calls it admits.
 * - The calls that use the backend at once are limited. One that waits for a holder does not count.
 *   The limit shrinks with each slow response, so that a fast pod does not flood slow owners.
 * - A call counts towards `maxInFlight` once for each slot that its value would fill.
 * - The channels are served round-robin, so that the burst of one front does not hold up the
 *   others.
 * - A call that cannot start within the time that its front has given it is refused.
 *
 * A *straggler* is an owner that is slower than the quorum. Writes do not wait for it, because it
 * would set the pace of the tier. So its backlog may grow until it loses its own partitions.
 */
import { laterStamp, noStamp } from "../../../runtime/pure/stamp.ts";
import { partitionOf } from "../store/records/index.ts";
import type { RecordContext } from "./next-record.ts";
import type { BackendClient, BackendRequest, Loaded, Stored } from "./backend.ts";
import type { Election } from "./election.ts";
import { eventKindOf } from "./events.ts";
import type { Leases } from "./leases.ts";
import {
  type CallResult,
  dropsOwnEntry,
  type KeyCall,
  type KeyEvent,
  onlyCachesValue,
  resultBytesOf,
  valueBytesOf,
} from "./messages.ts";
import { type Plan, planCall } from "./plan-call.ts";

/** The settings that may change while a pod runs. */
export interface PrimarySettings {
  readonly lifetime: RecordContext["lifetime"];
  readonly redis?: RecordContext["redis"];
  /** A lower limit of the calls that use the backend at once. */
  readonly maxInFlight?: number;
  /** No front caches a larger value. @default no value is larger */
  readonly slotBytes?: number;
}

/** The dependencies and limits of a primary. */
export interface PrimaryOptions extends PrimarySettings {
  readonly election: Pick<Election, "termOf" | "endTerm" | "release">;
  readonly leases: Leases;
  /** The time on which the relief pods agree, ms since 1970, for a time of the monotonic clock. */
  readonly epochMsOf: (nowMs: number) => number;
  /** Holders are known for this many keys. */
  readonly maxHeldKeys: number;
  /** Fronts may use a cache entry for this long. Undefined: until it is invalidated. */
  readonly maxCacheMs?: number | undefined;
  /** A call that uses the backend for longer is slow. @default none is */
  readonly slowMs?: number | undefined;
  /** It yields after it has started this many calls. @default it never does */
  readonly sliceCalls?: number | undefined;
  /** After `yield`, call `resume` behind all inputs that have arrived. */
  readonly emit: (request: BackendRequest | { readonly type: "yield" }) => void;
  /** Called when a write that gives an event has been stored. */
  readonly onEvent?: (event: KeyEvent) => void;
}

/** The address of a response. */
export interface Caller {
  readonly channel: number;
  readonly id: number;
}

/** What a front demands of a call. Both are unlimited by default. */
interface CallLimits {
  readonly startByMs?: number;
  readonly maxResponseBytes?: number | undefined;
}

/** Counters since the start. */
export interface PrimaryStats {
  /** Calls that were refused, because they could not start in time. */
  readonly overloadRefusals: number;
}

interface Running extends Caller {
  readonly call: KeyCall;
  readonly startByMs: number;
  readonly maxResponseBytes: number;
  readonly partition: number;
  term: number;
  startedAtMs: number;
  /** The slots that its value would fill beyond the first, while it uses the backend. */
  extraSlots: number;
  plan: Plan | undefined;
  /** Undefined until the backend has responded. */
  stored: Stored | undefined;
  isInvalidated: boolean;
}

interface Resignation {
  readonly partitions: readonly number[];
  /** The calls of the ended terms that still run. */
  readonly running: Set<Running>;
  isRecalled: boolean;
}

/** This share of the held keys is invalidated together when there are too many. */
const evictedShare = 0.01;

/** Memory for the calls that wait or run, and the cost of a call beside its value. */
const callMemory = { allBytes: 64 * 1_048_576, channelBytes: 20 * 1_048_576, callBytes: 1_024 };

/** The limit of calls at the backend halves in a slow round trip, and grows slowly again. */
const window = { min: 8, first: 64, max: 256, perSlowCall: -1 / 2, perFastCall: 1 / 8 } as const;

/** Late calls are looked for at most this often. */
const sweepMs = 100;
/** A call that has less time left than this is unlikely to come again. */
const lastTryMs = 500;

const moved: CallResult = { type: "moved" };

/** The calls of one relief pod. */
export class Primary implements BackendClient {
  readonly #options: PrimaryOptions;
  /** The calls that wait, for each key that is busy with a call or an eviction. */
  readonly #queues = new Map<string, Running[]>();
  readonly #running = new Map<string, Running>();
  readonly #resignations = new Set<Resignation>();
  /** The keys whose next call waits for admission, by its channel. The first of each is next. */
  readonly #blocked = new Map<number, Set<string>>();
  /** The memory of each channel that has calls. */
  readonly #channelBytes = new Map<number, number>();
  #allBytes = 0;
  #inFlight = 0;
  /** Those of all calls in flight. */
  #extraSlots = 0;
  #window: number = window.first;
  #startedInSlice = 0;
  #sweepAtMs = Infinity;
  #overloadRefusals = 0;
  #settings: PrimarySettings;
  #lastVersion = noStamp;

  constructor(options: PrimaryOptions) {
    this.#options = options;
    this.#settings = options;
  }

  /** Whether it has no calls, and has released every partition that it has resigned. */
  get isIdle(): boolean {
    return this.#queues.size === 0 && this.#resignations.size === 0;
  }

  configure(settings: PrimarySettings): void {
    this.#settings = settings;
  }

  get stats(): PrimaryStats {
    return { overloadRefusals: this.#overloadRefusals };
  }

  nextDeadlineMs(): number {
    return this.#sweepAtMs;
  }

  /** Refuses the calls that are late. */
  advance(nowMs: number): void {
    if (nowMs < this.#sweepAtMs) return;
    let firstMs = Infinity;
    for (const [key, queue] of this.#queues) {
      const { late = [], timely = [] } = Object.groupBy(queue, ({ startByMs }) =>
        startByMs <= nowMs ? "late" : "timely",
      );
      this.#queues.set(key, timely);
      for (const it of late) this.#refuse(it, nowMs);
      for (const it of timely) firstMs = Math.min(firstMs, it.startByMs);
    }
    this.#sweepAtMs = Math.max(firstMs, nowMs + sweepMs);
  }

  /** Begins the next slice. */
  resume(nowMs: number): void {
    this.#startedInSlice = 0;
    this.#admit(nowMs);
  }

  call(caller: Caller & CallLimits, call: KeyCall, nowMs: number): void {
    const { channel, id, startByMs = Infinity, maxResponseBytes = Infinity } = caller;
    const running = {
      channel,
      id,
      call,
      startByMs,
      maxResponseBytes,
      partition: partitionOf(call.key),
      term: 0,
      startedAtMs: Infinity,
      extraSlots: 0,
      plan: undefined,
      stored: undefined,
      isInvalidated: true,
    };
    const channelBytes = this.#reserve(channel, costOf(call));
    if (channelBytes > callMemory.channelBytes || this.#allBytes > callMemory.allBytes) {
      // The call waits at its front, which sends it again while it has time.
      if (startByMs - nowMs > lastTryMs) this.#respond(running, moved, false, nowMs);
      else this.#refuse(running, nowMs);
      return;
    }
    const queue = this.#queues.get(call.key);
    if (queue !== undefined) queue.push(running);
    else {
      this.#queues.set(call.key, [running]);
      this.#startNext(call.key, nowMs);
    }
    if (running.term === 0) this.#sweepAtMs = Math.min(this.#sweepAtMs, startByMs + sweepMs);
  }

  loaded(key: string, found: Loaded, nowMs: number): void {
    const running = this.#running.get(key);
    if (running === undefined) return;
    const { call, term, channel } = running;
    const { leases, epochMsOf, emit } = this.#options;
    if (found === undefined || !this.#leads(running)) {
      this.#leaveBackend(running, nowMs);
      this.#finish(running, moved, nowMs);
      return;
    }
    const context = {
      found: found.record,
      nowMs: epochMsOf(nowMs),
      lifetime: this.#settings.lifetime,
      redis: this.#settings.redis,
      last: this.#lastVersion,
    };
    const plan = this.#fitResponse(planCall(call, term, context), running);
    if (plan.record === undefined) {
      this.#leaveBackend(running, nowMs);
      this.#finish(running, plan.result, nowMs);
      return;
    }
    running.plan = plan;
    this.#countSlots(running, plan.record.value?.length ?? 0);
    this.#lastVersion = laterStamp(this.#lastVersion, plan.record.version);
    emit({ type: "store", entry: [key, plan.record], term, over: found.record });
    if (!plan.isChange) return;
    running.isInvalidated = false;
    const onDone = (atMs: number): void => {
      running.isInvalidated = true;
      this.#finishWrite(running, atMs);
    };
    leases.invalidate([key], { except: dropsOwnEntry(call) ? channel : undefined, onDone }, nowMs);
  }

  stored(key: string, result: Stored, nowMs: number): void {
    const running = this.#running.get(key);
    if (running === undefined) return;
    running.stored = result;
    const kind = running.plan && eventKindOf(running.call, running.plan.result);
    if (kind !== undefined && result === "stored")
      this.#options.onEvent?.({ type: "event", kind, key });
    // The backend may now have a record of the current term that must not be served.
    if (result === "unknown")
      this.#options.election.endTerm(running.partition, running.term, nowMs);
    this.#leaveBackend(running, nowMs);
    this.#finishWrite(running, nowMs);
  }

  /** Recalls the cache entries of partitions, and releases them when their calls have ended too. */
  resigned(partitions: readonly number[], nowMs: number): void {
    const resigned = new Set(partitions);
    const running = [...this.#running.values()].filter((it) => resigned.has(it.partition));
    const resignation = { partitions, running: new Set(running), isRecalled: false };
    this.#resignations.add(resignation);
    const onDone = (atMs: number): void => {
      resignation.isRecalled = true;
      this.#releaseIdle(atMs);
    };
    this.#options.leases.recall(partitions, onDone, nowMs);
  }

  /** A front has reserved memory for the response, without knowing the size of the value. */
  #fitResponse(plan: Plan, { call, maxResponseBytes }: Running): Plan {
    const { slotBytes = Infinity } = this.#settings;
    let { result } = plan;
    if (result.type === "session" && (result.value?.length ?? 0) > slotBytes) {
      if (onlyCachesValue(call)) result = { ...result, value: undefined };
    }
    const sizeBytes = resultBytesOf(result);
    if (sizeBytes <= maxResponseBytes) return result === plan.result ? plan : { ...plan, result };
    return { result: { type: "oversized", sizeBytes }, isChange: false };
  }

  #countSlots(running: Running, valueBytes: number): void {
    const { slotBytes = Infinity } = this.#settings;
    const extraSlots = Math.max(0, Math.ceil(valueBytes / slotBytes) - 1);
    this.#extraSlots += extraSlots - running.extraSlots;
    running.extraSlots = extraSlots;
  }

  #leads({ partition, term }: Running): boolean {
    return this.#options.election.termOf(partition) === term;
  }

  /** @returns the bytes of the channel's calls. */
  #reserve(channel: number, sizeBytes: number): number {
    const channelBytes = (this.#channelBytes.get(channel) ?? 0) + sizeBytes;
    if (channelBytes === 0) this.#channelBytes.delete(channel);
    else this.#channelBytes.set(channel, channelBytes);
    this.#allBytes += sizeBytes;
    return channelBytes;
  }

  #respond({ channel, id, call }: Running, result: CallResult, mayCache: boolean, nowMs: number) {
    this.#reserve(channel, -costOf(call));
    const { leases, maxCacheMs } = this.#options;
    const response = { type: "response", id, result, mayCache, maxCacheMs } as const;
    leases.respond(channel, response, mayCache ? call.key : undefined, nowMs);
  }

  #refuse(running: Running, nowMs: number): void {
    this.#overloadRefusals += 1;
    this.#respond(running, { type: "overloaded" }, false, nowMs);
  }

  get #isBusy(): boolean {
    const isSliceOver = this.#startedInSlice === this.#options.sliceCalls;
    const freeSlots = (this.#settings.maxInFlight ?? Infinity) - this.#extraSlots;
    const maxInFlight = Math.min(this.#window, freeSlots);
    return isSliceOver || this.#inFlight >= maxInFlight;
  }

  #leaveBackend(running: Running, nowMs: number): void {
    const { startedAtMs } = running;
    const isSlow = nowMs - startedAtMs > (this.#options.slowMs ?? Infinity);
    // A call that the own store has served, or that had few beside it, does not test the limit.
    if (isSlow || (nowMs > startedAtMs && this.#inFlight >= this.#window)) {
      const wanted = this.#window + (isSlow ? window.perSlowCall : window.perFastCall);
      this.#window = Math.max(window.min, Math.min(wanted, window.max));
    }
    this.#inFlight -= 1;
    this.#countSlots(running, 0);
    this.#admit(nowMs);
  }

  #admit(nowMs: number): void {
    if (this.#blocked.size === 0) return;
    // The loop meets a channel again after it has moved to the end.
    for (const [channel, keys] of this.#blocked) {
      if (this.#isBusy) return;
      const [key = ""] = keys;
      keys.delete(key);
      this.#blocked.delete(channel);
      if (keys.size > 0) this.#blocked.set(channel, keys);
      this.#startNext(key, nowMs);
    }
  }

  #startNext(key: string, nowMs: number): void {
    const { election, emit, sliceCalls } = this.#options;
    const queue = this.#queues.get(key) ?? [];
    const [next] = queue;
    const term = next === undefined ? 0 : election.termOf(next.partition);
    if (next === undefined || term === 0) {
      this.#queues.delete(key);
      for (const waiting of queue) this.#respond(waiting, moved, false, nowMs);
    } else if (this.#isBusy) {
      const keys = this.#blocked.get(next.channel) ?? new Set();
      this.#blocked.set(next.channel, keys.add(key));
    } else {
      queue.shift();
      next.term = term;
      next.startedAtMs = nowMs;
      this.#inFlight += 1;
      this.#countSlots(next, valueBytesOf(next.call));
      this.#running.set(key, next);
      emit({ type: "load", key, term });
      if ((this.#startedInSlice += 1) === sliceCalls) emit({ type: "yield" });
    }
  }

  #finishWrite(running: Running, nowMs: number): void {
    const { plan, stored, isInvalidated } = running;
    if (plan === undefined || stored === undefined || !isInvalidated) return;
    this.#finish(running, stored === "stored" ? plan.result : failureOf(plan, stored), nowMs);
  }

  #finish(running: Running, result: CallResult, nowMs: number): void {
    const { call } = running;
    const mayCache = call.type !== "peek" && result.type === "session" && this.#leads(running);
    this.#respond(running, result, mayCache, nowMs);
    this.#running.delete(call.key);
    this.#startNext(call.key, nowMs);
    if (mayCache) this.#evict(nowMs);
    if (this.#resignations.size === 0) return;
    for (const resignation of this.#resignations) resignation.running.delete(running);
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
    for (const resignation of this.#resignations) {
      const { partitions, running, isRecalled } = resignation;
      if (!isRecalled || running.size > 0) continue;
      this.#resignations.delete(resignation);
      this.#options.election.release(partitions, nowMs);
    }
  }
}

function costOf(call: KeyCall): number {
  return callMemory.callBytes + valueBytesOf(call);
}

/** A call that has changed nothing that programs can see may be sent again. */
function failureOf({ isChange }: Plan, stored: Exclude<Stored, "stored">): CallResult {
  if (!isChange || stored === "rejected") return moved;
  return stored === "unknown" ? { type: "unknown" } : { type: "refused", reason: stored };
}
