import { create } from "@bufbuild/protobuf";
import { afterEach, beforeEach, expect, test } from "vitest";
import { transformDemand } from "../../../../../operator/controller/cache/cached-resource.ts";
import { isEligiblePod } from "../../../../../operator/controller/terms/queue-pods.ts";
import { ReportSchema } from "../../../../../proto/gen/spillway/control/v1/control_pb.ts";
import {
  type ControllerRig,
  controllerRig,
  shopDemand,
  shopPaths,
  shopPod,
} from "../../../../support/controller-rig.ts";
import { injectionSettings } from "../../../../support/injection-settings.ts";
import type { Json } from "../../../../support/manifests.ts";

let rig: ControllerRig;

beforeEach(async () => {
  rig = await controllerRig();
  const settings = { metadata: { name: "spillway-injection" }, data: injectionSettings };
  rig.server.put("/api/v1/namespaces/spillway-system/configmaps", settings);
});

afterEach(() => rig.stop());

const dedicated = (name: string, options: object = {}) =>
  shopDemand(name, (it) => (it.spec.queue = { dedicated: options }));

const dedicatedPod = (name: string, demand: string) =>
  shopPod(name, { "spillway.dev/queue": demand });

/** The body of the last write to a path that contains this text. */
const lastWrite = (text: string): Json =>
  rig.server.requests.findLast(({ method, url }) => method === "PATCH" && url.includes(text))?.body;

test("dedicated pods without storage are a Deployment that starts the new pod first", async () => {
  rig.server.put(shopPaths.demands, dedicated("mails"));
  await rig.lead();
  await rig.until(() => lastWrite("/deployments/mails-queue") !== undefined, "a Deployment");
  const metadata = { ownerReferences: [{ kind: "Demand", name: "mails" }] };
  const readinessProbe = { httpGet: { path: "/readyz?settled" } };
  expect(lastWrite("/deployments/mails-queue")).toMatchObject({
    metadata,
    spec: {
      replicas: 2,
      strategy: { rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } },
      template: {
        spec: { containers: [{ readinessProbe, resources: { limits: { memory: "864Mi" } } }] },
      },
    },
  });
  const selector = { matchLabels: { "spillway.dev/queue": "mails" } };
  const budget = { metadata, spec: { maxUnavailable: 1, selector } };
  expect(lastWrite("/poddisruptionbudgets/mails-queue")).toMatchObject(budget);
});

test("dedicated pods with storage are a StatefulSet whose sidecars write to their claims", async () => {
  rig.server.put(shopPaths.demands, dedicated("mails", { storage: "2Gi" }));
  await rig.lead();
  await rig.until(() => lastWrite("/statefulsets/mails-queue") !== undefined, "a StatefulSet");
  const { template, volumeClaimTemplates } = lastWrite("/statefulsets/mails-queue").spec;
  const [{ metadata, spec }] = volumeClaimTemplates;
  expect(spec.resources.requests).toEqual({ storage: "2Gi" });
  const [{ args, volumeMounts }] = template.spec.containers;
  const { mountPath } = volumeMounts.find(({ name }: Json) => name === metadata.name);
  expect(args).toContain(`--queue-folder=${mountPath}`);
});

test("a dedicated pod gets only its own Demand, whatever other selectors match", async () => {
  rig.server.put(shopPaths.demands, dedicated("mails"));
  const matchExpressions = [{ key: "spillway.dev/injected", operator: "Exists" }];
  const all = shopDemand("all", (it) => (it.spec.selector = { matchExpressions }));
  rig.server.put(shopPaths.demands, all);
  rig.server.put(shopPaths.pods, dedicatedPod("mails-queue-0", "mails"));
  rig.server.put(shopPaths.pods, dedicatedPod("all-queue-0", "all"));
  await rig.lead();
  await rig.until(() => rig.sidecars.assigned.size === 2, "both assignments");
  const namesAt = (pod: string) => rig.sidecars.assigned.get(pod)?.demands.map((it) => it.name);
  expect([namesAt("mails-queue-0"), namesAt("all-queue-0")]).toEqual([["mails"], []]);
});

test("only the dedicated pods are eligible to host the queue", () => {
  const stored: Json = dedicated("mails");
  const metadata = { ...stored.metadata, uid: "uid", resourceVersion: "1" };
  const demand = transformDemand({ ...stored, metadata });
  const pods = [dedicatedPod("mails-queue-0", "mails"), shopPod("web-0")];
  expect(pods.map((it) => isEligiblePod(demand, it))).toEqual([true, false]);
});

test("the conditions report why the dedicated pods cannot be created", async () => {
  rig.server.put(shopPaths.demands, dedicated("mails"));
  rig.server.fail({
    matching: /^PATCH .*\/deployments\//,
    times: Infinity,
    response: 403,
    reason: "Forbidden",
  });
  await rig.lead();
  await rig.until(() => lastWrite("/demands/mails/status") !== undefined, "a status");
  const { conditions } = lastWrite("/demands/mails/status").status;
  const said = conditions.filter(({ message }: Json) =>
    message.includes("The operator cannot write the Deployment mails-queue"),
  );
  expect(said.map((it: Json) => `${it.type}=${it.status} ${it.reason}`).sort()).toEqual([
    "Degraded=True DedicatedPodsMissing",
    "Ready=False DedicatedPodsMissing",
    "Redundant=False DedicatedPodsMissing",
  ]);
});

test("a new leader says that the jobs of a pod which never reports may be lost", async () => {
  rig.server.put(
    shopPaths.demands,
    shopDemand("mails", (it) => (it.spec.queue = { durability: "Memory" })),
  );
  for (const name of ["silent", "removed"]) rig.server.put(shopPaths.pods, shopPod(name));
  const finished = { ...shopPod("finished"), status: { phase: "Succeeded" } };
  rig.server.put(shopPaths.pods, finished);
  await rig.time.elapse(2_000);
  await rig.lead();
  await rig.until(() => lastWrite("/demands/mails/status") !== undefined, "a status");
  rig.server.remove(`${shopPaths.pods}/removed`);
  const losses = () => lastWrite("/demands/mails/status").status.losses ?? [];
  await rig.until(() => losses().length > 0, "the first record");
  await rig.time.elapse(40_000);
  await rig.until(() => losses().length > 1, "both records");
  const causes = losses().map(({ pod, cause, jobs }: Json) => [pod, cause, jobs]);
  expect(causes.sort()).toEqual([
    ["removed", "PodEnded", undefined],
    ["silent", "PodUnreachable", undefined],
  ]);
});

test("the warning about a silent pod ends when the pod reports that it has no such queue", async () => {
  const demand = shopDemand("mails", (it) => (it.spec.queue = { durability: "Memory" }));
  rig.server.put(shopPaths.demands, demand);
  const { uid = "" } = rig.server.put(shopPaths.pods, shopPod("silent")).metadata;
  await rig.time.elapse(2_000);
  await rig.lead();
  await rig.until(() => lastWrite("/demands/mails/status") !== undefined, "a status");
  const losses = () => lastWrite("/demands/mails/status").status.losses ?? [];
  await rig.time.elapse(40_000);
  await rig.until(() => losses().length === 1, "the record");
  rig.sidecars.reports(uid, "another", create(ReportSchema), { incarnation: 1n });
  await rig.until(() => losses().length === 0, "its withdrawal");
});

test("no rollout begins while a dedicated pod trusts only a replaced CA", async () => {
  const ca = (body: string) => `-----BEGIN CERTIFICATE-----\n${body}\n-----END CERTIFICATE-----\n`;
  const env = [{ name: "SPILLWAY_TRUST_BUNDLE", value: ca("b2xk") }];
  const spec = { containers: [{ name: "spillway-sidecar", env }] };
  const strategy = () => lastWrite("/statefulsets/mails-queue")?.spec.updateStrategy.type;
  rig.trust.bundlePem = ca("bmV3");
  rig.server.put(shopPaths.demands, dedicated("mails", { storage: "2Gi" }));
  rig.server.put(shopPaths.pods, { ...dedicatedPod("mails-queue-0", "mails"), spec });
  await rig.lead();
  await rig.until(() => strategy() === "OnDelete", "a rollout that is held");
  rig.server.put(shopPaths.pods, dedicatedPod("mails-queue-0", "mails"));
  rig.server.put(shopPaths.pods, dedicatedPod("mails-queue-1", "mails"));
  await rig.until(() => strategy() === "RollingUpdate", "the usual strategy");
});
