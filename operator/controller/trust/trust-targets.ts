/** The objects that have the trust bundle: ConfigMaps for pods, and the webhook's configuration. */
import { fieldManagers, ownObjects } from "../../manifests/index.ts";
import {
  type ApiClient,
  ApiError,
  type ApiObject,
  type ResourceType,
  resourceType,
} from "../../kubernetes/index.ts";
import { type InjectionMap, injectionMaps } from "../injection-settings.ts";
import type { TrustTarget } from "./trust-bundle.ts";

const applyOptions = { fieldManager: fieldManagers.trust };

export interface InjectionTargetOptions {
  /** The operator's own namespace. */
  readonly namespace: string;
  /** This program's version, which is written beside the bundle. */
  readonly operatorVersion: string;
}

/**
 * The keys `trustBundle` and `operatorVersion` of the injection ConfigMap. The chart owns the other
 * keys. `spillway check` reads the version to see which operator leads. A pod that is injected
 * without the bundle cannot attach.
 * @param client a guarded client, so that only the leader writes.
 */
export function injectionTarget(
  client: ApiClient,
  { namespace, operatorVersion }: InjectionTargetOptions,
): TrustTarget {
  const locator = { namespace, name: ownObjects.injection };
  return {
    name: `ConfigMap ${locator.name}`,
    async publish(bundlePem) {
      const stored = (await getConfigMap(client, locator))?.data;
      const isSame = stored?.["trustBundle"] === bundlePem;
      if (isSame && stored["operatorVersion"] === operatorVersion) return;
      const data = { trustBundle: bundlePem, operatorVersion };
      const map: InjectionMap = { metadata: locator, data };
      await client.apply(injectionMaps, map, applyOptions);
    },
  };
}

/**
 * The ConfigMap with the key `trustBundle` for the pods of the discovery agent.
 * @param client a guarded client, so that only the leader writes.
 * @param namespace the agents' namespace.
 */
export function discoveryAgentTarget(client: ApiClient, namespace: string): TrustTarget {
  const locator = { namespace, name: ownObjects.discoveryTrust };
  return {
    name: `ConfigMap ${namespace}/${locator.name}`,
    async publish(bundlePem) {
      const stored = (await getConfigMap(client, locator))?.data;
      if (stored?.["trustBundle"] === bundlePem) return;
      const data = { trustBundle: bundlePem };
      const map: InjectionMap = { metadata: locator, data };
      await client.apply(injectionMaps, map, applyOptions);
    },
  };
}

/** Source: Kubernetes API, `admissionregistration.k8s.io/v1` MutatingWebhookConfiguration. */
interface WebhookConfiguration extends ApiObject {
  readonly webhooks?: readonly {
    readonly name: string;
    readonly clientConfig?: { readonly caBundle?: string };
  }[];
}

const webhookConfigurations: ResourceType<WebhookConfiguration> =
  resourceType<WebhookConfiguration>({
    group: "admissionregistration.k8s.io",
    version: "v1",
    plural: "mutatingwebhookconfigurations",
    kind: "MutatingWebhookConfiguration",
    namespaced: false,
  });

/**
 * The `caBundle` of each webhook in the configuration. The chart owns the other fields.
 * @param client a guarded client, so that only the leader writes.
 */
export function webhookTarget(client: ApiClient): TrustTarget {
  const name = ownObjects.webhookConfiguration;
  return {
    name: `MutatingWebhookConfiguration ${name}`,
    async publish(bundlePem) {
      const { webhooks = [] } = await client.get(webhookConfigurations, { name });
      const caBundle = Buffer.from(bundlePem).toString("base64");
      if (webhooks.every(({ clientConfig }) => clientConfig?.caBundle === caBundle)) return;
      const desired = webhooks.map((it) => ({ name: it.name, clientConfig: { caBundle } }));
      const object = { metadata: { name }, webhooks: desired };
      await client.apply(webhookConfigurations, object, applyOptions);
    },
  };
}

/**
 * Whether injection has a bundle to give to pods, which are refused without one. Any bundle will
 * do, because an operator of an earlier version, or with other settings, may lead until this
 * replica is ready.
 * @param namespace the operator's own namespace.
 */
export async function isTrustPublished(client: ApiClient, namespace: string): Promise<boolean> {
  const map = await getConfigMap(client, { namespace, name: ownObjects.injection });
  return (map?.data?.["trustBundle"] ?? "") !== "";
}

async function getConfigMap(
  client: ApiClient,
  locator: { readonly namespace: string; readonly name: string },
): Promise<InjectionMap | undefined> {
  try {
    return await client.get(injectionMaps, locator);
  } catch (error) {
    if (error instanceof ApiError && error.code === "NOT_FOUND") return undefined;
    throw error;
  }
}
