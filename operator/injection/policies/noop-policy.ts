/**
 * A no-op policy that keeps the API server's informer for ConfigMap parameters running.
 *
 * The API server stops that informer when the last binding with such parameters is deleted, and
 * does not start it again until it restarts itself. After an uninstall, the policies of the next
 * installation would find no settings, or stale ones. So this policy and its binding are never
 * uninstalled, like the CRDs. They match no request.
 *
 * Source: Kubernetes issue 130887.
 */
import { type Manifest, ownObjects } from "../../manifests/index.ts";
import { apiGroup } from "../../../resources/index.ts";
import { admissionApi, paramKind } from "./policy.ts";

/** Matches a resource that does not exist. */
const matchConstraints = {
  resourceRules: [
    { apiGroups: [apiGroup], apiVersions: ["v1"], operations: ["CREATE"], resources: ["nothing"] },
  ],
};

/** The policy and its binding. */
export function noopPolicy(namespace: string): Manifest[] {
  const metadata = { name: `parameters.${apiGroup}` };
  const validations = [{ expression: "true" }];
  const paramRef = { name: ownObjects.injection, namespace, parameterNotFoundAction: "Allow" };
  return [
    {
      apiVersion: admissionApi,
      kind: "ValidatingAdmissionPolicy",
      metadata,
      spec: { failurePolicy: "Ignore", paramKind, matchConstraints, validations },
    },
    {
      apiVersion: admissionApi,
      kind: "ValidatingAdmissionPolicyBinding",
      metadata,
      spec: { policyName: metadata.name, paramRef, validationActions: ["Audit"] },
    },
  ];
}
