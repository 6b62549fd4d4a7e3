import { ownObjects } from "../manifests/index.ts";
import {
  type ApiClient,
  type ApiObject,
  ResourceCache,
  type ResourceType,
  resourceType,
  type RuntimeMetrics,
  type RuntimeDependencies,
} from "../kubernetes/index.ts";
import { slimMetadata } from "./cache/slim-metadata.ts";

/** The ConfigMap with the settings of injection. */
export interface InjectionMap extends ApiObject {
  readonly data?: Readonly<Record<string, string>>;
}

export const injectionMaps: ResourceType<InjectionMap> = resourceType<InjectionMap>({
  group: "",
  version: "v1",
  plural: "configmaps",
  kind: "ConfigMap",
  namespaced: true,
});

export interface InjectionSettingsComponents {
  readonly client: ApiClient;
  readonly dependencies: RuntimeDependencies;
  readonly metrics: RuntimeMetrics;
  /** The operator's own namespace. */
  readonly namespace: string;
}

/** An informer cache of the one ConfigMap that has the settings of injection. */
export class InjectionSettingsCache {
  readonly #cache: ResourceCache<InjectionMap>;
  readonly #key: string;

  constructor(components: InjectionSettingsComponents) {
    const { namespace } = components;
    this.#key = `${namespace}/${ownObjects.injection}`;
    this.#cache = new ResourceCache<InjectionMap>(
      {
        resource: injectionMaps,
        name: "injection-settings",
        namespace,
        // With this selector, RBAC authorizes the list and watch by `resourceNames`.
        fieldSelector: `metadata.name=${ownObjects.injection}`,
        transform: ({ metadata, data }) => ({
          metadata: slimMetadata(metadata),
          ...(data === undefined ? {} : { data }),
        }),
      },
      components,
    );
  }

  /** Whether the initial list has completed. */
  get hasSynced(): boolean {
    return this.#cache.hasSynced;
  }

  /** The ConfigMap's data, or undefined while it does not exist. */
  get settings(): Readonly<Record<string, string>> | undefined {
    const map = this.#cache.get(this.#key);
    return map === undefined ? undefined : (map.data ?? {});
  }

  /** Calls back whenever the settings may have changed. */
  onChange(handler: () => void): void {
    this.#cache.onChange(handler);
  }

  /** Starts the watch. Idempotent. */
  start(): void {
    this.#cache.start();
  }

  /** Stops the watch for good. */
  async stop(): Promise<void> {
    await this.#cache.stop();
  }
}
