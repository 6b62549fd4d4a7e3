/**
 * Runs the interim pods of a namespace while one of its queues needs them.
 * sidecar/terms/interim-pods.ts has the rules.
 *
 * **One Deployment** serves all Demands of a namespace, because one for each could start hundreds
 * of pods. The Demands that need it own it. A new leader leaves an owner in place until it has
 * reviewed that queue, so it never deletes the pods that have one.
 *
 * **A namespace that is being deleted** loses its pods first, and its Demands only when those have
 * ended. No pod can start there, so the last ones would wait for their whole grace period. Its
 * Demands are therefore taken from its pods, as if they were deleted already.
 */
import {
  type FollowedSpec,
  type HeldQueue,
  type InjectionSettings,
  interimDeployment,
  interimOptionsOf,
  nextInterimOptions,
} from "../../injection/index.ts";
import {
  type ApiClient,
  type ApiError,
  type ApiObject,
  type EventRecorder,
  type ReconcileContext,
  type ReconcileResult,
} from "../../kubernetes/index.ts";
import { fieldManagers, ownObjects } from "../../manifests/index.ts";
import { copyBytesOf, type ReconcileEvent } from "../../reconcile/index.ts";
import type { CachedDemand } from "../cache/cached-resource.ts";
import type { ClusterCache } from "../cache/cluster-cache.ts";
import { namespaces } from "../cache/cluster-objects.ts";
import { isInterimPod } from "../cache/pod-view.ts";
import { backlogOf, primaryReportsOf } from "../cache/reported.ts";
import { type CachedInterimDeployment, deployments } from "../cache/workloads.ts";
import { isLasting } from "../loops/rejections.ts";
import { recordEvents, requeue } from "../loops/resource-loop.ts";
import type { Sidecars } from "../ports.ts";
import type { TermLoop } from "./term-loop.ts";
import { TermStore } from "./term-store.ts";

export interface InterimLoopComponents {
  readonly cluster: ClusterCache;
  /** A guarded client, so that only the leader writes. */
  readonly client: ApiClient;
  readonly sidecars: Pick<Sidecars, "stateOf">;
  readonly recorder: Pick<EventRecorder, "record">;
  readonly terms: Pick<TermLoop, "needsInterimPods">;
  /** The settings for all sidecars. Undefined until they are loaded. */
  readonly settings: () => InjectionSettings | undefined;
  /** An empty list means all. */
  readonly watchNamespaces: readonly string[];
  /** Takes all Demands of a namespace from their pods. */
  readonly withdrawDemands: (namespace: string) => void;
}

/** The requeue delay while the settings are missing. */
const settingsRetryMs = 1_000;
/** An event has at most 1,024 bytes. */
const maxCauseLength = 600;

export class InterimLoop {
  readonly #components: InterimLoopComponents;
  readonly #store: TermStore;
  /** By namespace, and by the uid of the Demand. No inner map is empty. */
  readonly #queues = new Map<string, ReadonlyMap<string, HeldQueue>>();

  constructor(components: InterimLoopComponents) {
    this.#components = components;
    this.#store = new TermStore(components.client);
  }

  /** @throws {ApiError} if a request fails. The key is then retried. */
  async reconcile(namespace: string, { signal }: ReconcileContext): Promise<ReconcileResult> {
    const { cluster, client, terms, withdrawDemands } = this.#components;
    const locator = { namespace, name: ownObjects.interimDeployment };
    const existing = cluster.interimDeployments.get(`${namespace}/${locator.name}`);
    const demands = cluster.demands
      .byIndex("namespace", namespace)
      .filter((it) => terms.needsInterimPods(it) ?? existing?.owners?.includes(it.metadata.uid));
    if (demands.length === 0) {
      this.#queues.delete(namespace);
      // The cache of a full namespace may lack the owners.
      if (existing === undefined || cluster.quota.isFull(namespace)) return {};
      await client.delete(deployments, locator, { uid: existing.metadata.uid });
      return {};
    }
    if (await this.#isEnding(namespace, signal)) {
      withdrawDemands(namespace);
      return {};
    }
    return this.#apply(namespace, demands, existing, signal);
  }

  async #apply(
    namespace: string,
    demands: readonly CachedDemand[],
    existing: CachedInterimDeployment | undefined,
    signal: AbortSignal,
  ): Promise<ReconcileResult> {
    const { client, recorder } = this.#components;
    const settings = this.#components.settings();
    if (!settings?.["trustBundle"]) return requeue(settingsRetryMs);
    const known = this.#queues.get(namespace);
    const queues = await this.#heldQueues(demands, known, signal);
    const options = nextInterimOptions(existing?.options, [...queues.values()], settings);
    const owners = demands.map(({ metadata }) => metadata);
    const deployment = interimDeployment({ ...options, namespace, demands: owners }, settings);
    const added = demands.filter(
      ({ metadata: { uid } }) => !known?.has(uid) && !existing?.owners?.includes(uid),
    );
    try {
      await client.apply(deployments, deployment, {
        fieldManager: fieldManagers.interim,
        force: true,
      });
    } catch (error) {
      if (isLasting(error))
        for (const it of added) recordEvents(recorder, it, [refusedEvent(error)]);
      throw error;
    }
    this.#queues.set(namespace, queues);
    for (const it of added) recordEvents(recorder, it, [startedEvent]);
    return {};
  }

  /** A queue is measured once, because an interim pod becomes its primary. */
  async #heldQueues(
    demands: readonly CachedDemand[],
    known: ReadonlyMap<string, HeldQueue> | undefined,
    signal: AbortSignal,
  ): Promise<Map<string, HeldQueue>> {
    const queues = new Map<string, HeldQueue>();
    const pods = new Map<string, (ApiObject & { readonly spec?: FollowedSpec }) | undefined>();
    for (const { metadata, term } of demands) {
      const held = known?.get(metadata.uid);
      if (held !== undefined) queues.set(metadata.uid, held);
      if (held !== undefined || term === undefined) continue;
      const { primary, backup } = term;
      const podOf = async (member: typeof primary) => {
        if (!pods.has(member.uid)) {
          pods.set(member.uid, await this.#store.readPod(metadata.namespace, member, signal));
        }
        return pods.get(member.uid);
      };
      const pod = (await podOf(primary)) ?? (backup && (await podOf(backup)));
      const reports = primaryReportsOf(this.#components.sidecars.stateOf(primary.uid));
      queues.set(metadata.uid, {
        // Each interim pod has the memory for all of their queues.
        pod: pod && isInterimPod({ metadata: pod.metadata }) ? "" : primary.uid,
        options: interimOptionsOf(pod?.spec),
        sizeBytes: copyBytesOf(
          backlogOf(reports.filter((it) => it.resource?.uid === metadata.uid)),
        ),
      });
    }
    return queues;
  }

  /** The operator may list all namespaces, or get those that it watches. */
  async #isEnding(name: string, signal: AbortSignal): Promise<boolean> {
    const { client, watchNamespaces } = this.#components;
    const fieldSelector = `metadata.name=${name}`;
    const namespace =
      watchNamespaces.length === 0
        ? (await client.list(namespaces, { fieldSelector }, { signal })).items[0]
        : await client.get(namespaces, { name }, { signal });
    return namespace?.metadata.deletionTimestamp !== undefined;
  }
}

const startedEvent: ReconcileEvent = {
  type: "Normal",
  reason: "InterimPodsStarted",
  note:
    "No pod of the application stays with the queue. The Deployment " +
    `${ownObjects.interimDeployment} asks for two pods that hold it until one is back.`,
};

function refusedEvent({ message }: ApiError): ReconcileEvent {
  const note =
    "The queue ends with its pods, because the API server refuses the Deployment " +
    `${ownObjects.interimDeployment}: ${message.slice(0, maxCauseLength)}`;
  return { type: "Warning", reason: "WorkloadRefused", note };
}
