/** Builds the rows of Demands, kinds and workers from the sidecars' reports. No I/O. */
import type { QueueActivity } from "../../sidecar/reports/inspection.ts";
import { type DemandReport, isCounted } from "../../sidecar/reports/demand-report.ts";
import { jobStates, type ObservedSidecar, queueOf, withNames } from "../inspect/index.ts";
import type { DemandRow, KindRow, NoKind, PauseRow, WorkerRow } from "./api.ts";
import type { SourceDemand } from "./source.ts";

/** Translates a node id to the name of its pod. That of a pod that has gone stays as it is. */
export function podNamer(
  pods: readonly Pick<ObservedSidecar, "name" | "nodeId">[],
): (nodeId: string) => string {
  const names = new Map(pods.map(({ nodeId, name }) => [nodeId, name]));
  return (nodeId) => names.get(nodeId) ?? nodeId;
}

/** The report of each Demand's primary, if that has responded and knows its numbers. */
export function queuesByDemand(sidecars: readonly ObservedSidecar[]): Map<string, DemandReport> {
  const reports = sidecars.flatMap(({ report }) => (report.ok ? report.demands : []));
  const byDemand = Map.groupBy(reports, ({ name }) => name);
  const queues = [...byDemand.values()].flatMap((own) => queueOf(own) ?? []);
  return new Map(queues.filter(isCounted).map((queue) => [queue.name, queue]));
}

export function demandRow(demand: SourceDemand, queue: DemandReport | undefined): DemandRow {
  const known = demand.numbers === "unknown" ? undefined : demand;
  const { donePerSecond = null, failedPerSecond = null, trend = [] } = queue?.recent ?? {};
  return {
    name: demand.name,
    isPaused: pauseRows(demand, queue).length > 0,
    heldBack: known?.limited?.by.includes("tenant.pause") ? known.limited.jobs : undefined,
    isPausedByWorker: known?.limited?.by.includes("demand.pause") || undefined,
    waiting: known?.counts.ready ?? null,
    delayed: known?.counts.delayed ?? null,
    running: known?.counts.running ?? null,
    dead: known?.counts.dead ?? null,
    oldestWaitSeconds: known?.oldestReadySeconds ?? null,
    donePerSecond,
    failedPerSecond,
    trend,
    workers: known?.connectedWorkers ?? null,
    desiredWorkers: demand.desiredProviders,
    retrying: demand.failing?.retrying,
  };
}

export const noKind: NoKind = "(none)";

/** A queue counts this many kinds by name, and all further ones under the name of the rest. */
const kindLimits = { counted: 100, rest: "other" } as const;

/** The kinds by name, then the rest, and then the jobs without a kind. */
export function kindRows({ counts, kinds = [], unknownKinds = [] }: DemandReport): KindRow[] {
  if (kinds.length === 0 && unknownKinds.length === 0) return [];
  const unknown = new Set(unknownKinds);
  const byName = new Map(kinds.map((it) => [it.name, it.counts]));
  const names = [...new Set([...byName.keys(), ...unknown])].filter((name) => name !== "");
  const rows = names.sort().map((name): KindRow => {
    const isRest = kinds.length >= kindLimits.counted && name === kindLimits.rest;
    return { name, isRest, isUnknown: unknown.has(name), counts: byName.get(name) ?? null };
  });
  const without = { ...counts };
  for (const state of jobStates) {
    const withKind = kinds.reduce((sum, it) => sum + (it.counts?.[state] ?? 0), 0);
    without[state] = Math.max(0, counts[state] - withKind);
  }
  const none = { name: noKind, isRest: false, isUnknown: unknown.has(""), counts: without };
  const hasNone = none.isUnknown || Object.values(without).some((count) => count > 0);
  return [...rows.sort((a, b) => Number(a.isRest) - Number(b.isRest)), ...(hasNone ? [none] : [])];
}

export function pauseRows({ isPaused }: SourceDemand, queue: DemandReport | undefined): PauseRow[] {
  const rows = (["manifest", "call"] as const).flatMap((by) => {
    const since = queue?.pauses?.find((it) => it.by === by)?.since;
    return since === undefined ? [] : { by, sinceAtMs: Date.parse(since) };
  });
  // Without the report of the queue, only the resource says that it is paused.
  return isPaused && rows.length === 0 ? [{ by: "manifest", sinceAtMs: null }] : rows;
}

/** A queue counts the attempts of this many workers at most. */
const maxCountedWorkers = 100;

/**
 * A row for each worker of each Demand, and one for each Capability of a pod that no queue knows
 * of. The most failures come first, but after a rollout the old pods must not hide the new ones.
 * @param activity That of the queues whose primaries have responded.
 */
export function workerRows(
  sidecars: readonly ObservedSidecar[],
  activity: readonly QueueActivity[],
): WorkerRow[] {
  const queues = queuesByDemand(sidecars);
  const counted = new Map(activity.map(({ demand, workers }) => [demand, workers]));
  const pods = new Map(sidecars.map((sidecar) => [sidecar.nodeId, sidecar]));
  const rows = [...new Set([...queues.keys(), ...counted.keys()])].flatMap((demand) => {
    const connected = new Map(queues.get(demand)?.workers.map((it) => [it.id, it]));
    const totals = new Map(counted.get(demand)?.map((it) => [it.id, it]));
    const none = counted.has(demand) && totals.size < maxCountedWorkers ? 0 : null;
    return [...new Set([...connected.keys(), ...totals.keys()])].map((id): WorkerRow => {
      const pod = pods.get(id);
      const {
        capability,
        attempts = none,
        failed = none,
        runMs = 0,
        lastCode,
      } = totals.get(id) ?? {};
      const offer = capabilitiesOf(pod).find(
        (it) => it.name === capability || it.demands.some((link) => link.demand === demand),
      );
      return {
        name: pod?.name ?? id,
        capability: offer?.name ?? capability,
        demand,
        isGone: pod === undefined && !connected.has(id),
        running: connected.get(id)?.running ?? (queues.has(demand) ? 0 : null),
        slots: offer?.slots ?? null,
        attempts,
        failed,
        meanRunMs: attempts ? runMs / attempts : null,
        lastCode,
        idleReason: offer?.notDelivering && withNames(offer.notDelivering, sidecars),
      };
    });
  });
  return [...rows, ...unconnectedRows(sidecars, rows)].sort(
    (left, right) =>
      Number(left.isGone) - Number(right.isGone) ||
      (right.failed ?? 0) - (left.failed ?? 0) ||
      left.name.localeCompare(right.name, "en", { numeric: true }),
  );
}

function capabilitiesOf(sidecar: ObservedSidecar | undefined) {
  return sidecar?.report.ok === true ? sidecar.report.capabilities : [];
}

function unconnectedRows(
  sidecars: readonly ObservedSidecar[],
  rows: readonly WorkerRow[],
): WorkerRow[] {
  const listed = new Set(rows.map(({ name, capability }) => `${name}/${capability}`));
  return sidecars.flatMap((sidecar) =>
    capabilitiesOf(sidecar)
      .filter(({ name }) => !listed.has(`${sidecar.name}/${name}`))
      .map(({ name, running, slots, notDelivering }) => ({
        name: sidecar.name,
        capability: name,
        isGone: false,
        running,
        slots,
        attempts: null,
        failed: null,
        meanRunMs: null,
        idleReason: notDelivering && withNames(notDelivering, sidecars),
      })),
  );
}
