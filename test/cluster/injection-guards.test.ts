/**
 * Tests the guards against silent mistakes: a pod that opted in but is not injected, and a
 * misplaced label or annotation. Neither guard blocks the objects that controllers create.
 */
import { beforeAll, describe, expect, test } from "vitest";
import { type Json, mutatingWebhook } from "../../operator/injection/index.ts";
import { checkWebhook } from "../../cli/cluster/check/injection-checks.ts";
import type { InstalledWebhook } from "../../cli/cluster/resources.ts";
import { eventually } from "../support/eventually.ts";
import { plainPod } from "../unit/operator/injection/injection-settings.ts";
import { capabilityManifest, demandManifest } from "../support/manifests.ts";
import { operatorIdentity } from "./installed.ts";
import { InjectingCluster, isInjected, newerMark } from "./injecting-cluster.ts";

const { namespace: operatorNamespace } = operatorIdentity;
const inForce = { intervalMs: 200 };

let injecting: InjectingCluster;

/** A Deployment; what of it is ours is given. */
function deployment(name: string, own: object = {}, template: object = {}): object {
  const labels = { app: name };
  const containers = [{ name: "app", image: "localhost/app:1" }];
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name, ...own },
    spec: {
      replicas: 1,
      selector: { matchLabels: labels },
      template: { metadata: { labels, ...template }, spec: { containers } },
    },
  };
}

beforeAll(async () => {
  injecting = await InjectingCluster.start();
});

interface Said {
  readonly code: number | null;
  readonly stderr: string;
}

/** Applies for show. */
async function tryApply(manifest: object, namespace = "plain"): Promise<Said> {
  const args = ["apply", "--server-side", "--dry-run=server", "-n", namespace, "-f", "-"];
  return await injecting.cluster.admin.tryKubectl(args, manifest);
}

/** The same for a policy that `InjectingCluster.start` has not waited for. */
function firstWord(manifest: object): Promise<Said> {
  return eventually(async () => {
    const said = await tryApply(manifest);
    return said.stderr !== "" && said;
  }, inForce);
}

describe("a pod created by a controller", () => {
  test.each(["plain", "labelled"])(
    "is admitted with an annotation of a later version, in namespace %s",
    async (namespace) => {
      const { api } = injecting.cluster.admin;
      const pods = `/api/v1/namespaces/${namespace}/pods`;
      const later = `${pods}?labelSelector=app%3Dlater`;
      const first = await eventually(async () => (await api.list(later))[0], inForce);
      await api.delete(`${pods}/${first.metadata.name}?gracePeriodSeconds=0`);
      const again = await eventually(async () => {
        const found = await api.list(later);
        return found.find(({ metadata }) => metadata.uid !== first.metadata.uid);
      }, inForce);
      expect(isInjected(again)).toBe(namespace === "labelled");
    },
  );

  test("gets a warning for an unknown annotation", async () => {
    const ownerReferences = [
      { apiVersion: "apps/v1", kind: "ReplicaSet", name: "later", uid: "1", controller: true },
    ];
    const pod = plainPod({}, { ...newerMark, ownerReferences });
    const { code, stderr } = await firstWord(pod as object);
    expect(code).toBe(0);
    expect(stderr).toContain("annotation spillway.dev/newer is not known");
    expect((await tryApply(plainPod({}, newerMark) as object)).code).toBe(1);
  });

  test("is refused for a malformed sidecar setting, but only if it opted in", async () => {
    const ownerReferences = [
      { apiVersion: "apps/v1", kind: "ReplicaSet", name: "later", uid: "1", controller: true },
    ];
    const annotations = { "spillway.dev/shm-size": "64 MB" };
    const pod = plainPod({}, { annotations, ownerReferences });
    expect(await injecting.refusal("labelled", pod)).toContain(
      'annotation spillway.dev/shm-size is malformed: "64 MB"',
    );
    expect(await injecting.refusal("plain", pod)).toBe("");
  });
});

describe("a misplaced or invalid spillway.dev label or annotation", () => {
  const shm = { "spillway.dev/shm-size": "1Gi" };

  test("on a workload instead of its template is refused with the right location", async () => {
    const { code, stderr } = await firstWord(deployment("web", { annotations: shm }));
    expect(code).toBe(1);
    expect(stderr).toContain(
      "denied request: spillway.dev/shm-size stands on the workload itself, where nothing reads it. " +
        "Write it under spec.template.metadata.",
    );
    const labels = { "spillway.dev/inject": "true" };
    expect((await tryApply(deployment("web", { labels }))).code).toBe(1);
    const both = { annotations: shm };
    expect((await tryApply(deployment("web", both, both))).code).toBe(0);
  });

  test("on a Demand or Capability is refused", async () => {
    const marked = (manifest: Json, key: string, value: string): object => {
      const { metadata, ...rest } = manifest as { readonly metadata: object };
      return { ...rest, metadata: { ...metadata, annotations: { [key]: value } } };
    };
    for (const manifest of [demandManifest(), capabilityManifest()]) {
      const unknown = await tryApply(marked(manifest, "spillway.dev/shm-size", "1Gi"));
      expect(unknown.stderr).toContain("annotation spillway.dev/shm-size is not known");
      const other = await tryApply(marked(manifest, "spillway.dev/reconcile", "Paused"));
      expect(other.stderr).toContain(
        'annotation spillway.dev/reconcile is malformed: "Paused". Write paused.',
      );
      const paused = await tryApply(marked(manifest, "spillway.dev/reconcile", "paused"));
      expect(paused).toMatchObject({ code: 0 });
    }
  });

  test("on a namespace causes a warning", async () => {
    const label = async (mark: string): Promise<string> => {
      const args = ["label", "namespace", "plain", mark, "--dry-run=server", "--overwrite"];
      return (await injecting.cluster.admin.tryKubectl(args)).stderr;
    };
    expect(await label("spillway.dev/inject=True")).toContain(
      'label spillway.dev/inject is malformed: "True". Write true or false.',
    );
    expect(await label("spillway.dev/injekt=true")).toContain(
      "label spillway.dev/injekt is not known (allowed: spillway.dev/inject).",
    );
    expect(await label("spillway.dev/inject=true")).toBe("");
  });
});

test("the policy refuses with Forbidden, like the webhook", async () => {
  const { stderr } = await tryApply(plainPod({}, newerMark) as object);
  expect(stderr).toMatch(/^Error from server \(Forbidden\): .*annotation spillway\.dev\/newer/);
  expect(stderr).not.toContain(": :");
});

test("pods outside the watched namespaces are neither injected nor refused", async () => {
  await injecting.applyAdmission(["restricted"]);
  await eventually(async () => {
    const pod = await injecting.tryPod("labelled", plainPod({}, newerMark));
    return !isInjected(pod) && pod.spec.initContainers === undefined;
  }, inForce);
  await injecting.applyAdmission();
  await eventually(async () => isInjected(await injecting.tryPod("labelled", plainPod())), inForce);
});

test("the API server stores the webhook configuration as written", async () => {
  const manifest = mutatingWebhook({ operatorNamespace });
  const apply = ["apply", "--server-side", "--dry-run=server", "-o", "json", "-f", "-"];
  const stored = JSON.parse(await injecting.cluster.admin.kubectl(apply, manifest));
  const line = checkWebhook(manifest, stored as InstalledWebhook, undefined);
  expect(line.text).toBe("has no caBundle. The operator should write it. Read its log.");
});

test("only opted-in pods are refused when the webhook's configuration is missing", async () => {
  await injecting.cluster.admin.kubectl(["delete", "validatingadmissionpolicy/pods.spillway.dev"]);
  await injecting.removeWebhook();
  expect(await injecting.refusal("labelled", plainPod())).toContain("injection is not working");
  const asking = plainPod({}, { labels: { "spillway.dev/inject": "true" } });
  expect(await injecting.refusal("plain", asking)).toContain("should get a sidecar");
  expect(await injecting.refusal("labelled", plainPod({ hostNetwork: true }))).toContain(
    "hostNetwork",
  );
  const optedOut = plainPod({}, { labels: { "spillway.dev/inject": "false" } });
  expect(await injecting.refusal("labelled", optedOut)).toBe("");
  expect(await injecting.refusal("plain", plainPod())).toBe("");
});
