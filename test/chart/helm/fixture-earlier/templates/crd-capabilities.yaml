apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: capabilities.spillway.dev
  annotations:
    helm.sh/resource-policy: keep
spec:
  group: spillway.dev
  scope: Namespaced
  names:
    kind: Capability
    listKind: CapabilityList
    plural: capabilities
    singular: capability
    shortNames:
      - cap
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
          required:
            - spec
          properties:
            apiVersion:
              type: string
            kind:
              type: string
            metadata:
              type: object
              properties:
                name:
                  type: string
                  minLength: 1
                  maxLength: 63
                  pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
            spec:
              type: object
              required:
                - contract
                - selector
              properties:
                contract:
                  type: object
                  required:
                    - request
                    - response
                    - schema
                  properties:
                    request:
                      type: string
                      maxLength: 255
                    response:
                      type: string
                      maxLength: 255
                    schema:
                      type: object
                      properties:
                        configMapRef:
                          type: object
                          required:
                            - name
                            - key
                          x-kubernetes-map-type: atomic
                          properties:
                            name:
                              type: string
                              maxLength: 253
                            key:
                              type: string
                              maxLength: 253
                        descriptorSet:
                          type: string
                          maxLength: 349528
                selector:
                  type: object
                  x-kubernetes-map-type: atomic
                  properties:
                    matchLabels:
                      type: object
                      maxProperties: 16
                      additionalProperties:
                        type: string
                        maxLength: 63
                    matchExpressions:
                      maxItems: 16
                      type: array
                      items:
                        type: object
                        required:
                          - key
                          - operator
                        properties:
                          key:
                            type: string
                            maxLength: 317
                          operator:
                            type: string
                            enum:
                              - In
                              - NotIn
                              - Exists
                              - DoesNotExist
                          values:
                            maxItems: 16
                            type: array
                            items:
                              type: string
                              maxLength: 63
                concurrency:
                  type: integer
                  minimum: 1
                  maximum: 1000
                  default: 1
                  format: int32
                maxDemands:
                  type: integer
                  minimum: 1
                  maximum: 1000
                  default: 8
                  format: int32
                deliver:
                  type: object
                  required:
                    - port
                  properties:
                    port:
                      type: integer
                      minimum: 1
                      maximum: 65535
                      format: int32
                    path:
                      type: string
                      maxLength: 1024
                      default: /
                    readyPath:
                      type: string
                      maxLength: 1024
            status:
              type: object
              properties:
                observedGeneration:
                  type: integer
                  minimum: 0
                  maximum: 9007199254740991
                  format: int64
                selectedPods:
                  type: integer
                  minimum: 0
                  maximum: 1000000000000
                  format: int64
                workers:
                  type: integer
                  minimum: 0
                  maximum: 1000000000000
                  format: int64
                connections:
                  type: integer
                  minimum: 0
                  maximum: 1000000000000
                  format: int64
                running:
                  type: integer
                  minimum: 0
                  maximum: 1000000000000
                  format: int64
                multicast:
                  type: object
                  properties:
                    reachable:
                      type: integer
                      minimum: 0
                      maximum: 1000000000000
                      format: int64
                    unreachable:
                      type: integer
                      minimum: 0
                      maximum: 1000000000000
                      format: int64
                scale:
                  type: object
                  properties:
                    currentReplicas:
                      type: integer
                      minimum: 0
                      maximum: 1000000000000
                      format: int64
                    desiredReplicas:
                      type: integer
                      minimum: 0
                      maximum: 1000000000000
                      format: int64
                    quiescingPods:
                      type: integer
                      minimum: 0
                      maximum: 1000000000000
                      format: int64
                    idleSince:
                      type: string
                      maxLength: 64
                      format: date-time
                    lastScaleTime:
                      type: string
                      maxLength: 64
                      format: date-time
                conditions:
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
                    properties:
                      type:
                        type: string
                        minLength: 1
                        maxLength: 64
                        pattern: ^[A-Z][A-Za-z]*$
                      status:
                        type: string
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                      observedGeneration:
                        type: integer
                        minimum: 0
                        maximum: 9007199254740991
                        format: int64
                      lastTransitionTime:
                        type: string
                        maxLength: 64
                        format: date-time
                      reason:
                        type: string
                        minLength: 1
                        maxLength: 64
                        pattern: ^[A-Z][A-Za-z]*$
                      message:
                        type: string
                        maxLength: 32768
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Ready
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].status
        - name: Reason
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].reason
      selectableFields:
        - jsonPath: .spec.contract.request
        - jsonPath: .spec.contract.response
