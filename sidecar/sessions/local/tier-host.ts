import { hash } from "node:crypto";
import { mkdirSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { SessionTierSettings } from "../../../resources/settings/index.ts";
import { type Result, refusal } from "../../refusals/refusal.ts";
import type { TierView } from "../service/session-values.ts";
import type { TierResource } from "../service/tier-resource.ts";
import type { TierRefusal, TierState } from "../service/tier-state.ts";
import {
  busy,
  type Counts,
  defaultLifetime,
  lifetimeOf,
  layoutVersion,
  type SessionLifetime,
  TableError,
  parseHex64,
} from "../table/index.ts";
import type { Health, Logger, Timers } from "../../../runtime/index.ts";
import type { Clock } from "../../../runtime/pure/ports.ts";
import type * as Shm from "../shm/index.ts";
import type { SessionCall } from "./session-calls.ts";
import { errorMessage } from "../../../runtime/error-message.ts";

/** The dependencies of a tier. */
export interface TierComponents {
  /** A memory-backed folder that is shared with the applications. */
  readonly folder: string;
  readonly logger: Logger;
  readonly timers: Timers;
  readonly health: Pick<Health, "set">;
  /** The clock by which cache entries and their leases expire. @default `realHostClock` */
  readonly machineClock?: Clock;
}

/**
 * How often the table is checked. It is also the longest pause between two attempts to create it.
 */
const checkPeriodMs = 10_000;
/**
 * The first delay of the exponential backoff. Programs release a retired table within half a
 * second, which may free enough memory.
 */
const firstRetryMs = 500;

/** With a sample at least every 10 s, these cover at most 5 minutes. */
const maxSamples = 30;

/** The increase of a counter over its last samples. */
class RecentGrowth {
  /** Never empty after the first sample. */
  #counts: number[] = [];

  sample(count: number): void {
    // The counter was reset, as happens with a new table.
    if (count < (this.#counts.at(-1) ?? 0)) this.#counts = [0];
    this.#counts.push(count);
    if (this.#counts.length > maxSamples) this.#counts.shift();
  }

  /** The increase from the oldest sample to `count`. 0 before the first sample. */
  increaseTo(count: number): number {
    return Math.max(0, count - (this.#counts[0] ?? count));
  }
}

type DesiredTable = Pick<Shm.SharedTableOptions, "request" | "hashSeed">;

/**
 * Owns the table of one tier. It creates the table when the sidecar starts, replaces it when the
 * configuration changes, and retries while that fails.
 */
export class TierHost {
  readonly name: string;
  readonly #file: string;
  readonly #components: TierComponents;
  #lifetime = defaultLifetime;
  #desired: DesiredTable = {};
  /** In a shared tier the table is only a cache, so an eviction loses no session. */
  #isCache = false;
  /** The configuration that produced `#refused` and the table. */
  #applied: DesiredTable | undefined;
  /** Why the last attempt produced no table. */
  #refused: TierRefusal | undefined;
  #reported: TierRefusal | undefined;
  #retries = 0;
  readonly #recentEvictions = new RecentGrowth();
  /** Loaded with the first table, because the code that maps memory adds 9 MB to a process. */
  #shm: typeof Shm | undefined;
  #table: Shm.SharedTable | undefined;
  #opening: Promise<void> | undefined;
  #cancelRetry: (() => void) | undefined;
  #isClosed = false;

  constructor(tier: TierResource, components: TierComponents) {
    this.name = tier.name;
    this.#file = join(components.folder, fileNameOf(tier));
    this.#components = components;
  }

  /**
   * Whether this host can apply a configuration. If not, it is for another tier with the same name.
   */
  isFor(tier: TierResource): boolean {
    return basename(this.#file) === fileNameOf(tier);
  }

  /** Applies a configuration. Resolves when the table exists or has been refused. */
  async configure(tier: TierResource): Promise<void> {
    this.#lifetime = lifetimeOf(tier.settings);
    this.#isCache = tier.participants !== undefined;
    const { hashSeed } = tier.participants ?? tier.settings.table;
    const desired = desiredTableOf({ ...tier.settings.table, hashSeed });
    if (!isDeepStrictEqual(desired, this.#desired)) this.#desired = desired;
    if (this.#applied !== this.#desired) await this.#open();
  }

  /** Undefined while the table is being created. */
  get state(): TierState | undefined {
    if (this.#applied !== this.#desired) return undefined;
    const refused = this.#problem;
    return {
      name: this.name,
      refused,
      ...this.#stats,
    };
  }

  get view(): TierView & { readonly table: string } {
    const { entries, capacity, hits, misses, evictions } = this.#stats;
    return {
      name: this.name,
      table: this.#file,
      tableLayout: layoutVersion,
      entries,
      capacity,
      entrySizeBytes: this.#table?.entrySizeBytes ?? this.#desired.request?.entrySizeBytes ?? 0,
      ttlMs: this.#lifetime.ttlMs,
      maxAgeMs: this.#lifetime.maxAgeMs,
      maxAgeYields: this.#lifetime.maxAgeYields,
      hits: { front: hits },
      misses,
      evictions,
      recentEvictions: this.#recentEvictions.increaseTo(evictions),
      ...(this.#isServing ? {} : { notServing: this.#notServingReason }),
    };
  }

  /** The timeouts of the tier's sessions. */
  get lifetime(): SessionLifetime {
    return this.#lifetime;
  }

  /** The current table, if there is one. */
  get table(): Shm.SharedTable | undefined {
    return this.#table;
  }

  /** The counts of all processes since the table was created. */
  get counts(): Counts | undefined {
    return this.#table?.counts;
  }

  /** Runs a call on the table, and retries it for 100 ms while the table is busy. */
  async run<T>(call: SessionCall<T>): Promise<Result<T>> {
    if (this.#table === undefined) await this.#opening;
    const shm = this.#shm;
    if (this.#table === undefined || shm === undefined) {
      return refusal("TABLE_UNUSABLE", this.#notServingReason);
    }
    try {
      // The table may be replaced between two attempts.
      return await shm.retryWhileBusy(
        () => (this.#table === undefined ? busy : call(this.#table, this.#lifetime)),
        () => this.#table?.refusal,
        () => this.#table?.isMigrating === true,
      );
    } catch (error) {
      const refused = refusalOf(error, shm);
      if (refused === undefined) throw error;
      return refused;
    }
  }

  /** Closes the table. It stays for the applications, and for the next start. */
  async close(): Promise<void> {
    await (await this.#detach())?.close();
  }

  /** Removes the table, because its tier was deleted. */
  async remove(): Promise<void> {
    const table = await this.#detach();
    this.#components.health.set(`tier ${this.name}`, undefined);
    try {
      await table?.remove();
    } catch (error) {
      this.#components.logger.warn({ tier: this.name, err: error }, "cannot remove a table");
    }
  }

  async #detach(): Promise<Shm.SharedTable | undefined> {
    this.#isClosed = true;
    this.#cancelRetry?.();
    await this.#opening;
    const table = this.#table;
    this.#table = undefined;
    return table;
  }

  get #stats(): Omit<TierState, "name" | "refused"> {
    const { hit: hits = 0, miss: misses = 0, evict = 0 } = this.counts ?? {};
    const { entryCount: entries = 0, capacity = 0 } = this.#table ?? {};
    return { entries, capacity, hits, misses, evictions: this.#isCache ? 0 : evict };
  }

  get #isServing(): boolean {
    return this.#table !== undefined && this.#table.refusal === undefined;
  }

  /**
   * Why the table is not as configured now. It may have been lost, or replaced, since the last
   * attempt.
   */
  get #problem(): TierRefusal | undefined {
    if (this.#refused !== undefined) return this.#refused;
    const { refusal: lost, outdated } = this.#table ?? {};
    if (lost !== undefined) return this.#refusalOf(lost);
    if (outdated === undefined) return undefined;
    const { message, fitsAfterRestart } = outdated;
    return { code: fitsAfterRestart ? "RESTART_NEEDED" : "VOLUME_TOO_SMALL", message };
  }

  #refusalOf(error: unknown): TierRefusal {
    const message = errorMessage(error);
    const isTooSmall = this.#shm !== undefined && error instanceof this.#shm.NoSpaceError;
    return { code: isTooSmall ? "VOLUME_TOO_SMALL" : "REFUSED", message };
  }

  get #notServingReason(): string {
    const why = this.#problem?.message ?? "it is being created";
    return `The SessionTier ${this.name} has no table: ${why}.`;
  }

  #open(): Promise<void> {
    this.#cancelRetry?.();
    this.#opening ??= this.#openDesired();
    return this.#opening;
  }

  async #openDesired(): Promise<void> {
    do {
      const desired = this.#desired;
      if (this.#applied !== desired) this.#retries = 0;
      this.#refused = await this.#tryOpen(desired);
      this.#report(this.#applied !== desired);
      this.#applied = desired;
    } while (this.#applied !== this.#desired && !this.#isClosed);
    this.#opening = undefined;
    this.#scheduleCheck();
  }

  #scheduleCheck(): void {
    if (this.#isClosed) return;
    if (this.#table !== undefined) this.#recentEvictions.sample(this.#stats.evictions);
    const isHealthy = this.#problem === undefined;
    const backoffMs = firstRetryMs * 2 ** this.#retries;
    this.#retries = isHealthy ? 0 : this.#retries + 1;
    const waitMs = isHealthy ? checkPeriodMs : Math.min(backoffMs, checkPeriodMs);
    this.#cancelRetry = this.#components.timers.after(waitMs, () => {
      if (this.#problem !== undefined) {
        void this.#open();
        return;
      }
      this.#report(false);
      this.#scheduleCheck();
    });
  }

  /** Returns why the table could not be opened, or undefined on success. */
  async #tryOpen(desired: DesiredTable): Promise<TierRefusal | undefined> {
    const before = this.#table;
    const isWaiting = this.#applied === desired && this.#refused === undefined && this.#isServing;
    try {
      if (before !== undefined && isWaiting) {
        // The outdated table stays in use, and moves to its successor by itself.
        await before.createRequested();
        return undefined;
      }
      mkdirSync(dirname(this.#file), { recursive: true });
      this.#shm ??= await import("../shm/index.ts");
      const { machineClock } = this.#components;
      const options = {
        ...desired,
        file: this.#file,
        isCreator: true,
        isSidecar: true,
        machineClock,
      };
      this.#table = await this.#shm.SharedTable.open(options);
      await before?.close();
      return undefined;
    } catch (error) {
      return this.#refusalOf(error);
    }
  }

  /** Logs and reports the table's state if it has changed, and not for each retry. */
  #report(isFirst: boolean): void {
    const refused = this.#problem;
    const isNew = isFirst || refused?.code !== this.#reported?.code;
    this.#reported = refused;
    if (!isNew) return;
    const { name: tier } = this;
    const { logger, health } = this.#components;
    if (refused === undefined) {
      health.set(`tier ${tier}`, undefined);
      logger.info({ tier }, "the table of a SessionTier is ready");
      return;
    }
    health.set(`tier ${tier}`, `the table of the session tier ${tier}: ${refused.message}`);
    logger.warn(
      { tier, ...refused },
      "the table of a SessionTier does not have its configured size",
    );
  }
}

/**
 * Programs follow a table to its next generation. They must not follow it into a tier of the same
 * name that is shared while theirs was not, or that has other keys. So that one has another file.
 */
function fileNameOf({ name, participants }: TierResource): string {
  return participants === undefined
    ? name
    : `${name}@${hash("sha256", participants.hashSeed).slice(0, 8)}`;
}

function desiredTableOf({
  hashSeed,
  ...request
}: Omit<SessionTierSettings["table"], "hashSeed"> & {
  readonly hashSeed: string | undefined;
}): DesiredTable {
  return { request, ...(hashSeed === undefined ? {} : { hashSeed: parseHex64(hashSeed) }) };
}

/** Converts a table's error to a refusal of the API. Returns undefined for any other error. */
function refusalOf(error: unknown, shm: typeof Shm): ReturnType<typeof refusal> | undefined {
  if (error instanceof TableError) {
    const isLarge = error.code === "ENTRY_TOO_LARGE";
    const detail = `The session was refused: ${error.message}.`;
    return refusal(isLarge ? "SESSION_TOO_LARGE" : "INVALID_ARGUMENT", detail);
  }
  if (!(error instanceof shm.ShmError)) return undefined;
  const isBusy = error.code === "TABLE_BUSY";
  return refusal(isBusy ? "TABLE_BUSY" : "TABLE_UNUSABLE", `The session: ${error.message}.`);
}
