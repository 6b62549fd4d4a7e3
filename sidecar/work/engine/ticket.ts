/**
 * The two opaque names that applications see: a ticket for an item, base64url of a work.v1.Ticket;
 * a lease token for one delivery of it, the ticket, a dot and base64url of a work.v1.LeaseToken.
 */
import { LeaseTokenSchema, TicketSchema } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { Incarnation, NodeId } from "../../../runtime/pure/ports.ts";
import { readMessage } from "../../../runtime/pure/read-message.ts";
import { invalidTicket, refused, type WorkRefusal, type WorkResult } from "./refusal.ts";
import { SipHash } from "./sip-hash.ts";
import {
  base64Url,
  endOfNumber,
  fromBase64Url,
  isBase64Url,
  pushVarint,
  pushWord,
  varintAt,
} from "./token-bytes.ts";

/** Longest text that is looked at: a node id and a Demand's name have at most 63 bytes each. */
const maxTextLength = 256;

/** An item's name. */
export interface TicketParts {
  readonly demand: string;
  readonly nodeId: NodeId;
  readonly incarnation: Incarnation;
  readonly sequence: number;
}

/** A delivery's name. */
export interface LeaseTokenParts {
  readonly ticket: TicketParts;
  readonly delivery: number;
  readonly providerIncarnation: Incarnation;
}

/** The refusal for a ticket of which no queue of this start knows anything. */
export const lostItem: WorkRefusal = {
  code: "QUEUE_LOST",
  detail:
    "The item's queue has ended or its pod was deleted, and no pod or disk that remains has the " +
    "item or its outcome. Add the item again if you still need it. It may then be done twice.",
};

/**
 * The numbers and tickets of the items of one node's start. Its Demands share the numbers, and a
 * ticket names its Demand, so that every pod can tell whether it is the right one to ask.
 *
 * Programs give tickets to those who wait for a result, so nobody may guess the ticket of another:
 * each has a mark, made from its number and a secret key. Nothing is kept for it. Only this start
 * can check a mark: others, such as a queue that goes on in another pod, keep the whole text of a
 * ticket and compare that.
 * Cost: about 0.4 µs a ticket, since all but number and mark is encoded once.
 */
export class Tickets {
  readonly #self: { readonly nodeId: NodeId; readonly incarnation: Incarnation };
  readonly #key: Uint8Array;
  readonly #demand: string;
  readonly #mark: SipHash;
  readonly #head: string;
  readonly #tail: readonly number[];
  #counter = { last: 0 };

  /** @param key 16 random bytes that only this start knows. */
  constructor(
    self: { readonly nodeId: NodeId; readonly incarnation: Incarnation },
    key: Uint8Array,
    demand = "",
  ) {
    this.#self = self;
    this.#key = key;
    this.#demand = demand;
    this.#mark = new SipHash(key);
    const bytes: number[] = [];
    if (demand !== "") bytes.push(0x2a, demand.length, ...utf8(demand));
    const id = utf8(self.nodeId);
    if (id.length > 0) bytes.push(0x0a, id.length, ...id);
    if (self.incarnation > 0) {
      bytes.push(0x10);
      pushVarint(bytes, self.incarnation);
    }
    bytes.push(0x18);
    const whole = bytes.length - (bytes.length % 3);
    this.#head = base64Url(bytes.slice(0, whole));
    this.#tail = bytes.slice(whole);
  }

  /** The tickets of one Demand of this node. */
  of(demand: string): Tickets {
    const tickets = new Tickets(this.#self, this.#key, demand);
    tickets.#counter = this.#counter;
    return tickets;
  }

  /** @returns the sequence of the next item, from 1. */
  next(): number {
    this.#counter.last += 1;
    return this.#counter.last;
  }

  /** What `parseTicket` would read from the ticket of an item. */
  partsOf(sequence: number): TicketParts {
    const { nodeId, incarnation } = this.#self;
    return { demand: this.#demand, nodeId, incarnation, sequence };
  }

  /** The ticket of an item. */
  write(sequence: number): string {
    const bytes = [...this.#tail];
    pushVarint(bytes, sequence);
    this.#mark.hash(sequence);
    bytes.push(0x21);
    pushWord(bytes, this.#mark.low);
    pushWord(bytes, this.#mark.high);
    return this.#head + base64Url(bytes);
  }

  /**
   * Which item of this start a ticket names. The caller then looks for the sequence in its queues;
   * in none of them: `droppedOutcome`.
   * @param parts of `text`, if the caller has parsed it already.
   * @returns the sequence, or UNKNOWN_TICKET (never was) or QUEUE_LOST (of another node or an
   *   earlier start: unless another pod has the item, it is gone).
   */
  resolve(text: string, parts = parseTicket(text)): WorkResult<number> {
    if (parts === undefined) return refused(invalidTicket);
    const { nodeId, incarnation, sequence } = parts;
    if (nodeId !== this.#self.nodeId || incarnation < this.#self.incarnation) {
      return refused(lostItem);
    }
    if (!isSameText(text, this.write(sequence))) {
      return refused({
        code: "UNKNOWN_TICKET",
        detail: "There was never an item with this ticket.",
      });
    }
    return { ok: true, value: sequence };
  }
}

/**
 * Makes the lease tokens of one node's start.
 * Cost: about 0.1 µs a token, for most deliveries are the first.
 */
export class LeaseTokenWriter {
  readonly #incarnation: Incarnation;
  #delivery = -1;
  #tail = "";

  /** @param incarnation of the provider's node. */
  constructor(incarnation: Incarnation) {
    this.#incarnation = incarnation;
  }

  /** @returns undefined when `ticket` cannot be one. */
  write(ticket: string, delivery: number): string | undefined {
    if (ticket.length > maxTextLength || !isBase64Url(ticket)) return undefined;
    if (delivery !== this.#delivery) {
      this.#delivery = delivery;
      this.#tail = tailOf(delivery, this.#incarnation);
    }
    return ticket + this.#tail;
  }
}

function tailOf(delivery: number, incarnation: Incarnation): string {
  const bytes: number[] = [0x08];
  pushVarint(bytes, delivery);
  bytes.push(0x10);
  pushVarint(bytes, incarnation);
  return `.${base64Url(bytes)}`;
}

/** @returns what the text names, or undefined when it is no ticket. */
export function parseTicket(text: string): TicketParts | undefined {
  const bytes = tokenBytes(text);
  if (bytes === undefined) return undefined;
  if (isAsWritten(bytes)) return partsAsWritten(bytes);
  try {
    return ticketParts(readMessage(TicketSchema, bytes));
  } catch {
    return undefined;
  }
}

/** Whether `parseTicket` can read it. Quick for what `Tickets` writes: a copy checks each one. */
export function isTicket(text: string): boolean {
  const bytes = tokenBytes(text);
  return bytes !== undefined && (isAsWritten(bytes) || parseTicket(text) !== undefined);
}

function isAsWritten(bytes: Uint8Array): boolean {
  const idEnd = endOfAscii(bytes, endOfAscii(bytes, 0, 0x2a), 0x0a);
  const markAt = endOfNumber(bytes, endOfNumber(bytes, idEnd, 0x10), 0x18);
  return bytes[markAt] === 0x21 && bytes.length === markAt + 9;
}

/** Every wait for an outcome reads a ticket, and the generated codec takes microseconds for it. */
function partsAsWritten(bytes: Uint8Array): TicketParts {
  const demandEnd = endOfAscii(bytes, 0, 0x2a);
  const idEnd = endOfAscii(bytes, demandEnd, 0x0a);
  return {
    demand: asciiOf(bytes, 2, demandEnd),
    nodeId: asciiOf(bytes, demandEnd + 2, idEnd),
    incarnation: varintAt(bytes, idEnd + 1),
    sequence: varintAt(bytes, endOfNumber(bytes, idEnd, 0x10) + 1),
  };
}

function asciiOf(bytes: Uint8Array, from: number, to: number): string {
  let text = "";
  for (let at = from; at < to; at++) text += String.fromCharCode(bytes[at] ?? 0);
  return text;
}

/** @returns NaN unless a short ASCII string with this tag begins at `from`. */
function endOfAscii(bytes: Uint8Array, from: number, tag: number): number {
  if (endOfNumber(bytes, from, tag) !== from + 2) return NaN;
  const end = from + 2 + (bytes[from + 1] ?? 0);
  for (let at = from + 2; at < end; at++) if ((bytes[at] ?? 0) >= 0x80) return NaN;
  return end;
}

/** @returns what the text names, or undefined when it is no lease token. */
export function parseLeaseToken(text: string): LeaseTokenParts | undefined {
  const dot = text.indexOf(".");
  const ticket = dot < 0 ? undefined : parseTicket(text.slice(0, dot));
  const bytes = ticket === undefined ? undefined : tokenBytes(text.slice(dot + 1));
  if (ticket === undefined || bytes === undefined) return undefined;
  try {
    const { delivery, providerIncarnation } = readMessage(LeaseTokenSchema, bytes);
    if (delivery === 0) return undefined;
    return { ticket, delivery, providerIncarnation: Number(providerIncarnation) };
  } catch {
    return undefined;
  }
}

/** The refusal for a ticket that was given but is in no queue any more. */
export function droppedOutcome(): WorkRefusal {
  return {
    code: "OUTCOME_DROPPED",
    detail:
      "The item has ended, and its outcome is no longer kept. Raise `retention` of the Demand " +
      "to keep outcomes longer.",
  };
}

/**
 * The refusal for a lease that no pool of this node holds.
 * @returns UNKNOWN_LEASE when it is no lease token, else STALE_LEASE.
 */
export function leaseRefusal(text: string): WorkRefusal {
  return parseLeaseToken(text) === undefined
    ? {
        code: "UNKNOWN_LEASE",
        detail: "This is not a valid lease. Use the lease from the answer of the pull.",
      }
    : {
        code: "STALE_LEASE",
        detail: "The lease has ended. Drop the result.",
      };
}

function ticketParts(ticket: {
  readonly demand: string;
  readonly nodeId: string;
  readonly incarnation: bigint;
  readonly sequence: bigint;
}): TicketParts | undefined {
  const sequence = Number(ticket.sequence);
  const incarnation = Number(ticket.incarnation);
  if (!Number.isSafeInteger(sequence) || sequence < 1 || ticket.nodeId === "") return undefined;
  if (!Number.isSafeInteger(incarnation)) return undefined;
  return { demand: ticket.demand, nodeId: ticket.nodeId, incarnation, sequence };
}

/** Takes as long wherever the texts differ: a mark cannot be found letter by letter. */
function isSameText(text: string, expected: string): boolean {
  let difference = text.length ^ expected.length;
  for (let index = 0; index < expected.length; index++) {
    difference |= text.charCodeAt(index) ^ expected.charCodeAt(index);
  }
  return difference === 0;
}

function tokenBytes(text: string): Uint8Array | undefined {
  return text.length === 0 || text.length > maxTextLength ? undefined : fromBase64Url(text);
}

/** Node ids and names of Demands have at most 63 ASCII characters, checked where they enter. */
function utf8(ascii: string): number[] {
  return Array.from(ascii, (letter) => letter.charCodeAt(0) & 0x7f);
}
