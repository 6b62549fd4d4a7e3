/** The policies themselves are tried on an API server, in `test/cluster/injection.test.ts`. */
import { describe, expect, test } from "vitest";
import { admissionManifests, type Json } from "../../../../operator/injection/index.ts";

const scope = { operatorNamespace: "spillway-system" };
/** Those that look at something; the others are in noop-policy.test.ts. */
const looking = (...of: Parameters<typeof admissionManifests>) =>
  admissionManifests(...of).filter(({ metadata }) => metadata.name !== "parameters.spillway.dev");
const manifests = looking("webhook", scope);
const text = JSON.stringify(manifests);

/** Every text of the manifests. */
function textsIn(value: unknown): string[] {
  if (typeof value === "string") return [value];
  return typeof value === "object" && value !== null ? Object.values(value).flatMap(textsIn) : [];
}

/** On anything that is in a namespace; one policy is on namespaces themselves, and only warns. */
const isOnPods = ({ metadata }: (typeof manifests)[number]): boolean =>
  metadata.name !== "namespaces.spillway.dev";

const ofKind = (kind: string) => manifests.filter((it) => it.kind === kind);

const policies = ofKind("ValidatingAdmissionPolicy");

describe("the admission policies", () => {
  test("match the creation of pods, and no updates", () => {
    for (const { metadata, spec } of policies) {
      const rules = JSON.stringify((spec as { readonly matchConstraints: Json }).matchConstraints);
      if (rules.includes('"pods"')) expect(rules, metadata.name).not.toContain("UPDATE");
    }
  });

  test("leave kube-system and the operator's own namespace alone", () => {
    for (const { metadata, spec } of policies.filter(isOnPods)) {
      expect(JSON.stringify(spec), metadata.name).toContain(
        '{"key":"kubernetes.io/metadata.name","operator":"NotIn","values":["kube-system","spillway-system"]}',
      );
    }
  });

  test("match only the namespaces that the operator watches", () => {
    const watchNamespaces = ["shop", "bakery"];
    const bound = looking("webhook", { ...scope, watchNamespaces });
    for (const each of bound.filter(({ kind }) => !kind.endsWith("Binding")).filter(isOnPods)) {
      expect(JSON.stringify(each), each.metadata.name).toContain(
        '{"key":"kubernetes.io/metadata.name","operator":"In","values":["shop","bakery"]}',
      );
    }
    expect(text).not.toContain('"operator":"In"');
  });

  test("reject an opted-in pod without its sidecar, unless injection is off", () => {
    const names = (mode: "webhook" | "none"): string[] =>
      looking(mode, scope).map(({ kind, metadata }) => `${kind} ${metadata.name}`);
    const guard = "ValidatingAdmissionPolicy injection-settings.spillway.dev";
    expect(names("webhook")).toContain(guard);
    expect(names("none")).not.toContain(guard);
    expect(names("none").filter((it) => it.includes("inject"))).toEqual([]);
    const [policy] = manifests.filter(({ kind, metadata }) => `${kind} ${metadata.name}` === guard);
    const { validations } = policy?.["spec"] as { readonly validations: readonly Json[] };
    expect(validations.at(-1)).toMatchObject({ expression: "variables.isRefused" });
  });

  test("that need the settings are bound only to pods that opted in", () => {
    const bindings = ofKind("ValidatingAdmissionPolicyBinding");
    const needing = bindings.filter((it) => JSON.stringify(it).includes("paramRef"));
    expect(needing).toHaveLength(2);
    for (const { spec } of needing) {
      expect(spec).toMatchObject({
        paramRef: { name: "spillway-injection", parameterNotFoundAction: "Deny" },
        matchResources: { namespaceSelector: expect.anything(), objectSelector: expect.anything() },
      });
      expect(JSON.stringify(spec)).toContain('"matchLabels":{"spillway.dev/inject":"true"}');
    }
  });

  test("fail closed, and each have a binding", () => {
    for (const { metadata, spec } of policies) {
      expect(spec).toMatchObject({ failurePolicy: "Fail" });
      expect(text).toContain(`"policyName":"${metadata.name}"`);
    }
  });

  test("contain nothing that Helm would read as a template", () => {
    expect(textsIn(manifests).filter((it) => it.includes("{{"))).toEqual([]);
  });
});
