/**
 * The schema of the chart's values. `npm run generate:chart` generates values.yaml,
 * values.schema.json and the table in the README of helm/spillway from it.
 */
import { z } from "zod";
import { namespaceQuotaPercent, cpuFormat, resourceNamePattern } from "../../resources/index.ts";
import { bytes, flag, group, image, interval, port, text, choice } from "./chart-fields.ts";

const logLevels = ["trace", "debug", "info", "warn", "error", "fatal"] as const;

const namespaceName = z.string().min(1).max(63).regex(resourceNamePattern);

const scheduling = {
  nodeSelector: stringMap("Labels that a node must have to run these pods."),
  tolerations: kubernetesList("Tolerations of the pods."),
  affinity: kubernetesRecord("Affinity of the pods."),
  priorityClassName: text(/^[-a-z0-9.]*$/, {
    description: "PriorityClass of the pods. Empty means the cluster's default.",
    default: "",
  }),
  podLabels: stringMap("More labels of the pods. Labels of `spillway.dev/` are not allowed."),
  podAnnotations: stringMap("Annotations of the pods."),
};

const operator = group("The operator.", {
  image: image("spillway-operator", "Image of the operator."),
  replicas: z.int().min(1).max(5).default(2).meta({
    description:
      "Number of operator pods. One is the leader. All of them accept sidecars and can take over.",
  }),
  clusterId: text(/^[-a-z0-9.]{1,63}$/, {
    description:
      "Name of this cluster in certificates. It cannot be changed after the first installation.",
    default: "cluster",
  }),
  logLevel: choice(logLevels, { description: "Log level.", default: "info" }),
  resources: kubernetesRecord("Requests and limits of the container.", {
    requests: { cpu: "150m", memory: "144Mi" },
    limits: { memory: "512Mi" },
  }),
  namespaceQuotaPercent: z
    .number()
    .min(namespaceQuotaPercent.min)
    .max(namespaceQuotaPercent.max)
    .default(namespaceQuotaPercent.default)
    .meta({
      description:
        "Share of the operator's memory limit that the objects of one namespace may use. Beyond it, the namespace is not reconciled. With 512Mi, each percent holds about 1,000 resources and pods. Raise it if one namespace has most of them.",
    }),
  ports: group("Ports on which it listens.", {
    control: port(17_079, "Port for the sidecars, also of the Service `spillway-control`."),
    webhook: port(9_443, "Port of the webhook that adds sidecars."),
    health: port(17_078, "Port for `/healthz`, `/readyz` and `/metrics`."),
  }),
  podDisruptionBudget: group("PodDisruptionBudget of the operator pods.", {
    enabled: flag("Whether to create it.", { default: true }),
    maxUnavailable: z.int().min(1).max(5).default(1).meta({
      description: "Pods that may be evicted at once.",
    }),
  }),
  topologySpreadConstraints: kubernetesList(
    "How the pods are spread. Empty means over different nodes if possible.",
  ),
  ...scheduling,
});

const sidecar = group(
  'The sidecar that is added to pods with the label `spillway.dev/inject: "true"`.',
  {
    image: image("spillway-sidecar", "Image of the sidecar."),
    shmSize: bytes(
      "64Mi",
      "Size of the shared-memory volume. The annotation `spillway.dev/shm-size` of a pod overrides it.",
    ),
    memoryRequest: bytes(
      "64Mi",
      "Memory request, without shared memory. 16Mi are added for the default table, or the annotation `spillway.dev/shm-size` of a pod. Relief pods add their memory for sessions instead.",
    ),
    memoryLimit: bytes(
      "512Mi",
      "Memory limit, without the shared-memory volume. Its size is added. The annotation `spillway.dev/memory-limit` of a pod sets the whole limit.",
    ),
    cpuRequest: text(cpuFormat.pattern, {
      description:
        "CPU request. The annotation `spillway.dev/cpu-request` of a pod overrides it. Relief pods have their own, in the SessionTier.",
      default: "50m",
    }),
    logLevel: choice(logLevels, {
      description: "Log level. The annotation `spillway.dev/log-level` of a pod overrides it.",
      default: "info",
    }),
    multicast: flag(
      "Whether sidecars also announce themselves by multicast. They always ask the operator.",
      {
        default: true,
      },
    ),
    allowedPodKeys: z
      .array(
        z
          .string()
          .max(317)
          .regex(/^[-\w./]+$/),
      )
      .max(64)
      .default([
        "sidecar.istio.io/inject",
        "istio.io/dataplane-mode",
        "traffic.sidecar.istio.io/excludeInboundPorts",
        "traffic.sidecar.istio.io/excludeOutboundPorts",
        "linkerd.io/inject",
        "config.linkerd.io/skip-inbound-ports",
        "config.linkerd.io/skip-outbound-ports",
      ])
      .meta({
        description:
          "Keys of the labels and annotations that SessionTiers may give to relief pods and relay pods. Leave out labels that Services select, and annotations with which an injector runs another image.",
      }),
    ports: group("Ports on which it listens in its pod.", {
      peer: port(17_077, "Port for other sidecars, with mutual TLS."),
      admin: port(17_078, "Port for `/healthz`, `/readyz` and `/metrics`."),
      ops: port(
        17_080,
        "Port for the command `spillway`, on 127.0.0.1 only. The command uses a port forward.",
      ),
    }),
  },
);

const injection = group("How pods get a sidecar.", {
  mode: choice(["webhook", "none"], {
    description:
      "`webhook`: by a webhook of the operator. While no operator responds, pods that opted in are refused. `none`: only by `spillway inject`.",
    default: "webhook",
  }),
});

const evictions = group("Evictions of pods, as in the drain of a node.", {
  wait: flag(
    "Whether the eviction of a queue's last replica waits, for at most 10 minutes, until another pod has the queue. It needs `injection.mode: webhook`.",
    { default: true },
  ),
});

const networkPolicy = group(
  "NetworkPolicies of the chart's own pods. The chart creates none for your applications.",
  {
    enabled: flag("Whether to create them.", { default: true }),
    apiServerPorts: z.array(z.int().min(1).max(65_535)).min(1).max(8).default([443, 6_443]).meta({
      description:
        "Ports of the API server. Otherwise the operator connects only to its own replicas.",
    }),
    metricsFrom: kubernetesList(
      "NetworkPolicyPeers that may read the operator's metrics, usually your Prometheus. The metrics cover every namespace. Empty means only the kubelet.",
    ),
    webhookFrom: kubernetesList(
      "NetworkPolicyPeers that may reach the webhook that adds sidecars: the addresses of the API servers as `ipBlock`s, or the pods through which they connect. Empty means everybody, because the chart cannot know these addresses. If they are wrong, no pod that should get a sidecar can be created.",
    ),
  },
);

const monitoring = group(
  "Objects for Prometheus Operator. They are created only if the cluster has the API `monitoring.coreos.com/v1`.",
  {
    enabled: flag(
      "Whether to create a ServiceMonitor (for the operator) and a PodMonitor (for the sidecars).",
      {
        default: true,
      },
    ),
    rules: flag(
      "Whether to create a PrometheusRule with the alerts. It has `SpillwayOperatorDown` only if `networkPolicy.metricsFrom` is set or `networkPolicy.enabled` is false: otherwise Prometheus cannot read the operator's metrics.",
      { default: true },
    ),
    interval: interval("30s", "How often metrics are read."),
    labels: stringMap("Labels by which your Prometheus selects monitors and rules."),
    runbookBaseUrl: text(/^([^\s"'{}]{1,200}[^\s"'{}/])?$/, {
      description:
        "URL of the folder with the runbooks, without a slash at the end. Alerts use it in `runbook_url`. Empty means that alerts have no such URL.",
      default: "",
    }),
  },
);

const dashboard = group("A ConfigMap with a Grafana dashboard.", {
  enabled: flag("Whether to create it.", { default: false }),
  labels: z.record(z.string(), z.string()).default({ grafana_dashboard: "1" }).meta({
    description: "Labels by which your Grafana finds it.",
  }),
  annotations: stringMap("Annotations of the ConfigMap, such as the folder."),
});

const discoveryAgent = group(
  "An agent on each node that passes multicast announcements between pods. It uses the host's network.",
  {
    enabled: flag("Whether to run it.", { default: false }),
    namespace: namespaceName.default("spillway-discovery").meta({
      description: "Its own namespace, because the host's network needs Pod Security `privileged`.",
    }),
    createNamespace: flag(
      "Whether the chart creates this namespace. If you use `imagePullSecrets`, create the namespace and the Secret in it yourself first, and set this to false.",
      { default: true },
    ),
    port: port(17_081, "Port on each node for the sidecars, with mutual TLS."),
    adminPort: port(17_082, "Port on each node for `/healthz`, `/readyz` and `/metrics`."),
    logLevel: choice(logLevels, { description: "Log level.", default: "info" }),
    resources: kubernetesRecord("Requests and limits of the container.", {
      requests: { cpu: "10m", memory: "64Mi" },
      limits: { memory: "192Mi" },
    }),
    ...scheduling,
    tolerations: kubernetesList("Tolerations of the pods.", [{ operator: "Exists" }]),
  },
);

export const chartValues = z
  .strictObject({
    operator,
    sidecar,
    injection,
    evictions,
    watchNamespaces: z.array(namespaceName).max(24).default([]).meta({
      uniqueItems: true,
      description:
        "Namespaces that the operator watches. It gets a Role in each. Empty means all namespaces, with a ClusterRole.",
    }),
    imagePullSecrets: z
      .array(z.strictObject({ name: z.string().min(1).max(253) }))
      .max(8)
      .default([])
      .meta({
        description:
          "Secrets for pulling the images of the chart's own pods, as `[{name: …}]`. Each Secret must exist in every namespace of these pods: that of the release, `test.namespace` (set it), and `discoveryAgent.namespace` if the agent runs. For the image of a sidecar, Kubernetes uses the Secrets of its pod.",
      }),
    crds: group("CustomResourceDefinitions of Demand, Capability and SessionTier.", {
      enabled: flag("Whether the chart installs and upgrades them. It never deletes them.", {
        default: true,
      }),
    }),
    aggregatedRoles: flag(
      "Whether the cluster's roles view, edit and admin also cover the resources of Spillway.",
      { default: true },
    ),
    networkPolicy,
    monitoring,
    dashboard,
    discoveryAgent,
    test: group("`helm test`.", {
      enabled: flag("Whether to install the test.", { default: true }),
      namespace: text(/^([a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)?$/, {
        description:
          "Namespace for the pod of the test. It must exist, and the operator must watch it. Empty means the first of watchNamespaces, or `spillway-helm-test`, which is created again for each test.",
        default: "",
      }),
      timeoutSeconds: z.int().min(30).max(3_600).default(120).meta({
        description:
          "Longest time that the test may take. Half of it is for pulling images and starting the pod.",
      }),
    }),
    commonLabels: stringMap(
      "More labels for every object of the chart. Labels of `spillway.dev/` are not allowed.",
    ),
    global: z.looseObject({}).optional().meta({
      description: "Values that a parent chart passes to all its charts. Not used.",
    }),
  })
  .meta({ description: "Values of the chart spillway." });

/** Labels or annotations that users add to ours. */
function stringMap(description: string) {
  return z.record(z.string(), z.string()).default({}).meta({ description });
}

/** An object that is passed to Kubernetes as it is. */
function kubernetesRecord(description: string, value: Readonly<Record<string, unknown>> = {}) {
  return z
    .looseObject({})
    .default({ ...value })
    .meta({ description });
}

/** A list of objects that are passed to Kubernetes as they are. */
function kubernetesList(
  description: string,
  value: readonly Readonly<Record<string, unknown>>[] = [],
) {
  return z
    .array(z.looseObject({}))
    .max(64)
    .default([...value])
    .meta({ description });
}
