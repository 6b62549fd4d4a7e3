/**
 * Quorum reads and writes: sends a call to all owners of its key, and completes it when a majority
 * has responded.
 */
import type { NodeId } from "../../../runtime/pure/ports.ts";
import { joinFound } from "./found-entries.ts";
import { Hints } from "./hints.ts";
import { Knowledge, type View } from "./knowledge.ts";
import type { Answer, Entry, FoundEntries, Request } from "./messages.ts";
import { type Epoch, isMajority, type Owners, partitionOf } from "./owners.ts";
import { newerRecord, type SessionRecord } from "./record.ts";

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
  | { readonly type: "answer"; readonly from: NodeId; readonly answer: Answer };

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
  | { readonly type: "ask"; readonly to: NodeId; readonly request: Request }
  | { readonly type: "done"; readonly call: number; readonly outcome: CallOutcome };

type Asked =
  /** Without a term, it is a hint that is resent to new owners. */
  | { readonly type: "write"; readonly entry: Entry; readonly term?: number }
  | { readonly type: "read"; readonly key: string; readonly term: number }
  | Pick<Extract<Request, { readonly type: "search" }>, "type" | "tag" | "partition" | "after">;

/** A call that waits for its quorum. */
interface Call {
  readonly id: number;
  readonly asked: Asked;
  readonly endsAtMs: number;
  readonly view: View;
  readonly owners: Owners;
  readonly answers: Map<NodeId, Answer>;
  /** When the request is resent to the owners that have not responded. */
  readonly dueMs: number;
}

/** After this time the outcome of a call is `unknown`. */
const callMs = 2_000;
/**
 * The same for a primary's calls. It is shorter, because other calls of the key wait behind them.
 */
const fencedCallMs = 1_000;
const askAgainMs = 500;
/** The call id of a resent hint, for which no caller waits. */
const nobody = 0;

/** Runs quorum calls. Invariant: each call has exactly one outcome, within 2 s. */
export class Coordinator {
  #knowledge: Knowledge;
  /** By request number, in the order of `dueMs`. */
  readonly #calls = new Map<number, Call>();
  readonly #hints = new Hints();
  #requests = 0;

  constructor(view: View) {
    this.#knowledge = new Knowledge(view.epoch);
    this.#knowledge.learn(view);
  }

  /** The newest epoch that it knows. */
  get epoch(): Epoch {
    return this.#knowledge.epoch;
  }

  /** The partitions, grouped by their set of owners. */
  get groups(): readonly (readonly number[])[] {
    return this.#knowledge.groups;
  }

  nextDeadlineMs(): number {
    const [first] = this.#calls.values();
    return Math.min(first?.dueMs ?? Infinity, this.#hints.nextDeadlineMs());
  }

  handle(input: CoordinatorInput, nowMs: number): readonly CoordinatorEffect[] {
    switch (input.type) {
      case "view":
        this.#knowledge = new Knowledge(input.view.epoch);
        this.#knowledge.learn(input.view);
        return [];
      case "write":
      case "read":
      case "search": {
        const endsAtMs = nowMs + ("term" in input ? fencedCallMs : callMs);
        return this.#begin({ id: input.call, asked: input, endsAtMs }, nowMs);
      }
      case "answer":
        return this.#answered(input.from, input.answer, nowMs);
    }
  }

  advance(nowMs: number): readonly CoordinatorEffect[] {
    const hinted = this.#hints.advance(nowMs);
    const effects = hinted.map((it): CoordinatorEffect => ({ type: "ask", ...it }));
    for (const [number, call] of this.#calls) {
      if (call.dueMs > nowMs) break;
      this.#calls.delete(number);
      if (call.endsAtMs <= nowMs) {
        effects.push(...done(call, { type: "unknown" }));
        continue;
      }
      this.#calls.set(number, { ...call, dueMs: Math.min(nowMs + askAgainMs, call.endsAtMs) });
      effects.push(...requestsOf(number, call));
    }
    return effects;
  }

  /** Sends a call under the current view. Responses to its earlier attempts no longer count. */
  #begin(
    begun: Pick<Call, "id" | "asked" | "endsAtMs">,
    nowMs: number,
  ): readonly CoordinatorEffect[] {
    const partition = partitionAsked(begun.asked);
    this.#requests += 1;
    const call: Call = {
      ...begun,
      view: this.#knowledge.viewOf(partition),
      owners: this.#knowledge.ownersOf(partition),
      answers: new Map(),
      dueMs: nowMs + askAgainMs,
    };
    this.#calls.set(this.#requests, call);
    return requestsOf(this.#requests, call);
  }

  #answered(from: NodeId, answer: Answer, nowMs: number): readonly CoordinatorEffect[] {
    if (answer.type === "outdated") this.#knowledge.learn(answer.view);
    const call = this.#calls.get(answer.call);
    if (call === undefined) return this.#answeredLate(from, answer, nowMs);
    if (answer.type === "outdated") {
      // Ignore an owner that rejects the newest view.
      if (!this.#knowledge.isNewerThan(call.view)) return [];
      this.#calls.delete(answer.call);
      // An owner that keeps sending newer views must not delay the caller forever.
      if (nowMs >= call.endsAtMs) return done(call, { type: "unknown" });
      return this.#begin(call, nowMs);
    }
    call.answers.set(from, answer);
    const outcome = outcomeOf(call);
    if (outcome === undefined) return [];
    this.#calls.delete(answer.call);
    if (outcome.type === "written" && "entry" in call.asked) {
      const silent = new Set(askedOf(call).filter((nodeId) => !call.answers.has(nodeId)));
      this.#hints.add(answer.call, { entry: call.asked.entry, view: call.view, silent }, nowMs);
    }
    return done(call, outcome);
  }

  /** Handles a response to a write that already has its quorum, and is now a hint. */
  #answeredLate(from: NodeId, answer: Answer, nowMs: number): readonly CoordinatorEffect[] {
    if (answer.type === "written") {
      this.#hints.answered(answer.call, from);
      return [];
    }
    const view = this.#hints.viewOf(answer.call);
    // An owner that rejects the newest view would otherwise cause endless rewrites.
    const isNews = view !== undefined && this.#knowledge.isNewerThan(view);
    if (answer.type === "outdated" && !isNews) return [];
    const entry = this.#hints.takeOut(answer.call);
    if (entry === undefined) return [];
    return this.#begin(
      { id: nobody, asked: { type: "write", entry }, endsAtMs: nowMs + callMs },
      nowMs,
    );
  }
}

function done({ id: call }: Call, outcome: CallOutcome): readonly CoordinatorEffect[] {
  return call === nobody ? [] : [{ type: "done", call, outcome }];
}

function partitionAsked(asked: Asked): number {
  if (asked.type === "search") return asked.partition;
  return partitionOf(asked.type === "read" ? asked.key : asked.entry[0]);
}

/** The current and the next owners. */
function askedOf({ owners }: Call): readonly NodeId[] {
  return [...new Set([...owners.now, ...owners.next])];
}

/** One request for each owner that has not responded. */
function requestsOf(number: number, call: Call): CoordinatorEffect[] {
  const { asked, view, answers } = call;
  const request = requestOf(asked, { call: number, view });
  return askedOf(call).flatMap((to) => (answers.has(to) ? [] : [{ type: "ask", to, request }]));
}

function requestOf(asked: Asked, base: { readonly call: number; readonly view: View }): Request {
  switch (asked.type) {
    case "write":
      return { ...base, type: "write", entry: asked.entry, term: asked.term };
    case "read":
      return { ...base, type: "read", key: asked.key, term: asked.term };
    case "search": {
      const { tag, partition, after } = asked;
      return { ...base, type: "search", tag, partition, after };
    }
  }
}

/** While owners change, a call needs a majority of the current owners and one of the next. */
function outcomeOf({ asked, owners, answers }: Call): CallOutcome | undefined {
  const has = (nodeId: NodeId): boolean => answers.has(nodeId);
  const isInSync = (nodeId: NodeId): boolean => {
    const answer = answers.get(nodeId);
    return answer !== undefined && "inSync" in answer && answer.inSync;
  };
  if (!isMajority(owners.now, isInSync) || !isMajority(owners.next, has)) return undefined;
  const all = [...answers.values()];
  switch (asked.type) {
    case "write":
      return { type: "written" };
    case "read": {
      const records = all.map((answer) => (answer.type === "found" ? answer.record : undefined));
      return { type: "found", record: records.reduce(newerRecord, undefined) };
    }
    case "search":
      return {
        type: "searched",
        ...joinFound(all.flatMap((it) => (it.type === "searched" ? [it] : []))),
      };
  }
}
