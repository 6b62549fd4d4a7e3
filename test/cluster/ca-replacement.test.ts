/**
 * Replaces the CA in one step with the commands of `docs/operations/upgrade.md`. There are two
 * replicas, injection by webhook, and a sidecar that is already running. The test simulates the
 * kubelet and the Deployment: a deleted pod is replaced at once, and terminates later. Finally,
 * another CA is written into the Secret.
 */
import { randomBytes, X509Certificate } from "node:crypto";
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import { afterAll, beforeAll, expect, test } from "vitest";
import { mutatingWebhook } from "../../operator/injection/index.ts";
import { encodeCaState } from "../../operator/control/identity/ca-state.ts";
import { createCa } from "../../runtime/identity/certificate.ts";
import { eventually } from "../support/eventually.ts";
import { injectionSettings, plainPod } from "../unit/operator/injection/injection-settings.ts";
import { tierManifest } from "../support/manifests.ts";
import { repository } from "../support/running-folder.ts";
import {
  type ApiObject,
  type Cluster,
  createPod,
  installOperator,
  operatorIdentity,
  startCluster,
} from "./index.ts";
import { leaderOf, type OperatorProcess, startOperator } from "./operator-process.ts";
import { ServiceAddress } from "./service-address.ts";
import { type SidecarProcess, startSidecar } from "./sidecar-process.ts";
import { collection, conditionOf } from "./workload.ts";

const own = `/api/v1/namespaces/${operatorIdentity.namespace}`;
const secretPath = `${own}/secrets/spillway-authority`;
const settingsPath = `${own}/configmaps/spillway-injection`;
const webhookPath =
  "/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations/inject.spillway.dev";
const waiting = { intervalMs: 200 } as const;

let cluster: Cluster;
let control: ServiceAddress;
let replicas: readonly OperatorProcess[] = [];
/** All that were started. */
const operators: OperatorProcess[] = [];
const sidecars: SidecarProcess[] = [];

beforeAll(async () => {
  cluster = await startCluster({ controllers: true });
  await installOperator(cluster, { injection: "webhook" });
  await cluster.addNamespace("shop", { "spillway.dev/inject": "true" });
  control = await ServiceAddress.open([]);
  await applyInstallation();
  replicas = await startReplicas(["old-0", "old-1"]);
  await cluster.admin.api.create(collection("shop", "sessiontiers"), tierManifest() as object);
});

afterAll(async () => {
  for (const it of sidecars) await it.process.stop();
  await Promise.all(operators.map((it) => it.stop()));
  await control?.close();
  await cluster.stop();
});

/** The settings and the webhook's configuration, as the chart has them. */
async function applyInstallation(): Promise<void> {
  const { namespace } = operatorIdentity;
  // These two are the operator's.
  const data = { ...injectionSettings, trustBundle: undefined, operatorVersion: undefined };
  const metadata = { name: "spillway-injection", namespace };
  const settings = { apiVersion: "v1", kind: "ConfigMap", metadata, data };
  const items = [settings, mutatingWebhook({ operatorNamespace: namespace })];
  const list = { apiVersion: "v1", kind: "List", items };
  await cluster.admin.kubectl(["apply", "--server-side", "-f", "-"], list);
}

/** Starts replicas and sends to them whoever asks; done when all are ready. */
async function startReplicas(names: readonly string[]): Promise<readonly OperatorProcess[]> {
  const made = names.map(async (name) => {
    const operator = await startOperator(cluster, name, { hasWebhook: true });
    operators.push(operator);
    await cluster.admin.api.merge(`${own}/pods/${name}`, {
      metadata: { labels: { "app.kubernetes.io/component": "operator" } },
    });
    return operator;
  });
  const started = await Promise.all(made);
  cluster.webhookService.forwardTo(started.map((it) => it.webhookAddress));
  control.forwardTo(started.map((it) => it.controlAddress));
  return started;
}

/** The certificates of authorities as they stand, each PEM. */
async function standing(): Promise<{ trusted: string; ofWebhook: string[] }> {
  const settings = await cluster.admin.api.get(settingsPath);
  const { webhooks } = await cluster.admin.api.get(webhookPath);
  const bundles = (webhooks as { clientConfig: { caBundle?: string } }[]).map(
    ({ clientConfig }) => clientConfig.caBundle ?? "",
  );
  return {
    trusted: String(settings["data"].trustBundle),
    ofWebhook: bundles.map((it) => Buffer.from(it, "base64").toString()),
  };
}

/** The Secret's data as text. */
async function stored(): Promise<Readonly<Record<string, string>>> {
  const data = (await cluster.admin.api.get(secretPath))["data"] as Record<string, string>;
  const texts = Object.entries(data).map(
    ([key, value]) => [key, Buffer.from(value, "base64").toString()] as const,
  );
  return Object.fromEntries(texts);
}

/** The certificate of the replica's webhook. */
async function shown({ webhookAddress }: OperatorProcess): Promise<X509Certificate> {
  const port = Number(webhookAddress.split(":")[1]);
  const socket = connect({ host: "127.0.0.1", port, rejectUnauthorized: false });
  await once(socket, "secureConnect");
  const { raw } = socket.getPeerCertificate();
  socket.destroy();
  return new X509Certificate(raw);
}

/** Waits until an opted-in pod is injected. @returns it. */
async function injected(): Promise<ApiObject> {
  return await eventually(
    async () => {
      const path = "/api/v1/namespaces/shop/pods?dryRun=All";
      const pod = await cluster.admin.api.create(path, plainPod() as object);
      expect(pod.metadata.labels?.["spillway.dev/injected"]).toBe("true");
      return pod;
    },
    { ...waiting, what: "an injected pod" },
  );
}

/** A pod of the application and its sidecar. The webhook injects it. */
async function addSidecar(name: string): Promise<SidecarProcess> {
  const place = { namespace: "shop", name, labels: { app: "web" } };
  const pod = await createPod(cluster.admin.api, { ...place, injected: false });
  const sidecar = await startSidecar(cluster, pod, control.address);
  sidecars.push(sidecar);
  return sidecar;
}

/** Waits until so many sidecars are attached. */
async function attached(count: number): Promise<void> {
  await eventually(
    async () => {
      const texts = await Promise.all(replicas.map((it) => it.metrics()));
      const streams = texts.map((it) => /^spillway_operator_control_streams (\d+)$/m.exec(it)?.[1]);
      expect(streams.map(Number).reduce((sum, it) => sum + it, 0)).toBe(count);
      return true;
    },
    { ...waiting, what: `${count} attached sidecars` },
  );
}

/** Waits until the resource that selects a pod says that it is cut off; `check` repeats it. */
async function namedWithRemedy(pod: string): Promise<void> {
  const path = `${collection("shop", "sessiontiers")}/carts`;
  const { message } = await eventually(
    async () => {
      const ready = conditionOf(await cluster.admin.api.get(path), "Ready");
      return ready?.reason === "AuthorityReplaced" ? ready : undefined;
    },
    { ...waiting, what: "the condition" },
  );
  expect(message).toContain(`Replace the pods: create pod shop/${pod} again`);
  const cli = join(repository, "dist/cli/main.js");
  const args = [cli, "check", "--kubeconfig", cluster.admin.kubeconfig];
  const checked = spawnSync(process.execPath, args, { encoding: "utf8" });
  expect(checked.status).toBe(1);
  expect(checked.stdout).toMatch(/^bad +resources /m);
  expect(checked.stdout).toContain(message);
}

/** The first commands of the page's part, each in words. */
function pageCommands(): string[][] {
  const page = readFileSync(join(repository, "docs/operations/upgrade.md"), "utf8");
  const block = page.split("replaced at once")[1]?.split("```sh\n")[1]?.split("```")[0];
  return (block ?? "")
    .trim()
    .split("\n")
    .map((line) => line.split(" "));
}

/** A replica looked for the Secret and found none. */
function missedSecret(name: string): boolean {
  const looked = cluster.audit.read(
    ({ user, requestURI, responseStatus }) =>
      user.extra?.["authentication.kubernetes.io/pod-name"]?.[0] === name &&
      requestURI.startsWith(secretPath) &&
      responseStatus?.code === 404,
  );
  return looked.length >= 2;
}

/** Plays kubelet and Deployment for replicas whose pods are being deleted. */
async function replaced(old: readonly OperatorProcess[]): Promise<readonly OperatorProcess[]> {
  for (const operator of old) {
    await eventually(
      async () => {
        const pod = await cluster.admin.api.get(`${own}/pods/${operator.name}`);
        return "deletionTimestamp" in pod.metadata;
      },
      { ...waiting, what: `the end of ${operator.name} asked for` },
    );
  }
  const names = ["new-0", "new-1"];
  const made = startReplicas(names);
  // The old leader leads on for as long as it may: nobody makes an authority beside it.
  await eventually(() => names.every(missedSecret), waiting);
  expect(await cluster.admin.api.find(secretPath)).toBeUndefined();
  const missing = "Secret spillway-system/spillway-authority is missing";
  await eventually(() => names.every((name) => cluster.log(name).includes(missing)), waiting);
  // The leader first: another old one may come to power for a moment.
  const leader = await leaderOf(old);
  for (const it of [leader, ...old]) await it.stop();
  for (const operator of old) await cluster.admin.api.delete(`${own}/pods/${operator.name}`);
  return await made;
}

test("the documented commands replace the CA, and the old one is no longer trusted", {
  timeout: 150_000,
}, async () => {
  const before = await stored();
  const old = await addSidecar("of-before");
  await attached(1);
  expect(JSON.stringify(await injected())).toContain(JSON.stringify(before["current.crt"]));

  const [deleteSecret = [], deletePods = [], rolledOut = [], ...others] = pageCommands();
  expect(others).toEqual([]);
  await cluster.admin.kubectl(deleteSecret.slice(1));
  const deleted = cluster.admin.kubectl(deletePods.slice(1));
  [replicas] = await Promise.all([replaced(replicas), deleted]);
  expect(rolledOut.slice(1, 4)).toEqual(["rollout", "status", "deployment/spillway-operator"]);

  const after = await stored();
  const authority = after["current.crt"] ?? "";
  expect(Object.keys(after).sort()).toEqual(["announcement.key", "current.crt", "current.key"]);
  for (const key of Object.keys(after)) expect(after[key], key).not.toBe(before[key]);
  await eventually(
    async () => {
      const { trusted, ofWebhook } = await standing();
      expect([trusted, ...ofWebhook]).toEqual([trusted, ...ofWebhook].map(() => authority));
      return true;
    },
    { ...waiting, what: "the new authority where it is trusted" },
  );
  const { publicKey } = new X509Certificate(authority);
  for (const it of replicas) expect((await shown(it)).verify(publicKey)).toBe(true);
  expect(JSON.stringify(await injected())).toContain(JSON.stringify(authority));

  // The sidecar of before asks the new operators, and does not believe them.
  const told = old.process.log.length;
  await eventually(() => /certificate/.test(old.process.log.slice(told)), waiting);
  await namedWithRemedy("of-before");
  await addSidecar("made-anew");
  await attached(1);
  expect((await standing()).trusted).toBe(authority);
});

test("a CA written into the Secret is adopted by the operators and connected sidecars", {
  timeout: 150_000,
}, async () => {
  const written = await anotherAuthority();
  const data = Object.fromEntries(
    Object.entries(written).map(([key, text]) => [key, Buffer.from(text).toString("base64")]),
  );
  const [made] = sidecars.slice(-1);
  const told = made?.process.log.length ?? 0;
  await cluster.admin.api.merge(secretPath, { data });
  // Each operator looks once a minute.
  await eventually(
    async () => {
      expect((await standing()).trusted).toBe(written["current.crt"]);
      return true;
    },
    { ...waiting, timeoutMs: 70_000, what: "the written authority where it is trusted" },
  );
  await eventually(() => made?.process.log.slice(told).includes("received a certificate"), waiting);
  // The webhook's certificate follows within a minute, as docs/operations/upgrade.md says.
  await eventually(
    async () => {
      await addSidecar("made-later");
      return true;
    },
    { ...waiting, timeoutMs: 70_000, what: "a pod under the written authority" },
  );
  await attached(2);
});

/** What the Secret of another installation holds. */
async function anotherAuthority(): Promise<Readonly<Record<string, string>>> {
  const validity = { nowMs: Date.now(), validForMs: 365 * 24 * 3_600_000 };
  const current = await createCa({ clusterId: "cluster", ...validity });
  const announcementSecret = randomBytes(32).toString("base64");
  return encodeCaState({ current, announcementSecret });
}
