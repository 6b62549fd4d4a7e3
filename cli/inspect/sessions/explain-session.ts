/** `spillway explain --session`: asks each pod of a tier why it has a session, or does not. */
import { z } from "zod";
import { seeStatus, InspectError } from "../inspect-error.ts";
import type { SidecarEndpoint } from "../sidecar-endpoint.ts";
import { parseProblem, describeFailure, throwIfBadInput } from "../sidecar-problem.ts";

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
  endpoints: readonly SidecarEndpoint[],
  { tier, id }: { readonly tier: string; readonly id: string },
): Promise<ExplainedSession> {
  const path = `/v1/tiers/${encodeURIComponent(tier)}/explanations`;
  const body = JSON.stringify({ id });
  const pods: ExplainedSession["body"]["pods"][number][] = [];
  for (const endpoint of endpoints) {
    const { name } = endpoint;
    const response = await endpoint.request({ method: "POST", path, body, timeoutMs });
    const found = response.ok ? explanation.safeParse(response.body) : undefined;
    if (found?.success === true) {
      const { isThere, message } = found.data;
      pods.push({ name, isThere, message });
      continue;
    }
    if (response.ok) throwIfBadInput(response.body, "the id");
    const lacksTier = response.ok && parseProblem(response.body)?.code === "UNKNOWN_TIER";
    if (!lacksTier) pods.push({ name, message: describeFailure(response) });
  }
  if (pods.length === 0) {
    throw new InspectError("UNKNOWN_TIER", `no pod has the SessionTier "${tier}"`, seeStatus);
  }
  const text = pods.map(({ name, message }) => `${name}: ${message}\n`).join("");
  return { body: { pods }, text, good: pods.every(({ isThere }) => isThere === true) };
}
