/** After an uninstall and a reinstall on the same API server, injection uses the new settings. */
import { setTimeout as delay } from "node:timers/promises";
import { beforeAll, expect, test } from "vitest";
import { admissionManifests, sidecarName } from "../../operator/injection/index.ts";
import { paramKeepers } from "../../operator/injection/policies/param-keepers.ts";
import { eventually } from "../support/eventually.ts";
import { injectionSettings, plainPod } from "../support/injection-settings.ts";
import { operatorIdentity } from "./installed.ts";
import { InjectingCluster } from "./injecting-cluster.ts";

const { namespace: operatorNamespace } = operatorIdentity;
/** The API server looks at its policies this often; twice, to be sure that it did. */
const policyTickMs = 2_500;

let injecting: InjectingCluster;

beforeAll(async () => {
  injecting = await InjectingCluster.start();
});

/** What Helm takes away and brings. */
const list = (): object => {
  const kept = new Set(
    paramKeepers("policy", operatorNamespace).map(({ metadata }) => metadata.name),
  );
  const all = admissionManifests("policy", { operatorNamespace });
  const items = all.filter(({ metadata }) => !kept.has(metadata.name));
  return { apiVersion: "v1", kind: "List", items };
};

test("injection uses the new settings after an uninstall and a reinstall", async () => {
  await injecting.removeSettings();
  await injecting.cluster.admin.kubectl(["delete", "-f", "-"], list());
  await delay(policyTickMs);
  await injecting.setSettings({ ...injectionSettings, image: "localhost/spillway-sidecar:2" });
  await injecting.cluster.admin.kubectl(["apply", "--server-side", "-f", "-"], list());
  await eventually(
    async () => {
      const pod = await injecting.tryPod("labelled", plainPod());
      const [sidecar] = pod["spec"].initContainers;
      expect([sidecar.name, sidecar.image]).toEqual([sidecarName, "localhost/spillway-sidecar:2"]);
      return true;
    },
    { intervalMs: 250, what: "the new settings" },
  );
});
