/**
 * Items by their tickets, wherever they are. A ticket names its Demand and the pod that issued it,
 * but the item may have moved since: with a hand-over, a failover or a disk.
 *
 * A pod looks in its own queue first, then asks the issuer, then all other pods of the Demand. The
 * result is the first of these that applies:
 *
 * 1. `UNKNOWN_DEMAND`: this pod does not have the Demand, so it cannot ask anybody.
 * 2. A pod has the item, and its response is passed on.
 * 3. `OUTCOME_DROPPED`: a pod has, or continues, the queue in which the item ended.
 * 4. `QUEUE_AWAY`: a pod did not respond, a queue is moving, or a place that may have the item
 *    cannot be asked (queue-directory.ts). Every pod that is asked adds its own doubts.
 * 5. `QUEUE_LOST`: every place is accounted for, and none knows the item.
 *
 * A call that waits for an outcome repeats the search until its time is over, also after
 * `QUEUE_AWAY`. A queue wakes its waiters when it is handed over, so they follow the item at once.
 */
import { type Item, ItemVerb } from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import type { Clock, NodeId } from "../../../runtime/pure/ports.ts";
import type { Timers, WallClock } from "../../../runtime/index.ts";
import { KeyedSemaphore, type SemaphoreResult } from "../../../runtime/semaphore.ts";
import type { Refusal, Result } from "../../http/refusal.ts";
import type { Demands } from "../demands.ts";
import { droppedOutcome, parseTicket, type TicketParts } from "../engine/index.ts";
import { itemViewOfMessage } from "../messages/item-messages.ts";
import { explanationOf, refusalOf } from "../messages/queue-messages.ts";
import type { ExplanationView, ItemView, ProducerService } from "../work-service.ts";
import { longestWaitMs } from "./queue-answers.ts";
import { awayAt, doubtOf, inOtherProject, inTransit } from "./queue-away.ts";
import type { Answered, QueueCalls } from "./queue-calls.ts";
import { hearsOfOthersMs, type OtherQueue, type QueueDirectory } from "./queue-directory.ts";

/** What it works with. */
export interface ItemsByTicketComponents {
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly timers: Timers;
  readonly directory: Pick<QueueDirectory, "queuesOf" | "checkIssuer">;
  readonly callsTo: (queue: OtherQueue) => QueueCalls;
}

/** What is asked of a queue. */
interface Wish<T> {
  readonly verb: ItemVerb;
  readonly waitMs?: number;
  /** @returns undefined: the answer is none. */
  readonly read: (answer: Answered, queue: OtherQueue) => T | undefined;
}

/** What the pods that do not have an item have responded. */
interface Misses {
  /** Pods that responded. */
  readonly responded: Set<NodeId>;
  /** `OUTCOME_DROPPED` and `QUEUE_AWAY`. */
  readonly refusals: Refusal[];
}

type ByTicket = Pick<ProducerService, "item" | "explain" | "waitForItem" | "cancel" | "redrive">;

/** Who waits for an item that cannot be found looks again after this, ms. */
const lookAgainMs = 500;

/**
 * Searches that run at once, and how long a further one waits. Each pod that issued tickets has a
 * semaphore of its own, so that a pod that is unavailable does not delay the tickets of others.
 */
const searches = { permits: 1_000, maxWaitMs: 10_000 } as const;

/** Waits at other pods. Whoever waits beyond it looks now and again. */
const maxWaits = 900;

const tooMany: Refusal = {
  code: "TOO_MANY_WAITERS",
  detail:
    `Other pods are being asked for ${searches.permits} tickets at once, and this one has waited ` +
    `for ${searches.maxWaitMs / 1_000} s. Try again later.`,
  retryAfterMs: 1_000,
};

/** See the head of the file. */
export class ItemsByTicket implements ByTicket {
  readonly #own: Demands;
  readonly #components: ItemsByTicketComponents;
  readonly #startedMs: number;
  /** By the pod that is asked; of all others together by an empty name. */
  readonly #searches: KeyedSemaphore;
  #waits = 0;

  constructor(own: Demands, components: ItemsByTicketComponents) {
    this.#own = own;
    this.#components = components;
    const deadline = { maxWaitMs: searches.maxWaitMs, timers: components.timers };
    this.#searches = new KeyedSemaphore({ permits: searches.permits, deadline });
    this.#startedMs = components.clock.nowMs();
  }

  async item(ticket: string): Promise<Result<ItemView>> {
    return this.#orElsewhere(ticket, this.#own.item(ticket), this.#wish(ItemVerb.LOOK));
  }

  async explain(ticket: string): Promise<Result<ExplanationView>> {
    return this.#orElsewhere(ticket, this.#own.explain(ticket), {
      verb: ItemVerb.EXPLAIN,
      read: (answer) => (answer?.case === "explained" ? explanationOf(answer.value) : undefined),
    });
  }

  async cancel(ticket: string): Promise<Result<ItemView>> {
    return this.#orElsewhere(ticket, await this.#own.cancel(ticket), this.#wish(ItemVerb.CANCEL));
  }

  async redrive(ticket: string): Promise<Result<ItemView>> {
    return this.#orElsewhere(ticket, await this.#own.redrive(ticket), this.#wish(ItemVerb.REDRIVE));
  }

  /** The item may go to another pod meanwhile, also to this one. */
  async waitForItem(
    ticket: string,
    waitMs: number,
    signal?: AbortSignal,
  ): Promise<Result<ItemView>> {
    const { clock } = this.#components;
    const untilMs = clock.nowMs() + waitMs;
    const leftMs = (): number => Math.max(0, untilMs - clock.nowMs());
    for (;;) {
      const beganMs = clock.nowMs();
      const own = await this.#own.waitForItem(ticket, leftMs(), signal);
      const found = await this.#waitElsewhere(ticket, own, Math.min(leftMs(), longestWaitMs));
      const isOver = leftMs() === 0 || signal?.aborted === true || this.#own.isClosed;
      if (isOver || (found.ok && found.value.outcome !== undefined)) return found;
      if (!found.ok && found.refusal.code !== "QUEUE_AWAY") return found;
      // Another pod may answer at once, whatever wait it was asked for.
      if (clock.nowMs() < beganMs + lookAgainMs) await this.#pause(lookAgainMs);
    }
  }

  async #waitElsewhere(
    ticket: string,
    own: Result<ItemView>,
    waitMs: number,
  ): Promise<Result<ItemView>> {
    if (!isLost(own)) return own;
    const wish = this.#wish(ItemVerb.LOOK);
    if (this.#waits >= maxWaits) return this.#orElsewhere(ticket, own, wish);
    this.#waits += 1;
    try {
      return (await this.#search(ticket, { ...wish, waitMs })) ?? own;
    } finally {
      this.#waits -= 1;
    }
  }

  #wish(verb: ItemVerb): Wish<ItemView> {
    return {
      verb,
      read: (answer, { demand }) =>
        answer?.case === "item" ? this.#viewOf(answer.value, demand) : undefined,
    };
  }

  #viewOf(item: Item, demand: string): ItemView | undefined {
    return itemViewOfMessage(item, demand, this.#components.wallClock.nowEpochMs());
  }

  async #orElsewhere<T>(ticket: string, own: Result<T>, wish: Wish<T>): Promise<Result<T>> {
    return isLost(own) ? ((await this.#search(ticket, wish)) ?? own) : own;
  }

  /** First the issuer of the ticket, then all others. @returns undefined: the item is lost. */
  async #search<T>(ticket: string, wish: Wish<T>): Promise<Result<T> | undefined> {
    const parts = parseTicket(ticket);
    if (parts === undefined) return undefined;
    const { demand, nodeId: issuer } = parts;
    const { present } = this.#components.directory.queuesOf(demand);
    const misses: Misses = { responded: new Set(), refusals: [] };
    const ask = (nodeId: NodeId) => this.#ask({ demand, nodeId }, ticket, wish, misses);
    const issuers = present.filter((nodeId) => nodeId === issuer);
    const others = present.filter((nodeId) => nodeId !== issuer);
    for (const [name, some] of [[issuer, issuers] as const, ["", others] as const]) {
      if (some.length === 0) continue;
      const search = () => firstOf(some.map(ask));
      // Waits have a limit of their own.
      const found: SemaphoreResult<Result<T> | undefined> =
        wish.waitMs === undefined
          ? await this.#searches.run(name, search)
          : { type: "done", value: await search() };
      if (found.type !== "done") return { ok: false, refusal: tooMany };
      if (found.value !== undefined) return found.value;
    }
    // It may have come here meanwhile.
    const refusal = isLost(this.#own.item(ticket)) ? this.#whyNotLost(parts, misses) : inTransit;
    return refusal && { ok: false, refusal };
  }

  /** No pod has responded with the item. @returns undefined: it is certainly lost. */
  #whyNotLost(ticket: TicketParts, { responded, refusals }: Misses): Refusal | undefined {
    const { clock, directory } = this.#components;
    const host = this.#own.hosts.get(ticket.demand);
    if (host === undefined) return inTransit;
    if (host.hasDropped(ticket) || refusals.some(({ code }) => code === "OUTCOME_DROPPED")) {
      return droppedOutcome();
    }
    // Read again: pods may have come and gone during the search.
    const queues = directory.queuesOf(ticket.demand);
    const issuer = directory.checkIssuer(ticket.nodeId, queues);
    if (issuer === "missing") return awayAt([ticket.nodeId]);
    if (issuer === "otherProject") return inOtherProject;
    const silent = queues.present.filter((nodeId) => !responded.has(nodeId));
    const isNew = !queues.hasRoster && clock.nowMs() < this.#startedMs + hearsOfOthersMs;
    const missing = [...queues.missing, ...silent];
    return doubtOf(host, { ...queues, missing }) ?? refusals[0] ?? (isNew ? inTransit : undefined);
  }

  /** @returns undefined: the pod has not responded with the item, and `misses` says how. */
  async #ask<T>(
    queue: OtherQueue,
    ticket: string,
    { verb, waitMs = 0, read }: Wish<T>,
    misses: Misses,
  ): Promise<Result<T> | undefined> {
    // What is left of a wait is seldom a whole number, and the message takes no other.
    const value = { ticket, verb, waitMs: Math.ceil(waitMs) };
    const calls = this.#components.callsTo(queue);
    // One call finds out when it is back: each that waited for it would keep others waiting.
    if (calls.isSilent) return undefined;
    const answer = await calls.ask({ case: "item", value }, waitMs);
    if (answer?.case !== "refused") {
      const found = read(answer, queue);
      return found === undefined ? undefined : { ok: true, value: found };
    }
    const refusal = refusalOf(answer.value);
    // The Demand has just been taken from that pod, which may still retain its items.
    if (refusal?.code === "UNKNOWN_DEMAND") return undefined;
    const isMiss = refusal?.code === "QUEUE_AWAY" || refusal?.code === "OUTCOME_DROPPED";
    if (refusal !== undefined && !isMiss) return { ok: false, refusal };
    misses.responded.add(queue.nodeId);
    if (refusal !== undefined) misses.refusals.push(refusal);
    return undefined;
  }

  #pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.#components.timers.after(delayMs, resolve);
    });
  }
}

function isLost(own: Result<unknown>): boolean {
  return !own.ok && own.refusal.code === "QUEUE_LOST";
}

/** @returns the first that is not undefined; undefined when all are. */
function firstOf<T>(answers: readonly Promise<T | undefined>[]): Promise<T | undefined> {
  return new Promise((resolve) => {
    let left = answers.length;
    if (left === 0) resolve(undefined);
    for (const answer of answers) {
      void answer.then((value) => {
        left -= 1;
        if (value !== undefined || left === 0) resolve(value);
      });
    }
  });
}
