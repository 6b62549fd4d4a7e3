/**
 * Tests an upgrade from an earlier chart, a rollback, an uninstall, and a reinstall elsewhere. The
 * resources that users created survive all of these.
 */
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { type Cluster, startCluster } from "../../cluster/index.ts";
import type { Json } from "../../support/manifests.ts";
import { chartFolder, helm, tryHelm } from "./helm.ts";
import { commandsUnder } from "./page-commands.ts";
import { startInjecting } from "./running-operator.ts";

const earlierChart = join(import.meta.dirname, "fixture-earlier");
const home = "spillway-system";

let cluster: Cluster;

beforeAll(async () => {
  cluster = await startCluster({ crds: false, controllers: true });
  for (const name of [home, "elsewhere", "shop"]) await cluster.addNamespace(name);
});

afterAll(async () => {
  await cluster.stop();
});

async function run(args: readonly string[]): Promise<string> {
  return await helm(args, { kubeconfig: cluster.admin.kubeconfig });
}

async function tryRun(args: readonly string[]) {
  return await tryHelm(args, { kubeconfig: cluster.admin.kubeconfig });
}

/** Each is a test's own beginning: nothing of a release, nothing of the definitions. */
async function removeAll(): Promise<void> {
  for (const namespace of [home, "elsewhere"]) {
    for (const name of (await run(["list", "-q", "-n", namespace])).split("\n")) {
      if (name !== "") await run(["uninstall", name, "-n", namespace, "--wait"]);
    }
  }
  const gone = ["--ignore-not-found", "--wait=true"];
  // What was made by a definition goes first: the API server looks for what is left of it every
  // 5 s, gives up after a minute, and begins again later.
  const definitions = (await cluster.admin.kubectl(["get", "crd", "-o=name"])).split("\n");
  const kinds = definitions.filter((it) => it !== "").map((it) => it.slice(it.indexOf("/") + 1));
  if (kinds.length > 0) {
    await cluster.admin.kubectl(["delete", kinds.join(), "--all", "-n", "shop", ...gone]);
  }
  await cluster.admin.kubectl(["delete", "crd", "--all", ...gone]);
  for (const kind of keptPolicies) {
    await cluster.admin.kubectl(["delete", `${kind}/parameters.spillway.dev`, ...gone]);
  }
}

/** What keeps the API server reading the parameters of policies: it stays, as definitions do. */
const keptPolicies = ["validatingadmissionpolicy", "validatingadmissionpolicybinding"];

const webhookPath =
  "/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations/inject.spillway.dev";

const demandPath = "/apis/spillway.dev/v1alpha1/namespaces/shop/demands";

function demand(spec: object = {}): object {
  return {
    apiVersion: "spillway.dev/v1alpha1",
    kind: "Demand",
    metadata: { name: "thumbnails" },
    spec: {
      store: "Memory",
      contract: {
        request: "thumbnails.v1.Request",
        response: "thumbnails.v1.Response",
        schema: { configMapRef: { name: "thumbnails", key: "thumbnails.binpb" } },
      },
      selector: { matchLabels: { app: "web" } },
      ...spec,
    },
  };
}

/** What the API server says of `limited` where the definition has no such field. */
const unknownField = ".spec.retention.keys: field not declared in schema";

const limited = { retention: { keys: { maxJobs: 5 } } };

async function applied(manifest: object) {
  const how = ["apply", "--server-side", "--validate=strict", "-n", "shop", "-f", "-"];
  return await cluster.admin.tryKubectl(how, manifest);
}

async function settings(): Promise<Json> {
  const path = `/api/v1/namespaces/${home}/configmaps/spillway-injection`;
  return (await cluster.admin.api.get(path))["data"];
}

/** As the leading operator does. */
async function writeTrustBundle(): Promise<void> {
  const path = `/api/v1/namespaces/${home}/configmaps/spillway-injection`;
  const object = {
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: { name: "spillway-injection" },
    data: { trustBundle: "PEM", operatorVersion: "0.0.9" },
  };
  await cluster.admin.api.apply(path, object, "spillway-trust");
}

describe("an upgrade from an earlier chart", () => {
  beforeEach(async () => {
    await removeAll();
    await run(["install", "spillway", earlierChart, "-n", home]);
    await cluster.admin.kubectl(["wait", "--for=condition=Established", "crd", "--all"]);
    await writeTrustBundle();
    expect((await applied(demand())).code).toBe(0);
  });

  // It comes first. Once `removeAll` has deleted the kept policy, the API server reads no settings.
  test("lets the new operator add sidecars to pods", async () => {
    await run(["upgrade", "spillway", chartFolder, "-n", home]);
    const operator = await startInjecting(cluster);
    await operator.stop();
    // No kubelet would end its pod, which would then block the deletion of the namespace.
    await cluster.admin.api.delete(`/api/v1/namespaces/${home}/pods/${operator.name}`);
    expect((await settings()).trustBundle).toContain("BEGIN CERTIFICATE");
  });

  test("adds the new CRD fields and keeps existing resources", async () => {
    expect((await applied(demand(limited))).stderr).toContain(unknownField);
    const before = await cluster.admin.api.get(`${demandPath}/thumbnails`);

    await run(["upgrade", "spillway", chartFolder, "-n", home]);

    const after = await cluster.admin.api.get(`${demandPath}/thumbnails`);
    expect(after.metadata.uid).toBe(before.metadata.uid);
    const { code, stderr } = await applied(demand(limited));
    expect(code, stderr).toBe(0);
  });

  test("keeps the settings that the operator wrote, and removes obsolete ones", async () => {
    await run(["upgrade", "spillway", chartFolder, "-n", home]);
    const after = await settings();
    expect(after).toMatchObject({ trustBundle: "PEM", operatorVersion: "0.0.9", shmSize: "64Mi" });
    expect(after).not.toHaveProperty("heapSize");
  });

  test("by the command in docs/operations/upgrade.md applies new defaults and keeps user values", async () => {
    const command = commandsUnder("docs/operations/upgrade.md", "The order").find((it) =>
      it.startsWith("helm upgrade "),
    );
    // No kubelet makes the operator ready, so nothing is waited for.
    const [, ...args] = command?.replace("helm/spillway", chartFolder).split(" ") ?? [];
    const upgrade = args.filter((it) => it !== "--wait");

    await run([...upgrade, "--set", "sidecar.logLevel=debug"]);
    expect(await settings()).toMatchObject({ shmSize: "64Mi", logLevel: "debug" });
    await run([...upgrade, "--set", "sidecar.shmSize=96Mi"]);
    expect(await settings()).toMatchObject({ shmSize: "96Mi", logLevel: "debug" });
  });

  test("can be rolled back and repeated without losing data", async () => {
    await run(["upgrade", "spillway", chartFolder, "-n", home]);
    expect((await applied(demand(limited))).code).toBe(0);
    await run(["rollback", "spillway", "1", "-n", home]);

    expect(await settings()).toMatchObject({ trustBundle: "PEM", shmSize: "32Mi" });
    expect((await applied(demand(limited))).stderr).toContain(unknownField);
    const hidden = await cluster.admin.api.get(`${demandPath}/thumbnails`);
    expect(hidden["spec"]).not.toHaveProperty("retention.keys");
    expect(await cluster.admin.api.find(webhookPath)).toBeUndefined();

    await run(["upgrade", "spillway", chartFolder, "-n", home]);
    const seen = await cluster.admin.api.get(`${demandPath}/thumbnails`);
    expect(seen["spec"]).toMatchObject(limited);
  });

  test("installs the webhook unless the injection mode is none", async () => {
    const upgrade = ["upgrade", "spillway", chartFolder, "-n", home];
    await run(upgrade);
    expect(await cluster.admin.api.find(webhookPath)).toBeDefined();
    await run([...upgrade, "--set", "injection.mode=none"]);
    expect(await cluster.admin.api.find(webhookPath)).toBeUndefined();
  });

  test("keeps the caBundle that the operator wrote into the webhook", async () => {
    const upgrade = ["upgrade", "spillway", chartFolder, "-n", home];
    await run(upgrade);
    const { apiVersion, kind, webhooks } = await cluster.admin.api.get(webhookPath);
    const caBundle = Buffer.from(cluster.caPem).toString("base64");
    const wished = webhooks.map(({ name }: Json) => ({ name, clientConfig: { caBundle } }));
    const metadata = { name: "inject.spillway.dev" };
    const object = { apiVersion, kind, metadata, webhooks: wished };
    await cluster.admin.api.apply(webhookPath, object, "spillway-trust");

    await run([...upgrade, "--set", "commonLabels.team=platform"]);

    const after = await cluster.admin.api.get(webhookPath);
    expect(after.metadata.labels).toMatchObject({ team: "platform" });
    for (const { clientConfig } of after["webhooks"]) expect(clientConfig.caBundle).toBe(caBundle);
  });
});

describe("an uninstall", () => {
  beforeEach(async () => {
    await removeAll();
    await run(["install", "spillway", chartFolder, "-n", home]);
    await cluster.admin.kubectl(["wait", "--for=condition=Established", "crd", "--all"]);
    expect((await applied(demand(limited))).code).toBe(0);
    await run(["uninstall", "spillway", "-n", home]);
  });

  test("leaves only the CRDs, their resources and the policy parameters.spillway.dev", async () => {
    expect(await cluster.admin.api.find(`${demandPath}/thumbnails`)).toBeDefined();
    const selector = "labelSelector=app.kubernetes.io%2Fname%3Dspillway";
    const ours = async (path: string): Promise<number> =>
      (await cluster.admin.api.list(`${path}?${selector}`)).length;
    expect(await ours("/apis/apiextensions.k8s.io/v1/customresourcedefinitions")).toBe(3);
    const { stdout } = await cluster.admin.tryKubectl(["api-resources", "--verbs=list", "-o=name"]);
    const others = stdout
      .trimEnd()
      .split("\n")
      .filter((it) => !/^(customresourcedefinitions|events|podmetrics|nodemetrics)\b/.test(it));
    const label = ["-l", "app.kubernetes.io/name=spillway", "-A", "--ignore-not-found"];
    const left = await cluster.admin.kubectl(["get", others.join(","), ...label, "-o=name"]);
    // Pods that are ending are nobody's any more.
    const kept = left.split("\n").filter((it) => it !== "" && !/^(pod|replicaset)/.test(it));
    expect(kept).toEqual(
      keptPolicies.map((it) => `${it}.admissionregistration.k8s.io/parameters.spillway.dev`),
    );
  });

  test("leaves nothing after the commands in docs/operations/install.md, which all succeed", async () => {
    for (const command of commandsUnder("docs/operations/install.md", "4. Remove the rest")) {
      const [program, ...args] = command.split(" ");
      expect(program).toBe("kubectl");
      await cluster.admin.kubectl(args);
    }
    const label = ["-l", "app.kubernetes.io/name=spillway", "-o=name"];
    expect(await cluster.admin.kubectl(["get", keptPolicies.join(","), ...label])).toBe("");
    await cluster.addNamespace(home);
  });

  test("lets a release with another name and namespace take over with --take-ownership", async () => {
    const again = ["install", "other", chartFolder, "-n", "elsewhere"];
    const { exitCode, stderr } = await tryRun(again);
    expect(exitCode).not.toBe(0);
    expect(stderr).toContain("cannot be imported into the current release");

    await run([...again, "--take-ownership"]);
    expect((await applied(demand(limited))).code).toBe(0);
    const path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/demands.spillway.dev";
    const { metadata } = await cluster.admin.api.get(path);
    expect(metadata.annotations).toMatchObject({
      "meta.helm.sh/release-name": "other",
      "meta.helm.sh/release-namespace": "elsewhere",
      "helm.sh/resource-policy": "keep",
    });
  });

  test("lets a release of the same name be installed without extra flags", async () => {
    await run(["install", "spillway", chartFolder, "-n", home]);
    expect(await cluster.admin.api.find(`${demandPath}/thumbnails`)).toBeDefined();
  });
});

describe("the release notes printed by Helm", () => {
  test("list the next commands, and what an uninstall leaves behind", async () => {
    await removeAll();
    const said = await run(["install", "spillway", chartFolder, "-n", home]);
    expect(said).toContain(`kubectl -n ${home} rollout status deployment/spillway-operator`);
    expect(said).toContain("kubectl label namespace NAMESPACE spillway.dev/inject=true");
    expect(said).toContain(`helm test spillway -n ${home}`);
    expect(said).toContain("--take-ownership");
    expect(said).toContain("no Prometheus Operator");
  });

  test("explain how pods get a sidecar when injection is off", async () => {
    const set = ["--set", "injection.mode=none"];
    const said = await run(["upgrade", "spillway", chartFolder, "-n", home, ...set]);
    expect(said).toContain("spillway inject -f -");
    expect(said).not.toContain("helm test");
  });
});
