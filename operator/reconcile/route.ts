/** Routes: which Demands are a Capability's work, and which Capability may scale by them. */
import {
  selects,
  type Selector,
  type StoredCapability,
  type StoredDemand,
} from "../../resources/index.ts";
import { contractNames } from "../../runtime/pure/contract-names.ts";
import type { ObservedPod, QueueReport, SelectedPod } from "./observed.ts";

/** Requests and responses of one namespace that meet. */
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
 * The Capability that a route's, or a target's, scaling belongs to already: the oldest one; of two
 * of the same second the one with the lower uid. Without this, two would scale against each other.
 * @param others Capabilities of the same namespace; `own` may be among them.
 * @returns its name; undefined when `own` may scale.
 */
export function scaledAlreadyBy(
  own: StoredCapability,
  others: readonly StoredCapability[],
): string | undefined {
  const before = others.filter((it) => clashes(own, it) && isOlder(it, own));
  return before.toSorted((left, right) => (isOlder(left, right) ? -1 : 1))[0]?.metadata.name;
}

function clashes(own: StoredCapability, other: StoredCapability): boolean {
  if (own.metadata.uid === other.metadata.uid) return false;
  if (own.metadata.namespace !== other.metadata.namespace) return false;
  const mine = own.spec.scale?.targetRef;
  const theirs = other.spec.scale?.targetRef;
  if (mine === undefined || theirs === undefined) return false;
  const sameTarget = mine.kind === theirs.kind && mine.name === theirs.name;
  return sameTarget || routeOf(own) === routeOf(other);
}

/** Which of two Capabilities comes first; of the same second the one with the lower uid. */
export function isOlder(
  left: Pick<StoredCapability, "metadata">,
  right: Pick<StoredCapability, "metadata">,
): boolean {
  const ofLeft = left.metadata.creationTimestamp ?? "";
  const ofRight = right.metadata.creationTimestamp ?? "";
  if (ofLeft !== ofRight) return ofLeft < ofRight;
  return left.metadata.uid < right.metadata.uid;
}

/** A queue's pod, which may be gone by now. */
export interface QueuePod extends SelectedPod<QueueReport> {
  /** Since when the pod is gone; absent while it is there. */
  readonly goneAtMs?: number;
  /** Items that the Demand lets one queue hold. */
  readonly maxItems: number;
  /** Providers that the Demand lets one queue admit. */
  readonly maxProviders: number;
}

/** The work of one queue that has reported. */
export interface QueueWork {
  /** Ready and leased items, or 0 if all of them are blocked. */
  readonly items: number;
  /** Those that are not blocked, and so could be worked on at the same time. */
  readonly unblockedItems: number;
  readonly maxProviders: number;
  /** Node ids of the connected providers. A provider's node id is the uid of its pod. */
  readonly providers: readonly string[];
}

/** The work of a route, as far as it is known. */
export interface RouteWork {
  /** The sum of the items of `queues`. */
  readonly items: number;
  /** Every running queue that has reported, also the empty ones. */
  readonly queues: readonly QueueWork[];
  /** Pods whose queue is not known, by name: their work may be anything. */
  readonly unreported: readonly string[];
  /** When time alone makes a pod known to be gone, ms from now; Infinity: never. */
  readonly changesAfterMs: number;
}

/** A pod that never reported and is gone counts as unknown for this long. */
export const goneAfterMs = 60_000;

/**
 * Sums the work of a route. *Unknown is not zero*: a pod that has not reported since this leader
 * started is unknown, also when it is gone, for a minute; a pod that reported and went silent
 * counts with what it said last. No pod counts for more than its queue may hold.
 */
export function workOfRoute(pods: readonly QueuePod[], nowMs: number): RouteWork {
  const queues: QueueWork[] = [];
  let changesAfterMs = Number.POSITIVE_INFINITY;
  const unreported = new Set<string>();
  for (const { pod, report, goneAtMs, maxItems, maxProviders } of pods) {
    const queue = report?.part;
    if (queue !== undefined) {
      if (goneAtMs !== undefined || pod.ended) continue;
      const { ready, leased } = queue.items;
      const unblockedItems = Math.min(Math.max(0, ready - queue.blockedItems) + leased, maxItems);
      const items = unblockedItems === 0 ? 0 : Math.min(ready + leased, maxItems);
      queues.push({ items, unblockedItems, maxProviders, providers: queue.providers });
      continue;
    }
    if (pod.pending || pod.ended) continue;
    const leftMs = goneAtMs === undefined ? undefined : goneAtMs + goneAfterMs - nowMs;
    if (leftMs !== undefined && leftMs <= 0) continue;
    unreported.add(pod.name);
    changesAfterMs = Math.min(changesAfterMs, leftMs ?? Number.POSITIVE_INFINITY);
  }
  const items = queues.reduce((sum, queue) => sum + queue.items, 0);
  return { items, queues, unreported: [...unreported].sort(), changesAfterMs };
}
