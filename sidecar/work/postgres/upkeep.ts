/**
 * Besides maintaining its window, a primary counts rows and deletes old ones. A counter row would
 * be simpler, but every add would queue on it.
 */
import type { Timers } from "../../../runtime/index.ts";
import type { Random } from "../../../runtime/pure/ports.ts";
import type { DatabaseAudit } from "../../reports/demand-report.ts";
import { tombstoneLifetimeMs } from "../core/tombstone.ts";
import { stalledLimits } from "../jobs/batches.ts";
import type { DemandOptions } from "../jobs/demand-options.ts";
import type { FailureGroup } from "../jobs/failure-counts.ts";
import { kindLimits } from "../jobs/kinds.ts";
import { tenantLimits } from "../jobs/tenants/tenant-records.ts";
import type { AmbiguousSchedule } from "../queue/scheduling.ts";
import { nextMultipleMs, StatementSize } from "../window/index.ts";
import type { Counted, EndedCounts, LabelCounts, WaitingCounts } from "./counts.ts";
import type { DemandRows } from "./demand-rows.ts";
import { Search, type SearchComponents } from "./search.ts";
import type { SearchCaller } from "./search-line.ts";
import {
  type Arguments,
  type DemandArguments,
  selectOf,
  type SharedCalls,
} from "./shared-calls.ts";

/** Each task runs for at most its share of the time, and at most once a second. */
const shares = { count: 0.01, sweep: 0.2 } as const;
const pauseMs = { busy: 1_000, audit: 5_000, idle: 10_000, rules: 3_600_000 } as const;
const sweptRows = { alone: 5_000, shared: 150 } as const;

/** A count that has taken this long shares its next statement with no other Demand. */
const slowCountMs = 100;

/** A count is sent at most this many restricted tenants. It takes the rows of others for free. */
const maxRestricted = 2 * tenantLimits.recordsOfCalls;

/** A scan that takes this long is reported for a minute. */
const slowScan = { tookMs: 1_000, shownMs: 60_000 } as const;

export interface UpkeepComponents extends Omit<SearchComponents, "isClosed"> {
  readonly timers: Timers;
  readonly random: Random;
  readonly options: () => DemandOptions;
  /** The tenants that are blocked, or have limits of their own. */
  readonly restricted: () => readonly string[];
  /** The kinds that the engine counts by name. */
  readonly kinds: () => readonly string[];
  /** The grants of the engine so far. Undefined while a pause or a limit holds free rows back. */
  readonly grantCount: () => number | undefined;
}

/** It lasts for one term. All methods that return a promise may throw a `DatabaseError`. */
export class Upkeep {
  waiting: Counted<WaitingCounts> | undefined;
  /** The ready rows of the restricted tenants and of those that have most, at the last count. */
  readyByTenant = new Map<string, number>();
  ended: Counted<EndedCounts> | undefined;
  labels: Counted<LabelCounts> | undefined;
  audit: DatabaseAudit | undefined;
  ambiguousSchedules: readonly AmbiguousSchedule[] = [];
  /** It resolves when each count has ended once, also if it has failed. */
  readonly firstCounts: Promise<unknown>;
  readonly #demand: DemandRows;
  readonly #components: UpkeepComponents;
  /** The functions that end each running sleep, and whether a change does so too. */
  readonly #sleeps = new Map<() => void, boolean>();
  readonly #sweepSize = new StatementSize();
  /** Counts the signs that rows have changed. */
  #changes = 0;
  #slowScan: { readonly sentence: string; readonly atMs: number } | undefined;
  /** The first of the latest counts that all found free rows, with no grant between them. */
  #standstill: { readonly atMs: number; readonly grantCount: number } | undefined;
  #isClosed = false;

  constructor(demand: DemandRows, components: UpkeepComponents) {
    this.#demand = demand;
    this.#components = components;
    const { shared } = demand.database;
    const countWaiting = async (share: number) => {
      const restricted = components.restricted();
      const sent = restricted.slice(0, maxRestricted);
      const named = { restricted_tenants: sent, max_tenants: tenantLimits.pageSize };
      const counted = await this.#count(shared.countWaiting, share, named);
      this.readyByTenant = new Map(counted?.counts.tenants);
      this.waiting = counted;
      if (sent.length < restricted.length) this.#standstill = undefined;
      else this.#reviewStandstill();
      return this.waiting;
    };
    const countEnded = async (share: number) =>
      (this.ended = await this.#count(shared.countEnded, share));
    const countLabels = async (share: number) =>
      (this.labels = await this.#count(shared.countLabels, share, {
        known_kinds: components.kinds(),
        max_kinds: kindLimits.counted,
        idle_ms: stalledLimits.idleMs,
        max_batches: stalledLimits.reported,
      }));
    const first = [countWaiting, countEnded, countLabels].map(
      (count) => new Promise<void>((onEnd) => void this.#keepCounting(count, onEnd)),
    );
    this.firstCounts = Promise.all(first);
    void this.#keepSweeping();
    void this.#keepAuditing();
    void this.#keepCheckingRules();
  }

  /** A sentence about a scan of the last minute that was slow. */
  get slowness(): string | undefined {
    const { sentence, atMs = -Infinity } = this.#slowScan ?? {};
    return this.#components.clock.nowMs() - atMs < slowScan.shownMs ? sentence : undefined;
  }

  /** For how long rows have been free to run while the window has granted nothing. */
  get standstillSeconds(): number | undefined {
    const first = this.#standstill;
    const last = this.waiting;
    if (first === undefined || first.grantCount !== this.#components.grantCount()) return undefined;
    return last && (last.atMs - first.atMs) / 1_000;
  }

  #reviewStandstill(): void {
    const grantCount = this.#components.grantCount();
    const last = this.waiting;
    if (grantCount === undefined || !last?.counts.free) this.#standstill = undefined;
    else if (grantCount !== this.#standstill?.grantCount) {
      this.#standstill = { atMs: last.atMs, grantCount };
    }
  }

  changed(): void {
    this.#changes += 1;
    for (const [wake, endsAtChange] of this.#sleeps) if (endsAtChange) wake();
  }

  async scanned(tookMs: number): Promise<void> {
    if (tookMs < slowScan.tookMs || this.slowness !== undefined) return;
    const atMs = this.#components.clock.nowMs();
    const seconds = (ms: number): string => `${String(Math.round(ms / 1_000))} s`;
    const took = `Looking for new rows took ${seconds(tookMs)}, so new jobs start late.`;
    this.#slowScan = {
      sentence: `${took} Check the database's load and its oldest transaction.`,
      atMs,
    };
    const ageMs = await this.searchFor({})
      .oldestSnapshotMs()
      .catch(() => undefined);
    if (!ageMs || ageMs < 10 * tookMs) return;
    const cause = `A transaction has been open for ${seconds(ageMs)}, and stops vacuum. End it.`;
    this.#slowScan = { sentence: `${took} ${cause}`, atMs };
  }

  /** The codes with the most dead jobs, or with the most that wait for a retry. */
  groupsOf(state: "dead" | "delayed"): FailureGroup[] {
    const { counts, atMs = 0 } = this.ended ?? {};
    const failures = (counts?.failures ?? []).filter((it) => it.state === state);
    const parentOf = ({ code, pattern }: (typeof failures)[number]): string =>
      pattern === null ? code : code.slice(0, code.lastIndexOf(":"));
    const groups = [...Map.groupBy(failures, parentOf)].map(([code, members]) => {
      const byMessage = members.flatMap(({ code: own, pattern: message, count, ageMs }) =>
        message === null ? [] : { code: own, message, count, lastAtMs: atMs - ageMs },
      );
      return {
        code,
        count: members.reduce((sum, { count }) => sum + count, 0),
        lastAtMs: atMs - Math.min(...members.map(({ ageMs }) => ageMs)),
        ...(byMessage.length > 0 && { byMessage: byMessage.slice(0, 10) }),
      };
    });
    return groups.sort((one, other) => other.count - one.count).slice(0, 100);
  }

  /** See `Store.setTombstone`. It takes the connection of the adds, so that no count delays it. */
  async setTombstone(name: string, isSet: boolean): Promise<boolean> {
    const { id } = await this.#demand.registration();
    const named = { demand_id: id, name, lifetime_ms: isSet ? tombstoneLifetimeMs : undefined };
    const { text, values } = selectOf("set_tombstone", named);
    const [row] = await this.#demand.database.adds.query<{ value: boolean }>(text, values);
    return row?.value === true;
  }

  /** The searches of one call. */
  searchFor(caller: SearchCaller): Search {
    const { clock, merge } = this.#components;
    return new Search(this.#demand, caller, { clock, merge, isClosed: () => this.#isClosed });
  }

  /** Takes an erased tenant out of the last counts. */
  forget(tenant: string): void {
    this.readyByTenant.delete(tenant);
    // A group may quote the message of one of its jobs.
    this.ended &&= { ...this.ended, counts: { ...this.ended.counts, failures: [] } };
    this.ambiguousSchedules = this.ambiguousSchedules.filter((it) => it.tenant !== tenant);
  }

  close(): void {
    this.#isClosed = true;
    for (const wake of this.#sleeps.keys()) wake();
  }

  async #count<Counts>(
    calls: SharedCalls<DemandArguments, Omit<Counted<Counts>, "atMs">[]>,
    share: number,
    named: Arguments = {},
  ): Promise<Counted<Counts> | undefined> {
    const atMs = this.#components.clock.nowMs();
    const { id } = await this.#demand.registration();
    const [row] = await calls.call({ demand_id: id, ...named }, { share });
    return row && { counts: row.counts, tookMs: row.tookMs, atMs };
  }

  /** A Demand that shows no sign of a change is counted less often. */
  async #keepCounting(
    count: (share: number) => Promise<Counted<unknown> | undefined>,
    onEnd: () => void,
  ): Promise<void> {
    const { clock } = this.#components;
    for (let last: Counted<unknown> | undefined; !this.#isClosed;) {
      const changes = this.#changes;
      const earlierMs = last?.tookMs;
      last = await count((earlierMs ?? Infinity) < slowCountMs ? 0 : 1).catch(() => undefined);
      onEnd();
      if (last === undefined) {
        await this.#sleepAfterFailure();
        continue;
      }
      // One slow moment of the server must not leave the counts stale for minutes.
      const restUntilMs = clock.nowMs() + Math.min(last.tookMs, earlierMs ?? 0) / shares.count;
      if (changes === this.#changes) await this.#sleep(pauseMs.idle, restUntilMs, true);
      if (changes !== this.#changes) await this.#sleep(pauseMs.busy, restUntilMs);
    }
  }

  async #keepSweeping(): Promise<void> {
    const { clock, options } = this.#components;
    for (let swept: number | undefined; !this.#isClosed;) {
      const startMs = clock.nowMs();
      const { retention, deadLetter } = options();
      const ages = {
        outcomes_ms: retention.maxAgeMs,
        dead_ms: deadLetter.maxAgeMs,
        keys_ms: retention.keys.maxAgeMs,
      };
      const isShared = swept === 0;
      const maxRows = this.#sweepSize.of(isShared ? sweptRows.shared : sweptRows.alone);
      swept = await this.#sweep(ages, maxRows, isShared ? 0 : 1).catch(() => undefined);
      const tookMs = clock.nowMs() - startMs;
      this.#sweepSize.ended(tookMs, swept === undefined);
      if (swept) this.changed();
      const shortestMs = Math.min(...Object.values(ages));
      const periodMs = Math.min(pauseMs.idle, Math.max(pauseMs.busy, shortestMs / 10));
      if (swept === undefined) await this.#sleepAfterFailure();
      else await this.#sleep(swept >= maxRows ? 1 : periodMs, startMs + tookMs / shares.sweep);
    }
  }

  async #keepAuditing(): Promise<void> {
    while (!this.#isClosed) {
      this.audit = await this.#demand.database.shared.audit.call().catch(() => this.audit);
      await this.#sleep(pauseMs.audit, 0);
    }
  }

  /** Only an older sidecar adds such a schedule, so it looks rarely unless it has found one. */
  async #keepCheckingRules(): Promise<void> {
    const { clock } = this.#components;
    await this.#sleep(pauseMs.busy, clock.nowMs() + pauseMs.busy);
    while (!this.#isClosed) {
      const startMs = clock.nowMs();
      const found = await this.searchFor({})
        .ambiguousSchedules()
        .catch(() => undefined);
      this.ambiguousSchedules = found ?? this.ambiguousSchedules;
      const periodMs = found?.length === 0 ? pauseMs.rules : pauseMs.idle;
      await this.#sleep(periodMs, startMs + (clock.nowMs() - startMs) / shares.count);
    }
  }

  async #sweep(ages: Arguments, maxRows: number, share: number): Promise<number> {
    const { id } = await this.#demand.registration();
    const named = { demand_id: id, ...ages, max_rows: maxRows };
    return (await this.#demand.database.shared.sweep.call(named, { share }))[0]?.value ?? 0;
  }

  /**
   * The statements of the window report a database that is away, so a failure only waits. A timeout
   * also fails the statements behind it, so the Demands try again at different times.
   */
  #sleepAfterFailure(): Promise<void> {
    const { clock, random } = this.#components;
    return this.#sleep(1, clock.nowMs() + pauseMs.idle * (0.5 + random.next()));
  }

  /** Sleeps until a multiple of the period, at which the Demands of a pod meet, after a rest. */
  async #sleep(periodMs: number, restUntilMs: number, endsAtChange = false): Promise<void> {
    if (this.#isClosed) return;
    const { clock, timers } = this.#components;
    const nowMs = clock.nowMs();
    const { promise, resolve } = Promise.withResolvers<void>();
    const untilMs = nextMultipleMs(periodMs, Math.max(nowMs, restUntilMs));
    const cancel = timers.after(untilMs - nowMs, resolve);
    this.#sleeps.set(resolve, endsAtChange);
    await promise;
    this.#sleeps.delete(resolve);
    cancel();
  }
}
