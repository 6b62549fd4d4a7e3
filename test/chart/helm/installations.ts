/** The chart's test configurations. They cover every value that changes the rendered objects. */
import type { Installation } from "./helm.ts";

/** The API of Prometheus Operator. */
export const monitoringApis = ["ServiceMonitor", "PodMonitor", "PrometheusRule"].map(
  (kind) => `monitoring.coreos.com/v1/${kind}`,
);

/** Namespaces of `installations` besides the release's own. */
export const watchedNamespaces = ["shop", "bakery"] as const;

/** Labels that the chart has itself: what a user gives as such is left out. */
const ownNames = {
  "app.kubernetes.io/name": "not-ours-to-give",
  "app.kubernetes.io/instance": "not-ours-to-give",
  "app.kubernetes.io/version": "not-ours-to-give",
  "app.kubernetes.io/managed-by": "not-ours-to-give",
  "app.kubernetes.io/component": "not-ours-to-give",
  "helm.sh/chart": "not-ours-to-give",
} as const;

/** By name; the first one is what the others are compared with. */
export const installations = {
  plain: {},
  "webhook-from-known": {
    values: {
      networkPolicy: {
        webhookFrom: [
          { ipBlock: { cidr: "10.0.0.0/28" } },
          {
            namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": "kube-system" } },
            podSelector: { matchLabels: { app: "tunnel" } },
          },
        ],
      },
    },
  },
  "no-injection": { values: { injection: { mode: "none" } } },
  "few-namespaces": { values: { watchNamespaces: [...watchedNamespaces] } },
  monitored: {
    apis: monitoringApis,
    values: {
      monitoring: {
        labels: { release: "prometheus" },
        runbookBaseUrl: "https://example.com/runbooks",
      },
      networkPolicy: {
        metricsFrom: [
          { namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": "monitoring" } } },
        ],
      },
      dashboard: { enabled: true, annotations: { folder: "Spillway" } },
    },
  },
  "rules-only": {
    apis: monitoringApis,
    values: { monitoring: { enabled: false } },
  },
  "discovery-agent": {
    values: { discoveryAgent: { enabled: true, port: 18_081 }, sidecar: { multicast: false } },
  },
  "discovery-agent-few-namespaces": {
    values: {
      discoveryAgent: { enabled: true, createNamespace: false },
      watchNamespaces: [...watchedNamespaces],
    },
  },
  least: {
    apis: monitoringApis,
    values: {
      crds: { enabled: false },
      evictions: { wait: false },
      aggregatedRoles: false,
      networkPolicy: { enabled: false },
      monitoring: { enabled: false, rules: false },
      test: { enabled: false },
      operator: { replicas: 1, podDisruptionBudget: { enabled: false } },
    },
  },
  "as-large-shops-do": {
    apis: monitoringApis,
    values: {
      monitoring: { labels: { team: "monitors", ...ownNames } },
      dashboard: { enabled: true, labels: { team: "dashboards", ...ownNames } },
      commonLabels: {
        team: "platform",
        "app.kubernetes.io/part-of": "shop",
        ...ownNames,
      },
      imagePullSecrets: [{ name: "pull" }],
      networkPolicy: {
        metricsFrom: [
          { namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": "monitoring" } } },
        ],
        apiServerPorts: [16_443],
      },
      operator: {
        image: {
          repository: "images.example.com/mirror/spillway-operator",
          digest: `sha256:${"0123456789abcdef".repeat(4)}`,
          pullPolicy: "Always",
        },
        namespaceQuotaPercent: 50,
        ports: { control: 27_079, webhook: 29_443, health: 27_078 },
        nodeSelector: { "kubernetes.io/os": "linux" },
        tolerations: [{ key: "dedicated", operator: "Equal", value: "platform" }],
        affinity: {
          nodeAffinity: {
            preferredDuringSchedulingIgnoredDuringExecution: [
              {
                weight: 1,
                preference: { matchExpressions: [{ key: "spot", operator: "DoesNotExist" }] },
              },
            ],
          },
        },
        priorityClassName: "system-cluster-critical",
        podLabels: { "cost-center": "4711", team: "operators", ...ownNames },
        podAnnotations: { note: "{{ not a template }}" },
        topologySpreadConstraints: [
          {
            maxSkew: 1,
            topologyKey: "kubernetes.io/hostname",
            whenUnsatisfiable: "DoNotSchedule",
            labelSelector: { matchLabels: { "app.kubernetes.io/component": "operator" } },
          },
        ],
      },
      sidecar: { image: { tag: "1.2.3" }, ports: { peer: 27_077 }, logLevel: "debug" },
    },
  },
} as const satisfies Readonly<Record<string, Installation>>;

/** Names of `installations`. */
export type InstallationName = keyof typeof installations;
