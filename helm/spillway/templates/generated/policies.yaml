{{- /* Made by `npm run generate:chart`. Do not edit. */ -}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: capability-scale.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:
          - spillway.dev
        apiVersions:
          - "*"
        operations:
          - CREATE
          - UPDATE
        resources:
          - capabilities
  matchConditions:
    - name: scales
      expression: has(object.spec.scale)
    - name: spec-is-new
      expression: request.operation == 'CREATE' || object.spec != oldObject.spec
  variables:
    - name: resource
      expression: "object.spec.scale.targetRef.kind == 'StatefulSet' ? 'statefulsets' : 'deployments'"
  validations:
    - expression: authorizer.group('apps').resource(variables.resource).subresource('scale').namespace(object.metadata.namespace).name(object.spec.scale.targetRef.name).check('update').allowed()
      messageExpression: "'spec.scale.targetRef: ' + request.userInfo.username + ' may not update ' + variables.resource + '/scale of ' + object.spec.scale.targetRef.name + ' in namespace ' + object.metadata.namespace + ', so this Capability may not scale it. Ask for that permission, or remove spec.scale.'"
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: capability-scale.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  policyName: capability-scale.spillway.dev
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: operator-pods.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:
          - ""
        apiVersions:
          - v1
        operations:
          - UPDATE
        resources:
          - pods
          - pods/*
  matchConditions:
    - name: is-the-operator
      expression: "request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:spillway-operator'"
  variables:
    - name: before
      expression: "has(oldObject.metadata.annotations) ? oldObject.metadata.annotations : {}"
    - name: after
      expression: "has(object.metadata.annotations) ? object.metadata.annotations : {}"
    - name: labelsBefore
      expression: "has(oldObject.metadata.labels) ? oldObject.metadata.labels : {}"
    - name: labelsAfter
      expression: "has(object.metadata.labels) ? object.metadata.labels : {}"
  validations:
    - expression: object.spec == oldObject.spec
      message: the operator may not change the spec of a pod
      reason: Forbidden
    - expression: (has(object.status) == has(oldObject.status)) && (!has(object.status) || object.status == oldObject.status)
      message: the operator may not change the status of a pod
      reason: Forbidden
    - expression: variables.labelsAfter == variables.labelsBefore && has(object.metadata.ownerReferences) == has(oldObject.metadata.ownerReferences) && (!has(object.metadata.ownerReferences) || object.metadata.ownerReferences == oldObject.metadata.ownerReferences) && has(object.metadata.finalizers) == has(oldObject.metadata.finalizers) && (!has(object.metadata.finalizers) || object.metadata.finalizers == oldObject.metadata.finalizers)
      message: the operator may not change labels, owners or finalizers of a pod
      reason: Forbidden
    - expression: variables.after.all(k, k == 'controller.kubernetes.io/pod-deletion-cost' || (k in variables.before && variables.before[k] == variables.after[k])) && variables.before.all(k, k == 'controller.kubernetes.io/pod-deletion-cost' || k in variables.after)
      message: "the operator may change only one annotation of a pod: controller.kubernetes.io/pod-deletion-cost"
      reason: Forbidden
    - expression: "!('controller.kubernetes.io/pod-deletion-cost' in variables.after) || variables.after['controller.kubernetes.io/pod-deletion-cost'] in ['-1000', '1001', '1002', '1003'] || ('controller.kubernetes.io/pod-deletion-cost' in variables.before && variables.before['controller.kubernetes.io/pod-deletion-cost'] == variables.after['controller.kubernetes.io/pod-deletion-cost'])"
      message: the operator may only set controller.kubernetes.io/pod-deletion-cost to one of -1000, 1001, 1002, 1003, or remove it
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: operator-pods.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  policyName: operator-pods.spillway.dev
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: operator-tiers.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:
          - spillway.dev
        apiVersions:
          - "*"
        operations:
          - UPDATE
        resources:
          - sessiontiers
  matchConditions:
    - name: is-the-operator
      expression: "request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:spillway-operator'"
  validations:
    - expression: has(object.metadata.labels) == has(oldObject.metadata.labels) && (!has(object.metadata.labels) || object.metadata.labels == oldObject.metadata.labels) && has(object.metadata.annotations) == has(oldObject.metadata.annotations) && (!has(object.metadata.annotations) || object.metadata.annotations == oldObject.metadata.annotations) && has(object.metadata.ownerReferences) == has(oldObject.metadata.ownerReferences) && (!has(object.metadata.ownerReferences) || object.metadata.ownerReferences == oldObject.metadata.ownerReferences) && has(object.metadata.finalizers) == has(oldObject.metadata.finalizers) && (!has(object.metadata.finalizers) || object.metadata.finalizers == oldObject.metadata.finalizers) && dyn(oldObject.spec).all(k, k in dyn(object.spec) && dyn(object.spec)[k] == dyn(oldObject.spec)[k]) && dyn(object.spec).all(k, k in dyn(oldObject.spec) || (k == 'relief' && dyn(object.spec)[k].all(it, it == 'expansion')))
      message: the operator may only add spec.relief to a SessionTier
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: operator-tiers.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  policyName: operator-tiers.spillway.dev
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: operator-configmaps.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:
          - ""
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
        resources:
          - configmaps
  matchConditions:
    - name: is-the-operator
      expression: "request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:spillway-operator'"
  variables:
    - name: own
      expression: "request.namespace == '{{ .Release.Namespace }}' && object.metadata.name == 'spillway-injection' ? ['trustBundle', 'operatorVersion'] : object.metadata.name == 'spillway-trust-bundle' ? ['trustBundle'] : []"
    - name: before
      expression: "oldObject != null && has(oldObject.data) ? oldObject.data : {}"
    - name: after
      expression: "has(object.data) ? object.data : {}"
  validations:
    - expression: variables.after.all(k, k in variables.own || (k in variables.before && variables.before[k] == variables.after[k])) && variables.before.all(k, k in variables.own || k in variables.after)
      message: the operator may write only trustBundle and operatorVersion in ConfigMap spillway-injection, and trustBundle in spillway-trust-bundle
      reason: Forbidden
    - expression: "(has(object.binaryData) ? oldObject != null && has(oldObject.binaryData) && object.binaryData == oldObject.binaryData : !(oldObject != null && has(oldObject.binaryData))) && (has(object.immutable) ? oldObject != null && has(oldObject.immutable) && object.immutable == oldObject.immutable : !(oldObject != null && has(oldObject.immutable))) && (has(object.metadata.annotations) ? oldObject != null && has(oldObject.metadata.annotations) && object.metadata.annotations == oldObject.metadata.annotations : !(oldObject != null && has(oldObject.metadata.annotations))) && (has(object.metadata.finalizers) ? oldObject != null && has(oldObject.metadata.finalizers) && object.metadata.finalizers == oldObject.metadata.finalizers : !(oldObject != null && has(oldObject.metadata.finalizers))) && (has(object.metadata.labels) ? oldObject != null && has(oldObject.metadata.labels) && object.metadata.labels == oldObject.metadata.labels : !(oldObject != null && has(oldObject.metadata.labels))) && (has(object.metadata.ownerReferences) ? oldObject != null && has(oldObject.metadata.ownerReferences) && object.metadata.ownerReferences == oldObject.metadata.ownerReferences : !(oldObject != null && has(oldObject.metadata.ownerReferences)))"
      message: the operator may not write labels, annotations, owners, finalizers or binary data of a ConfigMap, or make it immutable
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: operator-configmaps.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  policyName: operator-configmaps.spillway.dev
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: operator-secrets.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:
          - ""
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
        resources:
          - secrets
  matchConditions:
    - name: is-the-operator
      expression: "request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:spillway-operator'"
  validations:
    - expression: object.metadata.name == 'spillway-authority' && object.type == 'Opaque'
      message: the operator may write only the Secret spillway-authority, of type Opaque
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: operator-secrets.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  policyName: operator-secrets.spillway.dev
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: operator-scale.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:
          - "*"
        apiVersions:
          - "*"
        operations:
          - CREATE
          - UPDATE
        resources:
          - "*/scale"
  matchConditions:
    - name: is-the-operator
      expression: "request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:spillway-operator'"
  validations:
    - expression: "!(request.namespace in ['kube-system', '{{ .Release.Namespace }}'])"
      messageExpression: "'the operator may not scale anything in namespace ' + request.namespace + '; scale it yourself, or move it to another namespace'"
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: operator-scale.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  policyName: operator-scale.spillway.dev
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: operator-replicasets.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:
          - apps
        apiVersions:
          - v1
        operations:
          - UPDATE
        resources:
          - replicasets/status
  matchConditions:
    - name: is-the-operator
      expression: "request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:spillway-operator'"
  variables:
    - name: before
      expression: oldObject.status.?conditions.orValue([])
    - name: after
      expression: object.status.?conditions.orValue([])
  validations:
    - expression: dyn(object.metadata).all(k, k == 'managedFields' || (k in dyn(oldObject.metadata) && dyn(oldObject.metadata)[k] == dyn(object.metadata)[k])) && dyn(oldObject.metadata).all(k, k == 'managedFields' || k in dyn(object.metadata))
      message: the operator may not change the metadata of a ReplicaSet
      reason: Forbidden
    - expression: dyn(object.status).all(k, k == 'conditions' || (k in dyn(oldObject.status) && dyn(oldObject.status)[k] == dyn(object.status)[k])) && dyn(oldObject.status).all(k, k == 'conditions' || k in dyn(object.status)) && variables.after == variables.before.filter(c, !(c.type == 'ReplicaFailure' && c.?message.orValue('').contains('.inject.spillway.dev"')))
      message: the operator may only remove a condition ReplicaFailure that names its webhook
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: operator-replicasets.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  policyName: operator-replicasets.spillway.dev
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: operator-relief.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  failurePolicy: Fail
  paramKind:
    apiVersion: v1
    kind: ConfigMap
  matchConstraints:
    resourceRules:
      - apiGroups:
          - apps
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
        resources:
          - statefulsets
  matchConditions:
    - name: is-the-operator
      expression: "request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:spillway-operator'"
  variables:
    - name: tier
      expression: object.metadata.?labels[?'spillway.dev/relief'].orValue('')
    - name: free
      expression: '["replicas","cpu","memory","storage","sizeLimit","value","revisionHistoryLimit","updateStrategy","strategy","progressDeadlineSeconds","persistentVolumeClaimRetentionPolicy","priorityClassName","nodeSelector","tolerations","imagePullSecrets","matchLabelKeys"]'
    - name: podKeys
      expression: params.data[?'allowedPodKeys'].orValue('').split(',').filter(k, !k.startsWith('spillway.dev/'))
    - name: defaults
      expression: "{'dnsPolicy': dyn(\"ClusterFirst\"), 'restartPolicy': dyn(\"Always\"), 'schedulerName': dyn(\"default-scheduler\"), 'terminationMessagePath': dyn(\"/dev/termination-log\"), 'terminationMessagePolicy': dyn(\"File\"), 'terminationGracePeriodSeconds': dyn(30), 'defaultMode': dyn(420), 'creationTimestamp': dyn(null), 'scheme': dyn(\"HTTP\"), 'timeoutSeconds': dyn(1), 'successThreshold': dyn(1), 'failureThreshold': dyn(3), 'apiVersion': dyn(\"v1\"), 'kind': dyn(\"PersistentVolumeClaim\"), 'volumeMode': dyn(\"Filesystem\"), 'status': dyn({\"phase\":\"Pending\"})}"
    - name: old
      expression: "oldObject == null ? dyn({}) : dyn(oldObject.spec)"
  validations:
    - expression: "'spillway.dev/relief' in object.metadata.?labels.orValue({}) && (oldObject == null || 'spillway.dev/relief' in oldObject.metadata.?labels.orValue({})) && object.metadata.?ownerReferences.orValue([]).exists(o, o.kind == 'SessionTier' && o.apiVersion.startsWith('spillway.dev/'))"
      message: the operator may write only objects that belong to a SessionTier and have the label spillway.dev/relief
      reason: Forbidden
    - expression: "[dyn(object.spec)].all(o, o.all(k, k in ['replicas', 'serviceName', 'selector', 'template', 'podManagementPolicy', 'updateStrategy', 'volumeClaimTemplates', 'persistentVolumeClaimRetentionPolicy'] || k in variables.free || o[?k] == variables.defaults[?k] || o[?k] == variables.old[?k]) && ('serviceName' in o ? (o['serviceName'] == object.metadata.name) : false) && ('selector' in o ? [o['selector']].all(o, o.all(k, k in ['matchLabels'] || k in variables.free || o[?k] == variables.defaults[?k] || o[?k] == variables.old[?'selector'][?k]) && ('matchLabels' in o ? [o['matchLabels']].all(o, o.all(k, k in ['spillway.dev/relief'] || o[?k] == variables.old[?'selector'][?'matchLabels'][?k]) && ('spillway.dev/relief' in o ? (o['spillway.dev/relief'] == variables.tier) : false)) : false)) : false) && ('template' in o ? [o['template']].all(o, o.all(k, k in ['metadata', 'spec'] || k in variables.free || o[?k] == variables.defaults[?k] || o[?k] == variables.old[?'template'][?k]) && ('metadata' in o ? [o['metadata']].all(o, o.all(k, k in ['labels', 'annotations'] || k in variables.free || o[?k] == variables.defaults[?k] || o[?k] == variables.old[?'template'][?'metadata'][?k]) && ('labels' in o ? [o['labels']].all(o, o.all(k, k in ['spillway.dev/relief', 'spillway.dev/injected', 'spillway.dev/inject'] || k in variables.podKeys || o[?k] == variables.old[?'template'][?'metadata'][?'labels'][?k]) && ('spillway.dev/relief' in o ? (o['spillway.dev/relief'] == variables.tier) : false) && ('spillway.dev/injected' in o ? (o['spillway.dev/injected'] == 'true') : false) && ('spillway.dev/inject' in o ? (o['spillway.dev/inject'] == 'false') : false)) : false) && ('annotations' in o ? [o['annotations']].all(o, o.all(k, k in ['cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes'] || k in variables.podKeys || o[?k] == variables.old[?'template'][?'metadata'][?'annotations'][?k]) && ('cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes' in o ? (o['cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes'] == 'spillway-sessions,spillway-state,spillway-run' || o['cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes'] == 'spillway-state,spillway-run') : false)) : false)) : false) && ('spec' in o ? [o['spec']].all(o, o.all(k, k in ['automountServiceAccountToken', 'containers', 'volumes', 'securityContext', 'affinity'] || k in variables.free || o[?k] == variables.defaults[?k] || o[?k] == variables.old[?'template'][?'spec'][?k]) && ('automountServiceAccountToken' in o ? (o['automountServiceAccountToken'] == false) : false) && ('containers' in o ? (size(o['containers']) == 1 && [o['containers'][0]].all(o, o.all(k, k in ['name', 'image', 'imagePullPolicy', 'env', 'ports', 'startupProbe', 'livenessProbe', 'securityContext', 'args', 'volumeMounts', 'readinessProbe', 'resources'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-sidecar') : false) && ('image' in o ? (o['image'] == params.data.image) : false) && ('imagePullPolicy' in o ? (o['imagePullPolicy'] == params.data.imagePullPolicy) : false) && ('env' in o ? (size(o['env']) == 2 && [o['env'][0]].all(o, o.all(k, k in ['name', 'value'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'SPILLWAY_TRUST_BUNDLE') : false)) && [o['env'][1]].all(o, o.all(k, k in ['name', 'valueFrom'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'POD_IPS') : false) && ('valueFrom' in o ? [o['valueFrom']].all(o, o.all(k, k in ['fieldRef'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('fieldRef' in o ? [o['fieldRef']].all(o, o.all(k, k in ['fieldPath'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('fieldPath' in o ? (o['fieldPath'] == 'status.podIPs') : false)) : false)) : false)) || size(o['env']) == 3 && [o['env'][0]].all(o, o.all(k, k in ['name', 'value'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'SPILLWAY_TRUST_BUNDLE') : false)) && [o['env'][1]].all(o, o.all(k, k in ['name', 'valueFrom'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'POD_IPS') : false) && ('valueFrom' in o ? [o['valueFrom']].all(o, o.all(k, k in ['fieldRef'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('fieldRef' in o ? [o['fieldRef']].all(o, o.all(k, k in ['fieldPath'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('fieldPath' in o ? (o['fieldPath'] == 'status.podIPs') : false)) : false)) : false)) && [o['env'][2]].all(o, o.all(k, k in ['name', 'valueFrom'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'HOST_IP') : false) && ('valueFrom' in o ? [o['valueFrom']].all(o, o.all(k, k in ['fieldRef'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('fieldRef' in o ? [o['fieldRef']].all(o, o.all(k, k in ['fieldPath'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('fieldPath' in o ? (o['fieldPath'] == 'status.hostIP') : false)) : false)) : false))) : false) && ('ports' in o ? (size(o['ports']) == 3 && [o['ports'][0]].all(o, o.all(k, k in ['name', 'containerPort', 'protocol'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-peer') : false) && ('containerPort' in o ? (o['containerPort'] == int(params.data.peerPort)) : false) && ('protocol' in o ? (o['protocol'] == 'TCP') : false)) && [o['ports'][1]].all(o, o.all(k, k in ['name', 'containerPort', 'protocol'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-admin') : false) && ('containerPort' in o ? (o['containerPort'] == int(params.data.adminPort)) : false) && ('protocol' in o ? (o['protocol'] == 'TCP') : false)) && [o['ports'][2]].all(o, o.all(k, k in ['name', 'containerPort', 'protocol'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-ops') : false) && ('containerPort' in o ? (o['containerPort'] == int(params.data.opsPort)) : false) && ('protocol' in o ? (o['protocol'] == 'TCP') : false))) : false) && ('startupProbe' in o ? [o['startupProbe']].all(o, o.all(k, k in ['httpGet', 'periodSeconds', 'failureThreshold'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('httpGet' in o ? [o['httpGet']].all(o, o.all(k, k in ['path', 'port'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('path' in o ? (o['path'] == '/healthz') : false) && ('port' in o ? (o['port'] == 'spillway-admin') : false)) : false) && ('periodSeconds' in o ? (o['periodSeconds'] == 1) : false) && ('failureThreshold' in o ? (o['failureThreshold'] == 60) : false)) : false) && ('livenessProbe' in o ? [o['livenessProbe']].all(o, o.all(k, k in ['httpGet', 'periodSeconds', 'timeoutSeconds', 'failureThreshold'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('httpGet' in o ? [o['httpGet']].all(o, o.all(k, k in ['path', 'port'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('path' in o ? (o['path'] == '/healthz') : false) && ('port' in o ? (o['port'] == 'spillway-admin') : false)) : false) && ('periodSeconds' in o ? (o['periodSeconds'] == 10) : false) && ('timeoutSeconds' in o ? (o['timeoutSeconds'] == 5) : false) && ('failureThreshold' in o ? (o['failureThreshold'] == 6) : false)) : false) && ('securityContext' in o ? [o['securityContext']].all(o, o.all(k, k in ['runAsNonRoot', 'runAsUser', 'runAsGroup', 'readOnlyRootFilesystem', 'allowPrivilegeEscalation', 'capabilities', 'seccompProfile'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('runAsNonRoot' in o ? (o['runAsNonRoot'] == true) : false) && ('runAsUser' in o ? (o['runAsUser'] == 65532) : false) && ('runAsGroup' in o ? (o['runAsGroup'] == 65532) : false) && ('readOnlyRootFilesystem' in o ? (o['readOnlyRootFilesystem'] == true) : false) && ('allowPrivilegeEscalation' in o ? (o['allowPrivilegeEscalation'] == false) : false) && ('capabilities' in o ? [o['capabilities']].all(o, o.all(k, k in ['drop'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('drop' in o ? (size(o['drop']) == 1 && (o['drop'][0] == 'ALL')) : false)) : false) && ('seccompProfile' in o ? [o['seccompProfile']].all(o, o.all(k, k in ['type'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('type' in o ? (o['type'] == 'RuntimeDefault') : false)) : false)) : false) && ('args' in o ? (size(o['args']) == 11 && (o['args'][0] == '--control=' + params.data.control) && (o['args'][1] == '--token-file=/var/run/secrets/spillway.dev/token') && (o['args'][2] == '--trust-bundle-pem=$(SPILLWAY_TRUST_BUNDLE)') && (o['args'][3] == '--state-folder=/var/lib/spillway') && (o['args'][4] == '--pod-ip=$(POD_IPS)') && (o['args'][5] == '--shm-folder=/dev/shm/spillway') && (o['args'][6] == '--log-level=' + params.data.logLevel) && (o['args'][7] == '--peer-port=' + params.data.peerPort) && (o['args'][8] == '--admin-port=' + params.data.adminPort) && (o['args'][9] == '--ops-port=' + params.data.opsPort) && (o['args'][10] == '--no-multicast') || size(o['args']) == 12 && (o['args'][0] == '--control=' + params.data.control) && (o['args'][1] == '--token-file=/var/run/secrets/spillway.dev/token') && (o['args'][2] == '--trust-bundle-pem=$(SPILLWAY_TRUST_BUNDLE)') && (o['args'][3] == '--state-folder=/var/lib/spillway') && (o['args'][4] == '--pod-ip=$(POD_IPS)') && (o['args'][5] == '--shm-folder=/dev/shm/spillway') && (o['args'][6] == '--log-level=' + params.data.logLevel) && (o['args'][7] == '--peer-port=' + params.data.peerPort) && (o['args'][8] == '--admin-port=' + params.data.adminPort) && (o['args'][9] == '--ops-port=' + params.data.opsPort) && (o['args'][10] == '--no-multicast') && (o['args'][11] == '--discovery-agent=$(HOST_IP):' + params.data.discoveryAgentPort)) : false) && ('volumeMounts' in o ? (size(o['volumeMounts']) == 5 && [o['volumeMounts'][0]].all(o, o.all(k, k in ['name', 'mountPath'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-run') : false) && ('mountPath' in o ? (o['mountPath'] == '/run/spillway') : false)) && [o['volumeMounts'][1]].all(o, o.all(k, k in ['name', 'mountPath'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-state') : false) && ('mountPath' in o ? (o['mountPath'] == '/var/lib/spillway') : false)) && [o['volumeMounts'][2]].all(o, o.all(k, k in ['name', 'mountPath', 'readOnly'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-token') : false) && ('mountPath' in o ? (o['mountPath'] == '/var/run/secrets/spillway.dev') : false) && ('readOnly' in o ? (o['readOnly'] == true) : false)) && [o['volumeMounts'][3]].all(o, o.all(k, k in ['name', 'mountPath', 'readOnly'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-token') : false) && ('mountPath' in o ? (o['mountPath'] == '/var/run/secrets/kubernetes.io/serviceaccount') : false) && ('readOnly' in o ? (o['readOnly'] == true) : false)) && [o['volumeMounts'][4]].all(o, o.all(k, k in ['name', 'mountPath', 'readOnly'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-sessions') : false) && ('mountPath' in o ? (o['mountPath'] == '/var/lib/spillway/sessions' || o['mountPath'] == '/var/lib/spillway/valkey') : false) && ('readOnly' in o ? (o['readOnly'] == true) : true))) : false) && ('readinessProbe' in o ? [o['readinessProbe']].all(o, o.all(k, k in ['httpGet', 'periodSeconds'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('httpGet' in o ? [o['httpGet']].all(o, o.all(k, k in ['path', 'port'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('path' in o ? (o['path'] == '/readyz') : false) && ('port' in o ? (o['port'] == 'spillway-admin') : false)) : false) && ('periodSeconds' in o ? (o['periodSeconds'] == 2) : false)) : false) && ('resources' in o ? [o['resources']].all(o, o.all(k, k in ['requests', 'limits'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('requests' in o ? [o['requests']].all(o, o.all(k, k in ['cpu', 'memory'] || k in variables.free || o[?k] == variables.defaults[?k])) : false) && ('limits' in o ? [o['limits']].all(o, o.all(k, k in ['memory'] || k in variables.free || o[?k] == variables.defaults[?k])) : false)) : false))) : false) && ('volumes' in o ? (size(o['volumes']) == 4 && [o['volumes'][0]].all(o, o.all(k, k in ['name', 'emptyDir', 'secret'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-sessions') : false) && ('emptyDir' in o ? [o['emptyDir']].all(o, o.all(k, k in ['medium', 'sizeLimit'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('medium' in o ? (o['medium'] == 'Memory') : false)) : true) && ('secret' in o ? [o['secret']].all(o, o.all(k, k in ['secretName', 'optional'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('secretName' in o ? (o['secretName'] == variables.tier + '-valkey') : false) && ('optional' in o ? (o['optional'] == true) : false)) : true)) && [o['volumes'][1]].all(o, o.all(k, k in ['name', 'emptyDir'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-state') : false) && ('emptyDir' in o ? [o['emptyDir']].all(o, o.all(k, k in ['sizeLimit'] || k in variables.free || o[?k] == variables.defaults[?k])) : false)) && [o['volumes'][2]].all(o, o.all(k, k in ['name', 'emptyDir'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-run') : false) && ('emptyDir' in o ? [o['emptyDir']].all(o, o.all(k, k in ['sizeLimit'] || k in variables.free || o[?k] == variables.defaults[?k])) : false)) && [o['volumes'][3]].all(o, o.all(k, k in ['name', 'projected'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-token') : false) && ('projected' in o ? [o['projected']].all(o, o.all(k, k in ['sources'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('sources' in o ? (size(o['sources']) == 1 && [o['sources'][0]].all(o, o.all(k, k in ['serviceAccountToken'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('serviceAccountToken' in o ? [o['serviceAccountToken']].all(o, o.all(k, k in ['audience', 'expirationSeconds', 'path'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('audience' in o ? (o['audience'] == 'spillway.dev') : false) && ('expirationSeconds' in o ? (o['expirationSeconds'] == 3600) : false) && ('path' in o ? (o['path'] == 'token') : false)) : false))) : false)) : false)) || size(o['volumes']) == 3 && [o['volumes'][0]].all(o, o.all(k, k in ['name', 'emptyDir'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-state') : false) && ('emptyDir' in o ? [o['emptyDir']].all(o, o.all(k, k in ['sizeLimit'] || k in variables.free || o[?k] == variables.defaults[?k])) : false)) && [o['volumes'][1]].all(o, o.all(k, k in ['name', 'emptyDir'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-run') : false) && ('emptyDir' in o ? [o['emptyDir']].all(o, o.all(k, k in ['sizeLimit'] || k in variables.free || o[?k] == variables.defaults[?k])) : false)) && [o['volumes'][2]].all(o, o.all(k, k in ['name', 'projected'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-token') : false) && ('projected' in o ? [o['projected']].all(o, o.all(k, k in ['sources'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('sources' in o ? (size(o['sources']) == 1 && [o['sources'][0]].all(o, o.all(k, k in ['serviceAccountToken'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('serviceAccountToken' in o ? [o['serviceAccountToken']].all(o, o.all(k, k in ['audience', 'expirationSeconds', 'path'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('audience' in o ? (o['audience'] == 'spillway.dev') : false) && ('expirationSeconds' in o ? (o['expirationSeconds'] == 3600) : false) && ('path' in o ? (o['path'] == 'token') : false)) : false))) : false)) : false))) : false) && ('securityContext' in o ? [o['securityContext']].all(o, o.all(k, k in ['fsGroup', 'fsGroupChangePolicy'] || k in variables.free || o[?k] == variables.defaults[?k] || o[?k] == variables.old[?'template'][?'spec'][?'securityContext'][?k]) && ('fsGroup' in o ? (o['fsGroup'] == 65532) : false) && ('fsGroupChangePolicy' in o ? (o['fsGroupChangePolicy'] == 'OnRootMismatch') : false)) : false) && ('affinity' in o ? [o['affinity']].all(o, o.all(k, k in ['podAntiAffinity'] || k in variables.free || o[?k] == variables.defaults[?k] || o[?k] == variables.old[?'template'][?'spec'][?'affinity'][?k]) && ('podAntiAffinity' in o ? [o['podAntiAffinity']].all(o, o.all(k, k in ['preferredDuringSchedulingIgnoredDuringExecution'] || k in variables.free || o[?k] == variables.defaults[?k] || o[?k] == variables.old[?'template'][?'spec'][?'affinity'][?'podAntiAffinity'][?k]) && ('preferredDuringSchedulingIgnoredDuringExecution' in o ? (size(o['preferredDuringSchedulingIgnoredDuringExecution']) == 3 && [o['preferredDuringSchedulingIgnoredDuringExecution'][0]].all(o, o.all(k, k in ['weight', 'podAffinityTerm'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('weight' in o ? (o['weight'] == 100) : false) && ('podAffinityTerm' in o ? [o['podAffinityTerm']].all(o, o.all(k, k in ['topologyKey', 'labelSelector'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('topologyKey' in o ? (o['topologyKey'] == 'kubernetes.io/hostname') : false) && ('labelSelector' in o ? [o['labelSelector']].all(o, o.all(k, k in ['matchLabels'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('matchLabels' in o ? [o['matchLabels']].all(o, o.all(k, k in ['spillway.dev/relief']) && ('spillway.dev/relief' in o ? (o['spillway.dev/relief'] == variables.tier) : false)) : false)) : false)) : false)) && [o['preferredDuringSchedulingIgnoredDuringExecution'][1]].all(o, o.all(k, k in ['weight', 'podAffinityTerm'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('weight' in o ? (o['weight'] == 100) : false) && ('podAffinityTerm' in o ? [o['podAffinityTerm']].all(o, o.all(k, k in ['topologyKey', 'labelSelector', 'matchLabelKeys'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('topologyKey' in o ? (o['topologyKey'] == 'kubernetes.io/hostname') : false) && ('labelSelector' in o ? [o['labelSelector']].all(o, o.all(k, k in ['matchLabels'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('matchLabels' in o ? [o['matchLabels']].all(o, o.all(k, k in ['spillway.dev/relief']) && ('spillway.dev/relief' in o ? (o['spillway.dev/relief'] == variables.tier) : false)) : false)) : false)) : false)) && [o['preferredDuringSchedulingIgnoredDuringExecution'][2]].all(o, o.all(k, k in ['weight', 'podAffinityTerm'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('weight' in o ? (o['weight'] == 50) : false) && ('podAffinityTerm' in o ? [o['podAffinityTerm']].all(o, o.all(k, k in ['topologyKey', 'labelSelector'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('topologyKey' in o ? (o['topologyKey'] == 'topology.kubernetes.io/zone') : false) && ('labelSelector' in o ? [o['labelSelector']].all(o, o.all(k, k in ['matchLabels'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('matchLabels' in o ? [o['matchLabels']].all(o, o.all(k, k in ['spillway.dev/relief']) && ('spillway.dev/relief' in o ? (o['spillway.dev/relief'] == variables.tier) : false)) : false)) : false)) : false))) : false)) : false)) : false)) : false)) : false) && ('podManagementPolicy' in o ? (o['podManagementPolicy'] == 'Parallel') : false) && ('volumeClaimTemplates' in o ? (size(o['volumeClaimTemplates']) == 1 && [o['volumeClaimTemplates'][0]].all(o, o.all(k, k in ['metadata', 'spec'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('metadata' in o ? [o['metadata']].all(o, o.all(k, k in ['name'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-sessions') : false)) : false) && ('spec' in o ? [o['spec']].all(o, o.all(k, k in ['accessModes', 'resources'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('accessModes' in o ? (size(o['accessModes']) == 1 && (o['accessModes'][0] == 'ReadWriteOnce')) : false) && ('resources' in o ? [o['resources']].all(o, o.all(k, k in ['requests'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('requests' in o ? [o['requests']].all(o, o.all(k, k in ['storage'] || k in variables.free || o[?k] == variables.defaults[?k])) : false)) : false)) : false))) : true)) && object.spec.template.spec.volumes.all(v, !has(v.secret) || object.spec.template.spec.containers[0].volumeMounts.all(m, m.name != v.name || m.mountPath == '/var/lib/spillway/valkey')) && (dyn(object.spec)[?'template'][?'spec'][?'priorityClassName'] == variables.old[?'template'][?'spec'][?'priorityClassName'] || dyn(object.spec)[?'template'][?'spec'][?'priorityClassName'].optMap(v, !v.startsWith('system-')).orValue(true)) && (dyn(object.spec)[?'template'][?'spec'][?'tolerations'] == variables.old[?'template'][?'spec'][?'tolerations'] || dyn(object.spec)[?'template'][?'spec'][?'tolerations'].optMap(v, v.all(t, 'key' in t && t['key'] != '')).orValue(true))"
      message: a StatefulSet of the operator may run only the sidecar with the settings of the chart. Further labels and annotations of its pods must be in the chart's value sidecar.allowedPodKeys. If a webhook or policy changes StatefulSets, exclude those with the label spillway.dev/relief
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: operator-relief.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  policyName: operator-relief.spillway.dev
  matchResources:
    objectSelector:
      matchExpressions:
        - key: spillway.dev/relief
          operator: DoesNotExist
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: relief.operator-relief.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  policyName: operator-relief.spillway.dev
  paramRef:
    name: spillway-injection
    namespace: "{{ .Release.Namespace }}"
    parameterNotFoundAction: Deny
  matchResources:
    objectSelector:
      matchExpressions:
        - key: spillway.dev/relief
          operator: Exists
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: operator-relay.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  failurePolicy: Fail
  paramKind:
    apiVersion: v1
    kind: ConfigMap
  matchConstraints:
    resourceRules:
      - apiGroups:
          - apps
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
        resources:
          - deployments
  matchConditions:
    - name: is-the-operator
      expression: "request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:spillway-operator'"
    - name: role
      expression: "!('spillway.dev/interim' in object.metadata.?labels.orValue({}))"
  variables:
    - name: tier
      expression: object.metadata.?labels[?'spillway.dev/relay'].orValue('')
    - name: free
      expression: '["replicas","cpu","memory","storage","sizeLimit","value","revisionHistoryLimit","updateStrategy","strategy","progressDeadlineSeconds","persistentVolumeClaimRetentionPolicy","priorityClassName","nodeSelector","tolerations","imagePullSecrets","matchLabelKeys"]'
    - name: podKeys
      expression: params.data[?'allowedPodKeys'].orValue('').split(',').filter(k, !k.startsWith('spillway.dev/'))
    - name: defaults
      expression: "{'dnsPolicy': dyn(\"ClusterFirst\"), 'restartPolicy': dyn(\"Always\"), 'schedulerName': dyn(\"default-scheduler\"), 'terminationMessagePath': dyn(\"/dev/termination-log\"), 'terminationMessagePolicy': dyn(\"File\"), 'terminationGracePeriodSeconds': dyn(30), 'defaultMode': dyn(420), 'creationTimestamp': dyn(null), 'scheme': dyn(\"HTTP\"), 'timeoutSeconds': dyn(1), 'successThreshold': dyn(1), 'failureThreshold': dyn(3), 'apiVersion': dyn(\"v1\"), 'kind': dyn(\"PersistentVolumeClaim\"), 'volumeMode': dyn(\"Filesystem\"), 'status': dyn({\"phase\":\"Pending\"})}"
    - name: old
      expression: "oldObject == null ? dyn({}) : dyn(oldObject.spec)"
  validations:
    - expression: "'spillway.dev/relay' in object.metadata.?labels.orValue({}) && (oldObject == null || 'spillway.dev/relay' in oldObject.metadata.?labels.orValue({})) && object.metadata.?ownerReferences.orValue([]).exists(o, o.kind == 'SessionTier' && o.apiVersion.startsWith('spillway.dev/'))"
      message: the operator may write only objects that belong to a SessionTier and have the label spillway.dev/relay
      reason: Forbidden
    - expression: "[dyn(object.spec)].all(o, o.all(k, k in ['replicas', 'selector', 'template'] || k in variables.free || o[?k] == variables.defaults[?k] || o[?k] == variables.old[?k]) && ('selector' in o ? [o['selector']].all(o, o.all(k, k in ['matchLabels'] || k in variables.free || o[?k] == variables.defaults[?k] || o[?k] == variables.old[?'selector'][?k]) && ('matchLabels' in o ? [o['matchLabels']].all(o, o.all(k, k in ['spillway.dev/relay'] || o[?k] == variables.old[?'selector'][?'matchLabels'][?k]) && ('spillway.dev/relay' in o ? (o['spillway.dev/relay'] == variables.tier) : false)) : false)) : false) && ('template' in o ? [o['template']].all(o, o.all(k, k in ['metadata', 'spec'] || k in variables.free || o[?k] == variables.defaults[?k] || o[?k] == variables.old[?'template'][?k]) && ('metadata' in o ? [o['metadata']].all(o, o.all(k, k in ['labels', 'annotations'] || k in variables.free || o[?k] == variables.defaults[?k] || o[?k] == variables.old[?'template'][?'metadata'][?k]) && ('labels' in o ? [o['labels']].all(o, o.all(k, k in ['spillway.dev/relay', 'spillway.dev/injected', 'spillway.dev/inject'] || k in variables.podKeys || o[?k] == variables.old[?'template'][?'metadata'][?'labels'][?k]) && ('spillway.dev/relay' in o ? (o['spillway.dev/relay'] == variables.tier) : false) && ('spillway.dev/injected' in o ? (o['spillway.dev/injected'] == 'true') : false) && ('spillway.dev/inject' in o ? (o['spillway.dev/inject'] == 'false') : false)) : false) && ('annotations' in o ? [o['annotations']].all(o, o.all(k, k in ['cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes'] || k in variables.podKeys || o[?k] == variables.old[?'template'][?'metadata'][?'annotations'][?k]) && ('cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes' in o ? (o['cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes'] == 'spillway-state,spillway-run') : false)) : false)) : false) && ('spec' in o ? [o['spec']].all(o, o.all(k, k in ['automountServiceAccountToken', 'containers', 'volumes', 'securityContext', 'affinity'] || k in variables.free || o[?k] == variables.defaults[?k] || o[?k] == variables.old[?'template'][?'spec'][?k]) && ('automountServiceAccountToken' in o ? (o['automountServiceAccountToken'] == false) : false) && ('containers' in o ? (size(o['containers']) == 1 && [o['containers'][0]].all(o, o.all(k, k in ['name', 'image', 'imagePullPolicy', 'env', 'ports', 'startupProbe', 'livenessProbe', 'securityContext', 'args', 'volumeMounts', 'readinessProbe', 'resources'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-sidecar') : false) && ('image' in o ? (o['image'] == params.data.image) : false) && ('imagePullPolicy' in o ? (o['imagePullPolicy'] == params.data.imagePullPolicy) : false) && ('env' in o ? (size(o['env']) == 2 && [o['env'][0]].all(o, o.all(k, k in ['name', 'value'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'SPILLWAY_TRUST_BUNDLE') : false)) && [o['env'][1]].all(o, o.all(k, k in ['name', 'valueFrom'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'POD_IPS') : false) && ('valueFrom' in o ? [o['valueFrom']].all(o, o.all(k, k in ['fieldRef'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('fieldRef' in o ? [o['fieldRef']].all(o, o.all(k, k in ['fieldPath'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('fieldPath' in o ? (o['fieldPath'] == 'status.podIPs') : false)) : false)) : false)) || size(o['env']) == 3 && [o['env'][0]].all(o, o.all(k, k in ['name', 'value'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'SPILLWAY_TRUST_BUNDLE') : false)) && [o['env'][1]].all(o, o.all(k, k in ['name', 'valueFrom'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'POD_IPS') : false) && ('valueFrom' in o ? [o['valueFrom']].all(o, o.all(k, k in ['fieldRef'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('fieldRef' in o ? [o['fieldRef']].all(o, o.all(k, k in ['fieldPath'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('fieldPath' in o ? (o['fieldPath'] == 'status.podIPs') : false)) : false)) : false)) && [o['env'][2]].all(o, o.all(k, k in ['name', 'valueFrom'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'HOST_IP') : false) && ('valueFrom' in o ? [o['valueFrom']].all(o, o.all(k, k in ['fieldRef'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('fieldRef' in o ? [o['fieldRef']].all(o, o.all(k, k in ['fieldPath'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('fieldPath' in o ? (o['fieldPath'] == 'status.hostIP') : false)) : false)) : false))) : false) && ('ports' in o ? (size(o['ports']) == 3 && [o['ports'][0]].all(o, o.all(k, k in ['name', 'containerPort', 'protocol'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-peer') : false) && ('containerPort' in o ? (o['containerPort'] == int(params.data.peerPort)) : false) && ('protocol' in o ? (o['protocol'] == 'TCP') : false)) && [o['ports'][1]].all(o, o.all(k, k in ['name', 'containerPort', 'protocol'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-admin') : false) && ('containerPort' in o ? (o['containerPort'] == int(params.data.adminPort)) : false) && ('protocol' in o ? (o['protocol'] == 'TCP') : false)) && [o['ports'][2]].all(o, o.all(k, k in ['name', 'containerPort', 'protocol'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-ops') : false) && ('containerPort' in o ? (o['containerPort'] == int(params.data.opsPort)) : false) && ('protocol' in o ? (o['protocol'] == 'TCP') : false))) : false) && ('startupProbe' in o ? [o['startupProbe']].all(o, o.all(k, k in ['httpGet', 'periodSeconds', 'failureThreshold'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('httpGet' in o ? [o['httpGet']].all(o, o.all(k, k in ['path', 'port'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('path' in o ? (o['path'] == '/healthz') : false) && ('port' in o ? (o['port'] == 'spillway-admin') : false)) : false) && ('periodSeconds' in o ? (o['periodSeconds'] == 1) : false) && ('failureThreshold' in o ? (o['failureThreshold'] == 60) : false)) : false) && ('livenessProbe' in o ? [o['livenessProbe']].all(o, o.all(k, k in ['httpGet', 'periodSeconds', 'timeoutSeconds', 'failureThreshold'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('httpGet' in o ? [o['httpGet']].all(o, o.all(k, k in ['path', 'port'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('path' in o ? (o['path'] == '/healthz') : false) && ('port' in o ? (o['port'] == 'spillway-admin') : false)) : false) && ('periodSeconds' in o ? (o['periodSeconds'] == 10) : false) && ('timeoutSeconds' in o ? (o['timeoutSeconds'] == 5) : false) && ('failureThreshold' in o ? (o['failureThreshold'] == 6) : false)) : false) && ('securityContext' in o ? [o['securityContext']].all(o, o.all(k, k in ['runAsNonRoot', 'runAsUser', 'runAsGroup', 'readOnlyRootFilesystem', 'allowPrivilegeEscalation', 'capabilities', 'seccompProfile'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('runAsNonRoot' in o ? (o['runAsNonRoot'] == true) : false) && ('runAsUser' in o ? (o['runAsUser'] == 65532) : false) && ('runAsGroup' in o ? (o['runAsGroup'] == 65532) : false) && ('readOnlyRootFilesystem' in o ? (o['readOnlyRootFilesystem'] == true) : false) && ('allowPrivilegeEscalation' in o ? (o['allowPrivilegeEscalation'] == false) : false) && ('capabilities' in o ? [o['capabilities']].all(o, o.all(k, k in ['drop'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('drop' in o ? (size(o['drop']) == 1 && (o['drop'][0] == 'ALL')) : false)) : false) && ('seccompProfile' in o ? [o['seccompProfile']].all(o, o.all(k, k in ['type'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('type' in o ? (o['type'] == 'RuntimeDefault') : false)) : false)) : false) && ('args' in o ? (size(o['args']) == 11 && (o['args'][0] == '--control=' + params.data.control) && (o['args'][1] == '--token-file=/var/run/secrets/spillway.dev/token') && (o['args'][2] == '--trust-bundle-pem=$(SPILLWAY_TRUST_BUNDLE)') && (o['args'][3] == '--state-folder=/var/lib/spillway') && (o['args'][4] == '--pod-ip=$(POD_IPS)') && (o['args'][5] == '--shm-folder=/dev/shm/spillway') && (o['args'][6] == '--log-level=' + params.data.logLevel) && (o['args'][7] == '--peer-port=' + params.data.peerPort) && (o['args'][8] == '--admin-port=' + params.data.adminPort) && (o['args'][9] == '--ops-port=' + params.data.opsPort) && (o['args'][10] == '--no-multicast') || size(o['args']) == 12 && (o['args'][0] == '--control=' + params.data.control) && (o['args'][1] == '--token-file=/var/run/secrets/spillway.dev/token') && (o['args'][2] == '--trust-bundle-pem=$(SPILLWAY_TRUST_BUNDLE)') && (o['args'][3] == '--state-folder=/var/lib/spillway') && (o['args'][4] == '--pod-ip=$(POD_IPS)') && (o['args'][5] == '--shm-folder=/dev/shm/spillway') && (o['args'][6] == '--log-level=' + params.data.logLevel) && (o['args'][7] == '--peer-port=' + params.data.peerPort) && (o['args'][8] == '--admin-port=' + params.data.adminPort) && (o['args'][9] == '--ops-port=' + params.data.opsPort) && (o['args'][10] == '--no-multicast') && (o['args'][11] == '--discovery-agent=$(HOST_IP):' + params.data.discoveryAgentPort)) : false) && ('volumeMounts' in o ? (size(o['volumeMounts']) == 4 && [o['volumeMounts'][0]].all(o, o.all(k, k in ['name', 'mountPath'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-run') : false) && ('mountPath' in o ? (o['mountPath'] == '/run/spillway') : false)) && [o['volumeMounts'][1]].all(o, o.all(k, k in ['name', 'mountPath'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-state') : false) && ('mountPath' in o ? (o['mountPath'] == '/var/lib/spillway') : false)) && [o['volumeMounts'][2]].all(o, o.all(k, k in ['name', 'mountPath', 'readOnly'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-token') : false) && ('mountPath' in o ? (o['mountPath'] == '/var/run/secrets/spillway.dev') : false) && ('readOnly' in o ? (o['readOnly'] == true) : false)) && [o['volumeMounts'][3]].all(o, o.all(k, k in ['name', 'mountPath', 'readOnly'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-token') : false) && ('mountPath' in o ? (o['mountPath'] == '/var/run/secrets/kubernetes.io/serviceaccount') : false) && ('readOnly' in o ? (o['readOnly'] == true) : false))) : false) && ('readinessProbe' in o ? [o['readinessProbe']].all(o, o.all(k, k in ['httpGet', 'periodSeconds'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('httpGet' in o ? [o['httpGet']].all(o, o.all(k, k in ['path', 'port'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('path' in o ? (o['path'] == '/readyz') : false) && ('port' in o ? (o['port'] == 'spillway-admin') : false)) : false) && ('periodSeconds' in o ? (o['periodSeconds'] == 2) : false)) : false) && ('resources' in o ? [o['resources']].all(o, o.all(k, k in ['requests', 'limits'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('requests' in o ? [o['requests']].all(o, o.all(k, k in ['cpu', 'memory'] || k in variables.free || o[?k] == variables.defaults[?k])) : false) && ('limits' in o ? [o['limits']].all(o, o.all(k, k in ['memory'] || k in variables.free || o[?k] == variables.defaults[?k])) : false)) : false))) : false) && ('volumes' in o ? (size(o['volumes']) == 3 && [o['volumes'][0]].all(o, o.all(k, k in ['name', 'emptyDir'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-state') : false) && ('emptyDir' in o ? [o['emptyDir']].all(o, o.all(k, k in ['sizeLimit'] || k in variables.free || o[?k] == variables.defaults[?k])) : false)) && [o['volumes'][1]].all(o, o.all(k, k in ['name', 'emptyDir'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-run') : false) && ('emptyDir' in o ? [o['emptyDir']].all(o, o.all(k, k in ['sizeLimit'] || k in variables.free || o[?k] == variables.defaults[?k])) : false)) && [o['volumes'][2]].all(o, o.all(k, k in ['name', 'projected'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-token') : false) && ('projected' in o ? [o['projected']].all(o, o.all(k, k in ['sources'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('sources' in o ? (size(o['sources']) == 1 && [o['sources'][0]].all(o, o.all(k, k in ['serviceAccountToken'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('serviceAccountToken' in o ? [o['serviceAccountToken']].all(o, o.all(k, k in ['audience', 'expirationSeconds', 'path'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('audience' in o ? (o['audience'] == 'spillway.dev') : false) && ('expirationSeconds' in o ? (o['expirationSeconds'] == 3600) : false) && ('path' in o ? (o['path'] == 'token') : false)) : false))) : false)) : false))) : false) && ('securityContext' in o ? [o['securityContext']].all(o, o.all(k, k in ['fsGroup', 'fsGroupChangePolicy'] || k in variables.free || o[?k] == variables.defaults[?k] || o[?k] == variables.old[?'template'][?'spec'][?'securityContext'][?k]) && ('fsGroup' in o ? (o['fsGroup'] == 65532) : false) && ('fsGroupChangePolicy' in o ? (o['fsGroupChangePolicy'] == 'OnRootMismatch') : false)) : false) && ('affinity' in o ? [o['affinity']].all(o, o.all(k, k in ['podAntiAffinity'] || k in variables.free || o[?k] == variables.defaults[?k] || o[?k] == variables.old[?'template'][?'spec'][?'affinity'][?k]) && ('podAntiAffinity' in o ? [o['podAntiAffinity']].all(o, o.all(k, k in ['preferredDuringSchedulingIgnoredDuringExecution'] || k in variables.free || o[?k] == variables.defaults[?k] || o[?k] == variables.old[?'template'][?'spec'][?'affinity'][?'podAntiAffinity'][?k]) && ('preferredDuringSchedulingIgnoredDuringExecution' in o ? (size(o['preferredDuringSchedulingIgnoredDuringExecution']) == 3 && [o['preferredDuringSchedulingIgnoredDuringExecution'][0]].all(o, o.all(k, k in ['weight', 'podAffinityTerm'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('weight' in o ? (o['weight'] == 100) : false) && ('podAffinityTerm' in o ? [o['podAffinityTerm']].all(o, o.all(k, k in ['topologyKey', 'labelSelector'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('topologyKey' in o ? (o['topologyKey'] == 'kubernetes.io/hostname') : false) && ('labelSelector' in o ? [o['labelSelector']].all(o, o.all(k, k in ['matchLabels'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('matchLabels' in o ? [o['matchLabels']].all(o, o.all(k, k in ['spillway.dev/relay']) && ('spillway.dev/relay' in o ? (o['spillway.dev/relay'] == variables.tier) : false)) : false)) : false)) : false)) && [o['preferredDuringSchedulingIgnoredDuringExecution'][1]].all(o, o.all(k, k in ['weight', 'podAffinityTerm'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('weight' in o ? (o['weight'] == 100) : false) && ('podAffinityTerm' in o ? [o['podAffinityTerm']].all(o, o.all(k, k in ['topologyKey', 'labelSelector', 'matchLabelKeys'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('topologyKey' in o ? (o['topologyKey'] == 'kubernetes.io/hostname') : false) && ('labelSelector' in o ? [o['labelSelector']].all(o, o.all(k, k in ['matchLabels'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('matchLabels' in o ? [o['matchLabels']].all(o, o.all(k, k in ['spillway.dev/relay']) && ('spillway.dev/relay' in o ? (o['spillway.dev/relay'] == variables.tier) : false)) : false)) : false)) : false)) && [o['preferredDuringSchedulingIgnoredDuringExecution'][2]].all(o, o.all(k, k in ['weight', 'podAffinityTerm'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('weight' in o ? (o['weight'] == 50) : false) && ('podAffinityTerm' in o ? [o['podAffinityTerm']].all(o, o.all(k, k in ['topologyKey', 'labelSelector'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('topologyKey' in o ? (o['topologyKey'] == 'topology.kubernetes.io/zone') : false) && ('labelSelector' in o ? [o['labelSelector']].all(o, o.all(k, k in ['matchLabels'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('matchLabels' in o ? [o['matchLabels']].all(o, o.all(k, k in ['spillway.dev/relay']) && ('spillway.dev/relay' in o ? (o['spillway.dev/relay'] == variables.tier) : false)) : false)) : false)) : false))) : false)) : false)) : false)) : false)) : false)) && (dyn(object.spec)[?'template'][?'spec'][?'priorityClassName'] == variables.old[?'template'][?'spec'][?'priorityClassName'] || dyn(object.spec)[?'template'][?'spec'][?'priorityClassName'].optMap(v, !v.startsWith('system-')).orValue(true)) && (dyn(object.spec)[?'template'][?'spec'][?'tolerations'] == variables.old[?'template'][?'spec'][?'tolerations'] || dyn(object.spec)[?'template'][?'spec'][?'tolerations'].optMap(v, v.all(t, 'key' in t && t['key'] != '')).orValue(true))"
      message: a Deployment of the operator may run only the sidecar with the settings of the chart. Further labels and annotations of its pods must be in the chart's value sidecar.allowedPodKeys. If a webhook or policy changes Deployments, exclude those with the label spillway.dev/relay
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: operator-relay.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  policyName: operator-relay.spillway.dev
  matchResources:
    objectSelector:
      matchExpressions:
        - key: spillway.dev/relay
          operator: DoesNotExist
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: relay.operator-relay.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  policyName: operator-relay.spillway.dev
  paramRef:
    name: spillway-injection
    namespace: "{{ .Release.Namespace }}"
    parameterNotFoundAction: Deny
  matchResources:
    objectSelector:
      matchExpressions:
        - key: spillway.dev/relay
          operator: Exists
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: operator-network.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  failurePolicy: Fail
  paramKind:
    apiVersion: v1
    kind: ConfigMap
  matchConstraints:
    resourceRules:
      - apiGroups:
          - networking.k8s.io
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
        resources:
          - networkpolicies
  matchConditions:
    - name: is-the-operator
      expression: "request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:spillway-operator'"
  variables:
    - name: tier
      expression: object.metadata.?labels[?'spillway.dev/relay'].orValue('')
    - name: free
      expression: '["replicas","cpu","memory","storage","sizeLimit","value","revisionHistoryLimit","updateStrategy","strategy","progressDeadlineSeconds","persistentVolumeClaimRetentionPolicy","priorityClassName","nodeSelector","tolerations","imagePullSecrets","matchLabelKeys"]'
    - name: podKeys
      expression: params.data[?'allowedPodKeys'].orValue('').split(',').filter(k, !k.startsWith('spillway.dev/'))
    - name: defaults
      expression: "{'dnsPolicy': dyn(\"ClusterFirst\"), 'restartPolicy': dyn(\"Always\"), 'schedulerName': dyn(\"default-scheduler\"), 'terminationMessagePath': dyn(\"/dev/termination-log\"), 'terminationMessagePolicy': dyn(\"File\"), 'terminationGracePeriodSeconds': dyn(30), 'defaultMode': dyn(420), 'creationTimestamp': dyn(null), 'scheme': dyn(\"HTTP\"), 'timeoutSeconds': dyn(1), 'successThreshold': dyn(1), 'failureThreshold': dyn(3), 'apiVersion': dyn(\"v1\"), 'kind': dyn(\"PersistentVolumeClaim\"), 'volumeMode': dyn(\"Filesystem\"), 'status': dyn({\"phase\":\"Pending\"})}"
    - name: old
      expression: "oldObject == null ? dyn({}) : dyn(oldObject.spec)"
  validations:
    - expression: "'spillway.dev/relay' in object.metadata.?labels.orValue({}) && (oldObject == null || 'spillway.dev/relay' in oldObject.metadata.?labels.orValue({})) && object.metadata.?ownerReferences.orValue([]).exists(o, o.kind == 'Deployment' && o.apiVersion.startsWith('apps/'))"
      message: the operator may write only objects that belong to a Deployment and have the label spillway.dev/relay
      reason: Forbidden
    - expression: "[dyn(object.spec)].all(o, o.all(k, k in ['podSelector', 'policyTypes', 'ingress'] || k in variables.free || o[?k] == variables.defaults[?k] || o[?k] == variables.old[?k]) && ('podSelector' in o ? [o['podSelector']].all(o, o.all(k, k in ['matchLabels'] || k in variables.free || o[?k] == variables.defaults[?k] || o[?k] == variables.old[?'podSelector'][?k]) && ('matchLabels' in o ? [o['matchLabels']].all(o, o.all(k, k in ['spillway.dev/relay'] || o[?k] == variables.old[?'podSelector'][?'matchLabels'][?k]) && ('spillway.dev/relay' in o ? (o['spillway.dev/relay'] == variables.tier) : false)) : false)) : false) && ('policyTypes' in o ? (size(o['policyTypes']) == 1 && (o['policyTypes'][0] == 'Ingress')) : false) && ('ingress' in o ? (size(o['ingress']) == 1 && [o['ingress'][0]].all(o, o.all(k, k in ['from', 'ports'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('from' in o ? (size(o['from']) == 1 && [o['from'][0]].all(o, o.all(k, k in ['podSelector'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('podSelector' in o ? [o['podSelector']].all(o, o.all(k, k in ['matchLabels'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('matchLabels' in o ? [o['matchLabels']].all(o, o.all(k, k in ['spillway.dev/injected']) && ('spillway.dev/injected' in o ? (o['spillway.dev/injected'] == 'true') : false)) : false)) : false))) : false) && ('ports' in o ? (size(o['ports']) == 1 && [o['ports'][0]].all(o, o.all(k, k in ['port', 'protocol'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('port' in o ? (o['port'] == int(params.data.peerPort)) : false) && ('protocol' in o ? (o['protocol'] == 'TCP') : false))) : false))) : false))"
      message: a NetworkPolicy of the operator may only let sidecars connect to relay pods
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: operator-network.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  policyName: operator-network.spillway.dev
  matchResources:
    objectSelector:
      matchExpressions:
        - key: spillway.dev/relay
          operator: DoesNotExist
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: relay.operator-network.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  policyName: operator-network.spillway.dev
  paramRef:
    name: spillway-injection
    namespace: "{{ .Release.Namespace }}"
    parameterNotFoundAction: Deny
  matchResources:
    objectSelector:
      matchExpressions:
        - key: spillway.dev/relay
          operator: Exists
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: operator-interim.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  failurePolicy: Fail
  paramKind:
    apiVersion: v1
    kind: ConfigMap
  matchConstraints:
    resourceRules:
      - apiGroups:
          - apps
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
        resources:
          - deployments
  matchConditions:
    - name: is-the-operator
      expression: "request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:spillway-operator'"
    - name: role
      expression: "'spillway.dev/interim' in object.metadata.?labels.orValue({})"
  variables:
    - name: tier
      expression: object.metadata.?labels[?'spillway.dev/interim'].orValue('')
    - name: free
      expression: '["replicas","cpu","memory","storage","sizeLimit","value","revisionHistoryLimit","updateStrategy","strategy","progressDeadlineSeconds","persistentVolumeClaimRetentionPolicy","priorityClassName","nodeSelector","tolerations","imagePullSecrets","matchLabelKeys"]'
    - name: podKeys
      expression: params.data[?'allowedPodKeys'].orValue('').split(',').filter(k, !k.startsWith('spillway.dev/'))
    - name: defaults
      expression: "{'dnsPolicy': dyn(\"ClusterFirst\"), 'restartPolicy': dyn(\"Always\"), 'schedulerName': dyn(\"default-scheduler\"), 'terminationMessagePath': dyn(\"/dev/termination-log\"), 'terminationMessagePolicy': dyn(\"File\"), 'terminationGracePeriodSeconds': dyn(30), 'defaultMode': dyn(420), 'creationTimestamp': dyn(null), 'scheme': dyn(\"HTTP\"), 'timeoutSeconds': dyn(1), 'successThreshold': dyn(1), 'failureThreshold': dyn(3), 'apiVersion': dyn(\"v1\"), 'kind': dyn(\"PersistentVolumeClaim\"), 'volumeMode': dyn(\"Filesystem\"), 'status': dyn({\"phase\":\"Pending\"})}"
    - name: old
      expression: "oldObject == null ? dyn({}) : dyn(oldObject.spec)"
  validations:
    - expression: "'spillway.dev/interim' in object.metadata.?labels.orValue({}) && (oldObject == null || 'spillway.dev/interim' in oldObject.metadata.?labels.orValue({})) && object.metadata.?ownerReferences.orValue([]).exists(o, o.kind == 'Demand' && o.apiVersion.startsWith('spillway.dev/'))"
      message: the operator may write only objects that belong to a Demand and have the label spillway.dev/interim
      reason: Forbidden
    - expression: "[dyn(object.spec)].all(o, o.all(k, k in ['replicas', 'selector', 'template'] || k in variables.free || o[?k] == variables.defaults[?k] || o[?k] == variables.old[?k]) && ('selector' in o ? [o['selector']].all(o, o.all(k, k in ['matchLabels'] || k in variables.free || o[?k] == variables.defaults[?k] || o[?k] == variables.old[?'selector'][?k]) && ('matchLabels' in o ? [o['matchLabels']].all(o, o.all(k, k in ['spillway.dev/interim'] || o[?k] == variables.old[?'selector'][?'matchLabels'][?k]) && ('spillway.dev/interim' in o ? (o['spillway.dev/interim'] == 'true') : false)) : false)) : false) && ('template' in o ? [o['template']].all(o, o.all(k, k in ['metadata', 'spec'] || k in variables.free || o[?k] == variables.defaults[?k] || o[?k] == variables.old[?'template'][?k]) && ('metadata' in o ? [o['metadata']].all(o, o.all(k, k in ['labels', 'annotations'] || k in variables.free || o[?k] == variables.defaults[?k] || o[?k] == variables.old[?'template'][?'metadata'][?k]) && ('labels' in o ? [o['labels']].all(o, o.all(k, k in ['sidecar.istio.io/inject', 'spillway.dev/interim', 'spillway.dev/injected', 'spillway.dev/inject'] || k in variables.podKeys || o[?k] == variables.old[?'template'][?'metadata'][?'labels'][?k]) && ('sidecar.istio.io/inject' in o ? (o['sidecar.istio.io/inject'] == 'false') : false) && ('spillway.dev/interim' in o ? (o['spillway.dev/interim'] == 'true') : false) && ('spillway.dev/injected' in o ? (o['spillway.dev/injected'] == 'true') : false) && ('spillway.dev/inject' in o ? (o['spillway.dev/inject'] == 'false') : false)) : false) && ('annotations' in o ? [o['annotations']].all(o, o.all(k, k in ['linkerd.io/inject', 'cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes'] || k in variables.podKeys || o[?k] == variables.old[?'template'][?'metadata'][?'annotations'][?k]) && ('linkerd.io/inject' in o ? (o['linkerd.io/inject'] == 'disabled') : false) && ('cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes' in o ? (o['cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes'] == 'spillway-state,spillway-run') : false)) : false)) : false) && ('spec' in o ? [o['spec']].all(o, o.all(k, k in ['automountServiceAccountToken', 'terminationGracePeriodSeconds', 'shareProcessNamespace', 'containers', 'volumes', 'securityContext', 'affinity'] || k in variables.free || o[?k] == variables.defaults[?k] || o[?k] == variables.old[?'template'][?'spec'][?k]) && ('automountServiceAccountToken' in o ? (o['automountServiceAccountToken'] == false) : false) && ('terminationGracePeriodSeconds' in o ? (o['terminationGracePeriodSeconds'] == 600) : false) && ('shareProcessNamespace' in o ? (o['shareProcessNamespace'] == true) : false) && ('containers' in o ? (size(o['containers']) == 1 && [o['containers'][0]].all(o, o.all(k, k in ['name', 'image', 'imagePullPolicy', 'env', 'ports', 'startupProbe', 'livenessProbe', 'securityContext', 'args', 'volumeMounts', 'readinessProbe', 'resources'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-sidecar') : false) && ('image' in o ? (o['image'] == params.data.image) : false) && ('imagePullPolicy' in o ? (o['imagePullPolicy'] == params.data.imagePullPolicy) : false) && ('env' in o ? (size(o['env']) == 2 && [o['env'][0]].all(o, o.all(k, k in ['name', 'value'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'SPILLWAY_TRUST_BUNDLE') : false)) && [o['env'][1]].all(o, o.all(k, k in ['name', 'valueFrom'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'POD_IPS') : false) && ('valueFrom' in o ? [o['valueFrom']].all(o, o.all(k, k in ['fieldRef'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('fieldRef' in o ? [o['fieldRef']].all(o, o.all(k, k in ['fieldPath'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('fieldPath' in o ? (o['fieldPath'] == 'status.podIPs') : false)) : false)) : false)) || size(o['env']) == 3 && [o['env'][0]].all(o, o.all(k, k in ['name', 'value'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'SPILLWAY_TRUST_BUNDLE') : false)) && [o['env'][1]].all(o, o.all(k, k in ['name', 'valueFrom'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'POD_IPS') : false) && ('valueFrom' in o ? [o['valueFrom']].all(o, o.all(k, k in ['fieldRef'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('fieldRef' in o ? [o['fieldRef']].all(o, o.all(k, k in ['fieldPath'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('fieldPath' in o ? (o['fieldPath'] == 'status.podIPs') : false)) : false)) : false)) && [o['env'][2]].all(o, o.all(k, k in ['name', 'valueFrom'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'HOST_IP') : false) && ('valueFrom' in o ? [o['valueFrom']].all(o, o.all(k, k in ['fieldRef'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('fieldRef' in o ? [o['fieldRef']].all(o, o.all(k, k in ['fieldPath'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('fieldPath' in o ? (o['fieldPath'] == 'status.hostIP') : false)) : false)) : false))) : false) && ('ports' in o ? (size(o['ports']) == 3 && [o['ports'][0]].all(o, o.all(k, k in ['name', 'containerPort', 'protocol'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-peer') : false) && ('containerPort' in o ? (o['containerPort'] == int(params.data.peerPort)) : false) && ('protocol' in o ? (o['protocol'] == 'TCP') : false)) && [o['ports'][1]].all(o, o.all(k, k in ['name', 'containerPort', 'protocol'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-admin') : false) && ('containerPort' in o ? (o['containerPort'] == int(params.data.adminPort)) : false) && ('protocol' in o ? (o['protocol'] == 'TCP') : false)) && [o['ports'][2]].all(o, o.all(k, k in ['name', 'containerPort', 'protocol'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-ops') : false) && ('containerPort' in o ? (o['containerPort'] == int(params.data.opsPort)) : false) && ('protocol' in o ? (o['protocol'] == 'TCP') : false))) : false) && ('startupProbe' in o ? [o['startupProbe']].all(o, o.all(k, k in ['httpGet', 'periodSeconds', 'failureThreshold'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('httpGet' in o ? [o['httpGet']].all(o, o.all(k, k in ['path', 'port'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('path' in o ? (o['path'] == '/healthz') : false) && ('port' in o ? (o['port'] == 'spillway-admin') : false)) : false) && ('periodSeconds' in o ? (o['periodSeconds'] == 1) : false) && ('failureThreshold' in o ? (o['failureThreshold'] == 60) : false)) : false) && ('livenessProbe' in o ? [o['livenessProbe']].all(o, o.all(k, k in ['httpGet', 'periodSeconds', 'timeoutSeconds', 'failureThreshold'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('httpGet' in o ? [o['httpGet']].all(o, o.all(k, k in ['path', 'port'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('path' in o ? (o['path'] == '/healthz') : false) && ('port' in o ? (o['port'] == 'spillway-admin') : false)) : false) && ('periodSeconds' in o ? (o['periodSeconds'] == 10) : false) && ('timeoutSeconds' in o ? (o['timeoutSeconds'] == 5) : false) && ('failureThreshold' in o ? (o['failureThreshold'] == 6) : false)) : false) && ('securityContext' in o ? [o['securityContext']].all(o, o.all(k, k in ['runAsNonRoot', 'runAsUser', 'runAsGroup', 'readOnlyRootFilesystem', 'allowPrivilegeEscalation', 'capabilities', 'seccompProfile'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('runAsNonRoot' in o ? (o['runAsNonRoot'] == true) : false) && ('runAsUser' in o ? (o['runAsUser'] == 65532) : false) && ('runAsGroup' in o ? (o['runAsGroup'] == 65532) : false) && ('readOnlyRootFilesystem' in o ? (o['readOnlyRootFilesystem'] == true) : false) && ('allowPrivilegeEscalation' in o ? (o['allowPrivilegeEscalation'] == false) : false) && ('capabilities' in o ? [o['capabilities']].all(o, o.all(k, k in ['drop'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('drop' in o ? (size(o['drop']) == 1 && (o['drop'][0] == 'ALL')) : false)) : false) && ('seccompProfile' in o ? [o['seccompProfile']].all(o, o.all(k, k in ['type'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('type' in o ? (o['type'] == 'RuntimeDefault') : false)) : false)) : false) && ('args' in o ? (size(o['args']) == 12 && (o['args'][0] == '--control=' + params.data.control) && (o['args'][1] == '--token-file=/var/run/secrets/spillway.dev/token') && (o['args'][2] == '--trust-bundle-pem=$(SPILLWAY_TRUST_BUNDLE)') && (o['args'][3] == '--state-folder=/var/lib/spillway') && (o['args'][4] == '--pod-ip=$(POD_IPS)') && (o['args'][5] == '--shm-folder=/dev/shm/spillway') && (o['args'][6] == '--log-level=' + params.data.logLevel) && (o['args'][7] == '--peer-port=' + params.data.peerPort) && (o['args'][8] == '--admin-port=' + params.data.adminPort) && (o['args'][9] == '--ops-port=' + params.data.opsPort) && (o['args'][10] == '--no-multicast') && (o['args'][11] == '--grace-seconds=600') || size(o['args']) == 13 && (o['args'][0] == '--control=' + params.data.control) && (o['args'][1] == '--token-file=/var/run/secrets/spillway.dev/token') && (o['args'][2] == '--trust-bundle-pem=$(SPILLWAY_TRUST_BUNDLE)') && (o['args'][3] == '--state-folder=/var/lib/spillway') && (o['args'][4] == '--pod-ip=$(POD_IPS)') && (o['args'][5] == '--shm-folder=/dev/shm/spillway') && (o['args'][6] == '--log-level=' + params.data.logLevel) && (o['args'][7] == '--peer-port=' + params.data.peerPort) && (o['args'][8] == '--admin-port=' + params.data.adminPort) && (o['args'][9] == '--ops-port=' + params.data.opsPort) && (o['args'][10] == '--no-multicast') && (o['args'][11] == '--discovery-agent=$(HOST_IP):' + params.data.discoveryAgentPort) && (o['args'][12] == '--grace-seconds=600')) : false) && ('volumeMounts' in o ? (size(o['volumeMounts']) == 4 && [o['volumeMounts'][0]].all(o, o.all(k, k in ['name', 'mountPath'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-run') : false) && ('mountPath' in o ? (o['mountPath'] == '/run/spillway') : false)) && [o['volumeMounts'][1]].all(o, o.all(k, k in ['name', 'mountPath'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-state') : false) && ('mountPath' in o ? (o['mountPath'] == '/var/lib/spillway') : false)) && [o['volumeMounts'][2]].all(o, o.all(k, k in ['name', 'mountPath', 'readOnly'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-token') : false) && ('mountPath' in o ? (o['mountPath'] == '/var/run/secrets/spillway.dev') : false) && ('readOnly' in o ? (o['readOnly'] == true) : false)) && [o['volumeMounts'][3]].all(o, o.all(k, k in ['name', 'mountPath', 'readOnly'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-token') : false) && ('mountPath' in o ? (o['mountPath'] == '/var/run/secrets/kubernetes.io/serviceaccount') : false) && ('readOnly' in o ? (o['readOnly'] == true) : false))) : false) && ('readinessProbe' in o ? [o['readinessProbe']].all(o, o.all(k, k in ['httpGet', 'periodSeconds'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('httpGet' in o ? [o['httpGet']].all(o, o.all(k, k in ['path', 'port'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('path' in o ? (o['path'] == '/readyz') : false) && ('port' in o ? (o['port'] == 'spillway-admin') : false)) : false) && ('periodSeconds' in o ? (o['periodSeconds'] == 2) : false)) : false) && ('resources' in o ? [o['resources']].all(o, o.all(k, k in ['requests', 'limits'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('requests' in o ? [o['requests']].all(o, o.all(k, k in ['cpu', 'memory'] || k in variables.free || o[?k] == variables.defaults[?k])) : false) && ('limits' in o ? [o['limits']].all(o, o.all(k, k in ['memory'] || k in variables.free || o[?k] == variables.defaults[?k])) : false)) : false))) : false) && ('volumes' in o ? (size(o['volumes']) == 3 && [o['volumes'][0]].all(o, o.all(k, k in ['name', 'emptyDir'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-state') : false) && ('emptyDir' in o ? [o['emptyDir']].all(o, o.all(k, k in ['sizeLimit'] || k in variables.free || o[?k] == variables.defaults[?k])) : false)) && [o['volumes'][1]].all(o, o.all(k, k in ['name', 'emptyDir'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-run') : false) && ('emptyDir' in o ? [o['emptyDir']].all(o, o.all(k, k in ['sizeLimit'] || k in variables.free || o[?k] == variables.defaults[?k])) : false)) && [o['volumes'][2]].all(o, o.all(k, k in ['name', 'projected'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('name' in o ? (o['name'] == 'spillway-token') : false) && ('projected' in o ? [o['projected']].all(o, o.all(k, k in ['sources'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('sources' in o ? (size(o['sources']) == 1 && [o['sources'][0]].all(o, o.all(k, k in ['serviceAccountToken'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('serviceAccountToken' in o ? [o['serviceAccountToken']].all(o, o.all(k, k in ['audience', 'expirationSeconds', 'path'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('audience' in o ? (o['audience'] == 'spillway.dev') : false) && ('expirationSeconds' in o ? (o['expirationSeconds'] == 3600) : false) && ('path' in o ? (o['path'] == 'token') : false)) : false))) : false)) : false))) : false) && ('securityContext' in o ? [o['securityContext']].all(o, o.all(k, k in ['fsGroup', 'fsGroupChangePolicy'] || k in variables.free || o[?k] == variables.defaults[?k] || o[?k] == variables.old[?'template'][?'spec'][?'securityContext'][?k]) && ('fsGroup' in o ? (o['fsGroup'] == 65532) : false) && ('fsGroupChangePolicy' in o ? (o['fsGroupChangePolicy'] == 'OnRootMismatch') : false)) : false) && ('affinity' in o ? [o['affinity']].all(o, o.all(k, k in ['podAntiAffinity'] || k in variables.free || o[?k] == variables.defaults[?k] || o[?k] == variables.old[?'template'][?'spec'][?'affinity'][?k]) && ('podAntiAffinity' in o ? [o['podAntiAffinity']].all(o, o.all(k, k in ['preferredDuringSchedulingIgnoredDuringExecution'] || k in variables.free || o[?k] == variables.defaults[?k] || o[?k] == variables.old[?'template'][?'spec'][?'affinity'][?'podAntiAffinity'][?k]) && ('preferredDuringSchedulingIgnoredDuringExecution' in o ? (size(o['preferredDuringSchedulingIgnoredDuringExecution']) == 3 && [o['preferredDuringSchedulingIgnoredDuringExecution'][0]].all(o, o.all(k, k in ['weight', 'podAffinityTerm'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('weight' in o ? (o['weight'] == 100) : false) && ('podAffinityTerm' in o ? [o['podAffinityTerm']].all(o, o.all(k, k in ['topologyKey', 'labelSelector'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('topologyKey' in o ? (o['topologyKey'] == 'kubernetes.io/hostname') : false) && ('labelSelector' in o ? [o['labelSelector']].all(o, o.all(k, k in ['matchLabels'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('matchLabels' in o ? [o['matchLabels']].all(o, o.all(k, k in ['spillway.dev/interim']) && ('spillway.dev/interim' in o ? (o['spillway.dev/interim'] == 'true') : false)) : false)) : false)) : false)) && [o['preferredDuringSchedulingIgnoredDuringExecution'][1]].all(o, o.all(k, k in ['weight', 'podAffinityTerm'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('weight' in o ? (o['weight'] == 100) : false) && ('podAffinityTerm' in o ? [o['podAffinityTerm']].all(o, o.all(k, k in ['topologyKey', 'labelSelector', 'matchLabelKeys'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('topologyKey' in o ? (o['topologyKey'] == 'kubernetes.io/hostname') : false) && ('labelSelector' in o ? [o['labelSelector']].all(o, o.all(k, k in ['matchLabels'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('matchLabels' in o ? [o['matchLabels']].all(o, o.all(k, k in ['spillway.dev/interim']) && ('spillway.dev/interim' in o ? (o['spillway.dev/interim'] == 'true') : false)) : false)) : false)) : false)) && [o['preferredDuringSchedulingIgnoredDuringExecution'][2]].all(o, o.all(k, k in ['weight', 'podAffinityTerm'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('weight' in o ? (o['weight'] == 50) : false) && ('podAffinityTerm' in o ? [o['podAffinityTerm']].all(o, o.all(k, k in ['topologyKey', 'labelSelector'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('topologyKey' in o ? (o['topologyKey'] == 'topology.kubernetes.io/zone') : false) && ('labelSelector' in o ? [o['labelSelector']].all(o, o.all(k, k in ['matchLabels'] || k in variables.free || o[?k] == variables.defaults[?k]) && ('matchLabels' in o ? [o['matchLabels']].all(o, o.all(k, k in ['spillway.dev/interim']) && ('spillway.dev/interim' in o ? (o['spillway.dev/interim'] == 'true') : false)) : false)) : false)) : false))) : false)) : false)) : false)) : false)) : false)) && (dyn(object.spec)[?'template'][?'spec'][?'priorityClassName'] == variables.old[?'template'][?'spec'][?'priorityClassName'] || dyn(object.spec)[?'template'][?'spec'][?'priorityClassName'].optMap(v, !v.startsWith('system-')).orValue(true)) && (dyn(object.spec)[?'template'][?'spec'][?'tolerations'] == variables.old[?'template'][?'spec'][?'tolerations'] || dyn(object.spec)[?'template'][?'spec'][?'tolerations'].optMap(v, v.all(t, 'key' in t && t['key'] != '')).orValue(true))"
      message: a Deployment of the operator may run only the sidecar with the settings of the chart. Further labels and annotations of its pods must be in the chart's value sidecar.allowedPodKeys. If a webhook or policy changes Deployments, exclude those with the label spillway.dev/interim
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: operator-interim.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  policyName: operator-interim.spillway.dev
  matchResources:
    objectSelector:
      matchExpressions:
        - key: spillway.dev/interim
          operator: DoesNotExist
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: interim.operator-interim.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  policyName: operator-interim.spillway.dev
  paramRef:
    name: spillway-injection
    namespace: "{{ .Release.Namespace }}"
    parameterNotFoundAction: Deny
  matchResources:
    objectSelector:
      matchExpressions:
        - key: spillway.dev/interim
          operator: Exists
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: operator-budgets.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:
          - policy
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
        resources:
          - poddisruptionbudgets
  matchConditions:
    - name: is-the-operator
      expression: "request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:spillway-operator'"
  validations:
    - expression: "'spillway.dev/relief' in object.metadata.?labels.orValue({}) && (oldObject == null || 'spillway.dev/relief' in oldObject.metadata.?labels.orValue({})) && object.metadata.?ownerReferences.orValue([]).exists(o, o.kind == 'SessionTier' && o.apiVersion.startsWith('spillway.dev/')) || 'spillway.dev/relay' in object.metadata.?labels.orValue({}) && (oldObject == null || 'spillway.dev/relay' in oldObject.metadata.?labels.orValue({})) && object.metadata.?ownerReferences.orValue([]).exists(o, o.kind == 'Deployment' && o.apiVersion.startsWith('apps/'))"
      message: the operator may write only objects that belong to a SessionTier and have the label spillway.dev/relief, or that belong to a Deployment and have the label spillway.dev/relay
      reason: Forbidden
    - expression: object.spec.?selector.?matchLabels[?'spillway.dev/relief'].hasValue() || object.spec.?selector.?matchLabels[?'spillway.dev/relay'].hasValue()
      message: a PodDisruptionBudget that the operator creates may select only pods with the label spillway.dev/relief or spillway.dev/relay
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: operator-budgets.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  policyName: operator-budgets.spillway.dev
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: operator-deletions.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:
          - ""
        apiVersions:
          - v1
        operations:
          - DELETE
        resources:
          - pods
      - apiGroups:
          - apps
        apiVersions:
          - v1
        operations:
          - DELETE
        resources:
          - deployments
      - apiGroups:
          - ""
        apiVersions:
          - v1
        operations:
          - CREATE
        resources:
          - pods/eviction
  matchConditions:
    - name: is-the-operator
      expression: "request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:spillway-operator'"
  validations:
    - expression: request.operation != 'DELETE' || request.resource.resource != 'pods' || ('spillway.dev/relief' in oldObject.metadata.?labels.orValue({}) && has(oldObject.metadata.deletionTimestamp) && dyn(oldObject.spec).?volumes.orValue([]).all(v, !has(v.persistentVolumeClaim)))
      message: the operator may delete only pods that have the label spillway.dev/relief, have no claim, and are terminating already
      reason: Forbidden
    - expression: request.resource.resource != 'deployments' || 'spillway.dev/relay' in oldObject.metadata.?labels.orValue({}) || 'spillway.dev/interim' in oldObject.metadata.?labels.orValue({})
      message: the operator may delete only Deployments that have the label spillway.dev/relay or spillway.dev/interim
      reason: Forbidden
    - expression: "request.operation != 'CREATE' || (request.name.matches('-relief-[0-9]+$') && !(request.namespace in ['kube-system', '{{ .Release.Namespace }}']) && !dyn(object).?deleteOptions.?gracePeriodSeconds.hasValue())"
      message: the operator may evict only pods that are named like relief pods, with their full grace period, and none in kube-system or in its own namespace
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: operator-deletions.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  policyName: operator-deletions.spillway.dev
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: pods.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:
          - ""
        apiVersions:
          - v1
        operations:
          - CREATE
        resources:
          - pods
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
  matchConditions:
    - name: no-controller
      expression: "!object.metadata.?ownerReferences.orValue([]).exists(o, o.?controller.orValue(false))"
  variables:
    - name: labels
      expression: object.?metadata.?labels.orValue({})
    - name: annotations
      expression: object.?metadata.?annotations.orValue({})
    - name: spec
      expression: object.spec
    - name: isSame
      expression: "false"
    - name: getsNone
      expression: "!(variables.labels[?'spillway.dev/inject'].orValue(namespaceObject.metadata.?labels[?'spillway.dev/inject'].orValue('false')) == 'true' && !('kubernetes.io/config.mirror' in variables.annotations))"
    - name: unknownLabels
      expression: "(size(variables.labels) > 500 ? [] : variables.labels.filter(k, k.startsWith('spillway.dev/') && !(k in ['spillway.dev/inject', 'spillway.dev/injected'])))"
    - name: unknownAnnotations
      expression: "(size(variables.annotations) > 500 ? [] : variables.annotations.filter(k, k.startsWith('spillway.dev/') && !(k in ['spillway.dev/shm-size', 'spillway.dev/http-port', 'spillway.dev/log-level', 'spillway.dev/memory-limit', 'spillway.dev/cpu-request', 'spillway.dev/postgres-secret'])))"
    - name: badInject
      expression: "variables.labels[?'spillway.dev/inject'].hasValue() && !(variables.labels[?'spillway.dev/inject'].orValue('').matches(r'^(true|false)$')) ? [variables.labels[?'spillway.dev/inject'].orValue('')] : []"
    - name: badInjected
      expression: "variables.labels[?'spillway.dev/injected'].hasValue() && !(variables.labels[?'spillway.dev/injected'].orValue('').matches(r'^(true)$')) ? [variables.labels[?'spillway.dev/injected'].orValue('')] : []"
    - name: badShmSize
      expression: "variables.annotations[?'spillway.dev/shm-size'].hasValue() && !(variables.annotations[?'spillway.dev/shm-size'].orValue('').matches(r'^[0-9]{1,15}(Ki|Mi|Gi)?$') && quantity(variables.annotations[?'spillway.dev/shm-size'].orValue('')).compareTo(quantity('1Mi')) >= 0 && quantity(variables.annotations[?'spillway.dev/shm-size'].orValue('')).compareTo(quantity('64Gi')) <= 0) ? [variables.annotations[?'spillway.dev/shm-size'].orValue('')] : []"
    - name: badHttpPort
      expression: "variables.annotations[?'spillway.dev/http-port'].hasValue() && !(variables.annotations[?'spillway.dev/http-port'].orValue('').matches(r'^[1-9][0-9]{3,4}$') && int(variables.annotations[?'spillway.dev/http-port'].orValue('')) >= 1024 && int(variables.annotations[?'spillway.dev/http-port'].orValue('')) <= 65535) ? [variables.annotations[?'spillway.dev/http-port'].orValue('')] : []"
    - name: badLogLevel
      expression: "variables.annotations[?'spillway.dev/log-level'].hasValue() && !(variables.annotations[?'spillway.dev/log-level'].orValue('').matches(r'^(trace|debug|info|warn|error|fatal)$')) ? [variables.annotations[?'spillway.dev/log-level'].orValue('')] : []"
    - name: badMemoryLimit
      expression: "variables.annotations[?'spillway.dev/memory-limit'].hasValue() && !(variables.annotations[?'spillway.dev/memory-limit'].orValue('').matches(r'^[0-9]{1,15}(Ki|Mi|Gi)?$') && quantity(variables.annotations[?'spillway.dev/memory-limit'].orValue('')).compareTo(quantity('1Mi')) >= 0 && quantity(variables.annotations[?'spillway.dev/memory-limit'].orValue('')).compareTo(quantity('64Gi')) <= 0) ? [variables.annotations[?'spillway.dev/memory-limit'].orValue('')] : []"
    - name: badCpuRequest
      expression: "variables.annotations[?'spillway.dev/cpu-request'].hasValue() && !(variables.annotations[?'spillway.dev/cpu-request'].orValue('').matches(r'^([0-9]{1,3}([.][0-9]{1,3})?|[0-9]{1,6}m)$')) ? [variables.annotations[?'spillway.dev/cpu-request'].orValue('')] : []"
    - name: badPostgresSecret
      expression: "variables.annotations[?'spillway.dev/postgres-secret'].hasValue() && !(variables.annotations[?'spillway.dev/postgres-secret'].orValue('').matches(r'^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$')) ? [variables.annotations[?'spillway.dev/postgres-secret'].orValue('')] : []"
    - name: tooLong
      expression: "size(variables.spec.containers) <= 2000 && size(variables.spec.?initContainers.orValue([])) <= 2000 && size(variables.spec.?volumes.orValue([])) <= 2000 && variables.spec.containers.all(c, size(c.?ports.orValue([])) <= 2000 && size(c.?env.orValue([])) <= 2000 && size(c.?volumeMounts.orValue([])) <= 2000) && variables.spec.?initContainers.orValue([]).all(c, size(c.?ports.orValue([])) <= 2000 && size(c.?env.orValue([])) <= 2000 && size(c.?volumeMounts.orValue([])) <= 2000) ? [] : ['list']"
    - name: tooManyContainers
      expression: "size(variables.spec.containers) > 8 ? [string(size(variables.spec.containers))] : []"
    - name: hostNetwork
      expression: "variables.spec.?hostNetwork.orValue(false) ? ['hostNetwork'] : []"
    - name: windows
      expression: "variables.spec.?os.?name.orValue('') == 'windows' || variables.spec.?nodeSelector[?'kubernetes.io/os'].orValue('') == 'windows' ? ['windows'] : []"
    - name: httpPortTaken
      expression: "variables.annotations[?'spillway.dev/http-port'].hasValue() && (!(size(variables.tooLong) > 0) && (variables.spec.containers.exists(c, c.?ports.orValue([]).exists(p, string(p.containerPort) == variables.annotations[?'spillway.dev/http-port'].orValue('') && p.?protocol.orValue('TCP') == 'TCP')) || variables.spec.?initContainers.orValue([]).exists(c, !(c.name == 'spillway-sidecar' && c.?restartPolicy.orValue('') == 'Always' && '--token-file=/var/run/secrets/spillway.dev/token' in c.?args.orValue([])) && c.?ports.orValue([]).exists(p, string(p.containerPort) == variables.annotations[?'spillway.dev/http-port'].orValue('') && p.?protocol.orValue('TCP') == 'TCP')))) ? [variables.annotations[?'spillway.dev/http-port'].orValue('')] : []"
    - name: strangeVolumes
      expression: "size(variables.tooLong) > 0 ? [] : variables.spec.?volumes.orValue([]).filter(v, (v.name == 'spillway-shm' && v.?emptyDir.?medium.orValue('') != 'Memory') || (v.name == 'spillway-run' && !v.?emptyDir.hasValue()) || (v.name == 'spillway-state' && !v.?emptyDir.hasValue()) || (v.name == 'spillway-token' && !v.?projected.hasValue()) || (v.name == 'spillway-postgres' && !v.?secret.hasValue())).map(v, v.name)"
    - name: strangeSidecars
      expression: "size(variables.tooLong) > 0 ? [] : (variables.spec.containers.filter(c, c.name == 'spillway-sidecar' && !(c.name == 'spillway-sidecar' && c.?restartPolicy.orValue('') == 'Always' && '--token-file=/var/run/secrets/spillway.dev/token' in c.?args.orValue([]))).map(c, c.name) + variables.spec.?initContainers.orValue([]).filter(c, c.name == 'spillway-sidecar' && !(c.name == 'spillway-sidecar' && c.?restartPolicy.orValue('') == 'Always' && '--token-file=/var/run/secrets/spillway.dev/token' in c.?args.orValue([]))).map(c, c.name))"
  validations:
    - expression: variables.isSame || size(variables.unknownLabels) == 0
      message: "label … is not known (allowed: spillway.dev/inject, spillway.dev/injected). Remove it, or write one of the known labels."
      messageExpression: "'label ' + [variables.unknownLabels[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + ' is not known (allowed: spillway.dev/inject, spillway.dev/injected). Remove it, or write one of the known labels.'"
      reason: Forbidden
    - expression: variables.isSame || size(variables.unknownAnnotations) == 0
      message: "annotation … is not known (allowed: spillway.dev/shm-size, spillway.dev/http-port, spillway.dev/log-level, spillway.dev/memory-limit, spillway.dev/cpu-request, spillway.dev/postgres-secret). Remove it, or write one of the known annotations."
      messageExpression: "'annotation ' + [variables.unknownAnnotations[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + ' is not known (allowed: spillway.dev/shm-size, spillway.dev/http-port, spillway.dev/log-level, spillway.dev/memory-limit, spillway.dev/cpu-request, spillway.dev/postgres-secret). Remove it, or write one of the known annotations.'"
      reason: Forbidden
    - expression: variables.isSame || size(variables.badInject) == 0
      message: 'label spillway.dev/inject is malformed: "…". Write true or false.'
      messageExpression: "'label spillway.dev/inject is malformed: \"' + [variables.badInject[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write true or false.'"
      reason: Forbidden
    - expression: variables.isSame || size(variables.badInjected) == 0
      message: 'label spillway.dev/injected is malformed: "…". Write true.'
      messageExpression: "'label spillway.dev/injected is malformed: \"' + [variables.badInjected[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write true.'"
      reason: Forbidden
    - expression: variables.isSame || size(variables.badShmSize) == 0
      message: 'annotation spillway.dev/shm-size is malformed: "…". Write an amount of bytes from 1Mi to 64Gi, such as 64Mi.'
      messageExpression: "'annotation spillway.dev/shm-size is malformed: \"' + [variables.badShmSize[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write an amount of bytes from 1Mi to 64Gi, such as 64Mi.'"
      reason: Forbidden
    - expression: variables.isSame || size(variables.badHttpPort) == 0
      message: 'annotation spillway.dev/http-port is malformed: "…". Write a port from 1024 to 65535.'
      messageExpression: "'annotation spillway.dev/http-port is malformed: \"' + [variables.badHttpPort[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write a port from 1024 to 65535.'"
      reason: Forbidden
    - expression: variables.isSame || size(variables.badLogLevel) == 0
      message: 'annotation spillway.dev/log-level is malformed: "…". Write trace, debug, info, warn, error or fatal.'
      messageExpression: "'annotation spillway.dev/log-level is malformed: \"' + [variables.badLogLevel[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write trace, debug, info, warn, error or fatal.'"
      reason: Forbidden
    - expression: variables.isSame || size(variables.badMemoryLimit) == 0
      message: 'annotation spillway.dev/memory-limit is malformed: "…". Write an amount of bytes from 1Mi to 64Gi, such as 64Mi.'
      messageExpression: "'annotation spillway.dev/memory-limit is malformed: \"' + [variables.badMemoryLimit[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write an amount of bytes from 1Mi to 64Gi, such as 64Mi.'"
      reason: Forbidden
    - expression: variables.isSame || size(variables.badCpuRequest) == 0
      message: 'annotation spillway.dev/cpu-request is malformed: "…". Write an amount of CPU such as 10m or 0.5.'
      messageExpression: "'annotation spillway.dev/cpu-request is malformed: \"' + [variables.badCpuRequest[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write an amount of CPU such as 10m or 0.5.'"
      reason: Forbidden
    - expression: variables.isSame || size(variables.badPostgresSecret) == 0
      message: 'annotation spillway.dev/postgres-secret is malformed: "…". Write the name of a Secret.'
      messageExpression: "'annotation spillway.dev/postgres-secret is malformed: \"' + [variables.badPostgresSecret[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write the name of a Secret.'"
      reason: Forbidden
    - expression: variables.isSame || variables.getsNone || size(variables.tooLong) == 0
      message: 'the pod has a … that is too long to check (allowed: at most 2000 containers, volumes, or ports, variables and mounts of a container). Shorten it, or label the pod spillway.dev/inject: "false".'
      messageExpression: "'the pod has a ' + [variables.tooLong[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + ' that is too long to check (allowed: at most 2000 containers, volumes, or ports, variables and mounts of a container). Shorten it, or label the pod spillway.dev/inject: \"false\".'"
      reason: Forbidden
    - expression: variables.isSame || variables.getsNone || size(variables.tooManyContainers) == 0
      message: 'the pod has … containers, too many for one sidecar. Keep 8 or fewer, or label the pod spillway.dev/inject: "false".'
      messageExpression: "'the pod has ' + [variables.tooManyContainers[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + ' containers, too many for one sidecar. Keep 8 or fewer, or label the pod spillway.dev/inject: \"false\".'"
      reason: Forbidden
    - expression: variables.isSame || variables.getsNone || size(variables.hostNetwork) == 0
      message: 'the pod uses the network of its node (…), where two sidecars would need the same ports. Remove it, or label the pod spillway.dev/inject: "false".'
      messageExpression: "'the pod uses the network of its node (' + [variables.hostNetwork[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '), where two sidecars would need the same ports. Remove it, or label the pod spillway.dev/inject: \"false\".'"
      reason: Forbidden
    - expression: variables.isSame || variables.getsNone || size(variables.windows) == 0
      message: 'the pod is for …, but the sidecar runs on Linux only. Run the pod on Linux, or label the pod spillway.dev/inject: "false".'
      messageExpression: "'the pod is for ' + [variables.windows[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + ', but the sidecar runs on Linux only. Run the pod on Linux, or label the pod spillway.dev/inject: \"false\".'"
      reason: Forbidden
    - expression: variables.isSame || variables.getsNone || size(variables.httpPortTaken) == 0
      message: "annotation spillway.dev/http-port is a port that a container of the pod already uses: …. Write another port."
      messageExpression: "'annotation spillway.dev/http-port is a port that a container of the pod already uses: ' + [variables.httpPortTaken[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '. Write another port.'"
      reason: Forbidden
    - expression: variables.isSame || variables.getsNone || size(variables.strangeVolumes) == 0
      message: "volume … has the name of one of the sidecar's volumes, but is a different one. Give it another name, or label the pod spillway.dev/inject: \"false\"."
      messageExpression: "'volume ' + [variables.strangeVolumes[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + ' has the name of one of the sidecar\\'s volumes, but is a different one. Give it another name, or label the pod spillway.dev/inject: \"false\".'"
      reason: Forbidden
    - expression: variables.isSame || variables.getsNone || size(variables.strangeSidecars) == 0
      message: 'container … has the name of the sidecar, but is a different container. Give it another name, or label the pod spillway.dev/inject: "false".'
      messageExpression: "'container ' + [variables.strangeSidecars[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + ' has the name of the sidecar, but is a different container. Give it another name, or label the pod spillway.dev/inject: \"false\".'"
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: pods.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  policyName: pods.spillway.dev
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: pod-templates.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:
          - apps
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
        resources:
          - deployments
      - apiGroups:
          - apps
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
        resources:
          - statefulsets
      - apiGroups:
          - apps
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
        resources:
          - daemonsets
      - apiGroups:
          - apps
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
        resources:
          - replicasets
      - apiGroups:
          - batch
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
        resources:
          - jobs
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
  matchConditions:
    - name: no-controller
      expression: "!object.metadata.?ownerReferences.orValue([]).exists(o, o.?controller.orValue(false))"
  variables:
    - name: labels
      expression: object.spec.template.?metadata.?labels.orValue({})
    - name: annotations
      expression: object.spec.template.?metadata.?annotations.orValue({})
    - name: spec
      expression: object.spec.template.spec
    - name: isSame
      expression: request.operation == 'UPDATE' && object.spec.template == oldObject.spec.template
    - name: getsNone
      expression: "!(variables.labels[?'spillway.dev/inject'].orValue(namespaceObject.metadata.?labels[?'spillway.dev/inject'].orValue('false')) == 'true' && !('kubernetes.io/config.mirror' in variables.annotations))"
    - name: unknownLabels
      expression: "(size(variables.labels) > 500 ? [] : variables.labels.filter(k, k.startsWith('spillway.dev/') && !(k in ['spillway.dev/inject', 'spillway.dev/injected'])))"
    - name: unknownAnnotations
      expression: "(size(variables.annotations) > 500 ? [] : variables.annotations.filter(k, k.startsWith('spillway.dev/') && !(k in ['spillway.dev/shm-size', 'spillway.dev/http-port', 'spillway.dev/log-level', 'spillway.dev/memory-limit', 'spillway.dev/cpu-request', 'spillway.dev/postgres-secret'])))"
    - name: badInject
      expression: "variables.labels[?'spillway.dev/inject'].hasValue() && !(variables.labels[?'spillway.dev/inject'].orValue('').matches(r'^(true|false)$')) ? [variables.labels[?'spillway.dev/inject'].orValue('')] : []"
    - name: badInjected
      expression: "variables.labels[?'spillway.dev/injected'].hasValue() && !(variables.labels[?'spillway.dev/injected'].orValue('').matches(r'^(true)$')) ? [variables.labels[?'spillway.dev/injected'].orValue('')] : []"
    - name: badShmSize
      expression: "variables.annotations[?'spillway.dev/shm-size'].hasValue() && !(variables.annotations[?'spillway.dev/shm-size'].orValue('').matches(r'^[0-9]{1,15}(Ki|Mi|Gi)?$') && quantity(variables.annotations[?'spillway.dev/shm-size'].orValue('')).compareTo(quantity('1Mi')) >= 0 && quantity(variables.annotations[?'spillway.dev/shm-size'].orValue('')).compareTo(quantity('64Gi')) <= 0) ? [variables.annotations[?'spillway.dev/shm-size'].orValue('')] : []"
    - name: badHttpPort
      expression: "variables.annotations[?'spillway.dev/http-port'].hasValue() && !(variables.annotations[?'spillway.dev/http-port'].orValue('').matches(r'^[1-9][0-9]{3,4}$') && int(variables.annotations[?'spillway.dev/http-port'].orValue('')) >= 1024 && int(variables.annotations[?'spillway.dev/http-port'].orValue('')) <= 65535) ? [variables.annotations[?'spillway.dev/http-port'].orValue('')] : []"
    - name: badLogLevel
      expression: "variables.annotations[?'spillway.dev/log-level'].hasValue() && !(variables.annotations[?'spillway.dev/log-level'].orValue('').matches(r'^(trace|debug|info|warn|error|fatal)$')) ? [variables.annotations[?'spillway.dev/log-level'].orValue('')] : []"
    - name: badMemoryLimit
      expression: "variables.annotations[?'spillway.dev/memory-limit'].hasValue() && !(variables.annotations[?'spillway.dev/memory-limit'].orValue('').matches(r'^[0-9]{1,15}(Ki|Mi|Gi)?$') && quantity(variables.annotations[?'spillway.dev/memory-limit'].orValue('')).compareTo(quantity('1Mi')) >= 0 && quantity(variables.annotations[?'spillway.dev/memory-limit'].orValue('')).compareTo(quantity('64Gi')) <= 0) ? [variables.annotations[?'spillway.dev/memory-limit'].orValue('')] : []"
    - name: badCpuRequest
      expression: "variables.annotations[?'spillway.dev/cpu-request'].hasValue() && !(variables.annotations[?'spillway.dev/cpu-request'].orValue('').matches(r'^([0-9]{1,3}([.][0-9]{1,3})?|[0-9]{1,6}m)$')) ? [variables.annotations[?'spillway.dev/cpu-request'].orValue('')] : []"
    - name: badPostgresSecret
      expression: "variables.annotations[?'spillway.dev/postgres-secret'].hasValue() && !(variables.annotations[?'spillway.dev/postgres-secret'].orValue('').matches(r'^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$')) ? [variables.annotations[?'spillway.dev/postgres-secret'].orValue('')] : []"
    - name: tooLong
      expression: "size(variables.spec.containers) <= 2000 && size(variables.spec.?initContainers.orValue([])) <= 2000 && size(variables.spec.?volumes.orValue([])) <= 2000 && variables.spec.containers.all(c, size(c.?ports.orValue([])) <= 2000 && size(c.?env.orValue([])) <= 2000 && size(c.?volumeMounts.orValue([])) <= 2000) && variables.spec.?initContainers.orValue([]).all(c, size(c.?ports.orValue([])) <= 2000 && size(c.?env.orValue([])) <= 2000 && size(c.?volumeMounts.orValue([])) <= 2000) ? [] : ['list']"
    - name: tooManyContainers
      expression: "size(variables.spec.containers) > 8 ? [string(size(variables.spec.containers))] : []"
    - name: hostNetwork
      expression: "variables.spec.?hostNetwork.orValue(false) ? ['hostNetwork'] : []"
    - name: windows
      expression: "variables.spec.?os.?name.orValue('') == 'windows' || variables.spec.?nodeSelector[?'kubernetes.io/os'].orValue('') == 'windows' ? ['windows'] : []"
    - name: httpPortTaken
      expression: "variables.annotations[?'spillway.dev/http-port'].hasValue() && (!(size(variables.tooLong) > 0) && (variables.spec.containers.exists(c, c.?ports.orValue([]).exists(p, string(p.containerPort) == variables.annotations[?'spillway.dev/http-port'].orValue('') && p.?protocol.orValue('TCP') == 'TCP')) || variables.spec.?initContainers.orValue([]).exists(c, !(c.name == 'spillway-sidecar' && c.?restartPolicy.orValue('') == 'Always' && '--token-file=/var/run/secrets/spillway.dev/token' in c.?args.orValue([])) && c.?ports.orValue([]).exists(p, string(p.containerPort) == variables.annotations[?'spillway.dev/http-port'].orValue('') && p.?protocol.orValue('TCP') == 'TCP')))) ? [variables.annotations[?'spillway.dev/http-port'].orValue('')] : []"
    - name: strangeVolumes
      expression: "size(variables.tooLong) > 0 ? [] : variables.spec.?volumes.orValue([]).filter(v, (v.name == 'spillway-shm' && v.?emptyDir.?medium.orValue('') != 'Memory') || (v.name == 'spillway-run' && !v.?emptyDir.hasValue()) || (v.name == 'spillway-state' && !v.?emptyDir.hasValue()) || (v.name == 'spillway-token' && !v.?projected.hasValue()) || (v.name == 'spillway-postgres' && !v.?secret.hasValue())).map(v, v.name)"
    - name: strangeSidecars
      expression: "size(variables.tooLong) > 0 ? [] : (variables.spec.containers.filter(c, c.name == 'spillway-sidecar' && !(c.name == 'spillway-sidecar' && c.?restartPolicy.orValue('') == 'Always' && '--token-file=/var/run/secrets/spillway.dev/token' in c.?args.orValue([]))).map(c, c.name) + variables.spec.?initContainers.orValue([]).filter(c, c.name == 'spillway-sidecar' && !(c.name == 'spillway-sidecar' && c.?restartPolicy.orValue('') == 'Always' && '--token-file=/var/run/secrets/spillway.dev/token' in c.?args.orValue([]))).map(c, c.name))"
    - name: misplaced
      expression: "(size(object.metadata.?labels.orValue({})) > 500 ? [] : object.metadata.?labels.orValue({}).filter(k, k.startsWith('spillway.dev/') && !(k in variables.labels || (request.operation == 'CREATE' ? false : k in oldObject.metadata.?labels.orValue({}))))) + (size(object.metadata.?annotations.orValue({})) > 500 ? [] : object.metadata.?annotations.orValue({}).filter(k, k.startsWith('spillway.dev/') && !(k in variables.annotations || (request.operation == 'CREATE' ? false : k in oldObject.metadata.?annotations.orValue({})))))"
  validations:
    - expression: variables.isSame || size(variables.unknownLabels) == 0
      message: "label … is not known (allowed: spillway.dev/inject, spillway.dev/injected). Remove it, or write one of the known labels."
      messageExpression: "'label ' + [variables.unknownLabels[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + ' is not known (allowed: spillway.dev/inject, spillway.dev/injected). Remove it, or write one of the known labels.'"
      reason: Forbidden
    - expression: variables.isSame || size(variables.unknownAnnotations) == 0
      message: "annotation … is not known (allowed: spillway.dev/shm-size, spillway.dev/http-port, spillway.dev/log-level, spillway.dev/memory-limit, spillway.dev/cpu-request, spillway.dev/postgres-secret). Remove it, or write one of the known annotations."
      messageExpression: "'annotation ' + [variables.unknownAnnotations[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + ' is not known (allowed: spillway.dev/shm-size, spillway.dev/http-port, spillway.dev/log-level, spillway.dev/memory-limit, spillway.dev/cpu-request, spillway.dev/postgres-secret). Remove it, or write one of the known annotations.'"
      reason: Forbidden
    - expression: variables.isSame || size(variables.badInject) == 0
      message: 'label spillway.dev/inject is malformed: "…". Write true or false.'
      messageExpression: "'label spillway.dev/inject is malformed: \"' + [variables.badInject[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write true or false.'"
      reason: Forbidden
    - expression: variables.isSame || size(variables.badInjected) == 0
      message: 'label spillway.dev/injected is malformed: "…". Write true.'
      messageExpression: "'label spillway.dev/injected is malformed: \"' + [variables.badInjected[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write true.'"
      reason: Forbidden
    - expression: variables.isSame || size(variables.badShmSize) == 0
      message: 'annotation spillway.dev/shm-size is malformed: "…". Write an amount of bytes from 1Mi to 64Gi, such as 64Mi.'
      messageExpression: "'annotation spillway.dev/shm-size is malformed: \"' + [variables.badShmSize[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write an amount of bytes from 1Mi to 64Gi, such as 64Mi.'"
      reason: Forbidden
    - expression: variables.isSame || size(variables.badHttpPort) == 0
      message: 'annotation spillway.dev/http-port is malformed: "…". Write a port from 1024 to 65535.'
      messageExpression: "'annotation spillway.dev/http-port is malformed: \"' + [variables.badHttpPort[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write a port from 1024 to 65535.'"
      reason: Forbidden
    - expression: variables.isSame || size(variables.badLogLevel) == 0
      message: 'annotation spillway.dev/log-level is malformed: "…". Write trace, debug, info, warn, error or fatal.'
      messageExpression: "'annotation spillway.dev/log-level is malformed: \"' + [variables.badLogLevel[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write trace, debug, info, warn, error or fatal.'"
      reason: Forbidden
    - expression: variables.isSame || size(variables.badMemoryLimit) == 0
      message: 'annotation spillway.dev/memory-limit is malformed: "…". Write an amount of bytes from 1Mi to 64Gi, such as 64Mi.'
      messageExpression: "'annotation spillway.dev/memory-limit is malformed: \"' + [variables.badMemoryLimit[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write an amount of bytes from 1Mi to 64Gi, such as 64Mi.'"
      reason: Forbidden
    - expression: variables.isSame || size(variables.badCpuRequest) == 0
      message: 'annotation spillway.dev/cpu-request is malformed: "…". Write an amount of CPU such as 10m or 0.5.'
      messageExpression: "'annotation spillway.dev/cpu-request is malformed: \"' + [variables.badCpuRequest[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write an amount of CPU such as 10m or 0.5.'"
      reason: Forbidden
    - expression: variables.isSame || size(variables.badPostgresSecret) == 0
      message: 'annotation spillway.dev/postgres-secret is malformed: "…". Write the name of a Secret.'
      messageExpression: "'annotation spillway.dev/postgres-secret is malformed: \"' + [variables.badPostgresSecret[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write the name of a Secret.'"
      reason: Forbidden
    - expression: variables.isSame || variables.getsNone || size(variables.tooLong) == 0
      message: 'the pod has a … that is too long to check (allowed: at most 2000 containers, volumes, or ports, variables and mounts of a container). Shorten it, or label the pod spillway.dev/inject: "false".'
      messageExpression: "'the pod has a ' + [variables.tooLong[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + ' that is too long to check (allowed: at most 2000 containers, volumes, or ports, variables and mounts of a container). Shorten it, or label the pod spillway.dev/inject: \"false\".'"
      reason: Forbidden
    - expression: variables.isSame || variables.getsNone || size(variables.tooManyContainers) == 0
      message: 'the pod has … containers, too many for one sidecar. Keep 8 or fewer, or label the pod spillway.dev/inject: "false".'
      messageExpression: "'the pod has ' + [variables.tooManyContainers[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + ' containers, too many for one sidecar. Keep 8 or fewer, or label the pod spillway.dev/inject: \"false\".'"
      reason: Forbidden
    - expression: variables.isSame || variables.getsNone || size(variables.hostNetwork) == 0
      message: 'the pod uses the network of its node (…), where two sidecars would need the same ports. Remove it, or label the pod spillway.dev/inject: "false".'
      messageExpression: "'the pod uses the network of its node (' + [variables.hostNetwork[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '), where two sidecars would need the same ports. Remove it, or label the pod spillway.dev/inject: \"false\".'"
      reason: Forbidden
    - expression: variables.isSame || variables.getsNone || size(variables.windows) == 0
      message: 'the pod is for …, but the sidecar runs on Linux only. Run the pod on Linux, or label the pod spillway.dev/inject: "false".'
      messageExpression: "'the pod is for ' + [variables.windows[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + ', but the sidecar runs on Linux only. Run the pod on Linux, or label the pod spillway.dev/inject: \"false\".'"
      reason: Forbidden
    - expression: variables.isSame || variables.getsNone || size(variables.httpPortTaken) == 0
      message: "annotation spillway.dev/http-port is a port that a container of the pod already uses: …. Write another port."
      messageExpression: "'annotation spillway.dev/http-port is a port that a container of the pod already uses: ' + [variables.httpPortTaken[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '. Write another port.'"
      reason: Forbidden
    - expression: variables.isSame || variables.getsNone || size(variables.strangeVolumes) == 0
      message: "volume … has the name of one of the sidecar's volumes, but is a different one. Give it another name, or label the pod spillway.dev/inject: \"false\"."
      messageExpression: "'volume ' + [variables.strangeVolumes[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + ' has the name of one of the sidecar\\'s volumes, but is a different one. Give it another name, or label the pod spillway.dev/inject: \"false\".'"
      reason: Forbidden
    - expression: variables.isSame || variables.getsNone || size(variables.strangeSidecars) == 0
      message: 'container … has the name of the sidecar, but is a different container. Give it another name, or label the pod spillway.dev/inject: "false".'
      messageExpression: "'container ' + [variables.strangeSidecars[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + ' has the name of the sidecar, but is a different container. Give it another name, or label the pod spillway.dev/inject: \"false\".'"
      reason: Forbidden
    - expression: size(variables.misplaced) == 0
      message: … stands on the workload itself, where nothing reads it. Write it under spec.template.metadata.
      messageExpression: "'' + [variables.misplaced[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + ' stands on the workload itself, where nothing reads it. Write it under spec.template.metadata.'"
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: pod-templates.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  policyName: pod-templates.spillway.dev
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: cron-jobs.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:
          - batch
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
        resources:
          - cronjobs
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
  matchConditions:
    - name: no-controller
      expression: "!object.metadata.?ownerReferences.orValue([]).exists(o, o.?controller.orValue(false))"
  variables:
    - name: labels
      expression: object.spec.jobTemplate.spec.template.?metadata.?labels.orValue({})
    - name: annotations
      expression: object.spec.jobTemplate.spec.template.?metadata.?annotations.orValue({})
    - name: spec
      expression: object.spec.jobTemplate.spec.template.spec
    - name: isSame
      expression: request.operation == 'UPDATE' && object.spec.jobTemplate.spec.template == oldObject.spec.jobTemplate.spec.template
    - name: getsNone
      expression: "!(variables.labels[?'spillway.dev/inject'].orValue(namespaceObject.metadata.?labels[?'spillway.dev/inject'].orValue('false')) == 'true' && !('kubernetes.io/config.mirror' in variables.annotations))"
    - name: unknownLabels
      expression: "(size(variables.labels) > 500 ? [] : variables.labels.filter(k, k.startsWith('spillway.dev/') && !(k in ['spillway.dev/inject', 'spillway.dev/injected'])))"
    - name: unknownAnnotations
      expression: "(size(variables.annotations) > 500 ? [] : variables.annotations.filter(k, k.startsWith('spillway.dev/') && !(k in ['spillway.dev/shm-size', 'spillway.dev/http-port', 'spillway.dev/log-level', 'spillway.dev/memory-limit', 'spillway.dev/cpu-request', 'spillway.dev/postgres-secret'])))"
    - name: badInject
      expression: "variables.labels[?'spillway.dev/inject'].hasValue() && !(variables.labels[?'spillway.dev/inject'].orValue('').matches(r'^(true|false)$')) ? [variables.labels[?'spillway.dev/inject'].orValue('')] : []"
    - name: badInjected
      expression: "variables.labels[?'spillway.dev/injected'].hasValue() && !(variables.labels[?'spillway.dev/injected'].orValue('').matches(r'^(true)$')) ? [variables.labels[?'spillway.dev/injected'].orValue('')] : []"
    - name: badShmSize
      expression: "variables.annotations[?'spillway.dev/shm-size'].hasValue() && !(variables.annotations[?'spillway.dev/shm-size'].orValue('').matches(r'^[0-9]{1,15}(Ki|Mi|Gi)?$') && quantity(variables.annotations[?'spillway.dev/shm-size'].orValue('')).compareTo(quantity('1Mi')) >= 0 && quantity(variables.annotations[?'spillway.dev/shm-size'].orValue('')).compareTo(quantity('64Gi')) <= 0) ? [variables.annotations[?'spillway.dev/shm-size'].orValue('')] : []"
    - name: badHttpPort
      expression: "variables.annotations[?'spillway.dev/http-port'].hasValue() && !(variables.annotations[?'spillway.dev/http-port'].orValue('').matches(r'^[1-9][0-9]{3,4}$') && int(variables.annotations[?'spillway.dev/http-port'].orValue('')) >= 1024 && int(variables.annotations[?'spillway.dev/http-port'].orValue('')) <= 65535) ? [variables.annotations[?'spillway.dev/http-port'].orValue('')] : []"
    - name: badLogLevel
      expression: "variables.annotations[?'spillway.dev/log-level'].hasValue() && !(variables.annotations[?'spillway.dev/log-level'].orValue('').matches(r'^(trace|debug|info|warn|error|fatal)$')) ? [variables.annotations[?'spillway.dev/log-level'].orValue('')] : []"
    - name: badMemoryLimit
      expression: "variables.annotations[?'spillway.dev/memory-limit'].hasValue() && !(variables.annotations[?'spillway.dev/memory-limit'].orValue('').matches(r'^[0-9]{1,15}(Ki|Mi|Gi)?$') && quantity(variables.annotations[?'spillway.dev/memory-limit'].orValue('')).compareTo(quantity('1Mi')) >= 0 && quantity(variables.annotations[?'spillway.dev/memory-limit'].orValue('')).compareTo(quantity('64Gi')) <= 0) ? [variables.annotations[?'spillway.dev/memory-limit'].orValue('')] : []"
    - name: badCpuRequest
      expression: "variables.annotations[?'spillway.dev/cpu-request'].hasValue() && !(variables.annotations[?'spillway.dev/cpu-request'].orValue('').matches(r'^([0-9]{1,3}([.][0-9]{1,3})?|[0-9]{1,6}m)$')) ? [variables.annotations[?'spillway.dev/cpu-request'].orValue('')] : []"
    - name: badPostgresSecret
      expression: "variables.annotations[?'spillway.dev/postgres-secret'].hasValue() && !(variables.annotations[?'spillway.dev/postgres-secret'].orValue('').matches(r'^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$')) ? [variables.annotations[?'spillway.dev/postgres-secret'].orValue('')] : []"
    - name: tooLong
      expression: "size(variables.spec.containers) <= 2000 && size(variables.spec.?initContainers.orValue([])) <= 2000 && size(variables.spec.?volumes.orValue([])) <= 2000 && variables.spec.containers.all(c, size(c.?ports.orValue([])) <= 2000 && size(c.?env.orValue([])) <= 2000 && size(c.?volumeMounts.orValue([])) <= 2000) && variables.spec.?initContainers.orValue([]).all(c, size(c.?ports.orValue([])) <= 2000 && size(c.?env.orValue([])) <= 2000 && size(c.?volumeMounts.orValue([])) <= 2000) ? [] : ['list']"
    - name: tooManyContainers
      expression: "size(variables.spec.containers) > 8 ? [string(size(variables.spec.containers))] : []"
    - name: hostNetwork
      expression: "variables.spec.?hostNetwork.orValue(false) ? ['hostNetwork'] : []"
    - name: windows
      expression: "variables.spec.?os.?name.orValue('') == 'windows' || variables.spec.?nodeSelector[?'kubernetes.io/os'].orValue('') == 'windows' ? ['windows'] : []"
    - name: httpPortTaken
      expression: "variables.annotations[?'spillway.dev/http-port'].hasValue() && (!(size(variables.tooLong) > 0) && (variables.spec.containers.exists(c, c.?ports.orValue([]).exists(p, string(p.containerPort) == variables.annotations[?'spillway.dev/http-port'].orValue('') && p.?protocol.orValue('TCP') == 'TCP')) || variables.spec.?initContainers.orValue([]).exists(c, !(c.name == 'spillway-sidecar' && c.?restartPolicy.orValue('') == 'Always' && '--token-file=/var/run/secrets/spillway.dev/token' in c.?args.orValue([])) && c.?ports.orValue([]).exists(p, string(p.containerPort) == variables.annotations[?'spillway.dev/http-port'].orValue('') && p.?protocol.orValue('TCP') == 'TCP')))) ? [variables.annotations[?'spillway.dev/http-port'].orValue('')] : []"
    - name: strangeVolumes
      expression: "size(variables.tooLong) > 0 ? [] : variables.spec.?volumes.orValue([]).filter(v, (v.name == 'spillway-shm' && v.?emptyDir.?medium.orValue('') != 'Memory') || (v.name == 'spillway-run' && !v.?emptyDir.hasValue()) || (v.name == 'spillway-state' && !v.?emptyDir.hasValue()) || (v.name == 'spillway-token' && !v.?projected.hasValue()) || (v.name == 'spillway-postgres' && !v.?secret.hasValue())).map(v, v.name)"
    - name: strangeSidecars
      expression: "size(variables.tooLong) > 0 ? [] : (variables.spec.containers.filter(c, c.name == 'spillway-sidecar' && !(c.name == 'spillway-sidecar' && c.?restartPolicy.orValue('') == 'Always' && '--token-file=/var/run/secrets/spillway.dev/token' in c.?args.orValue([]))).map(c, c.name) + variables.spec.?initContainers.orValue([]).filter(c, c.name == 'spillway-sidecar' && !(c.name == 'spillway-sidecar' && c.?restartPolicy.orValue('') == 'Always' && '--token-file=/var/run/secrets/spillway.dev/token' in c.?args.orValue([]))).map(c, c.name))"
    - name: misplaced
      expression: "(size(object.metadata.?labels.orValue({})) > 500 ? [] : object.metadata.?labels.orValue({}).filter(k, k.startsWith('spillway.dev/') && !(k in variables.labels || (request.operation == 'CREATE' ? false : k in oldObject.metadata.?labels.orValue({}))))) + (size(object.metadata.?annotations.orValue({})) > 500 ? [] : object.metadata.?annotations.orValue({}).filter(k, k.startsWith('spillway.dev/') && !(k in variables.annotations || (request.operation == 'CREATE' ? false : k in oldObject.metadata.?annotations.orValue({})))))"
  validations:
    - expression: variables.isSame || size(variables.unknownLabels) == 0
      message: "label … is not known (allowed: spillway.dev/inject, spillway.dev/injected). Remove it, or write one of the known labels."
      messageExpression: "'label ' + [variables.unknownLabels[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + ' is not known (allowed: spillway.dev/inject, spillway.dev/injected). Remove it, or write one of the known labels.'"
      reason: Forbidden
    - expression: variables.isSame || size(variables.unknownAnnotations) == 0
      message: "annotation … is not known (allowed: spillway.dev/shm-size, spillway.dev/http-port, spillway.dev/log-level, spillway.dev/memory-limit, spillway.dev/cpu-request, spillway.dev/postgres-secret). Remove it, or write one of the known annotations."
      messageExpression: "'annotation ' + [variables.unknownAnnotations[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + ' is not known (allowed: spillway.dev/shm-size, spillway.dev/http-port, spillway.dev/log-level, spillway.dev/memory-limit, spillway.dev/cpu-request, spillway.dev/postgres-secret). Remove it, or write one of the known annotations.'"
      reason: Forbidden
    - expression: variables.isSame || size(variables.badInject) == 0
      message: 'label spillway.dev/inject is malformed: "…". Write true or false.'
      messageExpression: "'label spillway.dev/inject is malformed: \"' + [variables.badInject[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write true or false.'"
      reason: Forbidden
    - expression: variables.isSame || size(variables.badInjected) == 0
      message: 'label spillway.dev/injected is malformed: "…". Write true.'
      messageExpression: "'label spillway.dev/injected is malformed: \"' + [variables.badInjected[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write true.'"
      reason: Forbidden
    - expression: variables.isSame || size(variables.badShmSize) == 0
      message: 'annotation spillway.dev/shm-size is malformed: "…". Write an amount of bytes from 1Mi to 64Gi, such as 64Mi.'
      messageExpression: "'annotation spillway.dev/shm-size is malformed: \"' + [variables.badShmSize[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write an amount of bytes from 1Mi to 64Gi, such as 64Mi.'"
      reason: Forbidden
    - expression: variables.isSame || size(variables.badHttpPort) == 0
      message: 'annotation spillway.dev/http-port is malformed: "…". Write a port from 1024 to 65535.'
      messageExpression: "'annotation spillway.dev/http-port is malformed: \"' + [variables.badHttpPort[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write a port from 1024 to 65535.'"
      reason: Forbidden
    - expression: variables.isSame || size(variables.badLogLevel) == 0
      message: 'annotation spillway.dev/log-level is malformed: "…". Write trace, debug, info, warn, error or fatal.'
      messageExpression: "'annotation spillway.dev/log-level is malformed: \"' + [variables.badLogLevel[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write trace, debug, info, warn, error or fatal.'"
      reason: Forbidden
    - expression: variables.isSame || size(variables.badMemoryLimit) == 0
      message: 'annotation spillway.dev/memory-limit is malformed: "…". Write an amount of bytes from 1Mi to 64Gi, such as 64Mi.'
      messageExpression: "'annotation spillway.dev/memory-limit is malformed: \"' + [variables.badMemoryLimit[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write an amount of bytes from 1Mi to 64Gi, such as 64Mi.'"
      reason: Forbidden
    - expression: variables.isSame || size(variables.badCpuRequest) == 0
      message: 'annotation spillway.dev/cpu-request is malformed: "…". Write an amount of CPU such as 10m or 0.5.'
      messageExpression: "'annotation spillway.dev/cpu-request is malformed: \"' + [variables.badCpuRequest[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write an amount of CPU such as 10m or 0.5.'"
      reason: Forbidden
    - expression: variables.isSame || size(variables.badPostgresSecret) == 0
      message: 'annotation spillway.dev/postgres-secret is malformed: "…". Write the name of a Secret.'
      messageExpression: "'annotation spillway.dev/postgres-secret is malformed: \"' + [variables.badPostgresSecret[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write the name of a Secret.'"
      reason: Forbidden
    - expression: variables.isSame || variables.getsNone || size(variables.tooLong) == 0
      message: 'the pod has a … that is too long to check (allowed: at most 2000 containers, volumes, or ports, variables and mounts of a container). Shorten it, or label the pod spillway.dev/inject: "false".'
      messageExpression: "'the pod has a ' + [variables.tooLong[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + ' that is too long to check (allowed: at most 2000 containers, volumes, or ports, variables and mounts of a container). Shorten it, or label the pod spillway.dev/inject: \"false\".'"
      reason: Forbidden
    - expression: variables.isSame || variables.getsNone || size(variables.tooManyContainers) == 0
      message: 'the pod has … containers, too many for one sidecar. Keep 8 or fewer, or label the pod spillway.dev/inject: "false".'
      messageExpression: "'the pod has ' + [variables.tooManyContainers[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + ' containers, too many for one sidecar. Keep 8 or fewer, or label the pod spillway.dev/inject: \"false\".'"
      reason: Forbidden
    - expression: variables.isSame || variables.getsNone || size(variables.hostNetwork) == 0
      message: 'the pod uses the network of its node (…), where two sidecars would need the same ports. Remove it, or label the pod spillway.dev/inject: "false".'
      messageExpression: "'the pod uses the network of its node (' + [variables.hostNetwork[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '), where two sidecars would need the same ports. Remove it, or label the pod spillway.dev/inject: \"false\".'"
      reason: Forbidden
    - expression: variables.isSame || variables.getsNone || size(variables.windows) == 0
      message: 'the pod is for …, but the sidecar runs on Linux only. Run the pod on Linux, or label the pod spillway.dev/inject: "false".'
      messageExpression: "'the pod is for ' + [variables.windows[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + ', but the sidecar runs on Linux only. Run the pod on Linux, or label the pod spillway.dev/inject: \"false\".'"
      reason: Forbidden
    - expression: variables.isSame || variables.getsNone || size(variables.httpPortTaken) == 0
      message: "annotation spillway.dev/http-port is a port that a container of the pod already uses: …. Write another port."
      messageExpression: "'annotation spillway.dev/http-port is a port that a container of the pod already uses: ' + [variables.httpPortTaken[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '. Write another port.'"
      reason: Forbidden
    - expression: variables.isSame || variables.getsNone || size(variables.strangeVolumes) == 0
      message: "volume … has the name of one of the sidecar's volumes, but is a different one. Give it another name, or label the pod spillway.dev/inject: \"false\"."
      messageExpression: "'volume ' + [variables.strangeVolumes[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + ' has the name of one of the sidecar\\'s volumes, but is a different one. Give it another name, or label the pod spillway.dev/inject: \"false\".'"
      reason: Forbidden
    - expression: variables.isSame || variables.getsNone || size(variables.strangeSidecars) == 0
      message: 'container … has the name of the sidecar, but is a different container. Give it another name, or label the pod spillway.dev/inject: "false".'
      messageExpression: "'container ' + [variables.strangeSidecars[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + ' has the name of the sidecar, but is a different container. Give it another name, or label the pod spillway.dev/inject: \"false\".'"
      reason: Forbidden
    - expression: size(variables.misplaced) == 0
      message: … stands on the workload itself, where nothing reads it. Write it under spec.jobTemplate.spec.template.metadata.
      messageExpression: "'' + [variables.misplaced[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + ' stands on the workload itself, where nothing reads it. Write it under spec.jobTemplate.spec.template.metadata.'"
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: cron-jobs.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  policyName: cron-jobs.spillway.dev
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: controlled-pods.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:
          - ""
        apiVersions:
          - v1
        operations:
          - CREATE
        resources:
          - pods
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
  matchConditions:
    - name: has-controller
      expression: object.metadata.?ownerReferences.orValue([]).exists(o, o.?controller.orValue(false))
  variables:
    - name: labels
      expression: object.?metadata.?labels.orValue({})
    - name: annotations
      expression: object.?metadata.?annotations.orValue({})
    - name: spec
      expression: object.spec
    - name: unknownLabels
      expression: "(size(variables.labels) > 500 ? [] : variables.labels.filter(k, k.startsWith('spillway.dev/') && !(k in ['spillway.dev/inject', 'spillway.dev/injected', 'spillway.dev/relief', 'spillway.dev/relay', 'spillway.dev/interim'])))"
    - name: unknownAnnotations
      expression: "(size(variables.annotations) > 500 ? [] : variables.annotations.filter(k, k.startsWith('spillway.dev/') && !(k in ['spillway.dev/shm-size', 'spillway.dev/http-port', 'spillway.dev/log-level', 'spillway.dev/memory-limit', 'spillway.dev/cpu-request', 'spillway.dev/postgres-secret'])))"
    - name: badInject
      expression: "variables.labels[?'spillway.dev/inject'].hasValue() && !(variables.labels[?'spillway.dev/inject'].orValue('').matches(r'^(true|false)$')) ? [variables.labels[?'spillway.dev/inject'].orValue('')] : []"
    - name: badInjected
      expression: "variables.labels[?'spillway.dev/injected'].hasValue() && !(variables.labels[?'spillway.dev/injected'].orValue('').matches(r'^(true)$')) ? [variables.labels[?'spillway.dev/injected'].orValue('')] : []"
    - name: badShmSize
      expression: "variables.annotations[?'spillway.dev/shm-size'].hasValue() && !(variables.annotations[?'spillway.dev/shm-size'].orValue('').matches(r'^[0-9]{1,15}(Ki|Mi|Gi)?$') && quantity(variables.annotations[?'spillway.dev/shm-size'].orValue('')).compareTo(quantity('1Mi')) >= 0 && quantity(variables.annotations[?'spillway.dev/shm-size'].orValue('')).compareTo(quantity('64Gi')) <= 0) ? [variables.annotations[?'spillway.dev/shm-size'].orValue('')] : []"
    - name: badHttpPort
      expression: "variables.annotations[?'spillway.dev/http-port'].hasValue() && !(variables.annotations[?'spillway.dev/http-port'].orValue('').matches(r'^[1-9][0-9]{3,4}$') && int(variables.annotations[?'spillway.dev/http-port'].orValue('')) >= 1024 && int(variables.annotations[?'spillway.dev/http-port'].orValue('')) <= 65535) ? [variables.annotations[?'spillway.dev/http-port'].orValue('')] : []"
    - name: badLogLevel
      expression: "variables.annotations[?'spillway.dev/log-level'].hasValue() && !(variables.annotations[?'spillway.dev/log-level'].orValue('').matches(r'^(trace|debug|info|warn|error|fatal)$')) ? [variables.annotations[?'spillway.dev/log-level'].orValue('')] : []"
    - name: badMemoryLimit
      expression: "variables.annotations[?'spillway.dev/memory-limit'].hasValue() && !(variables.annotations[?'spillway.dev/memory-limit'].orValue('').matches(r'^[0-9]{1,15}(Ki|Mi|Gi)?$') && quantity(variables.annotations[?'spillway.dev/memory-limit'].orValue('')).compareTo(quantity('1Mi')) >= 0 && quantity(variables.annotations[?'spillway.dev/memory-limit'].orValue('')).compareTo(quantity('64Gi')) <= 0) ? [variables.annotations[?'spillway.dev/memory-limit'].orValue('')] : []"
    - name: badCpuRequest
      expression: "variables.annotations[?'spillway.dev/cpu-request'].hasValue() && !(variables.annotations[?'spillway.dev/cpu-request'].orValue('').matches(r'^([0-9]{1,3}([.][0-9]{1,3})?|[0-9]{1,6}m)$')) ? [variables.annotations[?'spillway.dev/cpu-request'].orValue('')] : []"
    - name: badPostgresSecret
      expression: "variables.annotations[?'spillway.dev/postgres-secret'].hasValue() && !(variables.annotations[?'spillway.dev/postgres-secret'].orValue('').matches(r'^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$')) ? [variables.annotations[?'spillway.dev/postgres-secret'].orValue('')] : []"
  validations:
    - expression: size(variables.unknownLabels) == 0
      message: "label … is not known (allowed: spillway.dev/inject, spillway.dev/injected, spillway.dev/relief, spillway.dev/relay, spillway.dev/interim). Remove it, or write one of the known labels."
      messageExpression: "'label ' + [variables.unknownLabels[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + ' is not known (allowed: spillway.dev/inject, spillway.dev/injected, spillway.dev/relief, spillway.dev/relay, spillway.dev/interim). Remove it, or write one of the known labels.'"
      reason: Forbidden
    - expression: size(variables.unknownAnnotations) == 0
      message: "annotation … is not known (allowed: spillway.dev/shm-size, spillway.dev/http-port, spillway.dev/log-level, spillway.dev/memory-limit, spillway.dev/cpu-request, spillway.dev/postgres-secret). Remove it, or write one of the known annotations."
      messageExpression: "'annotation ' + [variables.unknownAnnotations[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + ' is not known (allowed: spillway.dev/shm-size, spillway.dev/http-port, spillway.dev/log-level, spillway.dev/memory-limit, spillway.dev/cpu-request, spillway.dev/postgres-secret). Remove it, or write one of the known annotations.'"
      reason: Forbidden
    - expression: size(variables.badInject) == 0
      message: 'label spillway.dev/inject is malformed: "…". Write true or false.'
      messageExpression: "'label spillway.dev/inject is malformed: \"' + [variables.badInject[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write true or false.'"
      reason: Forbidden
    - expression: size(variables.badInjected) == 0
      message: 'label spillway.dev/injected is malformed: "…". Write true.'
      messageExpression: "'label spillway.dev/injected is malformed: \"' + [variables.badInjected[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write true.'"
      reason: Forbidden
    - expression: size(variables.badShmSize) == 0
      message: 'annotation spillway.dev/shm-size is malformed: "…". Write an amount of bytes from 1Mi to 64Gi, such as 64Mi.'
      messageExpression: "'annotation spillway.dev/shm-size is malformed: \"' + [variables.badShmSize[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write an amount of bytes from 1Mi to 64Gi, such as 64Mi.'"
      reason: Forbidden
    - expression: size(variables.badHttpPort) == 0
      message: 'annotation spillway.dev/http-port is malformed: "…". Write a port from 1024 to 65535.'
      messageExpression: "'annotation spillway.dev/http-port is malformed: \"' + [variables.badHttpPort[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write a port from 1024 to 65535.'"
      reason: Forbidden
    - expression: size(variables.badLogLevel) == 0
      message: 'annotation spillway.dev/log-level is malformed: "…". Write trace, debug, info, warn, error or fatal.'
      messageExpression: "'annotation spillway.dev/log-level is malformed: \"' + [variables.badLogLevel[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write trace, debug, info, warn, error or fatal.'"
      reason: Forbidden
    - expression: size(variables.badMemoryLimit) == 0
      message: 'annotation spillway.dev/memory-limit is malformed: "…". Write an amount of bytes from 1Mi to 64Gi, such as 64Mi.'
      messageExpression: "'annotation spillway.dev/memory-limit is malformed: \"' + [variables.badMemoryLimit[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write an amount of bytes from 1Mi to 64Gi, such as 64Mi.'"
      reason: Forbidden
    - expression: size(variables.badCpuRequest) == 0
      message: 'annotation spillway.dev/cpu-request is malformed: "…". Write an amount of CPU such as 10m or 0.5.'
      messageExpression: "'annotation spillway.dev/cpu-request is malformed: \"' + [variables.badCpuRequest[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write an amount of CPU such as 10m or 0.5.'"
      reason: Forbidden
    - expression: size(variables.badPostgresSecret) == 0
      message: 'annotation spillway.dev/postgres-secret is malformed: "…". Write the name of a Secret.'
      messageExpression: "'annotation spillway.dev/postgres-secret is malformed: \"' + [variables.badPostgresSecret[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write the name of a Secret.'"
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: controlled-pods.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  policyName: controlled-pods.spillway.dev
  validationActions:
    - Warn
    - Audit
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: resources.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:
          - spillway.dev
        apiVersions:
          - v1alpha1
        operations:
          - CREATE
          - UPDATE
        resources:
          - demands
      - apiGroups:
          - spillway.dev
        apiVersions:
          - v1alpha1
        operations:
          - CREATE
          - UPDATE
        resources:
          - capabilities
      - apiGroups:
          - spillway.dev
        apiVersions:
          - v1alpha1
        operations:
          - CREATE
          - UPDATE
        resources:
          - sessiontiers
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
  variables:
    - name: labels
      expression: object.?metadata.?labels.orValue({})
    - name: annotations
      expression: object.?metadata.?annotations.orValue({})
    - name: isSame
      expression: request.operation == 'UPDATE' && object.metadata.?annotations == oldObject.metadata.?annotations && object.metadata.?labels == oldObject.metadata.?labels
    - name: unknownAnnotations
      expression: "(size(variables.annotations) > 500 ? [] : variables.annotations.filter(k, k.startsWith('spillway.dev/') && !(k in ['spillway.dev/reconcile'])))"
    - name: unknownLabels
      expression: "(size(variables.labels) > 500 ? [] : variables.labels.filter(k, k.startsWith('spillway.dev/') && !(k in ['spillway.dev/inject', 'spillway.dev/injected', 'spillway.dev/relief', 'spillway.dev/relay', 'spillway.dev/interim', 'spillway.dev/contract'])))"
    - name: badReconcile
      expression: "variables.annotations[?'spillway.dev/reconcile'].hasValue() && !(variables.annotations[?'spillway.dev/reconcile'].orValue('').matches(r'^(paused)$')) ? [variables.annotations[?'spillway.dev/reconcile'].orValue('')] : []"
  validations:
    - expression: variables.isSame || size(variables.unknownAnnotations) == 0
      message: "annotation … is not known (allowed: spillway.dev/reconcile). Remove it, or write one of the known annotations."
      messageExpression: "'annotation ' + [variables.unknownAnnotations[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + ' is not known (allowed: spillway.dev/reconcile). Remove it, or write one of the known annotations.'"
      reason: Forbidden
    - expression: variables.isSame || size(variables.unknownLabels) == 0
      message: "label … is not known (allowed: spillway.dev/inject, spillway.dev/injected, spillway.dev/relief, spillway.dev/relay, spillway.dev/interim, spillway.dev/contract). Remove it, or write one of the known labels."
      messageExpression: "'label ' + [variables.unknownLabels[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + ' is not known (allowed: spillway.dev/inject, spillway.dev/injected, spillway.dev/relief, spillway.dev/relay, spillway.dev/interim, spillway.dev/contract). Remove it, or write one of the known labels.'"
      reason: Forbidden
    - expression: variables.isSame || size(variables.badReconcile) == 0
      message: 'annotation spillway.dev/reconcile is malformed: "…". Write paused.'
      messageExpression: "'annotation spillway.dev/reconcile is malformed: \"' + [variables.badReconcile[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write paused.'"
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: resources.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  policyName: resources.spillway.dev
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: namespaces.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:
          - ""
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
        resources:
          - namespaces
  variables:
    - name: labels
      expression: object.?metadata.?labels.orValue({})
    - name: annotations
      expression: object.?metadata.?annotations.orValue({})
    - name: unknownLabels
      expression: "(size(variables.labels) > 500 ? [] : variables.labels.filter(k, k.startsWith('spillway.dev/') && !(k in ['spillway.dev/inject'])))"
    - name: unknownAnnotations
      expression: "(size(variables.annotations) > 500 ? [] : variables.annotations.filter(k, k.startsWith('spillway.dev/') && !(k in [])))"
    - name: badInject
      expression: "variables.labels[?'spillway.dev/inject'].hasValue() && !(variables.labels[?'spillway.dev/inject'].orValue('').matches(r'^(true|false)$')) ? [variables.labels[?'spillway.dev/inject'].orValue('')] : []"
  validations:
    - expression: size(variables.unknownLabels) == 0
      message: "label … is not known (allowed: spillway.dev/inject). Remove it, or write one of the known labels."
      messageExpression: "'label ' + [variables.unknownLabels[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + ' is not known (allowed: spillway.dev/inject). Remove it, or write one of the known labels.'"
      reason: Forbidden
    - expression: size(variables.unknownAnnotations) == 0
      message: annotation … is not known. Remove it.
      messageExpression: "'annotation ' + [variables.unknownAnnotations[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + ' is not known. Remove it.'"
      reason: Forbidden
    - expression: size(variables.badInject) == 0
      message: 'label spillway.dev/inject is malformed: "…". Write true or false.'
      messageExpression: "'label spillway.dev/inject is malformed: \"' + [variables.badInject[0].replace('\\n', ' ')].map(t, t.size() <= 60 ? t : t.substring(0, 60) + '…')[0] + '\". Write true or false.'"
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: namespaces.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  policyName: namespaces.spillway.dev
  validationActions:
    - Warn
    - Audit
