/** Tries the dead items of a demand again, in the queues of all its sidecars. */
import { z } from "zod";
import { askStatus, InspectError } from "./inspect-error.ts";
import type { Place } from "./place.ts";
import { problemOf, reasonOf, refuseBadInput } from "./sidecar-problem.ts";

/** Which dead items are meant. */
export interface RedriveRequest {
  readonly demand: string;
  /** Code of their outcome; undefined: any. */
  readonly code: string | undefined;
  /** A duration such as `1h`; undefined: any age. */
  readonly olderThan: string | undefined;
  /** At most so many, over all queues; 0 only counts them. */
  readonly limit: number;
}

/** What came of it. */
export interface RedriveAnswer {
  /** As `spillway redrive --json` prints it. */
  readonly body: {
    readonly redriven: number;
    /** Others that were meant, and are still dead. */
    readonly left: number;
    /** Queues that could not be asked, a sentence for each. */
    readonly problems: readonly string[];
  };
  /** As a person reads it, lines with a newline at the end. */
  readonly text: string;
  /** False when a queue could not be asked, or none had room. */
  readonly good: boolean;
}

/** Items that one command redrives at most. */
export const maxRedrive = 1_000;

const timeoutMs = 10_000;

const redriveResult = z.object({ redriven: z.number(), left: z.number() });

/**
 * Asks one sidecar after the other until the limit is reached, and the others how many are left.
 * @param places all that may hold a queue of the demand.
 * @throws {InspectError} `INPUT_REFUSED`, `UNKNOWN_DEMAND`, `NOTHING_ANSWERS`.
 */
export async function redriveItems(
  places: readonly Place[],
  request: RedriveRequest,
): Promise<RedriveAnswer> {
  const { demand, code, olderThan, limit } = request;
  if (/[A-Z]/.test(demand)) {
    const remedy = "Name the Demand, not a ticket. Choose items with --code and --older-than.";
    throw new InspectError("UNKNOWN_DEMAND", `"${demand}" is not the name of a Demand`, remedy);
  }
  const path = `/v1/demands/${encodeURIComponent(demand)}/redrive`;
  const problems: string[] = [];
  let [queues, redriven, left] = [0, 0, 0];
  for (const place of places) {
    const body = JSON.stringify({ code, olderThan, limit: limit - redriven });
    const answer = await place.ask({ method: "POST", path, body, timeoutMs });
    const result = answer.ok ? redriveResult.safeParse(answer.body) : undefined;
    if (result?.success === true) {
      queues += 1;
      redriven += result.data.redriven;
      left += result.data.left;
      continue;
    }
    const told = answer.ok ? problemOf(answer.body) : undefined;
    if (told?.code === "UNKNOWN_DEMAND") continue;
    if (answer.ok) refuseBadInput(answer.body, "the choice of items");
    problems.push(`${place.name}: ${reasonOf(answer)}`);
  }
  if (queues === 0) throw nothingAsked(demand, problems);
  const full = redriven < limit && left > 0;
  const text = answerText({ demand, redriven, left, full }, problems);
  const good = problems.length === 0 && (redriven > 0 || !full);
  return { body: { redriven, left, problems }, text, good };
}

function nothingAsked(demand: string, [problem]: readonly string[]): InspectError {
  if (problem !== undefined) {
    return new InspectError("NOTHING_ANSWERS", `no queue could be asked; ${problem}`, askStatus);
  }
  const text = `no sidecar has a Demand "${demand}"`;
  return new InspectError("UNKNOWN_DEMAND", text, "spillway status lists the existing ones.");
}

function answerText(
  facts: {
    readonly demand: string;
    readonly redriven: number;
    readonly left: number;
    readonly full: boolean;
  },
  problems: readonly string[],
): string {
  const { demand, redriven, left, full } = facts;
  const items = redriven === 1 ? "item" : "items";
  const lines = [`redriven ${String(redriven)} dead ${items} of ${demand}; ${String(left)} left`];
  if (full) lines.push("The queue is full. Run the command again when it has room.");
  return `${[...lines, ...problems].join("\n")}\n`;
}
