/** Lists the sessions with a tag, such as those of one user, across all pods of a tier. */
import { z } from "zod";
import { formatSeconds } from "../../runtime/pure/duration-format.ts";
import { askStatus, InspectError } from "./inspect-error.ts";
import type { Place } from "./place.ts";
import { problemOf, reasonOf, refuseBadInput } from "./sidecar-problem.ts";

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

export interface SessionsAnswer {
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
const pageSessions = 1_000;

/** @throws {InspectError} The errors of `findSessions`. */
export async function listSessions(
  places: readonly Place[],
  request: SessionsRequest,
): Promise<SessionsAnswer> {
  const { found, problems } = await findSessions(places, request);
  const sessions = found.flatMap(({ place, isShared, ...its }) =>
    isShared ? its.sessions : its.sessions.map((it) => ({ ...it, place: place.name })),
  );
  return answerOf({ sessions, problems }, request.nowMs);
}

/** One pod's sessions with a tag. */
interface FoundSessions {
  readonly place: Place;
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
  places: readonly Place[],
  { tier, tag }: Pick<SessionsRequest, "tier" | "tag">,
): Promise<{ readonly found: readonly FoundSessions[]; readonly problems: readonly string[] }> {
  const all: FoundSessions[] = [];
  const problems: string[] = [];
  for (const place of places) {
    const found = await sessionsAt(place, tier, tag);
    if (found === undefined) continue;
    if (typeof found === "string") {
      problems.push(`${place.name}: ${found}`);
      continue;
    }
    if (found.isShared) return { found: [{ place, ...found }], problems: [] };
    all.push({ place, ...found });
  }
  if (all.length > 0) return { found: all, problems };
  const [problem] = problems;
  if (problem !== undefined) {
    throw new InspectError("NOTHING_ANSWERS", `no pod could be asked; ${problem}`, askStatus);
  }
  const text = `no sidecar has a SessionTier "${tier}"`;
  throw new InspectError("UNKNOWN_TIER", text, "spillway status lists the existing ones.");
}

/** Returns undefined if the sidecar does not have the tier, and the reason if the query failed. */
async function sessionsAt(
  place: Place,
  tier: string,
  tag: string,
): Promise<Omit<FoundSessions, "place"> | string | undefined> {
  const sessions: z.output<typeof session>[] = [];
  let cursor: string | undefined;
  for (;;) {
    const query = new URLSearchParams({ tag, limit: String(pageSessions) });
    if (cursor !== undefined) query.set("cursor", cursor);
    const path = `/v1/tiers/${encodeURIComponent(tier)}/sessions?${String(query)}`;
    const answer = await place.ask({ method: "GET", path, timeoutMs });
    if (!answer.ok) return answer.reason;
    const found = page.safeParse(answer.body);
    if (!found.success) {
      const told = problemOf(answer.body);
      if (told?.code === "UNKNOWN_TIER") return undefined;
      refuseBadInput(answer.body, "the tag");
      return reasonOf(answer);
    }
    sessions.push(...found.data.sessions);
    cursor = found.data.next;
    if (cursor === undefined) return { sessions, isShared: found.data.scope === "every pod" };
  }
}

function answerOf(body: SessionsAnswer["body"], nowMs: number): SessionsAnswer {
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
