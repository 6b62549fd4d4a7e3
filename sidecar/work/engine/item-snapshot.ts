/** Builds the `ItemInfo` of an item, and converts it to and from its message for other pods. */
import type { ItemInfo as ItemMessage } from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { type KnownItem, Item, type ItemInfo, itemStates } from "./item.ts";
import {
  attemptsFromRecord,
  attemptsToRecord,
  outcomeFromRecord,
  outcomeToRecord,
  ticketOf,
} from "./item-record.ts";
import { parseTicket, type TicketParts, type Tickets } from "./ticket.ts";

/** The parts of an item's ticket. Only the ticket of an adopted item has to be parsed. */
export function ticketPartsOf(item: KnownItem, tickets: Tickets): TicketParts {
  const isAdopted = item instanceof Item ? item.isAdopted : item.adoptedTicket !== undefined;
  const parts = isAdopted ? parseTicket(ticketOf(item, tickets)) : undefined;
  return parts ?? tickets.partsOf(item.sequence);
}

export function itemInfoOf(item: KnownItem, tickets: Tickets): ItemInfo {
  const pending = item instanceof Item;
  const provider = pending ? item.lease?.provider : item.provider;
  return {
    sequence: item.sequence,
    ticket: ticketOf(item, tickets),
    demand: tickets.demand,
    state: item.state,
    acquired: item.acquired,
    failed: item.failed,
    priority: item.priority,
    createdAtMs: item.createdAtMs,
    delayedUntilMs: item.state === "delayed" ? item.delayedUntilMs : undefined,
    provider: provider?.nodeId,
    progress: pending && item.state === "leased" ? item.lease?.progress : undefined,
    submitter: item.submitter,
    outcome: item.outcome,
  };
}

/**
 * Every outcome of a replicated queue takes this path, so it avoids `create`.
 * @param item is undefined if the queue no longer has it.
 */
export function itemMessageOf(
  ticket: string,
  item: ItemInfo | undefined,
  nowMs: number,
): ItemMessage {
  return {
    $typeName: "spillway.queues.v1.ItemInfo",
    ticket,
    state: item?.state ?? "",
    outcome: item?.outcome && outcomeToRecord(item.outcome),
    provider: item?.provider,
    submitter: item?.submitter,
    priority: item?.priority ?? 0,
    acquired: item?.acquired ?? 0,
    failed: item?.failed ?? 0,
    createdMsAgo: nowMs - (item?.createdAtMs ?? nowMs),
    progress: item?.progress && {
      $typeName: "spillway.queues.v1.Progress",
      text: item.progress.text,
      reportedMsAgo: nowMs - item.progress.reportedAtMs,
    },
    details: item?.lastAttempts && {
      $typeName: "spillway.queues.v1.ItemDetails",
      request: item.request ?? new Uint8Array(),
      ...attemptsToRecord(item.lastAttempts, nowMs),
    },
  };
}

/** @returns undefined if the queue no longer has the item, or its state is of a newer version. */
export function itemOfMessage(
  message: ItemMessage,
  demand: string,
  nowMs: number,
): ItemInfo | undefined {
  const { progress, details } = message;
  const state = itemStates.find((known) => known === message.state);
  if (state === undefined) return undefined;
  const item: ItemInfo = {
    sequence: 0,
    ticket: message.ticket,
    demand,
    state,
    acquired: message.acquired,
    failed: message.failed,
    priority: message.priority,
    createdAtMs: nowMs - message.createdMsAgo,
    provider: message.provider,
    progress: progress && { text: progress.text, reportedAtMs: nowMs - progress.reportedMsAgo },
    submitter: message.submitter,
    outcome: outcomeFromRecord(message.outcome),
  };
  if (details === undefined) return item;
  const request = state === "dead" ? details.request : undefined;
  return { ...item, request, lastAttempts: attemptsFromRecord({ ...details, state }, nowMs) };
}
