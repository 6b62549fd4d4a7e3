/**
 * Requests that the admission policies refuse, with the API server's messages. test/cluster sends
 * each to a real API server, and test/unit checks them against the policies.
 */
import { capabilityManifest, type Json } from "../support/manifests.ts";

/** A policy's refusal. */
export interface PolicyRefusal {
  /** The request, and the user who sent it. */
  readonly name: string;
  /** The API server's message after `deniedBy`. */
  readonly says: string;
}

/** Namespace of the rows. */
export const refusalNamespace = "shop";

/** Names of the policies; their bindings have the same. */
export const refusingPolicies = {
  deputy: "capability-scale.spillway.dev",
  pods: "operator-pods.spillway.dev",
  tiers: "operator-tiers.spillway.dev",
  configMaps: "operator-configmaps.spillway.dev",
  secrets: "operator-secrets.spillway.dev",
  scale: "operator-scale.spillway.dev",
  replicaSets: "operator-replicasets.spillway.dev",
  reliefs: "operator-relief.spillway.dev",
  relays: "operator-relay.spillway.dev",
  interim: "operator-interim.spillway.dev",
  network: "operator-network.spillway.dev",
  budgets: "operator-budgets.spillway.dev",
  deletions: "operator-deletions.spillway.dev",
} as const;

/** A refusal without the label in front of the binding's name, which depends on the object. */
export function ofAnyBinding(refusal: unknown): string {
  return String(refusal).replace(/(?<=with binding ')\w+\.(?=operator-)/, "");
}

/** The prefix that the API server puts before a policy's message. */
export function deniedBy(policy: string): string {
  return `ValidatingAdmissionPolicy '${policy}' with binding '${policy}' denied request: `;
}

const mayNotScale = (user: string, kind: string): string =>
  `spec.scale.targetRef: ${user} may not update ${kind}/scale of workers in namespace ` +
  `${refusalNamespace}, so this Capability may not scale it. Ask for that permission, or remove spec.scale.`;

/** A Capability that scales the Deployment `workers`. */
export function scalingCapability(change: (manifest: Json) => void = () => {}): Json {
  return capabilityManifest((it) => {
    it.metadata.namespace = refusalNamespace;
    const targetRef = { kind: "Deployment", name: "workers" };
    it.spec.scale = { targetRef, maxReplicas: 5 };
    change(it);
  });
}

/** Ann may write Capabilities; bea also scale the Deployment `workers`. */
export const deputyRefusals = {
  created: {
    name: "a Capability with `scale`, made by ann, who may not scale its Deployment",
    says: mayNotScale("ann", "deployments"),
  },
  otherKind: {
    name: "one for a StatefulSet, made by bea, who may scale only the Deployment of that name",
    says: mayNotScale("bea", "statefulsets"),
  },
  changed: {
    name: "a change of the spec by ann, in a Capability that bea made (changes of labels are allowed)",
    says: mayNotScale("ann", "deployments"),
  },
} as const satisfies Readonly<Record<string, PolicyRefusal>>;

/** A patch of a pod that the operator sends. */
export interface RefusedPatch extends PolicyRefusal {
  readonly body: object;
  /** @default the pod itself */
  readonly subresource?: "status";
}

/** The annotation that the operator may write. */
export const deletionCost = "controller.kubernetes.io/pod-deletion-cost";

/** Whatever the operator's role allows, of a pod it may change one annotation. */
export const podRefusals: readonly RefusedPatch[] = [
  {
    name: "another deletion cost",
    body: { metadata: { annotations: { [deletionCost]: "1004" } } },
    says: `the operator may only set ${deletionCost} to one of -1000, 1001, 1002, 1003, or remove it`,
  },
  {
    name: "another annotation",
    body: { metadata: { annotations: { note: "x" } } },
    says: `the operator may change only one annotation of a pod: ${deletionCost}`,
  },
  {
    name: "a label",
    body: { metadata: { labels: { app: "other" } } },
    says: "the operator may not change labels, owners or finalizers of a pod",
  },
  {
    name: "a finalizer",
    body: { metadata: { finalizers: ["spillway.dev/keep"] } },
    says: "the operator may not change labels, owners or finalizers of a pod",
  },
  {
    name: "a field of the spec",
    body: { spec: { activeDeadlineSeconds: 60 } },
    says: "the operator may not change the spec of a pod",
  },
  {
    name: "the status, even if its role allowed it",
    subresource: "status",
    body: { status: { phase: "Failed" } },
    says: "the operator may not change the status of a pod",
  },
];

const otherKey =
  "the operator may write only trustBundle and operatorVersion in ConfigMap spillway-injection, " +
  "and trustBundle in spillway-trust-bundle";
const otherField =
  "the operator may not write labels, annotations, owners, finalizers or binary data of a " +
  "ConfigMap, or make it immutable";

/** Merge patches of the ConfigMap that injection reads, which has an image. */
export const configMapRefusals: readonly RefusedPatch[] = [
  { name: "another image", body: { data: { image: "evil/any:1" } }, says: otherKey },
  { name: "no image", body: { data: { image: null } }, says: otherKey },
  { name: "a new key", body: { data: { other: "x" } }, says: otherKey },
  { name: "a label", body: { metadata: { labels: { app: "other" } } }, says: otherField },
  {
    name: "an owner",
    body: {
      metadata: {
        ownerReferences: [{ apiVersion: "v1", kind: "ConfigMap", name: "other", uid: "1" }],
      },
    },
    says: otherField,
  },
  { name: "binary data", body: { binaryData: { other: "eA==" } }, says: otherField },
  { name: "making it immutable", body: { immutable: true }, says: otherField },
];

/** A Secret that the operator would make. */
export interface RefusedSecret extends PolicyRefusal {
  readonly secret: {
    readonly type: string;
    readonly metadata: {
      readonly name: string;
      readonly annotations?: Readonly<Record<string, string>>;
    };
  };
}

const otherSecret = "the operator may write only the Secret spillway-authority, of type Opaque";

/** Secrets of its own namespace that its role would allow. */
export const secretRefusals: readonly RefusedSecret[] = [
  {
    name: "another name",
    secret: { type: "Opaque", metadata: { name: "other" } },
    says: otherSecret,
  },
  {
    name: "the token of another ServiceAccount, under the allowed name",
    secret: {
      type: "kubernetes.io/service-account-token",
      metadata: {
        name: "spillway-authority",
        annotations: { "kubernetes.io/service-account.name": "default" },
      },
    },
    says: otherSecret,
  },
];

/** Namespaces where the operator scales nothing. */
export const unscaledNamespaces = ["kube-system", "spillway-system"] as const;

/** The refusal in one of those namespaces. */
export function scaleRefusal(namespace: (typeof unscaledNamespaces)[number]): PolicyRefusal {
  return {
    name: `the scale of a Deployment in ${namespace}`,
    says:
      `the operator may not scale anything in namespace ${namespace}; scale it yourself, or move ` +
      "it to another namespace",
  };
}

/** A StatefulSet, Deployment or NetworkPolicy that the operator would make. */
export interface RefusedSet extends PolicyRefusal {
  /** @param set as it makes it for a SessionTier. */
  readonly change: (set: Json) => void;
}

const notOwn =
  "the operator may write only objects that belong to a SessionTier and have the label spillway.dev/relief";
const changed =
  "a StatefulSet of the operator may run only the sidecar with the settings of the chart. Further labels and annotations of its pods must be in the chart's value sidecar.allowedPodKeys. If a webhook or policy changes StatefulSets, exclude those with the label spillway.dev/relief";

const podOf = (set: Json): Json => set.spec.template.spec;
const containerOf = (set: Json): Json => podOf(set).containers[0];

/** With the right to make StatefulSets one could run anything, as anybody. */
export const reliefRefusals: readonly RefusedSet[] = [
  {
    name: "one without an owner",
    change: (it) => delete it.metadata.ownerReferences,
    says: notOwn,
  },
  { name: "one without the label", change: (it) => delete it.metadata.labels, says: notOwn },
  {
    name: "another image",
    change: (it) => (containerOf(it).image = "evil/any:1"),
    says: changed,
  },
  {
    name: "another command",
    change: (it) => (containerOf(it).command = ["node", "-e", "1"]),
    says: changed,
  },
  {
    name: "a probe that runs a command",
    change: (it) => (containerOf(it).livenessProbe = { exec: { command: ["node", "-e", "1"] } }),
    says: changed,
  },
  {
    name: "a variable with which Node loads other code",
    change: (it) =>
      containerOf(it).env.push({ name: "NODE_OPTIONS", value: "--import=data:text/javascript,1" }),
    says: changed,
  },
  {
    name: "another container",
    change: (it) => podOf(it).containers.push({ ...containerOf(it), name: "more" }),
    says: changed,
  },
  {
    name: "another ServiceAccount",
    change: (it) => (podOf(it).serviceAccountName = "admin"),
    says: changed,
  },
  {
    name: "the token of its ServiceAccount",
    change: (it) => delete podOf(it).automountServiceAccountToken,
    says: changed,
  },
  {
    name: "a Secret as a volume",
    change: (it) => podOf(it).volumes.push({ name: "other", secret: { secretName: "other" } }),
    says: changed,
  },
  {
    name: "a Secret as a variable",
    change: (it) => {
      const secretKeyRef = { name: "other", key: "password" };
      containerOf(it).env = [{ name: "POD_IPS", valueFrom: { secretKeyRef } }];
    },
    says: changed,
  },
  {
    name: "a password as the token that it sends to the operator",
    change: (it) => {
      containerOf(it).args.push("--token-file=/var/lib/spillway/valkey/password");
    },
    says: changed,
  },
  {
    name: "the same, mounted in place of the token",
    change: (it) => {
      const secretName = `${it.metadata.labels["spillway.dev/relief"]}-valkey`;
      const items = [{ key: "password", path: "token" }];
      const pod = podOf(it);
      pod.volumes = pod.volumes.filter((each: Json) => each.name !== "spillway-token");
      pod.volumes.push({ name: "spillway-token", secret: { secretName, items } });
    },
    says: changed,
  },
  {
    name: "a disk that another StatefulSet left",
    change: (it) => {
      const spec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } };
      it.spec.volumeClaimTemplates = [{ metadata: { name: "data" }, spec }];
    },
    says: changed,
  },
  {
    name: "a disk that is a copy of another one",
    change: (it) => {
      const dataSource = { kind: "PersistentVolumeClaim", name: "database" };
      const resources = { requests: { storage: "1Gi" } };
      const spec = { accessModes: ["ReadWriteOnce"], resources, dataSource };
      it.spec.volumeClaimTemplates = [{ metadata: { name: "spillway-sessions" }, spec }];
    },
    says: changed,
  },
  {
    name: "a volume mounted over its program",
    change: (it) =>
      containerOf(it).volumeMounts.push({ name: "spillway-run", mountPath: "/app/sidecar" }),
    says: changed,
  },
  {
    name: "a port of its node",
    change: (it) => (containerOf(it).ports = [{ containerPort: 443, hostPort: 443 }]),
    says: changed,
  },
  {
    name: "a system priority, which could evict any other pod",
    change: (it) => (podOf(it).priorityClassName = "system-node-critical"),
    says: changed,
  },
  {
    name: "the network of its node",
    change: (it) => (podOf(it).hostNetwork = true),
    says: changed,
  },
  {
    name: "a privileged container",
    change: (it) => (containerOf(it).securityContext = { runAsNonRoot: true, privileged: true }),
    says: changed,
  },
  {
    name: "another address of the operator",
    change: (it) => (containerOf(it).args[0] = "--control=evil.example:1"),
    says: changed,
  },
  {
    name: "an argument that is hidden in a variable",
    change: (it) => {
      containerOf(it).env[0].value = "--token-file=/var/lib/spillway/valkey/password";
      containerOf(it).args.push("$(SPILLWAY_TRUST_BUNDLE)");
    },
    says: changed,
  },
  {
    name: "a password as its last message",
    change: (it) => (containerOf(it).terminationMessagePath = "/var/lib/spillway/valkey/password"),
    says: changed,
  },
  {
    name: "a probe of another host",
    change: (it) => (containerOf(it).livenessProbe.httpGet.host = "10.0.0.1"),
    says: changed,
  },
  {
    name: "no seccomp profile",
    change: (it) => (containerOf(it).securityContext.seccompProfile.type = "Unconfined"),
    says: changed,
  },
  {
    name: "another address for a name",
    change: (it) => (podOf(it).hostAliases = [{ ip: "10.0.0.1", hostnames: ["valkey"] }]),
    says: changed,
  },
  {
    name: "another name server",
    change: (it) => (podOf(it).dnsConfig = { nameservers: ["10.0.0.1"] }),
    says: changed,
  },
  {
    name: "a node of its choice",
    change: (it) => (podOf(it).nodeName = "control-plane"),
    says: changed,
  },
  {
    name: "a toleration of every taint",
    change: (it) => (podOf(it).tolerations = [{ operator: "Exists" }]),
    says: changed,
  },
  {
    name: "a label that a Service of others selects",
    change: (it) => (it.spec.template.metadata.labels.app = "web"),
    says: changed,
  },
  {
    name: "an annotation for another injector",
    change: (it) => (it.spec.template.metadata.annotations["example.com/inject"] = "true"),
    says: changed,
  },
  {
    name: "its Secret in place of its sessions",
    change: (it) => {
      const secretName = `${it.metadata.labels["spillway.dev/relief"]}-valkey`;
      podOf(it).volumes[0] = { name: "spillway-sessions", secret: { secretName, optional: true } };
    },
    says: changed,
  },
];

/** The Deployments of relay pods are limited in the same way. Their pods store no sessions. */
export const relayRefusals: readonly RefusedSet[] = reliefRefusals
  .filter(({ name }) => !/^a disk|its sessions$/.test(name))
  .map((it) => ({
    ...it,
    says: it.says.replaceAll("StatefulSet", "Deployment").replace("/relief", "/relay"),
  }));

/** So are those of interim pods. */
export const interimRefusals: readonly RefusedSet[] = relayRefusals
  // Without its label, it counts as a Deployment of relay pods.
  .filter(({ name }) => !name.includes("without the label"))
  .map((it) => ({
    ...it,
    says: it.says.replace("SessionTier", "Demand").replace("/relay", "/interim"),
  }));

const onlyRelays = "a NetworkPolicy of the operator may only let sidecars connect to relay pods";

/** With the right to write NetworkPolicies one could isolate any pod, or open it to all. */
export const networkRefusals: readonly RefusedSet[] = [
  {
    name: "one without an owner",
    change: (it) => delete it.metadata.ownerReferences,
    says: "the operator may write only objects that belong to a Deployment and have the label spillway.dev/relay",
  },
  { name: "one for all pods", change: (it) => (it.spec.podSelector = {}), says: onlyRelays },
  { name: "any client", change: (it) => delete it.spec.ingress[0].from, says: onlyRelays },
  {
    name: "clients of other namespaces",
    change: (it) => (it.spec.ingress[0].from[0].namespaceSelector = {}),
    says: onlyRelays,
  },
  {
    name: "another port",
    change: (it) => (it.spec.ingress[0].ports[0].port = 1),
    says: onlyRelays,
  },
  { name: "a rule for egress", change: (it) => (it.spec.egress = [{}]), says: onlyRelays },
];

/** With the right to delete Deployments one could remove any application. */
export const deploymentDeletionRefusal: PolicyRefusal = {
  name: "the Deployment of an application",
  says: "the operator may delete only Deployments that have the label spillway.dev/relay or spillway.dev/interim",
};

/** With the right to evict pods one could stop any application. */
export const evictionRefusal: PolicyRefusal = {
  name: "the eviction of another pod, or one without a grace period",
  says: "the operator may evict only pods that are named like relief pods, with their full grace period, and none in kube-system or in its own namespace",
};

/** A pod that the operator would delete. */
export interface RefusedDeletion extends PolicyRefusal {
  /** How it differs from a relief pod without a claim that is terminating. */
  readonly differs: "label" | "claim" | "running";
}

const notStuck =
  "the operator may delete only pods that have the label spillway.dev/relief, have no claim, and are terminating already";

/** With the right to delete pods one could stop any application. */
export const deletionRefusals: readonly RefusedDeletion[] = [
  { name: "a pod of an application", differs: "label", says: notStuck },
  { name: "a relief pod that nobody has deleted", differs: "running", says: notStuck },
  { name: "a relief pod with a claim", differs: "claim", says: notStuck },
];
