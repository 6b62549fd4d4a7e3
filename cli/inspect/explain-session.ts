/** `spillway explain --session`: asks each pod of a tier why it has a session, or does not. */
import { z } from "zod";
import { askStatus, InspectError } from "./inspect-error.ts";
import type { Place } from "./place.ts";
import { problemOf, reasonOf, refuseBadInput } from "./sidecar-problem.ts";

const explanation = z.object({ isThere: z.boolean(), message: z.string(), scope: z.string() });

export interface ExplainedSession {
  /** The output of `spillway explain --session --json`. */
  readonly body: {
    readonly pods: readonly {
      readonly name: string;
      /** Absent if the pod did not say. */
      readonly isThere?: boolean;
      readonly message: string;
    }[];
  };
  /** The text output, ending in a newline. */
  readonly text: string;
  /** Whether every pod has the session. */
  readonly good: boolean;
}

const timeoutMs = 10_000;

/**
 * @param id The session id that programs use. It is never printed.
 * @throws {InspectError} `INPUT_REFUSED`, `UNKNOWN_TIER`, `NOTHING_ANSWERS`.
 */
export async function explainSession(
  places: readonly Place[],
  { tier, id }: { readonly tier: string; readonly id: string },
): Promise<ExplainedSession> {
  const path = `/v1/tiers/${encodeURIComponent(tier)}/explanations`;
  const body = JSON.stringify({ id });
  const pods: ExplainedSession["body"]["pods"][number][] = [];
  for (const place of places) {
    const { name } = place;
    const answer = await place.ask({ method: "POST", path, body, timeoutMs });
    const found = answer.ok ? explanation.safeParse(answer.body) : undefined;
    if (found?.success === true) {
      const { isThere, message } = found.data;
      pods.push({ name, isThere, message });
      continue;
    }
    if (answer.ok) refuseBadInput(answer.body, "the id");
    const isOther = answer.ok && problemOf(answer.body)?.code === "UNKNOWN_TIER";
    if (!isOther) pods.push({ name, message: reasonOf(answer) });
  }
  if (pods.length === 0) {
    throw new InspectError("UNKNOWN_TIER", `no pod has the SessionTier "${tier}"`, askStatus);
  }
  const text = pods.map(({ name, message }) => `${name}: ${message}\n`).join("");
  return { body: { pods }, text, good: pods.every(({ isThere }) => isThere === true) };
}
