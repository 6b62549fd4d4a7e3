/** Lists or revokes the sessions that match a query. */
import { z } from "zod";
import { searchLimits } from "../../../sidecar/sessions/search/engine/index.ts";
import { InspectError, seeStatus } from "../inspect-error.ts";
import type { SidecarEndpoint } from "../sidecar-endpoint.ts";
import { describeFailure, parseProblem, throwIfBadInput } from "../sidecar-problem.ts";

export interface QueryRequest {
  readonly tier: string;
  readonly index: string;
  readonly query: string;
  /** A handle that matches, or `all`. Absent: nothing is revoked. */
  readonly end?: string | undefined;
}

export interface QueryResult {
  /** The output of `spillway sessions --index --json`. */
  readonly body: object;
  /** The handles that were listed or, with `end`, revoked. */
  readonly handles: readonly string[];
  /** The number of sessions that matched. */
  readonly total: number;
  readonly problems: readonly string[];
  /** The text output, ending in a newline. */
  readonly text: string;
  /** False if a session that was to be revoked may be left. */
  readonly good: boolean;
}

const found = z.object({ total: z.number(), results: z.array(z.object({ handle: z.string() })) });
/** The sidecar gives up first, with a reason. */
const timeoutMs = searchLimits.timeoutMs + 5_000;
const probeTimeoutMs = 5_000;

/** @throws {InspectError} `INPUT_REFUSED`, `UNKNOWN_TIER`, `UNKNOWN_SESSION`, `NOTHING_ANSWERS`. */
export async function searchSessions(
  endpoints: readonly SidecarEndpoint[],
  request: QueryRequest,
): Promise<QueryResult> {
  const { endpoint, total, results } = await search(endpoints, request);
  const { tier, end } = request;
  const handles = results.map(({ handle }) => handle);
  const unlisted = total - handles.length;
  if (end === undefined) {
    const count = `${total} ${total === 1 ? "session matches" : "sessions match"}`;
    const last = unlisted > 0 ? `${count}, of which ${handles.length} are listed` : count;
    return {
      body: { total, sessions: results },
      handles,
      total,
      problems: [],
      text: [...handles, last, ""].join("\n"),
      good: true,
    };
  }
  if (end !== "all" && !handles.includes(end)) {
    const text = `no listed session has the handle "${end}"`;
    throw new InspectError("UNKNOWN_SESSION", text, "Without --end the command lists them.");
  }
  const ended: string[] = [];
  const problems = end === "all" && unlisted > 0 ? [`${unlisted} more match. Run it again.`] : [];
  const path = `/v1/tiers/${encodeURIComponent(tier)}/revocations`;
  for (const handle of end === "all" ? handles : [end]) {
    const body = JSON.stringify({ handle });
    const response = await endpoint.request({ method: "POST", path, body, timeoutMs });
    if (!response.ok || response.status >= 300) {
      problems.push(`${endpoint.name}: ${describeFailure(response)}`);
      break;
    }
    ended.push(handle);
  }
  const count = `ended ${ended.length} ${ended.length === 1 ? "session" : "sessions"}`;
  return {
    body: { ended, problems },
    handles: ended,
    total,
    problems,
    text: [count, ...problems, ""].join("\n"),
    good: problems.length === 0,
  };
}

/** Any front searches the whole tier, so the first one that responds is enough. */
async function search(endpoints: readonly SidecarEndpoint[], { tier, index, query }: QueryRequest) {
  const path = `/v1/tiers/${encodeURIComponent(tier)}`;
  const body = JSON.stringify({ index, query, limit: searchLimits.results });
  const call = {
    method: "POST",
    path: `${path}/search`,
    body,
    timeoutMs,
    needsToken: true,
  } as const;
  let problem: string | undefined;
  for (const endpoint of endpoints) {
    // A token takes an exec in a cluster, so it is fetched only from a pod that has the tier.
    const probe = await endpoint.request({ method: "GET", path, timeoutMs: probeTimeoutMs });
    const response = probe.ok && probe.status === 200 ? await endpoint.request(call) : probe;
    if (response.ok) {
      const parsed = found.safeParse(response.body);
      if (parsed.success) return { endpoint, ...parsed.data };
      if (parseProblem(response.body)?.code === "UNKNOWN_TIER") continue;
      throwIfBadInput(response.body, "the query");
    }
    problem ??= `${endpoint.name}: ${describeFailure(response)}`;
    // Another pod would repeat the same search, with the same end.
    if (response.ok) break;
  }
  if (problem !== undefined) {
    throw new InspectError("NOTHING_ANSWERS", `the search has failed; ${problem}`, seeStatus);
  }
  const text = `no sidecar has a SessionTier "${tier}"`;
  throw new InspectError("UNKNOWN_TIER", text, "spillway status lists the existing ones.");
}

const indexList = z.object({ indexes: z.array(z.string()) });

/** The names of a tier's indexes, or none if the sidecar does not tell them in time. */
export async function fetchIndexes(endpoint: SidecarEndpoint, tier: string): Promise<string[]> {
  const path = `/v1/tiers/${encodeURIComponent(tier)}/indexes`;
  const response = await endpoint.request({ method: "GET", path, timeoutMs: 2_000 });
  return (response.ok ? indexList.safeParse(response.body).data?.indexes : undefined) ?? [];
}
