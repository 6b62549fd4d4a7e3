/**
 * Registers the pods of the discovery agent with the control stream, so that they get a certificate
 * and the role by which sidecars recognize them. No resource selects them.
 */
import { discoveryAgentRole } from "../../../runtime/identity/certificate-name.ts";
import type { AssignedPod } from "../../control/index.ts";
import { labels, ownObjects } from "../../manifests/index.ts";
import {
  type ApiClient,
  type ApiObject,
  type OwnerReference,
  ResourceCache,
  type ResourceType,
  resourceType,
  type RuntimeMetrics,
  type RuntimeDependencies,
} from "../../kubernetes/index.ts";
import type { Sidecars } from "../ports.ts";
import { slimMetadata } from "../cache/slim-metadata.ts";

/** A pod in the agents' namespace, reduced to the fields that are read. */
export interface AgentPod extends ApiObject {
  readonly spec?: { readonly serviceAccountName?: string };
  readonly status?: {
    readonly phase?: string;
    readonly podIPs?: readonly { readonly ip?: string }[];
  };
}

const agentPods: ResourceType<AgentPod> = resourceType<AgentPod>({
  group: "",
  version: "v1",
  plural: "pods",
  kind: "Pod",
  namespaced: true,
});

export interface DiscoveryAgentsComponents {
  readonly client: ApiClient;
  readonly dependencies: RuntimeDependencies;
  readonly metrics: RuntimeMetrics;
  readonly sidecars: Pick<Sidecars, "assign" | "release">;
  /** The namespace that is reserved for the agents. */
  readonly namespace: string;
}

/** Watches the discovery agents after `watch`, and registers them after `lead`. */
export class DiscoveryAgents {
  readonly #components: DiscoveryAgentsComponents;
  readonly #cache: ResourceCache<AgentPod>;
  #isLeading = false;

  constructor(components: DiscoveryAgentsComponents) {
    this.#components = components;
    this.#cache = new ResourceCache<AgentPod>(
      {
        resource: agentPods,
        name: "discovery-agents",
        namespace: components.namespace,
        labelSelector: agentSelector,
        transform: slimAgentPod,
      },
      components,
    );
    this.#cache.onChange((change) => {
      if (change.type === "removed") components.sidecars.release(change.object.metadata.uid ?? "");
      else this.#register(change.object);
    });
  }

  /** Whether the initial list has completed. */
  get hasSynced(): boolean {
    return this.#cache.hasSynced;
  }

  /** Starts the informer cache. */
  watch(): void {
    this.#cache.start();
  }

  /** Starts to register the agents with the control stream. */
  lead(): void {
    this.#isLeading = true;
    for (const pod of this.#cache.list()) this.#register(pod);
  }

  /** Stops for good. */
  async stop(): Promise<void> {
    this.#isLeading = false;
    await this.#cache.stop();
  }

  #register(pod: AgentPod): void {
    const assigned = agentPodOf(pod);
    if (!this.#isLeading || assigned === undefined) return;
    this.#components.sidecars.assign({ pod: assigned, demands: [], capabilities: [], tiers: [] });
  }
}

/** The labels that the chart gives these pods. */
const agentSelector = "app.kubernetes.io/name=spillway,app.kubernetes.io/component=discovery-agent";

/** Reduces a pod to the fields that are read. */
export function slimAgentPod({ metadata, spec, status }: AgentPod): AgentPod {
  const injected = metadata.labels?.[labels.injected];
  const owner = metadata.ownerReferences?.find(isAgentDaemonSet);
  return {
    metadata: {
      ...slimMetadata(metadata),
      ...(injected === undefined ? {} : { labels: { [labels.injected]: injected } }),
      ...(owner === undefined ? {} : { ownerReferences: [owner] }),
    },
    spec: { serviceAccountName: spec?.serviceAccountName ?? "" },
    status: {
      ...(status?.phase === undefined ? {} : { phase: status.phase }),
      podIPs: status?.podIPs ?? [],
    },
  };
}

function isAgentDaemonSet({ controller, kind, name }: OwnerReference): boolean {
  return controller === true && kind === "DaemonSet" && name === ownObjects.discoveryAgent;
}

/**
 * Checks that a pod is an agent. Anyone can set labels, so this checks the owner and the
 * ServiceAccount, which the API server verifies for every token that is bound to a pod.
 * @returns undefined if it is not an agent, or has terminated.
 */
export function agentPodOf({ metadata, spec, status }: AgentPod): AssignedPod | undefined {
  const name = ownObjects.discoveryAgent;
  const isOwned = metadata.ownerReferences?.some(isAgentDaemonSet) === true;
  const isSidecar = metadata.labels?.[labels.injected] !== undefined;
  const isTerminated = status?.phase === "Succeeded" || status?.phase === "Failed";
  if (!isOwned || isSidecar || isTerminated || spec?.serviceAccountName !== name) return undefined;
  return {
    uid: metadata.uid ?? "",
    namespace: metadata.namespace ?? "",
    name: metadata.name,
    ips: (status?.podIPs ?? []).flatMap(({ ip }) => ip ?? []),
    roles: [discoveryAgentRole],
  };
}
