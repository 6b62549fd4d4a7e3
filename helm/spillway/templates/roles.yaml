{{- $hasWebhook := eq .Values.injection.mode "webhook" -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: spillway-operator
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "spillway.labels" . | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: spillway-operator
  labels:
    {{- include "spillway.labels" . | nindent 4 }}
rules:
  {{- include "spillway.rules.cluster" . | nindent 2 }}
  {{- if $hasWebhook }}
  {{- include "spillway.rules.webhook" . | nindent 2 }}
  {{- end }}
  {{- if not .Values.watchNamespaces }}
  {{- include "spillway.rules.watched" . | nindent 2 }}
  {{- if $hasWebhook }}
  {{- include "spillway.rules.webhookWatched" . | nindent 2 }}
  {{- end }}
  {{- include "spillway.rules.everyNamespace" . | nindent 2 }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: spillway-operator
  labels:
    {{- include "spillway.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: spillway-operator
subjects:
  {{- include "spillway.operatorSubject" . | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: spillway-operator
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "spillway.labels" . | nindent 4 }}
rules:
  {{- include "spillway.rules.own" . | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: spillway-operator
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "spillway.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: spillway-operator
subjects:
  {{- include "spillway.operatorSubject" . | nindent 2 }}
{{- range .Values.watchNamespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: spillway-operator-watched
  namespace: {{ . | quote }}
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
rules:
  {{- include "spillway.rules.watched" $ | nindent 2 }}
  {{- if $hasWebhook }}
  {{- include "spillway.rules.webhookWatched" $ | nindent 2 }}
  {{- end }}
  {{- include "spillway.rules.oneNamespace" $ | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: spillway-operator-watched
  namespace: {{ . | quote }}
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: spillway-operator-watched
subjects:
  {{- include "spillway.operatorSubject" $ | nindent 2 }}
{{- end }}
