# without Capability spillway-helm-test/spillway-helm-test
# without Demand spillway-helm-test/spillway-helm-test
# without Job spillway-helm-test/spillway-helm-test
# without Namespace spillway-helm-test
---
apiVersion: spillway.dev/v1alpha1
kind: Capability
metadata:
  name: spillway-helm-test
  namespace: shop
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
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
  name: spillway-operator
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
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
data:
  image: spillway-sidecar:VERSION
  imagePullPolicy: IfNotPresent
  shmSize: 64Mi
  memoryRequest: 64Mi
  memoryLimit: 512Mi
  cpuRequest: 50m
  logLevel: info
  control: spillway-control.spillway-system.svc:17079
  peerPort: "17077"
  adminPort: "17078"
  opsPort: "17080"
  multicast: "true"
  discoveryAgentPort: "17081"
  allowedPodKeys: sidecar.istio.io/inject,istio.io/dataplane-mode,traffic.sidecar.istio.io/excludeInboundPorts,traffic.sidecar.istio.io/excludeOutboundPorts,linkerd.io/inject,config.linkerd.io/skip-inbound-ports,config.linkerd.io/skip-outbound-ports
  injection: webhook
  watchNamespaces: shop,bakery
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: spillway-discovery-agent
  namespace: spillway-discovery
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/component: discovery-agent
spec:
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      app.kubernetes.io/name: spillway
      app.kubernetes.io/component: discovery-agent
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 10%
  template:
    metadata:
      labels:
        app.kubernetes.io/component: discovery-agent
        app.kubernetes.io/instance: spillway
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: spillway
        app.kubernetes.io/version: VERSION
        helm.sh/chart: spillway-VERSION
        spillway.dev/inject: "false"
    spec:
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      serviceAccountName: spillway-discovery-agent
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 10
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
        fsGroup: 65532
      containers:
        - name: discovery-agent
          image: spillway-sidecar:VERSION
          imagePullPolicy: IfNotPresent
          command:
            - node
            - /app/sidecar/discovery-agent.js
          args:
            - --control=spillway-control.spillway-system.svc:17079
            - --token-file=/var/run/secrets/spillway.dev/token
            - --trust-bundle-pem=$(SPILLWAY_TRUST_BUNDLE)
            - --state-folder=/var/lib/spillway
            - --host-ip=$(HOST_IP)
            - --port=17081
            - --admin-port=17082
            - --log-level=info
          env:
            - name: HOST_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.hostIP
            - name: SPILLWAY_TRUST_BUNDLE
              valueFrom:
                configMapKeyRef:
                  name: spillway-trust-bundle
                  key: trustBundle
          ports:
            - name: sidecars
              containerPort: 17081
              hostPort: 17081
            - name: admin
              containerPort: 17082
              hostPort: 17082
          livenessProbe:
            httpGet:
              path: /healthz
              port: admin
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: admin
            periodSeconds: 5
            timeoutSeconds: 2
          resources:
            limits:
              memory: 192Mi
            requests:
              cpu: 10m
              memory: 64Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
                - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - name: state
              mountPath: /var/lib/spillway
            - name: token
              mountPath: /var/run/secrets/spillway.dev
              readOnly: true
      volumes:
        - name: state
          emptyDir:
            sizeLimit: 16Mi
        - name: token
          projected:
            sources:
              - serviceAccountToken:
                  audience: spillway.dev
                  expirationSeconds: 3600
                  path: token
      tolerations:
        - operator: Exists
---
apiVersion: spillway.dev/v1alpha1
kind: Demand
metadata:
  name: spillway-helm-test
  namespace: shop
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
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
        app.kubernetes.io/version: VERSION
        helm.sh/chart: spillway-VERSION
      annotations:
        kubectl.kubernetes.io/default-container: operator
    spec:
      serviceAccountName: spillway-operator
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: operator
          image: spillway-operator:VERSION
          imagePullPolicy: IfNotPresent
          args:
            - --cluster-id=cluster
            - --control-port=17079
            - --health-port=17078
            - --injection=webhook
            - --webhook-port=9443
            - --watch-namespaces=shop,bakery
            - --namespace-quota-percent=12.5
            - --discovery-agent-namespace=spillway-discovery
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
              containerPort: 17079
            - name: health
              containerPort: 17078
            - name: webhook
              containerPort: 9443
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
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          matchLabelKeys:
            - pod-template-hash
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: spillway
              app.kubernetes.io/component: operator
---
apiVersion: batch/v1
kind: Job
metadata:
  name: spillway-helm-test
  namespace: shop
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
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
        app.kubernetes.io/version: VERSION
        helm.sh/chart: spillway-VERSION
        spillway.dev/inject: "true"
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: test
          image: spillway-sidecar:VERSION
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
        - key: kubernetes.io/metadata.name
          operator: In
          values:
            - shop
            - bakery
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
        - key: kubernetes.io/metadata.name
          operator: In
          values:
            - shop
            - bakery
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: spillway-operator-watched
  namespace: bakery
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
rules:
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
    verbs:
      - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: spillway-operator-watched
  namespace: shop
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
rules:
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
    verbs:
      - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: spillway-operator-discovery
  namespace: spillway-discovery
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
rules:
  - apiGroups:
      - ""
    resources:
      - configmaps
    resourceNames:
      - spillway-trust-bundle
    verbs:
      - get
      - create
      - patch
  - apiGroups:
      - ""
    resources:
      - pods
    verbs:
      - list
      - watch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: spillway-operator-watched
  namespace: bakery
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: spillway-operator-watched
subjects:
  - kind: ServiceAccount
    name: spillway-operator
    namespace: spillway-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: spillway-operator-watched
  namespace: shop
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: spillway-operator-watched
subjects:
  - kind: ServiceAccount
    name: spillway-operator
    namespace: spillway-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: spillway-operator-discovery
  namespace: spillway-discovery
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: spillway-operator-discovery
subjects:
  - kind: ServiceAccount
    name: spillway-operator
    namespace: spillway-system
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: spillway-discovery-agent
  namespace: spillway-discovery
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
automountServiceAccountToken: false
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
        - key: kubernetes.io/metadata.name
          operator: In
          values:
            - shop
            - bakery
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
