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
  multicast: "false"
  discoveryAgentPort: "18081"
  allowedPodKeys: sidecar.istio.io/inject,istio.io/dataplane-mode,traffic.sidecar.istio.io/excludeInboundPorts,traffic.sidecar.istio.io/excludeOutboundPorts,linkerd.io/inject,config.linkerd.io/skip-inbound-ports,config.linkerd.io/skip-outbound-ports
  injection: webhook
  watchNamespaces: ""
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
            - --port=18081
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
              containerPort: 18081
              hostPort: 18081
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
apiVersion: v1
kind: Namespace
metadata:
  name: spillway-discovery
  labels:
    helm.sh/chart: spillway-VERSION
    app.kubernetes.io/name: spillway
    app.kubernetes.io/instance: spillway
    app.kubernetes.io/version: VERSION
    app.kubernetes.io/managed-by: Helm
    pod-security.kubernetes.io/enforce: privileged
    pod-security.kubernetes.io/warn: privileged
    pod-security.kubernetes.io/audit: privileged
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
