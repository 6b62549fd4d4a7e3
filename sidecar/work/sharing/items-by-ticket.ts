/**
 * Items by their tickets, wherever they are: this pod's queues, or those that other pods have of
 * the same Demands. An item may be with another pod than the one that gave its ticket.
 */
import { type Item, ItemVerb } from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import type { Clock, NodeId } from "../../../runtime/pure/ports.ts";
import type { Timers, WallClock } from "../../../runtime/index.ts";
import type { Refusal, Result } from "../../http/refusal.ts";
import type { Demands } from "../demands.ts";
import { parseTicket } from "../engine/index.ts";
import { itemViewOfMessage } from "../messages/item-messages.ts";
import { explanationOf, refusalOf } from "../messages/queue-messages.ts";
import type { ExplanationView, ItemView, ProducerService } from "../work-service.ts";
import { away, longestWaitMs } from "./queue-answers.ts";
import type { Answered, QueueCalls } from "./queue-calls.ts";

/** A queue of another pod. */
export interface OtherQueue {
  readonly demand: string;
  readonly nodeId: NodeId;
}

/** What it works with. */
export interface ItemsByTicketComponents {
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly timers: Timers;
  /** Queues that other pods have of this pod's Demands, as far as they are known. */
  readonly queues: () => readonly OtherQueue[];
  readonly callsTo: (queue: OtherQueue) => QueueCalls;
}

/** What is asked of a queue. */
interface Wish<T> {
  readonly verb: ItemVerb;
  readonly waitMs?: number;
  /** @returns undefined: the answer is none. */
  readonly read: (answer: Answered, queue: OtherQueue) => T | undefined;
}

type ByTicket = Pick<ProducerService, "item" | "explain" | "waitForItem" | "cancel" | "redrive">;

/** Who has just started may hear of others only when they announce themselves the next time, ms. */
const hearsOfOthersMs = 7_000;

/** Who waits for an item that cannot be found looks again after this, ms. */
const lookAgainMs = 500;

/**
 * Tickets that are looked for at once: at the pod that gave them, and at all others. Anybody may
 * invent tickets, and while a pod does not answer each is looked for at all others for seconds. Who
 * has one of a pod that answers does not wait for those.
 */
const maxSearches = 1_000;

/** Waits at other pods. Whoever waits beyond it looks now and again. */
const maxWaits = 900;

const tooMany: Refusal = {
  code: "TOO_MANY_WAITERS",
  detail: `Other pods are already being asked for ${maxSearches} tickets. Try again later.`,
  retryAfterMs: 1_000,
};

/** See the head of the file. */
export class ItemsByTicket implements ByTicket {
  readonly #own: Demands;
  readonly #components: ItemsByTicketComponents;
  readonly #startedMs: number;
  /** By the pod that is asked; of all others together by an empty name. */
  readonly #searches = new Map<NodeId, number>();
  #waits = 0;

  constructor(own: Demands, components: ItemsByTicketComponents) {
    this.#own = own;
    this.#components = components;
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
    for (;;) {
      const beganMs = clock.nowMs();
      const leftMs = Math.max(0, untilMs - beganMs);
      const own = await this.#own.waitForItem(ticket, leftMs, signal);
      const found = await this.#waitElsewhere(ticket, own, Math.min(leftMs, longestWaitMs));
      const isOver = clock.nowMs() >= untilMs || signal?.aborted === true;
      if (isOver || (found.ok && found.value.outcome !== undefined)) return found;
      if (!found.ok && found.refusal !== away) return found;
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

  /** First who gave the ticket, then all others. @returns undefined: nobody has it. */
  async #search<T>(ticket: string, wish: Wish<T>): Promise<Result<T> | undefined> {
    const { clock, queues } = this.#components;
    const giver = parseTicket(ticket)?.nodeId;
    const all = queues();
    let isAway = clock.nowMs() < this.#startedMs + hearsOfOthersMs;
    const ask = async (queue: OtherQueue) => {
      const answer = await this.#ask(queue, ticket, wish);
      isAway ||= answer === "away";
      return answer === "away" ? undefined : answer;
    };
    const givers = all.filter(({ nodeId }) => nodeId === giver);
    const others = all.filter(({ nodeId }) => nodeId !== giver);
    for (const [name = "", some] of [[giver, givers] as const, ["", others] as const]) {
      if (some.length === 0) continue;
      const search = () => firstOf(some.map(ask));
      // Waits have a bound of their own.
      const isWait = wish.waitMs !== undefined;
      const isFull = (this.#searches.get(name) ?? 0) >= maxSearches;
      if (isFull && !isWait) return { ok: false, refusal: tooMany };
      const found = isWait ? await search() : await this.#counted(name, search);
      if (found !== undefined) return found;
    }
    // It may have come here meanwhile, or be about to.
    isAway ||= this.#own.demandOf(ticket) !== undefined;
    isAway ||= [...this.#own.hosts.values()].some(({ expectsItems }) => expectsItems);
    return isAway ? { ok: false, refusal: away } : undefined;
  }

  async #counted<T>(name: NodeId, search: () => Promise<T>): Promise<T> {
    const count = (more: number): void => {
      const searches = (this.#searches.get(name) ?? 0) + more;
      if (searches === 0) this.#searches.delete(name);
      else this.#searches.set(name, searches);
    };
    count(1);
    try {
      return await search();
    } finally {
      count(-1);
    }
  }

  /** @returns undefined: the item is not there. */
  async #ask<T>(
    queue: OtherQueue,
    ticket: string,
    { verb, waitMs = 0, read }: Wish<T>,
  ): Promise<Result<T> | undefined | "away"> {
    // What is left of a wait is seldom a whole number, and the message takes no other.
    const value = { ticket, verb, waitMs: Math.ceil(waitMs) };
    const calls = this.#components.callsTo(queue);
    // One call finds out when it is back: each that waited for it would keep others waiting.
    if (calls.isSilent) return "away";
    const answer = await calls.ask({ case: "item", value }, waitMs);
    if (answer?.case === "refused") {
      const refusal = refusalOf(answer.value);
      if (refusal?.code === away.code) return "away";
      return refusal && { ok: false, refusal };
    }
    const told = read(answer, queue);
    return told === undefined ? "away" : { ok: true, value: told };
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
