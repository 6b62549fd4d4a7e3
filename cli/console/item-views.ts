/** The pages Items and Item, and the changes of items. `spillway items` uses the same list. */
import { TicketSchema } from "../../proto/gen/spillway/work/v1/work_pb.ts";
import { readMessage } from "../../runtime/pure/read-message.ts";
import {
  changeItems,
  explainItem,
  fetchItems,
  fetchPayloads,
  InspectError,
  redriveItems,
  sentence,
  withNames,
} from "../inspect/index.ts";
import type {
  ChangeResult,
  Changes,
  Coverage,
  ItemDetail,
  ItemFilter,
  ItemRow,
  Payloads,
} from "./api.ts";
import { podNamer } from "./demand-rows.ts";
import { type ListPosition, mergeItems } from "./merge-items.ts";
import { payloadText } from "./payload-text.ts";
import { findQueues, type Queues, queryQueues } from "./query-queues.ts";
import type { ConsoleSource } from "./source.ts";

export interface ItemPage extends Coverage {
  readonly items: readonly ItemRow[];
  readonly next?: ListPosition | undefined;
}

/** The most that a sidecar returns in one call. */
export const maxPageItems = 1_000;

/** One page of the items of all pods. */
export async function readItems(
  queues: Queues,
  filter: ItemFilter,
  from: ListPosition,
  limit: number,
): Promise<ItemPage> {
  const { sidecars } = queues.status;
  const worker = sidecars.find(({ name }) => name === filter.worker)?.nodeId ?? filter.worker;
  const { responses, ...coverage } = await queryQueues(queues, async (endpoint) => {
    const query = { ...filter, worker };
    // From the top, a pod first returns what was already listed.
    const fromTop = () =>
      fetchItems(endpoint, { ...query, limit: Math.min(maxPageItems, limit + from.listed.size) });
    const cursor = from.cursors.get(endpoint.nodeId);
    let result = await (cursor ? fetchItems(endpoint, { ...query, cursor, limit }) : fromTop());
    // A sidecar that has restarted or taken over refuses the cursor.
    if (cursor && !result.ok && result.code === "INVALID_ARGUMENT") result = await fromTop();
    if (result.ok || result.code !== "INVALID_ARGUMENT") return result;
    throw new InspectError("INPUT_REFUSED", "the filter is refused", result.reason);
  });
  const { items, next } = mergeItems(responses, from, limit);
  const nameOf = podNamer(sidecars);
  const rows = items.map(({ nodeId, ...item }) => ({
    ...item,
    pod: nameOf(nodeId),
    worker: item.worker && nameOf(item.worker),
    message: item.message && withNames(item.message, sidecars),
  }));
  return { ...coverage, items: rows, next };
}

/** The Demand that a ticket names, or undefined if the text is not a ticket. */
export function demandOfTicket(text: string): string | undefined {
  if (!/^[-\w]{1,256}$/.test(text)) return undefined;
  try {
    const { demand, nodeId, sequence } = readMessage(TicketSchema, Buffer.from(text, "base64url"));
    return demand !== "" && nodeId !== "" && sequence > 0 ? demand : undefined;
  } catch {
    return undefined;
  }
}

function queuesOfTicket(source: ConsoleSource, ticket: string): Promise<Queues> {
  const demand = demandOfTicket(ticket);
  if (demand !== undefined) return findQueues(source, demand);
  const remedy = "Copy the whole ticket, or search for a key.";
  throw new InspectError("ARGUMENT_INVALID", "this is not a ticket", remedy);
}

async function explain({ endpoints, silent: [silent], status }: Queues, ticket: string) {
  const maybeThere = (pod: string, reason: string): InspectError => {
    const text = `the item may be at ${pod}, which does not answer: ${reason}`;
    return new InspectError("NOTHING_ANSWERS", text, "Try again later.");
  };
  if (silent && endpoints.length === 0) throw maybeThere(silent.pod, silent.reason);
  const { found, code, text } = await explainItem(endpoints, ticket, status.sidecars);
  if (found !== undefined) return found;
  if (silent && code !== "OUTCOME_DROPPED") throw maybeThere(silent.pod, silent.reason);
  const mayReturn = code === "QUEUE_AWAY" || code === "NOT_CONFIGURED";
  const failure = mayReturn ? "NOTHING_ANSWERS" : "UNKNOWN_ITEM";
  throw new InspectError(failure, "the item cannot be shown", text.trim());
}

export async function readItem(source: ConsoleSource, ticket: string): Promise<ItemDetail> {
  const queues = await queuesOfTicket(source, ticket);
  const { item, ...found } = await explain(queues, ticket);
  const coverage = { readAtMs: Date.now(), silent: queues.status.silent };
  return { ...coverage, ticket, ...found, item: item && { ...item, pod: found.pod } };
}

export async function readPayloads(source: ConsoleSource, ticket: string): Promise<Payloads> {
  const queues = await queuesOfTicket(source, ticket);
  const { pod } = await explain(queues, ticket);
  const endpoint = queues.endpoints.find(({ name }) => name === pod);
  const fetched = endpoint && (await fetchPayloads(endpoint, ticket));
  if (fetched?.ok !== true) {
    const text = `the sidecar of ${pod} does not answer: ${fetched?.reason ?? "it is not running"}`;
    throw new InspectError("NOTHING_ANSWERS", text, "Try again.");
  }
  const { request, result } = fetched.value;
  return { request: request && payloadText(request), result: result && payloadText(result) };
}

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
  const { body } = await redriveItems(endpoints, { ...request, olderThan: undefined });
  const { redriven, left, problems } = body;
  const why =
    redriven < request.limit ? "because the queue is full" : "beyond the count that you agreed to";
  return {
    changed: redriven,
    problems: [
      ...(left === 0 ? [] : [`Still dead with this code, ${why}: ${left}.`]),
      ...[...silent.map(({ pod, reason }) => `${pod}: ${reason}`), ...problems].map(
        (text) => `Items may be left at ${sentence(text)}`,
      ),
    ],
  };
}
