import { expect, test } from "vitest";
import { admissionManifests, noopPolicy } from "../../../../../operator/injection/index.ts";
import { injectionModes } from "../../../../../operator/manifests/index.ts";

const policy = noopPolicy("spillway-system");

test.each(injectionModes)("an installation in the mode %s has the no-op policy", (mode) => {
  const manifests = admissionManifests(mode, { operatorNamespace: "spillway-system" });
  expect(manifests).toEqual(expect.arrayContaining(policy));
});

test("the no-op policy matches no resource, and allows a missing parameter", () => {
  expect(policy).toMatchObject([
    { spec: { matchConstraints: { resourceRules: [{ resources: ["nothing"] }] } } },
    { spec: { paramRef: { parameterNotFoundAction: "Allow" } } },
  ]);
});
