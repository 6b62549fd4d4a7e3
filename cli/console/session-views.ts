/** Builds the Sessions page. It exposes only handles, times and counts. */
import { z } from "zod";
import {
  endSessions,
  fetchIndexes,
  listSessions,
  searchSessions,
  sentence,
  sumTier,
} from "../inspect/index.ts";
import type { ChangeResult, Coverage, SessionList, TierList, TierRow } from "./api.ts";
import { type ObservedRelief, observeRelief, sumReliefs } from "./relief-rows.ts";
import type { ConsoleSource, SourceEndpoints, SourceStatus } from "./source.ts";

const maxRows = 100;

const tier = z.string().min(1);
export const sessionFilter = z.union(
  [
    z.object({ tier, index: z.string().min(1), query: z.string() }),
    z.object({ tier, tag: z.string().min(1) }),
  ],
  "Give a tier, and either a tag, or an index and a query",
);
type SessionFilter = z.output<typeof sessionFilter>;

export async function readTiers(source: ConsoleSource): Promise<TierList> {
  const [status, reachable] = await Promise.all([source.status(), source.endpoints()]);
  const { endpoints } = reachable;
  const observed = await observeReliefs(status, reachable);
  // A node of `spillway run` may have any role, so only its report shows that it is a relief node.
  const reliefs = observed.filter((it) => source.target.kind !== "node" || it.tiers?.length);
  const tiers = withReliefTiers(status.tiers, reliefs).map(async (it): Promise<TierRow> => {
    const [pod] = podsOfTier(status, it.name);
    const endpoint = endpoints.find(({ name }) => name === pod);
    const known = (count: number): number | null => (pod === undefined ? null : count);
    const stores = ({ tier, tiers = [] }: ObservedRelief): boolean =>
      tier === it.name || tiers.some((report) => report.tier === it.name);
    const isShared = it.shared === true || reliefs.some(stores);
    const stored = sumReliefs(it.name, isShared ? reliefs : []);
    const counted = isShared ? stored.sessions : known(it.entries);
    return {
      ...stored,
      name: it.name,
      isShared,
      sessions: counted ?? status.storedSessions?.get(it.name) ?? null,
      fronts: known(it.fronts),
      entries: known(it.entries),
      capacity: known(it.capacity),
      hits: known(it.hits.front),
      misses: known(it.misses),
      evictions: known(it.evictions),
      indexes: endpoint === undefined ? [] : await fetchIndexes(endpoint, it.name),
    };
  });
  return { readAtMs: status.readAtMs, silent: status.silent, tiers: await Promise.all(tiers) };
}

function observeReliefs({ reliefs }: SourceStatus, { endpoints, silent }: SourceEndpoints) {
  return Promise.all(
    reliefs.map(async (found): Promise<ObservedRelief> => {
      const endpoint = endpoints.find(({ name }) => name === found.pod);
      if (endpoint !== undefined) return observeRelief(found, endpoint);
      return { ...found, reason: silent.find(({ pod }) => pod === found.pod)?.reason };
    }),
  );
}

/** Outside a cluster, a tier without a front that responds is known only to its relief nodes. */
function withReliefTiers(tiers: SourceStatus["tiers"], reliefs: readonly ObservedRelief[]) {
  const names = new Set(reliefs.flatMap((it) => it.tiers?.map(({ tier }) => tier) ?? []));
  for (const { name } of tiers) names.delete(name);
  return [...tiers, ...[...names].map((name) => sumTier(name, []))];
}

function podsOfTier({ sidecars }: SourceStatus, tierName: string): string[] {
  return sidecars.flatMap(({ name, report }) =>
    report.ok && report.tiers.some((it) => it.name === tierName) ? [name] : [],
  );
}

/** Any pod reaches all shared sessions, so the silent ones matter only for other tiers. */
async function podsToAsk(source: ConsoleSource, tierName: string): Promise<SourceEndpoints> {
  const [{ tiers }, all] = await Promise.all([source.status(), source.endpoints()]);
  const isShared = tiers.some(({ name, shared }) => name === tierName && shared === true);
  return isShared ? { ...all, silent: [] } : all;
}

export async function readSessions(
  source: ConsoleSource,
  filter: SessionFilter,
): Promise<SessionList> {
  const { endpoints, silent } = await podsToAsk(source, filter.tier);
  const readAtMs = Date.now();
  if ("index" in filter) {
    const { total, handles } = await searchSessions(endpoints, filter);
    const noTimes = { createdAtMs: null, lastUsedAtMs: null, expiresAtMs: null };
    const sessions = handles.slice(0, maxRows).map((handle) => ({ handle, ...noTimes }));
    return { readAtMs, silent: [], total, sessions };
  }
  const { body } = await listSessions(endpoints, { ...filter, nowMs: readAtMs });
  return {
    readAtMs,
    silent: [...silent, ...body.problems.map(toSilentPod)],
    total: body.sessions.length,
    sessions: body.sessions.slice(0, maxRows).map((it) => ({
      handle: it.handle,
      createdAtMs: Date.parse(it.createdAt),
      lastUsedAtMs: Date.parse(it.lastUsedAt),
      expiresAtMs: Date.parse(it.expiresAt),
      pod: it.place,
    })),
  };
}

/** @param problem `POD: REASON`. */
function toSilentPod(problem: string): Coverage["silent"][number] {
  const [pod = ""] = problem.split(": ", 1);
  return { pod, reason: problem.slice(pod.length + 2) };
}

/** @param which A handle, or `all`. */
export async function revokeSessions(
  source: ConsoleSource,
  filter: SessionFilter,
  which: string,
): Promise<ChangeResult> {
  const { endpoints, silent } = await podsToAsk(source, filter.tier);
  const { handles, problems } =
    "index" in filter
      ? await searchSessions(endpoints, { ...filter, end: which })
      : await endSessions(endpoints, { ...filter, which }).then(({ body }) => ({
          handles: body.ended,
          problems: body.problems,
        }));
  const unreached = [...silent.map(({ pod, reason }) => `${pod}: ${reason}`), ...problems];
  return {
    changed: handles.length,
    problems: unreached.map((text) => `Sessions may still be valid. ${sentence(text)}`),
  };
}
