# without Capability spillway-helm-test/spillway-helm-test
# without ClusterRole spillway-edit
# without ClusterRole spillway-view
# without CustomResourceDefinition capabilities.spillway.dev
# without CustomResourceDefinition demands.spillway.dev
# without CustomResourceDefinition sessiontiers.spillway.dev
# without Demand spillway-helm-test/spillway-helm-test
# without Job spillway-helm-test/spillway-helm-test
# without Namespace spillway-helm-test
# without NetworkPolicy spillway-system/spillway-operator
# without PodDisruptionBudget spillway-system/spillway-operator
# without ValidatingWebhookConfiguration evictions.spillway.dev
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
  replicas: 1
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
