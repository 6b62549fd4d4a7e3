/** Revokes sessions with a tag: one by its handle, or all of them ("sign out everywhere"). */
import { z } from "zod";
import { InspectError } from "../inspect-error.ts";
import { findSessions } from "./list-sessions.ts";
import type { SidecarEndpoint } from "../sidecar-endpoint.ts";
import { describeFailure, parseProblem } from "../sidecar-problem.ts";

export interface EndRequest {
  readonly tier: string;
  readonly tag: string;
  /** A handle from `spillway sessions`, or `all`. */
  readonly which: string;
}

export interface EndResult {
  /** The output of `spillway sessions --end --json`. */
  readonly body: {
    /** The handles of the revoked sessions. */
    readonly ended: readonly string[];
    /** One message for each pod that could not be queried, or at which sessions may remain. */
    readonly problems: readonly string[];
  };
  /** The text output, ending in a newline. */
  readonly text: string;
  /** False if there are problems. */
  readonly good: boolean;
}

const timeoutMs = 10_000;
const revoked = z.object({ revokedAt: z.string() });

/**
 * Revokes the sessions at each pod that has them. One pod is enough for shared sessions.
 * @throws {InspectError} `UNKNOWN_SESSION`, and the errors of `findSessions`.
 */
export async function endSessions(
  endpoints: readonly SidecarEndpoint[],
  { tier, tag, which }: EndRequest,
): Promise<EndResult> {
  const isAll = which === "all";
  const { found, problems: queryProblems } = await findSessions(endpoints, { tier, tag });
  const problems = [...queryProblems];
  const ended: string[] = [];
  const path = `/v1/tiers/${encodeURIComponent(tier)}/revocations`;
  const body = JSON.stringify(isAll ? { tag } : { handle: which });
  for (const { endpoint, sessions } of found) {
    const handles = sessions.map(({ handle }) => handle).filter((it) => isAll || it === which);
    // A tag also covers what no list shows: deleted keys, and the sessions of a gateway.
    if (handles.length === 0 && !isAll) continue;
    const response = await endpoint.request({ method: "POST", path, body, timeoutMs });
    if (response.ok && revoked.safeParse(response.body).success) {
      ended.push(...handles);
      continue;
    }
    // Such a revocation has ended all that a list shows.
    const isUncertain = response.ok && parseProblem(response.body)?.code === "REVOCATION_UNCERTAIN";
    if (isUncertain) ended.push(...handles);
    problems.push(`${endpoint.name}: ${describeFailure(response)}`);
  }
  if (!isAll && ended.length === 0 && problems.length === 0) {
    const text = `no session of "${tag}" has the handle "${which}"`;
    throw new InspectError("UNKNOWN_SESSION", text, "Without --end the command lists them.");
  }
  const sessions = ended.length === 1 ? "session" : "sessions";
  const text = [`ended ${String(ended.length)} ${sessions} of ${tag}`, ...problems, ""].join("\n");
  return { body: { ended, problems }, text, good: problems.length === 0 };
}
