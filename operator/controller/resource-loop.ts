/** The steps that the loops of all kinds share, before and after the pure reconcile function. */
import type { Action, ContractState, Outcome, WritableStatus } from "../reconcile/index.ts";
import { type DescriptorSetBytes, noDescriptors } from "../control/index.ts";
import type { EventRecorder, ReconcileAnswer } from "../kubernetes/index.ts";
import { annotations, reconcilePaused } from "../manifests/index.ts";
import {
  apiVersion,
  type Capability,
  type Contract,
  type Demand,
  type ReadStored,
  type SessionTier,
  type StoredMetadata,
} from "../../resources/index.ts";
import type { CachedMetadata, KeptSpec } from "./cached-resource.ts";
import type { ContractResolver, ResolvedContract } from "./contract-resolver.ts";
import type { KindAssignments } from "./kind-assignments.ts";
import type { StatusWrites } from "./status-writes.ts";
import type { World } from "./world.ts";

/** A resource that has a loop. */
export type Specified = Demand | Capability | SessionTier;

export interface LoopComponents<Resource extends Specified, Status extends WritableStatus> {
  readonly world: World;
  readonly contracts: ContractResolver;
  /** The assignments of the loop's kind. */
  readonly assignments: Pick<
    KindAssignments<Resource, unknown>,
    "decide" | "decideUnread" | "served" | "serves"
  >;
  readonly statuses: StatusWrites<Status>;
  readonly recorder: EventRecorder;
  /** When this process became the leader, on the clock of `ClusterCache.nowMs`. */
  readonly leaderSinceMs: () => number;
  /** Enqueues the named pods of a namespace for a new assignment, or all if there are no names. */
  readonly tellPods: (namespace: string, names?: readonly string[]) => void;
}

/** Replaces the status of a resource, for example with the last desired one. */
export function withStatus<
  Status,
  Read extends ReadStored<{ readonly spec: unknown; readonly status: Status }>,
>(read: Read, status: Status): Read {
  return { ...read, resource: { ...read.resource, status } };
}

/** Whether the object has the annotation `spillway.dev/reconcile: paused`. */
export function isReconcilePaused(metadata: StoredMetadata): boolean {
  return metadata.annotations[annotations.reconcile] === reconcilePaused;
}

/** A contract as `operator/reconcile` sees it. `resolved` is undefined for an invalid spec. */
export function contractStateOf(resolved: ResolvedContract | undefined): ContractState {
  if (resolved === undefined) return { ok: false, problem: "The spec cannot be read." };
  if (!resolved.ok) return { ok: false, problem: resolved.problem };
  return { ok: true };
}

/** The components that pass a decision on to pods. */
type Telling<Resource extends Specified> = Pick<
  LoopComponents<Resource, WritableStatus>,
  "assignments" | "tellPods" | "world"
>;

/** An object of a loop's kind. */
interface Told<Resource extends Specified> {
  readonly kind: string;
  readonly metadata: CachedMetadata;
  readonly kept?: KeptSpec<Resource["spec"]>;
}

/**
 * Resolves the contract of a resource. A resource without one counts as resolved.
 * @throws {ApiError} if a request fails. Its pods still get the rest of their assignments.
 */
export async function contractOf<Resource extends Specified>(
  components: Telling<Resource> & Pick<LoopComponents<Resource, WritableStatus>, "contracts">,
  object: Told<Resource>,
  { contract, signal }: { readonly contract: Contract | undefined; readonly signal: AbortSignal },
): Promise<ResolvedContract> {
  if (contract === undefined || "json" in contract) {
    return { ok: true, descriptorSet: noDescriptors, againAfterMs: Number.POSITIVE_INFINITY };
  }
  const { kind, metadata } = object;
  const { namespace, name } = metadata;
  try {
    const { served } = components.assignments;
    const owner = { kind, namespace, name };
    return await components.contracts.resolve(owner, contract, { served, signal });
  } catch (error) {
    tell(components, object, undefined);
    throw error;
  }
}

/** Updates what is served of a resource after its reconcile, and enqueues the affected pods. */
export function serve<Resource extends Specified>(
  components: Telling<Resource>,
  object: Told<Resource>,
  {
    actions,
    contract,
  }: { readonly actions: readonly Action[]; readonly contract: ResolvedContract | undefined },
): void {
  const { assignments, tellPods } = components;
  const { kept, metadata } = object;
  if (kept?.facts === undefined) {
    if (assignments.decideUnread(metadata.uid)) tellPods(metadata.namespace);
    return;
  }
  // A new leader serves even a paused object once, because leaving it out of the assignments would
  // mean that it was deleted.
  const serves =
    actions.some(({ type }) => type === "serve") ||
    (isReconcilePaused(metadata) && !assignments.serves(metadata.uid));
  tell(components, object, serves && contract?.ok === true ? contract.descriptorSet : undefined);
}

/** If `set` is undefined, the resource is served as before. */
function tell<Resource extends Specified>(
  { assignments, tellPods, world }: Telling<Resource>,
  object: Told<Resource>,
  set: DescriptorSetBytes | undefined,
): void {
  if (!assignments.decide(object, set)) return;
  const names = world.podsSelectedBy(object).map(({ metadata }) => metadata.name);
  tellPods(object.metadata.namespace, names);
}

/** Records Kubernetes events for an object. */
export function record(
  recorder: Pick<EventRecorder, "record">,
  { kind, metadata }: { readonly kind: string; readonly metadata: StoredMetadata },
  events: Outcome<unknown>["events"],
): void {
  const { namespace, name, uid } = metadata;
  const regarding = { apiVersion, kind, namespace, name, uid };
  for (const event of events) recorder.record({ regarding, action: "Reconcile", ...event });
}

/** Requeues after the shortest of the delays. If all are infinite, only a change does. */
export function comeAgain(...afterMs: readonly number[]): ReconcileAnswer {
  const requeueAfterMs = Math.min(...afterMs);
  return Number.isFinite(requeueAfterMs) ? { requeueAfterMs: Math.max(0, requeueAfterMs) } : {};
}

/** The key of a stored resource in queues and caches. */
export function keyOfStored({ metadata }: { readonly metadata: StoredMetadata }): string {
  return `${metadata.namespace}/${metadata.name}`;
}
