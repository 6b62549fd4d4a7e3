/**
 * Policies that narrow the operator's permissions where RBAC is too coarse. RBAC can name objects
 * but not their fields, and grants `scale` on all targets or on none.
 */
import { apiGroup } from "../../resources/index.ts";
import type { Manifest, OperatorIdentity } from "./manifest.ts";
import { ownObjects, replicaFailure } from "./own-objects.ts";
import { enforcedPolicy, isOperator } from "./validating-policy.ts";

const { caSecret, discoveryTrust, injection } = ownObjects;

/** The keys that the operator writes into the injection ConfigMap. The chart owns the others. */
const injectionKeys = ["trustBundle", "operatorVersion"] as const;
/** The keys that the operator writes into the ConfigMap of the discovery agents. */
const discoveryKeys = ["trustBundle"] as const;

/** The fields of a ConfigMap, besides `data`, that an attacker could make use of. */
const otherFields = [
  "binaryData",
  "immutable",
  "metadata.annotations",
  "metadata.finalizers",
  "metadata.labels",
  "metadata.ownerReferences",
] as const;

/**
 * The operator may write only its own keys of a ConfigMap. The same ConfigMap names the image of
 * every sidecar.
 */
export function operatorConfigMapPolicy(operator: OperatorIdentity): Manifest[] {
  const isInjection = `request.namespace == '${operator.namespace}' && object.metadata.name == '${injection}'`;
  return enforcedPolicy({
    name: `operator-configmaps.${apiGroup}`,
    resourceRules: [
      {
        apiGroups: [""],
        apiVersions: ["v1"],
        operations: ["CREATE", "UPDATE"],
        resources: ["configmaps"],
      },
    ],
    matchConditions: [isOperator(operator)],
    variables: [
      {
        name: "own",
        expression: `${isInjection} ? ${celList(injectionKeys)} : object.metadata.name == '${discoveryTrust}' ? ${celList(discoveryKeys)} : []`,
      },
      {
        name: "before",
        expression: "oldObject != null && has(oldObject.data) ? oldObject.data : {}",
      },
      { name: "after", expression: "has(object.data) ? object.data : {}" },
    ],
    validations: [
      {
        expression: [
          "variables.after.all(k, k in variables.own || (k in variables.before && variables.before[k] == variables.after[k]))",
          "variables.before.all(k, k in variables.own || k in variables.after)",
        ].join(" && "),
        message:
          `the operator may write only ${injectionKeys.join(" and ")} in ConfigMap ${injection}, ` +
          `and ${discoveryKeys.join(" and ")} in ${discoveryTrust}`,
        reason: "Forbidden",
      },
      {
        expression: otherFields.map(isUnchanged).join(" && "),
        message:
          "the operator may not write labels, annotations, owners, finalizers or binary data of a " +
          "ConfigMap, or make it immutable",
        reason: "Forbidden",
      },
    ],
  });
}

/**
 * The operator may write only the Secret with its CA. With a Secret of another type, it could have
 * the cluster fill in a token for any ServiceAccount of the namespace.
 */
export function operatorSecretPolicy(operator: OperatorIdentity): Manifest[] {
  return enforcedPolicy({
    name: `operator-secrets.${apiGroup}`,
    resourceRules: [
      {
        apiGroups: [""],
        apiVersions: ["v1"],
        operations: ["CREATE", "UPDATE"],
        resources: ["secrets"],
      },
    ],
    matchConditions: [isOperator(operator)],
    validations: [
      {
        expression: `object.metadata.name == '${caSecret}' && object.type == 'Opaque'`,
        message: `the operator may write only the Secret ${caSecret}, of type Opaque`,
        reason: "Forbidden",
      },
    ],
  });
}

/**
 * The namespaces in which the operator scales nothing.
 * @param own The operator's namespace.
 */
export function unscaledNamespaces(own: string): readonly string[] {
  return ["kube-system", own];
}

/** The operator may not scale system components or itself, whatever a Capability says. */
export function operatorScalePolicy(operator: OperatorIdentity): Manifest[] {
  return enforcedPolicy({
    name: `operator-scale.${apiGroup}`,
    resourceRules: [
      {
        apiGroups: ["*"],
        apiVersions: ["*"],
        operations: ["CREATE", "UPDATE"],
        resources: ["*/scale"],
      },
    ],
    matchConditions: [isOperator(operator)],
    validations: [
      {
        expression: `!(request.namespace in ${celList(unscaledNamespaces(operator.namespace))})`,
        messageExpression:
          "'the operator may not scale anything in namespace ' + request.namespace + '; scale it yourself, or move it to another namespace'",
        reason: "Forbidden",
      },
    ],
  });
}

/**
 * The operator may only clear the condition with which a ReplicaSet reports our webhook's refusal.
 * A write to the status can also change metadata, such as the owner, whose absence makes Kubernetes
 * delete the ReplicaSet. The API server itself ignores the spec in such a write.
 */
export function operatorReplicaSetPolicy(operator: OperatorIdentity): Manifest[] {
  const { type, ourWebhook } = replicaFailure;
  const isRefusal = `c.type == '${type}' && c.?message.orValue('').contains('${ourWebhook}')`;
  return enforcedPolicy({
    name: `operator-replicasets.${apiGroup}`,
    resourceRules: [
      {
        apiGroups: ["apps"],
        apiVersions: ["v1"],
        operations: ["UPDATE"],
        resources: ["replicasets/status"],
      },
    ],
    matchConditions: [isOperator(operator)],
    variables: [
      { name: "before", expression: "oldObject.status.?conditions.orValue([])" },
      { name: "after", expression: "object.status.?conditions.orValue([])" },
    ],
    validations: [
      {
        // The API server records each write in `managedFields`.
        expression: isUnchangedExcept("metadata", "managedFields"),
        message: "the operator may not change the metadata of a ReplicaSet",
        reason: "Forbidden",
      },
      {
        expression: [
          isUnchangedExcept("status", "conditions"),
          `variables.after == variables.before.filter(c, !(${isRefusal}))`,
        ].join(" && "),
        message: `the operator may only remove a condition ${type} that names its webhook`,
        reason: "Forbidden",
      },
    ],
  });
}

/** CEL: an update changes only one field of a part, whichever fields Kubernetes adds to it. */
function isUnchangedExcept(part: string, field: string): string {
  const after = `dyn(object.${part})`;
  const before = `dyn(oldObject.${part})`;
  return [
    `${after}.all(k, k == '${field}' || (k in ${before} && ${before}[k] == ${after}[k]))`,
    `${before}.all(k, k == '${field}' || k in ${after})`,
  ].join(" && ");
}

function celList(values: readonly string[]): string {
  return `[${values.map((text) => `'${text}'`).join(", ")}]`;
}

/** CEL: a field is unchanged, or absent if the object is new. */
function isUnchanged(field: string): string {
  const after = `object.${field}`;
  const before = `oldObject.${field}`;
  const was = `oldObject != null && has(${before})`;
  return `(has(${after}) ? ${was} && ${after} == ${before} : !(${was}))`;
}
