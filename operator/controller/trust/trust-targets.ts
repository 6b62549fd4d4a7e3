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
      const stored = (await getIfExists(client, injectionMaps, locator))?.data;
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
      const stored = (await getIfExists(client, injectionMaps, locator))?.data;
      if (stored?.["trustBundle"] === bundlePem) return;
      const data = { trustBundle: bundlePem };
      const map: InjectionMap = { metadata: locator, data };
      await client.apply(injectionMaps, map, applyOptions);
    },
  };
}

/** Source: Kubernetes API, `admissionregistration.k8s.io/v1`. */
interface WebhookConfiguration extends ApiObject {
  readonly webhooks?: readonly {
    readonly name: string;
    readonly clientConfig?: {
      readonly caBundle?: string;
      readonly service?: { readonly path?: string };
    };
  }[];
}

function webhookConfigurations(kind: string): ResourceType<WebhookConfiguration> {
  const type = { group: "admissionregistration.k8s.io", version: "v1", namespaced: false };
  return resourceType<WebhookConfiguration>({ ...type, plural: `${kind.toLowerCase()}s`, kind });
}

/**
 * The `caBundle` of each webhook in the configuration. The chart owns the other fields.
 * @param client a guarded client, so that only the leader writes.
 */
export function webhookTarget(client: ApiClient): TrustTarget {
  const name = ownObjects.webhookConfiguration;
  const type = webhookConfigurations("MutatingWebhookConfiguration");
  return {
    name: `${type.kind} ${name}`,
    async publish(bundlePem) {
      const { webhooks = [] } = await client.get(type, { name });
      const caBundle = Buffer.from(bundlePem).toString("base64");
      if (webhooks.every(({ clientConfig }) => clientConfig?.caBundle === caBundle)) return;
      const desired = webhooks.map((it) => ({ name: it.name, clientConfig: { caBundle } }));
      const object: WebhookConfiguration = { metadata: { name }, webhooks: desired };
      await client.apply(type, object, applyOptions);
    },
  };
}

/** The same for evictions, with the secret path. A chart value removes this configuration. */
export function evictionTarget(client: ApiClient, pathOf: () => string): TrustTarget {
  const name = ownObjects.evictionWebhook;
  const type = webhookConfigurations("ValidatingWebhookConfiguration");
  return {
    name: `${type.kind} ${name}`,
    async publish(bundlePem) {
      const [stored] = (await getIfExists(client, type, { name }))?.webhooks ?? [];
      const [caBundle, path] = [Buffer.from(bundlePem).toString("base64"), pathOf()];
      const { clientConfig: found } = stored ?? {};
      if (found === undefined || (found.caBundle === caBundle && found.service?.path === path))
        return;
      const clientConfig = { caBundle, ...(found.service && { service: { path } }) };
      const object: WebhookConfiguration = {
        metadata: { name },
        webhooks: [{ name, clientConfig }],
      };
      await client.apply(type, object, applyOptions);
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
  const map = await getIfExists(client, injectionMaps, { namespace, name: ownObjects.injection });
  return (map?.data?.["trustBundle"] ?? "") !== "";
}

async function getIfExists<T extends ApiObject>(
  client: ApiClient,
  type: ResourceType<T>,
  locator: { readonly namespace?: string; readonly name: string },
): Promise<T | undefined> {
  try {
    return await client.get(type, locator);
  } catch (error) {
    if (error instanceof ApiError && error.code === "NOT_FOUND") return undefined;
    throw error;
  }
}
