/** `spillway explain`: asks the sidecar with the item's queue why the item is not moving. */
import { z } from "zod";
import { seeStatus, InspectError } from "./inspect-error.ts";
import { type OpsResult, type SidecarEndpoint, withNames } from "./sidecar-endpoint.ts";
import { parseProblem, throwIfBadInput } from "./sidecar-problem.ts";

const explanation = z.object({
  state: z.string(),
  reasons: z.array(
    z.object({
      code: z.string(),
      message: z.string(),
      facts: z.record(z.string(), z.union([z.string(), z.number(), z.boolean()])),
    }),
  ),
});

export interface ExplainResult {
  /** The output of `spillway explain --json`. */
  readonly body: unknown;
  /** The text output, ending in a newline. */
  readonly text: string;
  /** False if the item is no longer known, or not known yet. */
  readonly good: boolean;
}

const timeoutMs = 10_000;

/** How many characters of an invalid ticket are quoted. */
const maxQuotedTicket = 64;

/** The maximum number of sidecars to try. Those without the Demand do not count. */
const maxQueried = 20;

/**
 * Queries the sidecar that issued the ticket first, and then the others, because every pod of the
 * Demand can find the item.
 * @throws {InspectError} `NOTHING_ANSWERS`, `ARGUMENT_INVALID`, `INPUT_REFUSED`.
 */
export async function explainItem(
  endpoints: readonly SidecarEndpoint[],
  ticket: string,
): Promise<ExplainResult> {
  if (!/^[A-Za-z0-9_-]{1,256}$/.test(ticket)) {
    const text = `"${ticket.slice(0, maxQuotedTicket)}" is not a ticket`;
    throw new InspectError(
      "ARGUMENT_INVALID",
      text,
      "Write the ticket that `spillway send` printed.",
    );
  }
  const reply = await queryEach(issuerFirst(endpoints, ticket), ticket);
  return toExplainResult(reply, ticket, endpoints);
}

interface Reply {
  readonly endpoint: SidecarEndpoint;
  readonly response: Extract<OpsResult, { readonly ok: true }>;
}

/** A ticket contains the id of the node that issued it. */
function issuerFirst(
  endpoints: readonly SidecarEndpoint[],
  ticket: string,
): readonly SidecarEndpoint[] {
  const content = Buffer.from(ticket, "base64url");
  const issuers = endpoints.filter(({ nodeId }) => nodeId !== "" && content.includes(nodeId));
  return [...issuers, ...endpoints.filter((endpoint) => !issuers.includes(endpoint))];
}

/**
 * Refusal codes, the most informative first. Other codes rank before all of them. A sidecar without
 * the Demand or without a configuration knows nothing about the item.
 */
const refusalOrder = [
  "OUTCOME_DROPPED",
  "QUEUE_AWAY",
  "QUEUE_LOST",
  "UNKNOWN_DEMAND",
  "NOT_CONFIGURED",
];

function codeOf({ response }: Reply): string {
  return parseProblem(response.body)?.code ?? "";
}

/** Returns the first explanation, or else the most informative refusal. */
async function queryEach(endpoints: readonly SidecarEndpoint[], ticket: string): Promise<Reply> {
  let unreachable: InspectError | undefined;
  const refusals: Reply[] = [];
  let queriedCount = 0;
  for (const endpoint of endpoints) {
    if (queriedCount >= maxQueried) break;
    const response = await endpoint.request({ method: "GET", path: pathOf(ticket), timeoutMs });
    if (response.ok && response.status === 200) return { endpoint, response };
    if (response.ok) refusals.push({ endpoint, response });
    else unreachable ??= noResponseError(endpoint, response);
    // A namespace may have many workers before the first pod of the Demand.
    if (!response.ok || codeOf({ endpoint, response }) !== "UNKNOWN_DEMAND") queriedCount += 1;
  }
  const rank = (reply: Reply): number => refusalOrder.indexOf(codeOf(reply));
  const [best] = refusals.sort((one, other) => rank(one) - rank(other));
  // The sidecar that did not respond may be the only one that has the Demand.
  const isInconclusive = best === undefined || (unreachable && codeOf(best) === "UNKNOWN_DEMAND");
  if (!isInconclusive) return best;
  const remedy = "Start programs with sidecars first.";
  throw unreachable ?? new InspectError("NOTHING_ANSWERS", "there is no sidecar to ask", remedy);
}

function noResponseError(
  endpoint: SidecarEndpoint,
  { reason, remedy = seeStatus }: { readonly reason: string; readonly remedy?: string },
): InspectError {
  const text = `the sidecar of ${endpoint.name} does not answer: ${reason}`;
  return new InspectError("NOTHING_ANSWERS", text, remedy);
}

function pathOf(ticket: string): string {
  return `/v1/items/${ticket}/explain`;
}

function toExplainResult(
  { endpoint, response }: Reply,
  ticket: string,
  endpoints: readonly SidecarEndpoint[],
): ExplainResult {
  const { body } = response;
  const explained = explanation.safeParse(body);
  if (explained.success) {
    const { state, reasons } = explained.data;
    const head = `${ticket} is ${state}, says the sidecar of ${endpoint.name}`;
    const lines = reasons.map(({ message }) => `  ${withNames(message, endpoints)}`);
    return { body, text: `${[head, ...lines].join("\n")}\n`, good: true };
  }
  const problem = parseProblem(body);
  if (problem === undefined)
    throw noResponseError(endpoint, { reason: `it answered ${String(response.status)}` });
  throwIfBadInput(body, `"${ticket.slice(0, maxQuotedTicket)}"`);
  const { code, detail } = problem;
  const text = code === "NOT_CONFIGURED" ? `not configured yet: ${detail}` : `${code}: ${detail}`;
  return { body, text: `${text}\n`, good: false };
}
