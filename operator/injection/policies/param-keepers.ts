/**
 * No-op policies that keep the API server's informer for ConfigMap parameters running.
 *
 * The API server stops that informer when the last binding with such parameters is deleted, and
 * does not start it again until it restarts itself. After an uninstall, the next installation would
 * find no settings, or inject with stale ones. So these policies and their bindings are never
 * uninstalled, like the CRDs. They match no request.
 *
 * Validating and mutating policies load their parameters separately, so each kind needs one.
 *
 * Source: Kubernetes issue 130887.
 */
import { type InjectionMode, type Manifest, ownObjects } from "../../manifests/index.ts";
import { apiGroup } from "../../../resources/index.ts";
import { admissionApi, paramKind } from "./policy.ts";

/** Matches a resource that does not exist. */
const matchConstraints = {
  resourceRules: [
    { apiGroups: [apiGroup], apiVersions: ["v1"], operations: ["CREATE"], resources: ["nothing"] },
  ],
};

const metadata = { name: `parameters.${apiGroup}` };
const shared = { failurePolicy: "Ignore", paramKind, matchConstraints } as const;

/** For validating policies, which every injection mode has. */
export function validatingParamKeeper(operatorNamespace: string): Manifest[] {
  const spec = { ...shared, validations: [{ expression: "true" }] };
  return withBinding("ValidatingAdmissionPolicy", spec, operatorNamespace);
}

/** For the mutating policy. */
export function mutatingParamKeeper(operatorNamespace: string): Manifest[] {
  // The API server cannot infer the element type of a bare empty list.
  const expression = "false ? [JSONPatch{op: 'remove', path: '/none'}] : []";
  const mutations = [{ patchType: "JSONPatch", jsonPatch: { expression } }];
  const spec = { ...shared, reinvocationPolicy: "Never", mutations };
  return withBinding("MutatingAdmissionPolicy", spec, operatorNamespace);
}

/** The keepers that an injection mode needs. */
export function paramKeepers(mode: InjectionMode, operatorNamespace: string): Manifest[] {
  return [
    ...validatingParamKeeper(operatorNamespace),
    ...(mode === "policy" ? mutatingParamKeeper(operatorNamespace) : []),
  ];
}

function withBinding(kind: string, spec: object, namespace: string): Manifest[] {
  const paramRef = { name: ownObjects.injection, namespace, parameterNotFoundAction: "Allow" };
  const actions = kind === "ValidatingAdmissionPolicy" ? { validationActions: ["Audit"] } : {};
  return [
    { apiVersion: admissionApi, kind, metadata, spec },
    {
      apiVersion: admissionApi,
      kind: `${kind}Binding`,
      metadata,
      spec: { policyName: metadata.name, paramRef, ...actions },
    },
  ];
}
