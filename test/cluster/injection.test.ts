/** Tests injection on a real API server. The webhook and `spillway inject` give the same pod. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { injectedPod, type Json } from "../../operator/injection/index.ts";
import { eventually } from "../support/eventually.ts";
import { injectionSettings, plainPod } from "../unit/operator/injection/injection-settings.ts";
import { podShapes } from "./pod-shapes.ts";
import { repository } from "../support/running-folder.ts";
import { webhookRig } from "../component/operator/injection/webhook/webhook-rig.ts";
import type { ApiObject } from "./index.ts";
import { InjectingCluster, isInjected } from "./injecting-cluster.ts";

let injecting: InjectingCluster;

beforeAll(async () => {
  injecting = await InjectingCluster.start();
});

/** Without what differs from request to request, and without the order that means nothing. */
function comparable(pod: ApiObject): unknown {
  const { name, labels, annotations } = pod.metadata;
  const random = /kube-api-access-[a-z0-9]{5}/g;
  const spec = JSON.parse(JSON.stringify(pod["spec"]).replaceAll(random, "kube-api-access"));
  spec.volumes = sorted(spec.volumes, "name");
  for (const container of [...spec.containers, ...spec.initContainers]) {
    container.volumeMounts = sorted(container.volumeMounts, "mountPath");
  }
  return { metadata: { name, labels, annotations }, spec };
}

function sorted<T extends Record<string, string>>(list: readonly T[], key: string): T[] {
  return list.toSorted((one, other) => (one[key] ?? "").localeCompare(other[key] ?? ""));
}

/** Parts of an injected pod, and how each is lost. */
// oxlint-disable-next-line typescript/no-explicit-any -- a pod of this test's own
const taken: Readonly<Record<string, (pod: any) => void>> = {
  label: ({ metadata }) => delete metadata.labels["spillway.dev/injected"],
  annotation: ({ metadata }) => delete metadata.annotations,
  "names for the autoscaler": ({ metadata }) => {
    metadata.annotations["cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes"] = "";
  },
  group: ({ spec }) => delete spec.securityContext,
  sidecar: ({ spec }) => delete spec.initContainers,
  "volume of the token": ({ spec }) => {
    spec.volumes = spec.volumes.filter(({ name }: { name: string }) => name !== "spillway-token");
  },
  "mounts in the application": ({ spec }) => delete spec.containers[0].volumeMounts,
  "path of the socket": ({ spec }) => delete spec.containers[0].env,
};

/** Starts a webhook that adds a container. The API server calls it after ours, by its name. */
async function startLaterWebhook(): Promise<object> {
  const rig = await webhookRig("localhost");
  onTestFinished(() => rig.end());
  const value = { name: "later", image: "localhost/later:1" };
  const patch = [{ op: "add", path: "/spec/containers/-", value }];
  rig.decision.of = () => ({ type: "allowed", patch });
  const name = "later.example.com";
  const webhook = {
    name,
    admissionReviewVersions: ["v1"],
    clientConfig: { url: `https://localhost:${rig.port}/inject`, caBundle: rig.caBundle },
    rules: [{ apiGroups: [""], apiVersions: ["v1"], operations: ["CREATE"], resources: ["pods"] }],
    sideEffects: "None",
  };
  return {
    apiVersion: "admissionregistration.k8s.io/v1",
    kind: "MutatingWebhookConfiguration",
    metadata: { name },
    webhooks: [webhook],
  };
}

describe("the webhook and spillway inject", () => {
  test.each(podShapes)("produce the same pod for $name", async ({ pod }) => {
    const byWebhook = await injecting.tryPod("labelled", pod);
    expect(isInjected(byWebhook)).toBe(true);
    const byInject = await injecting.tryPod("plain", injectedPod(pod, injectionSettings));
    expect(comparable(byInject)).toEqual(comparable(byWebhook));
  });

  test("produce the same pod with non-default settings", async () => {
    const settings = {
      ...injectionSettings,
      multicast: "false",
      discoveryAgentPort: "17081",
      opsPort: "27080",
      shmSize: "128Mi",
      memoryLimit: "1073741825",
      control: "control.elsewhere.svc:443",
      trustBundle: 'it\'s \\ "quoted"\n',
    };
    const byInject = await injecting.tryPod("plain", injectedPod(plainPod(), settings));
    await injecting.setSettings(settings);
    const byWebhook = await injecting.tryPod("labelled", plainPod());
    expect(comparable(byInject)).toEqual(comparable(byWebhook));
    await injecting.setSettings(injectionSettings);
  });

  test("do not change a pod that already has its sidecar", async () => {
    for (const { pod } of podShapes) {
      const once = injectedPod(pod, injectionSettings);
      const again = await injecting.tryPod("labelled", once);
      const before = await injecting.tryPod("plain", once);
      expect(comparable(again)).toEqual(comparable(before));
    }
  });

  test.each(Object.entries(taken))("restore a pod's missing %s", async (_, take) => {
    const pod = JSON.parse(JSON.stringify(injectedPod(plainPod(), injectionSettings)));
    take(pod);
    const byWebhook = await injecting.tryPod("labelled", pod);
    const byInject = await injecting.tryPod("plain", injectedPod(pod, injectionSettings));
    expect(comparable(byInject)).toEqual(comparable(byWebhook));
    const whole = await injecting.tryPod("labelled", plainPod());
    expect(comparable(byWebhook)).toEqual(comparable(whole));
  });

  test("add variables and mounts to a container that a later webhook adds", async () => {
    const laterContainer = await startLaterWebhook();
    await injecting.cluster.admin.kubectl(["apply", "-f", "-"], laterContainer);
    await eventually(
      async () => {
        const { spec } = await injecting.tryPod("labelled", plainPod());
        const [, added] = spec.containers;
        if (added === undefined) return false;
        expect(added.env).toEqual([
          { name: "SPILLWAY_SOCKET", value: "/run/spillway/app.sock" },
          { name: "SPILLWAY_REDIS_SOCKET", value: "/run/spillway/redis.sock" },
          { name: "SPILLWAY_REDIS_URL", value: "redis://127.0.0.1:6379" },
        ]);
        const paths = added.volumeMounts.map((it: { mountPath: string }) => it.mountPath);
        expect(paths).toEqual(expect.arrayContaining(["/dev/shm", "/run/spillway"]));
        return true;
      },
      { intervalMs: 200, what: "the other webhook to be applied" },
    );
    await injecting.cluster.admin.kubectl(["delete", "-f", "-"], laterContainer);
    await eventually(
      async () => (await injecting.tryPod("labelled", plainPod()))["spec"].containers.length === 1,
      { intervalMs: 200, what: "the other webhook gone" },
    );
  });
});

test("a pod from spillway inject is created while the webhook fails", async () => {
  await injecting.withFailingWebhook(async () => {
    expect(await injecting.refusal("labelled", plainPod())).toContain("failed calling webhook");
    for (const { name, pod } of podShapes) {
      const byInject = injectedPod(pod, injectionSettings);
      expect(await injecting.refusal("labelled", byInject), name).toBe("");
    }
  });
});

describe("a pod with its sidecar", () => {
  const securityContext = {
    runAsNonRoot: true,
    allowPrivilegeEscalation: false,
    capabilities: { drop: ["ALL"] },
    seccompProfile: { type: "RuntimeDefault" },
  };
  const one = { image: "localhost/app:1", securityContext };

  test("is admitted under Pod Security restricted", async () => {
    for (const initCount of [0, 1, 2]) {
      const initContainers = Array.from({ length: initCount }, (_, index) => ({
        name: `init-${String(index)}`,
        ...one,
      }));
      const pod = plainPod({ containers: [{ name: "app", ...one }], initContainers });
      expect(isInjected(await injecting.tryPod("restricted", pod))).toBe(true);
    }
    expect(await injecting.refusal("restricted", plainPod())).toMatch(
      /restricted:latest.*container "app"/s,
    );
    expect(await injecting.refusal("restricted", plainPod())).not.toContain("spillway-sidecar");
  });

  test("is created for a Job too", async () => {
    const { spec } = JSON.parse(JSON.stringify(plainPod({ restartPolicy: "Never" })));
    const jobs = "/apis/batch/v1/namespaces/labelled/jobs";
    await injecting.cluster.admin.api.create(jobs, {
      metadata: { name: "once" },
      spec: { template: { spec } },
    });
    const pods = "/api/v1/namespaces/labelled/pods?labelSelector=job-name%3Donce";
    const [pod] = await eventually(
      async () => {
        const found = await injecting.cluster.admin.api.list(pods);
        return found.length === 1 && found;
      },
      { intervalMs: 100, what: "the Job's pod" },
    );
    expect(pod?.["spec"].initContainers[0].name).toBe("spillway-sidecar");
  });

  test("does not mount the application's service account token in the sidecar", async () => {
    const { spec } = await injecting.tryPod("labelled", plainPod());
    const [sidecar] = spec.initContainers;
    const mounts = JSON.stringify(sidecar.volumeMounts);
    expect(JSON.stringify(spec.containers)).toContain("kube-api-access");
    expect(mounts).not.toContain("kube-api-access");
  });
});

describe("spillway inject", () => {
  const command = join(repository, "dist/cli/main.js");

  /** Runs it on a pod. */
  async function inject(pod: Json, args: readonly string[] = []) {
    const { kubeconfig } = injecting.cluster.admin;
    const env = { PATH: process.env["PATH"] ?? "", KUBECONFIG: kubeconfig };
    const running = promisify(execFile)(process.execPath, [command, "inject", "-f", "-", ...args], {
      env,
    });
    running.child.stdin?.end(JSON.stringify(pod));
    return await running.then(
      ({ stdout, stderr }) => ({ code: 0, stdout, stderr }),
      ({ code, stdout, stderr }: { code: number; stdout: string; stderr: string }) => {
        return { code, stdout, stderr };
      },
    );
  }

  test("uses the cluster's settings", async () => {
    const { code, stdout } = await eventually(async () => {
      const ended = await inject(plainPod());
      return ended.stdout.includes("17077") && ended;
    });
    expect(code).toBe(0);
    const applied = ["apply", "--dry-run=server", "-n", "plain", "-o", "json", "-f", "-"];
    const byInject = JSON.parse(await injecting.cluster.admin.kubectl(applied, stdout));
    const key = "kubectl.kubernetes.io/last-applied-configuration";
    delete byInject.metadata.annotations[key];
    const byWebhook = await injecting.tryPod("labelled", plainPod());
    expect(comparable(byInject)).toEqual(comparable(byWebhook));
  });

  test("prints refusals, and nothing else", async () => {
    const refused = await inject(plainPod({ hostNetwork: true }));
    expect(refused).toMatchObject({ code: 2, stdout: "" });
    expect(refused.stderr).toMatch(/^spillway: Pod app: .*hostNetwork/);
  });

  test("reports input that has no pods", async () => {
    const { code, stderr } = await inject({ apiVersion: "v1", kind: "Service" });
    expect({ code, stderr }).toEqual({
      code: 0,
      stderr: "spillway: standard input has 1 document, but no pods. Nothing was added.\n",
    });
  });

  test("reports where it looked for the settings", async () => {
    const { code, stderr } = await inject(plainPod(), ["--operator-namespace", "plain"]);
    expect(code).toBe(2);
    expect(stderr).toContain("there is no ConfigMap spillway-injection in namespace plain");
  });
});
