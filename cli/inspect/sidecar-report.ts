/** Fetches one sidecar's report of its demands, capabilities, tiers and peers. */
import { z } from "zod";
import {
  CapabilityReportSchema,
  DemandReportSchema,
} from "../../proto/gen/spillway/queues/v1/report_pb.ts";
import { CodedError } from "../../runtime/pure/coded-error.ts";
import type { CapabilityReport } from "../../sidecar/reports/capability-report.ts";
import { type DemandReport, demandReportOfPlain } from "../../sidecar/reports/demand-report.ts";
import { readJson } from "./read-json.ts";
import type { OpsResult, SidecarEndpoint } from "./sidecar-endpoint.ts";
import { parseProblem } from "./sidecar-problem.ts";

const count = z.number();

const tier = z.object({
  name: z.string(),
  /** Set only for shared sessions, where the table is a cache. */
  sharedTable: z.string().optional(),
  entries: count,
  capacity: count,
  hits: z.object({ front: count }),
  misses: count,
  oversizedReads: count.optional(),
  evictions: count,
  recentEvictions: count,
  recentRefusals: z.array(z.object({ command: z.string(), count, detail: z.string() })).optional(),
  notServing: z.string().optional(),
});

const peer = z.object({
  id: z.string(),
  connected: z.boolean(),
  notConnected: z.string().optional(),
});

const sqsResponse = z.object({ problems: z.array(z.string()) });

/** A page has its entries under the name of its list. */
const page = z.looseObject({ next: z.string().optional() });

/** The progress of a job. */
export type ReportedProgress = NonNullable<DemandReport["progress"]>;
export type ReportedTier = z.output<typeof tier>;
export type ReportedPeer = z.output<typeof peer>;

/** A request that got no response. */
export type NoResponse = Extract<OpsResult, { ok: false }>;

/** The report of a sidecar that responded. */
export interface GoodReport {
  readonly ok: true;
  readonly demands: readonly DemandReport[];
  readonly capabilities: readonly CapabilityReport[];
  readonly tiers: readonly ReportedTier[];
  readonly peers: readonly ReportedPeer[];
  /** Sentences about its SQS listener. @default none */
  readonly sqsProblems?: readonly string[] | undefined;
}

/** A sidecar's report, or why there is none. */
export type SidecarReport = GoodReport | NoResponse;

const timeoutMs = 5_000;

/** The limit for all pages of a list, so that one slow sidecar does not delay the whole status. */
const listTimeoutMs = 10_000;

/** A page has 50 entries by default. */
const maxPages = 100;

/** Rejects only if `SidecarEndpoint.request` does. */
export async function fetchReport(
  endpoint: Pick<SidecarEndpoint, "request">,
): Promise<SidecarReport> {
  // One after the other, so that one connection is enough.
  const demands = await fetchDemands(endpoint);
  if (!demands.ok) return demands;
  const capabilities = await fetchList(endpoint, "capabilities", (json) =>
    readJson(CapabilityReportSchema, json),
  );
  if (!capabilities.ok) return capabilities;
  const tiers = await fetchList(endpoint, "tiers", (json) => tier.safeParse(json).data);
  if (!tiers.ok) return tiers;
  const peers = await fetchList(endpoint, "peers", (json) => peer.safeParse(json).data);
  if (!peers.ok) return peers;
  const sqs = await endpoint.request({ method: "GET", path: "/v1/sqs", timeoutMs });
  const sqsProblems = sqsResponse.safeParse(sqs.ok && sqs.body).data?.problems;
  if (sqsProblems === undefined) return unreadable("/v1/sqs", sqs);
  return {
    ok: true,
    demands: demands.entries,
    capabilities: capabilities.entries,
    tiers: tiers.entries,
    peers: peers.entries,
    sqsProblems,
  };
}

/**
 * Like `fetchReport`, with the names of the busiest tenants if the user may get a token. In a
 * cluster that starts a process in the pod, so it is done only where names are missing.
 */
export async function fetchReportWithTenants(
  endpoint: Pick<SidecarEndpoint, "request">,
): Promise<SidecarReport> {
  const report = await fetchReport(endpoint);
  if (!report.ok || !report.demands.some(lacksTenantNames)) return report;
  const named = await fetchDemands({
    request: (call) => endpoint.request({ ...call, needsToken: true }),
  }).catch((error: unknown) => {
    if (!(error instanceof CodedError)) throw error;
  });
  if (named?.ok !== true) return report;
  const byName = new Map(named.entries.map((it) => [it.name, it]));
  // The tenants' shares are of the Demand's counts, so both are taken from the same moment.
  const demands = report.demands.map((demand) => {
    const { counts, busiestTenants } = byName.get(demand.name) ?? demand;
    return lacksTenantNames(demand) ? { ...demand, counts, busiestTenants } : demand;
  });
  return { ...report, demands };
}

function lacksTenantNames({ busiestTenants = [] }: DemandReport): boolean {
  return busiestTenants.some(({ name }) => name === undefined);
}

/** The Demands that a sidecar has. Rejects only if `SidecarEndpoint.request` does. */
export function fetchDemands(
  endpoint: Pick<SidecarEndpoint, "request">,
): Promise<Entries<DemandReport>> {
  return fetchList(endpoint, "demands", (json) => {
    const report = readJson(DemandReportSchema, json);
    return report && demandReportOfPlain(report);
  });
}

/** All entries of a paged list, or why they could not be fetched. */
type Entries<T> = { readonly ok: true; readonly entries: readonly T[] } | NoResponse;

/** @param read Returns undefined for a value that is not an entry. */
async function fetchList<T>(
  endpoint: Pick<SidecarEndpoint, "request">,
  name: string,
  read: (json: unknown) => T | undefined,
): Promise<Entries<T>> {
  const path = `/v1/${name}`;
  const entries: T[] = [];
  let query = "";
  const deadlineMs = performance.now() + listTimeoutMs;
  for (let pageCount = 0; pageCount < maxPages; pageCount++) {
    const response = await endpoint.request({ method: "GET", path: `${path}${query}`, timeoutMs });
    const { next, [name]: list } = page.safeParse(response.ok && response.body).data ?? {};
    if (!Array.isArray(list)) return unreadable(path, response);
    for (const json of list) {
      const entry = read(json);
      if (entry === undefined) return unreadable(path, response);
      entries.push(entry);
    }
    if (next === undefined) break;
    if (performance.now() > deadlineMs) {
      return { ok: false, reason: `GET ${path} took more than ${listTimeoutMs / 1_000} s` };
    }
    query = `?cursor=${encodeURIComponent(next)}`;
  }
  return { ok: true, entries };
}

function unreadable(path: string, response: OpsResult): NoResponse {
  if (!response.ok) return response;
  const problem = parseProblem(response.body);
  const detail = problem === undefined ? "" : ` ${problem.code}: ${problem.detail}`;
  return { ok: false, reason: `GET ${path} answered ${response.status}${detail}` };
}
