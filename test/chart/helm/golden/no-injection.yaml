# without Capability spillway-helm-test/spillway-helm-test
# without Demand spillway-helm-test/spillway-helm-test
# without Job spillway-helm-test/spillway-helm-test
# without MutatingWebhookConfiguration inject.spillway.dev
# without Namespace spillway-helm-test
# without Service spillway-system/spillway-webhook
# without ValidatingAdmissionPolicy injection-settings.spillway.dev
# without ValidatingAdmissionPolicyBinding namespace.injection-settings.spillway.dev
# without ValidatingAdmissionPolicyBinding pod.injection-settings.spillway.dev
# without ValidatingWebhookConfiguration evictions.spillway.dev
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
  discoveryAgentPort: ""
  allowedPodKeys: sidecar.istio.io/inject,istio.io/dataplane-mode,traffic.sidecar.istio.io/excludeInboundPorts,traffic.sidecar.istio.io/excludeOutboundPorts,linkerd.io/inject,config.linkerd.io/skip-inbound-ports,config.linkerd.io/skip-outbound-ports
  injection: none
  watchNamespaces: ""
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
            - --injection=none
            - --namespace-quota-percent=12.5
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
        - port: 17079
          protocol: TCP
  egress:
    - ports:
        - port: 443
          protocol: TCP
        - port: 6443
          protocol: TCP
