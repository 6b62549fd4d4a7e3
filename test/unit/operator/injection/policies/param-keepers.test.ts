import { expect, test } from "vitest";
import { paramKeepers } from "../../../../../operator/injection/policies/param-keepers.ts";
import { admissionManifests, installedPolicies } from "../../../../../operator/injection/index.ts";

const idsOf = (manifests: readonly { kind: string; metadata: { name: string } }[]) =>
  manifests.map(({ kind, metadata }) => `${kind} ${metadata.name}`);

test("each policy kind that has parameters gets one keeper policy with a binding", () => {
  for (const way of ["policy", "webhook", "none"] as const) {
    const manifests = [
      ...installedPolicies({ namespace: "spillway-system", serviceAccount: "spillway-operator" }),
      ...admissionManifests(way, { operatorNamespace: "spillway-system" }),
    ];
    const kinds = manifests
      .filter(({ spec }) => spec !== undefined && Object.hasOwn(spec as object, "paramKind"))
      .map(({ kind }) => kind);
    const kept = idsOf(paramKeepers(way, "spillway-system"));
    const expected = [...new Set(kinds)].flatMap((kind) => [
      `${kind} parameters.spillway.dev`,
      `${kind}Binding parameters.spillway.dev`,
    ]);
    expect(kept.sort()).toEqual(expected.sort());
  }
});

test("keeper policies match no resource, and allow a missing parameter", () => {
  for (const { spec } of paramKeepers("policy", "spillway-system")) {
    const { matchConstraints, paramRef } = spec as {
      readonly matchConstraints?: { readonly resourceRules: readonly { resources: object }[] };
      readonly paramRef?: object;
    };
    if (matchConstraints === undefined) {
      expect(paramRef).toMatchObject({ parameterNotFoundAction: "Allow" });
    } else {
      expect(matchConstraints.resourceRules.map(({ resources }) => resources)).toEqual([
        ["nothing"],
      ]);
    }
  }
});
