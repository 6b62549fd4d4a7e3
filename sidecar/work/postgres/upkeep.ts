/**
 * What a primary does beside its window: it counts rows, deletes old ones, and finds those of lists
 * and bulk changes. A counter row would be simpler, but every add would queue on it.
 */
import type { Timers } from "../../../runtime/index.ts";
import type { Clock } from "../../../runtime/pure/ports.ts";
import type { ItemState } from "../core/item.ts";
import type { DemandOptions } from "../items/demand-options.ts";
import type { FailureGroup } from "../items/failure-counts.ts";
import { callOf, type DemandTable } from "./demand-table.ts";
import { storable } from "./rows.ts";

/** Each task runs for at most its share of the time, and at most once a second. */
const shares = { count: 0.01, sweep: 0.2 } as const;
const pauseMs = { busy: 1_000, idle: 10_000 } as const;
const sweptRows = 5_000;

/** A survey that takes this long is reported for a minute. */
const slowSurvey = { tookMs: 1_000, shownMs: 60_000 } as const;

/** `free` counts the ready rows whose key was not blocked. */
export type WaitingCounts = Readonly<Record<"ready" | "free" | "blocked" | "delayed", number>>;

export interface EndedCounts
  extends Readonly<Record<"done" | "dead" | "cancelled" | "expired", number>> {
  readonly failures: readonly {
    readonly state: "dead" | "delayed";
    readonly code: string;
    readonly pattern: string | null;
    readonly count: number;
    readonly ageMs: number;
  }[];
}

export interface Counted<Counts> {
  readonly counts: Counts;
  /** When the count began. */
  readonly atMs: number;
  /** By the server's clock, so without the wait for the connection. */
  readonly tookMs: number;
}

export interface RowSearch {
  readonly state?: ItemState | undefined;
  readonly key?: string | undefined;
  readonly code?: string | undefined;
  /** The id before the first one. */
  readonly after: number;
  readonly isDescending: boolean;
  readonly limit: number;
}

export interface UpkeepComponents {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly options: () => DemandOptions;
  readonly blockedKeys: () => readonly string[];
}

const allStates = ["ready", "delayed", "blocked", "leased", "done", "dead", "cancelled", "expired"];

/** It lasts for one term. All methods that return a promise may throw a `DatabaseError`. */
export class Upkeep {
  waiting: Counted<WaitingCounts> | undefined;
  ended: Counted<EndedCounts> | undefined;
  readonly #table: DemandTable;
  readonly #components: UpkeepComponents;
  readonly #cancelTimers = new Map<() => Promise<number>, () => void>();
  /** Counts the signs that rows have changed. */
  #changes = 0;
  #slowSurvey: { readonly sentence: string; readonly atMs: number } | undefined;
  #isClosed = false;

  constructor(table: DemandTable, components: UpkeepComponents) {
    this.#table = table;
    this.#components = components;
    const countWaiting = async () => {
      const blockedKeys = components.blockedKeys().slice(0, 10_000);
      return (this.waiting = await this.#count<WaitingCounts>("count_waiting", blockedKeys));
    };
    const countEnded = async () => (this.ended = await this.#count<EndedCounts>("count_ended"));
    for (const count of [countWaiting, countEnded]) void this.#repeat(this.#counter(count));
    void this.#repeat(() => this.#sweep());
  }

  /** A sentence about a survey of the last minute that was slow. */
  get slowness(): string | undefined {
    const { sentence, atMs = -Infinity } = this.#slowSurvey ?? {};
    return this.#components.clock.nowMs() - atMs < slowSurvey.shownMs ? sentence : undefined;
  }

  changed(): void {
    this.#changes += 1;
  }

  async surveyed(tookMs: number): Promise<void> {
    if (tookMs < slowSurvey.tookMs || this.slowness !== undefined) return;
    const atMs = this.#components.clock.nowMs();
    const seconds = (ms: number): string => `${String(Math.round(ms / 1_000))} s`;
    const took = `Looking for new rows took ${seconds(tookMs)}, so new items start late.`;
    this.#slowSurvey = {
      sentence: `${took} Check the database's load and its oldest transaction.`,
      atMs,
    };
    const ageMs = await this.#value<number | null>("oldest_snapshot_ms", []).catch(() => null);
    if (!ageMs || ageMs < 10 * tookMs) return;
    const cause = `A transaction has been open for ${seconds(ageMs)}, and stops vacuum. End it.`;
    this.#slowSurvey = { sentence: `${took} ${cause}`, atMs };
  }

  /** The codes with the most dead items, or with the most that wait for a retry. */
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

  /** The ids of one page of rows. */
  async list({ state, key, code, after, isDescending, limit }: RowSearch): Promise<number[]> {
    const states =
      state === undefined ? allStates : state === "ready" ? [state, "blocked"] : [state];
    const filter = [key, code].map((it) => it && storable(it));
    const { id } = await this.#table.registration();
    const values = [[id], states, ...filter, after, isDescending, limit];
    return ((await this.#value<string[]>("list", values)) ?? []).map(Number);
  }

  /** The ids of the first rows that are dead or wait for a retry, and how many there are. */
  async failed(which: {
    state: "dead" | "delayed";
    code?: string | undefined;
    olderThanMs?: number | undefined;
    limit: number;
  }) {
    const { state, code, olderThanMs = 0, limit } = which;
    const { id } = await this.#table.registration();
    const values = [id, state, code && storable(code), olderThanMs, limit];
    return (
      (await this.#value<{ ids: number[]; total: number }>("failed", values)) ?? {
        ids: [],
        total: 0,
      }
    );
  }

  /** The id of the row that this one waits for because of its ordering key. */
  async rowBefore(id: number): Promise<number | undefined> {
    return (await this.#value<number | null>("row_before", [id])) ?? undefined;
  }

  close(): void {
    this.#isClosed = true;
    for (const cancel of this.#cancelTimers.values()) cancel();
  }

  async #value<Value>(name: string, values: readonly unknown[]): Promise<Value | undefined> {
    const text = `select ${callOf(name, values)} as value`;
    return (await this.#table.database.upkeep.query<{ value: Value }>(text, values))[0]?.value;
  }

  async #count<Counts>(name: string, ...values: unknown[]): Promise<Counted<Counts> | undefined> {
    const atMs = this.#components.clock.nowMs();
    const { id } = await this.#table.registration();
    const [row] = await this.#table.database.upkeep.query<{ counts: Counts; tookMs: number }>(
      `select counts, spillway.in_ms(clock_timestamp() - statement_timestamp()) as "tookMs"
        from ${callOf(name, [id, ...values])} counts`,
      [id, ...values],
    );
    return row && { ...row, atMs };
  }

  /** A table that shows no sign of a change is counted less often. */
  #counter(count: () => Promise<Counted<unknown> | undefined>): () => Promise<number> {
    const { clock } = this.#components;
    let last = { changes: -1, atMs: -Infinity, tookMs: 0 };
    return async () => {
      const now = { changes: this.#changes, atMs: clock.nowMs() };
      if (now.changes === last.changes && now.atMs - last.atMs < pauseMs.idle) return pauseMs.busy;
      const { tookMs = 0 } = (await count()) ?? {};
      // One slow moment of the server must not leave the counts stale for minutes.
      const usualMs = Math.min(tookMs, last.tookMs);
      last = { ...now, tookMs };
      return Math.max(pauseMs.busy, usualMs / shares.count);
    };
  }

  async #sweep(): Promise<number> {
    const { clock, options } = this.#components;
    const [startMs, { retention, deadLetter }] = [clock.nowMs(), options()];
    const ages = [retention.maxAgeMs, deadLetter.maxAgeMs, retention.keys.maxAgeMs];
    const { id } = await this.#table.registration();
    const swept = (await this.#value<number>("sweep", [id, ...ages])) ?? 0;
    if (swept > 0) this.changed();
    const restMs = (clock.nowMs() - startMs) * (1 / shares.sweep - 1);
    const periodMs = Math.min(pauseMs.idle, Math.max(pauseMs.busy, Math.min(...ages) / 10));
    return Math.max(restMs, swept >= sweptRows ? 0 : periodMs);
  }

  /** The statements of the window report a database that is away, so a failure only waits. */
  async #repeat(task: () => Promise<number>): Promise<void> {
    const nextMs = await task().catch(() => pauseMs.idle);
    if (this.#isClosed) return;
    const cancel = this.#components.timers.after(nextMs, () => void this.#repeat(task));
    this.#cancelTimers.set(task, cancel);
  }
}
