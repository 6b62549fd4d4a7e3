/** Lists the sessions with a tag, such as those of one user, across all pods of a tier. */
import { z } from "zod";
import { formatSeconds } from "../../../runtime/pure/duration-format.ts";
import { seeStatus, InspectError } from "../inspect-error.ts";
import type { SidecarEndpoint } from "../sidecar-endpoint.ts";
import { parseProblem, describeFailure, throwIfBadInput } from "../sidecar-problem.ts";

const session = z.object({
  handle: z.string(),
  createdAt: z.iso.datetime(),
  lastUsedAt: z.iso.datetime(),
  expiresAt: z.iso.datetime(),
});
const page = z.object({
  sessions: z.array(session),
  scope: z.string(),
  next: z.string().optional(),
});

export interface SessionsRequest {
  readonly tier: string;
  readonly tag: string;
  /** The wall clock. */
  readonly nowMs: number;
}

export interface SessionsResult {
  /** The output of `spillway sessions --json`. */
  readonly body: {
    /** `place` is the program or pod that has the session. Absent for shared sessions. */
    readonly sessions: readonly (z.output<typeof session> & { readonly place?: string })[];
    /** One message for each pod that could not be queried. */
    readonly problems: readonly string[];
  };
  /** The text output, ending in a newline. */
  readonly text: string;
  /** False if a pod could not be queried. */
  readonly good: boolean;
}

const timeoutMs = 10_000;
const pageSize = 1_000;

/** @throws {InspectError} The errors of `findSessions`. */
export async function listSessions(
  endpoints: readonly SidecarEndpoint[],
  request: SessionsRequest,
): Promise<SessionsResult> {
  const { found, problems } = await findSessions(endpoints, request);
  const sessions = found.flatMap(({ endpoint, isShared, ...its }) =>
    isShared ? its.sessions : its.sessions.map((it) => ({ ...it, place: endpoint.name })),
  );
  return toSessionsResult({ sessions, problems }, request.nowMs);
}

/** One pod's sessions with a tag. */
interface FoundSessions {
  readonly endpoint: SidecarEndpoint;
  readonly sessions: readonly z.output<typeof session>[];
  /** If true, the list covers all pods. */
  readonly isShared: boolean;
}

/**
 * Queries one pod if the sessions are shared, and otherwise every pod.
 * @returns The sessions of each pod, and a message for each pod that did not respond.
 * @throws {InspectError} `INPUT_REFUSED`, `UNKNOWN_TIER`, `NOTHING_ANSWERS`.
 */
export async function findSessions(
  endpoints: readonly SidecarEndpoint[],
  { tier, tag }: Pick<SessionsRequest, "tier" | "tag">,
): Promise<{ readonly found: readonly FoundSessions[]; readonly problems: readonly string[] }> {
  const all: FoundSessions[] = [];
  const problems: string[] = [];
  for (const endpoint of endpoints) {
    const found = await sessionsAt(endpoint, tier, tag);
    if (found === undefined) continue;
    if (typeof found === "string") {
      problems.push(`${endpoint.name}: ${found}`);
      continue;
    }
    if (found.isShared) return { found: [{ endpoint, ...found }], problems: [] };
    all.push({ endpoint, ...found });
  }
  if (all.length > 0) return { found: all, problems };
  const [problem] = problems;
  if (problem !== undefined) {
    throw new InspectError("NOTHING_ANSWERS", `no pod could be asked; ${problem}`, seeStatus);
  }
  const text = `no sidecar has a SessionTier "${tier}"`;
  throw new InspectError("UNKNOWN_TIER", text, "spillway status lists the existing ones.");
}

/** Returns undefined if the sidecar does not have the tier, and the reason if the query failed. */
async function sessionsAt(
  endpoint: SidecarEndpoint,
  tier: string,
  tag: string,
): Promise<Omit<FoundSessions, "endpoint"> | string | undefined> {
  const sessions: z.output<typeof session>[] = [];
  let cursor: string | undefined;
  for (;;) {
    const query = new URLSearchParams({ tag, limit: String(pageSize) });
    if (cursor !== undefined) query.set("cursor", cursor);
    const path = `/v1/tiers/${encodeURIComponent(tier)}/sessions?${String(query)}`;
    const response = await endpoint.request({ method: "GET", path, timeoutMs });
    if (!response.ok) return response.reason;
    const found = page.safeParse(response.body);
    if (!found.success) {
      const refusal = parseProblem(response.body);
      if (refusal?.code === "UNKNOWN_TIER") return undefined;
      throwIfBadInput(response.body, "the tag");
      return describeFailure(response);
    }
    sessions.push(...found.data.sessions);
    cursor = found.data.next;
    if (cursor === undefined) return { sessions, isShared: found.data.scope === "every pod" };
  }
}

function toSessionsResult(body: SessionsResult["body"], nowMs: number): SessionsResult {
  const { sessions, problems } = body;
  const between = (first: number, last: number): string => formatSeconds(Math.max(0, last - first));
  const lines = sessions.map(({ createdAt, lastUsedAt, expiresAt, handle, place }) => {
    const times = [
      `created ${between(Date.parse(createdAt), nowMs)} ago`,
      `used ${between(Date.parse(lastUsedAt), nowMs)} ago`,
      `ends in ${between(nowMs, Date.parse(expiresAt))}`,
    ].join(", ");
    return `${handle}  ${times}${place === undefined ? "" : `, at ${place}`}`;
  });
  const text = [...(lines.length === 0 ? ["no sessions"] : lines), ...problems, ""].join("\n");
  return { body, text, good: problems.length === 0 };
}
