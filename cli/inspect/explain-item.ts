/** `spillway explain`: asks the sidecar with the item's queue why the item is not moving. */
import { z } from "zod";
import { askStatus, InspectError } from "./inspect-error.ts";
import { type Answer, type Place, withNames } from "./place.ts";
import { problemOf, refuseBadInput } from "./sidecar-problem.ts";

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

export interface ExplainAnswer {
  /** The output of `spillway explain --json`. */
  readonly body: unknown;
  /** The text output, ending in a newline. */
  readonly text: string;
  /** False if the item is no longer known, or not known yet. */
  readonly good: boolean;
}

const timeoutMs = 10_000;

/** How many characters of an invalid ticket are quoted. */
const maxToldTicket = 64;

/** The maximum number of sidecars to try. Those without the Demand do not count. */
const maxAsked = 20;

/**
 * Queries the sidecar that issued the ticket first, and then the others, because every pod of the
 * Demand can find the item.
 * @throws {InspectError} `NOTHING_ANSWERS`, `ARGUMENT_INVALID`, `INPUT_REFUSED`.
 */
export async function explainItem(
  places: readonly Place[],
  ticket: string,
): Promise<ExplainAnswer> {
  if (!/^[A-Za-z0-9_-]{1,256}$/.test(ticket)) {
    const text = `"${ticket.slice(0, maxToldTicket)}" is not a ticket`;
    throw new InspectError(
      "ARGUMENT_INVALID",
      text,
      "Write the ticket that `spillway send` printed.",
    );
  }
  const asked = await askEach(givenFirst(places, ticket), ticket);
  return explainAnswer(asked, ticket, places);
}

interface Asked {
  readonly place: Place;
  readonly answer: Extract<Answer, { readonly ok: true }>;
}

/** A ticket contains the id of the node that issued it. */
function givenFirst(places: readonly Place[], ticket: string): readonly Place[] {
  const content = Buffer.from(ticket, "base64url");
  const gave = places.filter(({ nodeId }) => nodeId !== "" && content.includes(nodeId));
  return [...gave, ...places.filter((place) => !gave.includes(place))];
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

function codeOf({ answer }: Asked): string {
  return problemOf(answer.body)?.code ?? "";
}

/** Returns the first explanation, or else the most informative refusal. */
async function askEach(places: readonly Place[], ticket: string): Promise<Asked> {
  let silence: InspectError | undefined;
  const refusals: Asked[] = [];
  let askedCount = 0;
  for (const place of places) {
    if (askedCount >= maxAsked) break;
    const answer = await place.ask({ method: "GET", path: pathOf(ticket), timeoutMs });
    if (answer.ok && answer.status === 200) return { place, answer };
    if (answer.ok) refusals.push({ place, answer });
    else silence ??= silent(place, answer);
    // A namespace may have many workers before the first pod of the Demand.
    if (!answer.ok || codeOf({ place, answer }) !== "UNKNOWN_DEMAND") askedCount += 1;
  }
  const rank = (asked: Asked): number => refusalOrder.indexOf(codeOf(asked));
  const [best] = refusals.sort((one, other) => rank(one) - rank(other));
  // The sidecar that did not respond may be the only one that has the Demand.
  const isInconclusive = best === undefined || (silence && codeOf(best) === "UNKNOWN_DEMAND");
  if (!isInconclusive) return best;
  const remedy = "Start programs with sidecars first.";
  throw silence ?? new InspectError("NOTHING_ANSWERS", "there is no sidecar to ask", remedy);
}

function silent(
  place: Place,
  { reason, remedy = askStatus }: { readonly reason: string; readonly remedy?: string },
): InspectError {
  const text = `the sidecar of ${place.name} does not answer: ${reason}`;
  return new InspectError("NOTHING_ANSWERS", text, remedy);
}

function pathOf(ticket: string): string {
  return `/v1/items/${ticket}/explain`;
}

function explainAnswer(
  { place, answer }: Asked,
  ticket: string,
  places: readonly Place[],
): ExplainAnswer {
  const { body } = answer;
  const explained = explanation.safeParse(body);
  if (explained.success) {
    const { state, reasons } = explained.data;
    const head = `${ticket} is ${state}, says the sidecar of ${place.name}`;
    const lines = reasons.map(({ message }) => `  ${withNames(message, places)}`);
    return { body, text: `${[head, ...lines].join("\n")}\n`, good: true };
  }
  const told = problemOf(body);
  if (told === undefined) throw silent(place, { reason: `it answered ${String(answer.status)}` });
  refuseBadInput(body, `"${ticket.slice(0, maxToldTicket)}"`);
  const { code, detail } = told;
  const text = code === "NOT_CONFIGURED" ? `not configured yet: ${detail}` : `${code}: ${detail}`;
  return { body, text: `${text}\n`, good: false };
}
