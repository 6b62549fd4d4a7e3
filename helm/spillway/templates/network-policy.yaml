{{- $ports := .Values.operator.ports -}}
{{- if .Values.networkPolicy.enabled }}
# Of the operator's pods alone. One that selects pods of an application would isolate them, and the
# discovery agent is on the host's network, where a NetworkPolicy has no say.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: spillway-operator
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "spillway.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "spillway.operatorSelector" . | nindent 6 }}
  policyTypes:
    - Ingress
    - Egress
  ingress:
    # From everywhere: discovery agents are on their host's network. The control stream speaks TLS
    # and asks for a pod's token.
    - ports:
        - port: {{ $ports.control }}
          protocol: TCP
    {{- if eq .Values.injection.mode "webhook" }}
    # The API server is no pod, and its addresses are not known here.
    - ports:
        - port: {{ $ports.webhook }}
          protocol: TCP
      {{- with .Values.networkPolicy.webhookFrom }}
      from:
        {{- toYaml . | nindent 8 }}
        - podSelector:
            matchLabels:
              {{- include "spillway.operatorSelector" $ | nindent 14 }}
      {{- end }}
    {{- end }}
    {{- with .Values.networkPolicy.metricsFrom }}
    - from:
        {{- toYaml . | nindent 8 }}
      ports:
        - port: {{ $ports.health }}
          protocol: TCP
    {{- end }}
  egress:
    # The API server, by the address that the kubelet gives: no names are looked up.
    - ports:
        {{- range .Values.networkPolicy.apiServerPorts }}
        - port: {{ . }}
          protocol: TCP
        {{- end }}
    {{- if eq .Values.injection.mode "webhook" }}
    # A replica forwards the review of an eviction to the leader.
    - to:
        - podSelector:
            matchLabels:
              {{- include "spillway.operatorSelector" . | nindent 14 }}
      ports:
        - port: {{ $ports.webhook }}
          protocol: TCP
    {{- end }}
{{- end }}
