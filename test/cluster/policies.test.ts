/** Checks which requests of which users the admission policies deny, and with which messages. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import {
  type InjectionSettings,
  reliefObjects,
  reliefSetName,
} from "../../operator/injection/index.ts";
import { injectionSettings } from "../unit/operator/injection/injection-settings.ts";
import { type Json, tierManifest } from "../support/manifests.ts";
import {
  configMapRefusals,
  deletionCost,
  deniedBy,
  deputyRefusals,
  ofAnyBinding,
  podRefusals,
  type PolicyRefusal,
  refusalNamespace,
  refusingPolicies,
  reliefRefusals,
  scaleRefusal,
  scalingCapability,
  secretRefusals,
  unscaledNamespaces,
} from "./policy-refusals.ts";
import {
  type Cluster,
  createOperatorPod,
  createPod,
  installOperator,
  operatorIdentity,
  startCluster,
} from "./index.ts";
import { otherCondition, replicaSetRefusals, webhookFailure } from "./replica-set-refusals.ts";
import type { User } from "./user.ts";

let cluster: Cluster;

const namespace = refusalNamespace;

beforeAll(async () => {
  cluster = await startCluster();
  await installOperator(cluster);
  await cluster.addNamespace(namespace);
  const admin = async (args: readonly string[]): Promise<string> =>
    await cluster.admin.kubectl(args);
  const verbs = "--verb=get,list,create,update,patch,delete";
  await admin(["create", "clusterrole", "author", verbs, "--resource=capabilities.spillway.dev"]);
  await admin([
    "create",
    "clusterrolebinding",
    "author",
    "--clusterrole=author",
    "--user=ann",
    "--user=bea",
  ]);
  const scale = ["--verb=update", "--resource=deployments.apps/scale", "--resource-name=workers"];
  await admin(["create", "role", "scaler", "-n", namespace, ...scale]);
  await admin(["create", "rolebinding", "scaler", "-n", namespace, "--role=scaler", "--user=bea"]);
});

afterAll(async () => {
  await cluster.stop();
});

describe("a Capability with scale", () => {
  /** Exactly this, behind the API server's head. */
  const saying = ({ says }: PolicyRefusal) => `${deniedBy(refusingPolicies.deputy)}${says}\n`;

  const apply = async (user: User, manifest: Json) =>
    await user.tryKubectl(["apply", "--server-side", "-f", "-"], manifest);

  test("is admitted only if its author may scale the target", async () => {
    const ann = await cluster.addUser("ann");
    const bea = await cluster.addUser("bea");
    // A policy takes a moment until it is in force.
    await eventually(
      async () => {
        const { code, stderr } = await apply(ann, scalingCapability());
        if (code === 0) await cluster.admin.kubectl(["delete", "cap", "-n", namespace, "--all"]);
        return stderr.endsWith(saying(deputyRefusals.created));
      },
      { intervalMs: 500, what: "the refusal" },
    );
    expect((await apply(bea, scalingCapability())).stderr).toBe("");
    const other = scalingCapability((it) => {
      it.metadata.name = "other";
      it.spec.scale.targetRef = { kind: "StatefulSet", name: "workers" };
    });
    const refused = await apply(bea, other);
    expect(refused.code).toBe(1);
    expect(refused.stderr.endsWith(saying(deputyRefusals.otherKind)), refused.stderr).toBe(true);
  });

  test("can be labelled but not changed by a user who may not scale the target", async () => {
    const ann = await cluster.addUser("ann");
    const object = ["cap", "thumbnailer", "-n", namespace];
    await ann.kubectl(["label", ...object, "team=images"]);
    const patch = JSON.stringify({ spec: { concurrency: 7 } });
    const { stderr } = await ann.tryKubectl(["patch", ...object, "--type=merge", "-p", patch]);
    expect(stderr.endsWith(saying(deputyRefusals.changed)), stderr).toBe(true);
  });

  test("needs no scale permission once scale is removed", async () => {
    const ann = await cluster.addUser("ann");
    const plain = scalingCapability((it) => {
      it.metadata.name = "plain";
      delete it.spec.scale;
    });
    expect((await apply(ann, plain)).stderr).toBe("");
  });
});

describe("the operator's patch of a pod", () => {
  const pod = `/api/v1/namespaces/${namespace}/pods/worker-0`;
  let operator: User;

  beforeAll(async () => {
    ({ user: operator } = await createOperatorPod(cluster, "spillway-operator-0"));
    await createPod(cluster.admin.api, { namespace, name: "worker-0", labels: { app: "worker" } });
  });

  const patch = async (body: object, path = pod): Promise<string> =>
    await said(operator.api.merge(path, body));

  const cost = (value: string | null) => ({
    metadata: { annotations: { [deletionCost]: value } },
  });

  test("may set the deletion cost, or be empty", async () => {
    for (const it of ["1001", "1002", "1003", "-1000"]) expect(await patch(cost(it))).toBe("");
    expect(await patch({})).toBe("");
  });

  test("is refused for the status by RBAC", async () => {
    const answer = await patch({ status: { phase: "Failed" } }, `${pod}/status`);
    expect(answer).toMatch(/403.*cannot patch resource/s);
    await allowOperator(namespace, "pods/status", ["patch"]);
  });

  test.each(podRefusals)("is refused for $name", async ({ body, subresource, says }) => {
    const path = subresource === undefined ? pod : `${pod}/${subresource}`;
    // A policy takes a moment until it is in force, as a role does.
    await eventually(
      async () => {
        const said = `${deniedBy(refusingPolicies.pods)}${says}`;
        expect(await patch(body, path)).toBe(
          `403 Forbidden: pods "worker-0" is forbidden: ${said}`,
        );
        return true;
      },
      { intervalMs: 200 },
    );
  });

  test("may remove the deletion cost", async () => {
    expect(await patch(cost(null))).toBe("");
  });
});

test("the operator may only add the default relief to a SessionTier", async () => {
  const { user: operator } = await createOperatorPod(cluster, "spillway-operator-tiers");
  const tiers = `/apis/spillway.dev/v1alpha1/namespaces/${namespace}/sessiontiers`;
  const tier = tierManifest((it) => Object.assign(it.spec, { perPod: false, ttl: { idle: "1h" } }));
  await cluster.admin.api.create(tiers, { ...tier, metadata: { name: "plain" } });
  const patch = (body: object) => said(operator.api.merge(`${tiers}/plain?dryRun=All`, body));
  const refused = `${deniedBy(refusingPolicies.tiers)}the operator may only add spec.relief`;
  const forbidden = [
    { metadata: { finalizers: ["example.com/stay"] } },
    { spec: { ttl: { idle: null } } },
    { spec: { relay: {} } },
    { spec: { relief: { gateway: { url: "http://example.com" } } } },
  ];
  for (const body of forbidden) await eventually(async () => (await patch(body)).includes(refused));
  expect(await patch({ spec: { relief: {} } })).toBe("");
});

describe("the operator's write to the injection ConfigMap", () => {
  const namespaced = `/api/v1/namespaces/${operatorIdentity.namespace}/configmaps`;
  const path = `${namespaced}/spillway-injection`;
  let operator: User;

  beforeAll(async () => {
    ({ user: operator } = await createOperatorPod(cluster, "spillway-operator-1"));
    await cluster.admin.api.create(namespaced, configMap({ image: "spillway-sidecar:1" }));
  });

  const apply = async (name: string, data: object): Promise<string> =>
    await said(
      operator.api.apply(`${namespaced}/${name}`, configMap(data, name), "spillway-trust"),
    );

  test("may set its own keys, even after another client changed them", async () => {
    const kept = { trustBundle: "PEM", operatorVersion: "1" };
    expect(await apply("spillway-injection", kept)).toBe("");
    await cluster.admin.api.merge(path, { data: { trustBundle: "other", image: "mine:2" } });
    expect(await said(operator.api.merge(path, { data: kept }))).toBe("");
    const { data } = await cluster.admin.api.get(path);
    expect(data).toEqual({ image: "mine:2", ...kept });
  });

  test.each(configMapRefusals)("is refused for $name", async ({ body, says }) => {
    // A policy takes a moment until it is in force.
    await eventually(
      async () => {
        const denied = `${deniedBy(refusingPolicies.configMaps)}${says}`;
        expect(await said(operator.api.merge(path, body))).toBe(
          `403 Forbidden: configmaps "spillway-injection" is forbidden: ${denied}`,
        );
        return true;
      },
      { intervalMs: 200 },
    );
  });

  test("may create a missing ConfigMap with its own keys only", async () => {
    await cluster.admin.api.delete(path);
    expect(
      await apply("spillway-injection", { trustBundle: "PEM", image: "evil/any:1" }),
    ).toContain(refusingPolicies.configMaps);
    expect(await apply("spillway-injection", { trustBundle: "PEM" })).toBe("");
  });

  test("is refused for other ConfigMaps, even if RBAC allows it", async () => {
    await allowOperator(operatorIdentity.namespace, "configmaps", ["create", "patch", "get"]);
    const trust = "spillway-trust-bundle";
    await eventually(async () => (await apply(trust, { trustBundle: "PEM" })) === "");
    expect(await apply(trust, { trustBundle: "PEM", other: "x" })).toContain("may write only");
    expect(await apply("other", { trustBundle: "PEM" })).toContain("may write only");
  });
});

describe("the operator may not create a Secret with", () => {
  const path = `/api/v1/namespaces/${operatorIdentity.namespace}/secrets`;

  test.each(secretRefusals)("$name", async ({ secret, says }) => {
    const { user } = await createOperatorPod(cluster, `makes-${secret.metadata.name}`);
    await eventually(
      async () => {
        const denied = `${deniedBy(refusingPolicies.secrets)}${says}`;
        expect(await said(user.api.create(path, { ...secret, kind: "Secret" }))).toBe(
          `403 Forbidden: secrets "${secret.metadata.name}" is forbidden: ${denied}`,
        );
        return true;
      },
      { intervalMs: 200 },
    );
  });
});

describe("the operator may scale", () => {
  let operator: User;

  beforeAll(async () => {
    ({ user: operator } = await createOperatorPod(cluster, "spillway-operator-2"));
    for (const place of [namespace, ...unscaledNamespaces]) {
      await cluster.admin.api.create(`/apis/apps/v1/namespaces/${place}/deployments`, deployment);
    }
  });

  const selected = { app: "scaled" };
  const deployment = {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name: "scaled" },
    spec: {
      selector: { matchLabels: selected },
      template: {
        metadata: { labels: selected },
        spec: { containers: [{ name: "main", image: "none" }] },
      },
    },
  };

  const scale = async (place: string): Promise<string> => {
    const path = `/apis/apps/v1/namespaces/${place}/deployments/scaled/scale`;
    return await said(operator.api.merge(path, { spec: { replicas: 3 } }));
  };

  test("a Deployment outside the system namespaces and its own", async () => {
    expect(await scale(namespace)).toBe("");
  });

  test.each(unscaledNamespaces)("no Deployment in %s", async (place) => {
    const { says } = scaleRefusal(place);
    await eventually(
      async () => {
        expect(await scale(place)).toBe(
          `403 Forbidden: deployments.apps "scaled" is forbidden: ${deniedBy(refusingPolicies.scale)}${says}`,
        );
        return true;
      },
      { intervalMs: 200 },
    );
  });
});

describe("the operator's patch of a ReplicaSet's status", () => {
  const sets = `/apis/apps/v1/namespaces/${namespace}/replicasets`;
  const path = `${sets}/web/status`;
  const denied = `403 Forbidden: replicasets.apps "web" is forbidden: ${deniedBy(refusingPolicies.replicaSets)}`;
  let operator: User;

  const setConditions = (...conditions: object[]) =>
    cluster.admin.api.merge(path, { status: { conditions } });

  beforeAll(async () => {
    ({ user: operator } = await createOperatorPod(cluster, "clears-conditions"));
    // Its role has this only with the webhook.
    await allowOperator(namespace, "replicasets/status", ["patch"]);
    const labels = { app: "web" };
    const pod = { metadata: { labels }, spec: { containers: [{ name: "main", image: "none" }] } };
    const spec = { selector: { matchLabels: labels }, template: pod };
    await cluster.admin.api.create(sets, { metadata: { name: "web", labels }, spec });
    await setConditions(webhookFailure, otherCondition);
  });

  test.each(replicaSetRefusals)("is refused for $name", async ({ body, says }) => {
    // A policy takes a moment until it is in force.
    await eventually(
      async () => {
        expect(await said(operator.api.merge(`${path}?dryRun=All`, body))).toBe(denied + says);
        return true;
      },
      { intervalMs: 200 },
    );
  });

  test("may remove the failure that names our webhook, and no other", async () => {
    const clear = (conditions: object[]) =>
      said(operator.api.merge(path, { status: { conditions } }));
    expect(await clear([otherCondition])).toBe("");
    await setConditions(webhookFailure);
    expect(await clear([])).toBe("");
    await setConditions({ ...webhookFailure, message: "exceeded quota" });
    expect(await clear([])).toContain(denied);
  });
});

describe("the operator's write of a StatefulSet", () => {
  const sets = `/apis/apps/v1/namespaces/${namespace}/statefulsets`;
  let operator: User;
  let uid: string;

  beforeAll(async () => {
    ({ user: operator } = await createOperatorPod(cluster, "spillway-operator-4"));
    const settings = `/api/v1/namespaces/${operatorIdentity.namespace}/configmaps`;
    const { data } = configMap(injectionSettings);
    await said(cluster.admin.api.create(settings, configMap(injectionSettings)));
    await cluster.admin.api.merge(`${settings}/spillway-injection`, { data });
    const tiers = `/apis/spillway.dev/v1alpha1/namespaces/${namespace}/sessiontiers`;
    const tier = await cluster.admin.api.create(
      tiers,
      tierManifest((it) => (it.spec.relief = {})),
    );
    ({ uid } = (tier as Json).metadata);
  });

  const room = {
    memory: "160Mi",
    storage: undefined,
    isExternal: false,
    pods: 3,
    ring: "1 3 3 3",
  };

  /** As the operator makes it, under another name each time. */
  const setOf = (name: string, isExternal = false): Json => {
    const tier = { namespace, name, uid, ...room, isExternal };
    const [set] = reliefObjects(tier, injectionSettings);
    return structuredClone(set) as Json;
  };

  test("is admitted for a tier's relief pods", async () => {
    const [, budget] = reliefObjects({ namespace, name: "good", uid, ...room }, injectionSettings);
    const budgets = `/apis/policy/v1/namespaces/${namespace}/poddisruptionbudgets`;
    const free = { ...budget, metadata: { name: "free" } };
    const tryFree = () => said(operator.api.create(`${budgets}?dryRun=All`, free));
    // The API server loads a new policy asynchronously.
    await eventually(async () => (await tryFree()).includes(refusingPolicies.budgets), {
      intervalMs: 200,
    });
    expect(await said(operator.api.create(sets, setOf("good")))).toBe("");
    // With the Secret of a Valkey.
    expect(await said(operator.api.create(sets, setOf("elsewhere", true)))).toBe("");
    expect(await said(operator.api.create(budgets, budget))).toBe("");
    const metadata = { ...budget.metadata, name: "all" };
    const ofAll = { ...budget, metadata, spec: { maxUnavailable: 0, selector: {} } };
    expect(await said(operator.api.create(budgets, ofAll))).toContain(
      "may select only pods with the label",
    );
  });

  test.each(reliefRefusals)("is refused for $name", async ({ change, says }) => {
    const changed = setOf("bad");
    change(changed);
    const denied = `${deniedBy(refusingPolicies.reliefs)}${says}`;
    const refusal = await said(operator.api.create(`${sets}?dryRun=All`, changed));
    expect(ofAnyBinding(refusal)).toContain(denied);
  });

  test.each([
    { name: "memory", memory: "1024Mi" },
    { name: "disk", storage: "1024Mi" },
    { name: "valkey".repeat(10), isExternal: true },
  ])("may update it, and keeps fields that users added: $name", async (kind) => {
    const tier = { namespace, uid, ...room, ...kind };
    const name = reliefSetName(tier);
    const path = `${sets}/${name}`;
    const applyWith = async (data: InjectionSettings): Promise<void> => {
      const maps = `/api/v1/namespaces/${operatorIdentity.namespace}/configmaps`;
      await cluster.admin.api.merge(`${maps}/spillway-injection`, { data });
      const [set] = reliefObjects(tier, data);
      // The policy sees new settings a moment later.
      await eventually(async () => await operator.api.apply(path, set, "relief"));
    };
    // The operator could set neither of them itself.
    const added = (runtimeClassName: string) => ({
      spec: { template: { spec: { runtimeClassName, tolerations: [{ operator: "Exists" }] } } },
    });
    await applyWith({
      ...injectionSettings,
      image: "other:2",
      imagePullPolicy: "Always",
      logLevel: "debug",
      cpuRequest: "0.5",
      control: "other:1",
      peerPort: "2",
      adminPort: "3",
      opsPort: "4",
      discoveryAgentPort: "5",
    });
    await cluster.admin.kubectl(["rollout", "restart", "statefulset", name, "-n", namespace]);
    await cluster.admin.api.merge(path, added("sandbox"));
    await applyWith(injectionSettings);
    expect(await cluster.admin.api.get(path)).toMatchObject(added("sandbox"));
    expect(await said(operator.api.merge(path, added("other")))).toContain(
      refusingPolicies.reliefs,
    );
  });

  test("is refused if another user created the StatefulSet", async () => {
    const own = setOf("mine");
    delete own.metadata.labels;
    await cluster.admin.api.create(sets, own);
    const path = `${sets}/${String(own.metadata.name)}`;
    const marks = { metadata: { labels: { "spillway.dev/relief": "mine" } } };
    expect(await said(operator.api.merge(path, marks))).toContain(refusingPolicies.reliefs);
  });

  test("is refused while the settings are missing; other users are not affected", async () => {
    const maps = `/api/v1/namespaces/${operatorIdentity.namespace}/configmaps`;
    await cluster.admin.api.delete(`${maps}/spillway-injection`);
    const tryAs = ({ api }: User, set: Json) => said(api.create(`${sets}?dryRun=All`, set));
    await eventually(async () => (await tryAs(operator, setOf("new"))).includes("no params found"));
    const plain = setOf("plain");
    delete plain.metadata.labels;
    expect(await tryAs(operator, plain)).toContain(refusingPolicies.reliefs);
    expect(await tryAs(cluster.admin, plain)).toBe("");
    const create = ["create", "-n", namespace, "--dry-run=server"];
    await cluster.admin.kubectl([...create, "deployment", "plain", "--image=app"]);
    const network = { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy" };
    await cluster.admin.kubectl([...create, "-f", "-"], {
      ...network,
      metadata: { name: "plain" },
    });
  });
});

test("the operator may not change any admission configuration in the mode none", async () => {
  const { user } = await createOperatorPod(cluster, "spillway-operator-3");
  const kinds = [
    "mutatingwebhookconfigurations",
    "validatingwebhookconfigurations",
    "validatingadmissionpolicies",
    "validatingadmissionpolicybindings",
  ];
  for (const verb of ["create", "update", "patch", "delete"]) {
    for (const kind of kinds) {
      const { stdout } = await user.tryKubectl(["auth", "can-i", verb, kind]);
      expect(stdout.trim(), `${verb} ${kind}`).toBe("no");
    }
  }
});

function configMap(data: object, name = "spillway-injection") {
  return { apiVersion: "v1", kind: "ConfigMap", metadata: { name }, data };
}

/** What the API server said to a refused request; empty when it was not refused. */
async function said(asked: Promise<unknown>): Promise<string> {
  return await asked.then(
    () => "",
    (error: Error) => error.message,
  );
}

/** Gives the operator more than its role does. */
async function allowOperator(
  place: string,
  resource: string,
  verbs: readonly string[],
): Promise<void> {
  const who = `--serviceaccount=${operatorIdentity.namespace}:${operatorIdentity.serviceAccount}`;
  const name = `too-much-${resource.replace("/", "-")}`;
  const grant = [...verbs.map((verb) => `--verb=${verb}`), `--resource=${resource}`, "-n", place];
  await cluster.admin.kubectl(["create", "role", name, ...grant]);
  await cluster.admin.kubectl(["create", "rolebinding", name, `--role=${name}`, who, "-n", place]);
}
