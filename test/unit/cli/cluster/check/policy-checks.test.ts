import { describe, expect, test } from "vitest";
import { admissionManifests, sidecarPolicy } from "../../../../../operator/injection/index.ts";
import {
  checkPolicy,
  OperatorPolicies,
  type ExpectedPolicy,
  type FoundPolicy,
  policiesIn,
  policiesUnsupported,
} from "../../../../../cli/cluster/check/policy-checks.ts";
import {
  deputyPolicy,
  type Manifest,
  operatorPodPolicy,
} from "../../../../../operator/manifests/index.ts";
import { withFacts } from "../../message-facts.ts";

const identity = { namespace: "sys", serviceAccount: "spillway-operator" };
const inSys = new OperatorPolicies("sys");
const elsewhere = new OperatorPolicies("elsewhere");
const manifests = [
  ...deputyPolicy(),
  ...operatorPodPolicy({ ...identity, serviceAccount: "" }),
  ...sidecarPolicy({ operatorNamespace: "sys" }),
];
const [deputyName, podsName, sidecarName] = [
  "capability-scale.spillway.dev",
  "operator-pods.spillway.dev",
  "injection-settings.spillway.dev",
] as const;

type Spec = Record<string, unknown>;

function expected(name: string): ExpectedPolicy {
  const found = policiesIn(manifests).find(({ policy }) => policy.metadata.name === name);
  if (found === undefined) throw new Error(`there is no ${name}`);
  return found;
}

/** As the API server stores them, with what it fills in. */
function installed(
  name: string,
  change: (policy: Spec, binding: Spec) => void = () => undefined,
): FoundPolicy & { readonly policy: object } {
  const made = name === podsName ? policiesIn(operatorPodPolicy(identity))[0] : expected(name);
  const { policy, bindings } = structuredClone(made ?? expected(name));
  const spec = policy["spec"] as Spec;
  const constraints = spec["matchConstraints"] as Spec;
  const [rule] = constraints["resourceRules"] as Spec[];
  const filled = { matchPolicy: "Equivalent", namespaceSelector: {}, objectSelector: {} };
  spec["matchConstraints"] = {
    ...filled,
    ...constraints,
    resourceRules: [{ ...rule, scope: "*" }],
  };
  const specs = bindings.map((it) => {
    const { matchResources, ...rest } = it["spec"] as Spec;
    if (matchResources === undefined) return rest;
    return { ...rest, matchResources: { ...filled, ...(matchResources as Spec) } };
  });
  change(spec, specs[0] ?? {});
  const metadata = { name };
  return { policy: { metadata, spec }, bindings: specs.map((it) => ({ metadata, spec: it })) };
}

function lineOf(name: string, found: FoundPolicy) {
  return checkPolicy(expected(name), found, inSys);
}

describe("the check of an admission policy", () => {
  test("passes for this version's policy", () => {
    expect(lineOf(deputyName, installed(deputyName))).toEqual({
      status: "ok",
      subject: "capability-scale.spillway.dev",
      text: withFacts("installed", "this version"),
    });
    expect(lineOf(podsName, installed(podsName))).toEqual({
      status: "ok",
      subject: "operator-pods.spillway.dev",
      text: withFacts("ServiceAccount spillway-operator", "this version"),
    });
  });

  test("reports a binding that is missing or only warns", () => {
    const whole = installed(deputyName);
    expect(lineOf(deputyName, { ...whole, bindings: [undefined] }).text).toMatch(
      /^has no effect, because its binding is missing\./,
    );
    const warning = installed(deputyName, (_, binding) => {
      binding["validationActions"] = ["Warn"];
      binding["matchResources"] = { namespaceSelector: {} };
    });
    expect(lineOf(deputyName, warning).text).toMatch(
      /its binding differs in matchResources, validationActions\./,
    );
  });

  test.each([
    ["failurePolicy", "Ignore"],
    ["paramKind", { apiVersion: "v1", kind: "ConfigMap" }],
  ])("reports a different %s", (field, value) => {
    const other = installed(deputyName, (policy) => {
      policy[field] = value;
    });
    expect(lineOf(deputyName, other)).toMatchObject({
      status: "bad",
      text: expect.stringContaining(`differs in ${field}.`),
    });
  });

  test("reports a policy that excludes namespaces", () => {
    const other = installed(deputyName, (policy) => {
      const selector = { matchLabels: { guarded: "true" } };
      Object.assign(policy["matchConstraints"] as Spec, { namespaceSelector: selector });
    });
    expect(lineOf(deputyName, other).text).toMatch(/it differs in matchConstraints\./);
  });

  test("names the namespace if the policy guards another operator", () => {
    expect(checkPolicy(expected(podsName), installed(podsName), elsewhere)).toMatchObject({
      status: "bad",
      text: expect.stringMatching(/ of sys, not of elsewhere\..* --operator-namespace/),
    });
  });

  test("reports a policy that names no operator", () => {
    const other = installed(podsName, (policy) => {
      policy["matchConditions"] = [];
    });
    expect(lineOf(podsName, other).text).toMatch(/it differs in matchConditions\./);
  });

  test("quotes the API server's type-checking warnings", () => {
    const { policy, bindings } = installed(deputyName);
    const expressionWarnings = [
      { fieldRef: "spec.validations[0].expression", warning: "undefined field 'scale'" },
    ];
    const status = { typeChecking: { expressionWarnings } };
    expect(lineOf(deputyName, { policy: { ...policy, status }, bindings }).text).toContain(
      "spec.validations[0].expression: undefined field 'scale'",
    );
  });
});

describe("the check of a policy with two bindings", () => {
  test("passes only with both bindings", () => {
    expect(lineOf(sidecarName, installed(sidecarName))).toMatchObject({
      status: "ok",
      text: withFacts("installed", "this version"),
    });
    const { policy, bindings } = installed(sidecarName);
    expect(lineOf(sidecarName, { policy, bindings: [bindings[0], undefined] })).toMatchObject({
      status: "bad",
      text: expect.stringMatching(
        /^has no effect, because its binding pod\.injection-settings\.spillway\.dev is missing\./,
      ),
    });
  });

  test("reports a binding with a different paramRef", () => {
    const other = installed(sidecarName, (_, binding) => {
      binding["paramRef"] = { name: "other" };
    });
    expect(lineOf(sidecarName, other).text).toMatch(
      /its binding namespace\.injection-settings\.spillway\.dev differs in paramRef\./,
    );
  });
});

describe("the check of a policy for an operator in another namespace", () => {
  const asked = policiesIn(admissionManifests("webhook", { operatorNamespace: "elsewhere" }));
  // The namespaces' own policy names no operator.
  const told = asked
    .map((one) => [one.policy.metadata.name, one] as const)
    .filter(([subject]) => subject !== "namespaces.spillway.dev");

  test.each(told)("names that namespace: %s", (_, one) => {
    const found = {
      policy: stored(one.policy, "matchConstraints"),
      bindings: one.bindings.map((it) => stored(it, "matchResources")),
    };
    expect(checkPolicy(one, found, elsewhere)).toMatchObject({
      status: "bad",
      text: expect.stringMatching(/^is for an operator in sys[,:] .* with --operator-namespace\.$/),
    });
  });

  /** As the API server stores it, with what it fills in, of an installation in sys. */
  function stored(manifest: Manifest, field: "matchConstraints" | "matchResources") {
    const moved = JSON.stringify(manifest).replaceAll('"elsewhere"', '"sys"');
    const { metadata, spec } = JSON.parse(moved) as { metadata: { name: string }; spec: Spec };
    const { [field]: given } = spec as Readonly<Record<string, Spec | undefined>>;
    if (given === undefined) return { metadata, spec };
    const { resourceRules: rules = [] } = given as { readonly resourceRules?: readonly Spec[] };
    const filled = { matchPolicy: "Equivalent", namespaceSelector: {}, objectSelector: {} };
    const resourceRules = rules.map((rule) => ({ scope: "*", ...rule }));
    const whole = { ...filled, ...given, ...(rules.length === 0 ? {} : { resourceRules }) };
    return { metadata, spec: { ...spec, [field]: whole } };
  }
});

test("policy checks are skipped before Kubernetes 1.30, with the reason", () => {
  expect(policiesUnsupported(deputyName, { gitVersion: "v1.29.14" })).toEqual({
    status: "skipped",
    subject: deputyName,
    text: "needs 1.30",
  });
  for (const answer of [{ gitVersion: "v1.30.0" }, { gitVersion: "v2.0.0" }, {}, undefined]) {
    expect(policiesUnsupported(deputyName, answer)).toBeUndefined();
  }
});
