{{- /* Made by `npm run generate:chart`. Do not edit. */ -}}
{{- if .Values.crds.enabled }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: sessiontiers.spillway.dev
  annotations:
    helm.sh/resource-policy: keep
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  group: spillway.dev
  scope: Namespaced
  names:
    kind: SessionTier
    listKind: SessionTierList
    plural: sessiontiers
    singular: sessiontier
    shortNames:
      - tier
    categories:
      - all
      - spillway
  versions:
    - name: v1alpha1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          description: A SessionTier keeps sessions, such as logins, in the memory of the selected pods.
          required:
            - spec
          x-kubernetes-validations:
            - rule: "!((has(oldSelf.spec.perPod) && oldSelf.spec.perPod) || (!has(oldSelf.spec.relief) && !has(oldSelf.spec.relay) && !has(oldSelf.spec.redis) && has(oldSelf.status) && !(has(oldSelf.status) && has(oldSelf.status.shared) && oldSelf.status.shared))) || (!has(self.spec.relief) && !has(self.spec.relay) && ((has(self.spec.perPod) && self.spec.perPod) || !(has(oldSelf.spec.perPod) && oldSelf.spec.perPod)))"
              message: gives each pod its own sessions, and cannot be made shared. Delete the SessionTier and create it again, which signs everybody out.
              fieldPath: .spec
            - rule: ((has(oldSelf.spec.perPod) && oldSelf.spec.perPod) || (!has(oldSelf.spec.relief) && !has(oldSelf.spec.relay) && !has(oldSelf.spec.redis) && has(oldSelf.status) && !(has(oldSelf.status) && has(oldSelf.status.shared) && oldSelf.status.shared))) || (!(has(self.spec.perPod) && self.spec.perPod) && (has(self.spec.relief) || !has(oldSelf.spec.relief) || (has(oldSelf.status) && has(oldSelf.status.shared) && oldSelf.status.shared)))
              message: shares its sessions, and cannot give each pod its own. Delete the SessionTier and create it again, which signs everybody out.
              fieldPath: .spec
          properties:
            apiVersion:
              type: string
              description: API version of the object.
            kind:
              type: string
              description: Kind of the object.
            metadata:
              type: object
              properties:
                name:
                  type: string
                  minLength: 1
                  maxLength: 63
                  pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                  description: "Name of the resource: a to z, 0 to 9 and hyphens. It is part of URLs."
            spec:
              description: Which pods use the sessions, how many there may be, and how long they last.
              x-kubernetes-validations:
                - rule: (has(self.relief) && has(self.relief.aging)) == (has(oldSelf.relief) && has(oldSelf.relief.aging))
                  message: cannot be added or removed later. Create a SessionTier with another name, and use that name in your programs.
                  fieldPath: .relief.aging
                - rule: (has(self.relief) && has(self.relief.valkey)) == (has(oldSelf.relief) && has(oldSelf.relief.valkey))
                  message: cannot be added or removed later. Create a SessionTier with another name, and use that name in your programs.
                  fieldPath: .relief.valkey
                - rule: has(self.redis) == has(oldSelf.redis)
                  message: cannot be added or removed later. Create a SessionTier with another name, and use that name in your programs.
                  fieldPath: .redis
                - rule: "!has(oldSelf.relief) || (has(self.table.hashSeed) == has(oldSelf.table.hashSeed) && (!has(self.table.hashSeed) || self.table.hashSeed == oldSelf.table.hashSeed))"
                  message: cannot be changed in a shared tier, because every user would be signed out. Leave it as it was.
                  fieldPath: .table.hashSeed
                - rule: "!(has(self.perPod) && self.perPod) || !has(self.relief)"
                  message: has both perPod and relief, but relief is for sessions that pods share. Write only one of them.
                - rule: "!(has(self.perPod) && self.perPod) || !has(self.relay)"
                  message: has both perPod and relay, but relay is for sessions that pods share. Write only one of them.
                - rule: "!(has(self.perPod) && self.perPod) || !has(self.redis)"
                  message: has both perPod and redis, but redis is for sessions that pods share. Write only one of them.
                - rule: "!has(self.indexes) || has(self.redis)"
                  message: "has indexes without redis, but only a tier with redis can be searched. Remove indexes, or create the SessionTier with redis: {}."
                - rule: "!has(self.redis) || !has(self.relief) || !has(self.relief.valkey)"
                  message: has both redis and relief.valkey, but Redis commands only find sessions that the relief pods store. Write only one of them.
                - rule: "!has(self.redis) || !has(self.relief) || !has(self.relief.gateway)"
                  message: has both redis and relief.gateway, but Redis commands only find sessions that the relief pods store. Write only one of them.
              type: object
              required:
                - front
              properties:
                table:
                  type: object
                  description: The table of sessions in each pod. If you change it, the sessions move to a new table.
                  default: {}
                  properties:
                    entryCount:
                      description: "Number of sessions for which each pod has room. Default: 10000, or 1000 with `redis`."
                      type: integer
                      minimum: 1
                      maximum: 67108864
                      format: int32
                    entrySizeBytes:
                      description: "Bytes for one session: its id, its value, 8 for each tag, and 32 more. In a shared tier, a larger value of up to 256 KiB is stored, but not cached. Default: 1024, or 16384 with `redis`."
                      type: integer
                      minimum: 64
                      maximum: 1048576
                      format: int32
                    hashSeed:
                      type: string
                      maxLength: 16
                      description: Secret number for the table's hash function, 16 hex digits. If absent, each table has a random one. In a shared tier, it cannot be changed later.
                      x-kubernetes-validations:
                        - rule: self.matches(r'^[0-9a-fA-F]{16}$')
                          message: is malformed. Write 16 hex digits such as 5f3a09c2d41b7e86.
                front:
                  type: object
                  required:
                    - selector
                  description: Which pods read and write the sessions.
                  properties:
                    selector:
                      type: object
                      description: Pods that use these sessions. Each has a table, which its programs share.
                      x-kubernetes-map-type: atomic
                      x-kubernetes-validations:
                        - rule: (has(self.matchLabels) && size(self.matchLabels) > 0) || (has(self.matchExpressions) && size(self.matchExpressions) > 0)
                          message: "is empty, so it would select every pod. Add labels of your pods, for example `matchLabels: { app: web }`."
                      properties:
                        matchLabels:
                          type: object
                          description: Labels that a pod must have, all of them.
                          maxProperties: 16
                          x-kubernetes-validations:
                            - rule: self.all(key, size(key) <= 317 && key.matches(r'^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                              message: "has an invalid name (allowed: a label's key such as app or example.com/tier). Rename it."
                          additionalProperties:
                            type: string
                            maxLength: 63
                            description: A label's value.
                            x-kubernetes-validations:
                              - rule: self.matches(r'^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                message: "is malformed. Write a label's value such as web: at most 63 letters, digits, dots, hyphens and underscores."
                        matchExpressions:
                          description: Conditions that a pod's labels must meet, all of them.
                          maxItems: 16
                          type: array
                          items:
                            type: object
                            required:
                              - key
                              - operator
                            description: One condition on a label.
                            x-kubernetes-validations:
                              - rule: self.operator.endsWith('In') == (has(self.values) && size(self.values) > 0)
                                message: does not match the operator. Write values with In and NotIn. Leave them out with Exists and DoesNotExist.
                                fieldPath: .values
                            properties:
                              key:
                                type: string
                                maxLength: 317
                                description: Key of the label.
                                x-kubernetes-validations:
                                  - rule: self.matches(r'^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                    message: is malformed. Write a label's key such as app or example.com/tier.
                              operator:
                                type: string
                                enum:
                                  - In
                                  - NotIn
                                  - Exists
                                  - DoesNotExist
                                description: "In: the label has one of the values. NotIn: it has none of them. Exists: the pod has the label. DoesNotExist: it does not have it."
                              values:
                                description: Values for In and NotIn. Leave them out for Exists and DoesNotExist.
                                maxItems: 16
                                type: array
                                items:
                                  type: string
                                  maxLength: 63
                                  description: A label's value.
                                  x-kubernetes-validations:
                                    - rule: self.matches(r'^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                      message: "is malformed. Write a label's value such as web: at most 63 letters, digits, dots, hyphens and underscores."
                ttl:
                  description: How long sessions last, unless the program says otherwise.
                  x-kubernetes-validations:
                    - rule: "!has(self.idle) || !has(self.absolute) || duration(self.idle) <= duration(self.absolute)"
                      message: is above absolute. Lower idle or raise absolute.
                      fieldPath: .idle
                  type: object
                  default: {}
                  properties:
                    idle:
                      type: string
                      maxLength: 32
                      description: "A session ends after this time without use. Default: 30m, but a key that a Redis client writes without a TTL stays. From 1s to 8760h."
                      x-kubernetes-validations:
                        - rule: self.matches(r'^([0-9]{1,9}(\.[0-9]{1,3})?(ms|s|m|h)){1,4}$')
                          message: is malformed. Write a duration such as 250ms, 5s or 1h30m.
                        - rule: "!self.matches(r'^([0-9]{1,9}(\\.[0-9]{1,3})?(ms|s|m|h)){1,4}$') || (duration(self) >= duration('1s') && duration(self) <= duration('8760h'))"
                          message: is out of range. Write a duration from 1s to 8760h.
                    absolute:
                      type: string
                      maxLength: 32
                      description: "A session ends after this time, even if it is in use. Default: 24h, or `idle` if that is more, but a session with a longer TTL than that has no such limit. With `redis`, there is no default. From 1s to 8760h."
                      x-kubernetes-validations:
                        - rule: self.matches(r'^([0-9]{1,9}(\.[0-9]{1,3})?(ms|s|m|h)){1,4}$')
                          message: is malformed. Write a duration such as 250ms, 5s or 1h30m.
                        - rule: "!self.matches(r'^([0-9]{1,9}(\\.[0-9]{1,3})?(ms|s|m|h)){1,4}$') || (duration(self) >= duration('1s') && duration(self) <= duration('8760h'))"
                          message: is out of range. Write a duration from 1s to 8760h.
                perPod:
                  type: boolean
                  description: Gives each pod its own sessions, and starts no extra pods. A sign-in or a revocation then counts in one pod only, and a full table evicts. It cannot be changed later.
                relief:
                  type: object
                  description: "The extra pods that store the sessions, which every selected pod caches. Default: {}, unless `perPod` is set."
                  x-kubernetes-validations:
                    - rule: "!has(self.aging) || !has(self.valkey)"
                      message: has both aging and valkey, but sessions can be kept in one place only. Write only one of them.
                    - rule: has(self.valkey) || !has(self.pods) || !has(self.pods.resources) || !has(self.pods.resources.limits) || !has(self.pods.resources.limits.memory) || !self.pods.resources.limits.memory.matches(r'^[0-9]{1,15}(Ki|Mi|Gi)?$') || !self.expansion.memory.matches(r'^[0-9]{1,15}(Ki|Mi|Gi)?$') || !quantity(self.pods.resources.limits.memory).isLessThan(quantity(self.expansion.memory).add(quantity('128Mi')))
                      message: has a memory limit at which its pods would be killed when they fill up. Raise pods.resources.limits.memory to expansion.memory plus 128Mi or more, or lower expansion.memory.
                  properties:
                    expansion:
                      description: The pods that keep the sessions. Each session is on three of them.
                      x-kubernetes-validations:
                        - rule: "!has(self.maxReplicas) || self.minReplicas <= self.maxReplicas"
                          message: is above maxReplicas. Lower minReplicas or raise maxReplicas.
                          fieldPath: .minReplicas
                      type: object
                      default:
                        minReplicas: 3
                        memory: 64Mi
                      properties:
                        minReplicas:
                          description: Fewest pods.
                          type: integer
                          minimum: 3
                          maximum: 15
                          default: 3
                          format: int32
                        maxReplicas:
                          description: "Most pods. One is added when 80 % of the memory is in use, and removed below 40 %. Default: 9, or minReplicas if that is more."
                          type: integer
                          minimum: 3
                          maximum: 15
                          format: int32
                        memory:
                          type: string
                          maxLength: 18
                          description: Memory for sessions in each of these pods. `spillway up` ignores it. From 16Mi to 64Gi.
                          x-kubernetes-validations:
                            - rule: self.matches(r'^[0-9]{1,15}(Ki|Mi|Gi)?$')
                              message: is malformed. Write an amount of bytes such as 64Ki, 256Mi or "1048576".
                            - rule: "!self.matches(r'^[0-9]{1,15}(Ki|Mi|Gi)?$') || (quantity(self).compareTo(quantity('16Mi')) >= 0 && quantity(self).compareTo(quantity('64Gi')) <= 0)"
                              message: is out of range. Write an amount of bytes from 16Mi to 64Gi.
                          default: 64Mi
                    aging:
                      type: object
                      description: Saves sessions on disks, and caches them in memory. They then survive when all these pods stop together. Without it they end with the last of these pods.
                      properties:
                        storage:
                          type: string
                          maxLength: 18
                          description: Size of the disk of each of these pods. The cluster's default storage class provides it. It cannot be changed later. From 16Mi to 1024Gi.
                          x-kubernetes-validations:
                            - rule: self.matches(r'^[0-9]{1,15}(Ki|Mi|Gi)?$')
                              message: is malformed. Write an amount of bytes such as 64Ki, 256Mi or "1048576".
                            - rule: self == oldSelf
                              message: cannot be changed. Create a resource with another name, and delete this one when its work is done.
                            - rule: "!self.matches(r'^[0-9]{1,15}(Ki|Mi|Gi)?$') || (quantity(self).compareTo(quantity('16Mi')) >= 0 && quantity(self).compareTo(quantity('1024Gi')) <= 0)"
                              message: is out of range. Write an amount of bytes from 16Mi to 1024Gi.
                          default: 1Gi
                    valkey:
                      type: object
                      required:
                        - address
                      description: "A Valkey or Redis that you run keeps the sessions. The Secret TIER-valkey may have its username and password, with this address, and ca.crt. Absent: these pods keep them."
                      x-kubernetes-validations:
                        - rule: "!self.cluster || !has(self.sentinel)"
                          message: has both cluster and sentinel. Write only one of them.
                      properties:
                        address:
                          type: string
                          maxLength: 280
                          description: Address of the server, of any node of a cluster, or of a sentinel.
                          x-kubernetes-validations:
                            - rule: self.matches(r'^(valkey|valkeys|redis|rediss)://[-A-Za-z0-9.]{1,253}:([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])$')
                              message: is malformed. Write an address such as valkey://valkey.data:6379, with valkeys:// for TLS.
                        cluster:
                          description: Whether the address belongs to a cluster.
                          type: boolean
                          default: false
                        sentinel:
                          description: Name of the master that the sentinels watch. Write it if the address is a sentinel's.
                          type: string
                          minLength: 1
                          maxLength: 64
                    gateway:
                      type: object
                      required:
                        - url
                      description: Another system that is asked for a session when no pod has it.
                      properties:
                        url:
                          type: string
                          maxLength: 1024
                          description: It gets a POST with the session's id as JSON. It must answer 200 with the session, or 404 if there is none.
                          x-kubernetes-validations:
                            - rule: self.matches(r'^https?://[-A-Za-z0-9.]{1,253}(:([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5]))?(/[-A-Za-z0-9._~%/]*)?$')
                              message: is malformed. Write an address such as http://sign-in.accounts/session.
                    pods:
                      type: object
                      description: Where the relief pods run, what they reserve, and their metadata. A change replaces them one at a time. `spillway up` ignores it.
                      x-kubernetes-validations:
                        - rule: (!has(self.labels) || self.labels.all(key, !key.startsWith('spillway.dev/'))) && (!has(self.annotations) || self.annotations.all(key, !key.startsWith('spillway.dev/')))
                          message: has a label or an annotation of spillway.dev/. Remove it. Only the operator sets those.
                      properties:
                        labels:
                          type: object
                          description: More labels of the pods. Each key must be in the chart's value `sidecar.allowedPodKeys`. Do not use those that your Services or PodDisruptionBudgets select.
                          maxProperties: 16
                          x-kubernetes-validations:
                            - rule: self.all(key, size(key) <= 317 && key.matches(r'^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                              message: "has an invalid name (allowed: a label's key such as app or example.com/tier). Rename it."
                          additionalProperties:
                            type: string
                            maxLength: 63
                            description: A label's value.
                            x-kubernetes-validations:
                              - rule: self.matches(r'^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                message: "is malformed. Write a label's value such as web: at most 63 letters, digits, dots, hyphens and underscores."
                        annotations:
                          type: object
                          description: More annotations of the pods. Each key must be in the chart's value `sidecar.allowedPodKeys`.
                          maxProperties: 16
                          x-kubernetes-validations:
                            - rule: self.all(key, size(key) <= 317 && key.matches(r'^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                              message: "has an invalid name (allowed: a label's key such as app or example.com/tier). Rename it."
                          additionalProperties:
                            type: string
                            maxLength: 1024
                            description: An annotation's value.
                        resources:
                          type: object
                          description: Requests and limits of the container.
                          x-kubernetes-validations:
                            - rule: "!(has(self.requests) && has(self.requests.cpu) && has(self.limits) && has(self.limits.cpu) && self.requests.cpu.matches(r'^([0-9]{1,3}([.][0-9]{1,3})?|[0-9]{1,6}m)$') && self.limits.cpu.matches(r'^([0-9]{1,3}([.][0-9]{1,3})?|[0-9]{1,6}m)$') && quantity(self.requests.cpu).isGreaterThan(quantity(self.limits.cpu)))"
                              message: requests more cpu than its limit. Lower requests.cpu or raise limits.cpu.
                            - rule: "!(has(self.requests) && has(self.requests.memory) && has(self.limits) && has(self.limits.memory) && self.requests.memory.matches(r'^[0-9]{1,15}(Ki|Mi|Gi)?$') && self.limits.memory.matches(r'^[0-9]{1,15}(Ki|Mi|Gi)?$') && quantity(self.requests.memory).isGreaterThan(quantity(self.limits.memory)))"
                              message: requests more memory than its limit. Lower requests.memory or raise limits.memory.
                          properties:
                            requests:
                              type: object
                              description: What the scheduler reserves for each pod.
                              properties:
                                cpu:
                                  type: string
                                  maxLength: 7
                                  description: "CPU request. Default: 150m, or the limit if that is less."
                                  x-kubernetes-validations:
                                    - rule: self.matches(r'^([0-9]{1,3}([.][0-9]{1,3})?|[0-9]{1,6}m)$')
                                      message: is malformed. Write an amount of CPU such as 10m or 0.5.
                                memory:
                                  type: string
                                  maxLength: 18
                                  description: "Memory request, including the sessions. Default: `expansion.memory` plus the chart's value `sidecar.memoryRequest`, or the limit if that is less. From 32Mi to 1024Gi."
                                  x-kubernetes-validations:
                                    - rule: self.matches(r'^[0-9]{1,15}(Ki|Mi|Gi)?$')
                                      message: is malformed. Write an amount of bytes such as 64Ki, 256Mi or "1048576".
                                    - rule: "!self.matches(r'^[0-9]{1,15}(Ki|Mi|Gi)?$') || (quantity(self).compareTo(quantity('32Mi')) >= 0 && quantity(self).compareTo(quantity('1024Gi')) <= 0)"
                                      message: is out of range. Write an amount of bytes from 32Mi to 1024Gi.
                            limits:
                              type: object
                              description: What each pod may use at most.
                              properties:
                                cpu:
                                  type: string
                                  maxLength: 7
                                  description: "CPU limit. Default: none. Write one only if a quota requires it."
                                  x-kubernetes-validations:
                                    - rule: self.matches(r'^([0-9]{1,3}([.][0-9]{1,3})?|[0-9]{1,6}m)$')
                                      message: is malformed. Write an amount of CPU such as 10m or 0.5.
                                memory:
                                  type: string
                                  maxLength: 18
                                  description: "Memory limit, including the sessions. Default: `expansion.memory` plus 352Mi, or the request if that is more. From 32Mi to 1024Gi."
                                  x-kubernetes-validations:
                                    - rule: self.matches(r'^[0-9]{1,15}(Ki|Mi|Gi)?$')
                                      message: is malformed. Write an amount of bytes such as 64Ki, 256Mi or "1048576".
                                    - rule: "!self.matches(r'^[0-9]{1,15}(Ki|Mi|Gi)?$') || (quantity(self).compareTo(quantity('32Mi')) >= 0 && quantity(self).compareTo(quantity('1024Gi')) <= 0)"
                                      message: is out of range. Write an amount of bytes from 32Mi to 1024Gi.
                        priorityClassName:
                          type: string
                          maxLength: 253
                          description: "PriorityClass of the pods. Absent: the cluster's default."
                          x-kubernetes-validations:
                            - rule: self.matches(r'^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              message: is malformed. Write a name of a to z, 0 to 9, hyphens and dots.
                            - rule: "!self.startsWith('system-')"
                              message: is reserved for the cluster's own pods. Name a PriorityClass that does not begin with system-.
                        nodeSelector:
                          type: object
                          description: Labels that a node must have to run the pods.
                          maxProperties: 16
                          x-kubernetes-validations:
                            - rule: self.all(key, size(key) <= 317 && key.matches(r'^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                              message: "has an invalid name (allowed: a label's key such as app or example.com/tier). Rename it."
                          additionalProperties:
                            type: string
                            maxLength: 63
                            description: A label's value.
                            x-kubernetes-validations:
                              - rule: self.matches(r'^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                message: "is malformed. Write a label's value such as web: at most 63 letters, digits, dots, hyphens and underscores."
                        tolerations:
                          description: Tolerations of the pods. Each must name a key.
                          maxItems: 16
                          type: array
                          items:
                            type: object
                            required:
                              - key
                            description: A taint that the pods tolerate.
                            x-kubernetes-validations:
                              - rule: self.operator == 'Equal' || !has(self.value) || self.value == ''
                                message: has a value and the operator Exists. Remove the value, or write the operator Equal.
                              - rule: "!has(self.tolerationSeconds) || (has(self.effect) && self.effect == 'NoExecute')"
                                message: has tolerationSeconds without the effect NoExecute. Remove tolerationSeconds, or write that effect.
                            properties:
                              key:
                                type: string
                                maxLength: 317
                                description: Key of the taint.
                                x-kubernetes-validations:
                                  - rule: self.matches(r'^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')
                                    message: is malformed. Write a label's key such as app or example.com/tier.
                              operator:
                                description: "Equal: the taint has this value. Exists: it has any value."
                                type: string
                                enum:
                                  - Equal
                                  - Exists
                                default: Equal
                              value:
                                type: string
                                maxLength: 63
                                description: Value of the taint.
                                x-kubernetes-validations:
                                  - rule: self.matches(r'^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')
                                    message: "is malformed. Write a label's value such as web: at most 63 letters, digits, dots, hyphens and underscores."
                              effect:
                                description: "Effect of the taint. Absent: every effect."
                                type: string
                                enum:
                                  - NoSchedule
                                  - PreferNoSchedule
                                  - NoExecute
                              tolerationSeconds:
                                description: "How long the pod stays on a node with a NoExecute taint. Absent: for ever."
                                type: integer
                                minimum: 0
                                maximum: 31536000
                                format: int32
                        imagePullSecrets:
                          description: Secrets for pulling the sidecar's image.
                          maxItems: 8
                          type: array
                          items:
                            type: object
                            required:
                              - name
                            description: A Secret in the same namespace.
                            properties:
                              name:
                                type: string
                                maxLength: 253
                                description: Name of the Secret.
                                x-kubernetes-validations:
                                  - rule: self.matches(r'^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    message: is malformed. Write a name of a to z, 0 to 9, hyphens and dots.
                relay:
                  type: object
                  description: Puts relay pods between the fronts and the relief pods, so that a relief pod has few connections however many fronts there are. You can add and remove it at any time. `spillway up` ignores it.
                  properties:
                    replicas:
                      description: Number of relay pods. `kubectl scale` and autoscalers change this field.
                      type: integer
                      minimum: 1
                      maximum: 64
                      default: 2
                      format: int32
                redis:
                  type: object
                  description: Lets programs use the sessions through the Redis protocol. It excludes `perPod`, `relief.valkey` and `relief.gateway`. You cannot add, change or remove it later.
                  x-kubernetes-validations:
                    - rule: self == oldSelf
                      message: cannot be changed. Create a resource with another name, and delete this one when its work is done.
                  properties:
                    port:
                      description: Port on 127.0.0.1 of each pod. With 0 there is only the unix socket. Under `spillway up`, each replica gets the next free one.
                      x-kubernetes-validations:
                        - rule: self == 0 || self >= 1024
                          message: is a privileged port. Write a port from 1024 to 65535, or 0 for none.
                      type: integer
                      minimum: 0
                      maximum: 65535
                      default: 6379
                      format: int32
                    tags:
                      description: Where a session names its user, in JSON, in PHP's serialization or in a hash. The text there is a tag, by which you list sessions and sign out everywhere.
                      maxItems: 4
                      type: array
                      default: []
                      items:
                        type: string
                        maxLength: 128
                        description: One path.
                        x-kubernetes-validations:
                          - rule: self.matches(r'^(\$(\.[^.[\]"]+|\["[^"]+"\]|\[[0-9]{1,4}\])+|[^$].*)$')
                            message: is malformed. Write a path such as $.user or $.passport.user, or the name of a hash field.
                indexes:
                  maxItems: 16
                  type: array
                  description: Indexes for searches, besides those of FT.CREATE. They need `redis`. You can change them at any time, and they cover existing sessions at once.
                  x-kubernetes-validations:
                    - rule: self.all(a, self.exists_one(b, b.name == a.name))
                      message: has a name twice. Give each its own name.
                  items:
                    type: object
                    required:
                      - name
                      - fields
                    description: One index.
                    properties:
                      name:
                        type: string
                        maxLength: 63
                        description: Its name in searches.
                        x-kubernetes-validations:
                          - rule: self.matches(r'^[-A-Za-z0-9_:.]+$')
                            message: "is malformed. Write a name of letters, digits and - _ : . such as sessions."
                      database:
                        description: The Redis database whose keys it covers. HTTP and the SDK write to 0.
                        type: integer
                        minimum: 0
                        maximum: 15
                        default: 0
                        format: int32
                      prefixes:
                        description: "It covers the keys that begin with one of these. Empty: all keys."
                        maxItems: 8
                        type: array
                        default: []
                        items:
                          type: string
                          maxLength: 128
                          description: One prefix.
                          x-kubernetes-validations:
                            - rule: self.matches(r'^([^:]*:){1,4}$')
                              message: is malformed. Write a prefix that ends in a colon and has at most four, such as sess:.
                      fields:
                        minItems: 1
                        maxItems: 32
                        type: array
                        description: The fields that queries can use.
                        x-kubernetes-validations:
                          - rule: self.all(a, self.exists_one(b, b.name == a.name))
                            message: has a name twice. Give each its own name.
                          - rule: self.all(f, f.path.startsWith('$')) || self.all(f, !f.path.startsWith('$'))
                            message: has both JSON paths and hash fields. Make one index for strings that hold JSON, and another for hashes.
                        items:
                          type: object
                          required:
                            - name
                            - path
                          description: One field.
                          x-kubernetes-validations:
                            - rule: self.type != 'Vector' || has(self.dimensions)
                              message: is a Vector without dimensions. Add dimensions.
                          properties:
                            name:
                              type: string
                              maxLength: 63
                              description: Its name in queries.
                              x-kubernetes-validations:
                                - rule: self.matches(r'^[A-Za-z0-9_]+$')
                                  message: is malformed. Write a name of letters, digits and _ such as user.
                            path:
                              type: string
                              maxLength: 128
                              description: Where a session has its value.
                              x-kubernetes-validations:
                                - rule: self.matches(r'^(\$(\.[^.[\]*]+|\["[^"\\]+"\]|\[[0-9]{1,4}\]|\[\*\]){1,16}|[^$].*)$')
                                  message: is malformed. Write a path such as $.user or $.roles[*], or the name of a hash field.
                            type:
                              description: How it is searched.
                              type: string
                              enum:
                                - Tag
                                - Numeric
                                - Text
                                - Vector
                              default: Tag
                            separator:
                              type: string
                              maxLength: 1
                              description: "Splits the value of a Tag. Default: a comma in a hash, and none in JSON."
                              x-kubernetes-validations:
                                - rule: self.matches(r'^[ -~]$')
                                  message: is malformed. Write one ASCII character such as ;.
                            caseSensitive:
                              description: Whether a Tag's case counts.
                              type: boolean
                              default: false
                            dimensions:
                              description: Length of a Vector.
                              type: integer
                              minimum: 1
                              maximum: 4096
                              format: int32
                            metric:
                              description: Distance between Vectors.
                              type: string
                              enum:
                                - Cosine
                                - L2
                                - IP
                              default: Cosine
                maxStaleness:
                  type: string
                  maxLength: 32
                  description: "Lets programs read sessions while the relief pods cannot be reached. After a call has failed, a pod may return a cached session that was last known to be current at most this long ago. It is marked as stale: it may have changed, or its user may have signed out. With 0s, such reads fail. From 0s to 1h."
                  x-kubernetes-validations:
                    - rule: self.matches(r'^([0-9]{1,9}(\.[0-9]{1,3})?(ms|s|m|h)){1,4}$')
                      message: is malformed. Write a duration such as 250ms, 5s or 1h30m.
                    - rule: "!self.matches(r'^([0-9]{1,9}(\\.[0-9]{1,3})?(ms|s|m|h)){1,4}$') || (duration(self) >= duration('0s') && duration(self) <= duration('1h'))"
                      message: is out of range. Write a duration from 0s to 1h.
                  default: 0s
                certificates:
                  type: object
                  description: "Only for machines without Kubernetes: the certificates that may take each role. Absent: all of the same CA. In a cluster, the operator admits the pods instead."
                  properties:
                    fronts:
                      description: The certificates that may use the sessions.
                      maxItems: 64
                      type: array
                      default:
                        - "*"
                      items:
                        type: string
                        maxLength: 64
                        description: A name, or a prefix and `*`.
                        x-kubernetes-validations:
                          - rule: self.matches(r'^([-A-Za-z0-9.]+\*?|\*)$')
                            message: is malformed. Write the name of a certificate such as web, or a prefix such as relief-*.
                    relief:
                      description: The certificates that may store them.
                      maxItems: 64
                      type: array
                      default:
                        - "*"
                      items:
                        type: string
                        maxLength: 64
                        description: A name, or a prefix and `*`.
                        x-kubernetes-validations:
                          - rule: self.matches(r'^([-A-Za-z0-9.]+\*?|\*)$')
                            message: is malformed. Write the name of a certificate such as web, or a prefix such as relief-*.
                    relays:
                      description: The certificates that may be relays. A relay can act as any front, so by default none may.
                      maxItems: 64
                      type: array
                      default: []
                      items:
                        type: string
                        maxLength: 64
                        description: A name, or a prefix and `*`.
                        x-kubernetes-validations:
                          - rule: self.matches(r'^([-A-Za-z0-9.]+\*?|\*)$')
                            message: is malformed. Write the name of a certificate such as web, or a prefix such as relief-*.
            status:
              type: object
              description: The state of the resource. Only the operator writes it.
              properties:
                observedGeneration:
                  type: integer
                  minimum: 0
                  maximum: 9007199254740991
                  description: metadata.generation of the spec that this describes.
                  format: int64
                shared:
                  description: Whether the pods share their sessions.
                  type: boolean
                selectedPods:
                  description: Pods that the selector in spec.front matches.
                  type: integer
                  minimum: 0
                  maximum: 1000000000000
                  format: int64
                fronts:
                  description: Selected pods whose sidecar uses this generation of the spec. Each has a table.
                  type: integer
                  minimum: 0
                  maximum: 1000000000000
                  format: int64
                reliefPodsInSync:
                  description: Relief pods that have all their sessions, or that reach the Valkey. Absent if the sessions are not shared.
                  type: integer
                  minimum: 0
                  maximum: 1000000000000
                  format: int64
                relays:
                  description: Relay pods that are starting or running. Absent without spec.relay.
                  type: integer
                  minimum: 0
                  maximum: 1000000000000
                  format: int64
                readyRelays:
                  description: Relay pods that the fronts may use. Absent without spec.relay.
                  type: integer
                  minimum: 0
                  maximum: 1000000000000
                  format: int64
                relaySelector:
                  description: Label selector of the relay pods, for autoscalers. Absent without spec.relay.
                  type: string
                  maxLength: 128
                entries:
                  description: Number of sessions. A session that several pods share counts once.
                  type: integer
                  minimum: 0
                  maximum: 9007199254740991
                  format: int64
                capacity:
                  description: Number of sessions for which there is room.
                  type: integer
                  minimum: 0
                  maximum: 9007199254740991
                  format: int64
                hits:
                  description: Reads that found a session, since the tables were created.
                  type: integer
                  minimum: 0
                  maximum: 9007199254740991
                  format: int64
                misses:
                  description: Reads that found no session, since the tables were created.
                  type: integer
                  minimum: 0
                  maximum: 9007199254740991
                  format: int64
                evictions:
                  description: Sessions that were removed early because a table was full, since the tables were created.
                  type: integer
                  minimum: 0
                  maximum: 9007199254740991
                  format: int64
                lastInSync:
                  description: The last time that relief pods had all sessions. The operator needs it to notice a loss, also after its own restart.
                  type: object
                  required:
                    - entries
                    - starts
                  properties:
                    entries:
                      type: integer
                      minimum: 0
                      maximum: 9007199254740991
                      description: Number of sessions at that time.
                      format: int64
                    starts:
                      maxItems: 15
                      type: array
                      description: The processes that had them.
                      items:
                        type: string
                        maxLength: 96
                        description: One start of the sidecar in a relief pod.
                loss:
                  description: All relief pods lost their sessions at once in the last hour.
                  type: object
                  required:
                    - sessions
                    - time
                  properties:
                    sessions:
                      type: integer
                      minimum: 0
                      maximum: 9007199254740991
                      description: How many sessions were lost, as last reported.
                      format: int64
                    time:
                      type: string
                      maxLength: 64
                      description: When the relief pods came back without them.
                      format: date-time
                conditions:
                  description: The conditions of the resource. The operator writes them when it first reads the resource.
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - type
                  maxItems: 8
                  type: array
                  default: []
                  items:
                    type: object
                    required:
                      - type
                      - status
                      - observedGeneration
                      - lastTransitionTime
                      - reason
                      - message
                    description: One condition of the resource.
                    properties:
                      type:
                        type: string
                        minLength: 1
                        maxLength: 64
                        pattern: ^[A-Z][A-Za-z]*$
                        description: Accepted, Ready, Progressing, Degraded, Redundant or MulticastReachable.
                      status:
                        type: string
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                        description: Whether the condition is met.
                      observedGeneration:
                        type: integer
                        minimum: 0
                        maximum: 9007199254740991
                        description: metadata.generation of the spec that this describes.
                        format: int64
                      lastTransitionTime:
                        type: string
                        maxLength: 64
                        description: When the status last changed.
                        format: date-time
                      reason:
                        type: string
                        minLength: 1
                        maxLength: 64
                        pattern: ^[A-Z][A-Za-z]*$
                        description: The reason, one word. docs/reference/resources.md lists them all.
                      message:
                        type: string
                        maxLength: 32768
                        description: The reason in a sentence.
      subresources:
        status: {}
        scale:
          specReplicasPath: .spec.relay.replicas
          statusReplicasPath: .status.relays
          labelSelectorPath: .status.relaySelector
      additionalPrinterColumns:
        - name: Ready
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].status
          description: Whether it works.
        - name: Reason
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].reason
          description: Why it works or does not work.
        - name: Fronts
          type: integer
          jsonPath: .status.fronts
          description: Pods that use it.
        - name: Sessions
          type: integer
          jsonPath: .status.entries
          description: Number of sessions.
        - name: Capacity
          type: integer
          jsonPath: .status.capacity
          description: Number of sessions for which there is room.
        - name: Hits
          type: integer
          jsonPath: .status.hits
          description: Reads that found a session.
        - name: Evictions
          type: integer
          jsonPath: .status.evictions
          description: Sessions that were removed early because a table was full.
        - name: Synced
          type: integer
          jsonPath: .status.reliefPodsInSync
          description: Relief pods that have all their sessions.
          priority: 1
        - name: Relays
          type: integer
          jsonPath: .status.readyRelays
          description: Relay pods that the fronts may use.
          priority: 1
        - name: Misses
          type: integer
          jsonPath: .status.misses
          description: Reads that found no session.
          priority: 1
        - name: Idle
          type: string
          jsonPath: .spec.ttl.idle
          description: How long a session lasts without use.
          priority: 1
        - name: Absolute
          type: string
          jsonPath: .spec.ttl.absolute
          description: How long a session lasts at most.
          priority: 1
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
          description: Time since it was created.
      selectableFields:
        - jsonPath: .spec.table.entryCount
        - jsonPath: .spec.table.entrySizeBytes
{{- end }}
