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
    grafana_dashboard: "1"
  annotations:
    folder: Spillway
data: made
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
    - ports:
        - port: 9443
          protocol: TCP
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
      ports:
        - port: 17078
          protocol: TCP
  egress:
    - ports:
        - port: 443
          protocol: TCP
        - port: 6443
          protocol: TCP
    - to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: spillway
              app.kubernetes.io/component: operator
      ports:
        - port: 9443
          protocol: TCP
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
    release: prometheus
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
    release: prometheus
spec: made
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
    release: prometheus
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: spillway
      app.kubernetes.io/component: metrics
  endpoints:
    - port: health
      interval: 30s
      honorLabels: true
