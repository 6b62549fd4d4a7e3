import { expect, test } from "vitest";
import { injectionPatch, type JsonObject } from "../../../../../operator/injection/index.ts";
import { podAnnotations } from "../../../../../operator/injection/metadata-keys.ts";
import { decideAdmission } from "../../../../../operator/injection/webhook/index.ts";
import { injectionSettings, plainPod } from "../injection-settings.ts";

const settings = injectionSettings;
const pod = plainPod() as JsonObject;
const asked = { namespace: "shop", pod };

test("a pod is allowed with the injection patch", () => {
  const verdict = decideAdmission(asked, settings);
  expect(verdict).toEqual({ type: "allowed", patch: injectionPatch(pod, settings) });
  expect(verdict.type === "allowed" && verdict.patch.length).toBeGreaterThan(5);
});

test("a mount path of a million slashes and a letter is validated in linear time", () => {
  const mountPath = `${"/".repeat(1_000_000)}x`;
  const volumeMounts = [{ name: "v", mountPath }];
  const containers = [{ name: "app", image: "localhost/app:1", volumeMounts }];
  const hostile = { namespace: "shop", pod: plainPod({ containers }) as JsonObject };
  // Quadratic time would be many minutes, and the test would time out.
  expect(decideAdmission(hostile, settings).type).toBe("allowed");
});

test("a pod is refused with the reason while the trust bundle or the settings are missing", () => {
  expect(decideAdmission(asked, { ...settings, trustBundle: "" })).toMatchObject({
    type: "refused",
    message: expect.stringContaining("trustBundle"),
  });
  expect(decideAdmission(asked, undefined)).toMatchObject({
    type: "refused",
    message: expect.stringContaining("ConfigMap spillway-injection"),
  });
});

test("huge strings in a pod do not make the response large", () => {
  const long = "1".repeat(1_000_000);
  const pods = [
    plainPod({ containers: [{ name: long }] }),
    ...Object.keys(podAnnotations).map((name) => plainPod({}, { annotations: { [name]: long } })),
  ];
  for (const each of pods) {
    const verdict = decideAdmission({ namespace: "shop", pod: each as JsonObject }, settings);
    expect(JSON.stringify(verdict).length).toBeLessThan(10_000);
  }
});
