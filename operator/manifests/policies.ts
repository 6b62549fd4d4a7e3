/**
 * Admission policies for the scale of Capabilities and for the operator's writes to pods. The API
 * server evaluates them itself, so they do not depend on a pod of ours. (Empty selectors are
 * refused by the CRDs.)
 *
 * Source: Kubernetes, "Validating Admission Policy".
 */
import { apiGroup } from "../../resources/index.ts";
import { deletionCosts, podDeletionCost } from "./labels.ts";
import type { Manifest, OperatorIdentity } from "./manifest.ts";
import { enforcedPolicy, isOperator, sameOptional } from "./validating-policy.ts";

const target = "object.spec.scale.targetRef";
const targetResource = `${target}.kind == 'StatefulSet' ? 'statefulsets' : 'deployments'`;

/**
 * A user who sets `scale` in a Capability must be allowed to update the target's scale. Otherwise
 * the operator would lend its own permissions to that user (a confused deputy).
 */
export function deputyPolicy(): Manifest[] {
  return enforcedPolicy({
    name: `capability-scale.${apiGroup}`,
    resourceRules: [
      {
        apiGroups: [apiGroup],
        apiVersions: ["*"],
        operations: ["CREATE", "UPDATE"],
        resources: ["capabilities"],
      },
    ],
    matchConditions: [
      { name: "scales", expression: "has(object.spec.scale)" },
      {
        name: "spec-is-new",
        expression: "request.operation == 'CREATE' || object.spec != oldObject.spec",
      },
    ],
    variables: [{ name: "resource", expression: targetResource }],
    validations: [
      {
        expression: `authorizer.group('apps').resource(variables.resource).subresource('scale').namespace(object.metadata.namespace).name(${target}.name).check('update').allowed()`,
        messageExpression: `'spec.scale.targetRef: ' + request.userInfo.username + ' may not update ' + variables.resource + '/scale of ' + ${target}.name + ' in namespace ' + object.metadata.namespace + ', so this Capability may not scale it. Ask for that permission, or remove spec.scale.'`,
        reason: "Forbidden",
      },
    ],
  });
}

const ownKey = `'${podDeletionCost}'`;
const ownCosts = [deletionCosts.removedFirst, ...deletionCosts.primary];

/**
 * The operator may change one annotation of a pod and nothing else. Its role allows more, because
 * RBAC cannot name fields.
 */
export function operatorPodPolicy(operator: OperatorIdentity): Manifest[] {
  return enforcedPolicy({
    name: `operator-pods.${apiGroup}`,
    resourceRules: [
      {
        apiGroups: [""],
        apiVersions: ["v1"],
        operations: ["UPDATE"],
        resources: ["pods", "pods/*"],
      },
    ],
    matchConditions: [isOperator(operator)],
    variables: [
      mapVariable("before", "oldObject", "annotations"),
      mapVariable("after", "object", "annotations"),
      mapVariable("labelsBefore", "oldObject", "labels"),
      mapVariable("labelsAfter", "object", "labels"),
    ],
    validations: [
      {
        expression: "object.spec == oldObject.spec",
        message: "the operator may not change the spec of a pod",
        reason: "Forbidden",
      },
      {
        expression:
          "(has(object.status) == has(oldObject.status)) && (!has(object.status) || object.status == oldObject.status)",
        message: "the operator may not change the status of a pod",
        reason: "Forbidden",
      },
      {
        expression: [
          "variables.labelsAfter == variables.labelsBefore",
          sameOptional("ownerReferences"),
          sameOptional("finalizers"),
        ].join(" && "),
        message: "the operator may not change labels, owners or finalizers of a pod",
        reason: "Forbidden",
      },
      {
        expression: [
          `variables.after.all(k, k == ${ownKey} || (k in variables.before && variables.before[k] == variables.after[k]))`,
          `variables.before.all(k, k == ${ownKey} || k in variables.after)`,
        ].join(" && "),
        message: `the operator may change only one annotation of a pod: ${podDeletionCost}`,
        reason: "Forbidden",
      },
      {
        expression: `!(${ownKey} in variables.after) || variables.after[${ownKey}] in ['${ownCosts.join("', '")}'] || (${ownKey} in variables.before && variables.before[${ownKey}] == variables.after[${ownKey}])`,
        message: `the operator may only set ${podDeletionCost} to one of ${ownCosts.join(", ")}, or remove it`,
        reason: "Forbidden",
      },
    ],
  });
}

/** The operator may add the default `relief` to a SessionTier, and change nothing else of it. */
export function operatorTierPolicy(operator: OperatorIdentity): Manifest[] {
  const [after, before] = ["dyn(object.spec)", "dyn(oldObject.spec)"];
  return enforcedPolicy({
    name: `operator-tiers.${apiGroup}`,
    resourceRules: [
      {
        apiGroups: [apiGroup],
        apiVersions: ["*"],
        operations: ["UPDATE"],
        resources: ["sessiontiers"],
      },
    ],
    matchConditions: [isOperator(operator)],
    validations: [
      {
        expression: [
          ...["labels", "annotations", "ownerReferences", "finalizers"].map(sameOptional),
          `${before}.all(k, k in ${after} && ${after}[k] == ${before}[k])`,
          `${after}.all(k, k in ${before} || (k == 'relief' && ${after}[k].all(it, it == 'expansion')))`,
        ].join(" && "),
        message: "the operator may only add spec.relief to a SessionTier",
        reason: "Forbidden",
      },
    ],
  });
}

function mapVariable(name: string, object: string, field: string) {
  const path = `${object}.metadata.${field}`;
  return { name, expression: `has(${path}) ? ${path} : {}` };
}
