/** Checks what a real API server allows and refuses for a Demand's dedicated pods. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { dedicatedObjects } from "../../operator/injection/index.ts";
import { eventually } from "../support/eventually.ts";
import { injectionSettings } from "../support/injection-settings.ts";
import { demandManifest, type Json } from "../support/manifests.ts";
import {
  deniedBy,
  ofAnyBinding,
  refusingPolicies,
  relayRefusals,
} from "../support/policy-refusals.ts";
import {
  type Cluster,
  createOperatorPod,
  installOperator,
  operatorIdentity,
  startCluster,
  type User,
} from "./index.ts";
import { collection } from "./workload.ts";

const namespace = "shop";

let cluster: Cluster;
let operator: User;

beforeAll(async () => {
  cluster = await startCluster();
  await installOperator(cluster);
  await cluster.addNamespace(namespace);
  const settings = { metadata: { name: "spillway-injection" }, data: injectionSettings };
  const manifest = { apiVersion: "v1", kind: "ConfigMap", ...settings };
  await cluster.admin.kubectl(["apply", "-n", operatorIdentity.namespace, "-f", "-"], manifest);
  ({ user: operator } = await createOperatorPod(cluster, "spillway-operator-0"));
});

afterAll(() => cluster.stop());

describe.each([
  { plural: "deployments", storage: undefined, policy: refusingPolicies.relays },
  { plural: "statefulsets", storage: "1Gi", policy: refusingPolicies.reliefs },
])("the operator's $plural", ({ plural, storage, policy }) => {
  const queue = { maxBytes: "1Mi", storage, podOptions: undefined };
  const demand = { namespace, name: "mails", uid: "a" };
  const [workload, budget] = dedicatedObjects(demand, queue, injectionSettings);
  const create = (path: string, object: Json) =>
    operator.api.create(`/apis/${path}?dryRun=All`, object);
  const workloads = `apps/v1/namespaces/${namespace}/${plural}`;

  test("may run dedicated pods, and nothing else under their label", async () => {
    const unowned: Json = { ...workload, metadata: { name: "unowned" } };
    await eventually(async () => {
      await expect(create(workloads, unowned)).rejects.toThrow(deniedBy(policy));
      return await create(workloads, workload);
    });
    await create(`policy/v1/namespaces/${namespace}/poddisruptionbudgets`, budget);
    for (const { name, change } of relayRefusals) {
      const changed = structuredClone(workload) as Json;
      change(changed);
      expect(await create(workloads, changed).catch(ofAnyBinding), name).toContain(
        deniedBy(policy),
      );
    }
  });
});

test.each([
  ["gets-pods", undefined, {}, "spec.queue.dedicated"],
  ["loses-pods", {}, null, "spec.queue.dedicated"],
  ["gets-storage", {}, { storage: "1Gi" }, "spec.queue.dedicated.storage"],
  ["loses-storage", { storage: "1Gi" }, { storage: null }, "spec.queue.dedicated.storage"],
  ["grows", { storage: "1Gi" }, { storage: "2Gi" }, "spec.queue.dedicated.storage"],
])(
  "a Demand update (%s) is refused with the name of the field",
  async (name, first, dedicated, field) => {
    const demands = collection(namespace, "demands");
    const manifest = demandManifest((it) => {
      it.metadata.name = name;
      it.spec.contract = { json: "mail" };
      it.spec.queue = { dedicated: first };
    });
    await cluster.admin.api.create(demands, manifest);
    const change = cluster.admin.api.merge(`${demands}/${name}`, {
      spec: { queue: { dedicated } },
    });
    await expect(change).rejects.toThrow(new RegExp(`${field}: .*cannot be`));
  },
);
