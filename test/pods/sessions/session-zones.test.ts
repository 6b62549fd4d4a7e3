/** A tier of four relief pods, on nodes in different zones. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { zoneLabel } from "../../../operator/manifests/index.ts";
import { eventually } from "../../support/eventually.ts";
import { installChart, optedInNamespace } from "../installed.ts";
import { kubectl, kubectlAside } from "../pod-cluster.ts";
import { apply, applyPrograms } from "../program-pods.ts";
import { frontPod, SharedTier } from "../shared-tier.ts";

const namespace = "session-zones";
const tier = new SharedTier(namespace, "sessions");
const members = [...tier.reliefs, "sessions-relief-3"];

beforeAll(async () => {
  installChart();
  // Each node is a zone with its own name.
  for (const node of kubectl(["get", "nodes", "-o", "jsonpath={.items[*].metadata.name}"]).split(
    " ",
  )) {
    kubectl(["label", "--overwrite", "node", node, `${zoneLabel}=${node}`]);
  }
  optedInNamespace(namespace);
  applyPrograms(namespace);
  tier.apply({ expansion: { minReplicas: 4, maxReplicas: 4 } });
  apply(namespace, [frontPod("web-0")]);
  await tier.ready(["web-0", ...members.slice(3)]);
});

afterAll(() => {
  kubectl(["label", "nodes", "--all", `${zoneLabel}-`]);
  kubectl(["delete", "namespace", namespace, "--wait=false"]);
});

function nodesOfMembers(): string[] {
  const path = "jsonpath={.items[*].spec.nodeName}";
  return kubectl(["-n", namespace, "get", "pods", ...members, "-o", path]).split(" ");
}

async function ringHas(zones: readonly string[]): Promise<void> {
  const path = "jsonpath={.metadata.annotations}";
  const args = ["-n", namespace, "get", "sts", "sessions-relief", "-o", path];
  await eventually(
    async () => {
      expect(await kubectlAside(args)).toContain(` 4 4 4 ${zones.join()} ${zones.join()}"`);
      return true;
    },
    { timeoutMs: 180_000, intervalMs: 1_000, what: `the zones ${zones.join()}` },
  );
}

test("each member gets the zone of its node", async () => {
  await ringHas(nodesOfMembers());
});

test("sessions outlive the move of a member to another zone, and no call fails", async () => {
  expect(await tier.statuses("web-0", { verb: "write", to: 2_000 })).toEqual({ 201: 2_000 });
  const writer = await tier.begin("web-0", { verb: "write", to: 100, perSecond: 25 });
  kubectl([
    "-n",
    namespace,
    "label",
    "--overwrite",
    "pod",
    "sessions-relief-0",
    `${zoneLabel}=new`,
  ]);
  await ringHas(nodesOfMembers().with(0, "new"));
  expect(Object.keys((await writer.end()).statuses)).toEqual(["204"]);
  expect(await tier.statuses("web-0", { verb: "read", to: 2_000 })).toEqual({ 200: 2_000 });
});
