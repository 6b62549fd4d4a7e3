/** Builds the rows of Demands, queues and workers from the sidecars' reports. No I/O. */
import type { DemandReport } from "../../sidecar/reports/demand-report.ts";
import {
  jobStates,
  type ObservedSidecar,
  type ReportedActivity,
  withNames,
  withQueue,
} from "../inspect/index.ts";
import type {
  DemandNumbers,
  DemandRow,
  KindRow,
  NoKind,
  PauseRow,
  QueueRow,
  WorkerRow,
} from "./api.ts";
import { mergeRecent, sumOf } from "./merge-activity.ts";
import type { SourceDemand } from "./source.ts";

/** A pod's queue of a Demand. */
export type PodQueue = DemandReport & { readonly pod: string };

/** Translates a node id to the name of its pod. That of a pod that has gone stays as it is. */
export function podNamer(
  pods: readonly Pick<ObservedSidecar, "name" | "nodeId">[],
): (nodeId: string) => string {
  const names = new Map(pods.map(({ nodeId, name }) => [nodeId, name]));
  return (nodeId) => names.get(nodeId) ?? nodeId;
}

/** The queues of the pods that have responded, by Demand. */
export function queuesByDemand(sidecars: readonly ObservedSidecar[]): Map<string, PodQueue[]> {
  const queues = sidecars.flatMap(({ name: pod, report }) =>
    report.ok ? report.demands.map((queue) => ({ ...queue, pod })) : [],
  );
  return Map.groupBy(queues, ({ name }) => name);
}

function numbersOf(
  known: Pick<SourceDemand, "counts" | "oldestReadySeconds"> | undefined,
): DemandNumbers {
  return {
    waiting: known?.counts.ready ?? null,
    delayed: known?.counts.delayed ?? null,
    running: known?.counts.running ?? null,
    dead: known?.counts.dead ?? null,
    oldestWaitSeconds: known?.oldestReadySeconds ?? null,
  };
}

function podsWithoutReport({ pods }: SourceDemand, queues: readonly PodQueue[]): string[] {
  return pods.filter((pod) => !queues.some((queue) => queue.pod === pod));
}

export function demandRow(demand: SourceDemand, queues: readonly PodQueue[]): DemandRow {
  const workers = {
    live: demand.workers.length,
    stored: demand.connectedWorkers,
    unknown: null,
  };
  return {
    name: demand.name,
    isPaused: pauseRows(demand, queues).length > 0,
    isPartial:
      demand.numbers === "live" &&
      demand.replication === undefined &&
      podsWithoutReport(demand, queues).length > 0,
    ...numbersOf(demand.numbers === "unknown" ? undefined : demand),
    ...mergeRecent(demand.replication?.state === "noPrimary" ? [] : queues),
    workers: workers[demand.numbers],
    desiredWorkers: demand.desiredProviders,
    retrying: demand.failing?.retrying,
  };
}

export function queueRows(demand: SourceDemand, queues: readonly PodQueue[]): QueueRow[] {
  if (demand.replication !== undefined) return [];
  const unknown = { ...numbersOf(undefined), workers: null, isStopping: false };
  return [
    ...queues.map(({ pod, workers, isStopping = false, ...queue }) => ({
      pod,
      ...numbersOf(queue),
      workers: workers.length,
      isStopping,
    })),
    ...podsWithoutReport(demand, queues).map((pod) => ({ pod, ...unknown })),
  ].sort((left, right) => left.pod.localeCompare(right.pod, "en", { numeric: true }));
}

export const noKind: NoKind = "(none)";

/** A queue counts this many kinds by name, and all further ones under the name of the rest. */
const kindLimits = { counted: 100, rest: "other" } as const;

/** The kinds of all queues by name, then the rest, and then the jobs without a kind. */
export function kindRows(queues: readonly PodQueue[]): KindRow[] {
  const own = withQueue(queues);
  const counted = own.flatMap(({ kinds = [] }) => kinds);
  const unknown = new Set(own.flatMap(({ unknownKinds = [] }) => unknownKinds));
  if (counted.length === 0 && unknown.size === 0) return [];
  const hasRest = own.some(({ kinds = [] }) => kinds.length >= kindLimits.counted);
  const byName = Map.groupBy(counted, ({ name }) => name);
  const names = [...new Set([...byName.keys(), ...unknown])].filter((name) => name !== "");
  const rows = names.sort().map((name): KindRow => {
    const kinds = byName.get(name);
    const isRest = hasRest && name === kindLimits.rest;
    return { name, isRest, isUnknown: unknown.has(name), counts: kinds ? sumCounts(kinds) : null };
  });
  const without = sumCounts(own);
  const withKind = sumCounts(counted);
  for (const state of jobStates) without[state] = Math.max(0, without[state] - withKind[state]);
  const none = { name: noKind, isRest: false, isUnknown: unknown.has(""), counts: without };
  const hasNone = none.isUnknown || Object.values(without).some((count) => count > 0);
  return [...rows.sort((a, b) => Number(a.isRest) - Number(b.isRest)), ...(hasNone ? [none] : [])];
}

function sumCounts(parts: readonly { readonly counts?: DemandReport["counts"] | undefined }[]) {
  const sum = { ready: 0, delayed: 0, running: 0, done: 0, dead: 0, cancelled: 0, expired: 0 };
  for (const { counts } of parts) for (const state of jobStates) sum[state] += counts?.[state] ?? 0;
  return sum;
}

export function pauseRows({ isPaused }: SourceDemand, queues: readonly PodQueue[]): PauseRow[] {
  const own = withQueue(queues);
  const rows = (["manifest", "call"] as const).flatMap((by) => {
    const sinceOf = ({ pauses }: PodQueue) => pauses?.find((it) => it.by === by)?.since;
    const times = own.flatMap((it) => sinceOf(it) ?? []).map((since) => Date.parse(since));
    const exceptPods = own.filter((it) => sinceOf(it) === undefined).map(({ pod }) => pod);
    return times.length === 0 ? [] : { by, sinceAtMs: Math.min(...times), exceptPods };
  });
  // Without the report of a queue, only the resource says that it is paused.
  const isDeclared = isPaused && rows.length === 0;
  return isDeclared ? [{ by: "manifest", sinceAtMs: null, exceptPods: [] }] : rows;
}

/** A queue counts the attempts of this many workers at most. */
const maxCountedWorkers = 100;

/**
 * A row for each worker of each Demand, and one for each Capability of a pod that no queue knows
 * of. The most failures come first, but after a rollout the old pods must not hide the new ones.
 * @param activity The activity of the pods with queues that have responded.
 */
export function workerRows(
  sidecars: readonly ObservedSidecar[],
  activity: readonly ReportedActivity[],
): WorkerRow[] {
  const queues = queuesByDemand(sidecars);
  const counted = Map.groupBy(
    activity.flatMap((pod) => pod.queues),
    ({ demand }) => demand,
  );
  const pods = new Map(sidecars.map((sidecar) => [sidecar.nodeId, sidecar]));
  const rows = [...new Set([...queues.keys(), ...counted.keys()])].flatMap((demand) => {
    const reported = withQueue(queues.get(demand) ?? []);
    const lists = counted.get(demand) ?? [];
    const leases = Map.groupBy(
      reported.flatMap(({ workers }) => workers),
      ({ id }) => id,
    );
    const totals = Map.groupBy(
      lists.flatMap(({ workers }) => workers),
      ({ id }) => id,
    );
    const isComplete =
      lists.length >= reported.length && lists.every((it) => it.workers.length < maxCountedWorkers);
    return [...new Set([...leases.keys(), ...totals.keys()])].map((id): WorkerRow => {
      const pod = pods.get(id);
      const own = totals.get(id) ?? [];
      const none = isComplete ? 0 : null;
      const attempts = sumOf(own, (it) => it.attempts) ?? none;
      const runMs = sumOf(own, (it) => it.runMs);
      const offer = capabilitiesOf(pod).find(
        (it) => it.name === own[0]?.capability || it.demands.some((link) => link.demand === demand),
      );
      return {
        name: pod?.name ?? id,
        capability: offer?.name ?? own[0]?.capability,
        demand,
        isGone: pod === undefined && !leases.has(id),
        running:
          sumOf(leases.get(id) ?? [], (it) => it.running) ?? (reported.length > 0 ? 0 : null),
        slots: offer?.slots ?? null,
        attempts,
        failed: sumOf(own, (it) => it.failed) ?? none,
        meanRunMs: runMs !== null && attempts ? runMs / attempts : null,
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
