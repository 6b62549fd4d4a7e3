/** What the loops of all kinds share: how a decision is asked for and what becomes of it. */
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

/** What a loop works with. */
export interface LoopComponents<Resource extends Specified, Status extends WritableStatus> {
  readonly world: World;
  readonly contracts: ContractResolver;
  /** Of its kind. */
  readonly assignments: Pick<
    KindAssignments<Resource, unknown>,
    "decide" | "decideUnread" | "served" | "serves"
  >;
  readonly statuses: StatusWrites<Status>;
  readonly recorder: EventRecorder;
  /** Since when this process leads, on `World.nowMs`. */
  readonly leaderSinceMs: () => number;
  /** Pods of a namespace are to be told what selects them; undefined names: all of them. */
  readonly tellPods: (namespace: string, names?: readonly string[]) => void;
}

/** A resource as the API server shows it, with the status that was decided last. */
export function withStatus<
  Status,
  Read extends ReadStored<{ readonly spec: unknown; readonly status: Status }>,
>(read: Read, status: Status): Read {
  return { ...read, resource: { ...read.resource, status } };
}

/** The annotation that stops the operator for one object is set. */
export function isReconcilePaused(metadata: StoredMetadata): boolean {
  return metadata.annotations[annotations.reconcile] === reconcilePaused;
}

/** A contract as the decisions see it; a spec that cannot be read has none. */
export function contractStateOf(resolved: ResolvedContract | undefined): ContractState {
  if (resolved === undefined) return { ok: false, problem: "The spec cannot be read." };
  if (!resolved.ok) return { ok: false, problem: resolved.problem };
  return { ok: true };
}

/** What of a loop says to pods what was decided. */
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
 * The contract of a resource.
 * @param of.contract undefined: it has none, which is as good as one that is found.
 * @throws {ApiError} when it could not be asked for; the resource's pods are told of all else.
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

/** Has the pods of a resource told of it, as it was decided. */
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
  // Stopped for an object, a new leader still tells its pods what it finds: silence would mean that
  // the object is gone.
  const serves =
    actions.some(({ type }) => type === "serve") ||
    (isReconcilePaused(metadata) && !assignments.serves(metadata.uid));
  tell(components, object, serves && contract?.ok === true ? contract.descriptorSet : undefined);
}

/** Undefined: the resource is served as before. */
function tell<Resource extends Specified>(
  { assignments, tellPods, world }: Telling<Resource>,
  object: Told<Resource>,
  set: DescriptorSetBytes | undefined,
): void {
  if (!assignments.decide(object, set)) return;
  const names = world.podsSelectedBy(object).map(({ metadata }) => metadata.name);
  tellPods(object.metadata.namespace, names);
}

/** Tells people what happened to an object. */
export function record(
  recorder: Pick<EventRecorder, "record">,
  { kind, metadata }: { readonly kind: string; readonly metadata: StoredMetadata },
  events: Outcome<unknown>["events"],
): void {
  const { namespace, name, uid } = metadata;
  const regarding = { apiVersion, kind, namespace, name, uid };
  for (const event of events) recorder.record({ regarding, action: "Reconcile", ...event });
}

/** When to come again. Without a reason to, only a change brings the key back. */
export function comeAgain(...afterMs: readonly number[]): ReconcileAnswer {
  const requeueAfterMs = Math.min(...afterMs);
  return Number.isFinite(requeueAfterMs) ? { requeueAfterMs: Math.max(0, requeueAfterMs) } : {};
}

/** The key of a stored resource in queues and caches. */
export function keyOfStored({ metadata }: { readonly metadata: StoredMetadata }): string {
  return `${metadata.namespace}/${metadata.name}`;
}
