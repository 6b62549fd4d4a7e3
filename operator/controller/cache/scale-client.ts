import { fieldManagers, unscaledNamespaces } from "../../manifests/index.ts";
import {
  type Action,
  parseLabelSelector,
  type ScaleTarget,
  type SelectedPod,
  selectedPods,
} from "../../reconcile/index.ts";
import {
  type ApiClient,
  ApiError,
  type ApiObject,
  type ResourceType,
  resourceType,
} from "../../kubernetes/index.ts";
import type { StoredCapability } from "../../../resources/index.ts";

/** Source: Kubernetes API, `autoscaling/v1` Scale. */
interface Scale extends ApiObject {
  readonly spec?: { readonly replicas?: number };
  readonly status?: { readonly replicas?: number; readonly selector?: string };
}

function scalable(kind: "Deployment" | "StatefulSet"): ResourceType<Scale> {
  const plural = kind === "Deployment" ? "deployments" : "statefulsets";
  return resourceType<Scale>({ group: "apps", version: "v1", plural, kind, namespaced: true });
}

const targets = { Deployment: scalable("Deployment"), StatefulSet: scalable("StatefulSet") };

const subresource = "scale";

/** Identifies a scale target. */
export interface TargetRef {
  readonly kind: keyof typeof targets;
  readonly namespace: string;
  readonly name: string;
}

/** A Capability's scale target. Undefined if its spec has no `scale`. */
export function targetOf({ metadata, spec }: StoredCapability): TargetRef | undefined {
  if (spec.scale === undefined) return undefined;
  const { kind, name } = spec.scale.targetRef;
  return { kind, namespace: metadata.namespace, name };
}

/** Reads and writes the `scale` subresource of targets. */
export class ScaleClient {
  readonly #client: ApiClient;
  readonly #excludedNamespaces: readonly string[];

  /**
   * @param client a guarded client, so that only the leader writes.
   * @param operatorNamespace nothing is scaled in this namespace.
   */
  constructor(client: ApiClient, operatorNamespace: string) {
    this.#client = client;
    this.#excludedNamespaces = unscaledNamespaces(operatorNamespace);
  }

  /**
   * Reads a target.
   * @param selected the Capability's pods. The result says which of them belong to the target.
   * @throws {ApiError} if the request fails.
   */
  async read(
    { kind, ...locator }: TargetRef,
    selected: readonly SelectedPod<unknown>[],
    signal: AbortSignal,
  ): Promise<ScaleTarget> {
    if (this.#excludedNamespaces.includes(locator.namespace))
      return { found: false, why: "NotHere" };
    try {
      const found = await this.#client.get(targets[kind], { ...locator, subresource }, { signal });
      const selector = parseLabelSelector(found.status?.selector ?? "");
      const own = selector === undefined ? [] : selectedPods(selector, selected);
      return {
        found: true,
        replicas: found.spec?.replicas ?? 0,
        pods: found.status?.replicas ?? found.spec?.replicas ?? 0,
        resourceVersion: found.metadata.resourceVersion ?? "",
        podUids: new Set(own.map(({ pod }) => pod.uid)),
      };
    } catch (error) {
      const code = error instanceof ApiError ? error.code : undefined;
      if (code === "NOT_FOUND") return { found: false, why: "NotFound" };
      if (code === "FORBIDDEN") return { found: false, why: "Forbidden" };
      throw error;
    }
  }

  /**
   * Sets the replicas, if the target has not changed since it was read.
   * @throws {ApiError} `CONFLICT` if it has.
   */
  async scale(
    { kind, ...locator }: TargetRef,
    { replicas, resourceVersion }: Extract<Action, { type: "scale" }>,
  ): Promise<void> {
    const patch = { metadata: { resourceVersion }, spec: { replicas } };
    await this.#client.patch(
      targets[kind],
      { ...locator, subresource },
      { type: "merge", patch, fieldManager: fieldManagers.scaleIn },
    );
  }
}
