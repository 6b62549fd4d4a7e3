/**
 * The console's data source: a folder, a node or a namespace, for as long as the console runs.
 *
 * Nothing is read unless a request asks for it, and all requests share what was read. A request
 * waits only briefly for the sidecars. One that takes longer is represented by its previous report,
 * or else by the status of the resources, and its response serves the next request.
 */
import { setTimeout as delay } from "node:timers/promises";
import { isCounted } from "../../sidecar/reports/demand-report.ts";
import { ClusterError, maxQueriedPods } from "../cluster/index.ts";
import type { HostEnvironment } from "../host-environment.ts";
import {
  type CapabilityStatus,
  type DemandSummary,
  fetchReport,
  type ObservedSidecar,
  type Problem,
  queueOf,
  type SidecarEndpoint,
  type SidecarReport,
  type TierStatus,
  workStatus,
} from "../inspect/index.ts";
import type { Target } from "../target.ts";
import type { Coverage } from "./api.ts";
import {
  type FoundSidecar,
  noResponseYet,
  openSurveyor,
  type Survey,
  type Surveyor,
} from "./survey.ts";

/**
 * Its methods may be called as often as requests come. They throw a ClusterError or a LocalError
 * while the target cannot be read, and work again when it can.
 */
export interface ConsoleSource extends Pick<Surveyor, "target" | "kubeconfig"> {
  /** @param demand Its pods are asked first and more often, and `silent` has only them. */
  status(demand?: string): Promise<SourceStatus>;
  /**
   * The sidecars that are worth a request, at most 100, and the others as `silent`.
   * @param demand Only those that should have it. None if there is no such Demand.
   */
  endpoints(demand?: string): Promise<SourceEndpoints>;
  close(): Promise<void>;
}

export interface SourceEndpoints extends Pick<Coverage, "silent"> {
  readonly endpoints: readonly SidecarEndpoint[];
}

export interface SourceStatus extends Coverage, Pick<Survey, "reliefs" | "storedSessions"> {
  /** The problems of `spillway status`. `NOT_LIVE` names the missing right to query pods. */
  readonly problems: readonly Problem[];
  /** Which queues interim pods hold, and what those cost. Absent if there are none. */
  readonly interimPods?: string | undefined;
  readonly demands: readonly SourceDemand[];
  readonly capabilities: readonly CapabilityStatus[];
  readonly tiers: readonly (TierStatus & { readonly live?: boolean })[];
  /** The pods of a folder that have never responded. Any Demand may be at one of them. */
  readonly unheardPods: readonly string[];
  /** Every pod. The report of one that was not asked is a failure that says why. */
  readonly sidecars: readonly ObservedSidecar[];
}

export interface SourceDemand extends DemandSummary {
  /**
   * Where its numbers are from: the report of its primary, or the status of its resource.
   * If `unknown`, they must not be shown.
   */
  readonly numbers: "live" | "stored" | "unknown";
  /** The names of the pods that should have it, the silent ones too. */
  readonly pods: readonly string[];
  /** Its manifest has gone, but its sidecars still report it. */
  readonly isRemoved?: boolean;
  /** Its manifest pauses it. */
  readonly isPaused: boolean;
  /** The full names of its messages. Empty if unknown. */
  readonly request: string;
  readonly response: string;
}

/** A folder has no stored numbers to show instead, so its first reports are worth a longer wait. */
const pace = {
  cluster: { surveyMs: 5_000, firstWaitMs: 300 },
  local: { surveyMs: 1_000, firstWaitMs: 2_000 },
} as const;

/** Slightly below the intervals of the page, so that each of its polls gets new numbers. */
const reportMs = { all: 4_500, ofDemand: 1_500 } as const;
const waitMs = 300;

/** An older report is not shown. It covers one poll and the timeout of the next report. */
const maxReportAgeMs = 12_000;

const beyondLimit = `it was not asked, because only ${maxQueriedPods} pods are`;

/** A sidecar, across surveys. */
interface Tracked extends FoundSidecar {
  unreachableReason?: string;
  asked?: { readonly atMs: number; readonly waited: Promise<unknown>; isPending: boolean };
  latest?: { readonly atMs: number; readonly report: SidecarReport };
  /** It says which queues a silent sidecar of a folder has. */
  lastGood?: SidecarReport & { ok: true };
}

/** A sidecar in one request. It has neither a report nor a reason if no pod may be asked. */
interface Seen {
  readonly tracked: Tracked;
  readonly report?: SidecarReport;
  /** Why it has given no numbers. */
  readonly reason?: string;
}

/**
 * It reads nothing yet.
 * @param nowMs The wall clock, which also advances while a laptop sleeps.
 * @throws {ClusterError} `NO_KUBECONFIG`, `KUBECONFIG_INVALID`.
 */
export async function openSource(
  target: Target,
  host: HostEnvironment,
  nowMs: () => number = Date.now,
): Promise<ConsoleSource> {
  return new CachingSource(await openSurveyor(target, host), nowMs);
}

class CachingSource implements ConsoleSource {
  readonly target: ConsoleSource["target"];
  readonly kubeconfig: ConsoleSource["kubeconfig"];
  readonly #surveyor: Surveyor;
  readonly #nowMs: () => number;
  readonly #pace: (typeof pace)[keyof typeof pace];
  #survey:
    | { readonly atMs: number; readonly found: Promise<Survey>; isPending: boolean }
    | undefined;
  #tracked = new Map<string, Tracked>();
  /** Why no pod can be asked. While it is set, only one pod is tried. */
  #refusal: Error | undefined;

  constructor(surveyor: Surveyor, nowMs: () => number) {
    this.target = surveyor.target;
    this.kubeconfig = surveyor.kubeconfig;
    this.#surveyor = surveyor;
    this.#nowMs = nowMs;
    this.#pace = this.target.kind === "cluster" ? pace.cluster : pace.local;
  }

  async status(demand?: string): Promise<SourceStatus> {
    const { survey, surveyAtMs, all, own, refusal } = await this.#look(demand);
    const reports = new Map(all.flatMap((it) => (it.report ? [[nameOf(it), it.report]] : [])));
    const status = await survey.status(reports, refusal);
    const isLimited = all.some(({ reason }) => reason === beyondLimit);
    const problems = status.problemCodes
      .map((code, index) => ({ code, text: status.problems[index] ?? "" }))
      // Otherwise all were asked, and `silent` names those whose response is on its way.
      .filter(({ code }) => code !== "NOT_ALL_ASKED" || isLimited);
    const readTimes = own.flatMap((it) => (it.report?.ok ? (it.tracked.latest?.atMs ?? []) : []));
    return {
      readAtMs: readTimes.length === 0 ? surveyAtMs : Math.min(...readTimes),
      silent: silentOf(own),
      problems,
      interimPods: status.interimPods,
      demands: sourceDemands(status.demands, survey, all),
      unheardPods: survey.demands ? [] : all.filter((it) => !it.tracked.lastGood).map(nameOf),
      capabilities: status.capabilities,
      tiers: status.tiers,
      reliefs: survey.reliefs,
      storedSessions: survey.storedSessions,
      sidecars: all.map(({ tracked: { endpoint }, report, reason }) => ({
        name: endpoint.name,
        nodeId: endpoint.nodeId,
        report: report ?? { ok: false, reason: reason ?? refusal?.text ?? "" },
      })),
    };
  }

  async endpoints(demand?: string): Promise<SourceEndpoints> {
    const { own, refusal } = await this.#look(demand);
    const isWorthAsking = ({ report, reason }: Seen): boolean =>
      reason === undefined || (report === undefined && reason === noResponseYet.reason);
    const endpoints = own.filter(isWorthAsking).map(({ tracked: { endpoint } }) =>
      // Each refused port forward would be a line in the audit log.
      refusal === undefined ? endpoint : { ...endpoint, request: () => Promise.reject(refusal) },
    );
    return { endpoints, silent: silentOf(own.filter((it) => !isWorthAsking(it))) };
  }

  async close(): Promise<void> {
    for (const { endpoint } of this.#tracked.values()) endpoint.close();
    await this.#surveyor.close();
  }

  /** Refreshes what is too old. `own` are the sidecars of the Demand, or all without one. */
  async #look(demand: string | undefined) {
    const { atMs: surveyAtMs, found } = this.#currentSurvey();
    const survey = await found;
    const tracked = [...this.#tracked.values()];
    const isOwn = (it: Tracked): boolean => demand === undefined || hasQueue(it, demand, survey);
    const chosen = [...tracked.filter(isOwn), ...tracked.filter((it) => !isOwn(it))]
      .filter(({ unreachableReason }) => unreachableReason === undefined)
      .slice(0, maxQueriedPods);
    const refresh = (it: Tracked): Promise<unknown> =>
      this.#refresh(it, demand !== undefined && isOwn(it) ? reportMs.ofDemand : reportMs.all);
    if (this.#refusal !== undefined) await Promise.all(chosen.slice(0, 1).map(refresh));
    if (this.#refusal === undefined) await Promise.all(chosen.map(refresh));
    const refusal = chosen.length === 0 ? undefined : missingRight(this.#refusal);
    const all = tracked.map((it): Seen => {
      if (!chosen.includes(it)) return { tracked: it, reason: it.unreachableReason ?? beyondLimit };
      if (refusal !== undefined) return { tracked: it };
      const report = this.#recentReport(it);
      const shown = report ?? noResponseYet;
      return { tracked: it, report, reason: shown.ok ? undefined : shown.reason };
    });
    return { survey, surveyAtMs, all, own: all.filter((it) => isOwn(it.tracked)), refusal };
  }

  /** A failure is kept as long as a result, so that requests do not add to an outage. */
  #currentSurvey() {
    const last = this.#survey;
    if (last !== undefined && (last.isPending || this.#isYounger(last, this.#pace.surveyMs))) {
      return last;
    }
    const found = this.#surveyor
      .survey()
      .then((survey) => this.#track(survey))
      .finally(() => (next.isPending = false));
    const next = { atMs: this.#nowMs(), found, isPending: true };
    this.#survey = next;
    return next;
  }

  /** Keeps the connections and tokens of known sidecars, and closes those of the others. */
  #track(survey: Survey): Survey {
    const before = this.#tracked;
    this.#tracked = new Map();
    for (const found of survey.sidecars) {
      const { name } = found.endpoint;
      const known = before.get(name);
      if (known?.address === found.address) {
        before.delete(name);
        known.unreachableReason = found.unreachableReason;
        this.#tracked.set(name, known);
        found.endpoint.close();
      } else this.#tracked.set(name, { ...found, lastGood: known?.lastGood });
    }
    for (const { endpoint } of before.values()) endpoint.close();
    return survey;
  }

  /** Resolves when the report is there, or has been waited for long enough by anybody. */
  #refresh(tracked: Tracked, maxAgeMs: number): Promise<unknown> {
    const last = tracked.asked;
    if (last !== undefined && (last.isPending || this.#isYounger(last, maxAgeMs)))
      return last.waited;
    const asking = fetchReport(tracked.endpoint)
      .then(
        (report) => {
          this.#refusal = undefined;
          tracked.latest = { atMs: this.#nowMs(), report };
          if (report.ok) tracked.lastGood = report;
        },
        (error: unknown) => {
          this.#refusal = error instanceof Error ? error : new Error(String(error));
        },
      )
      .finally(() => (next.isPending = false));
    const limitMs = this.#recentReport(tracked) === undefined ? this.#pace.firstWaitMs : waitMs;
    const waited = Promise.race([asking, delay(limitMs, undefined, { ref: false })]);
    const next = { atMs: this.#nowMs(), waited, isPending: true };
    tracked.asked = next;
    return waited;
  }

  #recentReport({ latest }: Tracked): SidecarReport | undefined {
    return latest !== undefined && this.#isYounger(latest, maxReportAgeMs)
      ? latest.report
      : undefined;
  }

  /** The clock may have been set back. */
  #isYounger({ atMs }: { readonly atMs: number }, ageMs: number): boolean {
    return Math.abs(this.#nowMs() - atMs) < ageMs;
  }
}

/** Without the right to forward ports, the resources are still shown. Other errors are thrown. */
function missingRight(error: Error | undefined): ClusterError | undefined {
  if (error === undefined) return undefined;
  if (error instanceof ClusterError && error.code === "FORBIDDEN") return error;
  throw error;
}

function nameOf({ tracked }: Seen): string {
  return tracked.endpoint.name;
}

function silentOf(seen: readonly Seen[]): Coverage["silent"] {
  return seen.flatMap((it) =>
    it.reason === undefined ? [] : { pod: nameOf(it), reason: it.reason },
  );
}

/** A sidecar of a folder that has never responded may have any queue. */
function hasQueue({ endpoint, lastGood }: Tracked, demand: string, survey: Survey): boolean {
  if (survey.demands !== undefined) {
    return survey.demands.get(demand)?.pods.includes(endpoint.name) === true;
  }
  return lastGood?.demands.some(({ name }) => name === demand) ?? true;
}

function sourceDemands(
  summed: readonly DemandSummary[],
  survey: Survey,
  all: readonly Seen[],
): SourceDemand[] {
  const reported = all.flatMap(({ report }) => (report?.ok === true ? report.demands : []));
  const byName = Map.groupBy(reported, ({ name }) => name);
  const primaries = [...byName.values()].flatMap((own) => queueOf(own) ?? []);
  const live = new Set(primaries.filter(isCounted).map(({ name }) => name));
  if (survey.demands !== undefined) {
    // The operator's numbers for a pod that does not respond are old, or leave its jobs out.
    const failed = new Set(all.filter(({ report }) => report?.ok === false).map(nameOf));
    return summed.flatMap((demand) => {
      const declared = survey.demands?.get(demand.name);
      if (declared === undefined) return [];
      const { hasCounts, ...facts } = declared;
      const isStored = hasCounts && !facts.pods.some((pod) => failed.has(pod));
      const numbers = live.has(demand.name) ? "live" : isStored ? "stored" : "unknown";
      return { ...demand, ...facts, numbers };
    });
  }
  // A folder's Demands are known only from its sidecars, and must not vanish when these are silent.
  const remembered = all.flatMap(({ tracked: { endpoint, lastGood } }) =>
    lastGood === undefined ? [] : { ...endpoint, report: lastGood },
  );
  const queues = remembered.flatMap(({ report }) => report.demands);
  return workStatus(remembered, "").demands.map((last) => {
    const { name } = last;
    const {
      droppedInSeconds,
      pauses = [],
      request = "",
      response = "",
    } = [...reported, ...queues].find((it) => it.name === name) ?? {};
    return {
      ...(summed.find((it) => it.name === name) ?? last),
      numbers: live.has(name) ? "live" : "unknown",
      pods: all.filter(({ tracked }) => hasQueue(tracked, name, survey)).map(nameOf),
      isRemoved: droppedInSeconds !== undefined,
      isPaused: pauses.some(({ by }) => by === "manifest"),
      request,
      response,
    };
  });
}
