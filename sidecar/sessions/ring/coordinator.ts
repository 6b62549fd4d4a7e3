/**
 * Quorum reads and writes: sends a call to all owners of its key, and completes it when a majority
 * has responded.
 */
import type { NodeId } from "../../../runtime/pure/ports.ts";
import { Hints } from "./hints.ts";
import { Membership, type View } from "./membership.ts";
import type { FoundEntries, RingRequest, RingResponse } from "./messages.ts";
import {
  type Entry,
  newerRecord,
  partitionOf,
  type SessionRecord,
} from "../store/records/index.ts";
import { type Epoch, isMajority, type Owners } from "./owners.ts";

/** The inputs of a coordinator. */
export type CoordinatorInput =
  /** The newest view of its pod. It replaces the coordinator's own. */
  | { readonly type: "view"; readonly view: View }
  /** `call` is the caller's id, which the outcome repeats. `term` is the primary's. */
  | { readonly type: "write"; readonly call: number; readonly entry: Entry; readonly term: number }
  | { readonly type: "read"; readonly call: number; readonly key: string; readonly term: number }
  /** Finds the sessions with a tag, in all partitions that have the same owners as this one. */
  | {
      readonly type: "search";
      readonly call: number;
      readonly tag: string;
      readonly partition: number;
      readonly after?: string | undefined;
    }
  | { readonly type: "response"; readonly from: NodeId; readonly response: RingResponse };

/** The outcome of a call. */
export type CallOutcome =
  | { readonly type: "written" }
  /** `record` is absent if the key has none. */
  | { readonly type: "found"; readonly record?: SessionRecord | undefined }
  | ({ readonly type: "searched" } & FoundEntries)
  /** Too few owners responded in time. A write may still have been stored. */
  | { readonly type: "unknown" };

/** The effects of a coordinator. */
export type CoordinatorEffect =
  | { readonly type: "request"; readonly to: NodeId; readonly request: RingRequest }
  | { readonly type: "done"; readonly call: number; readonly outcome: CallOutcome };

type Operation =
  /** Without a term, it is a hint that is resent to new owners. */
  | { readonly type: "write"; readonly entry: Entry; readonly term?: number }
  | { readonly type: "read"; readonly key: string; readonly term: number }
  | Pick<Extract<RingRequest, { readonly type: "search" }>, "type" | "tag" | "partition" | "after">;

/** A call that waits for its quorum. */
interface Call {
  readonly id: number;
  readonly operation: Operation;
  readonly beganAtMs: number;
  readonly deadlineMs: number;
  readonly view: View;
  readonly owners: Owners;
  readonly responses: Map<NodeId, RingResponse>;
  /** When the request is resent to the owners that have not responded. */
  readonly dueMs: number;
}

/** After this time the outcome of a call is `unknown`. */
const callTimeoutMs = 2_000;
/**
 * A primary's call ends 1 s after its term, because other calls of the key wait behind it. While
 * the term lasts, the owners are only slow, and giving up would end the term. Slow owners may even
 * store a write after its term. So a write also waits until no other pod has responded for 3 s.
 */
const fencedCallMs = { afterTerm: 1_000, afterResponse: 3_000, max: 5_000 } as const;
const resendMs = 500;
/** The call id of a resent hint, for which no caller waits. */
const noCaller = 0;

/** The pod whose calls a coordinator runs. */
interface PrimaryFacts {
  readonly self: NodeId;
  /** The term in which it is a partition's primary, or 0. */
  readonly termOf: (partition: number) => number;
}

/** Runs quorum calls. Invariant: each call has exactly one outcome, within 5 s. */
export class Coordinator {
  #membership: Membership;
  /** By request number, in the order of `dueMs`. */
  readonly #calls = new Map<number, Call>();
  readonly #hints = new Hints();
  readonly #primary: PrimaryFacts | undefined;
  #lastRequest = 0;
  /** When another pod has last responded. */
  #heardAtMs = -Infinity;

  constructor(view: View, primary?: PrimaryFacts) {
    this.#primary = primary;
    this.#membership = new Membership(view.epoch);
    this.#membership.learn(view);
  }

  /** The newest epoch that it knows. */
  get epoch(): Epoch {
    return this.#membership.epoch;
  }

  /** The partitions, grouped by their set of owners. */
  get groups(): readonly (readonly number[])[] {
    return this.#membership.groups;
  }

  nextDeadlineMs(): number {
    const [first] = this.#calls.values();
    return Math.min(first?.dueMs ?? Infinity, this.#hints.nextDeadlineMs());
  }

  handle(input: CoordinatorInput, nowMs: number): readonly CoordinatorEffect[] {
    switch (input.type) {
      case "view":
        this.#membership = new Membership(input.view.epoch);
        this.#membership.learn(input.view);
        // Owners that have left the ring may never respond, not even to say so.
        return [...this.#calls]
          .filter(([, { view }]) => view.epoch.number < this.epoch.number)
          .flatMap(([number, call]) => this.#restart(number, call, nowMs));
      case "write":
      case "read":
      case "search": {
        const deadlineMs = nowMs + ("term" in input ? fencedCallMs.afterTerm : callTimeoutMs);
        const begun = { id: input.call, operation: input, beganAtMs: nowMs, deadlineMs };
        return this.#begin(begun, nowMs);
      }
      case "response":
        if (input.from !== this.#primary?.self) this.#heardAtMs = nowMs;
        return this.#onResponse(input.from, input.response, nowMs);
    }
  }

  advance(nowMs: number): readonly CoordinatorEffect[] {
    const hinted = this.#hints.advance(nowMs);
    const effects = hinted.map((it): CoordinatorEffect => ({ type: "request", ...it }));
    for (const [number, call] of this.#calls) {
      if (call.dueMs > nowMs) break;
      this.#calls.delete(number);
      const deadlineMs = this.#deadlineMsOf(call, nowMs);
      if (deadlineMs <= nowMs) {
        effects.push(...done(call, { type: "unknown" }));
        continue;
      }
      this.#calls.set(number, {
        ...call,
        deadlineMs,
        dueMs: Math.min(nowMs + resendMs, deadlineMs),
      });
      effects.push(...requestsOf(number, call));
    }
    return effects;
  }

  #deadlineMsOf({ operation, beganAtMs, deadlineMs }: Call, nowMs: number): number {
    const term = "term" in operation ? operation.term : undefined;
    if (term === undefined) return deadlineMs;
    const leads = term === this.#primary?.termOf(partitionOfOperation(operation));
    const termMs = leads ? nowMs + fencedCallMs.afterTerm : deadlineMs;
    const writeMs = operation.type === "write" ? this.#heardAtMs + fencedCallMs.afterResponse : 0;
    return Math.min(Math.max(termMs, writeMs), beganAtMs + fencedCallMs.max);
  }

  /** Sends a call under the current view. Responses to its earlier attempts no longer count. */
  #begin(
    begun: Pick<Call, "id" | "operation" | "beganAtMs" | "deadlineMs">,
    nowMs: number,
  ): readonly CoordinatorEffect[] {
    const partition = partitionOfOperation(begun.operation);
    this.#lastRequest += 1;
    const call: Call = {
      ...begun,
      view: this.#membership.viewOf(partition),
      owners: this.#membership.ownersOf(partition),
      responses: new Map(),
      dueMs: nowMs + resendMs,
    };
    this.#calls.set(this.#lastRequest, call);
    return requestsOf(this.#lastRequest, call);
  }

  #restart(number: number, call: Call, nowMs: number): readonly CoordinatorEffect[] {
    this.#calls.delete(number);
    // An owner that keeps sending newer views must not delay the caller forever.
    const deadlineMs = this.#deadlineMsOf(call, nowMs);
    if (nowMs >= deadlineMs) return done(call, { type: "unknown" });
    return this.#begin({ ...call, deadlineMs }, nowMs);
  }

  #onResponse(from: NodeId, response: RingResponse, nowMs: number): readonly CoordinatorEffect[] {
    if (response.type === "outdated") this.#membership.learn(response.view);
    const call = this.#calls.get(response.call);
    if (call === undefined) return this.#onLateResponse(from, response, nowMs);
    if (response.type === "outdated") {
      // Ignore an owner that rejects the newest view.
      if (!this.#membership.isNewerThan(call.view)) return [];
      return this.#restart(response.call, call, nowMs);
    }
    call.responses.set(from, response);
    const outcome = outcomeOf(call);
    if (outcome === undefined) return [];
    this.#calls.delete(response.call);
    if (outcome.type === "written" && "entry" in call.operation) {
      const unacknowledged = new Set(
        recipientsOf(call).filter((nodeId) => !call.responses.has(nodeId)),
      );
      this.#hints.add(
        response.call,
        { entry: call.operation.entry, view: call.view, unacknowledged },
        nowMs,
      );
    }
    return done(call, outcome);
  }

  /** Handles a response to a write that already has its quorum, and is now a hint. */
  #onLateResponse(
    from: NodeId,
    response: RingResponse,
    nowMs: number,
  ): readonly CoordinatorEffect[] {
    if (response.type === "written") {
      this.#hints.acknowledge(response.call, from);
      return [];
    }
    const view = this.#hints.viewOf(response.call);
    // An owner that rejects the newest view would otherwise cause endless rewrites.
    const hasNewerView = view !== undefined && this.#membership.isNewerThan(view);
    if (response.type === "outdated" && !hasNewerView) return [];
    const entry = this.#hints.takeOut(response.call);
    if (entry === undefined) return [];
    return this.#begin(
      {
        id: noCaller,
        operation: { type: "write", entry },
        beganAtMs: nowMs,
        deadlineMs: nowMs + callTimeoutMs,
      },
      nowMs,
    );
  }
}

function done({ id: call }: Call, outcome: CallOutcome): readonly CoordinatorEffect[] {
  return call === noCaller ? [] : [{ type: "done", call, outcome }];
}

function partitionOfOperation(operation: Operation): number {
  if (operation.type === "search") return operation.partition;
  return partitionOf(operation.type === "read" ? operation.key : operation.entry[0]);
}

/** The current and the next owners. */
function recipientsOf({ owners }: Call): readonly NodeId[] {
  return [...new Set([...owners.current, ...owners.next])];
}

/** One request for each owner that has not responded. */
function requestsOf(number: number, call: Call): CoordinatorEffect[] {
  const { operation, view, responses } = call;
  const request = requestOf(operation, { call: number, view });
  return recipientsOf(call).flatMap((to) =>
    responses.has(to) ? [] : [{ type: "request", to, request }],
  );
}

function requestOf(
  operation: Operation,
  base: { readonly call: number; readonly view: View },
): RingRequest {
  switch (operation.type) {
    case "write":
      return { ...base, type: "write", entry: operation.entry, term: operation.term };
    case "read":
      return { ...base, type: "read", key: operation.key, term: operation.term };
    case "search": {
      const { tag, partition, after } = operation;
      return { ...base, type: "search", tag, partition, after };
    }
  }
}

/** While owners change, a call needs a majority of the current owners and one of the next. */
function outcomeOf({ operation, owners, responses }: Call): CallOutcome | undefined {
  const has = (nodeId: NodeId): boolean => responses.has(nodeId);
  const isInSync = (nodeId: NodeId): boolean => {
    const response = responses.get(nodeId);
    return response !== undefined && "inSync" in response && response.inSync;
  };
  if (!isMajority(owners.current, isInSync) || !isMajority(owners.next, has)) return undefined;
  const all = [...responses.values()];
  switch (operation.type) {
    case "write":
      return { type: "written" };
    case "read": {
      const records = all.map((response) =>
        response.type === "found" ? response.record : undefined,
      );
      return { type: "found", record: records.reduce(newerRecord, undefined) };
    }
    case "search":
      return {
        type: "searched",
        ...mergeSearchResults(all.flatMap((it) => (it.type === "searched" ? [it] : []))),
      };
  }
}

/**
 * Merges the search results of several owners. It keeps the newest record of each key, and ends
 * where the first incomplete result ends.
 */
export function mergeSearchResults(parts: readonly FoundEntries[]): FoundEntries {
  const newest = new Map<string, SessionRecord>();
  for (const [key, record] of parts.flatMap(({ entries }) => entries)) {
    newest.set(key, newerRecord(record, newest.get(key)) ?? record);
  }
  const sortKeys = new Map([...newest.keys()].map((key) => [key, sortKeyOf(key)]));
  const ends = parts.flatMap(({ entries, isComplete }) => {
    const last = entries.at(-1);
    return isComplete || last === undefined ? [] : [sortKeys.get(last[0]) ?? ""];
  });
  const found = [...newest].flatMap(([key, record]) => {
    const sortKey = sortKeys.get(key) ?? "";
    return ends.some((end) => sortKey > end) ? [] : [{ key, record, sortKey }];
  });
  found.sort((one, other) => (one.sortKey < other.sortKey ? -1 : 1));
  return { entries: found.map(({ key, record }) => [key, record]), isComplete: ends.length === 0 };
}

/** A string that sorts by partition, then by key. */
function sortKeyOf(key: string): string {
  return String.fromCharCode(partitionOf(key)) + key;
}
