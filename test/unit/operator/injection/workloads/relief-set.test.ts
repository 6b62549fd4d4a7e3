import { expect, test } from "vitest";
import {
  at,
  listAt,
  relayDeployment,
  relayPolicies,
  reliefObjects,
  stringsAt,
} from "../../../../../operator/injection/index.ts";
import type { ReliefPodOptions } from "../../../../../resources/index.ts";
import { quantityBytes } from "../../../../../resources/settings/index.ts";
import { injectionSettings } from "../injection-settings.ts";

const room = {
  memory: "160Mi",
  storage: undefined,
  isExternal: false,
  pods: 3,
  ring: "1 3 3 3",
};
const tier = { namespace: "shop", name: "carts", uid: "a", ...room };
const [set, budget] = reliefObjects(tier, injectionSettings);

test("a relief pod's memory limit covers its heap, Node, LMDB and the sessions", () => {
  const [, limit = ""] = /"limits":{"memory":"(\w+)"/.exec(JSON.stringify(set)) ?? [];
  // Its heap, what Node and LMDB take beside it, and the sessions.
  expect(quantityBytes(limit)).toBeGreaterThanOrEqual(quantityBytes(`${259 + 60 + 160}Mi`));
});

test("relief pods start in parallel, and are drained one at a time", () => {
  const selector = { matchLabels: { "spillway.dev/relief": "carts" } };
  expect(set).toMatchObject({
    spec: {
      // None is ready before others are there to answer with it.
      podManagementPolicy: "Parallel",
      template: {
        metadata: { labels: selector.matchLabels },
      },
    },
  });
  expect(budget).toMatchObject({ spec: { maxUnavailable: 1, selector } });
});

test.each([{}, { storage: "1Gi" }, { isExternal: true }])(
  "no emptyDir keeps the cluster autoscaler from evicting a relief pod: %o",
  (kind) => {
    const [{ spec }] = reliefObjects({ ...tier, ...kind }, injectionSettings);
    const local = listAt(spec, ["template", "spec", "volumes"])
      .filter((volume) => at(volume, ["emptyDir"]) !== undefined)
      .map((volume) => at(volume, ["name"]));
    const safe = stringsAt(spec, ["template", "metadata", "annotations"]).get(
      "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes",
    );
    expect(safe?.split(",")).toEqual(local);
  },
);

test("default resources adapt to the tier's values, so that no request exceeds its limit", () => {
  const resourcesOf = (resources: ReliefPodOptions["resources"]): unknown => {
    const [{ spec }] = reliefObjects({ ...tier, podOptions: { resources } }, injectionSettings);
    return at(spec, ["template", "spec", "containers", 0, "resources"]);
  };
  const small = { cpu: "0.1", memory: "200Mi" };
  expect(resourcesOf({ limits: small })).toEqual({ requests: small, limits: small });
  const large = { cpu: "2", memory: "2Gi" };
  expect(resourcesOf({ requests: large })).toEqual({ requests: large, limits: { memory: "2Gi" } });
});

test("relay pods run where relief pods may, and reserve no memory for sessions", () => {
  const resources = { requests: { cpu: "1", memory: "4Gi" }, limits: { cpu: "2", memory: "8Gi" } };
  const podOptions = { resources, nodeSelector: { pool: "stable" } };
  const { spec } = relayDeployment({ ...tier, podOptions, replicas: 2 }, injectionSettings);
  const requests = { cpu: "1", memory: injectionSettings.memoryRequest };
  expect(at(spec, ["template", "spec"])).toMatchObject({
    nodeSelector: podOptions.nodeSelector,
    containers: [{ resources: { requests, limits: { cpu: "2", memory: "352Mi" } } }],
  });
});

test("relief pods and relay pods get the tier's metadata, which no selector contains", () => {
  const podOptions = { labels: { team: "shop" }, annotations: { "linkerd.io/inject": "disabled" } };
  const workloads = [
    reliefObjects({ ...tier, podOptions }, injectionSettings)[0],
    relayDeployment({ ...tier, podOptions, replicas: 2 }, injectionSettings),
  ];
  for (const { spec } of workloads) {
    expect(at(spec, ["template", "metadata"])).toMatchObject(podOptions);
    expect(at(spec, ["selector", "matchLabels", "team"])).toBeUndefined();
  }
});

test("relay pods have their own disruption budget, separate from that of the relief pods", () => {
  const relayed = { ...tier, replicas: 2 };
  const { spec } = relayDeployment(relayed, injectionSettings);
  const podLabels = stringsAt(spec, ["template", "metadata", "labels"]);
  expect(podLabels.has("spillway.dev/relief")).toBe(false);
  const selector = { matchLabels: { "spillway.dev/relay": podLabels.get("spillway.dev/relay") } };
  expect(relayPolicies(relayed, "b", injectionSettings)).toMatchObject([
    { spec: { maxUnavailable: 1, selector } },
    { spec: { podSelector: selector } },
  ]);
});
