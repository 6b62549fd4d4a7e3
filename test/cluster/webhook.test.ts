/**
 * Injection by webhook on a real API server: two replicas of the operator behind one Service. Pods
 * that did not opt in start whatever becomes of it.
 */
import { randomBytes, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { connect } from "node:tls";
import { afterAll, beforeAll, expect, test } from "vitest";
import {
  at,
  injectedPod,
  type Json,
  mutatingWebhook,
  reliefObjects,
} from "../../operator/injection/index.ts";
import { type CaState, encodeCaState } from "../../operator/control/identity/ca-state.ts";
import { createCa } from "../../runtime/identity/certificate.ts";
import { eventually } from "../support/eventually.ts";
import { injectionSettings, plainPod } from "../unit/operator/injection/injection-settings.ts";
import { podShapes } from "./pod-shapes.ts";
import {
  type ApiObject,
  type Cluster,
  installOperator,
  operatorIdentity,
  operatorUser,
  startCluster,
} from "./index.ts";
import { creationCost } from "./creation-cost.ts";
import { leaderOf, type OperatorProcess, startOperator } from "./operator-process.ts";
import { grantedTo, unused } from "./permissions.ts";

const { namespace: operatorNamespace } = operatorIdentity;
const hourMs = 3_600_000;
const configurations = "/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations";
const settingsPath = `/api/v1/namespaces/${operatorNamespace}/configmaps/spillway-injection`;
/** From the start of the operators on; a leader looks after its authority every minute. */
const newSignerAfterMs = 40_000;

let cluster: Cluster;
const operators: OperatorProcess[] = [];

beforeAll(async () => {
  cluster = await startCluster({ controllers: true });
  await installOperator(cluster, { injection: "webhook" });
  await cluster.addNamespace("labelled", { "spillway.dev/inject": "true" });
  await cluster.addNamespace("plain");
  const configuration = mutatingWebhook({ operatorNamespace });
  await cluster.admin.kubectl(["apply", "--server-side", "-f", "-"], configuration);
  await cluster.admin.api.create(`/api/v1/namespaces/${operatorNamespace}/secrets`, {
    apiVersion: "v1",
    kind: "Secret",
    metadata: { name: "spillway-authority" },
    stringData: encodeCaState(await authorityThatChanges()),
  });
  for (const name of ["spillway-operator-0", "spillway-operator-1"]) {
    operators.push(await startOperator(cluster, name, { hasWebhook: true }));
  }
  cluster.webhookService.forwardTo(operators.map((it) => it.webhookAddress));
  await leaderOf(operators);
});

afterAll(async () => {
  for (const it of operators) await it.stop();
  await cluster.stop();
});

/** Another authority signs a little after the operators have started. */
async function authorityThatChanges(): Promise<CaState> {
  const nowMs = Date.now();
  const validity = { clusterId: "cluster", validForMs: 365 * 24 * hourMs };
  return {
    current: await createCa({ ...validity, nowMs: nowMs - 241 * 24 * hourMs }),
    next: {
      ...(await createCa({ ...validity, nowMs: nowMs - 24 * hourMs })),
      sinceMs: nowMs + newSignerAfterMs - 24 * hourMs,
    },
    announcementSecret: randomBytes(32).toString("base64"),
  };
}

/** Applies the ConfigMap as the chart does, without what the operator owns. */
async function setSettings(data: Readonly<Record<string, string>>): Promise<void> {
  const metadata = { name: "spillway-injection", namespace: operatorNamespace };
  await cluster.admin.api.apply(
    settingsPath,
    { apiVersion: "v1", kind: "ConfigMap", metadata, data },
    "chart",
  );
}

const chartSettings = Object.fromEntries(
  Object.entries(injectionSettings).filter(
    ([key]) => key !== "trustBundle" && key !== "operatorVersion",
  ),
);

/** A pod as the API server would have it. */
async function tryPod(namespace: string, pod: Json = plainPod()): Promise<ApiObject> {
  const path = `/api/v1/namespaces/${namespace}/pods?dryRun=All`;
  return await cluster.admin.api.create(path, pod as object);
}

function isInjected({ spec, metadata }: ApiObject): boolean {
  const [first] = (spec.initContainers ?? []) as { readonly name: string }[];
  return (
    first?.name === "spillway-sidecar" && metadata.labels?.["spillway.dev/injected"] === "true"
  );
}

async function refusal(asked: Promise<unknown>): Promise<string> {
  return await asked.then(
    () => "not refused",
    (error: Error) => error.message,
  );
}

test("without usable settings, opted-in pods are refused with a reason; others are created", async () => {
  await eventually(
    async () => {
      expect(await refusal(tryPod("labelled"))).toMatch(
        /ConfigMap spillway-injection .* has no valid image\. Install the chart again/,
      );
      return true;
    },
    { intervalMs: 200, what: "the webhook's certificate authority" },
  );
  expect(isInjected(await tryPod("plain"))).toBe(false);
});

test("the webhook injects the sidecar into opted-in pods only", async () => {
  await setSettings(chartSettings);
  await eventually(async () => isInjected(await tryPod("labelled")), {
    intervalMs: 200,
    what: "an injected pod",
  });
  const { data } = await cluster.admin.api.get(settingsPath);
  for (const { pod } of podShapes) {
    const seen = await tryPod("labelled", pod);
    const wanted = injectedPod(pod, data) as unknown as ApiObject;
    const names = (list: readonly { readonly name: string }[] = []) => list.map(({ name }) => name);
    expect(names(seen["spec"].initContainers)).toEqual(names(wanted["spec"].initContainers));
    expect(seen["spec"].initContainers[0].args).toEqual(wanted["spec"].initContainers[0].args);
    expect(seen["spec"].securityContext).toEqual(wanted["spec"].securityContext);
  }
  expect(isInjected(await tryPod("plain"))).toBe(false);
  expect(isInjected(await tryPod(operatorNamespace))).toBe(false);
  const asks = plainPod({}, { labels: { "spillway.dev/inject": "true" } });
  expect(isInjected(await tryPod("plain", asks))).toBe(true);
  const unknown = plainPod({}, { annotations: { "spillway.dev/shm-sise": "1Mi" } });
  expect(await refusal(tryPod("labelled", unknown))).toContain("Write spillway.dev/shm-size.");
});

test("the webhook injects each of many pods, and the time that it adds is printed", async () => {
  await creationCost(tryPod);
});

/** Pods that were asked for, and what became of them. */
interface Stream {
  created: number;
  slowestMs: number;
  readonly failures: string[];
}

/** Creates pods until something is over. More at once than the API server keeps connections for. */
async function podsUntil(over: Promise<unknown>): Promise<Stream> {
  const stream: Stream = { created: 0, slowestMs: 0, failures: [] };
  const createOne = async (): Promise<void> => {
    const beganMs = performance.now();
    const failed = await tryPod("labelled").then(
      (pod) => (isInjected(pod) ? undefined : "not injected"),
      (error: Error) => error.message,
    );
    stream.created += 1;
    stream.slowestMs = Math.max(stream.slowestMs, performance.now() - beganMs);
    if (failed !== undefined) stream.failures.push(failed);
  };
  const state = { isOver: false };
  const ended = over.finally(() => {
    state.isOver = true;
  });
  while (!state.isOver) await Promise.all(Array.from({ length: 40 }, createOne));
  await ended;
  return stream;
}

function tell(what: string, { created, failures, slowestMs }: Stream): void {
  const figures = `${created} pods, ${failures.length} refused, slowest ${Math.round(slowestMs)} ms`;
  process.stdout.write(`webhook: ${what}: ${figures}\n`);
}

/** Whether a replica shows a certificate of an authority. */
async function shows(replica: OperatorProcess, authority: X509Certificate): Promise<boolean> {
  const port = Number(replica.webhookAddress.split(":")[1]);
  const socket = connect({ host: "127.0.0.1", port, rejectUnauthorized: false });
  await once(socket, "secureConnect");
  const { raw } = socket.getPeerCertificate();
  socket.destroy();
  return new X509Certificate(raw).verify(authority.publicKey);
}

/** The certificates of the authorities, the one that signs first. */
async function authorities(): Promise<{ readonly current: string; readonly all: string }> {
  const path = `/api/v1/namespaces/${operatorNamespace}/secrets/spillway-authority`;
  const { data } = await cluster.admin.api.get(path);
  const pem = (key: string): string => Buffer.from(data[key] ?? "", "base64").toString();
  return {
    current: pem("current.crt"),
    all: ["current.crt", "next.crt", "previous.crt"].map(pem).join(""),
  };
}

test("no pod is refused during a CA rotation", {
  timeout: 300_000,
}, async () => {
  const before = await authorities();
  const changed = eventually(
    async () => {
      const { current } = await authorities();
      if (current === before.current) return false;
      const signer = new X509Certificate(current);
      const seen = await Promise.all(operators.map((it) => shows(it, signer)));
      return seen.every(Boolean);
    },
    { timeoutMs: 200_000, intervalMs: 1_000, what: "certificates of the next authority" },
  );
  const stream = await podsUntil(changed);
  tell("another authority signs", stream);
  expect(stream.failures).toEqual([]);
  expect(stream.created).toBeGreaterThan(400);
  const { all } = await authorities();
  const path = `${configurations}/inject.spillway.dev`;
  const { webhooks } = await cluster.admin.api.get(path);
  for (const { clientConfig } of webhooks) {
    expect(Buffer.from(clientConfig.caBundle, "base64").toString()).toBe(all);
  }
});

test("no pod is refused while a webhook replica shuts down gracefully", async () => {
  const [first, ...others] = operators;
  const remaining = others.map((it) => it.webhookAddress);
  cluster.webhookService.forwardTo(remaining, 500);
  const stream = await podsUntil(first?.stop() ?? Promise.resolve());
  tell("a replica ends", stream);
  expect(stream.failures).toEqual([]);
});

test("with no webhook replica left, opted-in pods are refused and others are created", async () => {
  for (const it of operators) await it.stop();
  expect(await refusal(tryPod("labelled"))).toMatch(/failed calling webhook "namespace\.inject\./);
  expect(isInjected(await tryPod("plain"))).toBe(false);
  const asks = plainPod({}, { labels: { "spillway.dev/inject": "true" } });
  expect(await refusal(tryPod("plain", asks))).toMatch(/failed calling webhook "pod\.inject\./);
});

test("the operator's own pods and its relief pods are created without the webhook", async () => {
  await cluster.admin.kubectl([
    "label",
    "namespace",
    operatorNamespace,
    "spillway.dev/inject=true",
  ]);
  const asks = plainPod({}, { labels: { "spillway.dev/inject": "true" } });
  for (const namespace of [operatorNamespace, "kube-system"]) {
    expect(isInjected(await tryPod(namespace, asks)), namespace).toBe(false);
  }
  const storage = { memory: "64Mi", storage: undefined, isExternal: false };
  const tier = { namespace: "labelled", name: "tier", uid: "1", pods: 1, ring: "", ...storage };
  const [{ spec }] = reliefObjects(tier, injectionSettings);
  const template = at(spec, ["template"]) as { metadata: object; spec: object };
  const reliefPod = plainPod(template.spec, template.metadata);
  expect(await refusal(tryPod("labelled", reliefPod))).toBe("not refused");
});

test("the operator uses all its webhook permissions, and no request is forbidden", async () => {
  const account = { ...operatorIdentity, name: operatorIdentity.serviceAccount };
  const granted = await grantedTo(cluster.admin.api, account);
  const events = cluster.audit.read(({ user }) => user.username === operatorUser);
  const ofWebhook = granted.filter((it) => it.includes("/mutatingwebhookconfigurations "));
  expect(ofWebhook).toHaveLength(2);
  expect(unused(ofWebhook, events)).toEqual([]);
  const refused = events.filter(({ responseStatus }) => responseStatus?.code === 403);
  expect(refused.map(({ verb, requestURI }) => `${verb} ${requestURI}`)).toEqual([]);
});
