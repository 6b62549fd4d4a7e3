import {
  fetchReportWithTenants,
  type OpsEndpoint,
  type SidecarEndpoint,
} from "../inspect/index.ts";
import { labels } from "../../operator/manifests/index.ts";
import type { KubeconfigOptions } from "../../operator/kubernetes/index.ts";
import {
  apiVersion,
  nearestName,
  type ReadStored,
  type StoredCapability,
  type StoredDemand,
  type StoredSessionTier,
  storedKinds,
} from "../../resources/index.ts";
import { queryPods } from "./access/query-pods.ts";
import { ClusterAccess } from "./access/cluster-access.ts";
import { ClusterError } from "./cluster-error.ts";
import {
  canRespond,
  clusterStatus,
  type ClusterStatus,
  type ObservedNamespace,
} from "./status/cluster-status.ts";
import { isPodOfDemand } from "./status/demand-pods.ts";
import { assertNamespaceExists } from "./access/namespace-exists.ts";
import { podEndpoint } from "./access/pod-endpoint.ts";
import { isRunning, type Pod, types } from "./resources.ts";
import { outsideFindings } from "./status/outside-findings.ts";
import { needlesslySharedNodes } from "./status/shared-nodes.ts";

export interface NamespaceOptions {
  /** Its existence is checked only if nothing is found in it. */
  readonly namespace: string;
  /** @default as kubectl finds it */
  readonly kubeconfig: KubeconfigOptions;
}

/** The state of a namespace, as the API server reports it. */
export interface ListedNamespace
  extends Omit<ObservedNamespace, "pods" | "queryError" | "nowEpochMs"> {
  readonly pods: readonly Pod[];
}

/** The sidecars and the status of one namespace. Expected failures are ClusterErrors. */
export class ClusterNamespace {
  readonly #access: ClusterAccess;
  readonly #namespace: string;

  private constructor(access: ClusterAccess, namespace: string) {
    this.#access = access;
    this.#namespace = namespace;
  }

  /** @throws {ClusterError} `NO_KUBECONFIG`, `KUBECONFIG_INVALID`. */
  static async open(options: NamespaceOptions): Promise<ClusterNamespace> {
    return new ClusterNamespace(await ClusterAccess.open(options.kubeconfig), options.namespace);
  }

  get kubeconfig(): KubeconfigOptions {
    return this.#access.kubeconfig;
  }

  close(): Promise<void> {
    return this.#access.close();
  }

  /**
   * The running sidecars, sorted by name.
   * @throws {ClusterError} `NO_PODS` or `NO_NAMESPACE`, among others.
   */
  async endpoints(): Promise<SidecarEndpoint[]> {
    const pods = await this.#pods();
    if (pods.length === 0) await this.#assertExists();
    return this.#endpointsOf(pods, `no pod with a sidecar runs in namespace ${this.#namespace}`);
  }

  /**
   * The running sidecars that should have a queue of the Demand, sorted by name.
   * @throws {ClusterError} `UNKNOWN_DEMAND`, `NOT_INSTALLED` or `NO_PODS`, among others.
   */
  async endpointsOfDemand(name: string): Promise<SidecarEndpoint[]> {
    const demands = await this.#demands();
    const found = demands.find(({ resource }) => resource.metadata.name === name);
    if (demands.length === 0) await this.#assertExists();
    if (found === undefined) throw this.#unknownDemand(name, demands);
    const pods = (await this.#pods()).filter(
      (it) => !found.ok || isPodOfDemand(found.resource, it),
    );
    return this.#endpointsOf(pods, `the Demand ${name} selects no running pod with a sidecar`);
  }

  /**
   * Reads pods and resources, and live numbers from the sidecars that respond.
   * @throws {ClusterError} `NOT_INSTALLED` or `NO_NAMESPACE`, among others.
   */
  async status(nowEpochMs: number): Promise<ClusterStatus> {
    const { pods, ...listed } = await this.list(nowEpochMs);
    const { results, queryError } = await queryPods(pods.filter(canRespond), (pod) =>
      fetchReportWithTenants(this.endpointOf(pod)),
    );
    const observed = pods.map((pod) => ({ pod, report: results.get(pod) }));
    return clusterStatus({ ...listed, pods: observed, queryError, nowEpochMs });
  }

  /**
   * Reads pods and resources, and asks no sidecar.
   * @throws {ClusterError} `NOT_INSTALLED` or `NO_NAMESPACE`, among others.
   */
  async list(nowEpochMs: number): Promise<ListedNamespace> {
    const demands = await this.#demands();
    const [capabilities, tiers, pods] = await Promise.all([
      this.#capabilities(),
      this.#tiers(),
      this.#pods(),
    ]);
    const found = [demands, capabilities, tiers, pods];
    if (found.every(({ length }) => length === 0)) await this.#assertExists();
    const namespace = this.#namespace;
    return {
      namespace,
      kubeconfig: this.kubeconfig,
      pods,
      demands,
      capabilities,
      tiers,
      sharedNodes: await needlesslySharedNodes(this.#access, pods),
      outside: await outsideFindings(this.#access, { namespace, pods, nowEpochMs }),
    };
  }

  endpointOf(pod: Pod): OpsEndpoint {
    return podEndpoint(this.#access.credentials, pod);
  }

  #assertExists(): Promise<void> {
    return assertNamespaceExists(this.#access, this.#namespace);
  }

  #endpointsOf(pods: readonly Pod[], none: string): SidecarEndpoint[] {
    const endpoints = pods.filter(isRunning).map((pod) => this.endpointOf(pod));
    if (endpoints.length > 0) return endpoints;
    const remedy = `To see pods without a sidecar: spillway check -n ${this.#namespace}`;
    throw new ClusterError("NO_PODS", { text: none, remedy }).aimedAt(this.kubeconfig);
  }

  /** The pods with the `injected` label, sorted by name. */
  async #pods(): Promise<Pod[]> {
    const selection = { namespace: this.#namespace, labelSelector: labels.injected };
    const pods = (await this.#access.list(types.pods, selection)) ?? [];
    return pods.toSorted((left, right) => (left.metadata.name < right.metadata.name ? -1 : 1));
  }

  async #demands(): Promise<ReadStored<StoredDemand>[]> {
    const found = await this.#access.list(types.demands, { namespace: this.#namespace });
    if (found === undefined) throw notInstalled().aimedAt(this.kubeconfig);
    return found.map((item) => storedKinds.Demand.read({ ...item, apiVersion, kind: "Demand" }));
  }

  async #capabilities(): Promise<ReadStored<StoredCapability>[]> {
    const found = await this.#access.list(types.capabilities, { namespace: this.#namespace });
    if (found === undefined) throw notInstalled().aimedAt(this.kubeconfig);
    return found.map((item) =>
      storedKinds.Capability.read({ ...item, apiVersion, kind: "Capability" }),
    );
  }

  async #tiers(): Promise<ReadStored<StoredSessionTier>[]> {
    const found = await this.#access.list(types.tiers, { namespace: this.#namespace });
    if (found === undefined) throw notInstalled().aimedAt(this.kubeconfig);
    return found.map((item) =>
      storedKinds.SessionTier.read({ ...item, apiVersion, kind: "SessionTier" }),
    );
  }

  #unknownDemand(name: string, demands: readonly ReadStored<StoredDemand>[]): ClusterError {
    const known = demands.map(({ resource }) => resource.metadata.name);
    const near = nearestName(name, known);
    const existing = known.length === 0 ? "none" : known.slice(0, 10).join(", ");
    const text = `namespace ${this.#namespace} has no Demand ${name} (existing ones: ${existing})`;
    const remedy = near === undefined ? "Write the name of one of them." : `Did you mean ${near}?`;
    return new ClusterError("UNKNOWN_DEMAND", { text, remedy });
  }
}

function notInstalled(): ClusterError {
  const text = `the cluster does not know the resources of ${apiVersion}`;
  const remedy = "Install the chart. Without Helm: kubectl apply --server-side -f crds/";
  return new ClusterError("NOT_INSTALLED", { text, remedy });
}
