/** Shared parts of this module's policies. Source: Kubernetes, "Validating Admission Policy". */
import type { Manifest } from "../../manifests/index.ts";

export const admissionApi = "admissionregistration.k8s.io/v1";

/** The kind of the settings. If they are missing, only pods that opted in are refused. */
export const paramKind = { apiVersion: "v1", kind: "ConfigMap" } as const;

/** The variable parts of a ValidatingAdmissionPolicy. */
export interface ValidatingPolicy {
  /** The name of the policy and of its binding. */
  readonly name: string;
  readonly matchConstraints: object;
  readonly matchConditions?: readonly object[];
  readonly variables: readonly object[];
  readonly validations: readonly object[];
}

/** `Warn` notifies the client and `Audit` writes to the audit log. Both admit the request. */
export type Actions = readonly ["Deny"] | readonly ["Warn", "Audit"];

/** A policy without parameters, and its binding. */
export function policyWithBinding(
  { name, ...spec }: ValidatingPolicy,
  validationActions: Actions,
): Manifest[] {
  return [
    {
      apiVersion: admissionApi,
      kind: "ValidatingAdmissionPolicy",
      metadata: { name },
      spec: { failurePolicy: "Fail", ...spec },
    },
    {
      apiVersion: admissionApi,
      kind: "ValidatingAdmissionPolicyBinding",
      metadata: { name },
      spec: { policyName: name, validationActions },
    },
  ];
}
