/** The changes of items and holds. `spillway redrive` uses them for a single ticket. */
import { bulkItems, changeItems, liftHolds, sentence } from "../inspect/index.ts";
import type { ChangeResult, Changes, Coverage } from "./api.ts";
import { demandOfTicket } from "./item-views.ts";
import { findQueues, queryQueues } from "./query-queues.ts";
import type { ConsoleSource } from "./source.ts";

/** Every pod of the items' Demands gets all tickets, because a ticket does not name the primary. */
export async function changeTickets(
  source: ConsoleSource,
  { action, tickets }: Changes["change-items"],
): Promise<ChangeResult> {
  const { status, ...all } = await findQueues(source);
  const demands = new Set(tickets.map(demandOfTicket));
  const pods = new Set(status.demands.flatMap((it) => (demands.has(it.name) ? it.pods : [])));
  const asked = {
    endpoints: all.endpoints.filter(({ name }) => pods.has(name)),
    silent: all.silent.filter(({ pod }) => pods.has(pod)),
  };
  const unique = [...new Set(tickets)];
  const { responses, silent } = await queryQueues(asked, (it) => changeItems(it, action, unique));
  const changed = new Set(responses.flatMap((it) => it.changed));
  const refusals = new Map(
    responses.flatMap(({ refused }) => refused.map((it) => [it.ticket, it.detail] as const)),
  );
  const unanswered = silent.map(({ pod, reason }) => `${pod} (${reason})`).join(", ");
  const reasonOf = (ticket: string): string => {
    const detail = refusals.get(ticket);
    if (detail !== undefined) return `not changed. ${detail}`;
    if (silent.length === 0) return "not changed, because no queue has them any more.";
    return `may or may not have been changed. There is no response from ${unanswered}.`;
  };
  const others = unique.filter((ticket) => !changed.has(ticket));
  const problems = [...Map.groupBy(others, reasonOf)].map(
    ([reason, { length }]) => `${length} of the items: ${reason}`,
  );
  return { changed: changed.size, problems };
}

export async function redriveCode(
  source: ConsoleSource,
  request: Changes["redrive-code"],
): Promise<ChangeResult> {
  const { endpoints, silent } = await findQueues(source, request.demand);
  const { demand, code, limit } = request;
  const bulk = { demand, action: "redrive", filter: { code }, limit } as const;
  const { items, isFull, skipped, problems } = await bulkItems(endpoints, bulk);
  return {
    changed: items,
    problems: [
      ...(isFull ? ["Others are still dead with this error, because the queue is full."] : []),
      ...(skipped ? [`Skipped, because their unique keys have newer requests: ${skipped}.`] : []),
      ...unreached("Items", silent, problems),
    ],
  };
}

/** It has no limit, because the number of retries always changes. Each runs only once. */
export async function runRetries(
  source: ConsoleSource,
  { demand, code }: Changes["run-retries"],
): Promise<ChangeResult> {
  const { endpoints, silent } = await findQueues(source, demand);
  const filter = { state: "delayed", code } as const;
  const { items, problems } = await bulkItems(endpoints, { demand, action: "redrive", filter });
  return { changed: items, problems: unreached("Items", silent, problems) };
}

export async function liftDemandHolds(
  source: ConsoleSource,
  request: Changes["lift-holds"],
): Promise<ChangeResult> {
  const { endpoints, silent } = await findQueues(source, request.demand);
  const { lifted, problems } = await liftHolds(endpoints, request);
  return { changed: lifted, problems: unreached("Holds", silent, problems) };
}

function unreached(
  what: string,
  silent: Coverage["silent"],
  problems: readonly string[],
): string[] {
  const texts = [...silent.map(({ pod, reason }) => `${pod}: ${reason}`), ...problems];
  return texts.map((text) => `${what} may be left at ${sentence(text)}`);
}
