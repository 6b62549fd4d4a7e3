/**
 * A cluster that injects sidecars, with helpers to get the injected pods. The operator's webhook
 * runs in this process, because an operator would restore the settings that these tests damage.
 */
import {
  admissionManifests,
  type InjectionSettings,
  type Json,
} from "../../operator/injection/index.ts";
import { decideAdmission } from "../../operator/injection/webhook/index.ts";
import { eventually } from "../support/eventually.ts";
import { markRefusals } from "./injection-refusals.ts";
import { injectionSettings, plainPod } from "../unit/operator/injection/injection-settings.ts";
import { webhookRig } from "../component/operator/injection/webhook/webhook-rig.ts";
import { type ApiObject, ApiRefusal } from "./api-client.ts";
import { type Cluster, sharedCluster } from "./cluster.ts";
import { operatorIdentity } from "./installed.ts";

const { namespace: operatorNamespace } = operatorIdentity;
const settingsPath = `/api/v1/namespaces/${operatorNamespace}/configmaps/spillway-injection`;

type Webhook = Awaited<ReturnType<typeof webhookRig>>;

let prepared: Promise<{ cluster: Cluster; webhook: Webhook }> | undefined;

/** Namespaces, and what stood in them before injection was installed. */
async function prepare(): Promise<{ cluster: Cluster; webhook: Webhook }> {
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
  const webhook = await webhookRig();
  cluster.webhookService.forwardTo([`127.0.0.1:${webhook.port}`]);
  return { cluster, webhook };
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
  readonly #webhook: Webhook;

  private constructor({ cluster, webhook }: { cluster: Cluster; webhook: Webhook }) {
    this.cluster = cluster;
    this.#webhook = webhook;
  }

  /** Installs the webhook, the policies and the settings on the shared control plane. */
  static async start(): Promise<InjectingCluster> {
    prepared ??= prepare();
    const injecting = new InjectingCluster(await prepared);
    await injecting.setSettings(injectionSettings);
    await injecting.applyAdmission();
    // A policy takes a moment until it is in force.
    await eventually(async () => await injecting.#isInForce(), {
      intervalMs: 200,
      what: "the policies in force",
    });
    return injecting;
  }

  /** Applies the policies, and the webhook's configuration with its CA. */
  async applyAdmission(watchNamespaces: readonly string[] = []): Promise<void> {
    const manifests = admissionManifests("webhook", { operatorNamespace, watchNamespaces });
    const items: ApiObject[] = JSON.parse(JSON.stringify(manifests));
    for (const { clientConfig } of items.flatMap(({ webhooks = [] }) => webhooks)) {
      clientConfig.caBundle = this.#webhook.caBundle;
    }
    const list = { apiVersion: "v1", kind: "List", items };
    await this.cluster.admin.kubectl(["apply", "--server-side", "-f", "-"], list);
  }

  /** Deletes the webhook's configuration, and waits until a policy refuses pods in its place. */
  async removeWebhook(): Promise<void> {
    const configuration = "mutatingwebhookconfiguration/inject.spillway.dev";
    await this.cluster.admin.kubectl(["delete", configuration]);
    await eventually(
      async () => (await this.refusal("labelled", plainPod())).includes("nothing added one"),
      { intervalMs: 200, what: "a refusal without the webhook" },
    );
  }

  /** Every policy that is asked about a pod: the API server takes them up one by one. */
  async #isInForce(): Promise<boolean> {
    if (!isInjected(await this.tryPod("labelled", plainPod()))) return false;
    for (const { pod } of markRefusals) {
      if ((await this.refusal("plain", pod)) === "") return false;
    }
    return true;
  }

  /** Applies the ConfigMap with this data and no other. */
  async setSettings(data: InjectionSettings): Promise<void> {
    const metadata = { name: "spillway-injection", namespace: operatorNamespace };
    const map = { apiVersion: "v1", kind: "ConfigMap", metadata, data };
    await this.cluster.admin.api.apply(settingsPath, map, "test");
    this.#webhook.decision.of = (request) => decideAdmission(request, data);
  }

  /** Takes the ConfigMap away. */
  async removeSettings(): Promise<void> {
    await this.cluster.admin.api.delete(settingsPath);
    this.#webhook.decision.of = (request) => decideAdmission(request, undefined);
  }

  /** Runs an action while the webhook fails every request. */
  async withFailingWebhook(action: () => Promise<void>): Promise<void> {
    const { decision } = this.#webhook;
    const working = decision.of;
    decision.of = () => {
      throw new Error("the test has broken the webhook");
    };
    await action().finally(() => {
      decision.of = working;
    });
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
