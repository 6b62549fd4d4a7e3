/** What one sidecar says of itself: its demands, capabilities, tiers and peers. */
import { z } from "zod";
import type { Answer, Place } from "./place.ts";

const count = z.number().default(0);

/** Counts by state; states that are not told are empty. */
const counts = z.object({
  ready: count,
  leased: count,
  delayed: count,
  done: count,
  dead: count,
  cancelled: count,
  expired: count,
});

const provider = z.object({
  id: z.string(),
  rttMs: z.number().optional(),
  leased: count,
  credit: count,
});

/** Full names of the messages: what a demand and a capability must share. */
const route = { request: z.string(), response: z.string() };

const progress = z.object({
  ticket: z.string(),
  runningSeconds: z.number(),
  text: z.string(),
  ageSeconds: z.number(),
});

const demand = z.object({
  name: z.string(),
  ...route,
  counts,
  oldestReadySeconds: count,
  desiredProviders: z.number(),
  maxProviders: z.number(),
  providers: z.array(provider).default([]),
  progress: progress.optional(),
  lacksRoom: z.string().optional(),
  lastDead: z.object({ ticket: z.string(), code: z.string(), ageSeconds: z.number() }).optional(),
  deadDropped: z.string().optional(),
  droppedInSeconds: z.number().optional(),
  copy: z.object({ nodeId: z.string(), items: count }).optional(),
  isEnding: z.boolean().default(false),
  usesKeys: z.boolean().optional(),
  paused: z.boolean().default(false),
});

const link = z.object({
  demand: z.string(),
  node: z.string().default(""),
  state: z.string().default(""),
  reason: z.string().optional(),
});

const capability = z.object({
  name: z.string(),
  ...route,
  running: count,
  slots: count,
  demands: z.array(link).default([]),
  notDelivering: z.string().optional(),
  lostLeases: z.string().optional(),
  refusedResults: z.string().optional(),
});

const tier = z.object({
  name: z.string(),
  /** Only where programs share the sessions: the table has copies. */
  sharedTable: z.string().optional(),
  entries: count,
  capacity: count,
  hits: z.object({ front: count }),
  misses: count,
  evictions: count,
  recentEvictions: count,
  notServing: z.string().optional(),
});

const peer = z.object({
  id: z.string(),
  connected: z.boolean().default(false),
  notConnected: z.string().optional(),
});

const next = z.string().optional();
const pages = {
  demands: z.object({ demands: z.array(demand), next }),
  capabilities: z.object({ capabilities: z.array(capability), next }),
  tiers: z.object({ tiers: z.array(tier), next }),
  peers: z.object({ peers: z.array(peer), next }),
};

/** How far an item of a demand is. */
export type ReportedProgress = z.output<typeof progress>;
/** A demand of one sidecar. */
export type ReportedDemand = z.output<typeof demand>;
/** A capability of one sidecar. */
export type ReportedCapability = z.output<typeof capability>;
/** The front of a session tier. */
export type ReportedTier = z.output<typeof tier>;
/** A peer of one sidecar. */
export type ReportedPeer = z.output<typeof peer>;

/** What there is in the place of an answer. */
export type Silence = Extract<Answer, { ok: false }>;

/** A report of a sidecar that answered. */
export interface GoodReport {
  readonly ok: true;
  readonly demands: readonly ReportedDemand[];
  readonly capabilities: readonly ReportedCapability[];
  readonly tiers: readonly ReportedTier[];
  readonly peers: readonly ReportedPeer[];
}

/** A sidecar's report, or why there is none. */
export type SidecarReport = GoodReport | Silence;

const timeoutMs = 5_000;

/** One that takes longer for a whole list is not waited for: others want to be told. */
const listTimeoutMs = 10_000;

/** Pages that are asked for at most, 50 entries each by default. */
const maxPages = 100;

/** Asks one sidecar for everything. Rejects as `Place.ask` does. */
export async function askSidecar(place: Pick<Place, "ask">): Promise<SidecarReport> {
  const [demands, capabilities, tiers, peers] = await Promise.all([
    demandsOf(place),
    readPages(place, "/v1/capabilities", pages.capabilities, (page) => page.capabilities),
    tiersOf(place),
    readPages(place, "/v1/peers", pages.peers, (page) => page.peers),
  ]);
  if (!demands.ok) return demands;
  if (!capabilities.ok) return capabilities;
  if (!tiers.ok) return tiers;
  if (!peers.ok) return peers;
  return {
    ok: true,
    demands: demands.entries,
    capabilities: capabilities.entries,
    tiers: tiers.entries,
    peers: peers.entries,
  };
}

/** Asks one sidecar for the demands whose queues it holds. Rejects as `Place.ask` does. */
export function demandsOf(place: Pick<Place, "ask">): Promise<Entries<ReportedDemand>> {
  return readPages(place, "/v1/demands", pages.demands, (page) => page.demands);
}

/** A sidecar of before session tiers has none: it does not know the route. */
function tiersOf(place: Pick<Place, "ask">): Promise<Entries<ReportedTier>> {
  const ask: Place["ask"] = async (call) => {
    const answer = await place.ask(call);
    return answer.ok && answer.status === 404 ? { ...answer, body: { tiers: [] } } : answer;
  };
  return readPages({ ask }, "/v1/tiers", pages.tiers, (page) => page.tiers);
}

/** All entries of a paged list, or why there are none. */
type Entries<T> = { readonly ok: true; readonly entries: readonly T[] } | Silence;

async function readPages<P extends { next?: string | undefined }, T>(
  place: Pick<Place, "ask">,
  path: string,
  schema: z.ZodType<P>,
  entriesOf: (page: P) => readonly T[],
): Promise<Entries<T>> {
  const entries: T[] = [];
  let query = "";
  const untilMs = performance.now() + listTimeoutMs;
  for (let asked = 0; asked < maxPages; asked++) {
    const answer = await place.ask({ method: "GET", path: `${path}${query}`, timeoutMs });
    if (!answer.ok) return answer;
    const page = schema.safeParse(answer.body);
    if (!page.success) {
      const reason = `GET ${path} answered ${answer.status}${detailOf(answer.body)}`;
      return { ok: false, reason };
    }
    for (const entry of entriesOf(page.data)) entries.push(entry);
    if (page.data.next === undefined) break;
    if (performance.now() > untilMs) {
      return { ok: false, reason: `GET ${path} took more than ${listTimeoutMs / 1_000} s` };
    }
    query = `?cursor=${encodeURIComponent(page.data.next)}`;
  }
  return { ok: true, entries };
}

function detailOf(body: unknown): string {
  const problem = z.object({ code: z.string(), detail: z.string() }).safeParse(body);
  return problem.success ? ` ${problem.data.code}: ${problem.data.detail}` : "";
}
