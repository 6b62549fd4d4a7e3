/** Builds a ValidatingAdmissionPolicy, and has the expressions that several policies share. */
import type { Manifest, OperatorIdentity } from "./manifest.ts";
import { ownObjects } from "./own-objects.ts";

/** A CEL rule and its refusal message. */
interface Validation {
  readonly expression: string;
  readonly message?: string;
  /** CEL that computes the message. */
  readonly messageExpression?: string;
  readonly reason: "Forbidden" | "Invalid";
}

export interface Policy {
  /** The name of both the policy and its binding. */
  readonly name: string;
  /** The requests that the policy matches, each a NamedRuleWithOperations. */
  readonly resourceRules: readonly object[];
  /** CEL conditions that narrow those requests. */
  readonly matchConditions: readonly { readonly name: string; readonly expression: string }[];
  /**
   * CEL that the validations share. Each may use the ones before it.
   * @default none
   */
  readonly variables?: readonly { readonly name: string; readonly expression: string }[];
  /** All must hold. */
  readonly validations: readonly Validation[];
  /**
   * The namespace of the injection ConfigMap, which CEL sees as `params`.
   * @default no parameters
   */
  readonly settingsNamespace?: string;
}

/** A policy and the binding that enforces it in the whole cluster. */
export function enforcedPolicy({
  name,
  resourceRules,
  settingsNamespace,
  ...rules
}: Policy): Manifest[] {
  const paramKind = { apiVersion: "v1", kind: "ConfigMap" };
  const param = { name: ownObjects.injection, namespace: settingsNamespace };
  const paramRef = { ...param, parameterNotFoundAction: "Deny" };
  const hasParams = settingsNamespace !== undefined;
  return [
    {
      apiVersion: "admissionregistration.k8s.io/v1",
      kind: "ValidatingAdmissionPolicy",
      metadata: { name },
      spec: {
        failurePolicy: "Fail",
        ...(hasParams ? { paramKind } : {}),
        matchConstraints: { resourceRules },
        ...rules,
      },
    },
    {
      apiVersion: "admissionregistration.k8s.io/v1",
      kind: "ValidatingAdmissionPolicyBinding",
      metadata: { name },
      spec: {
        policyName: name,
        ...(hasParams ? { paramRef } : {}),
        validationActions: ["Deny"],
      },
    },
  ];
}

/** Match condition: the request comes from the operator. */
export function isOperator({ namespace, serviceAccount }: OperatorIdentity) {
  const user = `system:serviceaccount:${namespace}:${serviceAccount}`;
  return { name: "is-the-operator", expression: `request.userInfo.username == '${user}'` };
}

/** CEL: an update leaves an optional metadata field unchanged. */
export function sameOptional(field: string): string {
  const [after, before] = [`object.metadata.${field}`, `oldObject.metadata.${field}`];
  return `has(${after}) == has(${before}) && (!has(${after}) || ${after} == ${before})`;
}
