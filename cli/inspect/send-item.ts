/** `spillway send`: adds one item to the queue of a sidecar. */
import { askStatus, InspectError } from "./inspect-error.ts";
import type { Answer, Place } from "./place.ts";
import { refuseBadInput } from "./sidecar-problem.ts";
import { demandsOf } from "./sidecar-report.ts";
import { errorMessage } from "../../runtime/error-message.ts";

export interface SendRequest {
  readonly demand: string;
  /** A message in the protobuf JSON mapping, or any value for a JSON contract. */
  readonly json: string;
  /** How long to wait for the outcome. If undefined, only the ticket is awaited. */
  readonly waitSeconds: number | undefined;
}

/** The sidecar's HTTP response. */
export interface SendAnswer {
  readonly status: number;
  readonly body: unknown;
  /** Whether the item was accepted and, if it already has an outcome, succeeded. */
  readonly good: boolean;
}

/** The longest wait that the API allows. */
export const maxWaitSeconds = 300;

/** The time that the response may take beyond the wait. */
const answerMs = 10_000;

/** The maximum number of sidecars that are searched for the Demand. */
const maxAsked = 20;

/** @throws {InspectError} `ARGUMENT_INVALID`. */
export function refuseBadJson(json: string): void {
  try {
    JSON.parse(json);
  } catch (error) {
    const why = errorMessage(error);
    const remedy = `Write the request message as JSON, in single quotes: '{"width": 128}'.`;
    throw new InspectError("ARGUMENT_INVALID", `the JSON is malformed: ${why}`, remedy);
  }
}

/**
 * Sends the item to the first sidecar that has a queue of the Demand.
 * @param endpoints The candidates, in the order in which they are tried.
 * @throws {InspectError} `ARGUMENT_INVALID`, `INPUT_REFUSED`, `UNKNOWN_DEMAND`, `NOTHING_ANSWERS`.
 */
export async function sendItem(
  places: readonly Place[],
  request: SendRequest,
): Promise<SendAnswer> {
  refuseBadJson(request.json);
  const host = await findHost(places, request.demand);
  const wait = request.waitSeconds;
  const answer = await host.ask({
    method: "POST",
    path: `/v1/demands/${encodeURIComponent(request.demand)}/items`,
    headers: wait === undefined ? {} : { prefer: `wait=${wait}` },
    body: request.json,
    timeoutMs: (wait ?? 0) * 1_000 + answerMs,
  });
  return sendAnswer(answer, host);
}

async function findHost(places: readonly Place[], demand: string): Promise<Place> {
  const names = new Set<string>();
  let silence: InspectError | undefined;
  let answered = false;
  for (const place of places.slice(0, maxAsked)) {
    const held = await demandsOf(place);
    if (!held.ok) {
      const text = `the sidecar of ${place.name} does not answer: ${held.reason}`;
      silence ??= new InspectError("NOTHING_ANSWERS", text, held.remedy ?? askStatus);
      continue;
    }
    answered = true;
    for (const { name, droppedInSeconds } of held.entries) {
      // A removed Demand accepts no items. Another sidecar may have it now.
      if (droppedInSeconds === undefined) names.add(name);
    }
    if (names.has(demand)) return place;
  }
  if (!answered && silence !== undefined) throw silence;
  const known = names.size === 0 ? "none" : [...names].sort().join(", ");
  const text = `no sidecar has a Demand "${demand}" (existing ones: ${known})`;
  const remedy = "Write the name of a Demand whose selector matches a program.";
  throw new InspectError("UNKNOWN_DEMAND", text, remedy);
}

function sendAnswer(answer: Answer, host: Place): SendAnswer {
  if (!answer.ok) {
    const text = `the sidecar of ${host.name} did not answer: ${answer.reason}`;
    throw new InspectError("NOTHING_ANSWERS", text, answer.remedy ?? askStatus);
  }
  const { status, body } = answer;
  refuseBadInput(body, "the request message");
  const failed = typeof body === "object" && body !== null && "outcome" in body;
  return { status, body, good: status < 300 && (!failed || isResult(body.outcome)) };
}

function isResult(outcome: unknown): boolean {
  return (
    typeof outcome === "object" &&
    outcome !== null &&
    ("result" in outcome || "resultProtobuf" in outcome)
  );
}
