---
apiVersion: spillway.dev/v1alpha1
kind: Capability
metadata:
  name: spillway-helm-test
  namespace: spillway-helm-test
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: "-10"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  contract:
    request: spillway.selftest.v1.Question
    response: spillway.selftest.v1.Answer
    schema:
      descriptorSet: CoEBCiNzcGlsbHdheS9zZWxmdGVzdC92MS9zZWxmdGVzdC5wcm90bxIUc3BpbGx3YXkuc2VsZnRlc3QudjEiHgoIUXVlc3Rpb24SEgoEdGV4dBgBIAEoCVIEdGV4dCIcCgZBbnN3ZXISEgoEdGV4dBgBIAEoCVIEdGV4dGIGcHJvdG8z
  selector:
    matchLabels:
      app.kubernetes.io/name: spillway
      app.kubernetes.io/component: helm-test
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: spillway-edit
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups:
      - spillway.dev
    resources:
      - demands
      - capabilities
      - sessiontiers
    verbs:
      - create
      - delete
      - deletecollection
      - patch
      - update
  - apiGroups:
      - spillway.dev
    resources:
      - sessiontiers/scale
    verbs:
      - get
      - patch
      - update
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: spillway-operator
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
rules:
  - apiGroups:
      - authentication.k8s.io
    resources:
      - tokenreviews
    verbs:
      - create
  - apiGroups:
      - admissionregistration.k8s.io
    resources:
      - mutatingwebhookconfigurations
    resourceNames:
      - inject.spillway.dev
    verbs:
      - get
      - patch
  - apiGroups:
      - admissionregistration.k8s.io
    resources:
      - validatingwebhookconfigurations
    resourceNames:
      - evictions.spillway.dev
    verbs:
      - get
      - patch
  - apiGroups:
      - spillway.dev
    resources:
      - demands
      - capabilities
      - sessiontiers
    verbs:
      - list
      - watch
  - apiGroups:
      - spillway.dev
    resources:
      - demands/status
      - capabilities/status
      - sessiontiers/status
    verbs:
      - patch
  - apiGroups:
      - spillway.dev
    resources:
      - sessiontiers
    verbs:
      - patch
  - apiGroups:
      - ""
    resources:
      - pods
    verbs:
      - list
      - watch
      - patch
      - delete
  - apiGroups:
      - ""
    resources:
      - configmaps
    verbs:
      - get
      - list
      - watch
  - apiGroups:
      - apps
    resources:
      - deployments/scale
      - statefulsets/scale
    verbs:
      - get
      - patch
  - apiGroups:
      - apps
    resources:
      - statefulsets
    verbs:
      - list
      - watch
      - create
      - patch
  - apiGroups:
      - apps
    resources:
      - deployments
    verbs:
      - list
      - watch
      - create
      - patch
      - delete
  - apiGroups:
      - policy
    resources:
      - poddisruptionbudgets
    verbs:
      - create
      - patch
  - apiGroups:
      - networking.k8s.io
    resources:
      - networkpolicies
    verbs:
      - create
      - patch
  - apiGroups:
      - events.k8s.io
    resources:
      - events
    verbs:
      - create
      - patch
  - apiGroups:
      - apps
    resources:
      - replicasets
    verbs:
      - list
  - apiGroups:
      - apps
    resources:
      - replicasets/status
    verbs:
      - patch
  - apiGroups:
      - ""
    resources:
      - namespaces
      - nodes
    verbs:
      - list
  - apiGroups:
      - ""
    resources:
      - pods/eviction
    verbs:
      - create
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: spillway-view
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
    rbac.authorization.k8s.io/aggregate-to-view: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups:
      - spillway.dev
    resources:
      - demands
      - demands/status
      - capabilities
      - capabilities/status
      - sessiontiers
      - sessiontiers/status
    verbs:
      - get
      - list
      - watch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: spillway-operator
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: spillway-operator
subjects:
  - kind: ServiceAccount
    name: spillway-operator
    namespace: spillway-system
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: spillway-dashboard
  namespace: spillway-system
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    grafana_dashboard: "1"
    team: dashboards
data: made
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: spillway-injection
  namespace: spillway-system
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
data:
  image: spillway-sidecar:1.2.3
  imagePullPolicy: IfNotPresent
  shmSize: 64Mi
  memoryRequest: 64Mi
  memoryLimit: 512Mi
  cpuRequest: 50m
  logLevel: debug
  control: spillway-control.spillway-system.svc:27079
  peerPort: "27077"
  adminPort: "17078"
  opsPort: "17080"
  multicast: "true"
  discoveryAgentPort: ""
  allowedPodKeys: sidecar.istio.io/inject,istio.io/dataplane-mode,traffic.sidecar.istio.io/excludeInboundPorts,traffic.sidecar.istio.io/excludeOutboundPorts,linkerd.io/inject,config.linkerd.io/skip-inbound-ports,config.linkerd.io/skip-outbound-ports
  injection: webhook
  watchNamespaces: ""
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: capabilities.spillway.dev
  annotations:
    helm.sh/resource-policy: keep
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: demands.spillway.dev
  annotations:
    helm.sh/resource-policy: keep
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: sessiontiers.spillway.dev
  annotations:
    helm.sh/resource-policy: keep
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: spillway.dev/v1alpha1
kind: Demand
metadata:
  name: spillway-helm-test
  namespace: spillway-helm-test
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: "-10"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  store: Memory
  contract:
    request: spillway.selftest.v1.Question
    response: spillway.selftest.v1.Answer
    schema:
      descriptorSet: CoEBCiNzcGlsbHdheS9zZWxmdGVzdC92MS9zZWxmdGVzdC5wcm90bxIUc3BpbGx3YXkuc2VsZnRlc3QudjEiHgoIUXVlc3Rpb24SEgoEdGV4dBgBIAEoCVIEdGV4dCIcCgZBbnN3ZXISEgoEdGV4dBgBIAEoCVIEdGV4dGIGcHJvdG8z
  selector:
    matchLabels:
      app.kubernetes.io/name: spillway
      app.kubernetes.io/component: helm-test
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: spillway-operator
  namespace: spillway-system
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
    app.kubernetes.io/component: operator
spec:
  replicas: 2
  revisionHistoryLimit: 3
  minReadySeconds: 5
  selector:
    matchLabels:
      app.kubernetes.io/name: spillway
      app.kubernetes.io/component: operator
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  template:
    metadata:
      labels:
        app.kubernetes.io/component: operator
        app.kubernetes.io/instance: spillway
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: spillway
        app.kubernetes.io/part-of: shop
        app.kubernetes.io/version: VERSION
        cost-center: "4711"
        helm.sh/chart: spillway-VERSION
        team: operators
      annotations:
        kubectl.kubernetes.io/default-container: operator
        note: "{{ not a template }}"
    spec:
      serviceAccountName: spillway-operator
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      imagePullSecrets:
        - name: pull
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: operator
          image: images.example.com/mirror/spillway-operator@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
          imagePullPolicy: Always
          args:
            - --cluster-id=cluster
            - --control-port=27079
            - --health-port=27078
            - --injection=webhook
            - --webhook-port=29443
            - --namespace-quota-percent=50
            - --log-level=info
          env:
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
          ports:
            - name: control
              containerPort: 27079
            - name: health
              containerPort: 27078
            - name: webhook
              containerPort: 29443
          startupProbe:
            httpGet:
              path: /healthz
              port: health
            periodSeconds: 1
            failureThreshold: 60
          livenessProbe:
            httpGet:
              path: /healthz
              port: health
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: health
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: 150m
              memory: 144Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
                - ALL
            readOnlyRootFilesystem: true
      topologySpreadConstraints:
        - labelSelector:
            matchLabels:
              app.kubernetes.io/component: operator
          maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - key: dedicated
          operator: Equal
          value: platform
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - preference:
                matchExpressions:
                  - key: spot
                    operator: DoesNotExist
              weight: 1
      priorityClassName: system-cluster-critical
---
apiVersion: batch/v1
kind: Job
metadata:
  name: spillway-helm-test
  namespace: spillway-helm-test
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: "0"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-succeeded,hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 120
  template:
    metadata:
      labels:
        app.kubernetes.io/component: helm-test
        app.kubernetes.io/instance: spillway
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: spillway
        app.kubernetes.io/part-of: shop
        app.kubernetes.io/version: VERSION
        helm.sh/chart: spillway-VERSION
        spillway.dev/inject: "true"
        team: platform
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      imagePullSecrets:
        - name: pull
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: test
          image: spillway-sidecar:1.2.3
          imagePullPolicy: IfNotPresent
          command:
            - node
            - /app/sidecar/self-test.js
          args:
            - --socket=$(SPILLWAY_SOCKET)
            - --name=spillway-helm-test
            - --timeout=60s
          resources:
            requests:
              cpu: 10m
              memory: 64Mi
            limits:
              memory: 128Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
                - ALL
            readOnlyRootFilesystem: true
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: inject.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
webhooks:
  - admissionReviewVersions:
      - v1
    clientConfig:
      service:
        namespace: spillway-system
        name: spillway-webhook
        path: /inject
        port: 443
    failurePolicy: Fail
    matchPolicy: Equivalent
    matchConditions:
      - name: no-mirror
        expression: "!('kubernetes.io/config.mirror' in object.metadata.?annotations.orValue({}))"
      - name: lacks-parts
        expression: size(object.spec.containers) <= 2000 && size(object.spec.?initContainers.orValue([])) <= 2000 && size(object.spec.?volumes.orValue([])) <= 2000 && object.spec.containers.all(c, size(c.?ports.orValue([])) <= 2000 && size(c.?env.orValue([])) <= 2000 && size(c.?volumeMounts.orValue([])) <= 2000) && object.spec.?initContainers.orValue([]).all(c, size(c.?ports.orValue([])) <= 2000 && size(c.?env.orValue([])) <= 2000 && size(c.?volumeMounts.orValue([])) <= 2000) && !((size(object.spec.?initContainers.orValue([])) <= 2000 && object.spec.?initContainers.orValue([]).exists(c, (c.name == 'spillway-sidecar' && c.?restartPolicy.orValue('') == 'Always' && '--token-file=/var/run/secrets/spillway.dev/token' in c.?args.orValue([])))) && 'spillway.dev/injected' in object.metadata.?labels.orValue({}) && 'kubectl.kubernetes.io/default-container' in object.metadata.?annotations.orValue({}) && (size(object.metadata.?annotations.orValue({})[?'cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes'].orValue('')) > 2048 || ['spillway-shm', 'spillway-state', 'spillway-run'].all(n, n in object.metadata.?annotations.orValue({})[?'cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes'].orValue('').split(','))) && 65532 in object.spec.?securityContext.?supplementalGroups.orValue([]) && object.spec.?volumes.orValue([]).exists(m, m.name == 'spillway-shm') && object.spec.?volumes.orValue([]).exists(m, m.name == 'spillway-state') && object.spec.?volumes.orValue([]).exists(m, m.name == 'spillway-run') && object.spec.?volumes.orValue([]).exists(m, m.name == 'spillway-token') && object.spec.containers.all(c, c.?volumeMounts.orValue([]).exists(m, m.mountPath.matches('^/dev/shm/*$')) && c.?volumeMounts.orValue([]).exists(m, m.mountPath.matches('^/run/spillway/*$')) && c.?env.orValue([]).exists(m, m.name == 'SPILLWAY_SOCKET') && c.?env.orValue([]).exists(m, m.name == 'SPILLWAY_REDIS_SOCKET') && c.?env.orValue([]).exists(m, m.name == 'SPILLWAY_REDIS_URL')))
    reinvocationPolicy: IfNeeded
    rules:
      - apiGroups:
          - ""
        apiVersions:
          - v1
        operations:
          - CREATE
        resources:
          - pods
        scope: Namespaced
    sideEffects: None
    timeoutSeconds: 5
    name: namespace.inject.spillway.dev
    objectSelector:
      matchExpressions:
        - key: spillway.dev/inject
          operator: NotIn
          values:
            - "false"
    namespaceSelector:
      matchLabels:
        spillway.dev/inject: "true"
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - kube-system
            - spillway-system
  - admissionReviewVersions:
      - v1
    clientConfig:
      service:
        namespace: spillway-system
        name: spillway-webhook
        path: /inject
        port: 443
    failurePolicy: Fail
    matchPolicy: Equivalent
    matchConditions:
      - name: no-mirror
        expression: "!('kubernetes.io/config.mirror' in object.metadata.?annotations.orValue({}))"
      - name: lacks-parts
        expression: size(object.spec.containers) <= 2000 && size(object.spec.?initContainers.orValue([])) <= 2000 && size(object.spec.?volumes.orValue([])) <= 2000 && object.spec.containers.all(c, size(c.?ports.orValue([])) <= 2000 && size(c.?env.orValue([])) <= 2000 && size(c.?volumeMounts.orValue([])) <= 2000) && object.spec.?initContainers.orValue([]).all(c, size(c.?ports.orValue([])) <= 2000 && size(c.?env.orValue([])) <= 2000 && size(c.?volumeMounts.orValue([])) <= 2000) && !((size(object.spec.?initContainers.orValue([])) <= 2000 && object.spec.?initContainers.orValue([]).exists(c, (c.name == 'spillway-sidecar' && c.?restartPolicy.orValue('') == 'Always' && '--token-file=/var/run/secrets/spillway.dev/token' in c.?args.orValue([])))) && 'spillway.dev/injected' in object.metadata.?labels.orValue({}) && 'kubectl.kubernetes.io/default-container' in object.metadata.?annotations.orValue({}) && (size(object.metadata.?annotations.orValue({})[?'cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes'].orValue('')) > 2048 || ['spillway-shm', 'spillway-state', 'spillway-run'].all(n, n in object.metadata.?annotations.orValue({})[?'cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes'].orValue('').split(','))) && 65532 in object.spec.?securityContext.?supplementalGroups.orValue([]) && object.spec.?volumes.orValue([]).exists(m, m.name == 'spillway-shm') && object.spec.?volumes.orValue([]).exists(m, m.name == 'spillway-state') && object.spec.?volumes.orValue([]).exists(m, m.name == 'spillway-run') && object.spec.?volumes.orValue([]).exists(m, m.name == 'spillway-token') && object.spec.containers.all(c, c.?volumeMounts.orValue([]).exists(m, m.mountPath.matches('^/dev/shm/*$')) && c.?volumeMounts.orValue([]).exists(m, m.mountPath.matches('^/run/spillway/*$')) && c.?env.orValue([]).exists(m, m.name == 'SPILLWAY_SOCKET') && c.?env.orValue([]).exists(m, m.name == 'SPILLWAY_REDIS_SOCKET') && c.?env.orValue([]).exists(m, m.name == 'SPILLWAY_REDIS_URL')))
    reinvocationPolicy: IfNeeded
    rules:
      - apiGroups:
          - ""
        apiVersions:
          - v1
        operations:
          - CREATE
        resources:
          - pods
        scope: Namespaced
    sideEffects: None
    timeoutSeconds: 5
    name: pod.inject.spillway.dev
    objectSelector:
      matchLabels:
        spillway.dev/inject: "true"
    namespaceSelector:
      matchExpressions:
        - key: spillway.dev/inject
          operator: NotIn
          values:
            - "true"
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - kube-system
            - spillway-system
---
apiVersion: v1
kind: Namespace
metadata:
  name: spillway-helm-test
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
    pod-security.kubernetes.io/enforce: restricted
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: "-20"
    helm.sh/hook-delete-policy: before-hook-creation
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: spillway-operator
  namespace: spillway-system
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: spillway
      app.kubernetes.io/component: operator
  policyTypes:
    - Ingress
    - Egress
  ingress:
    - ports:
        - port: 27079
          protocol: TCP
    - ports:
        - port: 29443
          protocol: TCP
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
      ports:
        - port: 27078
          protocol: TCP
  egress:
    - ports:
        - port: 16443
          protocol: TCP
    - to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: spillway
              app.kubernetes.io/component: operator
      ports:
        - port: 29443
          protocol: TCP
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: spillway-operator
  namespace: spillway-system
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: spillway
      app.kubernetes.io/component: operator
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: spillway-sidecars
  namespace: spillway-system
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: monitors
spec:
  namespaceSelector:
    any: true
  selector:
    matchLabels:
      spillway.dev/injected: "true"
  podMetricsEndpoints:
    - port: spillway-admin
      interval: 30s
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: spillway
  namespace: spillway-system
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: monitors
spec: made
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: spillway-operator
  namespace: spillway-system
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
rules:
  - apiGroups:
      - coordination.k8s.io
    resources:
      - leases
    verbs:
      - create
  - apiGroups:
      - coordination.k8s.io
    resources:
      - leases
    resourceNames:
      - spillway-operator
    verbs:
      - get
      - update
  - apiGroups:
      - ""
    resources:
      - secrets
    verbs:
      - create
  - apiGroups:
      - ""
    resources:
      - secrets
    resourceNames:
      - spillway-authority
    verbs:
      - get
      - update
  - apiGroups:
      - ""
    resources:
      - configmaps
    resourceNames:
      - spillway-injection
    verbs:
      - get
      - list
      - watch
      - create
      - patch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: spillway-operator
  namespace: spillway-system
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: spillway-operator
subjects:
  - kind: ServiceAccount
    name: spillway-operator
    namespace: spillway-system
---
apiVersion: v1
kind: Service
metadata:
  name: spillway-control
  namespace: spillway-system
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
    app.kubernetes.io/component: control
spec:
  selector:
    app.kubernetes.io/name: spillway
    app.kubernetes.io/component: operator
  ports:
    - name: control
      port: 27079
      targetPort: control
---
apiVersion: v1
kind: Service
metadata:
  name: spillway-metrics
  namespace: spillway-system
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
    app.kubernetes.io/component: metrics
spec:
  selector:
    app.kubernetes.io/name: spillway
    app.kubernetes.io/component: operator
  ports:
    - name: health
      port: 27078
      targetPort: health
---
apiVersion: v1
kind: Service
metadata:
  name: spillway-webhook
  namespace: spillway-system
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
    app.kubernetes.io/component: webhook
spec:
  selector:
    app.kubernetes.io/name: spillway
    app.kubernetes.io/component: operator
  ports:
    - name: webhook
      port: 443
      targetPort: webhook
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: spillway-operator
  namespace: spillway-system
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: spillway-operator
  namespace: spillway-system
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: monitors
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: spillway
      app.kubernetes.io/component: metrics
  endpoints:
    - port: health
      interval: 30s
      honorLabels: true
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: capability-scale.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: controlled-pods.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: cron-jobs.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: injection-settings.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: namespaces.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: operator-budgets.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: operator-configmaps.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: operator-deletions.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: operator-interim.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: operator-network.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: operator-pods.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: operator-relay.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: operator-relief.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: operator-replicasets.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: operator-scale.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: operator-secrets.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: operator-tiers.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: parameters.spillway.dev
  annotations:
    helm.sh/resource-policy: keep
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: pod-templates.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: pods.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: resources.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: capability-scale.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: controlled-pods.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: cron-jobs.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: interim.operator-interim.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: namespace.injection-settings.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: namespaces.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: operator-budgets.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: operator-configmaps.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: operator-deletions.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: operator-interim.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: operator-network.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: operator-pods.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: operator-relay.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: operator-relief.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: operator-replicasets.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: operator-scale.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: operator-secrets.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: operator-tiers.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: parameters.spillway.dev
  annotations:
    helm.sh/resource-policy: keep
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: pod-templates.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: pod.injection-settings.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: pods.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: relay.operator-network.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: relay.operator-relay.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: relief.operator-relief.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: resources.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
spec: made
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: evictions.spillway.dev
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: shop
    team: platform
webhooks:
  - name: evictions.spillway.dev
    admissionReviewVersions:
      - v1
    clientConfig:
      service:
        namespace: spillway-system
        name: spillway-webhook
        port: 443
    failurePolicy: Ignore
    namespaceSelector:
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - kube-system
            - spillway-system
    rules:
      - apiGroups:
          - ""
        apiVersions:
          - v1
        operations:
          - CREATE
        resources:
          - pods/eviction
        scope: Namespaced
    sideEffects: NoneOnDryRun
    timeoutSeconds: 2
