/** A cluster whose API server injects sidecars, with helpers to get the injected pods. */
import type { Json } from "../../operator/injection/index.ts";
import { admissionManifests } from "../../operator/injection/index.ts";
import { eventually } from "../support/eventually.ts";
import { markRefusals, settingRefusals, shapeRefusals } from "../support/injection-refusals.ts";
import { injectionSettings, plainPod } from "../support/injection-settings.ts";
import { type ApiObject, ApiRefusal } from "./api-client.ts";
import { type Cluster, sharedCluster } from "./cluster.ts";
import { operatorIdentity } from "./installed.ts";

const { namespace: operatorNamespace } = operatorIdentity;
const settingsPath = `/api/v1/namespaces/${operatorNamespace}/configmaps/spillway-injection`;

let prepared: Promise<Cluster> | undefined;

/** Namespaces, and what stood in them before injection was installed. */
async function prepare(): Promise<Cluster> {
  const cluster = await sharedCluster();
  const inject = { "spillway.dev/inject": "true" };
  const restricted = { "pod-security.kubernetes.io/enforce": "restricted" };
  await cluster.addNamespace(operatorNamespace);
  await cluster.addNamespace("plain");
  await cluster.addNamespace("labelled", inject);
  await cluster.addNamespace("restricted", { ...inject, ...restricted });
  for (const namespace of ["plain", "labelled"]) {
    const later = deploymentOf("later", plainPod({}, newerMark));
    await cluster.admin.kubectl(["apply", "-n", namespace, "-f", "-"], later);
  }
  const old = deploymentOf("old", plainPod({}, { annotations: { "spillway.dev/old": "yes" } }), 0);
  await cluster.admin.kubectl(["apply", "-n", "plain", "-f", "-"], old);
  return cluster;
}

/** As a later version's, before a rollback to this one. */
export const newerMark = { annotations: { "spillway.dev/newer": "1" } } as const;

/** A Deployment of a pod. */
export function deploymentOf(name: string, pod: Json, replicas = 1): object {
  const { metadata, spec } = JSON.parse(JSON.stringify(pod));
  const labels = { app: name, ...metadata.labels };
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name },
    spec: {
      replicas,
      selector: { matchLabels: { app: name } },
      template: { metadata: { ...metadata, name: undefined, labels }, spec },
    },
  };
}

/**
 * Namespaces: `labelled` opts in, `restricted` too and is under Pod
 * Security `restricted`, `plain` does not opt in.
 */
export class InjectingCluster {
  readonly cluster: Cluster;

  private constructor(cluster: Cluster) {
    this.cluster = cluster;
  }

  /** The policies and settings of an installation, in force on the shared control plane. */
  static async start(): Promise<InjectingCluster> {
    prepared ??= prepare();
    const injecting = new InjectingCluster(await prepared);
    await injecting.setSettings(injectionSettings);
    const items = admissionManifests("policy", { operatorNamespace });
    const list = { apiVersion: "v1", kind: "List", items };
    await injecting.cluster.admin.kubectl(["apply", "--server-side", "-f", "-"], list);
    // A policy takes a moment until it is in force.
    await eventually(async () => await injecting.#isInForce(), {
      intervalMs: 200,
      what: "the policies in force",
    });
    return injecting;
  }

  /** Every policy that is asked about a pod: the API server takes them up one by one. */
  async #isInForce(): Promise<boolean> {
    if (!isInjected(await this.tryPod("labelled", plainPod()))) return false;
    for (const { pod } of [...markRefusals, ...shapeRefusals, ...settingRefusals]) {
      if ((await this.refusal("labelled", pod)) === "") return false;
    }
    return true;
  }

  /** Applies the ConfigMap with this data and no other. */
  async setSettings(data: Readonly<Record<string, string>>): Promise<void> {
    const metadata = { name: "spillway-injection", namespace: operatorNamespace };
    const map = { apiVersion: "v1", kind: "ConfigMap", metadata, data };
    await this.cluster.admin.api.apply(settingsPath, map, "test");
  }

  /** Takes the ConfigMap away. */
  async removeSettings(): Promise<void> {
    await this.cluster.admin.api.delete(settingsPath);
  }

  /** A pod as the API server would have it. */
  async tryPod(namespace: string, pod: Json): Promise<ApiObject> {
    const path = `/api/v1/namespaces/${namespace}/pods?dryRun=All`;
    return await this.cluster.admin.api.create(path, pod as object);
  }

  /** Why the API server does not take a pod; empty when it does. */
  async refusal(namespace: string, pod: Json): Promise<string> {
    try {
      await this.tryPod(namespace, pod);
      return "";
    } catch (error) {
      if (error instanceof ApiRefusal) return error.message;
      throw error;
    }
  }
}

/** Whether injection marked a pod. */
export function isInjected(pod: ApiObject): boolean {
  return pod.metadata.labels?.["spillway.dev/injected"] === "true";
}
