import { expect, test } from "vitest";
import { injectedPod } from "../../../../../operator/injection/index.ts";
import {
  caFingerprints,
  injectedTrust,
  type InjectedPod,
} from "../../../../../operator/controller/trust/injected-trust.ts";
import { injectionSettings, plainPod } from "../../injection/injection-settings.ts";

const certificate = (body: string): string =>
  `-----BEGIN CERTIFICATE-----\n${body}\n-----END CERTIFICATE-----\n`;
const first = certificate("Zmlyc3Q=");
const second = certificate("c2Vjb25k");

test("the fingerprint of each injected CA is read from the pod", () => {
  const settings = { ...injectionSettings, trustBundle: first + second };
  const pod = injectedPod(plainPod(), settings) as unknown as InjectedPod;
  expect(injectedTrust(pod)?.cas).toEqual([...caFingerprints(first), ...caFingerprints(second)]);
});

test("a pod without a sidecar has no injected CAs", () => {
  expect(injectedTrust(plainPod() as unknown as InjectedPod)).toBeUndefined();
});
