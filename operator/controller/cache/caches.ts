import type { ApiObject, ObjectMeta, ScopedCache } from "../../kubernetes/index.ts";
import { labels } from "../../manifests/index.ts";
import {
  type CachedAny,
  type CachedCapability,
  type CachedDemand,
  type CachedTier,
  capabilities,
  demands,
  transformCapability,
  transformDemand,
  transformTier,
  sessionTiers,
} from "./cached-resource.ts";
import {
  type CachedPod,
  contractMaps,
  type ContractMap,
  pods,
  slimContractMap,
  slimPod,
} from "./cluster-objects.ts";
import { isInterimPod, relayTierOf } from "./pod-view.ts";
import { NamespaceQuota, type NamespaceQuotaComponents } from "../quota/namespace-quota.ts";
import {
  type CachedInterimDeployment,
  type CachedReliefSet,
  interimDeploymentCache,
  relayDeploymentCache,
  reliefSetCache,
} from "./workloads.ts";

export interface CachesComponents extends NamespaceQuotaComponents {
  /** The namespaces to watch. An empty list means all. */
  readonly watchNamespaces: readonly string[];
}

const inNamespace = (object: { readonly metadata: ObjectMeta }) => [
  object.metadata.namespace ?? "",
];

/** The informer caches of the loops. Their objects are charged to their namespace's quota. */
export class Caches {
  readonly demands: ScopedCache<CachedDemand>;
  readonly capabilities: ScopedCache<CachedCapability>;
  readonly tiers: ScopedCache<CachedTier>;
  readonly pods: ScopedCache<CachedPod>;
  readonly contracts: ScopedCache<ContractMap>;
  /** The StatefulSets of relief pods. */
  readonly reliefSets: ScopedCache<CachedReliefSet>;
  /** The Deployments of relay pods. */
  readonly relayDeployments: ScopedCache<ApiObject>;
  readonly interimDeployments: ScopedCache<CachedInterimDeployment>;
  readonly quota: NamespaceQuota;

  constructor(components: CachesComponents) {
    const quota = new NamespaceQuota(components);
    const namespaces = components.watchNamespaces;
    this.quota = quota;
    this.demands = quota.cache<CachedDemand>({
      resource: demands,
      namespaces,
      transform: transformDemand,
      indexes: {
        namespace: inNamespace,
        contract: (it) => toList(it.cachedSpec?.summary?.contractMap),
        route: (it) => toList(it.cachedSpec?.summary?.route),
        primary: ({ term }) => (term?.closed === true ? [] : toList(term?.primary.uid)),
        invalid: (it) => (isValid(it) ? [] : inNamespace(it)),
      },
    });
    this.capabilities = quota.cache<CachedCapability>({
      resource: capabilities,
      namespaces,
      transform: transformCapability,
      indexes: {
        namespace: inNamespace,
        contract: (it) => toList(it.cachedSpec?.summary?.contractMap),
        scaledIn: (it) => (scales(it) ? inNamespace(it) : []),
        route: (it) => toList(it.cachedSpec?.summary?.route),
        scalesBy: (it) => (scales(it) ? toList(it.cachedSpec?.summary?.route) : []),
        scaleTarget: (it) => toList(it.cachedSpec?.summary?.scaleTarget),
        invalid: (it) => (isValid(it) ? [] : inNamespace(it)),
      },
    });
    this.tiers = quota.cache<CachedTier>({
      resource: sessionTiers,
      namespaces,
      transform: transformTier,
      indexes: {
        namespace: inNamespace,
        invalid: (it) => (isValid(it) ? [] : inNamespace(it)),
      },
    });
    this.pods = quota.cache<CachedPod>({
      resource: pods,
      namespaces,
      labelSelector: `${labels.injected}=true`,
      transform: slimPod,
      indexes: {
        namespace: inNamespace,
        uid: ({ metadata }) => [metadata.uid ?? ""],
        workload: (it) => toList(it.workload).map((of) => `${it.metadata.namespace ?? ""}/${of}`),
        interimIn: (it) => (isInterimPod(it) ? inNamespace(it) : []),
        relayOf: (it) =>
          toList(relayTierOf(it)).map((tier) => `${it.metadata.namespace ?? ""}/${tier}`),
      },
    });
    this.contracts = quota.cache<ContractMap>({
      resource: contractMaps,
      namespaces,
      name: "contracts",
      labelSelector: `${labels.contract}=true`,
      transform: slimContractMap,
    });
    this.reliefSets = reliefSetCache(quota, namespaces);
    this.relayDeployments = relayDeploymentCache(quota, namespaces);
    this.interimDeployments = interimDeploymentCache(quota, namespaces);
  }

  get caches() {
    const { demands, capabilities, tiers, pods, contracts } = this;
    const workloads = [this.reliefSets, this.relayDeployments, this.interimDeployments] as const;
    return [demands, capabilities, tiers, pods, contracts, ...workloads] as const;
  }

  /** Any resource or pod of a namespace, for an event about the namespace as a whole. */
  objectIn(namespace: string): ApiObject | undefined {
    const { demands, capabilities, tiers, pods } = this;
    return [demands, capabilities, tiers, pods]
      .map((cache) => cache.byIndex("namespace", namespace)[0])
      .find((it) => it !== undefined);
  }
}

function toList(value: string | undefined): readonly string[] {
  return value === undefined ? [] : [value];
}

function isValid({ cachedSpec }: CachedAny): boolean {
  return cachedSpec?.summary !== undefined;
}

/** Whether a Capability scales a workload. */
function scales({ cachedSpec }: CachedCapability): boolean {
  return cachedSpec?.summary?.scaleTarget !== undefined;
}
