/**
 * The table of one session tier: made when the sidecar starts, made anew when it is to hold
 * something else, tried again while it can't be.
 */
import { hash } from "node:crypto";
import { mkdirSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { SessionTierSettings } from "../../resources/settings/index.ts";
import { type Result, refusal } from "../http/refusal.ts";
import type { TierView } from "./session-service.ts";
import { lifeOf, type TierRefusal, type TierResource, type TierState } from "./tier-state.ts";
import {
  busy,
  type Counts,
  defaultLife,
  type SessionLife,
  TableError,
  wordsOf,
} from "./table/index.ts";
import type { Health, Logger, Timers } from "../../runtime/index.ts";
import type { Clock } from "../../runtime/pure/ports.ts";
import type * as Shm from "./shm/index.ts";
import { RecentGrowth } from "./recent-growth.ts";
import type { SessionCall } from "./session-calls.ts";
import { errorMessage } from "../../runtime/error-message.ts";

/** What tiers work with. */
export interface TierComponents {
  /** In memory, shared with the applications. */
  readonly folder: string;
  readonly logger: Logger;
  readonly timers: Timers;
  readonly health: Pick<Health, "set">;
  /** Cache entries and their leases end by it. @default `realHostClock` */
  readonly machineClock?: Clock;
}

/** How often it is looked whether a table is as wanted, and tried again where it is not. */
const lookPeriodMs = 10_000;
/**
 * The first of the tries after a change, each after twice the time: programs let go of a table that
 * is gone within half a second, and there may be room then.
 */
const firstRetryMs = 500;

/** What a table is to be. */
type WantedTable = Pick<Shm.SharedTableOptions, "request" | "hashSeed">;

/** See the head of the file. */
export class TierHost {
  readonly name: string;
  readonly #file: string;
  readonly #components: TierComponents;
  #life = defaultLife;
  #wanted: WantedTable = {};
  /** The sessions are kept elsewhere: no copy that makes room for another is a loss. */
  #hasCopies = false;
  /** What `#refused` and the table are the answer to. */
  #answered: WantedTable | undefined;
  /** Why the last try made no table. */
  #refused: TierRefusal | undefined;
  #told: TierRefusal | undefined;
  #retries = 0;
  readonly #recentEvictions = new RecentGrowth();
  /** Loaded with the first table: what maps memory costs a process 9 MB. */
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

  /** Whether this host can take a configuration. If not, the tier is another one of this name. */
  isFor(tier: TierResource): boolean {
    return basename(this.#file) === fileNameOf(tier);
  }

  /** Takes its configuration over; settles when its table is there, or refused. */
  async configure(tier: TierResource): Promise<void> {
    this.#life = lifeOf(tier);
    this.#hasCopies = tier.sharing !== undefined;
    const { hashSeed } = tier.sharing ?? tier.settings.table;
    const wanted = wantedOf({ ...tier.settings.table, hashSeed });
    if (!isDeepStrictEqual(wanted, this.#wanted)) this.#wanted = wanted;
    if (this.#answered !== this.#wanted) await this.#open();
  }

  /** Undefined: its table is being made. */
  get state(): TierState | undefined {
    if (this.#answered !== this.#wanted) return undefined;
    const refused = this.#problem;
    return {
      name: this.name,
      refused,
      ...this.#figures,
    };
  }

  get view(): TierView & { readonly table: string } {
    const { entries, capacity, hits, misses, evictions } = this.#figures;
    return {
      name: this.name,
      table: this.#file,
      entries,
      capacity,
      entrySizeBytes: this.#table?.entrySizeBytes ?? this.#wanted.request?.entrySizeBytes ?? 0,
      ...this.#life,
      hits: { front: hits },
      misses,
      evictions,
      recentEvictions: this.#recentEvictions.upTo(evictions),
      ...(this.#isServing ? {} : { notServing: this.#obstacle }),
    };
  }

  /** How long the tier's sessions live. */
  get life(): SessionLife {
    return this.#life;
  }

  /** The table as it is now; undefined: there is none. */
  get table(): Shm.SharedTable | undefined {
    return this.#table;
  }

  /** What all processes did to the table since it was made; undefined: there is none. */
  get counts(): Counts | undefined {
    return this.#table?.counts;
  }

  /** Makes a call on the table; again while that is busy, 100 ms long. */
  async ask<T>(call: SessionCall<T>): Promise<Result<T>> {
    if (this.#table === undefined) await this.#opening;
    const shm = this.#shm;
    if (this.#table === undefined || shm === undefined) {
      return refusal("TABLE_UNUSABLE", this.#obstacle);
    }
    try {
      // Another table may take the place of this one between two tries.
      return await shm.whenFree(
        () => (this.#table === undefined ? busy : call(this.#table, this.#life)),
        () => this.#table?.refusal,
        () => this.#table?.isMigrating === true,
      );
    } catch (error) {
      const refused = refusalOf(error, shm);
      if (refused === undefined) throw error;
      return refused;
    }
  }

  /** Lets go of the table: it stays for the applications, and for the next start. */
  async close(): Promise<void> {
    await (await this.#end())?.close();
  }

  /** The tier is gone, and its table with it. */
  async remove(): Promise<void> {
    const table = await this.#end();
    this.#components.health.set(`tier ${this.name}`, undefined);
    try {
      await table?.remove();
    } catch (error) {
      this.#components.logger.warn({ tier: this.name, err: error }, "cannot remove a table");
    }
  }

  async #end(): Promise<Shm.SharedTable | undefined> {
    this.#isClosed = true;
    this.#cancelRetry?.();
    await this.#opening;
    const table = this.#table;
    this.#table = undefined;
    return table;
  }

  get #figures(): Omit<TierState, "name" | "refused"> {
    const { hit: hits = 0, miss: misses = 0, evict = 0 } = this.counts ?? {};
    const { entryCount: entries = 0, capacity = 0 } = this.#table ?? {};
    return { entries, capacity, hits, misses, evictions: this.#hasCopies ? 0 : evict };
  }

  get #isServing(): boolean {
    return this.#table !== undefined && this.#table.refusal === undefined;
  }

  /** Why the table is not as configured, as things are now: it may be lost, or find room later. */
  get #problem(): TierRefusal | undefined {
    if (this.#refused !== undefined) return this.#refused;
    const { refusal: lost, outdated } = this.#table ?? {};
    if (lost !== undefined) return this.#refusalOf(lost);
    if (outdated === undefined) return undefined;
    const { message, fitsInItsPlace } = outdated;
    return { code: fitsInItsPlace ? "RESTART_NEEDED" : "VOLUME_TOO_SMALL", message };
  }

  #refusalOf(error: unknown): TierRefusal {
    const message = errorMessage(error);
    const isTooSmall = this.#shm !== undefined && error instanceof this.#shm.NoRoomError;
    return { code: isTooSmall ? "VOLUME_TOO_SMALL" : "REFUSED", message };
  }

  get #obstacle(): string {
    const why = this.#problem?.message ?? "it is being created";
    return `The SessionTier ${this.name} has no table: ${why}.`;
  }

  #open(): Promise<void> {
    this.#cancelRetry?.();
    this.#opening ??= this.#openWanted();
    return this.#opening;
  }

  async #openWanted(): Promise<void> {
    do {
      const wanted = this.#wanted;
      if (this.#answered !== wanted) this.#retries = 0;
      this.#refused = await this.#try(wanted);
      this.#tell(this.#answered !== wanted);
      this.#answered = wanted;
    } while (this.#answered !== this.#wanted && !this.#isClosed);
    this.#opening = undefined;
    this.#lookLater();
  }

  #lookLater(): void {
    if (this.#isClosed) return;
    if (this.#table !== undefined) this.#recentEvictions.look(this.#figures.evictions);
    const isWell = this.#problem === undefined;
    const soonMs = firstRetryMs * 2 ** this.#retries;
    this.#retries = isWell ? 0 : this.#retries + 1;
    const waitMs = isWell ? lookPeriodMs : Math.min(soonMs, lookPeriodMs);
    this.#cancelRetry = this.#components.timers.after(waitMs, () => {
      if (this.#problem !== undefined) {
        void this.#open();
        return;
      }
      this.#tell(false);
      this.#lookLater();
    });
  }

  /** @returns why there is none. */
  async #try(wanted: WantedTable): Promise<TierRefusal | undefined> {
    const before = this.#table;
    const isWaiting = this.#answered === wanted && this.#refused === undefined && this.#isServing;
    try {
      if (before !== undefined && isWaiting) {
        // It is used meanwhile, and goes over to the next one by itself.
        await before.makeWanted();
        return undefined;
      }
      mkdirSync(dirname(this.#file), { recursive: true });
      this.#shm ??= await import("./shm/index.ts");
      const { machineClock } = this.#components;
      const options = { ...wanted, file: this.#file, isMaker: true, machineClock };
      this.#table = await this.#shm.SharedTable.open(options);
      await before?.close();
      return undefined;
    } catch (error) {
      return this.#refusalOf(error);
    }
  }

  /** Says what is new, and not each try. */
  #tell(isFirst: boolean): void {
    const refused = this.#problem;
    const isNew = isFirst || refused?.code !== this.#told?.code;
    this.#told = refused;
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
function fileNameOf({ name, sharing }: TierResource): string {
  return sharing === undefined ? name : `${name}@${hash("sha256", sharing.hashSeed).slice(0, 8)}`;
}

function wantedOf({
  hashSeed,
  ...request
}: Omit<SessionTierSettings["table"], "hashSeed"> & {
  readonly hashSeed: string | undefined;
}): WantedTable {
  return { request, ...(hashSeed === undefined ? {} : { hashSeed: wordsOf(hashSeed) }) };
}

/** What a table refuses, for the API; undefined: a bug. */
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
