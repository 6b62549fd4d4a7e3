/** After an uninstall and a reinstall on the same API server, policies read the new settings. */
import { setTimeout as delay } from "node:timers/promises";
import { beforeAll, expect, test } from "vitest";
import { admissionManifests, noopPolicy, sidecarPolicy } from "../../operator/injection/index.ts";
import { eventually } from "../support/eventually.ts";
import { badSettings } from "./injection-refusals.ts";
import { plainPod } from "../unit/operator/injection/injection-settings.ts";
import { operatorIdentity } from "./installed.ts";
import { InjectingCluster } from "./injecting-cluster.ts";

const { namespace: operatorNamespace } = operatorIdentity;
/** The API server looks at its policies this often; twice, to be sure that it did. */
const policyTickMs = 2_500;

let injecting: InjectingCluster;

beforeAll(async () => {
  injecting = await InjectingCluster.start();
});

const listOf = (items: readonly object[]): object => ({ apiVersion: "v1", kind: "List", items });

test("policies read the new settings after an uninstall and a reinstall", async () => {
  const { admin } = injecting.cluster;
  const kept = new Set(noopPolicy(operatorNamespace).map(({ metadata }) => metadata.name));
  const all = admissionManifests("webhook", { operatorNamespace });
  const uninstalled = all.filter(({ metadata }) => !kept.has(metadata.name));
  await injecting.removeSettings();
  await admin.kubectl(["delete", "-f", "-"], listOf(uninstalled));
  await delay(policyTickMs);

  // The webhook stays away, so that the refusal comes from the policy.
  const [{ data, says }] = badSettings;
  await injecting.setSettings(data);
  const policy = listOf(sidecarPolicy({ operatorNamespace }));
  await admin.kubectl(["apply", "--server-side", "-f", "-"], policy);
  await eventually(
    async () => {
      expect(await injecting.refusal("labelled", plainPod())).toContain(says);
      return true;
    },
    { intervalMs: 250, what: "the new settings" },
  );
});
