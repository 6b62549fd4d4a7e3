/**
 * Admission policies that validate Spillway's labels and annotations, so that `kubectl apply` fails
 * on a misspelt key.
 *
 * Objects that people write are refused. Objects that a controller creates from them (pods,
 * ReplicaSets, the Jobs of a CronJob) cause at most a warning. Nobody would see the refusal, and an
 * existing workload must still get its pods after a rollback to a version that knows fewer keys.
 */
import { labels, type Manifest } from "../manifests/index.ts";
import { apiGroup, resourcePlurals } from "../../resources/index.ts";
import { podVariables } from "./cel.ts";
import { mirrorAnnotation, namespaceLabels, resourceAnnotations } from "./marks.ts";
import { misplacedRule } from "./misplaced.ts";
import { type InjectionScope, lookedAt } from "./injection-scope.ts";
import { controlled } from "./opt-in.ts";
import { type PodPlace, podPlaces } from "./pod-places.ts";
import { inForce } from "./policy.ts";
import { validationOf } from "./refusals.ts";
import {
  madeMarkRules,
  markRules,
  noStrangers,
  type Rule,
  ruleVariables,
  wellFormed,
} from "./rules.ts";
import { shapeRules } from "./shape-rules.ts";

const isControlled = { name: "has-controller", expression: controlled };
const isWritten = { name: "no-controller", expression: `!${controlled}` };

/** The policies that apply in every injection mode. */
export function markPolicies(scope: InjectionScope): Manifest[] {
  return [
    ...podPlaces.flatMap((place) => placePolicy(place, scope)),
    ...controlledPodPolicy(scope),
    ...resourcePolicy(scope),
    ...namespacePolicy(),
  ];
}

/**
 * Validates pods and pod templates that people write: Spillway's labels and annotations, and, if
 * the pod opts in, whether its spec allows a sidecar.
 */
function placePolicy(place: PodPlace, scope: InjectionScope): Manifest[] {
  const { name, path, kinds } = place;
  const pod = ["object", ...path].join(".");
  const isTemplate = path.length > 0;
  const rules = [...markRules, ...shapeRules];
  const misplaced = isTemplate ? [misplacedRule(place)] : [];
  const old = ["oldObject", ...path].join(".");
  // An existing workload can always be scaled and labelled, even if its template is invalid.
  const isSame = isTemplate ? `request.operation == 'UPDATE' && ${pod} == ${old}` : "false";
  const policy = {
    name: `${name}.${apiGroup}`,
    matchConstraints: constraints(scope, kinds, isTemplate ? ["CREATE", "UPDATE"] : ["CREATE"]),
    matchConditions: [isWritten],
    variables: [
      ...podVariables(pod),
      { name: "isSame", expression: isSame },
      { name: "getsNone", expression: `!(${optedIn})` },
      ...ruleVariables([...rules, ...misplaced]),
    ],
    validations: [
      ...markRules.map((rule) => validationOf(rule, "variables.isSame")),
      ...shapeRules.map((rule) => validationOf(rule, "variables.isSame || variables.getsNone")),
      ...misplaced.map((rule) => validationOf(rule)),
    ],
  };
  return inForce(policy, ["Deny"]);
}

/** Only warns. The policy `injection-settings` refuses any pod that cannot have its sidecar. */
function controlledPodPolicy(scope: InjectionScope): Manifest[] {
  const pods = [{ group: "", resource: "pods" }];
  const policy = {
    name: `controlled-pods.${apiGroup}`,
    matchConstraints: constraints(scope, pods, ["CREATE"]),
    matchConditions: [isControlled],
    variables: [...podVariables("object"), ...ruleVariables(madeMarkRules)],
    validations: madeMarkRules.map((rule) => validationOf(rule)),
  };
  return inForce(policy, ["Warn", "Audit"]);
}

/** Rules for the metadata of Spillway's resources. A CRD's own rules cannot read annotations. */
export const resourceRules: readonly Rule[] = [
  noStrangers("annotations", Object.keys(resourceAnnotations)),
  noStrangers("labels", Object.values(labels)),
  ...Object.entries(resourceAnnotations).map(([name, form]) =>
    wellFormed("annotations", name, form),
  ),
];

function resourcePolicy(scope: InjectionScope): Manifest[] {
  const resources = resourcePlurals.map((resource) => ({ group: apiGroup, resource }));
  const policy = {
    name: `resources.${apiGroup}`,
    matchConstraints: constraints(scope, resources, ["CREATE", "UPDATE"]),
    variables: [
      ...objectVariables,
      {
        name: "isSame",
        expression:
          "request.operation == 'UPDATE' && object.metadata.?annotations == oldObject.metadata.?annotations && object.metadata.?labels == oldObject.metadata.?labels",
      },
      ...ruleVariables(resourceRules),
    ],
    validations: resourceRules.map((rule) => validationOf(rule, "variables.isSame")),
  };
  return inForce(policy, ["Deny"]);
}

/** Rules for the metadata of namespaces. */
export const namespaceRules: readonly Rule[] = [
  noStrangers("labels", Object.keys(namespaceLabels)),
  noStrangers("annotations", []),
  ...Object.entries(namespaceLabels).map(([name, form]) => wellFormed("labels", name, form)),
];

/** Namespaces belong to the cluster, so an unknown key causes a warning, not a refusal. */
function namespacePolicy(): Manifest[] {
  const policy = {
    name: `namespaces.${apiGroup}`,
    matchConstraints: {
      resourceRules: [resourceRule({ group: "", resource: "namespaces" }, ["CREATE", "UPDATE"])],
    },
    variables: [...objectVariables, ...ruleVariables(namespaceRules)],
    validations: namespaceRules.map((rule) => validationOf(rule)),
  };
  return inForce(policy, ["Warn", "Audit"]);
}

const objectVariables = podVariables("object").filter(({ name }) => name !== "spec");

interface Kind {
  readonly group: string;
  readonly resource: string;
}

function constraints(scope: InjectionScope, kinds: readonly Kind[], operations: readonly string[]) {
  return {
    resourceRules: kinds.map((kind) => resourceRule(kind, operations)),
    namespaceSelector: { matchExpressions: lookedAt(scope) },
  };
}

function resourceRule({ group, resource }: Kind, operations: readonly string[]) {
  const apiVersions = [group === apiGroup ? "v1alpha1" : "v1"];
  return { apiGroups: [group], apiVersions, operations, resources: [resource] };
}

const ofNamespace = `namespaceObject.metadata.?labels[?'${labels.inject}'].orValue('false')`;

/** The pod's own label takes precedence over that of its namespace. */
const optedIn = `variables.labels[?'${labels.inject}'].orValue(${ofNamespace}) == 'true' && !('${mirrorAnnotation}' in variables.annotations)`;
