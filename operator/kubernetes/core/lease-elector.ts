/**
 * Leader election with a Lease object. The leader renews the Lease every 2 s. The other candidates
 * poll it. When it has not changed for 15 s on a candidate's own clock, that candidate writes its
 * identity into it. The write is conditional on the `resourceVersion`, so only one succeeds. A
 * leader that could not renew for 10 s steps down, 5 s before another may take over.
 *
 * States:
 * - idle: before `start`.
 * - following: another candidate leads, or none. Left when our write succeeds (leading).
 * - leading: left when a renewal is too late or another holder is found (ended), or by `release`.
 * - releasing: a last write clears the holder, and is repeated after a conflict. Left by any other
 *   response or after 3 s (ended).
 * - ended: final. To lead again, a program starts over with a new elector and fresh caches.
 *
 * The timestamps in the Lease are never compared with our clock, so clock skew does not matter.
 * Only the time at which we saw it change counts.
 *
 * Source: k8s.io/client-go `tools/leaderelection`. Differences: a retry waits for at most 1.2
 * periods instead of 2.2, and never beyond the time when the Lease can be acquired.
 */
import type { Random } from "../../../runtime/pure/ports.ts";

/** The timing of an election. It must satisfy retryPeriod · 1.2 < renewDeadline < leaseDuration. */
export interface ElectionOptions {
  /** How long other candidates wait after the last change of the Lease. @default 15,000 */
  readonly leaseDurationMs?: number;
  /** A leader that could not renew for this long steps down. @default 10,000 */
  readonly renewDeadlineMs?: number;
  /** The time between polls, and between renewals. @default 2,000 */
  readonly retryPeriodMs?: number;
}

/** The fields of a Lease that the election uses. */
export interface LeaseRecord {
  /** The holder's identity, or "" if the Lease was released. */
  readonly holder: string;
  /** How long other candidates must wait. */
  readonly durationMs: number;
  /** Changes with each write. */
  readonly resourceVersion: string;
  /** The holder has lost its permission to write for good, so nobody has to wait. @default false */
  readonly isOrphaned?: boolean;
}

export type ElectionInput =
  | { readonly type: "start" }
  /** The response to `read`. The record is undefined if there is no Lease. */
  | { readonly type: "seen"; readonly record: LeaseRecord | undefined }
  /** The response to `write`, with the Lease as it is now stored. */
  | { readonly type: "written"; readonly record: LeaseRecord }
  /** A `read` or `write` has failed. `conflict` means that another client wrote first. */
  | { readonly type: "failed"; readonly conflict: boolean }
  /** The host was suspended, so our clock missed this time. It shortens a leader's term. */
  | { readonly type: "slept"; readonly sleptMs: number }
  /** Releases the Lease. */
  | { readonly type: "release" };

/** An effect that the caller must carry out. At most one request is in flight. */
export type ElectionEffect =
  | { readonly type: "read" }
  | {
      readonly type: "write";
      /** The expected version. Undefined if the Lease must not exist. */
      readonly resourceVersion: string | undefined;
      /** `take` sets a new holder, `renew` the same one, and `release` none. */
      readonly purpose: "take" | "renew" | "release";
    }
  | { readonly type: "elected" }
  /** The leadership is lost, and nothing may be written any more. Emitted once, after `elected`. */
  | { readonly type: "lost"; readonly why: "notRenewed" | "taken" | "released" }
  /** The holder has changed. "" means that there is none. */
  | { readonly type: "leaderChanged"; readonly holder: string }
  /** The election is over. Emitted once. */
  | { readonly type: "ended" };

type State =
  | { readonly type: "idle" | "ended" }
  | { readonly type: "following" }
  | { readonly type: "leading"; heldUntilMs: number }
  | { readonly type: "releasing"; readonly untilMs: number; sent: boolean };

const defaultTimes = { leaseDurationMs: 15_000, renewDeadlineMs: 10_000, retryPeriodMs: 2_000 };

/** Followers spread their retries over this fraction of a period. */
const jitter = 0.2;

/** A release without a response is abandoned after this time. The Lease then expires by itself. */
const releaseTimeoutMs = 3_000;

/** The state machine of one candidate. */
export class LeaseElector {
  readonly identity: string;
  /** The options, with defaults filled in. */
  readonly times: Required<ElectionOptions>;
  readonly #random: Random;
  #state: State = { type: "idle" };
  #record: LeaseRecord | undefined;
  /** The holder in the last `leaderChanged`. Undefined before the first one. */
  #reportedHolder: string | undefined;
  /** When we last saw the Lease change. */
  #changedAtMs = 0;
  /** The request in flight. */
  #inFlight: "read" | "write" | undefined;
  #sentAtMs = 0;
  #nextRequestMs = Infinity;

  /** @throws {RangeError} if the identity is empty or the times are inconsistent. */
  constructor(identity: string, options: ElectionOptions, random: Random) {
    const times = { ...defaultTimes, ...options };
    const { leaseDurationMs, renewDeadlineMs, retryPeriodMs } = times;
    if (
      identity === "" ||
      !(retryPeriodMs > 0) ||
      !(renewDeadlineMs > retryPeriodMs * (1 + jitter)) ||
      !(leaseDurationMs > renewDeadlineMs)
    ) {
      throw new RangeError(
        `leader election "${identity}": the identity must not be empty, and the times must ` +
          `satisfy 0 < retryPeriodMs ${retryPeriodMs} · 1.2 < ` +
          `renewDeadlineMs ${renewDeadlineMs} < leaseDurationMs ${leaseDurationMs}`,
      );
    }
    this.identity = identity;
    this.times = times;
    this.#random = random;
  }

  /** The last observed holder, or "" if there is none. */
  get holder(): string {
    return this.#record?.holder ?? "";
  }

  /** Whether this candidate may write now. Check it before each write. */
  isLeader(nowMs: number): boolean {
    return this.#state.type === "leading" && nowMs < this.#state.heldUntilMs;
  }

  /** Handles one input. A response that matches no request is ignored. */
  handle(input: ElectionInput, nowMs: number): ElectionEffect[] {
    if (this.#state.type === "ended") return [];
    // Advance time first, so that a late response cannot extend the leadership.
    const late = this.advance(nowMs);
    if (this.#hasEnded()) return late;
    switch (input.type) {
      case "start":
        return this.#state.type === "idle" ? this.#start(nowMs) : late;
      case "seen":
        return this.#completeRequest("read") ? [...late, ...this.#seen(input.record, nowMs)] : late;
      case "written":
        return this.#completeRequest("write")
          ? [...late, ...this.#written(input.record, nowMs)]
          : late;
      case "failed":
        return [...late, ...this.#failed(input.conflict, nowMs)];
      case "slept":
        return [...late, ...this.#slept(input.sleptMs, nowMs)];
      case "release":
        return [...late, ...this.#release(nowMs)];
      default: {
        const unknown: never = input;
        throw new Error(`unreachable: ${JSON.stringify(unknown)}`);
      }
    }
  }

  /** When to call `advance`. Infinity if only an input can change anything. */
  nextDeadlineMs(): number {
    const requestMs = this.#inFlight === undefined ? this.#nextRequestMs : Infinity;
    if (this.#state.type === "leading") return Math.min(requestMs, this.#state.heldUntilMs);
    if (this.#state.type === "releasing") return this.#state.untilMs;
    return this.#state.type === "following" ? requestMs : Infinity;
  }

  advance(nowMs: number): ElectionEffect[] {
    if (nowMs < this.nextDeadlineMs()) return [];
    switch (this.#state.type) {
      case "leading":
        if (nowMs >= this.#state.heldUntilMs) return this.#end("notRenewed");
        return [this.#write("renew", nowMs)];
      case "releasing":
        return this.#end(undefined);
      case "following":
        return [this.#read(nowMs)];
      default:
        return [];
    }
  }

  #hasEnded(): boolean {
    return this.#state.type === "ended";
  }

  #start(nowMs: number): ElectionEffect[] {
    this.#state = { type: "following" };
    return [this.#read(nowMs)];
  }

  #completeRequest(request: "read" | "write"): boolean {
    if (this.#inFlight !== request) return false;
    this.#inFlight = undefined;
    return true;
  }

  #seen(record: LeaseRecord | undefined, nowMs: number): ElectionEffect[] {
    const effects = this.#observe(record, nowMs);
    if (this.#state.type === "leading") {
      // We read the Lease after a conflict. Check that we still hold it.
      if (record?.holder !== this.identity) return [...effects, ...this.#end("taken")];
      return [...effects, this.#write("renew", nowMs)];
    }
    if (this.#state.type === "releasing") return [...effects, ...this.#clearHolder(nowMs)];
    if (this.#state.type !== "following") return effects;
    if (nowMs >= this.#freeAtMs()) return [...effects, this.#write("take", nowMs)];
    this.#nextRequestMs = Math.min(this.#retryAtMs(nowMs), this.#freeAtMs());
    return effects;
  }

  #written(record: LeaseRecord, nowMs: number): ElectionEffect[] {
    const effects = this.#observe(record, nowMs);
    if (this.#state.type === "releasing") return [...effects, ...this.#clearHolder(nowMs)];
    // Counted from when the write was sent, because the server may have applied it that early.
    const heldUntilMs = this.#sentAtMs + this.times.renewDeadlineMs;
    if (nowMs >= heldUntilMs) {
      // The response is too late to rely on. A follower polls again. A leader has already ended.
      this.#nextRequestMs = nowMs;
      return effects;
    }
    this.#nextRequestMs = this.#sentAtMs + this.times.retryPeriodMs;
    if (this.#state.type === "leading") {
      this.#state.heldUntilMs = heldUntilMs;
      return effects;
    }
    this.#state = { type: "leading", heldUntilMs };
    return [...effects, { type: "elected" }];
  }

  #failed(conflict: boolean, nowMs: number): ElectionEffect[] {
    const request = this.#inFlight;
    if (request === undefined) return [];
    this.#inFlight = undefined;
    if (conflict && request === "write") {
      // A renewal that timed out may have been applied, so a release can meet a conflict too.
      if (this.#state.type === "releasing") this.#state.sent = false;
      return [this.#read(nowMs)];
    }
    if (this.#state.type === "releasing") return this.#end(undefined);
    this.#nextRequestMs = this.#retryAtMs(nowMs);
    return [];
  }

  /**
   * A follower waits on its own clock, so a suspension only makes it wait longer, which is safe.
   */
  #slept(sleptMs: number, nowMs: number): ElectionEffect[] {
    // A request in flight is also older than it seems.
    this.#sentAtMs -= sleptMs;
    if (this.#state.type === "leading") this.#state.heldUntilMs -= sleptMs;
    return this.advance(nowMs);
  }

  #release(nowMs: number): ElectionEffect[] {
    if (this.#state.type === "releasing") return [];
    if (this.#state.type !== "leading") return this.#end(undefined);
    this.#state = { type: "releasing", untilMs: nowMs + releaseTimeoutMs, sent: false };
    const lost: ElectionEffect = { type: "lost", why: "released" };
    // Wait for a renewal in flight, because it changes the expected version.
    return this.#inFlight === undefined ? [lost, ...this.#clearHolder(nowMs)] : [lost];
  }

  /** Clears the holder and then ends. Only a conflict leads to another attempt. */
  #clearHolder(nowMs: number): ElectionEffect[] {
    if (this.#state.type !== "releasing") return [];
    const ours = this.#record?.holder === this.identity;
    if (this.#state.sent || !ours) return this.#end(undefined);
    this.#state.sent = true;
    return [this.#write("release", nowMs)];
  }

  #end(why: "notRenewed" | "taken" | undefined): ElectionEffect[] {
    this.#state = { type: "ended" };
    const ended: ElectionEffect = { type: "ended" };
    return why === undefined ? [ended] : [{ type: "lost", why }, ended];
  }

  /** Stores the record, and the time if it has changed. */
  #observe(record: LeaseRecord | undefined, nowMs: number): ElectionEffect[] {
    if (this.#record?.resourceVersion !== record?.resourceVersion) this.#changedAtMs = nowMs;
    this.#record = record;
    const holder = record?.holder ?? "";
    if (holder === this.#reportedHolder) return [];
    this.#reportedHolder = holder;
    return [{ type: "leaderChanged", holder }];
  }

  /** The time from which the Lease may be acquired. */
  #freeAtMs(): number {
    const record = this.#record;
    // If we are the holder, an earlier incarnation of this process wrote that, and it is gone.
    const free = record === undefined || record.holder === "" || record.holder === this.identity;
    if (free || record.isOrphaned === true) return -Infinity;
    return this.#changedAtMs + record.durationMs;
  }

  #retryAtMs(nowMs: number): number {
    return nowMs + this.times.retryPeriodMs * (1 + jitter * this.#random.next());
  }

  #read(nowMs: number): ElectionEffect {
    this.#inFlight = "read";
    this.#sentAtMs = nowMs;
    return { type: "read" };
  }

  #write(purpose: "take" | "renew" | "release", nowMs: number): ElectionEffect {
    this.#inFlight = "write";
    this.#sentAtMs = nowMs;
    return { type: "write", resourceVersion: this.#record?.resourceVersion, purpose };
  }
}
