/**
 * Policies that restrict the operator's writes to relief pods, relay pods and interim pods. The
 * right to create StatefulSets or Deployments allows running any program under any ServiceAccount.
 * These policies reduce it to running the sidecar, without privileges.
 */
import { apiGroup, systemPriorityPrefix } from "../../../resources/index.ts";
import {
  enforcedPolicy,
  isOperator,
  labels,
  type Manifest,
  type OperatorIdentity,
  unscaledNamespaces,
} from "../../manifests/index.ts";
import { keyPrefix } from "../metadata-keys.ts";
import { literal } from "../cel.ts";
import { at, isObject, type Json, type JsonObject, listAt } from "../json.ts";
import { interimDeployment } from "../workloads/interim-deployment.ts";
import { relayDeployment, relayPolicies, reliefObjects } from "../workloads/relief-set.ts";
import { sidecarMounts } from "../sidecar/sidecar-container.ts";

const operations = ["CREATE", "UPDATE"] as const;

const hasLabel = (object: string, label: string): string =>
  `'${label}' in ${object}.metadata.?labels.orValue({})`;

/** The label and the owner by which an object is the operator's. */
interface Ownership {
  readonly label: string;
  readonly group: string;
  readonly kind: string;
}

const ofRelief: Ownership = { label: labels.relief, group: apiGroup, kind: "SessionTier" };
const ofRelay: Ownership = { ...ofRelief, label: labels.relay };
const ofRelayDeployment: Ownership = { label: labels.relay, group: "apps", kind: "Deployment" };
const ofInterim: Ownership = { label: labels.interim, group: apiGroup, kind: "Demand" };

const isInterim = hasLabel("object", labels.interim);

/** The object is the operator's in one of these ways. An update may not take over a user's. */
function ownObject(...choices: readonly Ownership[]) {
  const expressions = choices.map(
    ({ label, group, kind }) =>
      `${hasLabel("object", label)} && (oldObject == null || ${hasLabel("oldObject", label)}) && ` +
      `object.metadata.?ownerReferences.orValue([]).exists(o, o.kind == '${kind}' && o.apiVersion.startsWith('${group}/'))`,
  );
  const ways = choices.map(({ label, kind }) => `belong to a ${kind} and have the label ${label}`);
  return {
    expression: expressions.join(" || "),
    message: `the operator may write only objects that ${ways.join(", or that ")}`,
    reason: "Forbidden",
  } as const;
}

/** Placeholders for the settings that the policy reads. Ports must be numbers. */
const settings = {
  image: "<image>",
  imagePullPolicy: "<pull>",
  control: "<control>",
  logLevel: "<level>",
  peerPort: "70001",
  adminPort: "70002",
  opsPort: "70003",
  discoveryAgentPort: "70004",
};

/** The CEL that replaces each placeholder. */
const placeholders = new Map([
  ["<tier>-relief", "object.metadata.name"],
  ["<tier>", "variables.tier"],
  ...Object.entries(settings).map(([name, it]) => [it, `params.data.${name}`] as const),
]);

const sampleTier = { namespace: "", name: "<tier>", uid: "" };

const sampleSettings = ["", settings.discoveryAgentPort].map((discoveryAgentPort) => ({
  ...settings,
  discoveryAgentPort,
  memoryRequest: "1Mi",
}));

/** The spec of every variant of StatefulSet that the operator writes, with placeholders. */
function reliefSamples(): Json[] {
  const tier = { ...sampleTier, memory: "1Mi", pods: 1, ring: "" };
  const kinds = [
    { storage: undefined, isExternal: false },
    { storage: "1Mi", isExternal: false },
    { storage: undefined, isExternal: true },
  ];
  return kinds.flatMap((kind) =>
    sampleSettings.map((it) => reliefObjects({ ...tier, ...kind }, it)[0].spec),
  );
}

/**
 * Fields that may have any value: quantities, the update policy, the `value` of the trust bundle
 * (which the operator writes anyway), and the fields of `spec.relief.pods`. The last give a
 * namespace nothing that its own StatefulSets cannot do, because quotas and admission apply to
 * these pods too.
 */
const freeFields = [
  "replicas",
  "cpu",
  "memory",
  "storage",
  "sizeLimit",
  "value",
  "revisionHistoryLimit",
  "updateStrategy",
  "strategy",
  "progressDeadlineSeconds",
  "persistentVolumeClaimRetentionPolicy",
  "priorityClassName",
  "nodeSelector",
  "tolerations",
  "imagePullSecrets",
  // It only changes a scheduling preference, and Kubernetes 1.30 drops it before admission.
  "matchLabelKeys",
];

/** Defaults that the API server fills in before admission. Source: Kubernetes, `defaults.go`. */
const defaults = {
  dnsPolicy: "ClusterFirst",
  restartPolicy: "Always",
  schedulerName: "default-scheduler",
  terminationMessagePath: "/dev/termination-log",
  terminationMessagePolicy: "File",
  terminationGracePeriodSeconds: 30,
  defaultMode: 0o644,
  creationTimestamp: null,
  scheme: "HTTP",
  timeoutSeconds: 1,
  successThreshold: 1,
  failureThreshold: 3,
  apiVersion: "v1",
  kind: "PersistentVolumeClaim",
  volumeMode: "Filesystem",
  status: { phase: "Pending" },
};

/**
 * CEL: each part of a value matches one of the samples, and the value has no other parts.
 * @param target CEL for the value.
 * @param old CEL for the value before an update. Fields that users have added to it may stay.
 */
function matchesSamples(target: string, all: readonly Json[], old?: string): string {
  if (all.every(isObject)) return fieldsMatchSamples(target, all, old);
  const choices = all.map((sample) => {
    if (typeof sample !== "object") return `${target} == ${fillPlaceholders(sample)}`;
    const { length } = listAt(sample, []);
    const lists = all.filter((it) => listAt(it, []).length === length);
    const members = Array.from({ length }, (_, index) =>
      matchesSamples(`${target}[${index}]`, partsAt(lists, index)),
    );
    return [`size(${target}) == ${length}`, ...members].join(" && ");
  });
  return `(${[...new Set(choices)].join(" || ")})`;
}

function fieldsMatchSamples(target: string, all: readonly JsonObject[], old?: string): string {
  const names = [...new Set(all.flatMap((it) => Object.keys(it)))];
  const isMap = /(labels|annotations)'\]$/i.test(target);
  // Only the template of the pods has such a map. The samples' own keys are still checked below.
  const isMetadata = /\['(labels|annotations)'\]$/.test(target);
  const allowed = [
    `k in [${names.map(literal).join(", ")}]`,
    ...(isMap ? [] : ["k in variables.free", `o[?k] == variables.defaults[?k]`]),
    ...(isMetadata ? ["k in variables.podKeys"] : []),
    ...(old === undefined ? [] : [`o[?k] == ${old}[?k]`]),
  ];
  const fields = names
    .filter((name) => !freeFields.includes(name))
    .map((name) => {
      const key = literal(name);
      const parts = partsAt(all, name);
      const like = matchesSamples(`o[${key}]`, parts, old && `${old}[?${key}]`);
      return `(${key} in o ? ${like} : ${parts.length < all.length})`;
    });
  // `all` on a list of one gives the value a short name.
  return `[${target}].all(o, ${[`o.all(k, ${allowed.join(" || ")})`, ...fields].join(" && ")})`;
}

function partsAt(all: readonly Json[], key: string | number): Json[] {
  return all.map((it) => at(it, [key])).filter((it) => it !== undefined);
}

/** CEL for a value of a sample, with its placeholders replaced. */
function fillPlaceholders(value: string | number | boolean): string {
  if (typeof value !== "string") {
    const port = placeholders.get(String(value));
    return port === undefined ? literal(value) : `int(${port})`;
  }
  return value
    .split(new RegExp(`(${[...placeholders.keys()].join("|")})`))
    .filter((part) => part !== "")
    .map((part) => placeholders.get(part) ?? literal(part))
    .join(" + ");
}

/** `matchesSamples` allows a mix of different samples, so the Secret's mount path needs a rule. */
const secretMountIsExpected = `object.spec.template.spec.volumes.all(v, !has(v.secret) || object.spec.template.spec.containers[0].volumeMounts.all(m, m.name != v.name || m.mountPath == '${sidecarMounts.secrets.mountPath}'))`;

/** CEL: a field of the pod is absent or unchanged, or its value `v` meets a condition. */
function podField(name: string, condition: string): string {
  const [now, before] = ["dyn(object.spec)", "variables.old"].map(
    (spec) => `${spec}[?'template'][?'spec'][?'${name}']`,
  );
  return `(${now} == ${before} || ${now}.optMap(v, ${condition}).orValue(true))`;
}

/** The limits of the SessionTier schema, repeated for an attacker with the operator's token. */
const schedulingIsAllowed = [
  podField("priorityClassName", `!v.startsWith('${systemPriorityPrefix}')`),
  podField("tolerations", "v.all(t, 'key' in t && t['key'] != '')"),
].join(" && ");

/**
 * CEL: the keys of the labels and annotations that an owner may add to its pods. An administrator
 * lists them, because a label can attract the traffic of a Service, and an annotation can make
 * another injector run any image.
 */
const allowedPodKeys = `params.data[?'allowedPodKeys'].orValue('').split(',').filter(k, !k.startsWith('${keyPrefix}'))`;

/** A kind that the operator may write only as its samples have it. */
interface SampledKind {
  readonly policy: string;
  readonly group: string;
  readonly resource: string;
  readonly ownership: Ownership;
  /** CEL for the objects that it is about, if another policy has the others. */
  readonly only?: string;
  readonly samples: readonly Json[];
  /** CEL for what the samples cannot express. */
  readonly alsoRequired: readonly string[];
  readonly message: string;
}

function sampledPolicy(kind: SampledKind, operator: OperatorIdentity): Manifest[] {
  const { group, resource, ownership, only, samples, alsoRequired, message } = kind;
  const added = Object.entries(defaults).map(
    ([name, it]) => `'${name}': dyn(${JSON.stringify(it)})`,
  );
  const matches = matchesSamples("dyn(object.spec)", samples, "variables.old");
  return enforcedPolicy({
    name: `${kind.policy}.${apiGroup}`,
    settings: { namespace: operator.namespace, label: ownership.label },
    resourceRules: [{ apiGroups: [group], apiVersions: ["v1"], operations, resources: [resource] }],
    matchConditions: [isOperator(operator), ...(only ? [{ name: "role", expression: only }] : [])],
    variables: [
      { name: "tier", expression: `object.metadata.?labels[?'${ownership.label}'].orValue('')` },
      { name: "free", expression: JSON.stringify(freeFields) },
      { name: "podKeys", expression: allowedPodKeys },
      { name: "defaults", expression: `{${added.join(", ")}}` },
      { name: "old", expression: "oldObject == null ? dyn({}) : dyn(oldObject.spec)" },
    ],
    validations: [
      ownObject(ownership),
      { expression: [matches, ...alsoRequired].join(" && "), message, reason: "Forbidden" },
    ],
  });
}

function onlyTheSidecar(kind: string, label: string): string {
  return (
    `a ${kind} of the operator may run only the sidecar with the settings of the chart. ` +
    "Further labels and annotations of its pods must be in the chart's value sidecar.allowedPodKeys. " +
    `If a webhook or policy changes ${kind}s, exclude those with the label ${label}`
  );
}

/** The operator may write only the StatefulSets of relief pods, with nothing added to them. */
export function operatorReliefPolicy(operator: OperatorIdentity): Manifest[] {
  const kind: SampledKind = {
    policy: "operator-relief",
    group: "apps",
    resource: "statefulsets",
    ownership: ofRelief,
    samples: reliefSamples(),
    alsoRequired: [secretMountIsExpected, schedulingIsAllowed],
    message: onlyTheSidecar("StatefulSet", labels.relief),
  };
  return sampledPolicy(kind, operator);
}

/** The same for the Deployments and NetworkPolicies of relay pods. */
export function operatorRelayPolicy(operator: OperatorIdentity): Manifest[] {
  const tier = { ...sampleTier, replicas: 1 };
  const deployments: SampledKind = {
    policy: "operator-relay",
    group: "apps",
    resource: "deployments",
    ownership: ofRelay,
    only: `!(${isInterim})`,
    samples: sampleSettings.map((it) => relayDeployment(tier, it).spec),
    alsoRequired: [schedulingIsAllowed],
    message: onlyTheSidecar("Deployment", labels.relay),
  };
  const networkPolicies: SampledKind = {
    policy: "operator-network",
    group: "networking.k8s.io",
    resource: "networkpolicies",
    ownership: ofRelayDeployment,
    samples: [relayPolicies(tier, "", settings)[1].spec],
    alsoRequired: [],
    message: "a NetworkPolicy of the operator may only let sidecars connect to relay pods",
  };
  return [deployments, networkPolicies].flatMap((kind) => sampledPolicy(kind, operator));
}

/** The same for the Deployments of interim pods. */
export function operatorInterimPolicy(operator: OperatorIdentity): Manifest[] {
  const pods = { namespace: "", demands: [], scheduling: {}, requestBytes: 1, limitBytes: 1 };
  const kind: SampledKind = {
    policy: "operator-interim",
    group: "apps",
    resource: "deployments",
    ownership: ofInterim,
    only: isInterim,
    samples: sampleSettings.map((it) => interimDeployment(pods, it).spec),
    alsoRequired: [schedulingIsAllowed],
    message: onlyTheSidecar("Deployment", labels.interim),
  };
  return sampledPolicy(kind, operator);
}

/** The operator may write only the PodDisruptionBudgets of relief pods and relay pods. */
export function operatorBudgetPolicy(operator: OperatorIdentity): Manifest[] {
  const resources = ["poddisruptionbudgets"];
  const roles = [labels.relief, labels.relay];
  return enforcedPolicy({
    name: `operator-budgets.${apiGroup}`,
    resourceRules: [{ apiGroups: ["policy"], apiVersions: ["v1"], operations, resources }],
    matchConditions: [isOperator(operator)],
    validations: [
      ownObject(ofRelief, ofRelayDeployment),
      {
        // A budget for other pods could block the draining of their nodes.
        expression: roles
          .map((label) => `object.spec.?selector.?matchLabels[?'${label}'].hasValue()`)
          .join(" || "),
        message: `a PodDisruptionBudget that the operator creates may select only pods with the label ${roles.join(" or ")}`,
        reason: "Forbidden",
      },
    ],
  });
}

/**
 * The operator may delete only the Deployments of relay pods and interim pods, and relief pods that
 * are terminating and have no volume claim. It may evict only relief pods. An eviction shows a
 * policy no labels, so the name counts.
 */
export function operatorDeletionPolicy(operator: OperatorIdentity): Manifest[] {
  const rule = { apiVersions: ["v1"], operations: ["DELETE"] } as const;
  const isStuck = [
    hasLabel("oldObject", labels.relief),
    "has(oldObject.metadata.deletionTimestamp)",
    "dyn(oldObject.spec).?volumes.orValue([]).all(v, !has(v.persistentVolumeClaim))",
  ].join(" && ");
  const isMove = [
    "request.name.matches('-relief-[0-9]+$')",
    `!(request.namespace in [${unscaledNamespaces(operator.namespace).map(literal).join(", ")}])`,
    "!dyn(object).?deleteOptions.?gracePeriodSeconds.hasValue()",
  ].join(" && ");
  return enforcedPolicy({
    name: `operator-deletions.${apiGroup}`,
    resourceRules: [
      { apiGroups: [""], ...rule, resources: ["pods"] },
      { apiGroups: ["apps"], ...rule, resources: ["deployments"] },
      { apiGroups: [""], ...rule, operations: ["CREATE"], resources: ["pods/eviction"] },
    ],
    matchConditions: [isOperator(operator)],
    validations: [
      {
        expression: `request.operation != 'DELETE' || request.resource.resource != 'pods' || (${isStuck})`,
        message: `the operator may delete only pods that have the label ${labels.relief}, have no claim, and are terminating already`,
        reason: "Forbidden",
      },
      {
        expression: `request.resource.resource != 'deployments' || ${hasLabel("oldObject", labels.relay)} || ${hasLabel("oldObject", labels.interim)}`,
        message: `the operator may delete only Deployments that have the label ${labels.relay} or ${labels.interim}`,
        reason: "Forbidden",
      },
      {
        expression: `request.operation != 'CREATE' || (${isMove})`,
        message:
          "the operator may evict only pods that are named like relief pods, with their full grace period, and none in kube-system or in its own namespace",
        reason: "Forbidden",
      },
    ],
  });
}
