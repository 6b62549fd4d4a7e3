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
      from:
        - ipBlock:
            cidr: 10.0.0.0/28
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: kube-system
          podSelector:
            matchLabels:
              app: tunnel
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: spillway
              app.kubernetes.io/component: operator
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
