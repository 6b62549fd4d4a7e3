/**
 * Tracks which worker holds which lease, using only a queue's inputs and effects. It applies the
 * rules for ending a lease independently of the engine's internal state.
 */
import type {
  Hello,
  Lease,
  SettledStatus,
  ToDemand,
} from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { WorkPeer } from "../../../sidecar/work/queue/demand-events.ts";
import type { QueuePodInput } from "../../../sidecar/work/replication/index.ts";
import {
  type Cause,
  type CausedOutcome,
  matchWords,
  outcomesByCause,
  redrivenBy,
  type SaidLease,
  saidLease,
  type SaidWord,
} from "./demand-effects.ts";
import type { DemandTurn, ObservedDemand, Watcher } from "./observed.ts";
import { jobIn } from "../../../sidecar/work/jobs/state-records.ts";

/** One job. */
export interface LedgerJob {
  readonly sequence: number;
  delivery: number;
  /** A lease of the latest delivery is live. */
  live: boolean;
  /** `node#incarnation/capability` of the latest delivery. */
  holder: string;
  started: boolean;
  untilMs: number;
  runtimeUntilMs: number;
  progressUntilMs: number;
  failed: number;
  ended: boolean;
  /** How the latest delivery ended; empty while it is live. */
  end: string;
  /** Verbs that took effect, `delivery holder verb`: copies of them are no news. */
  readonly settled: Set<string>;
}

/** What a verb was, judged before it took effect. */
export interface JudgedVerb {
  readonly sequence: number;
  readonly verb: string;
  /**
   * `live` holds the lease, `late` may still complete, `copy` repeats, `stale` must change nothing.
   */
  readonly standing: "live" | "late" | "copy" | "stale";
  /** Place of its input in the turn. */
  readonly input: number;
  /** Place of the outcome that it caused among the effects; undefined: it ended no job. */
  readonly outcomeAt: number | undefined;
}

/** A word on a lease that the demand owes to a link in this turn. */
export interface OwedWord extends SaidLease {
  /** The verb that it answers; undefined: the lease lapsed, or could not be renewed. */
  readonly verb: JudgedVerb | undefined;
  /** The link was lost in this turn: the word may be missing. */
  readonly lost: boolean;
  /** How it was said, and its place among the effects; undefined: it was not. */
  readonly said: { readonly status: SettledStatus; readonly at: number } | undefined;
}

/** What one turn of a queue did, as the ledger understands it. */
export interface LedgerTurn {
  /** Words that are owed, in the order of their causes. */
  readonly words: readonly OwedWord[];
  /** Words that were said and that nothing of this turn asks for. */
  readonly idleWords: readonly SaidWord[];
  /** Deliveries of this turn, with the job as it stood before each. */
  readonly delivered: readonly { readonly before: LedgerJob | undefined; readonly lease: Lease }[];
  /** Sequences that the turn touched. */
  readonly touched: ReadonlySet<number>;
}

interface BookLink {
  readonly link: number;
  readonly peer: WorkPeer;
  /** Empty before Hello. */
  holder: string;
}

interface Book {
  readonly jobs: Map<number, LedgerJob>;
  readonly live: Set<LedgerJob>;
  readonly links: Map<number, BookLink>;
  /** The calls of the adds with a unique key that have no reply yet. */
  readonly uniqueAdds: Set<number>;
  /** The time with which each open run of a schedule was last granted. */
  readonly runTimes: Map<number, number>;
}

/** A turn while the account of it is made. */
interface OpenTurn {
  readonly demand: ObservedDemand;
  readonly book: Book;
  readonly nowMs: number;
  readonly touched: Set<number>;
  readonly owed: (SaidLease & { readonly verb: JudgedVerb | undefined })[];
  readonly lost: Set<number>;
}

/** Keeps the account; checkers that come after it in the list of watchers read it. */
export class LeaseLedger implements Watcher {
  readonly name = "ledger";
  readonly #books = new Map<string, Book>();
  #turn: LedgerTurn = { words: [], idleWords: [], delivered: [], touched: new Set() };

  /** The turn that was observed last. */
  get turn(): LedgerTurn {
    return this.#turn;
  }

  job(demand: ObservedDemand, sequence: number): LedgerJob | undefined {
    return this.#book(demand).jobs.get(sequence);
  }

  /** What was due, then the inputs in turn, each with the outcomes it caused; grants come last. */
  afterDemand(demand: ObservedDemand, turn: DemandTurn, nowMs: number): void {
    const book = this.#book(demand);
    const touched = new Set<number>();
    const lost = new Set<number>();
    const open: OpenTurn = { demand, book, nowMs, touched, owed: [], lost };
    const causes = outcomesByCause(turn);
    this.#doDue(open, causes[0] ?? []);
    for (const [index, input] of turn.inputs.entries()) {
      const caused = causes[index + 1] ?? [];
      this.#takeInput(open, input, { input: index, caused });
      for (const { sequence } of caused) this.#ended(open, sequence);
      for (const sequence of redrivenBy(input, turn)) this.#redriven(open, sequence);
      if (input.type !== "add" || input.options.uniqueKey === undefined) continue;
      book.uniqueAdds.add(input.call);
      this.#takeReplacement(open, turn, input.call);
    }
    for (const call of book.uniqueAdds) this.#takeReplacement(open, turn, call);
    this.#takeNextRuns(open);
    const delivered: { before: LedgerJob | undefined; lease: Lease }[] = [];
    for (const effect of turn.effects) {
      if (effect.type === "closeChannel") book.links.delete(effect.channelId);
      if (effect.type !== "send" || effect.message.kind.case !== "deliver") continue;
      for (const { lease, scheduledEpochMs } of effect.message.kind.value.jobs) {
        if (lease === undefined) continue;
        if (scheduledEpochMs) book.runTimes.set(Number(lease.sequence), scheduledEpochMs);
        const before = book.jobs.get(Number(lease.sequence));
        delivered.push({ before: before && { ...before }, lease });
        this.#granted(open, effect.channelId, lease);
      }
    }
    this.#turn = { ...matchWords(open.owed, turn.effects, lost), delivered, touched };
  }

  /** A job whose deadline passed ends by it, also when its lease ran out meanwhile. */
  #doDue(open: OpenTurn, outcomes: readonly CausedOutcome[]): void {
    const { book, demand, nowMs } = open;
    const byDeadline = ({ sequence }: CausedOutcome): boolean =>
      demand.queue.job(sequence)?.state === "expired";
    for (const { sequence } of outcomes.filter(byDeadline)) this.#ended(open, sequence);
    for (const job of [...book.live]) {
      if (Math.min(job.untilMs, job.runtimeUntilMs, job.progressUntilMs) > nowMs) continue;
      this.#lapse(open, job);
      const { sequence, delivery, holder } = job;
      for (const { link, holder: other } of book.links.values()) {
        if (other === holder) open.owed.push({ link, sequence, delivery, verb: undefined });
      }
    }
    for (const { sequence } of outcomes) this.#ended(open, sequence);
  }

  #takeInput(open: OpenTurn, input: QueuePodInput, at: Cause): void {
    const { book } = open;
    if (input.type === "channelOpened") {
      const { channelId, peer } = input;
      book.links.set(channelId, { link: channelId, peer, holder: "" });
    } else if (input.type === "channelLost") {
      const link = book.links.get(input.channelId);
      book.links.delete(input.channelId);
      open.lost.add(input.channelId);
      if (link !== undefined && input.clean) this.#lapseAll(open, link.holder);
    } else if (input.type === "message") {
      const link = book.links.get(input.channelId);
      if (link !== undefined) this.#takeMessage(open, link, input.message, at);
    }
  }

  #takeMessage(open: OpenTurn, link: BookLink, { kind }: ToDemand, at: Cause): void {
    const { durationMs, maxRuntimeMs, progressTimeoutMs = Infinity } = open.demand.options.lease;
    switch (kind.case) {
      case "hello":
        this.#takeHello(open, link, kind.value);
        return;
      case "started":
        for (const lease of kind.value.leases) {
          const job = this.#held(open.book, link.holder, lease);
          if (job === undefined || job.started) continue;
          job.started = true;
          job.runtimeUntilMs = open.nowMs + maxRuntimeMs;
          job.progressUntilMs = open.nowMs + progressTimeoutMs;
        }
        return;
      case "renew":
        for (const lease of kind.value.leases) {
          const job = this.#held(open.book, link.holder, lease);
          if (job !== undefined) job.untilMs = open.nowMs + durationMs;
          else open.owed.push({ ...saidLease(link.link, lease), verb: undefined });
          if (job?.started === true && kind.value.progress) {
            job.progressUntilMs = open.nowMs + progressTimeoutMs;
          }
        }
        return;
      case "leave":
        open.book.links.delete(link.link);
        this.#lapseAll(open, link.holder);
        return;
      case "complete":
      case "fail":
      case "reject":
      case "release": {
        const { lease } = kind.value;
        if (lease === undefined) return;
        const said = saidLease(link.link, lease);
        open.touched.add(said.sequence);
        const outcome = at.caused.find(({ sequence }) => sequence === said.sequence);
        const standing = this.#takeVerb(open.book, link.holder, { ...said, verb: kind.case });
        const { sequence } = said;
        const { input } = at;
        const verb = { sequence, verb: kind.case, standing, input, outcomeAt: outcome?.at };
        open.owed.push({ ...said, verb });
        return;
      }
      default:
        return;
    }
  }

  /** A worker has one link, a node one start; leases that Hello does not name are over. */
  #takeHello(open: OpenTurn, link: BookLink, hello: Hello): void {
    const { book, demand, nowMs } = open;
    const { nodeId, incarnation } = link.peer;
    const others = [...book.links.values()].filter(({ holder }) => holder !== "");
    const holders = [...book.live, ...others].map(({ holder }) => startOf(holder));
    if (holders.some((other) => other.nodeId === nodeId && other.incarnation > incarnation)) {
      book.links.delete(link.link);
      return;
    }
    link.holder = `${nodeId}#${String(incarnation)}/${hello.capability}`;
    const isOlder = (holder: string): boolean => {
      const start = startOf(holder);
      return start.nodeId === nodeId && start.incarnation < incarnation;
    };
    for (const other of others) {
      if (other.holder === link.holder || isOlder(other.holder)) book.links.delete(other.link);
    }
    const ours = Number(hello.heldOfIncarnation) === demand.node.incarnation;
    const held = ours ? hello.held : [];
    for (const job of [...book.live]) {
      const named = held.some((lease) => isOf(job, lease));
      const mine = job.holder === link.holder;
      if (isOlder(job.holder) || (mine && !named)) this.#lapse(open, job);
      else if (mine) job.untilMs = nowMs + demand.options.lease.durationMs;
    }
  }

  #takeVerb(
    book: Book,
    holder: string,
    said: SaidLease & { readonly verb: string },
  ): JudgedVerb["standing"] {
    const { sequence, delivery, verb } = said;
    const job = book.jobs.get(sequence);
    const name = `${String(delivery)} ${holder} ${verb}`;
    if (job?.settled.has(name) === true) return "copy";
    if (job === undefined || job.holder !== holder || job.delivery !== delivery) return "stale";
    if (job.live) {
      job.live = false;
      job.end = verb;
      job.settled.add(name);
      book.live.delete(job);
      if (verb === "fail" || verb === "reject") job.failed += 1;
      return "live";
    }
    if (verb === "complete" && job.end === "lapsed" && !job.ended) {
      job.end = verb;
      job.settled.add(name);
      return "late";
    }
    return "stale";
  }

  #granted(open: OpenTurn, link: number, lease: Lease): void {
    const { book, demand, nowMs, touched } = open;
    const sequence = Number(lease.sequence);
    touched.add(sequence);
    const before = book.jobs.get(sequence);
    const job: LedgerJob = {
      sequence,
      delivery: lease.delivery,
      live: true,
      holder: book.links.get(link)?.holder ?? "",
      started: false,
      untilMs: nowMs + demand.options.lease.durationMs,
      runtimeUntilMs: Infinity,
      progressUntilMs: Infinity,
      failed: before?.failed ?? 0,
      ended: false,
      end: "",
      settled: before?.settled ?? new Set(),
    };
    if (before !== undefined) book.live.delete(before);
    book.jobs.set(sequence, job);
    book.live.add(job);
  }

  #ended({ book, touched }: OpenTurn, sequence: number): void {
    touched.add(sequence);
    const job = book.jobs.get(sequence);
    if (job === undefined) return;
    if (job.live) job.end = "withdrawn";
    job.live = false;
    job.ended = true;
    book.live.delete(job);
  }

  /** The next run counts its attempts from 0; deliveries go on. */
  #redriven({ book, touched }: OpenTurn, sequence: number): void {
    touched.add(sequence);
    const job = book.jobs.get(sequence);
    if (job === undefined) return;
    job.failed = 0;
    job.ended = false;
  }

  #takeReplacement({ book }: OpenTurn, { effects }: DemandTurn, call: number): void {
    const effect = effects.find((it) => it.type === "reply" && it.call === call);
    if (effect?.type !== "reply") return;
    book.uniqueAdds.delete(call);
    const { reply } = effect;
    if (reply.kind === "added") replaced(book.jobs.get(reply.sequence));
  }

  /** The next run of a schedule replaces one that waits. No input or effect shows that. */
  #takeNextRuns({ book, demand, nowMs }: OpenTurn): void {
    for (const [sequence, timeMs] of book.runTimes) {
      const { runAtEpochMs } = jobIn(demand.queue.record(sequence, nowMs))?.options ?? {};
      if (runAtEpochMs === timeMs) continue;
      book.runTimes.delete(sequence);
      if (runAtEpochMs !== undefined) replaced(book.jobs.get(sequence));
    }
  }

  #lapseAll(open: OpenTurn, holder: string): void {
    for (const job of [...open.book.live]) {
      if (job.holder === holder) this.#lapse(open, job);
    }
  }

  #lapse({ book, touched }: OpenTurn, job: LedgerJob): void {
    job.live = false;
    job.end = "lapsed";
    book.live.delete(job);
    touched.add(job.sequence);
    if (job.started) job.failed += 1;
  }

  #held(book: Book, holder: string, lease: Lease): LedgerJob | undefined {
    const job = book.jobs.get(Number(lease.sequence));
    if (job?.live !== true) return undefined;
    return job.holder === holder && isOf(job, lease) ? job : undefined;
  }

  #book(demand: ObservedDemand): Book {
    let book = this.#books.get(demand.id);
    if (book === undefined) {
      book = {
        jobs: new Map(),
        live: new Set(),
        links: new Map(),
        uniqueAdds: new Set(),
        runTimes: new Map(),
      };
      this.#books.set(demand.id, book);
    }
    return book;
  }
}

function isOf(job: LedgerJob, lease: Lease): boolean {
  return BigInt(job.sequence) === lease.sequence && job.delivery === lease.delivery;
}

/** The start of a node that a holder belongs to. */
function startOf(holder: string): { readonly nodeId: string; readonly incarnation: number } {
  const [nodeId = "", rest = ""] = holder.split("#");
  return { nodeId, incarnation: Number(rest.split("/")[0]) };
}

/** A job whose request is replaced counts its attempts from 0, and takes no late result. */
function replaced(job: LedgerJob | undefined): void {
  if (job === undefined) return;
  job.failed = 0;
  if (job.end === "lapsed") job.end = "withdrawn";
}
