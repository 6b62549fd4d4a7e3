/**
 * Injection as an admission policy, which needs no webhook or certificate and cannot be
 * unavailable.
 *
 * A pod that breaks a rule is not mutated. It is then refused with our message, and not by some
 * other validation of the mutated pod.
 *
 * Source: Kubernetes, "Mutating Admission Policy" and "Validating Admission Policy".
 */
import { type Manifest, ownObjects } from "../../manifests/index.ts";
import { apiGroup } from "../../../resources/index.ts";
import { eachVariable, patchesInCel, podVariables } from "../template/cel.ts";
import { injection } from "../template/injection.ts";
import { type InjectionScope, namespaceExpressions } from "../injection-scope.ts";
import { lacksParts, noMirror, optInSelectors, withoutSidecar } from "../template/opt-in.ts";
import { admissionApi, paramKind } from "./policy.ts";
import { validationOf } from "../rules/refusals.ts";
import { formatRules, isAnyBroken, ruleVariables } from "../rules/rules.ts";
import { settingRules } from "../rules/setting-rules.ts";
import { podSpecRules } from "../rules/pod-spec-rules.ts";

const createdPods = [
  { apiGroups: [""], apiVersions: ["v1"], operations: ["CREATE"], resources: ["pods"] },
];

/** A pod that breaks one of these gets no sidecar. Unknown keys do not prevent injection. */
const rules = [...formatRules, ...podSpecRules, ...settingRules];

/** The rules that other rules refer to, and that must therefore be variables. */
const referencedRules = rules.filter(({ name }) =>
  rules.some(({ cel }) => cel.includes(`variables.${name})`)),
);

const isRefused = isAnyBroken(rules, referencedRules);

/** The MutatingAdmissionPolicy and its two bindings. */
export function injectionPolicy(scope: InjectionScope): Manifest[] {
  const spec = {
    failurePolicy: "Fail",
    reinvocationPolicy: "IfNeeded",
    paramKind,
    matchConstraints: podCreationsIn(scope),
    matchConditions: [noMirror, lacksParts],
    variables: [...podVariables("object"), ...ruleVariables(referencedRules), eachVariable],
    mutations: [
      {
        patchType: "JSONPatch",
        jsonPatch: { expression: `(${isRefused}) ? [] :\n${patchesInCel(injection)}` },
      },
    ],
  };
  const metadata = { name: `inject.${apiGroup}` };
  return withBindings(
    { apiVersion: admissionApi, kind: "MutatingAdmissionPolicy", metadata, spec },
    scope,
  );
}

/**
 * The ValidatingAdmissionPolicy, with its two bindings, that refuses a pod that opted in but has no
 * sidecar, and says why. It runs after mutation, so it covers every injection mode, even if parts
 * of the installation are missing.
 */
export function sidecarPolicy(scope: InjectionScope): Manifest[] {
  const spec = {
    failurePolicy: "Fail",
    paramKind,
    matchConstraints: podCreationsIn(scope),
    matchConditions: [noMirror, withoutSidecar],
    variables: [
      ...podVariables("object"),
      ...ruleVariables(rules),
      { name: "isRefused", expression: isAnyBroken(rules) },
    ],
    validations: [...rules.map((rule) => validationOf(rule)), injectionDidNotRun],
  };
  const metadata = { name: `injection-settings.${apiGroup}` };
  return withBindings(
    { apiVersion: admissionApi, kind: "ValidatingAdmissionPolicy", metadata, spec },
    scope,
  );
}

/** Refuses a pod that breaks no rule and still has no sidecar: injection did not run. */
const injectionDidNotRun = {
  expression: "variables.isRefused",
  message:
    "the pod should get a sidecar, but nothing added one: injection is not working, " +
    "or not yet. Create the pod again in a moment. If it is refused again, `spillway check` " +
    "shows what is missing.",
  reason: "Forbidden",
} as const;

function podCreationsIn(scope: InjectionScope) {
  return {
    resourceRules: createdPods,
    namespaceSelector: { matchExpressions: namespaceExpressions(scope) },
  };
}

/** A policy with one binding for each way to opt in. */
function withBindings(policy: Manifest, { operatorNamespace: namespace }: InjectionScope) {
  const { kind, metadata } = policy;
  const isValidating = kind === "ValidatingAdmissionPolicy";
  const bindings = optInSelectors.map(({ name, ...matchResources }): Manifest => {
    const paramRef = { name: ownObjects.injection, namespace, parameterNotFoundAction: "Deny" };
    return {
      apiVersion: admissionApi,
      kind: `${kind}Binding`,
      metadata: { name: `${name}.${metadata.name}` },
      spec: {
        policyName: metadata.name,
        paramRef,
        matchResources,
        ...(isValidating ? { validationActions: ["Deny"] } : {}),
      },
    };
  });
  return [policy, ...bindings];
}
