# The example's programs in a cluster: the same two that apps.yaml of the folder above names. The
# namespace is opted in (spillway.dev/inject: "true"), so each pod gets a sidecar.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  replicas: 2
  selector:
    matchLabels: { app: thumbnails-web }
  template:
    metadata:
      labels: { app: thumbnails-web }
    spec:
      # Uploads that are open at the end get their thumbnails first.
      terminationGracePeriodSeconds: 40
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: thumbnails-web }
      containers:
        - name: web
          image: spillway-example:0.1.0
          args: [/app/web.js]
          env:
            - { name: LISTEN_HOST, value: 0.0.0.0 }
            - { name: PORT, value: "8080" }
            - { name: GRACE_SECONDS, value: "25" }
          ports:
            - { name: http, containerPort: 8080 }
          readinessProbe:
            httpGet: { path: /, port: http }
            periodSeconds: 2
          # Until every node knows that this pod is going, it still gets new connections.
          lifecycle:
            preStop:
              sleep: { seconds: 10 }
          resources:
            requests: { cpu: 20m, memory: 192Mi }
            limits: { memory: 512Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
---
apiVersion: v1
kind: Service
metadata:
  name: web
spec:
  selector: { app: thumbnails-web }
  ports:
    - { name: http, port: 80, targetPort: http }
---
# A drain of a node takes one web pod at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: web
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: thumbnails-web }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: worker
spec:
  replicas: 3
  selector:
    matchLabels: { app: thumbnails-worker }
  template:
    metadata:
      labels: { app: thumbnails-worker }
    spec:
      # The thumbnail in hand is finished first.
      terminationGracePeriodSeconds: 40
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: thumbnails-worker }
      containers:
        - name: worker
          image: spillway-example:0.1.0
          args: [/app/worker.js]
          env:
            - { name: GRACE_SECONDS, value: "25" }
          resources:
            requests: { cpu: 20m, memory: 128Mi }
            limits: { memory: 512Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
