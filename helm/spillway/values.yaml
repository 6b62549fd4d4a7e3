# Made from resources/ by `npm run generate:chart`. Do not edit.

# The operator.
operator:
  # Image of the operator.
  image:
    # Name of the image, with the host and path of your registry.
    repository: spillway-operator
    # Tag of the image, in quotes. Empty means the version of the chart.
    tag: ""
    # Digest of the image, `sha256:…`. It overrides the tag.
    digest: ""
    # When the image is pulled.
    pullPolicy: IfNotPresent
  # Number of operator pods. One is the leader. All of them accept sidecars and can take over.
  replicas: 2
  # Name of this cluster in certificates. It cannot be changed after the first installation.
  clusterId: cluster
  # Log level.
  logLevel: info
  # Requests and limits of the container.
  resources:
    requests:
      cpu: 150m
      memory: 144Mi
    limits:
      memory: 512Mi
  # Share of the operator's memory limit that the objects of one namespace may use. Beyond it, the
  # namespace is not reconciled. With 512Mi, each percent holds about 1,000 resources and pods.
  # Raise it if one namespace has most of them.
  namespaceQuotaPercent: 12.5
  # Ports on which it listens.
  ports:
    # Port for the sidecars, also of the Service `spillway-control`.
    control: 17079
    # Port of the webhook that adds sidecars.
    webhook: 9443
    # Port for `/healthz`, `/readyz` and `/metrics`.
    health: 17078
  # PodDisruptionBudget of the operator pods.
  podDisruptionBudget:
    # Whether to create it.
    enabled: true
    # Pods that may be evicted at once.
    maxUnavailable: 1
  # How the pods are spread. Empty means over different nodes if possible.
  topologySpreadConstraints: []
  # Labels that a node must have to run these pods.
  nodeSelector: {}
  # Tolerations of the pods.
  tolerations: []
  # Affinity of the pods.
  affinity: {}
  # PriorityClass of the pods. Empty means the cluster's default.
  priorityClassName: ""
  # More labels of the pods. Labels of `spillway.dev/` are not allowed.
  podLabels: {}
  # Annotations of the pods.
  podAnnotations: {}

# The sidecar that is added to pods with the label `spillway.dev/inject: "true"`.
sidecar:
  # Image of the sidecar.
  image:
    # Name of the image, with the host and path of your registry.
    repository: spillway-sidecar
    # Tag of the image, in quotes. Empty means the version of the chart.
    tag: ""
    # Digest of the image, `sha256:…`. It overrides the tag.
    digest: ""
    # When the image is pulled.
    pullPolicy: IfNotPresent
  # Size of the shared-memory volume. The annotation `spillway.dev/shm-size` of a pod overrides it.
  shmSize: 64Mi
  # Memory request, without shared memory. 16Mi are added for the default table, or the annotation
  # `spillway.dev/shm-size` of a pod. Relief pods add their memory for sessions instead.
  memoryRequest: 64Mi
  # Memory limit, without the shared-memory volume. Its size is added. The annotation
  # `spillway.dev/memory-limit` of a pod sets the whole limit.
  memoryLimit: 512Mi
  # CPU request. The annotation `spillway.dev/cpu-request` of a pod overrides it. Relief pods have
  # their own, in the SessionTier.
  cpuRequest: 50m
  # Log level. The annotation `spillway.dev/log-level` of a pod overrides it.
  logLevel: info
  # Whether sidecars also announce themselves by multicast. They always ask the operator.
  multicast: true
  # Keys of the labels and annotations that SessionTiers may give to relief pods and relay pods.
  # Leave out labels that Services select, and annotations with which an injector runs another
  # image.
  allowedPodKeys:
    - sidecar.istio.io/inject
    - istio.io/dataplane-mode
    - traffic.sidecar.istio.io/excludeInboundPorts
    - traffic.sidecar.istio.io/excludeOutboundPorts
    - linkerd.io/inject
    - config.linkerd.io/skip-inbound-ports
    - config.linkerd.io/skip-outbound-ports
  # Ports on which it listens in its pod.
  ports:
    # Port for other sidecars, with mutual TLS.
    peer: 17077
    # Port for `/healthz`, `/readyz` and `/metrics`.
    admin: 17078
    # Port for the command `spillway`, on 127.0.0.1 only. The command uses a port forward.
    ops: 17080

# How pods get a sidecar.
injection:
  # `webhook`: by a webhook of the operator. While no operator responds, pods that opted in are
  # refused. `none`: only by `spillway inject`.
  mode: webhook

# Evictions of pods, as in the drain of a node.
evictions:
  # Whether the eviction of a queue's last replica waits, for at most 10 minutes, until another pod
  # has the queue. It needs `injection.mode: webhook`.
  wait: true

# Namespaces that the operator watches. It gets a Role in each. Empty means all namespaces, with a
# ClusterRole.
watchNamespaces: []

# Secrets for pulling the images of the chart's own pods, as `[{name: …}]`. Each Secret must exist
# in every namespace of these pods: that of the release, `test.namespace` (set it), and
# `discoveryAgent.namespace` if the agent runs. For the image of a sidecar, Kubernetes uses the
# Secrets of its pod.
imagePullSecrets: []

# CustomResourceDefinitions of Demand, Capability and SessionTier.
crds:
  # Whether the chart installs and upgrades them. It never deletes them.
  enabled: true

# Whether the cluster's roles view, edit and admin also cover the resources of Spillway.
aggregatedRoles: true

# NetworkPolicies of the chart's own pods. The chart creates none for your applications.
networkPolicy:
  # Whether to create them.
  enabled: true
  # Ports of the API server. Otherwise the operator connects only to its own replicas.
  apiServerPorts:
    - 443
    - 6443
  # NetworkPolicyPeers that may read the operator's metrics, usually your Prometheus. The metrics
  # cover every namespace. Empty means only the kubelet.
  metricsFrom: []
  # NetworkPolicyPeers that may reach the webhook that adds sidecars: the addresses of the API
  # servers as `ipBlock`s, or the pods through which they connect. Empty means everybody, because
  # the chart cannot know these addresses. If they are wrong, no pod that should get a sidecar can
  # be created.
  webhookFrom: []

# Objects for Prometheus Operator. They are created only if the cluster has the API
# `monitoring.coreos.com/v1`.
monitoring:
  # Whether to create a ServiceMonitor (for the operator) and a PodMonitor (for the sidecars).
  enabled: true
  # Whether to create a PrometheusRule with the alerts. It has `SpillwayOperatorDown` only if
  # `networkPolicy.metricsFrom` is set or `networkPolicy.enabled` is false: otherwise Prometheus
  # cannot read the operator's metrics.
  rules: true
  # How often metrics are read.
  interval: 30s
  # Labels by which your Prometheus selects monitors and rules.
  labels: {}
  # URL of the folder with the runbooks, without a slash at the end. Alerts use it in `runbook_url`.
  # Empty means that alerts have no such URL.
  runbookBaseUrl: ""

# A ConfigMap with a Grafana dashboard.
dashboard:
  # Whether to create it.
  enabled: false
  # Labels by which your Grafana finds it.
  labels:
    grafana_dashboard: "1"
  # Annotations of the ConfigMap, such as the folder.
  annotations: {}

# An agent on each node that passes multicast announcements between pods. It uses the host's
# network.
discoveryAgent:
  # Whether to run it.
  enabled: false
  # Its own namespace, because the host's network needs Pod Security `privileged`.
  namespace: spillway-discovery
  # Whether the chart creates this namespace. If you use `imagePullSecrets`, create the namespace
  # and the Secret in it yourself first, and set this to false.
  createNamespace: true
  # Port on each node for the sidecars, with mutual TLS.
  port: 17081
  # Port on each node for `/healthz`, `/readyz` and `/metrics`.
  adminPort: 17082
  # Log level.
  logLevel: info
  # Requests and limits of the container.
  resources:
    requests:
      cpu: 10m
      memory: 64Mi
    limits:
      memory: 192Mi
  # Labels that a node must have to run these pods.
  nodeSelector: {}
  # Tolerations of the pods.
  tolerations:
    - operator: Exists
  # Affinity of the pods.
  affinity: {}
  # PriorityClass of the pods. Empty means the cluster's default.
  priorityClassName: ""
  # More labels of the pods. Labels of `spillway.dev/` are not allowed.
  podLabels: {}
  # Annotations of the pods.
  podAnnotations: {}

# `helm test`.
test:
  # Whether to install the test.
  enabled: true
  # Namespace for the pod of the test. It must exist, and the operator must watch it. Empty means
  # the first of watchNamespaces, or `spillway-helm-test`, which is created again for each test.
  namespace: ""
  # Longest time that the test may take. Half of it is for pulling images and starting the pod.
  timeoutSeconds: 120

# More labels for every object of the chart. Labels of `spillway.dev/` are not allowed.
commonLabels: {}

# Values that a parent chart passes to all its charts. Not used.
global: {}
