/** Checks which pods injection refuses, with which messages, and which pods it never affects. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { admissionManifests } from "../../operator/injection/index.ts";
import { eventually } from "../support/eventually.ts";
import {
  badSettings,
  type InjectionRefusal,
  markRefusals,
  settingRefusals,
  shapeRefusals,
} from "./injection-refusals.ts";
import { plainPod } from "../unit/operator/injection/injection-settings.ts";
import { operatorIdentity } from "./installed.ts";
import { deploymentOf, InjectingCluster } from "./injecting-cluster.ts";

let injecting: InjectingCluster;

beforeAll(async () => {
  injecting = await InjectingCluster.start();
});

/** The words behind the API server's own. */
const said = (message: string): string => message.replace(/^.* denied (the )?request: /s, "");

/** The webhook sees a pod before the policies do, and only it can suggest a name. */
async function refusals(
  namespace: string,
  rows: readonly InjectionRefusal[],
  isByWebhook = namespace === "labelled",
): Promise<void> {
  for (const { name, pod, says, withSuggestion = says } of rows) {
    const expected = isByWebhook ? withSuggestion : says;
    expect.soft(said(await injecting.refusal(namespace, pod)), name).toBe(expected);
  }
}

/** Workloads of every kind whose pods have an annotation. */
function workloads(
  annotations: Readonly<Record<string, string>>,
): Readonly<Record<string, object>> {
  const labels = { app: "app" };
  const selector = { matchLabels: labels };
  const containers = [{ name: "app", image: "localhost/app:1" }];
  const template = { metadata: { labels, annotations }, spec: { containers } };
  const once = { ...template, spec: { containers, restartPolicy: "Never" } };
  return {
    "apps/v1 Deployment": { selector, template },
    "apps/v1 ReplicaSet": { selector, template },
    "apps/v1 DaemonSet": { selector, template },
    "apps/v1 StatefulSet": { selector, template, serviceName: "app" },
    "batch/v1 Job": { template: once },
    "batch/v1 CronJob": { schedule: "@daily", jobTemplate: { spec: { template: once } } },
  };
}

describe("pods are refused with the expected message", () => {
  test("for bad labels and annotations, in any namespace", async () => {
    await refusals("labelled", markRefusals);
    await refusals("plain", markRefusals);
  });

  test("for an unsupported spec, only if they opted in", async () => {
    await refusals("labelled", shapeRefusals);
    for (const { name, pod } of shapeRefusals)
      expect(await injecting.refusal("plain", pod), name).toBe("");
  });

  test("for a conflict with the injection settings", async () => {
    await refusals("labelled", settingRefusals);
  });

  test("when their Deployment is applied", async () => {
    for (const { name, pod, says } of [...markRefusals, ...shapeRefusals]) {
      const apply = ["apply", "--server-side", "--dry-run=server", "-n", "labelled", "-f", "-"];
      const { code, stderr } = await injecting.cluster.admin.tryKubectl(
        apply,
        deploymentOf("app", pod),
      );
      expect.soft(code, name).toBe(1);
      expect.soft(said(stderr).trim(), name).toBe(says);
    }
  });
});

describe("pod templates", () => {
  const apply = ["apply", "--server-side", "--dry-run=server", "-n", "plain", "-f", "-"];

  test.each(Object.entries(workloads({ "spillway.dev/shm": "1Gi" })))(
    "of a %s are refused for an unknown annotation",
    async (words, spec) => {
      const [apiVersion, kind] = words.split(" ");
      const manifest = { apiVersion, kind, metadata: { name: "app" }, spec };
      const { stderr } = await injecting.cluster.admin.tryKubectl(apply, manifest);
      expect(stderr).toContain("annotation spillway.dev/shm is not known (allowed: ");
    },
  );

  test("that predate the policy block template changes, but not scaling or labelling", async () => {
    const old = ["deployment", "old", "-n", "plain"];
    await injecting.cluster.admin.kubectl(["scale", ...old, "--replicas=0"]);
    await injecting.cluster.admin.kubectl(["label", ...old, "team=images"]);
    const { stderr } = await injecting.cluster.admin.tryKubectl([
      "set",
      "image",
      ...old,
      "app=other:1",
    ]);
    expect(stderr).toContain("annotation spillway.dev/old is not known (allowed: ");
  });
});

describe.each(["the webhook", "a policy"])("without usable injection settings, %s", (refuser) => {
  beforeAll(async () => {
    if (refuser === "a policy") await injecting.removeWebhook();
  });

  afterAll(async () => {
    injecting = await InjectingCluster.start();
  });

  const refusedWith = (expected: unknown) =>
    eventually(
      async () => {
        expect(said(await injecting.refusal("labelled", plainPod()))).toEqual(expected);
        return true;
      },
      { intervalMs: 100 },
    );

  test.each(badSettings)("refuses pods that opted in ($name)", async ({ data, says }) => {
    await injecting.setSettings(data);
    await refusedWith(says);
    expect(await injecting.refusal("plain", plainPod())).toBe("");
  });

  test("refuses pods that opted in, and no others (no ConfigMap)", async () => {
    await injecting.removeSettings();
    const says = refuser === "a policy" ? "no params found" : "has no valid image";
    await refusedWith(expect.stringContaining(says));
    expect(await injecting.refusal("plain", plainPod())).toBe("");
    const optedOut = plainPod({}, { labels: { "spillway.dev/inject": "false" } });
    expect(await injecting.refusal("labelled", optedOut)).toBe("");
  });
});

test("without the webhook, the policies refuse the same pods with the same reasons", async () => {
  await injecting.removeWebhook();
  // A pod that also lacks its sidecar is refused by two policies, in no fixed order.
  await refusals("plain", markRefusals);
  await refusals("labelled", [...shapeRefusals, ...settingRefusals], false);
  await injecting.applyAdmission();
});

test("the policies pass the API server's type checking", async () => {
  const path = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies";
  const all = admissionManifests("webhook", { operatorNamespace: operatorIdentity.namespace });
  const refusing = all.filter(({ kind }) => kind === "ValidatingAdmissionPolicy");
  await eventually(
    async () => {
      const policies = await injecting.cluster.admin.api.list(path);
      expect(policies).toHaveLength(refusing.length);
      for (const { status, metadata } of policies) {
        // Of one that was made again, Kubernetes may tell what it found at the one before.
        const { generation = 1 } = metadata;
        expect(Number(status?.observedGeneration)).toBeGreaterThanOrEqual(generation);
        expect(status?.typeChecking?.expressionWarnings, metadata.name).toBeUndefined();
      }
      return true;
    },
    { intervalMs: 500 },
  );
});
