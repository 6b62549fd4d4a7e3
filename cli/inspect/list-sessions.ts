/** When the sessions of a tag were used, such as those of one user: of all pods of a tier. */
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

/** Which sessions are meant. */
export interface SessionsRequest {
  readonly tier: string;
  readonly tag: string;
  /** Since 1970. */
  readonly nowMs: number;
}

/** What sidecars answered. */
export interface SessionsAnswer {
  /** As `spillway sessions --json` prints it. */
  readonly body: {
    /** `place`: the program or pod that has it, where pods do not share their sessions. */
    readonly sessions: readonly (z.output<typeof session> & { readonly place?: string })[];
    /** Pods that could not be asked, a sentence for each. */
    readonly problems: readonly string[];
  };
  /** As a person reads it, lines with a newline at the end. */
  readonly text: string;
  /** False when a pod could not be asked. */
  readonly good: boolean;
}

const timeoutMs = 10_000;
const pageSessions = 1_000;

/** Lists the sessions of a tag. @throws {InspectError} as `findSessions`. */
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

/** What one pod knows of a tag. */
interface FoundSessions {
  readonly place: Place;
  readonly sessions: readonly z.output<typeof session>[];
  /** They are those of all pods. */
  readonly isShared: boolean;
}

/**
 * Asks one pod where all share their sessions, else each.
 * @returns what each pod knows that was asked, and a sentence for each that does not answer.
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

/** @returns undefined: it has no such tier; a text: why it cannot tell. */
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
