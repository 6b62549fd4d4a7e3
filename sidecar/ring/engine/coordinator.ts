/** Writes and reads keys at their owners, and answers when enough of them have answered. */
import type { NodeId } from "../../../runtime/pure/ports.ts";
import { joinFound, type JoinedEntries } from "./found-entries.ts";
import { Hints } from "./hints.ts";
import { Knowledge, type View } from "./knowledge.ts";
import type { Answer, Base, Entry, Request } from "./messages.ts";
import { type Epoch, isMajority, type Owners, partitionOf } from "./owners.ts";
import { compareRecords, newerRecord, type SessionRecord } from "./record.ts";

/** Everything a coordinator may be told. */
export type CoordinatorInput =
  /** By whoever knows it. */
  | { readonly type: "epoch"; readonly epoch: Epoch }
  /** `call`: the caller's number, which the outcome bears. */
  | {
      readonly type: "write";
      readonly call: number;
      readonly entry: Entry;
      /** Of the primary. With it the call is fenced, and only owners in sync count. */
      readonly term?: number;
    }
  /**
   * A record that was made of what `self` has, for the others that keep its key: one of them is
   * enough, since `self` writes it then.
   */
  | {
      readonly type: "offer";
      readonly call: number;
      readonly entry: Entry;
      readonly over: Base;
      readonly self: NodeId;
    }
  | {
      readonly type: "read";
      readonly call: number;
      readonly key: string;
      readonly term?: number;
      /** What an owner has that is asked beside it, and lacks nothing. */
      readonly known?: KnownRecord | undefined;
    }
  /** Sessions that bear a tag, of the partitions that have the same owners as this one. */
  | {
      readonly type: "search";
      readonly call: number;
      readonly tag: string;
      readonly partition: number;
      readonly after?: string | undefined;
    }
  | { readonly type: "answer"; readonly from: NodeId; readonly answer: Answer };

/** An owner and what it has of a key. */
interface KnownRecord {
  readonly nodeId: NodeId;
  readonly record: SessionRecord | undefined;
}

/** What came of a call. */
export type CallOutcome =
  /** `isNewest` false: a newer record is there, and stays. */
  | { readonly type: "written"; readonly isNewest: boolean }
  /** Of an offer: something newer may be there than it was made of. */
  | { readonly type: "behind" }
  /** No record: there is none. */
  | { readonly type: "found"; readonly record?: SessionRecord | undefined }
  | ({ readonly type: "searched" } & JoinedEntries)
  /** Too few owners answered. A write may have arrived all the same. */
  | { readonly type: "unknown" };

/** Everything it asks the outside to do. */
export type CoordinatorEffect =
  | { readonly type: "ask"; readonly to: NodeId; readonly request: Request }
  | { readonly type: "done"; readonly call: number; readonly outcome: CallOutcome };

type Asked =
  | { readonly type: "write"; readonly entry: Entry; readonly term?: number }
  | {
      readonly type: "offer";
      readonly entry: Entry;
      readonly over: Base;
      readonly self: NodeId;
    }
  | { readonly type: "read"; readonly key: string; readonly term?: number }
  | Pick<Extract<Request, { readonly type: "search" }>, "type" | "tag" | "partition" | "after">;

/** A call that waits for owners. */
interface Call {
  readonly id: number;
  readonly asked: Asked;
  readonly endsAtMs: number;
  readonly view: View;
  readonly owners: Owners;
  readonly answers: Map<NodeId, Answer>;
  /** Owners without an answer are asked again then. */
  readonly dueMs: number;
}

/** A call that has no outcome by then has none. */
const callMs = 2_000;
/** The same for the calls of a primary, behind which other calls of their key wait. */
const fencedCallMs = 1_000;
const askAgainMs = 500;
/** In the place of a caller. */
const nobody = 0;

/** Asks owners. Invariant: each call has exactly one outcome, at the latest after 2 s. */
export class Coordinator {
  readonly #knowledge: Knowledge;
  /** By the number of the request, in the order of `dueMs`. */
  readonly #calls = new Map<number, Call>();
  readonly #hints = new Hints();
  #requests = 0;

  constructor(epoch: Epoch) {
    this.#knowledge = new Knowledge(epoch);
  }

  /** The newest epoch that it knows. */
  get epoch(): Epoch {
    return this.#knowledge.epoch;
  }

  /** Partitions by their owners: one list for each set of owners that there is. */
  get groups(): readonly (readonly number[])[] {
    return this.#knowledge.groups;
  }

  /** Whether these nodes are a majority of those that keep a key. */
  areMostOwners(nodeIds: ReadonlySet<NodeId>, key: string): boolean {
    const { now } = this.#knowledge.ownersOf(partitionOf(key));
    return isMajority(now, (nodeId) => nodeIds.has(nodeId));
  }

  /** Each set of owners that there is, once. */
  get ownerSets(): readonly Owners[] {
    return this.groups.map(([partition = 0]) => this.#knowledge.ownersOf(partition));
  }

  nextDeadlineMs(): number {
    const [first] = this.#calls.values();
    return Math.min(first?.dueMs ?? Infinity, this.#hints.nextDeadlineMs());
  }

  handle(input: CoordinatorInput, nowMs: number): readonly CoordinatorEffect[] {
    switch (input.type) {
      case "epoch":
        this.#knowledge.learn({ epoch: input.epoch, starts: new Map() });
        return [];
      case "write":
      case "offer":
      case "read":
      case "search": {
        const known = input.type === "read" ? input.known : undefined;
        const endsAtMs = nowMs + ("term" in input ? fencedCallMs : callMs);
        return this.#begin({ id: input.call, asked: input, endsAtMs }, nowMs, known);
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
      if (call.asked.type === "offer") {
        effects.push(...done(call, { type: "behind" }));
        continue;
      }
      if (call.endsAtMs <= nowMs) {
        effects.push(...done(call, { type: "unknown" }));
        continue;
      }
      this.#calls.set(number, { ...call, dueMs: Math.min(nowMs + askAgainMs, call.endsAtMs) });
      effects.push(...requestsOf(number, call));
    }
    return effects;
  }

  /** Asks under what is known now; answers to what was asked before do not count any more. */
  #begin(
    begun: Pick<Call, "id" | "asked" | "endsAtMs">,
    nowMs: number,
    known?: KnownRecord,
  ): readonly CoordinatorEffect[] {
    const partition = partitionAsked(begun.asked);
    this.#requests += 1;
    const answers = new Map<NodeId, Answer>();
    if (known !== undefined) {
      const { nodeId, record } = known;
      answers.set(nodeId, { type: "found", call: this.#requests, record, inSync: true });
    }
    const call: Call = {
      ...begun,
      view: this.#knowledge.viewOf(partition),
      owners: this.#knowledge.ownersOf(partition),
      answers,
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
      // One that says so of what is newest has not answered.
      if (!this.#knowledge.isNewerThan(call.view)) return [];
      this.#calls.delete(answer.call);
      // What the node itself has may not count any more.
      if (call.asked.type === "offer") return done(call, { type: "behind" });
      // One that always says so must not hold up who asks.
      if (nowMs >= call.endsAtMs) return done(call, { type: "unknown" });
      return this.#begin(call, nowMs);
    }
    call.answers.set(from, answer);
    const outcome = outcomeOf(call);
    if (outcome === undefined) return [];
    this.#calls.delete(answer.call);
    if (outcome.type === "written" && "entry" in call.asked) {
      // One that refused an offer is told at once, and may not hear it.
      const hasIt = (nodeId: NodeId): boolean => call.answers.get(nodeId)?.type === "written";
      const silent = new Set(askedOf(call).filter((nodeId) => !hasIt(nodeId)));
      this.#hints.add(answer.call, { entry: call.asked.entry, view: call.view, silent }, nowMs);
    }
    return [...done(call, outcome), ...this.#mend(call, outcome)];
  }

  /** A write that counts already: nobody waits for what comes of it now. */
  #answeredLate(from: NodeId, answer: Answer, nowMs: number): readonly CoordinatorEffect[] {
    if (answer.type === "written") {
      this.#hints.answered(answer.call, from);
      return [];
    }
    const view = this.#hints.viewOf(answer.call);
    // One that says so of what is newest would have it written again and again.
    const isNews = view !== undefined && this.#knowledge.isNewerThan(view);
    if (answer.type === "outdated" && !isNews) return [];
    const entry = this.#hints.takeOut(answer.call);
    if (entry === undefined) return [];
    return this.#begin(
      { id: nobody, asked: { type: "write", entry }, endsAtMs: nowMs + callMs },
      nowMs,
    );
  }

  /** Gives the newest record to those that answered with less; nobody waits for that. */
  #mend({ asked, answers, view }: Call, outcome: CallOutcome): readonly CoordinatorEffect[] {
    if (asked.type === "offer" && outcome.type === "written") {
      const { entry } = asked;
      return [...answers].flatMap(([to, { type, call }]) =>
        type === "behind"
          ? [{ type: "ask", to, request: { type: "write", call, entry, view } }]
          : [],
      );
    }
    if (asked.type !== "read" || outcome.type !== "found" || outcome.record === undefined)
      return [];
    const { record } = outcome;
    const entry: Entry = [asked.key, record];
    return [...answers].flatMap(([to, answer]) => {
      if (answer.type !== "found") return [];
      if (answer.record !== undefined && compareRecords(answer.record, record) >= 0) return [];
      return [{ type: "ask", to, request: { type: "write", call: 0, entry, view } }];
    });
  }
}

function done({ id: call }: Call, outcome: CallOutcome): readonly CoordinatorEffect[] {
  return call === nobody ? [] : [{ type: "done", call, outcome }];
}

function partitionAsked(asked: Asked): number {
  if (asked.type === "search") return asked.partition;
  return partitionOf(asked.type === "read" ? asked.key : asked.entry[0]);
}

/** Owners that are asked. */
function askedOf({ asked, owners }: Call): readonly NodeId[] {
  const all = new Set([...owners.now, ...owners.next]);
  if (asked.type === "offer") all.delete(asked.self);
  return [...all];
}

/** One for each owner that has not answered. */
function requestsOf(number: number, call: Call): CoordinatorEffect[] {
  const { asked, view, answers } = call;
  const request = requestOf(asked, { call: number, view });
  return askedOf(call).flatMap((to) => (answers.has(to) ? [] : [{ type: "ask", to, request }]));
}

function requestOf(asked: Asked, base: { readonly call: number; readonly view: View }): Request {
  const fence = "term" in asked && { term: asked.term };
  switch (asked.type) {
    case "write":
      return { ...base, ...fence, type: "write", entry: asked.entry };
    case "offer":
      return { ...base, type: "write", entry: asked.entry, over: asked.over };
    case "read":
      return { ...base, ...fence, type: "read", key: asked.key };
    case "search": {
      const { tag, partition, after } = asked;
      return { ...base, type: "search", tag, partition, after };
    }
  }
}

/** While owners change, a majority of those before and of those to come must have answered. */
function outcomeOf({ asked, owners, answers }: Call): CallOutcome | undefined {
  if (asked.type === "offer") return outcomeOfOffer(owners.now.length - 1, [...answers.values()]);
  const has = (nodeId: NodeId): boolean => answers.has(nodeId);
  const hasAll = (nodeId: NodeId): boolean => {
    const answer = answers.get(nodeId);
    return answer !== undefined && "inSync" in answer && answer.inSync;
  };
  const counts = asked.type === "write" && asked.term === undefined ? has : hasAll;
  if (!isMajority(owners.now, counts) || !isMajority(owners.next, has)) return undefined;
  const all = [...answers.values()];
  switch (asked.type) {
    case "write": {
      const isNewest = all.every((answer) => answer.type === "written" && answer.isNewest);
      return { type: "written", isNewest };
    }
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

/** @param others owners besides the node that offers. Two of three have a record that counts. */
function outcomeOfOffer(others: number, answers: readonly Answer[]): CallOutcome | undefined {
  const taken = answers.find(({ type }) => type === "written");
  if (taken?.type === "written") return { type: "written", isNewest: taken.isNewest };
  return answers.length < others ? undefined : { type: "behind" };
}
