/** The objects that have the trust bundle: ConfigMaps for pods, and the webhook's configuration. */
import { fieldManagers, ownObjects } from "../manifests/index.ts";
import {
  type ApiClient,
  ApiError,
  type ApiObject,
  type ResourceType,
  resourceType,
} from "../kubernetes/index.ts";
import { type InjectionMap, injectionMaps } from "./injection-settings.ts";
import type { TrustPlace } from "./trust-bundle.ts";

const mark = { fieldManager: fieldManagers.trust };

export interface InjectionPlaceOptions {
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
export function injectionPlace(
  client: ApiClient,
  { namespace, operatorVersion }: InjectionPlaceOptions,
): TrustPlace {
  const place = { namespace, name: ownObjects.injection };
  return {
    name: `ConfigMap ${place.name}`,
    async keep(bundlePem) {
      const stored = (await found(client, place))?.data;
      const isSame = stored?.["trustBundle"] === bundlePem;
      if (isSame && stored["operatorVersion"] === operatorVersion) return;
      const data = { trustBundle: bundlePem, operatorVersion };
      await client.apply(injectionMaps, { metadata: place, ...{ data } }, mark);
    },
  };
}

/**
 * The ConfigMap with the key `trustBundle` for the pods of the discovery agent.
 * @param client a guarded client, so that only the leader writes.
 * @param namespace the agents' namespace.
 */
export function discoveryAgentPlace(client: ApiClient, namespace: string): TrustPlace {
  const place = { namespace, name: ownObjects.discoveryTrust };
  return {
    name: `ConfigMap ${namespace}/${place.name}`,
    async keep(bundlePem) {
      const stored = (await found(client, place))?.data;
      if (stored?.["trustBundle"] === bundlePem) return;
      const data = { trustBundle: bundlePem };
      await client.apply(injectionMaps, { metadata: place, ...{ data } }, mark);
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
export function webhookPlace(client: ApiClient): TrustPlace {
  const name = ownObjects.webhookConfiguration;
  return {
    name: `MutatingWebhookConfiguration ${name}`,
    async keep(bundlePem) {
      const { webhooks = [] } = await client.get(webhookConfigurations, { name });
      const caBundle = Buffer.from(bundlePem).toString("base64");
      if (webhooks.every(({ clientConfig }) => clientConfig?.caBundle === caBundle)) return;
      const wished = webhooks.map((it) => ({ name: it.name, clientConfig: { caBundle } }));
      const object = { metadata: { name }, ...{ webhooks: wished } };
      await client.apply(webhookConfigurations, object, mark);
    },
  };
}

/**
 * Whether injection has a bundle to give to pods, which are refused without one. Any bundle will
 * do, because an operator of an earlier version, or with other settings, may lead until this
 * replica is ready.
 * @param namespace the operator's own namespace.
 */
export async function isTrustPlaced(client: ApiClient, namespace: string): Promise<boolean> {
  const map = await found(client, { namespace, name: ownObjects.injection });
  return (map?.data?.["trustBundle"] ?? "") !== "";
}

async function found(
  client: ApiClient,
  place: { readonly namespace: string; readonly name: string },
): Promise<InjectionMap | undefined> {
  try {
    return await client.get(injectionMaps, place);
  } catch (error) {
    if (error instanceof ApiError && error.code === "NOT_FOUND") return undefined;
    throw error;
  }
}
