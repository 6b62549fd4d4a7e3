import { expect, test } from "vitest";
import { opsPortOf } from "../../../../../cli/cluster/access/pod-endpoint.ts";
import { injectedPod, type Json } from "../../../../../operator/injection/index.ts";
import { injectionSettings, plainPod } from "../../../operator/injection/injection-settings.ts";

type Pod = Parameters<typeof opsPortOf>[0];

const podOf = (pod: Json): Pod => pod as unknown as Pod;

test("the operations port is the sidecar's named container port", () => {
  const settings = { ...injectionSettings, opsPort: "27080" };
  expect(opsPortOf(podOf(injectedPod(plainPod(), settings)))).toBe(27_080);
});

test("an application's port with the same name is ignored", () => {
  const ports = [{ name: "spillway-ops", containerPort: 1_234 }];
  const pod = plainPod({ containers: [{ name: "app", image: "localhost/app:1", ports }] });
  expect(opsPortOf(podOf(pod))).toBe(17_080);
  expect(opsPortOf(podOf(injectedPod(pod, injectionSettings)))).toBe(17_080);
});

test("a pod without that named port is queried at the default port", () => {
  expect(opsPortOf(podOf(plainPod()))).toBe(17_080);
  expect(opsPortOf({ metadata: { name: "bare" } })).toBe(17_080);
});
