/** The steps that the loops of all kinds share, before and after the pure reconcile function. */
import type { Action, ContractState, Outcome, WritableStatus } from "../../reconcile/index.ts";
import { noDescriptors } from "../../control/index.ts";
import type { EventRecorder, ReconcileResult } from "../../kubernetes/index.ts";
import { annotations, reconcilePaused } from "../../manifests/index.ts";
import { apiVersion, type ReadStored, type StoredMetadata } from "../../../resources/index.ts";
import type { AnyResource, CachedMetadata, CachedSpec } from "../cache/cached-resource.ts";
import type { ContractResolver, ResolvedContract } from "../assign/contract-resolver.ts";
import type { KindAssignments } from "../assign/kind-assignments.ts";
import type { StatusWriter } from "./status-writer.ts";
import type { ClusterCache } from "../cache/cluster-cache.ts";

export interface LoopComponents<Resource extends AnyResource, Status extends WritableStatus> {
  readonly cluster: ClusterCache;
  readonly contracts: ContractResolver;
  /** The assignments of the loop's kind. */
  readonly assignments: Pick<
    KindAssignments<Resource, unknown>,
    "update" | "updateInvalid" | "served" | "serves"
  >;
  readonly statuses: StatusWriter<Status>;
  readonly recorder: EventRecorder;
  /** When this process became the leader, on the clock of `ClusterCache.nowMs`. */
  readonly leaderSinceMs: () => number;
  /** Enqueues the named pods of a namespace for a new assignment, or all if there are no names. */
  readonly enqueuePods: (namespace: string, names?: readonly string[]) => void;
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
  if (!resolved.ok) return { ok: false, problem: resolved.problem, reason: resolved.reason };
  return { ok: true };
}

/** The components that pass a decision on to pods. */
type ServingComponents<Resource extends AnyResource> = Pick<
  LoopComponents<Resource, WritableStatus>,
  "assignments" | "enqueuePods" | "cluster"
>;

/** An object of a loop's kind. */
interface ServedObject<Resource extends AnyResource> {
  readonly kind: string;
  readonly metadata: CachedMetadata;
  readonly cachedSpec?: CachedSpec<Resource["spec"]>;
}

/**
 * Resolves the contract of a resource, and checks its schedules against it. A resource without a
 * contract counts as resolved.
 * @throws {ApiError} if a request fails. Its pods still get the rest of their assignments.
 */
export async function resolveContract<Resource extends AnyResource>(
  components: ServingComponents<Resource> &
    Pick<LoopComponents<Resource, WritableStatus>, "contracts">,
  object: ServedObject<Resource>,
  { spec, signal }: { readonly spec: AnyResource["spec"]; readonly signal: AbortSignal },
): Promise<ResolvedContract> {
  const plain = { ok: true, descriptorSet: noDescriptors, recheckAfterMs: Infinity } as const;
  if (!("contract" in spec)) return plain;
  const { contracts, assignments } = components;
  const { kind, metadata, cachedSpec: identity = spec } = object;
  const { namespace, name } = metadata;
  try {
    const { served } = assignments;
    const resolved =
      "json" in spec.contract
        ? plain
        : await contracts.resolve({ kind, namespace, name }, spec.contract, { served, signal });
    if (!resolved.ok) return resolved;
    const { descriptorSet, recheckAfterMs } = resolved;
    const invalid = contracts.validateSchedules(namespace, { ...spec, identity }, descriptorSet);
    if (invalid === undefined) return resolved;
    return { ok: false, reason: "ScheduleInvalid", ...invalid, descriptorSet, recheckAfterMs };
  } catch (error) {
    updateAssignments(components, object, undefined);
    throw error;
  }
}

/** Updates what is served of a resource after its reconcile, and enqueues the affected pods. */
export function serve<Resource extends AnyResource>(
  components: ServingComponents<Resource>,
  object: ServedObject<Resource>,
  {
    actions,
    contract,
  }: { readonly actions: readonly Action[]; readonly contract: ResolvedContract | undefined },
): void {
  const { assignments, enqueuePods } = components;
  const { cachedSpec, metadata } = object;
  if (cachedSpec?.summary === undefined) {
    if (assignments.updateInvalid(metadata.uid)) enqueuePods(metadata.namespace);
    return;
  }
  // A new leader serves even a paused object once, because leaving it out of the assignments would
  // mean that it was deleted.
  const serves =
    actions.some(({ type }) => type === "serve") ||
    (isReconcilePaused(metadata) && !assignments.serves(metadata.uid));
  const isUsable = contract !== undefined && "descriptorSet" in contract;
  updateAssignments(components, object, serves && isUsable ? contract : undefined);
}

/** If `contract` is undefined, the resource is served as before. */
function updateAssignments<Resource extends AnyResource>(
  { assignments, enqueuePods, cluster }: ServingComponents<Resource>,
  object: ServedObject<Resource>,
  contract: Extract<ResolvedContract, { readonly descriptorSet: unknown }> | undefined,
): void {
  const invalidSchedules = contract?.ok === false ? contract.invalidSchedules : undefined;
  if (!assignments.update(object, contract?.descriptorSet, invalidSchedules)) return;
  const names = cluster.podsSelectedBy(object).map(({ metadata }) => metadata.name);
  enqueuePods(object.metadata.namespace, names);
}

/** Records Kubernetes events for an object. */
export function recordEvents(
  recorder: Pick<EventRecorder, "record">,
  { kind, metadata }: { readonly kind: string; readonly metadata: StoredMetadata },
  events: Outcome<unknown>["events"],
): void {
  const { namespace, name, uid } = metadata;
  const regarding = { apiVersion, kind, namespace, name, uid };
  for (const event of events) recorder.record({ regarding, action: "Reconcile", ...event });
}

/** Requeues after the shortest of the delays. If all are infinite, only a change does. */
export function requeue(...afterMs: readonly number[]): ReconcileResult {
  const requeueAfterMs = Math.min(...afterMs);
  return Number.isFinite(requeueAfterMs) ? { requeueAfterMs: Math.max(0, requeueAfterMs) } : {};
}

/** The key of a stored resource in queues and caches. */
export function keyOfStored({ metadata }: { readonly metadata: StoredMetadata }): string {
  return `${metadata.namespace}/${metadata.name}`;
}
