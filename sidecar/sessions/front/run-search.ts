/** A front's side of one search. tier-search.ts has the protocol. */
import type { Clock } from "../../../runtime/pure/ports.ts";
import type { Timers } from "../../../runtime/index.ts";
import { refusal, type Refusal, type Result } from "../../refusals/refusal.ts";
import { handleOf } from "../keys/session-handles.ts";
import { fromLatin1 } from "../keys/session-keys.ts";
import { documentOf, type StoredDocument } from "../search/documents.ts";
import {
  type AggregateRequest,
  type Assignment,
  Groups,
  match,
  Quorums,
  returnedOf,
  type Row,
  searchLimits,
  type SearchRequest,
  SortedRows,
} from "../search/engine/index.ts";
import { cellBytesOf, decodeScanPage, encodeScanRequest } from "../search/scan-codec.ts";
import type { SearchPlan } from "../search/search-plan.ts";
import type { Found, NamedValue } from "../service/session-search.ts";
import type { FrontHost } from "./front-host.ts";
import { sessionsUnavailable } from "./result-refusals.ts";

/** The dependencies of a search. */
export interface SearchComponents {
  readonly front: Pick<FrontHost, "call" | "epoch" | "isClosed" | "failureCause">;
  readonly clock: Clock;
  readonly timers: Timers;
}

/** Reads through primaries that are in flight. Other calls of the front wait behind them. */
const readsAtOnce = 16;
/** The rows that are sorted or reduced before other work may run. */
const rowsAtOnce = 2_000;
/** The pause before owners that have failed are asked again. */
const retryMs = 100;

const tooLarge = (what: string, remedy: string) =>
  refusal("SEARCH_TOO_LARGE", `The search has more than ${what}. ${remedy}.`).refusal;
const tooManyMatches = tooLarge(`${searchLimits.matches} matches`, "Narrow the query");
const tooManyGroups = tooLarge(`${searchLimits.results} groups`, "Add a LIMIT");
const matchesTooLarge = tooLarge(
  `${searchLimits.matchBytes} bytes of values to sort or group`,
  "Narrow the query, or use shorter fields",
);
const replyTooLarge = tooLarge(
  `${searchLimits.resultBytes} bytes of results`,
  "Lower the LIMIT, or name the fields with RETURN",
);

/** One search. Once it is refused, each of its steps ends at its next turn. */
export class SearchRun {
  readonly #plan: SearchPlan;
  readonly #components: SearchComponents;
  readonly #beganAtMs: number;
  #refusal: Refusal | undefined;
  #matchBytes = 0;
  #resultBytes = 0;
  /** Whether an owner has failed, and nobody has responded since. */
  #isWaitingForOwners = false;

  constructor(plan: SearchPlan, components: SearchComponents) {
    this.#plan = plan;
    this.#components = components;
    this.#beganAtMs = components.clock.nowMs();
  }

  /** Ends the search, because its time is up. */
  timeOut(): Refusal {
    const detail =
      `The search has not ended within ${this.#plan.request.timeoutMs} ms, so nothing is ` +
      "returned. Run fewer searches at once, or require one value of a path in redis.tags.";
    const late = refusal("SEARCH_TOO_LARGE", detail).refusal;
    return (this.#refusal ??= this.#isWaitingForOwners ? this.#unavailable : late);
  }

  async run(): Promise<Result<Found>> {
    const { request } = this.#plan;
    let rows: Iterable<Row> = await this.#matches();
    if (request.nearest !== undefined) {
      const nearest = new SortedRows([{ at: 0, isDescending: false }], "last");
      await this.#feed(rows, nearest);
      rows = nearest.take(request.nearest.count);
    }
    const found = await (request.type === "search"
      ? this.#sessions(rows, request)
      : this.#groups(rows, request));
    return this.#refusal ? { ok: false, refusal: this.#refusal } : { ok: true, value: found };
  }

  get #unavailable(): Refusal {
    const effect = "The search may be incomplete, so nothing is returned.";
    return sessionsUnavailable(effect, this.#components.front.failureCause).refusal;
  }

  async #matches(): Promise<readonly Row[]> {
    const { front } = this.#components;
    let quorums = new Quorums(front.epoch);
    while (!quorums.isComplete && !this.#refusal) {
      if (front.isClosed) this.#refusal = this.#unavailable;
      if (quorums.epoch.number !== front.epoch.number) {
        quorums = new Quorums(front.epoch);
        this.#matchBytes = 0;
      }
      const current = quorums;
      const scans = current.assign().map((assignment) => this.#scan(current, assignment));
      this.#isWaitingForOwners ||= scans.length === 0;
      await (scans.length === 0 ? this.#pause(retryMs) : Promise.all(scans));
    }
    const { agreed, disputed } = quorums;
    for (let first = 0; first < disputed.length && !this.#refusal; first += readsAtOnce) {
      const reads = disputed.slice(first, first + readsAtOnce).map((key) => this.#reread(key));
      for (const it of await Promise.all(reads))
        if (it) agreed.push({ key: it.key, cells: it.cells });
    }
    if (agreed.length > searchLimits.matches) this.#refusal ??= tooManyMatches;
    return agreed;
  }

  async #scan(quorums: Quorums, first: Assignment): Promise<void> {
    const { front, clock } = this.#components;
    const { source } = this.#plan;
    for (let next: Assignment | undefined = first; next !== undefined && !this.#refusal;) {
      const ageMs = clock.nowMs() - this.#beganAtMs;
      const request = encodeScanRequest({ ...next, source, epoch: quorums.epoch.number, ageMs });
      const result = await front.call({ type: "scan", pod: next.pod, request });
      const page = result.type === "scanned" ? decodeScanPage(result.page) : undefined;
      if (page === undefined) {
        quorums.fail(next);
        return;
      }
      this.#isWaitingForOwners = false;
      next = quorums.add(next, page);
      // Each match comes from two owners.
      for (const { cells } of page.matches) this.#matchBytes += cellBytesOf(cells) / 2;
      if (this.#matchBytes > searchLimits.matchBytes) this.#refusal ??= matchesTooLarge;
      const { agreed, heldCount } = quorums;
      const isTooMany = Math.max(agreed.length, heldCount / 2) > searchLimits.matches;
      if (isTooMany) this.#refusal ??= tooManyMatches;
    }
  }

  /** Reads a record through its primary. @returns undefined if it does not match now. */
  async #reread(key: string): Promise<(Row & { readonly document: StoredDocument }) | undefined> {
    const { request } = this.#plan;
    const result = await this.#components.front.call({ type: "read", key });
    if (result.type !== "session" && result.type !== "refused") this.#refusal ??= this.#unavailable;
    const document = result.type === "session" ? documentOf(result, request.schema) : undefined;
    const cells = document && match(request, document);
    return document && cells && { key, cells, document };
  }

  async #sessions(matches: Iterable<Row>, request: SearchRequest): Promise<Found> {
    const sorted = new SortedRows(request.order, "last");
    await this.#feed(matches, sorted);
    let total = sorted.size;
    await this.#feed(sorted.take(request.offset), undefined);
    const hasContent = request.returnsAll || request.returned.length > 0;
    const rows: Found["rows"][number][] = [];
    while (!this.#refusal) {
      const wanted = Math.min(request.limit - rows.length, hasContent ? readsAtOnce : Infinity);
      const keys = [...sorted.take(wanted)].map(({ key }) => key);
      if (keys.length === 0) break;
      if (!hasContent) return { total, rows: keys.map((key) => ({ handle: handleFor(key) })) };
      for (const found of await Promise.all(keys.map((key) => this.#reread(key)))) {
        // It has changed since the scan. The next match takes its place.
        if (found === undefined) total -= 1;
        else
          rows.push({
            handle: handleFor(found.key),
            values: this.#counted(valuesOf(found, request)),
          });
      }
    }
    return { total, rows };
  }

  async #groups(matches: Iterable<Row>, request: AggregateRequest): Promise<Found> {
    const groups = new Groups(request);
    const sorted = new SortedRows(request.order, "lowest");
    await this.#feed(matches, groups);
    await this.#feed(groups, sorted);
    const total = sorted.size;
    if (Math.min(total, request.limit) > searchLimits.results) this.#refusal ??= tooManyGroups;
    const rows: Found["rows"][number][] = [];
    await this.#feed(sorted.take(request.offset), undefined);
    for (const { cells } of sorted.take(request.limit)) {
      if (this.#refusal) break;
      rows.push({ values: this.#counted(request.names.map((it, at) => [it, cells[at] ?? null])) });
    }
    return { total, rows };
  }

  #counted(values: readonly NamedValue[]): readonly NamedValue[] {
    for (const it of values.flat()) {
      this.#resultBytes += 16 + (it === null || typeof it === "number" ? 0 : it.length);
    }
    if (this.#resultBytes > searchLimits.resultBytes) this.#refusal ??= replyTooLarge;
    return values;
  }

  /** @param to Undefined: the rows are skipped. */
  async #feed(rows: Iterable<Row>, to: SortedRows | Groups | undefined): Promise<void> {
    let count = 0;
    for (const row of rows) {
      if (this.#refusal) return;
      to?.add(row);
      count += 1;
      if (count % rowsAtOnce === 0) await this.#pause(0);
    }
  }

  #pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => void this.#components.timers.after(delayMs, resolve));
  }
}

function handleFor(key: string): string {
  return handleOf(fromLatin1(key));
}

function valuesOf(
  { cells, document }: Row & { readonly document: StoredDocument },
  { returned, returnsAll }: SearchRequest,
): NamedValue[] {
  const values: NamedValue[] = [];
  for (const { name, from } of returned) {
    const value = from === "distance" ? cells[0] : returnedOf(document, from);
    if (value !== undefined) values.push([name, value]);
  }
  const isNew = ([name]: NamedValue) => !returned.some((it) => it.name === name.toString());
  return returnsAll ? [...values, ...document.all().filter(isNew)] : values;
}
