{{- /* Made by `npm run chart`. Do not edit. */ -}}
{{- if eq (include "spillway.injectionMode" .) "policy" }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: inject.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  failurePolicy: Fail
  reinvocationPolicy: IfNeeded
  paramKind:
    apiVersion: v1
    kind: ConfigMap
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
    - name: no-mirror
      expression: "!('kubernetes.io/config.mirror' in object.metadata.?annotations.orValue({}))"
    - name: lacks-parts
      expression: size(object.spec.containers) <= 2000 && size(object.spec.?initContainers.orValue([])) <= 2000 && size(object.spec.?volumes.orValue([])) <= 2000 && object.spec.containers.all(c, size(c.?ports.orValue([])) <= 2000 && size(c.?env.orValue([])) <= 2000 && size(c.?volumeMounts.orValue([])) <= 2000) && object.spec.?initContainers.orValue([]).all(c, size(c.?ports.orValue([])) <= 2000 && size(c.?env.orValue([])) <= 2000 && size(c.?volumeMounts.orValue([])) <= 2000) && !('spillway.dev/injected' in object.metadata.?labels.orValue({}) && 'kubectl.kubernetes.io/default-container' in object.metadata.?annotations.orValue({}) && (size(object.metadata.?annotations[?'cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes'].orValue('')) > 2048 || size(['spillway-shm', 'spillway-state', 'spillway-run'].filter(n, !(n in object.metadata.?annotations[?'cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes'].orValue('').split(',')))) == 0) && 65532 in object.spec.?securityContext.?supplementalGroups.orValue([]) && object.spec.?volumes.orValue([]).exists(m, m.name == 'spillway-shm') && object.spec.?volumes.orValue([]).exists(m, m.name == 'spillway-state') && object.spec.?volumes.orValue([]).exists(m, m.name == 'spillway-run') && object.spec.?volumes.orValue([]).exists(m, m.name == 'spillway-token') && (!('spillway.dev/postgres-secret' in object.metadata.?annotations.orValue({})) || object.spec.?volumes.orValue([]).exists(m, m.name == 'spillway-postgres')) && object.spec.?initContainers.orValue([]).exists(m, m.name == 'spillway-sidecar') && object.spec.containers.all(c, c.?volumeMounts.orValue([]).exists(m, m.mountPath.matches('^/dev/shm/*$')) && c.?volumeMounts.orValue([]).exists(m, m.mountPath.matches('^/run/spillway/*$')) && c.?env.orValue([]).exists(m, m.name == 'SPILLWAY_SOCKET') && c.?env.orValue([]).exists(m, m.name == 'SPILLWAY_REDIS_SOCKET') && c.?env.orValue([]).exists(m, m.name == 'SPILLWAY_REDIS_URL')))
  variables:
    - name: labels
      expression: object.?metadata.?labels.orValue({})
    - name: annotations
      expression: object.?metadata.?annotations.orValue({})
    - name: spec
      expression: object.spec
    - name: tooLong
      expression: "size(variables.spec.containers) <= 2000 && size(variables.spec.?initContainers.orValue([])) <= 2000 && size(variables.spec.?volumes.orValue([])) <= 2000 && variables.spec.containers.all(c, size(c.?ports.orValue([])) <= 2000 && size(c.?env.orValue([])) <= 2000 && size(c.?volumeMounts.orValue([])) <= 2000) && variables.spec.?initContainers.orValue([]).all(c, size(c.?ports.orValue([])) <= 2000 && size(c.?env.orValue([])) <= 2000 && size(c.?volumeMounts.orValue([])) <= 2000) ? [] : ['list']"
    - name: badSettings
      expression: |-
        (params.?data[?'image'].orValue('').matches(r'^[^ ]+$') ? [] : ['image'])
        + (params.?data[?'imagePullPolicy'].orValue('').matches(r'^(Always|IfNotPresent|Never)$') ? [] : ['imagePullPolicy'])
        + (params.?data[?'shmSize'].orValue('').matches(r'^[0-9]{1,15}(Ki|Mi|Gi)?$') && quantity(params.?data[?'shmSize'].orValue('')).compareTo(quantity('1Mi')) >= 0 && quantity(params.?data[?'shmSize'].orValue('')).compareTo(quantity('64Gi')) <= 0 ? [] : ['shmSize'])
        + (params.?data[?'memoryRequest'].orValue('').matches(r'^[0-9]{1,15}(Ki|Mi|Gi)?$') && quantity(params.?data[?'memoryRequest'].orValue('')).compareTo(quantity('1Mi')) >= 0 && quantity(params.?data[?'memoryRequest'].orValue('')).compareTo(quantity('64Gi')) <= 0 ? [] : ['memoryRequest'])
        + (params.?data[?'memoryLimit'].orValue('').matches(r'^[0-9]{1,15}(Ki|Mi|Gi)?$') && quantity(params.?data[?'memoryLimit'].orValue('')).compareTo(quantity('1Mi')) >= 0 && quantity(params.?data[?'memoryLimit'].orValue('')).compareTo(quantity('64Gi')) <= 0 ? [] : ['memoryLimit'])
        + (params.?data[?'cpuRequest'].orValue('').matches(r'^([0-9]{1,3}([.][0-9]{1,3})?|[0-9]{1,6}m)$') ? [] : ['cpuRequest'])
        + (params.?data[?'logLevel'].orValue('').matches(r'^(trace|debug|info|warn|error|fatal)$') ? [] : ['logLevel'])
        + (params.?data[?'control'].orValue('').matches(r'^[^ ]+:[0-9]{1,5}$') ? [] : ['control'])
        + (params.?data[?'peerPort'].orValue('').matches(r'^[1-9][0-9]{3,4}$') && int(params.?data[?'peerPort'].orValue('')) >= 1024 && int(params.?data[?'peerPort'].orValue('')) <= 65535 ? [] : ['peerPort'])
        + (params.?data[?'adminPort'].orValue('').matches(r'^[1-9][0-9]{3,4}$') && int(params.?data[?'adminPort'].orValue('')) >= 1024 && int(params.?data[?'adminPort'].orValue('')) <= 65535 ? [] : ['adminPort'])
        + (params.?data[?'opsPort'].orValue('').matches(r'^[1-9][0-9]{3,4}$') && int(params.?data[?'opsPort'].orValue('')) >= 1024 && int(params.?data[?'opsPort'].orValue('')) <= 65535 ? [] : ['opsPort'])
        + (params.?data[?'multicast'].orValue('').matches(r'^(true|false)$') ? [] : ['multicast'])
        + (params.?data[?'discoveryAgentPort'].orValue('').matches(r'^[0-9]{0,5}$') ? [] : ['discoveryAgentPort'])
    - name: each
      expression: "[0, 1, 2, 3, 4, 5, 6, 7].filter(i, i < size(object.spec.containers))"
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: |-
          (size((variables.labels[?'spillway.dev/inject'].hasValue() && !(variables.labels[?'spillway.dev/inject'].orValue('').matches(r'^(true|false)$')) ? [variables.labels[?'spillway.dev/inject'].orValue('')] : [])) > 0 || size((variables.labels[?'spillway.dev/injected'].hasValue() && !(variables.labels[?'spillway.dev/injected'].orValue('').matches(r'^(true)$')) ? [variables.labels[?'spillway.dev/injected'].orValue('')] : [])) > 0 || size((variables.annotations[?'spillway.dev/shm-size'].hasValue() && !(variables.annotations[?'spillway.dev/shm-size'].orValue('').matches(r'^[0-9]{1,15}(Ki|Mi|Gi)?$') && quantity(variables.annotations[?'spillway.dev/shm-size'].orValue('')).compareTo(quantity('1Mi')) >= 0 && quantity(variables.annotations[?'spillway.dev/shm-size'].orValue('')).compareTo(quantity('64Gi')) <= 0) ? [variables.annotations[?'spillway.dev/shm-size'].orValue('')] : [])) > 0 || size((variables.annotations[?'spillway.dev/http-port'].hasValue() && !(variables.annotations[?'spillway.dev/http-port'].orValue('').matches(r'^[1-9][0-9]{3,4}$') && int(variables.annotations[?'spillway.dev/http-port'].orValue('')) >= 1024 && int(variables.annotations[?'spillway.dev/http-port'].orValue('')) <= 65535) ? [variables.annotations[?'spillway.dev/http-port'].orValue('')] : [])) > 0 || size((variables.annotations[?'spillway.dev/log-level'].hasValue() && !(variables.annotations[?'spillway.dev/log-level'].orValue('').matches(r'^(trace|debug|info|warn|error|fatal)$')) ? [variables.annotations[?'spillway.dev/log-level'].orValue('')] : [])) > 0 || size((variables.annotations[?'spillway.dev/memory-limit'].hasValue() && !(variables.annotations[?'spillway.dev/memory-limit'].orValue('').matches(r'^[0-9]{1,15}(Ki|Mi|Gi)?$') && quantity(variables.annotations[?'spillway.dev/memory-limit'].orValue('')).compareTo(quantity('1Mi')) >= 0 && quantity(variables.annotations[?'spillway.dev/memory-limit'].orValue('')).compareTo(quantity('64Gi')) <= 0) ? [variables.annotations[?'spillway.dev/memory-limit'].orValue('')] : [])) > 0 || size((variables.annotations[?'spillway.dev/cpu-request'].hasValue() && !(variables.annotations[?'spillway.dev/cpu-request'].orValue('').matches(r'^([0-9]{1,3}([.][0-9]{1,3})?|[0-9]{1,6}m)$')) ? [variables.annotations[?'spillway.dev/cpu-request'].orValue('')] : [])) > 0 || size((variables.annotations[?'spillway.dev/state-volume'].hasValue() && !(variables.annotations[?'spillway.dev/state-volume'].orValue('').matches(r'^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$')) ? [variables.annotations[?'spillway.dev/state-volume'].orValue('')] : [])) > 0 || size((variables.annotations[?'spillway.dev/postgres-secret'].hasValue() && !(variables.annotations[?'spillway.dev/postgres-secret'].orValue('').matches(r'^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$')) ? [variables.annotations[?'spillway.dev/postgres-secret'].orValue('')] : [])) > 0 || size(variables.tooLong) > 0 || size((size(variables.spec.containers) > 8 ? [string(size(variables.spec.containers))] : [])) > 0 || size((variables.spec.?hostNetwork.orValue(false) ? ['hostNetwork'] : [])) > 0 || size((variables.spec.?os.?name.orValue('') == 'windows' || variables.spec.?nodeSelector[?'kubernetes.io/os'].orValue('') == 'windows' ? ['windows'] : [])) > 0 || size((variables.annotations[?'spillway.dev/http-port'].hasValue() && (!(size(variables.tooLong) > 0) && (variables.spec.containers.exists(c, c.?ports.orValue([]).exists(p, string(p.containerPort) == variables.annotations[?'spillway.dev/http-port'].orValue('') && p.?protocol.orValue('TCP') == 'TCP')) || variables.spec.?initContainers.orValue([]).exists(c, !(c.name == 'spillway-sidecar' && c.?restartPolicy.orValue('') == 'Always' && '--token-file=/var/run/secrets/spillway.dev/token' in c.?args.orValue([])) && c.?ports.orValue([]).exists(p, string(p.containerPort) == variables.annotations[?'spillway.dev/http-port'].orValue('') && p.?protocol.orValue('TCP') == 'TCP')))) ? [variables.annotations[?'spillway.dev/http-port'].orValue('')] : [])) > 0 || size((size(variables.tooLong) > 0 ? [] : variables.spec.?volumes.orValue([]).filter(v, (v.name == 'spillway-shm' && v.?emptyDir.?medium.orValue('') != 'Memory') || (v.name == 'spillway-run' && !v.?emptyDir.hasValue()) || (v.name == 'spillway-state' && !v.?emptyDir.hasValue()) || (v.name == 'spillway-token' && !v.?projected.hasValue()) || (v.name == 'spillway-postgres' && !v.?secret.hasValue())).map(v, v.name))) > 0 || size((size(variables.tooLong) > 0 ? [] : (variables.spec.containers.filter(c, c.name == 'spillway-sidecar' && !(c.name == 'spillway-sidecar' && c.?restartPolicy.orValue('') == 'Always' && '--token-file=/var/run/secrets/spillway.dev/token' in c.?args.orValue([]))).map(c, c.name) + variables.spec.?initContainers.orValue([]).filter(c, c.name == 'spillway-sidecar' && !(c.name == 'spillway-sidecar' && c.?restartPolicy.orValue('') == 'Always' && '--token-file=/var/run/secrets/spillway.dev/token' in c.?args.orValue([]))).map(c, c.name)))) > 0 || size(variables.badSettings) > 0 || size((params.?data[?'trustBundle'].orValue('') == '' ? ['trustBundle'] : [])) > 0 || size((size(variables.badSettings) == 0 && quantity(variables.annotations[?'spillway.dev/memory-limit'].orValue([quantity(params.data.memoryLimit).asInteger() + quantity(variables.annotations[?'spillway.dev/shm-size'].orValue(params.data.shmSize)).asInteger()].map(n, n % 1048576 == 0 ? string(n / 1048576) + 'Mi' : string(n))[0])).compareTo(quantity([quantity(params.data.memoryRequest).asInteger() + quantity(variables.annotations[?'spillway.dev/shm-size'].orValue(params.data.shmSize)).asInteger()].map(n, n % 1048576 == 0 ? string(n / 1048576) + 'Mi' : string(n))[0])) < 0 ? [variables.annotations[?'spillway.dev/memory-limit'].orValue([quantity(params.data.memoryLimit).asInteger() + quantity(variables.annotations[?'spillway.dev/shm-size'].orValue(params.data.shmSize)).asInteger()].map(n, n % 1048576 == 0 ? string(n / 1048576) + 'Mi' : string(n))[0])] : [])) > 0 || size(([params.?data[?'peerPort'].orValue(''), params.?data[?'adminPort'].orValue(''), params.?data[?'opsPort'].orValue('')].filter(p, p != '' && variables.annotations[?'spillway.dev/http-port'].orValue('') == p))) > 0 || size(([params.?data[?'peerPort'].orValue(''), params.?data[?'adminPort'].orValue(''), params.?data[?'opsPort'].orValue('')].filter(o, (!(size(variables.tooLong) > 0) && (variables.spec.containers.exists(c, c.?ports.orValue([]).exists(p, string(p.containerPort) == o && p.?protocol.orValue('TCP') == 'TCP')) || variables.spec.?initContainers.orValue([]).exists(c, !(c.name == 'spillway-sidecar' && c.?restartPolicy.orValue('') == 'Always' && '--token-file=/var/run/secrets/spillway.dev/token' in c.?args.orValue([])) && c.?ports.orValue([]).exists(p, string(p.containerPort) == o && p.?protocol.orValue('TCP') == 'TCP'))))))) > 0) ? [] :
          variables.each.filter(i, !(object.spec.containers[i].?volumeMounts.hasValue())).map(i, JSONPatch{op: 'add', path: '/spec/containers/' + string(i) + '/volumeMounts', value: []})
          + variables.each.filter(i, !(object.spec.containers[i].?volumeMounts.orValue([]).exists(m, m.mountPath.matches('^/dev/shm/*$')))).map(i, JSONPatch{op: 'add', path: '/spec/containers/' + string(i) + '/volumeMounts/-', value: Object.spec.containers.volumeMounts{name: 'spillway-shm', mountPath: '/dev/shm'}})
          + variables.each.filter(i, !(object.spec.containers[i].?volumeMounts.orValue([]).exists(m, m.mountPath.matches('^/run/spillway/*$')))).map(i, JSONPatch{op: 'add', path: '/spec/containers/' + string(i) + '/volumeMounts/-', value: Object.spec.containers.volumeMounts{name: 'spillway-run', mountPath: '/run/spillway'}})
          + variables.each.filter(i, !(object.spec.containers[i].?env.hasValue())).map(i, JSONPatch{op: 'add', path: '/spec/containers/' + string(i) + '/env', value: []})
          + variables.each.filter(i, !(object.spec.containers[i].?env.orValue([]).exists(m, m.name == 'SPILLWAY_SOCKET'))).map(i, JSONPatch{op: 'add', path: '/spec/containers/' + string(i) + '/env/-', value: Object.spec.containers.env{name: 'SPILLWAY_SOCKET', value: '/run/spillway/app.sock'}})
          + variables.each.filter(i, !(object.spec.containers[i].?env.orValue([]).exists(m, m.name == 'SPILLWAY_REDIS_SOCKET'))).map(i, JSONPatch{op: 'add', path: '/spec/containers/' + string(i) + '/env/-', value: Object.spec.containers.env{name: 'SPILLWAY_REDIS_SOCKET', value: '/run/spillway/redis.sock'}})
          + variables.each.filter(i, !(object.spec.containers[i].?env.orValue([]).exists(m, m.name == 'SPILLWAY_REDIS_URL'))).map(i, JSONPatch{op: 'add', path: '/spec/containers/' + string(i) + '/env/-', value: Object.spec.containers.env{name: 'SPILLWAY_REDIS_URL', value: 'redis://127.0.0.1:6379'}})
          + (object.metadata.?labels.hasValue() ? [] : [JSONPatch{op: 'add', path: '/metadata/labels', value: {}}])
          + ('spillway.dev/injected' in object.metadata.?labels.orValue({}) ? [] : [JSONPatch{op: 'add', path: '/metadata/labels/spillway.dev~1injected', value: 'true'}])
          + (object.metadata.?annotations.hasValue() ? [] : [JSONPatch{op: 'add', path: '/metadata/annotations', value: {}}])
          + ('kubectl.kubernetes.io/default-container' in object.metadata.?annotations.orValue({}) ? [] : [JSONPatch{op: 'add', path: '/metadata/annotations/kubectl.kubernetes.io~1default-container', value: object.spec.containers[0].name}])
          + ((size(object.metadata.?annotations[?'cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes'].orValue('')) > 2048 || size(['spillway-shm', 'spillway-state', 'spillway-run'].filter(n, !(n in object.metadata.?annotations[?'cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes'].orValue('').split(',')))) == 0) ? [] : [JSONPatch{op: 'add', path: '/metadata/annotations/cluster-autoscaler.kubernetes.io~1safe-to-evict-local-volumes', value: ([object.metadata.?annotations[?'cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes'].orValue('')].filter(v, v != '') + ['spillway-shm', 'spillway-state', 'spillway-run'].filter(n, !(n in object.metadata.?annotations[?'cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes'].orValue('').split(',')))).join(',')}])
          + (object.spec.?securityContext.hasValue() ? [] : [JSONPatch{op: 'add', path: '/spec/securityContext', value: Object.spec.securityContext{}}])
          + (object.spec.?securityContext.?supplementalGroups.hasValue() ? [] : [JSONPatch{op: 'add', path: '/spec/securityContext/supplementalGroups', value: []}])
          + (65532 in object.spec.?securityContext.?supplementalGroups.orValue([]) ? [] : [JSONPatch{op: 'add', path: '/spec/securityContext/supplementalGroups/-', value: 65532}])
          + (object.spec.?volumes.hasValue() ? [] : [JSONPatch{op: 'add', path: '/spec/volumes', value: []}])
          + (object.spec.?volumes.orValue([]).exists(m, m.name == 'spillway-shm') ? [] : [JSONPatch{op: 'add', path: '/spec/volumes/-', value: Object.spec.volumes{name: 'spillway-shm', emptyDir: Object.spec.volumes.emptyDir{medium: 'Memory', sizeLimit: variables.annotations[?'spillway.dev/shm-size'].orValue(params.data.shmSize)}}}])
          + (object.spec.?volumes.orValue([]).exists(m, m.name == 'spillway-state') ? [] : [JSONPatch{op: 'add', path: '/spec/volumes/-', value: Object.spec.volumes{name: 'spillway-state', emptyDir: Object.spec.volumes.emptyDir{sizeLimit: '256Mi'}}}])
          + (object.spec.?volumes.orValue([]).exists(m, m.name == 'spillway-run') ? [] : [JSONPatch{op: 'add', path: '/spec/volumes/-', value: Object.spec.volumes{name: 'spillway-run', emptyDir: Object.spec.volumes.emptyDir{sizeLimit: '16Mi'}}}])
          + (object.spec.?volumes.orValue([]).exists(m, m.name == 'spillway-token') ? [] : [JSONPatch{op: 'add', path: '/spec/volumes/-', value: Object.spec.volumes{name: 'spillway-token', projected: Object.spec.volumes.projected{sources: [Object.spec.volumes.projected.sources{serviceAccountToken: Object.spec.volumes.projected.sources.serviceAccountToken{audience: 'spillway.dev', expirationSeconds: 3600, path: 'token'}}]}}}])
          + ((!('spillway.dev/postgres-secret' in object.metadata.?annotations.orValue({})) || object.spec.?volumes.orValue([]).exists(m, m.name == 'spillway-postgres')) ? [] : [JSONPatch{op: 'add', path: '/spec/volumes/-', value: Object.spec.volumes{name: 'spillway-postgres', secret: Object.spec.volumes.secret{secretName: variables.annotations[?'spillway.dev/postgres-secret'].orValue(''), optional: true}}}])
          + (object.spec.?initContainers.hasValue() ? [] : [JSONPatch{op: 'add', path: '/spec/initContainers', value: []}])
          + (object.spec.?initContainers.orValue([]).exists(m, m.name == 'spillway-sidecar') ? [] : [JSONPatch{op: 'add', path: '/spec/initContainers/0', value: Object.spec.initContainers{name: 'spillway-sidecar', image: params.data.image, imagePullPolicy: params.data.imagePullPolicy, args: ['--control=' + params.data.control, '--token-file=/var/run/secrets/spillway.dev/token', '--trust-bundle-pem=$(SPILLWAY_TRUST_BUNDLE)', '--state-folder=/var/lib/spillway', '--state-size=256Mi'] + ('spillway.dev/state-volume' in variables.annotations ? ['--queue-folder=/var/lib/spillway/queues'] : []) + ('spillway.dev/postgres-secret' in variables.annotations ? ['--postgres-folder=/var/run/secrets/spillway-postgres'] : []) + ['--pod-ip=$(POD_IPS)', '--shm-folder=/dev/shm/spillway', '--log-level=' + variables.annotations[?'spillway.dev/log-level'].orValue(params.data.logLevel), '--peer-port=' + params.data.peerPort, '--admin-port=' + params.data.adminPort, '--ops-port=' + params.data.opsPort] + (params.data.multicast == 'false' ? ['--no-multicast'] : []) + ('spillway.dev/http-port' in variables.annotations ? ['--http-port=' + variables.annotations[?'spillway.dev/http-port'].orValue(''), '--http-token-file=/run/spillway/token'] : []) + (params.data.discoveryAgentPort != '' ? ['--discovery-agent=$(HOST_IP):' + params.data.discoveryAgentPort] : []) + ['--grace-seconds=' + string(object.spec.?terminationGracePeriodSeconds.orValue(30))], env: [Object.spec.initContainers.env{name: 'SPILLWAY_TRUST_BUNDLE', value: params.data.trustBundle}, Object.spec.initContainers.env{name: 'POD_IPS', valueFrom: Object.spec.initContainers.env.valueFrom{fieldRef: Object.spec.initContainers.env.valueFrom.fieldRef{fieldPath: 'status.podIPs'}}}] + (params.data.discoveryAgentPort != '' ? [Object.spec.initContainers.env{name: 'HOST_IP', valueFrom: Object.spec.initContainers.env.valueFrom{fieldRef: Object.spec.initContainers.env.valueFrom.fieldRef{fieldPath: 'status.hostIP'}}}] : []), ports: [Object.spec.initContainers.ports{name: 'spillway-peer', containerPort: int(params.data.peerPort), protocol: 'TCP'}, Object.spec.initContainers.ports{name: 'spillway-admin', containerPort: int(params.data.adminPort), protocol: 'TCP'}, Object.spec.initContainers.ports{name: 'spillway-ops', containerPort: int(params.data.opsPort), protocol: 'TCP'}], startupProbe: Object.spec.initContainers.startupProbe{httpGet: Object.spec.initContainers.startupProbe.httpGet{path: '/healthz', port: 'spillway-admin'}, periodSeconds: 1, failureThreshold: 60}, livenessProbe: Object.spec.initContainers.livenessProbe{httpGet: Object.spec.initContainers.livenessProbe.httpGet{path: '/healthz', port: 'spillway-admin'}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}, securityContext: Object.spec.initContainers.securityContext{runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: Object.spec.initContainers.securityContext.capabilities{drop: ['ALL']}, seccompProfile: Object.spec.initContainers.securityContext.seccompProfile{type: 'RuntimeDefault'}}, restartPolicy: 'Always', volumeMounts: [Object.spec.initContainers.volumeMounts{name: 'spillway-shm', mountPath: '/dev/shm'}, Object.spec.initContainers.volumeMounts{name: 'spillway-run', mountPath: '/run/spillway'}, Object.spec.initContainers.volumeMounts{name: 'spillway-state', mountPath: '/var/lib/spillway'}, Object.spec.initContainers.volumeMounts{name: 'spillway-token', mountPath: '/var/run/secrets/spillway.dev', readOnly: true}, Object.spec.initContainers.volumeMounts{name: 'spillway-token', mountPath: '/var/run/secrets/kubernetes.io/serviceaccount', readOnly: true}] + ('spillway.dev/state-volume' in variables.annotations ? [Object.spec.initContainers.volumeMounts{name: variables.annotations[?'spillway.dev/state-volume'].orValue(''), mountPath: '/var/lib/spillway/queues'}] : []) + ('spillway.dev/postgres-secret' in variables.annotations ? [Object.spec.initContainers.volumeMounts{name: 'spillway-postgres', mountPath: '/var/run/secrets/spillway-postgres', readOnly: true}] : []), readinessProbe: Object.spec.initContainers.readinessProbe{httpGet: Object.spec.initContainers.readinessProbe.httpGet{path: '/readyz?configured', port: 'spillway-admin'}, periodSeconds: 5}, lifecycle: Object.spec.initContainers.lifecycle{preStop: Object.spec.initContainers.lifecycle.preStop{exec: Object.spec.initContainers.lifecycle.preStop.exec{command: ['node', '/app/sidecar/pre-stop.js', '--ops-port=' + params.data.opsPort]}}}, resources: Object.spec.initContainers.resources{requests: {'cpu': dyn(variables.annotations[?'spillway.dev/cpu-request'].orValue(params.data.cpuRequest)), 'memory': dyn([quantity(params.data.memoryRequest).asInteger() + quantity(variables.annotations[?'spillway.dev/shm-size'].orValue('16Mi')).asInteger()].map(n, n % 1048576 == 0 ? string(n / 1048576) + 'Mi' : string(n))[0])}, limits: {'memory': dyn(variables.annotations[?'spillway.dev/memory-limit'].orValue([quantity(params.data.memoryLimit).asInteger() + quantity(variables.annotations[?'spillway.dev/shm-size'].orValue(params.data.shmSize)).asInteger()].map(n, n % 1048576 == 0 ? string(n / 1048576) + 'Mi' : string(n))[0]))}}}}])
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: namespace.inject.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  policyName: inject.spillway.dev
  paramRef:
    name: spillway-injection
    namespace: "{{ .Release.Namespace }}"
    parameterNotFoundAction: Deny
  matchResources:
    namespaceSelector:
      matchLabels:
        spillway.dev/inject: "true"
    objectSelector:
      matchExpressions:
        - key: spillway.dev/inject
          operator: NotIn
          values:
            - "false"
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: pod.inject.spillway.dev
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  policyName: inject.spillway.dev
  paramRef:
    name: spillway-injection
    namespace: "{{ .Release.Namespace }}"
    parameterNotFoundAction: Deny
  matchResources:
    namespaceSelector:
      matchExpressions:
        - key: spillway.dev/inject
          operator: NotIn
          values:
            - "true"
    objectSelector:
      matchLabels:
        spillway.dev/inject: "true"
{{- end }}
