{{- /* Made by `npm run generate:chart`. Do not edit. */ -}}
{{- if .Values.crds.enabled }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: demands.spillway.dev
  annotations:
    helm.sh/resource-policy: keep
  labels:
    {{- include "spillway.labels" $ | nindent 4 }}
spec:
  group: spillway.dev
  scope: Namespaced
  names:
    kind: Demand
    listKind: DemandList
    plural: demands
    singular: demand
    shortNames:
      - dmd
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
          description: A Demand is a job queue. The selected pods add jobs to it, and workers take them.
          required:
            - spec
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
              description: What work is asked for, which pods ask for it, and the limits of their queue.
              required:
                - selector
              x-kubernetes-validations:
                - rule: has(self.contract) == has(oldSelf.contract)
                  message: cannot be added or removed later, even if it names the default. Leave it as it was, or create a resource with another name.
                  fieldPath: .contract
                - rule: "!has(self.maxProviders) || self.desiredProviders <= self.maxProviders"
                  message: is above maxProviders. Lower desiredProviders or raise maxProviders.
                  fieldPath: .desiredProviders
                - rule: has(self.store)
                  message: "is missing. Add `store: Memory` or `store: Postgres`. With Memory, the queue is in two sidecars, and is lost if both crash. With Postgres, jobs are rows in your database, and outlive all pods."
                  fieldPath: .store
                - rule: "!has(self.store) || self.store != 'Postgres' || !has(self.queue) || !has(self.queue.maxJobs) || self.queue.maxJobs == 100000"
                  message: is not supported with store Postgres, whose only limit is the database's disk. Remove it, or use store Memory.
                  fieldPath: .queue.maxJobs
                - rule: "!has(self.store) || self.store != 'Postgres' || !has(self.queue) || !has(self.queue.overflow) || self.queue.overflow == 'Refuse'"
                  message: is not supported with store Postgres, whose only limit is the database's disk. Remove it, or use store Memory.
                  fieldPath: .queue.overflow
                - rule: "!has(self.store) || self.store != 'Postgres' || !has(self.deadLetter) || !has(self.deadLetter.maxJobs)"
                  message: is not supported with store Postgres, whose only limit is the database's disk. Remove it, or use store Memory.
                  fieldPath: .deadLetter.maxJobs
                - rule: "!has(self.store) || self.store != 'Postgres' || !has(self.retention) || !has(self.retention.maxJobs) || self.retention.maxJobs == 10000"
                  message: is not supported with store Postgres, whose only limit is the database's disk. Remove it, or use store Memory.
                  fieldPath: .retention.maxJobs
                - rule: "!has(self.store) || self.store != 'Postgres' || !has(self.retention) || !has(self.retention.maxBytes) || self.retention.maxBytes == '64Mi'"
                  message: is not supported with store Postgres, whose only limit is the database's disk. Remove it, or use store Memory.
                  fieldPath: .retention.maxBytes
                - rule: "!has(self.store) || self.store != 'Postgres' || !has(self.retention) || !has(self.retention.keys) || !has(self.retention.keys.maxJobs) || self.retention.keys.maxJobs == 100000"
                  message: is not supported with store Postgres, whose only limit is the database's disk. Remove it, or use store Memory.
                  fieldPath: .retention.keys.maxJobs
                - rule: "!has(self.contract) || !has(self.contract.sqs) || !has(self.maxRunning) || !has(self.maxRunning.perTenant) || type(self.maxRunning.perTenant) == int"
                  message: cannot be a percentage with an sqs contract. Write a number of jobs, because only your job framework knows its slots.
                  fieldPath: .maxRunning.perTenant
              type: object
              properties:
                store:
                  type: string
                  enum:
                    - Memory
                    - Postgres
                  description: Where the jobs are. It is required, and cannot be changed. With Memory, the queue is in two sidecars, and is lost if both crash. With Postgres, jobs are rows in your database, and outlive all pods.
                  x-kubernetes-validations:
                    - rule: self == oldSelf
                      message: cannot be changed. Add a second Demand with the same contract, and delete this one when its work is done. Do not use `kubectl replace --force`, which drops all jobs in memory.
                contract:
                  description: What requests and results are. Write either `json`, or `sqs`, or `request`, `response` and `schema` for protobuf messages. If absent, it is `json` with the name of this resource. It cannot be added or removed later.
                  x-kubernetes-validations:
                    - rule: "[has(self.json), has(self.sqs), has(self.request) || has(self.response) || has(self.schema)].exists_one(x, x)"
                      message: "must have either json, or sqs, or request, response and schema. Write only `json: NAME` for JSON values, only `sqs: NAME` for a job framework, or only the other three for protobuf messages."
                    - rule: has(self.json) || has(self.sqs) || has(self.request) || !(has(self.request) || has(self.response) || has(self.schema))
                      message: "is missing. Add `request: words.v1.Text`, with the full name of your message."
                      fieldPath: .request
                    - rule: has(self.json) || has(self.sqs) || has(self.response) || !(has(self.request) || has(self.response) || has(self.schema))
                      message: "is missing. Add `response: words.v1.Count`, with the full name of your message."
                      fieldPath: .response
                    - rule: has(self.json) || has(self.sqs) || has(self.schema) || !(has(self.request) || has(self.response) || has(self.schema))
                      message: "is missing. Add `schema: { configMapRef: { name: words, key: words.binpb } }`; `spillway up` then reads the .proto files of this folder."
                      fieldPath: .schema
                    - rule: "has(self.json) ? has(oldSelf.json) && self.json == oldSelf.json : !has(oldSelf.json)"
                      message: cannot be changed. Create a resource with another name, and delete this one when its work is done.
                      fieldPath: .json
                    - rule: "has(self.sqs) ? has(oldSelf.sqs) && self.sqs == oldSelf.sqs : !has(oldSelf.sqs)"
                      message: cannot be changed. Create a resource with another name, and delete this one when its work is done.
                      fieldPath: .sqs
                  type: object
                  properties:
                    json:
                      type: string
                      maxLength: 128
                      description: Name of a JSON contract, in place of the other fields. Requests and results are any JSON values. A Demand and a Capability match if they have the same name here. It cannot be changed later.
                      x-kubernetes-validations:
                        - rule: self.matches(r'^[A-Za-z0-9][-._A-Za-z0-9]*$')
                          message: is malformed. Write a name of letters, digits, dots, hyphens and underscores, such as welcome-mail.
                    sqs:
                      type: string
                      maxLength: 128
                      description: Experimental. Name of a queue for a job framework with a driver for Amazon SQS, in place of the other fields. It is a JSON contract that the sidecars also serve on 127.0.0.1:9324. It cannot be changed later.
                      x-kubernetes-validations:
                        - rule: self.matches(r'^[A-Za-z0-9][-._A-Za-z0-9]*$')
                          message: is malformed. Write a name of letters, digits, dots, hyphens and underscores, such as welcome-mail.
                    request:
                      type: string
                      maxLength: 255
                      description: Full name of the request message. It cannot be changed later.
                      x-kubernetes-validations:
                        - rule: self.matches(r'^[A-Za-z_][A-Za-z0-9_]*(\.[A-Za-z_][A-Za-z0-9_]*)*$')
                          message: is malformed. Write a full message name such as images.v1.ThumbnailRequest.
                        - rule: self == oldSelf
                          message: cannot be changed. Create a resource with another name, and delete this one when its work is done.
                    response:
                      type: string
                      maxLength: 255
                      description: Full name of the response message. It cannot be changed later.
                      x-kubernetes-validations:
                        - rule: self.matches(r'^[A-Za-z_][A-Za-z0-9_]*(\.[A-Za-z_][A-Za-z0-9_]*)*$')
                          message: is malformed. Write a full message name such as images.v1.ThumbnailRequest.
                        - rule: self == oldSelf
                          message: cannot be changed. Create a resource with another name, and delete this one when its work is done.
                    schema:
                      type: object
                      description: Where the messages are defined. Write one of the two fields.
                      x-kubernetes-validations:
                        - rule: "[has(self.configMapRef), has(self.descriptorSet)].filter(x, x).size() == 1"
                          message: must have either configMapRef or descriptorSet. Write one of the two.
                      properties:
                        configMapRef:
                          type: object
                          required:
                            - name
                            - key
                          x-kubernetes-map-type: atomic
                          description: "A ConfigMap with the compiled .proto files (a descriptor set). `spillway contract FOLDER` makes it. For `spillway up` write any name and key: it reads the .proto files of the folder."
                          properties:
                            name:
                              type: string
                              maxLength: 253
                              description: Name of the ConfigMap, in the same namespace.
                              x-kubernetes-validations:
                                - rule: self.matches(r'^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                  message: is malformed. Write a name of a to z, 0 to 9, hyphens and dots, such as my-images.
                            key:
                              type: string
                              maxLength: 253
                              description: Key in the ConfigMap under which the descriptor set is, in binaryData or data.
                              x-kubernetes-validations:
                                - rule: self.matches(r'^[-._a-zA-Z0-9]+$')
                                  message: is malformed. Write a key of letters, digits, dots, hyphens and underscores, such as images.binpb.
                        descriptorSet:
                          type: string
                          maxLength: 349528
                          description: The compiled .proto files (a FileDescriptorSet) in base64, at most 256 KiB when decoded.
                          x-kubernetes-validations:
                            - rule: self.matches(r'^[A-Za-z0-9+/]{2,}={0,2}$')
                              message: is malformed. Write bytes in base64.
                selector:
                  type: object
                  description: Pods that ask for this work. Their sidecars share one queue.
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
                desiredProviders:
                  description: Number of worker pods that a queue should have.
                  type: integer
                  minimum: 1
                  maximum: 1000
                  default: 1
                  format: int32
                maxProviders:
                  description: Most workers that a queue accepts.
                  type: integer
                  minimum: 1
                  maximum: 1000
                  format: int32
                lease:
                  type: object
                  description: Time limits of one attempt.
                  x-kubernetes-validations:
                    - rule: "!has(self.progressTimeout) || !has(self.maxRuntime) || duration(self.progressTimeout) <= duration(self.maxRuntime)"
                      message: is above maxRuntime. Lower progressTimeout or raise maxRuntime.
                      fieldPath: .progressTimeout
                  default:
                    duration: 45s
                  properties:
                    duration:
                      type: string
                      maxLength: 32
                      description: A lease ends after this time without a heartbeat. From 1s to 1h.
                      x-kubernetes-validations:
                        - rule: self.matches(r'^([0-9]{1,9}(\.[0-9]{1,3})?(ms|s|m|h)){1,4}$')
                          message: is malformed. Write a duration such as 250ms, 5s or 1h30m.
                        - rule: "!self.matches(r'^([0-9]{1,9}(\\.[0-9]{1,3})?(ms|s|m|h)){1,4}$') || (duration(self) >= duration('1s') && duration(self) <= duration('1h'))"
                          message: is out of range. Write a duration from 1s to 1h.
                      default: 45s
                    maxRuntime:
                      type: string
                      maxLength: 32
                      description: Longest time that one attempt may take. With an sqs contract, the default is 12h. From 1s to 24h.
                      x-kubernetes-validations:
                        - rule: self.matches(r'^([0-9]{1,9}(\.[0-9]{1,3})?(ms|s|m|h)){1,4}$')
                          message: is malformed. Write a duration such as 250ms, 5s or 1h30m.
                        - rule: "!self.matches(r'^([0-9]{1,9}(\\.[0-9]{1,3})?(ms|s|m|h)){1,4}$') || (duration(self) >= duration('1s') && duration(self) <= duration('24h'))"
                          message: is out of range. Write a duration from 1s to 24h.
                    progressTimeout:
                      type: string
                      maxLength: 32
                      description: The application must report progress at least this often. If absent, it need not report any. From 1s to 24h.
                      x-kubernetes-validations:
                        - rule: self.matches(r'^([0-9]{1,9}(\.[0-9]{1,3})?(ms|s|m|h)){1,4}$')
                          message: is malformed. Write a duration such as 250ms, 5s or 1h30m.
                        - rule: "!self.matches(r'^([0-9]{1,9}(\\.[0-9]{1,3})?(ms|s|m|h)){1,4}$') || (duration(self) >= duration('1s') && duration(self) <= duration('24h'))"
                          message: is out of range. Write a duration from 1s to 24h.
                retry:
                  type: object
                  description: What happens after a failed attempt.
                  default:
                    maxAttempts: 35
                    backoff:
                      initial: 200ms
                      factor: 2
                  properties:
                    maxAttempts:
                      description: After this many failed attempts a job is given up. Its state is then `dead`. With the default backoff, 35 attempts take about two hours.
                      type: integer
                      minimum: 1
                      maximum: 100
                      default: 35
                      format: int32
                    backoff:
                      description: Delay before the next attempt. After the n-th failure it is a random time from 0 to min(max, initial × factor^(n − 1)).
                      x-kubernetes-validations:
                        - rule: "!has(self.max) || duration(self.initial) <= duration(self.max)"
                          message: is above max. Lower initial or raise max.
                          fieldPath: .initial
                      type: object
                      default:
                        initial: 200ms
                        factor: 2
                      properties:
                        initial:
                          type: string
                          maxLength: 32
                          description: Longest delay before the second attempt. From 1ms to 1h.
                          x-kubernetes-validations:
                            - rule: self.matches(r'^([0-9]{1,9}(\.[0-9]{1,3})?(ms|s|m|h)){1,4}$')
                              message: is malformed. Write a duration such as 250ms, 5s or 1h30m.
                            - rule: "!self.matches(r'^([0-9]{1,9}(\\.[0-9]{1,3})?(ms|s|m|h)){1,4}$') || (duration(self) >= duration('1ms') && duration(self) <= duration('1h'))"
                              message: is out of range. Write a duration from 1ms to 1h.
                          default: 200ms
                        max:
                          type: string
                          maxLength: 32
                          description: Longest delay before any attempt. From 1ms to 24h.
                          x-kubernetes-validations:
                            - rule: self.matches(r'^([0-9]{1,9}(\.[0-9]{1,3})?(ms|s|m|h)){1,4}$')
                              message: is malformed. Write a duration such as 250ms, 5s or 1h30m.
                            - rule: "!self.matches(r'^([0-9]{1,9}(\\.[0-9]{1,3})?(ms|s|m|h)){1,4}$') || (duration(self) >= duration('1ms') && duration(self) <= duration('24h'))"
                              message: is out of range. Write a duration from 1ms to 24h.
                        factor:
                          description: After each failed attempt, the longest delay is multiplied by this.
                          type: number
                          minimum: 1
                          maximum: 10
                          default: 2
                queue:
                  type: object
                  description: Limits of the queue.
                  default:
                    maxJobs: 100000
                    maxBytes: 256Mi
                    overflow: Refuse
                    standbys: true
                  properties:
                    maxJobs:
                      description: "Most jobs that the queue may have at once: ready, delayed, running, and dead unless `deadLetter.maxJobs` is set. A tenant may have eight times what it leaves free."
                      type: integer
                      minimum: 1
                      maximum: 1000000
                      default: 100000
                      format: int32
                    maxBytes:
                      type: string
                      maxLength: 18
                      description: Most bytes that these jobs may take. With Postgres, it limits only those that the primary has in memory. From 1Ki to 16Gi.
                      x-kubernetes-validations:
                        - rule: self.matches(r'^[0-9]{1,15}(Ki|Mi|Gi)?$')
                          message: is malformed. Write an amount of bytes such as 64Ki, 256Mi or "1048576".
                        - rule: "!self.matches(r'^[0-9]{1,15}(Ki|Mi|Gi)?$') || (quantity(self).compareTo(quantity('1Ki')) >= 0 && quantity(self).compareTo(quantity('16Gi')) <= 0)"
                          message: is out of range. Write an amount of bytes from 1Ki to 16Gi.
                      default: 256Mi
                    overflow:
                      description: "What happens to a new job when the queue is full. Refuse: it is refused with QUEUE_FULL. Wait: the caller waits for room."
                      type: string
                      enum:
                        - Refuse
                        - Wait
                      default: Refuse
                    deadline:
                      type: string
                      maxLength: 32
                      description: Deadline of jobs that are added without one. It is counted from the moment the job can start. If absent, such jobs never expire. From 1s to 168h.
                      x-kubernetes-validations:
                        - rule: self.matches(r'^([0-9]{1,9}(\.[0-9]{1,3})?(ms|s|m|h)){1,4}$')
                          message: is malformed. Write a duration such as 250ms, 5s or 1h30m.
                        - rule: "!self.matches(r'^([0-9]{1,9}(\\.[0-9]{1,3})?(ms|s|m|h)){1,4}$') || (duration(self) >= duration('1s') && duration(self) <= duration('168h'))"
                          message: is out of range. Write a duration from 1s to 168h.
                    standbys:
                      description: "With store Memory: the sidecars of two workers stand by, and keep the queue while the producers cannot. If false, only the pods that the selector matches keep it."
                      type: boolean
                      default: true
                deadLetter:
                  type: object
                  description: How many dead jobs are kept, and for how long.
                  properties:
                    maxJobs:
                      description: Most dead jobs that are kept. Beyond it, the oldest are deleted before their age, first those of a tenant that has most. If absent, none is, and dead jobs count against `queue.maxJobs` and `queue.maxBytes`.
                      type: integer
                      minimum: 0
                      maximum: 1000000
                      format: int32
                    maxAge:
                      type: string
                      maxLength: 32
                      description: How long a dead job is kept. From 1s to 720h. The default is "168h".
                      x-kubernetes-validations:
                        - rule: self.matches(r'^([0-9]{1,9}(\.[0-9]{1,3})?(ms|s|m|h)){1,4}$')
                          message: is malformed. Write a duration such as 250ms, 5s or 1h30m.
                        - rule: "!self.matches(r'^([0-9]{1,9}(\\.[0-9]{1,3})?(ms|s|m|h)){1,4}$') || (duration(self) >= duration('1s') && duration(self) <= duration('720h'))"
                          message: is out of range. Write a duration from 1s to 720h.
                retention:
                  type: object
                  description: How many outcomes are kept, and for how long.
                  properties:
                    maxJobs:
                      description: Most outcomes that are kept. Beyond it, the oldest are deleted before their age, first those of a tenant that has most. If absent, their number has no limit.
                      type: integer
                      minimum: 0
                      maximum: 1000000
                      format: int32
                    maxBytes:
                      type: string
                      maxLength: 18
                      description: Most bytes that these outcomes may take. From 1Ki to 16Gi. The default is "64Mi".
                      x-kubernetes-validations:
                        - rule: self.matches(r'^[0-9]{1,15}(Ki|Mi|Gi)?$')
                          message: is malformed. Write an amount of bytes such as 64Ki, 256Mi or "1048576".
                        - rule: "!self.matches(r'^[0-9]{1,15}(Ki|Mi|Gi)?$') || (quantity(self).compareTo(quantity('1Ki')) >= 0 && quantity(self).compareTo(quantity('16Gi')) <= 0)"
                          message: is out of range. Write an amount of bytes from 1Ki to 16Gi.
                    maxAge:
                      type: string
                      maxLength: 32
                      description: How long an outcome is kept. From 1s to 720h. The default is "1h".
                      x-kubernetes-validations:
                        - rule: self.matches(r'^([0-9]{1,9}(\.[0-9]{1,3})?(ms|s|m|h)){1,4}$')
                          message: is malformed. Write a duration such as 250ms, 5s or 1h30m.
                        - rule: "!self.matches(r'^([0-9]{1,9}(\\.[0-9]{1,3})?(ms|s|m|h)){1,4}$') || (duration(self) >= duration('1s') && duration(self) <= duration('720h'))"
                          message: is out of range. Write a duration from 1s to 720h.
                    keys:
                      type: object
                      description: Idempotency keys whose outcomes were deleted. An add with such a key still gets the first id.
                      properties:
                        maxJobs:
                          description: Most such keys that are kept. Beyond it, the oldest are deleted before their age, first those of a tenant that has most. If absent, none is, and new keys are refused when the memory for keys is full.
                          type: integer
                          minimum: 0
                          maximum: 1000000
                          format: int32
                        maxAge:
                          type: string
                          maxLength: 32
                          description: How long after its add a key is kept. From 1s to 720h. The default is "24h".
                          x-kubernetes-validations:
                            - rule: self.matches(r'^([0-9]{1,9}(\.[0-9]{1,3})?(ms|s|m|h)){1,4}$')
                              message: is malformed. Write a duration such as 250ms, 5s or 1h30m.
                            - rule: "!self.matches(r'^([0-9]{1,9}(\\.[0-9]{1,3})?(ms|s|m|h)){1,4}$') || (duration(self) >= duration('1s') && duration(self) <= duration('720h'))"
                              message: is out of range. Write a duration from 1s to 720h.
                maxRunning:
                  type: object
                  description: How many jobs may run at once.
                  properties:
                    demand:
                      type: integer
                      minimum: 1
                      maximum: 1000000
                      description: Most jobs of the whole queue that run at once.
                      format: int32
                    perTenant:
                      description: Most jobs of one tenant that run at once. Jobs without one count as one tenant. A percentage refers to the slots of the connected workers, rounds down, and is at least 1.
                      x-kubernetes-int-or-string: true
                      x-kubernetes-validations:
                        - rule: "type(self) == int ? self >= 1 && self <= 1000000 : self.matches(r'^(100|[1-9][0-9]?)%$')"
                          message: is not an allowed value. Write a whole number from 1 to 1000000, or a percentage from 1% to 100%.
                rateLimit:
                  type: object
                  description: How fast jobs are given to workers. Every attempt counts, except a parent's look at its batch.
                  properties:
                    demand:
                      type: object
                      required:
                        - perSecond
                      description: The rate of the whole queue.
                      properties:
                        perSecond:
                          type: number
                          minimum: 0.001
                          maximum: 1000000
                          description: Tokens per second. Each attempt takes its job's cost, by default 1.
                          x-kubernetes-validations:
                            - rule: self >= 0.001
                              message: is out of range. Write a number from 0.001 to 1000000.
                        burst:
                          type: integer
                          minimum: 1
                          maximum: 1000000
                          description: The most tokens that are saved in an idle time.
                          default: 1
                          format: int32
                    perTenant:
                      type: object
                      required:
                        - perSecond
                      description: The rate of each tenant. Jobs without one count as one tenant.
                      properties:
                        perSecond:
                          type: number
                          minimum: 0.001
                          maximum: 1000000
                          description: Tokens per second. Each attempt takes its job's cost, by default 1.
                          x-kubernetes-validations:
                            - rule: self >= 0.001
                              message: is out of range. Write a number from 0.001 to 1000000.
                        burst:
                          type: integer
                          minimum: 1
                          maximum: 1000000
                          description: The most tokens that are saved in an idle time.
                          default: 1
                          format: int32
                schedules:
                  maxItems: 32
                  type: array
                  description: Each adds a run at the times of a cron expression. Runs never overlap, and at most one waits. Missed times add one run, with the latest of them.
                  x-kubernetes-validations:
                    - rule: self.all(a, self.exists_one(b, b.name == a.name))
                      message: has a name twice. Give each its own name.
                  items:
                    type: object
                    required:
                      - name
                      - cron
                    description: One schedule.
                    properties:
                      name:
                        type: string
                        maxLength: 63
                        description: Its name in status and metrics.
                        x-kubernetes-validations:
                          - rule: self.matches(r'^[a-z0-9][-a-z0-9]*$')
                            message: is malformed. Write a name of a to z, 0 to 9 and hyphens, such as nightly.
                      cron:
                        type: string
                        minLength: 1
                        maxLength: 128
                        description: Five fields (minute, hour, day of month, month, day of week) such as `30 2 * * *`, or a name such as `@daily`.
                        x-kubernetes-validations:
                          - rule: "!self.matches(r'^\\s*(\\S+\\s+){2}((\\S+\\s+){2})?[*][/]') || self.matches(r'^\\s*(\\S+\\s+){2}(([?]|[*]([/]1)?)\\s|(\\S+\\s+){2}([?]|[*]([/]1)?|[+]\\S*)\\s*$)')"
                            message: has a step after * in one day field, and restricts the other. Kubernetes fires that on the days that match either, and Debian's cron only on those that match both. Write a range such as 1-31/2 for either, and put + before the weekdays for both.
                      timeZone:
                        type: string
                        minLength: 1
                        maxLength: 64
                        description: The time zone of `cron`, such as `Europe/Berlin`.
                        x-kubernetes-validations:
                          - rule: "!self.matches('(?i)^([a-z]{3}|SystemV/.*)$') || self.matches('(?i)^(CET|EET|EST|GMT|HST|MET|MST|PRC|ROC|ROK|UCT|UTC|WET)$')"
                            message: is an abbreviation, which may mean another country than you think. Use an IANA name, such as Europe/London for BST, or America/Los_Angeles for PST.
                        default: UTC
                      request:
                        type: string
                        minLength: 1
                        maxLength: 2048
                        description: The request of each job, as a string of JSON that fits the contract.
                        default: "{}"
                      kind:
                        type: string
                        maxLength: 64
                        description: The kind of each job.
                        x-kubernetes-validations:
                          - rule: self.matches(r'^[-A-Za-z0-9_.:/]+$')
                            message: is malformed. Write a kind of letters, digits and _-.:/, such as resize.
                paused:
                  description: If true, worker pods get no jobs. Jobs can still be added.
                  type: boolean
                  default: false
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
                selectedPods:
                  description: Pods that the selector matches.
                  type: integer
                  minimum: 0
                  maximum: 1000000000000
                  format: int64
                term:
                  type: object
                  required:
                    - number
                    - primary
                    - primarySince
                    - queueId
                  description: "With `store: Memory`: which pods keep the queue. The pods obey it, so never edit it."
                  properties:
                    number:
                      type: integer
                      minimum: 0
                      maximum: 9007199254740991
                      description: Rises with each change of the primary or the backup.
                      format: int64
                    primary:
                      type: object
                      required:
                        - pod
                        - uid
                        - incarnation
                      description: The pod that has the queue.
                      properties:
                        pod:
                          type: string
                          maxLength: 253
                          description: The name of the pod.
                        uid:
                          type: string
                          maxLength: 63
                          description: The uid of the pod.
                        incarnation:
                          type: integer
                          minimum: 0
                          maximum: 9007199254740991
                          description: Which start of its sidecar.
                          format: int64
                    backup:
                      type: object
                      required:
                        - pod
                        - uid
                        - incarnation
                      description: The pod that has its replica. Absent while the primary is alone.
                      properties:
                        pod:
                          type: string
                          maxLength: 253
                          description: The name of the pod.
                        uid:
                          type: string
                          maxLength: 63
                          description: The uid of the pod.
                        incarnation:
                          type: integer
                          minimum: 0
                          maximum: 9007199254740991
                          description: Which start of its sidecar.
                          format: int64
                    primarySince:
                      type: integer
                      minimum: 0
                      maximum: 9007199254740991
                      description: The number of the term in which this pod became the primary.
                      format: int64
                    queueId:
                      type: integer
                      minimum: 0
                      maximum: 9007199254740991
                      description: Changes only when another queue begins.
                      format: int64
                    finishedSince:
                      type: integer
                      minimum: 0
                      maximum: 9007199254740991
                      description: The queues that have ended since this id had no jobs left.
                      format: int64
                    standbys:
                      description: "The pods that may keep the queue while the producers cannot: workers, interim pods, and a primary or backup that is no longer selected."
                      maxItems: 16
                      type: array
                      items:
                        type: object
                        required:
                          - pod
                          - uid
                        description: A standby.
                        properties:
                          pod:
                            type: string
                            maxLength: 253
                            description: The name of the pod.
                          uid:
                            type: string
                            maxLength: 63
                            description: The uid of the pod.
                    eviction:
                      description: The pod whose eviction waits, for at most 10 minutes, because it has the last replica.
                      type: object
                      required:
                        - pod
                        - uid
                        - since
                      properties:
                        pod:
                          type: string
                          maxLength: 253
                          description: The name of the pod.
                        uid:
                          type: string
                          maxLength: 63
                          description: The uid of the pod.
                        since:
                          type: string
                          maxLength: 64
                          description: When it was first refused.
                          format: date-time
                    closed:
                      description: The queue has ended, and any loss was reported. The next pod begins another.
                      type: boolean
                jobs:
                  type: object
                  description: Number of jobs in each state. Updated every 30 s at most.
                  properties:
                    ready:
                      description: Jobs that wait for a worker pod.
                      type: integer
                      minimum: 0
                      maximum: 1000000000000
                      format: int64
                    delayed:
                      description: Jobs that wait for their start time or for the next attempt.
                      type: integer
                      minimum: 0
                      maximum: 1000000000000
                      format: int64
                    running:
                      description: Jobs that a worker runs, or has leased ahead.
                      type: integer
                      minimum: 0
                      maximum: 1000000000000
                      format: int64
                    done:
                      description: Finished jobs whose result is kept.
                      type: integer
                      minimum: 0
                      maximum: 1000000000000
                      format: int64
                    dead:
                      description: "Dead jobs that are kept: they were given up."
                      type: integer
                      minimum: 0
                      maximum: 1000000000000
                      format: int64
                    cancelled:
                      description: Cancelled jobs whose outcome is kept.
                      type: integer
                      minimum: 0
                      maximum: 1000000000000
                      format: int64
                    expired:
                      description: Jobs whose deadline passed and whose outcome is kept.
                      type: integer
                      minimum: 0
                      maximum: 1000000000000
                      format: int64
                oldestReadySince:
                  type: string
                  maxLength: 64
                  description: Since when the oldest ready job waits. Absent if no job is ready.
                  format: date-time
                connectedWorkers:
                  description: Connected worker pods.
                  type: integer
                  minimum: 0
                  maximum: 1000000000000
                  format: int64
                workerDeficit:
                  description: How many worker pods are missing to reach desiredProviders.
                  type: integer
                  minimum: 0
                  maximum: 1000000000000
                  format: int64
                losses:
                  description: Queues that were lost in the last hour, the latest 50.
                  maxItems: 50
                  type: array
                  items:
                    type: object
                    required:
                      - pod
                      - start
                      - cause
                      - time
                    description: A queue that was lost.
                    properties:
                      pod:
                        type: string
                        maxLength: 253
                        description: The pod that had the queue.
                      start:
                        type: string
                        maxLength: 96
                        description: The uid of the pod, and which start of its sidecar.
                      cause:
                        type: string
                        enum:
                          - PairEnded
                          - OldReplica
                          - Recreated
                          - Stranded
                        description: "What happened. PairEnded: the primary and the backup have both ended. OldReplica: the same, but another pod had some of the jobs. Recreated: the Demand was deleted, and created again with another store or contract. Stranded: the same, but the jobs are still in PostgreSQL."
                      jobs:
                        description: Unfinished jobs in the queue, as last reported. Absent if that is unknown.
                        type: integer
                        minimum: 0
                        maximum: 9007199254740991
                        format: int64
                      deadJobs:
                        description: Dead jobs in the queue, as last reported. Absent if none.
                        type: integer
                        minimum: 0
                        maximum: 9007199254740991
                        format: int64
                      time:
                        type: string
                        maxLength: 64
                        description: When it happened.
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
      additionalPrinterColumns:
        - name: Ready
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].status
          description: Whether it works.
        - name: Reason
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].reason
          description: Why it works or does not work.
        - name: Store
          type: string
          jsonPath: .spec.store
          description: Where the jobs are.
        - name: Jobs-Ready
          type: integer
          jsonPath: .status.jobs.ready
          description: Jobs that wait for a worker.
        - name: Jobs-Running
          type: integer
          jsonPath: .status.jobs.running
          description: Jobs that a worker runs, or has leased ahead.
        - name: Jobs-Dead
          type: integer
          jsonPath: .status.jobs.dead
          description: "Dead jobs that are kept: they were given up."
        - name: Workers
          type: integer
          jsonPath: .status.connectedWorkers
          description: Connected workers.
        - name: Jobs-Delayed
          type: integer
          jsonPath: .status.jobs.delayed
          description: Jobs that wait for their start time or for the next attempt.
          priority: 1
        - name: Oldest
          type: date
          jsonPath: .status.oldestReadySince
          description: How long the oldest ready job has waited.
          priority: 1
        - name: Primary
          type: string
          jsonPath: .status.term.primary.pod
          description: The pod that has the queue in memory.
          priority: 1
        - name: Backup
          type: string
          jsonPath: .status.term.backup.pod
          description: The pod that has its replica.
          priority: 1
        - name: Deficit
          type: integer
          jsonPath: .status.workerDeficit
          description: How many workers are missing.
          priority: 1
        - name: Paused
          type: boolean
          jsonPath: .spec.paused
          description: Whether the Demand is paused.
          priority: 1
        - name: JSON
          type: string
          jsonPath: .spec.contract.json
          description: The name of a JSON contract.
          priority: 1
        - name: SQS
          type: string
          jsonPath: .spec.contract.sqs
          description: The name of an SQS queue.
          priority: 1
        - name: Request
          type: string
          jsonPath: .spec.contract.request
          description: The request message.
          priority: 1
        - name: Response
          type: string
          jsonPath: .spec.contract.response
          description: The response message.
          priority: 1
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
          description: Time since it was created.
      selectableFields:
        - jsonPath: .spec.contract.json
        - jsonPath: .spec.contract.sqs
        - jsonPath: .spec.contract.request
        - jsonPath: .spec.contract.response
        - jsonPath: .spec.paused
{{- end }}
