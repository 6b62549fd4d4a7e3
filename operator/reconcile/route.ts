/** Routes: which Demands make up a Capability's work, and which Capability may scale for them. */
import {
  selects,
  type Selector,
  type StoredCapability,
  type StoredDemand,
} from "../../resources/index.ts";
import { contractNames } from "../../runtime/pure/contract-names.ts";
import type { ObservedPod, QueueReport, SelectedPod } from "./observed.ts";

/** The route is the namespace and the contract. Demands and Capabilities match if it is equal. */
export function routeOf({
  metadata: { namespace },
  spec: { contract },
}: Pick<StoredDemand | StoredCapability, "metadata" | "spec">): string {
  const { request, response } = contractNames(contract);
  return `${namespace}/${request}/${response}`;
}

/** The pods of a namespace that a selector matches, whatever their state. */
export function selectedPods<T extends { readonly pod: ObservedPod }>(
  selector: Selector,
  pods: readonly T[],
): T[] {
  return pods.filter(({ pod }) => selects(selector, pod.labels));
}

/**
 * Finds the Capability that already scales the same route or target. The oldest one wins. Without
 * this rule, two Capabilities would scale against each other.
 * @param others Capabilities of the same namespace. They may include `own`.
 * @returns its name, or undefined if `own` may scale.
 */
export function findRivalScaler(
  own: StoredCapability,
  others: readonly StoredCapability[],
): string | undefined {
  const before = others.filter((it) => conflicts(own, it) && isOlder(it, own));
  return before.toSorted((left, right) => (isOlder(left, right) ? -1 : 1))[0]?.metadata.name;
}

function conflicts(own: StoredCapability, other: StoredCapability): boolean {
  if (own.metadata.uid === other.metadata.uid) return false;
  if (own.metadata.namespace !== other.metadata.namespace) return false;
  const mine = own.spec.scale?.targetRef;
  const theirs = other.spec.scale?.targetRef;
  if (mine === undefined || theirs === undefined) return false;
  const sameTarget = mine.kind === theirs.kind && mine.name === theirs.name;
  return sameTarget || routeOf(own) === routeOf(other);
}

/** The lower uid counts as older if two Capabilities were created in the same second. */
export function isOlder(
  left: Pick<StoredCapability, "metadata">,
  right: Pick<StoredCapability, "metadata">,
): boolean {
  const ofLeft = left.metadata.creationTimestamp ?? "";
  const ofRight = right.metadata.creationTimestamp ?? "";
  if (ofLeft !== ofRight) return ofLeft < ofRight;
  return left.metadata.uid < right.metadata.uid;
}

/** The pod of a queue. It may have been removed by now. */
export interface QueuePod extends SelectedPod<QueueReport> {
  /** When the pod was removed. Absent while it exists. */
  readonly removedAtMs?: number;
  /** The Demand's limit of jobs in one queue. */
  readonly maxJobs: number;
  /** The Demand's limit of workers for one queue. */
  readonly maxProviders: number;
}

/** The work of one queue that has reported. */
export interface QueueWork {
  /** Ready and running jobs, or 0 if all of them are blocked. */
  readonly jobs: number;
  /** The jobs that are not blocked, and so could be worked on at the same time. */
  readonly unblockedJobs: number;
  readonly maxProviders: number;
  /** Node ids of the connected workers. A worker's node id is the uid of its pod. */
  readonly workers: readonly string[];
}

/** The work of a route, as far as it is known. */
export interface RouteWork {
  /** The sum of the jobs of `queues`. */
  readonly jobs: number;
  /** Every running queue that has reported, also the empty ones. */
  readonly queues: readonly QueueWork[];
  /** The names of the pods whose queues have not reported, and so may hold any amount of work. */
  readonly unreported: readonly string[];
  /** When the next removed pod stops counting as unreported. Infinity if none will. */
  readonly changesAfterMs: number;
}

/**
 * Only a primary counts the rows of a database. Until a new one has, the zeros of all pods count as
 * no report.
 * @param pods Those of one Demand.
 */
export function withoutFalseZeros(pods: readonly QueuePod[]): readonly QueuePod[] {
  const running = pods.filter((it) => it.removedAtMs === undefined && !it.pod.terminated);
  const parts = running.flatMap(({ report }) => report?.part ?? []);
  if (parts.some(({ isUncounted }) => isUncounted !== true)) return pods;
  return pods.map((it) => (running.includes(it) ? { ...it, report: undefined } : it));
}

/** A pod that never reported still counts as unknown for this long after its removal. */
export const removedPodGraceMs = 60_000;

/**
 * Sums the work of a route. *Unknown is not zero*: a pod that has not reported to this leader is
 * unknown, even for a minute after its removal. A pod that has stopped reporting counts with its
 * last report. No pod counts for more jobs than its queue may hold.
 */
export function workOfRoute(pods: readonly QueuePod[], nowMs: number): RouteWork {
  const queues: QueueWork[] = [];
  let changesAfterMs = Number.POSITIVE_INFINITY;
  const unreported = new Set<string>();
  for (const { pod, report, removedAtMs, maxJobs, maxProviders } of pods) {
    const queue = report?.part;
    if (queue !== undefined) {
      if (removedAtMs !== undefined || pod.terminated) continue;
      const { ready, running } = queue.jobs;
      const unblockedJobs = Math.min(Math.max(0, ready - queue.blockedJobs) + running, maxJobs);
      const jobs = unblockedJobs === 0 ? 0 : Math.min(ready + running, maxJobs);
      queues.push({ jobs, unblockedJobs, maxProviders, workers: queue.workers });
      continue;
    }
    if (pod.pending || pod.terminated) continue;
    const leftMs = removedAtMs === undefined ? undefined : removedAtMs + removedPodGraceMs - nowMs;
    if (leftMs !== undefined && leftMs <= 0) continue;
    unreported.add(pod.name);
    changesAfterMs = Math.min(changesAfterMs, leftMs ?? Number.POSITIVE_INFINITY);
  }
  const jobs = queues.reduce((sum, queue) => sum + queue.jobs, 0);
  return { jobs, queues, unreported: [...unreported].sort(), changesAfterMs };
}
