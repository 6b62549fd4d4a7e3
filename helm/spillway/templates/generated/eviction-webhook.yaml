{{- /* Made by `npm run generate:chart`. Do not edit. */ -}}
{{- if and (eq .Values.injection.mode "webhook") .Values.evictions.wait }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: evictions.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
webhooks:
  - name: evictions.spillway.dev
    admissionReviewVersions:
      - v1
    clientConfig:
      service:
        namespace: "{{ .Release.Namespace }}"
        name: spillway-webhook
        port: 443
    failurePolicy: Ignore
    namespaceSelector:
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - kube-system
            - "{{ .Release.Namespace }}"
        {{- with $.Values.watchNamespaces }}
        - key: kubernetes.io/metadata.name
          operator: In
          values: {{- toYaml . | nindent 12 }}
        {{- end }}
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
{{- end }}
