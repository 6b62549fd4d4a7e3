{{- /* Made by `npm run generate:chart`. Do not edit. */ -}}
{{- define "spillway.rules.cluster" -}}
- apiGroups:
    - authentication.k8s.io
  resources:
    - tokenreviews
  verbs:
    - create
{{- end }}
{{- define "spillway.rules.webhook" -}}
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
{{- end }}
{{- define "spillway.rules.webhookWatched" -}}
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
{{- end }}
{{- define "spillway.rules.watched" -}}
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
{{- end }}
{{- define "spillway.rules.everyNamespace" -}}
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
{{- end }}
{{- define "spillway.rules.oneNamespace" -}}
- apiGroups:
    - ""
  resources:
    - namespaces
  verbs:
    - get
{{- end }}
{{- define "spillway.rules.own" -}}
- apiGroups:
    - coordination.k8s.io
  resources:
    - leases
  verbs:
    - create
- apiGroups:
    - coordination.k8s.io
  resources:
    - leases
  resourceNames:
    - spillway-operator
  verbs:
    - get
    - update
- apiGroups:
    - ""
  resources:
    - secrets
  verbs:
    - create
- apiGroups:
    - ""
  resources:
    - secrets
  resourceNames:
    - spillway-authority
  verbs:
    - get
    - update
- apiGroups:
    - ""
  resources:
    - configmaps
  resourceNames:
    - spillway-injection
  verbs:
    - get
    - list
    - watch
    - create
    - patch
{{- end }}
{{- define "spillway.rules.discoveryAgent" -}}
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
{{- end }}
{{- define "spillway.rules.discoveryAgentWatch" -}}
- apiGroups:
    - ""
  resources:
    - pods
  verbs:
    - list
    - watch
{{- end }}
{{- define "spillway.rules.view" -}}
- apiGroups:
    - spillway.dev
  resources:
    - demands
    - demands/status
    - capabilities
    - capabilities/status
    - sessiontiers
    - sessiontiers/status
  verbs:
    - get
    - list
    - watch
{{- end }}
{{- define "spillway.rules.edit" -}}
- apiGroups:
    - spillway.dev
  resources:
    - demands
    - capabilities
    - sessiontiers
  verbs:
    - create
    - delete
    - deletecollection
    - patch
    - update
- apiGroups:
    - spillway.dev
  resources:
    - sessiontiers/scale
  verbs:
    - get
    - patch
    - update
{{- end }}
