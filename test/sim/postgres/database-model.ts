/**
 * A model of the rows of one Demand. Each method stands for a function of
 * sidecar/work/postgres/sql/, and is one transaction. Rows go through the sidecar's own conversion.
 */
import { jobCodec } from "../../../proto/gen/codecs/queues-queues.ts";
import type { Batch, BatchCall } from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import type { Member } from "../../../sidecar/terms/queue-term.ts";
import { unknownBatch } from "../../../sidecar/work/jobs/batches.ts";
import { rowOf, RowJobIdIssuer } from "../../../sidecar/work/postgres/rows.ts";
import {
  type EndedStatement,
  hasLeftKey,
  type Lane,
  type ResultOf,
  type Row,
  type RowChange,
  type RowName,
  type StateChange,
  type Statement,
  type StatementName,
  termMs,
} from "../../../sidecar/work/window/index.ts";
import { demandName } from "../replication/dependencies.ts";
import type { World } from "../world.ts";
import type { AddOptions } from "../../../sidecar/work/core/add-options.ts";

export interface NewRow {
  readonly request: Uint8Array;
  /** The number of its level. */
  readonly priority: number;
  readonly key: string;
  readonly orderingKey?: string | undefined;
  readonly delayMs?: number | undefined;
  readonly deadlineMs?: number | undefined;
  readonly kind?: string | undefined;
  readonly batch?: string | undefined;
  readonly uniqueKey?: string;
  readonly keeps?: boolean;
  readonly options?: AddOptions;
}

interface StoredRow extends NewRow, RowName {
  state: Row["state"];
  position: number;
  fromUs: number;
  stateAtMs: number;
  recordedAtMs: number;
  readonly deadlineAtMs: number;
  readonly addedAtMs: number;
  releasedAtMs?: number;
  isSuperseded?: boolean | undefined;
  isUnserved?: boolean;
  mergedInto?: number;
  sequence?: number;
  record?: Uint8Array;
}

/** It is small, so that the adds of a key often need several statements. */
const maxReadAdds = 3;

const secret = Buffer.alloc(8, 7);
const endStates = ["done", "dead", "cancelled", "expired"] as const;
const waitingStates = ["unmerged", "ready", "delayed", "blocked"];

const isOpen = ({ state }: StoredRow): boolean => state === "running" || isWaiting({ state });
const isWaiting = ({ state }: Pick<StoredRow, "state">): boolean => waitingStates.includes(state);
const isDead = ({ state }: StoredRow): boolean => state === "dead";
const isOfKey = (row: StoredRow): boolean =>
  row.uniqueKey !== undefined && !row.isSuperseded && (isOpen(row) || isDead(row));
const isSchedule = ({ options }: StoredRow): boolean => options?.cron !== undefined;
const keyOf = (row: StoredRow): string =>
  `${row.key}\n${row.kind ?? ""}\n${row.uniqueKey}${isSchedule(row) ? "\n" : ""}`;
const laneOf = ({ priority, key, fromUs }: Lane): Lane => ({ priority, key, fromUs });

export class DatabaseModel {
  /** It is told of the run of each schedule. */
  onRun: ((request: Uint8Array, timeEpochMs: number) => void) | undefined;
  /** The ids of the rows that a primary has deleted. */
  readonly deletedRowIds: number[] = [];
  readonly #world: World;
  readonly #idIssuer = new RowJobIdIssuer(demandName);
  readonly #rows = new Map<number, StoredRow>();
  /** The same rows, while they are open. */
  readonly #open = new Set<StoredRow>();
  /** The rows that were committed or woken since the last scan. */
  readonly #fresh = new Set<StoredRow>();
  readonly #states = new Map<number, StateChange & { readonly atMs: number }>();
  readonly #batches = new Map<string, Batch>();
  /** By tenant. None ends within a run. */
  readonly #tombstones = new Map<string, { lastRowId: number; isFinal: boolean }>();
  #lastId = 0;
  #serverStart = 0;
  #term: { number: number; primary: Member; expiresAtMs: number; serverStart: number } | undefined;

  constructor(world: World) {
    this.#world = world;
  }

  /** The number of rows that have not ended, and are no schedules. */
  get openRows(): number {
    return [...this.#open].filter((it) => !isSchedule(it)).length;
  }

  /** Inserts a row, which nobody sees until its commit. */
  insert(given: NewRow): RowName & { commit(): void } {
    const name = this.#idIssuer.nameOf(++this.#lastId, secret);
    const { nowMs } = this.#world;
    const { delayMs = 0, deadlineMs = Infinity } = given;
    const row: StoredRow = {
      ...{ ...given, ...name, position: name.rowId, state: delayMs > 0 ? "delayed" : "ready" },
      ...{ recordedAtMs: nowMs, stateAtMs: nowMs + delayMs, deadlineAtMs: nowMs + deadlineMs },
      fromUs: Math.round((nowMs + delayMs) * 1_000),
      addedAtMs: nowMs,
    };
    if (given.uniqueKey !== undefined) row.state = "unmerged";
    const isRefused = this.#isErased(row);
    const commit = (): void => {
      if (isRefused) return;
      this.#rows.set(row.rowId, row);
      this.#open.add(row);
      this.#fresh.add(row);
    };
    return { ...name, commit };
  }

  stateOf(rowId: number): Row["state"] | undefined {
    return this.#rows.get(rowId)?.state;
  }

  isOpen(rowId: number): boolean {
    const row = this.#rows.get(rowId);
    return row !== undefined && isOpen(row);
  }

  /** @returns the ids of the open rows that the tenant has. */
  setTombstone(tenant: string): number[] {
    this.#tombstones.set(tenant, { lastRowId: Infinity, isFinal: false });
    return [...this.#open].filter(({ key }) => key === tenant).map(({ rowId }) => rowId);
  }

  finishTombstone(tenant: string): void {
    this.#tombstones.set(tenant, { lastRowId: Infinity, isFinal: true });
  }

  resume(tenant: string): void {
    this.#tombstones.set(tenant, { lastRowId: this.#lastId, isFinal: true });
  }

  #isErased({ key, rowId }: StoredRow, needsFinal = false): boolean {
    const { lastRowId = 0, isFinal = false } = this.#tombstones.get(key) ?? {};
    return rowId <= lastRowId && (isFinal || !needsFinal);
  }

  /** The end of a row's job, which is another row if it was merged. */
  endOf(rowId: number): { endedByMs: number; isCancelled: boolean } {
    const { state, stateAtMs = 0 } =
      this.#rows.get(this.#rows.get(rowId)?.mergedInto ?? rowId) ?? {};
    return { endedByMs: stateAtMs, isCancelled: state === "cancelled" };
  }

  /** A page and a look are one statement each. The rows say whether a child is open. */
  batch({ id, page }: BatchCall): Batch {
    const batch = this.#batches.get(id) ?? { ...unknownBatch };
    if (page?.number === batch.pages && !batch.isSealed) {
      for (const { request, options } of page.jobs) {
        const { kind, delayMs, deadlineMs } = options ?? {};
        this.insert({
          request,
          priority: 4,
          key: "",
          kind,
          batch: id,
          delayMs,
          deadlineMs,
        }).commit();
      }
      const pages = batch.pages + 1;
      const added = batch.added + page.jobs.length;
      Object.assign(batch, { isKnown: true, pages, added, cursor: page.next });
      batch.isSealed = page.next === undefined;
      this.#batches.set(id, batch);
    }
    return { ...batch, open: this.find({ batch: id }, true).length };
  }

  cancelBatch(id: string): void {
    const batch = this.#batches.get(id) ?? { ...unknownBatch, isKnown: true };
    if (batch.isSealed && this.find({ batch: id }, true).length === 0) return;
    this.#batches.set(id, { ...batch, isSealed: true, wasCancelled: true });
  }

  /** The open or the dead rows that have these labels. */
  find({ kind, batch }: Pick<NewRow, "kind" | "batch">, wantsOpen: boolean): RowName[] {
    const rows = wantsOpen ? [...this.#open] : [...this.#rows.values()].filter(isDead);
    return rows.filter((it) => (kind ?? it.kind) === it.kind && (batch ?? it.batch) === it.batch);
  }

  /** Whether a poll ends now. */
  get hasWork(): boolean {
    const { nowMs } = this.#world;
    return [...this.#open].some(
      (row) =>
        row.state === "ready" ||
        row.state === "unmerged" ||
        (row.state === "delayed" && row.stateAtMs <= nowMs) ||
        (isWaiting(row) && row.deadlineAtMs <= nowMs),
    );
  }

  get hasJournal(): boolean {
    return [...this.#states.values()].some(({ record }) => record?.case === "journal");
  }

  restart(): void {
    this.#serverStart += 1;
  }

  run<Name extends StatementName>(statement: Statement<Name>): EndedStatement<Name> {
    const { name } = statement;
    const { term } = { term: undefined, ...statement };
    const isFenced = term !== undefined && name !== "claim" && !this.#holds(term);
    return { name, statement, result: isFenced ? undefined : this.#statements[name](statement) };
  }

  readonly #statements: { [Name in StatementName]: (it: Statement<Name>) => ResultOf<Name> } = {
    claim: () => {
      throw new Error("a claim needs its caller");
    },
    resign: () => {
      if (this.#term !== undefined) this.#term.expiresAtMs = this.#world.nowMs;
      return {};
    },
    start: (start) => this.#start(start),
    load: (statement) => this.#load(statement),
    fetch: (statement) => this.#fetch(statement),
    write: (statement) => this.#write(statement),
    poll: () => ({}),
    scan: (statement) => this.#scan(statement),
  };

  claim(primary: Member, statement: Statement<"claim">): EndedStatement<"claim"> {
    const { nowMs } = this.#world;
    const { term: held, mayTake } = statement;
    const old = this.#term;
    const isOwn = old?.primary.nodeId === primary.nodeId;
    const isFree = isOwn || (mayTake && (old?.expiresAtMs ?? -1) < nowMs);
    const isGranted = held > 0 ? this.#holds(held) : isFree;
    if (isGranted) {
      const number = held || Math.max((old?.number ?? 0) + 1, Math.floor(nowMs));
      this.#term = { number, primary, expiresAtMs: nowMs + termMs, serverStart: this.#serverStart };
    }
    const now = this.#term;
    const isLost = now === undefined || (isOwn && !isGranted);
    const term = isLost
      ? undefined
      : {
          ...{ number: now.number, primarySince: now.number, primary: now.primary },
          ...{ queueId: 1, backup: undefined },
        };
    const remainingMs = isLost ? 0 : now.expiresAtMs - nowMs;
    return { name: "claim", statement, result: { term, remainingMs } };
  }

  #holds(term: number): boolean {
    return this.#term?.number === term && this.#term.serverStart === this.#serverStart;
  }

  #start({ outcomes }: Statement<"start">): ResultOf<"start"> {
    const states = [...this.#states.values()].flatMap(({ sequence, record, atMs }) =>
      record === undefined ? [] : { sequence, record, ageMs: this.#world.nowMs - atMs },
    );
    const open = [...this.#open].filter(({ state }) => state === "running");
    const ended = [...this.#rows.values()]
      .filter(({ state }) => state === "done" || state === "dead")
      .sort((one, other) => one.stateAtMs - other.stateAtMs);
    const rows = [...open, ...ended.slice(-outcomes.maxJobs)].map((it) => this.#read(it, true));
    const read = this.#withKeyRows(rows, 0, Infinity);
    return { ...read, states };
  }

  #load({ lanes, knownRowIds, maxBytes }: Statement<"load">): ResultOf<"load"> {
    const known = new Set(knownRowIds);
    const sized = this.#sizer(maxBytes);
    const ready = Map.groupBy(
      this.#ready().filter(({ rowId }) => !known.has(rowId)),
      ({ priority, key }) => `${priority} ${key}`,
    );
    const found = lanes.flatMap(({ priority, key, fromUs, count }) =>
      (ready.get(`${priority} ${key}`) ?? []).filter((it) => it.fromUs >= fromUs).slice(0, count),
    );
    const allowed = found.filter((it) => !this.#isErased(it));
    const rows = allowed.map((row) => {
      if (row.orderingKey === undefined || this.#firstOf(row) === row) return sized(row);
      row.state = "blocked";
      return this.#read(row, false);
    });
    return this.#withKeyRows(rows, maxReadAdds, maxBytes);
  }

  #fetch({ rowIds, watchedRowIds, addRowIds, maxBytes }: Statement<"fetch">): ResultOf<"fetch"> {
    const sized = this.#sizer(maxBytes);
    const unmergedIds = addRowIds.filter((rowId) => this.stateOf(rowId) === "unmerged");
    const rows = [...rowIds, ...watchedRowIds, ...unmergedIds].flatMap((rowId, index) => {
      const own = this.#rows.get(rowId);
      const row = this.#rows.get(own?.mergedInto ?? rowId);
      if (own === undefined || row === undefined || this.#isErased(row, true)) return [];
      const read = index >= rowIds.length && isOpen(row) ? this.#read(row, false) : sized(row);
      return own === row ? [read] : [this.#read(own, false), read];
    });
    return this.#withKeyRows(rows, maxReadAdds, maxBytes);
  }

  #withKeyRows(rows: readonly Row[], maxAdds: number, maxBytes: number): ResultOf<"load"> {
    const keyRows: Row[] = [];
    let bytes = 0;
    for (const key of new Set(rows.flatMap(({ uniqueKey }) => uniqueKey ?? []))) {
      const own = [...this.#rows.values()].filter((it) => isOfKey(it) && keyOf(it) === key);
      own.sort((one, other) => one.position - other.position);
      const jobs = own.filter(({ state }) => state !== "unmerged");
      const adds = own.filter(({ state }) => state === "unmerged").slice(0, maxAdds);
      const { rowId, state, releasedAtMs = 0 } = jobs.at(-1) ?? {};
      for (const row of [...jobs, ...adds]) {
        const hasRun = state === "running" || releasedAtMs > row.addedAtMs;
        keyRows.push(this.#read(row, true, hasRun ? rowId : undefined));
        bytes += row.request.length;
      }
      if (bytes >= maxBytes) break;
    }
    return { rows, keyRows };
  }

  #merge(merge: Statement<"write">["merges"][number]): void {
    const { jobRowId, addRowIds, requestRowId, priority } = merge;
    const job = this.#rows.get(jobRowId);
    for (const add of addRowIds.flatMap((rowId) => this.#rows.get(rowId) ?? [])) {
      if (add.state !== "unmerged") throw new Error(`the row ${add.rowId} is merged twice`);
      Object.assign(add, { state: "merged", mergedInto: jobRowId });
      this.#open.delete(add);
      if (job === undefined || add.rowId !== requestRowId) continue;
      const fromUs = Math.min(job.fromUs, Math.round(this.#world.nowMs * 1_000));
      Object.assign(job, { request: add.request, deadlineAtMs: add.deadlineAtMs, fromUs });
      Object.assign(job, { priority: priority ?? job.priority });
    }
  }

  #write({ rows, states, merges, adds }: Statement<"write">): ResultOf<"write"> {
    for (const merge of merges) this.#merge(merge);
    for (const add of adds) this.#insertOwn(add);
    for (const state of states) {
      if (state.record === undefined) this.#states.delete(state.sequence);
      else this.#states.set(state.sequence, { ...state, atMs: this.#world.nowMs });
    }
    const left = rows.flatMap((change) => this.#change(change) ?? []);
    const freed = left.flatMap((row) => {
      const first = row.orderingKey === undefined ? undefined : this.#firstOf(row);
      if (first?.state !== "blocked") return [];
      first.state = "ready";
      return laneOf(first);
    });
    return { freed };
  }

  #insertOwn({ options, request }: Statement<"write">["adds"][number]): void {
    const source = typeof request === "number" ? this.#rows.get(request) : { request };
    if (source === undefined) throw new Error(`the schedule ${String(request)} is gone`);
    const { priority = 4, tenant: key = "", uniqueKey = "", runAtEpochMs = Infinity } = options;
    if (typeof request === "number") this.onRun?.(source.request, runAtEpochMs);
    const delayMs = Math.min(0, runAtEpochMs - this.#world.nowMs);
    const marked = typeof request === "number" ? { ...options, isRun: true } : options;
    const row = { request: source.request, priority, key, uniqueKey, options: marked, delayMs };
    this.insert(row).commit();
  }

  /** @returns the row, if it has left its place in its ordering key. */
  #change(change: RowChange): StoredRow | undefined {
    const { rowId, sequence, record, goesBack, isRedriven, isBlocked } = change;
    const { nowMs } = this.#world;
    const row = this.#rows.get(rowId);
    if (row === undefined) throw new Error(`the row ${rowId} is gone`);
    this.#countEnd(row, -1);
    if (record === undefined) return this.#discard(row);
    if (row.state === "running") row.releasedAtMs = nowMs;
    if (isRedriven || row.state === "unmerged") row.position = ++this.#lastId;
    else if (record.state === "running" && row.orderingKey !== undefined) row.position = 0;
    row.isUnserved = change.isUnserved;
    row.isSuperseded = hasLeftKey(record);
    if (!(row.isSuperseded && isDead(row))) {
      row.stateAtMs = nowMs + (record.state === "delayed" ? record.readyInMs : 0);
    }
    const state = isBlocked ? "blocked" : record.state;
    Object.assign(row, { state, sequence, recordedAtMs: nowMs });
    row.record = jobCodec.encode(record);
    if (goesBack || isRedriven) row.fromUs = Math.round(row.stateAtMs * 1_000);
    if (isOpen(row)) this.#open.add(row);
    else this.#open.delete(row);
    this.#countEnd(row, 1);
    return isRedriven || !isOpen(row) ? row : undefined;
  }

  /** The row may have died since the last write, and its batch counts it as dead. */
  #discard(row: StoredRow): StoredRow | undefined {
    row.state = "dead";
    this.#countEnd(row, 1);
    this.#rows.delete(row.rowId);
    this.deletedRowIds.push(row.rowId);
    return this.#open.delete(row) ? row : undefined;
  }

  /** The counts of a batch change in the primary's write. */
  #countEnd({ batch: id = "", state }: StoredRow, change: 1 | -1): void {
    const batch = this.#batches.get(id);
    const end = endStates.find((it) => it === state);
    if (batch !== undefined && end !== undefined) batch[end] += change;
  }

  #scan(scan: Statement<"scan">): ResultOf<"scan"> {
    const { cursors, maxLanes, unservedKinds, probes } = scan;
    const { nowMs } = this.#world;
    const overdueRowIds: number[] = [];
    const probesLeft = new Map(unservedKinds.map((it) => [it, probes]));
    for (const row of this.#open) {
      if (this.#isErased(row, true)) {
        this.#open.delete(row);
        this.#rows.delete(row.rowId);
        continue;
      }
      const left = row.isUnserved ? probesLeft.get(row.kind ?? "") : undefined;
      if (row.state === "delayed" && row.stateAtMs <= nowMs && left !== 0) {
        row.state = "ready";
        this.#fresh.add(row);
        if (left !== undefined) probesLeft.set(row.kind ?? "", left - 1);
      }
      if (row.deadlineAtMs <= nowMs && isWaiting(row)) overdueRowIds.push(row.rowId);
    }
    const byPriority = Map.groupBy(this.#ready(), ({ priority }) => priority);
    const lanes = cursors.flatMap(({ priority, key: after, untilUs = Infinity }) => {
      const byKey = Map.groupBy(byPriority.get(priority) ?? [], ({ key }) => key);
      const all = [...byKey.keys()]
        .sort()
        .flatMap((key) => byKey.get(key)?.slice(0, 1).map(laneOf) ?? []);
      const later = all.filter(
        (it) => after !== undefined && it.key > after && it.fromUs <= untilUs,
      );
      const next = all.slice(0, later[0] && all.indexOf(later[0]));
      const round = next.map((it, at) => (at === 0 ? { ...it, roundUs: nowMs * 1_000 } : it));
      return [...later, ...round].slice(0, maxLanes);
    });
    const addRowIds = [...this.#open]
      .filter(({ state }) => state === "unmerged")
      .map(({ rowId }) => rowId);
    const news = scan.news && this.#news([...scan.news.lanes, ...this.#fresh]);
    this.#fresh.clear();
    return { lanes, overdueRowIds, addRowIds, hasMoreDue: false, news };
  }

  #news(named: readonly Omit<Lane, "fromUs">[]): ResultOf<"scan">["news"] {
    const names = new Set(named.map(({ priority, key }) => `${priority} ${key}`));
    const heads = this.#ready().filter(({ priority, key }) => names.delete(`${priority} ${key}`));
    return { lanes: heads.map(laneOf), mark: { rowId: this.#lastId, transaction: 0 } };
  }

  #ready(): StoredRow[] {
    const ready = [...this.#open].filter(({ state }) => state === "ready");
    return ready.sort((one, other) => one.fromUs - other.fromUs || one.rowId - other.rowId);
  }

  #firstOf({ key, orderingKey }: StoredRow): StoredRow | undefined {
    const own = [...this.#open].filter((it) => it.key === key && it.orderingKey === orderingKey);
    own.sort((one, other) => one.position - other.position);
    return own.find((it) => !this.#isErased(it, true));
  }

  /** Reads rows with their jobs while there is room, and the first in any case. */
  #sizer(maxBytes: number): (row: StoredRow) => Row {
    let bytes = 0;
    return (row) => {
      if (isOfKey(row)) return this.#read(row, false);
      const fits = bytes === 0 || bytes + row.request.length <= maxBytes;
      bytes += row.request.length;
      return this.#read(row, fits);
    };
  }

  #read(row: StoredRow, hasJob: boolean, runningRowId?: number): Row {
    const { rowId, state, priority, key, fromUs, recordedAtMs, deadlineAtMs, record } = row;
    const columns = {
      ...{
        row_id: rowId,
        secret,
        state,
        level: priority,
        tenant: key,
        ready_us: fromUs,
        has_job: hasJob,
      },
      age_ms: this.#world.nowMs - recordedAtMs,
      ready_in_ms: fromUs / 1_000 - recordedAtMs,
      due_in_ms: state === "delayed" || state === "unmerged" ? row.stateAtMs - recordedAtMs : null,
      deadline_in_ms: deadlineAtMs === Infinity ? null : deadlineAtMs - recordedAtMs,
      ...{ run_at_ms: null, contract_tag: 0, idempotency_key: null },
      ...{ kind: row.kind ?? null, batch: row.batch ?? null, options: row.options ?? null },
      sequence: row.sequence ?? null,
      ordering_key: row.orderingKey ?? null,
      is_of_key: isOfKey(row),
      unique_key: row.uniqueKey ?? null,
      keeps_existing: row.keeps ?? null,
      merged_into: row.mergedInto ?? null,
      running_row_id: runningRowId ?? null,
      added_ms_ago: recordedAtMs - row.addedAtMs,
      request: Buffer.from(row.request),
      record: record === undefined ? null : Buffer.from(record),
    };
    return rowOf(columns, this.#idIssuer, () => ({ problem: "no row of the model is JSON" }));
  }
}
