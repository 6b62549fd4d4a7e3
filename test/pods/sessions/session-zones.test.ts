/** A tier of four relief pods, on nodes in different zones. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { zoneLabel } from "../../../operator/manifests/index.ts";
import { eventually } from "../../support/eventually.ts";
import { installChart, optedInNamespace } from "../installed.ts";
import { kubectl, kubectlAside } from "../pod-cluster.ts";
import { SharedTier } from "../shared-tier.ts";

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
  tier.apply({ expansion: { minReplicas: 4, maxReplicas: 4 } });
  await tier.ready(members.slice(3));
});

afterAll(() => {
  kubectl(["label", "nodes", "--all", `${zoneLabel}-`]);
  kubectl(["delete", "namespace", namespace, "--wait=false"]);
});

function nodesOfMembers(): string[] {
  const path = "jsonpath={.items[*].spec.nodeName}";
  return kubectl(["-n", namespace, "get", "pods", ...members, "-o", path]).split(" ");
}

test("each member gets the zone of its node", async () => {
  const path = "jsonpath={.metadata.annotations}";
  const args = ["-n", namespace, "get", "sts", "sessions-relief", "-o", path];
  await eventually(
    async () => {
      const places = nodesOfMembers()
        .map((node) => `${node}/${node}`)
        .join();
      expect(await kubectlAside(args)).toContain(` 4 4 4 ${places} ${places}"`);
      return true;
    },
    { timeoutMs: 180_000, intervalMs: 1_000, what: "the zones of the members" },
  );
});
