# Generated from src/policy/api.ts or src/extras/fences/api.ts by `npm run generate`. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  labels:
    app.kubernetes.io/part-of: lockwarden
  name: lockfences.lockwarden.dev
spec:
  group: lockwarden.dev
  names:
    categories:
      - lockwarden
    kind: LockFence
    listKind: LockFenceList
    plural: lockfences
    shortNames:
      - fence
    singular: lockfence
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - description: The Lease.
          jsonPath: .spec.lock
          name: Lock
          type: string
        - description: How late writes are handled. Empty means Deny.
          jsonPath: .spec.enforcement
          name: Enforcement
          type: string
        - description: Whether the fence is enforced.
          jsonPath: .status.conditions[?(@.type=="Ready")].status
          name: Ready
          type: string
      name: v1alpha1
      schema:
        openAPIV3Schema:
          description:
            LockFence lists the resources that only the holder of a lock may write, so that the API server
            rejects late writes of an old leader.
          properties:
            apiVersion:
              description: '`lockwarden.dev/v1alpha1`.'
              type: string
            kind:
              description: The kind of policy.
              type: string
            metadata:
              type: object
            spec:
              description: The lock, its candidates, and the protected resources.
              properties:
                candidates:
                  description: The pods that take part in the election. The fence never rejects other clients.
                  properties:
                    serviceAccount:
                      description: The ServiceAccount of the candidates, in the namespace of the fence.
                      maxLength: 253
                      pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                      type: string
                    workload:
                      description:
                        'The Deployment, StatefulSet or DaemonSet that runs the candidates. Default: the name of the
                        ServiceAccount.'
                      maxLength: 253
                      nullable: true
                      pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                      type: string
                  required:
                    - serviceAccount
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                enforcement:
                  description:
                    'How a candidate’s write is handled while another one leads: Deny rejects it, Warn allows it with
                    a warning to the client, and Audit only records it in the audit log. Default: Deny.'
                  enum:
                    - Deny
                    - Warn
                    - Audit
                  nullable: true
                  type: string
                lock:
                  description: The name of the election’s Lease, in the namespace of the fence.
                  maxLength: 253
                  pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                  type: string
                writes:
                  description: The resources that a candidate may not write while another one leads.
                  items:
                    properties:
                      apiGroups:
                        description: API groups, such as `apps`. An empty string is the core group, which is the default.
                        items:
                          maxLength: 253
                          pattern: ^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$
                          type: string
                        maxItems: 32
                        minItems: 1
                        nullable: true
                        type: array
                      namespaces:
                        description: 'Protects only objects in these namespaces. Default: no restriction.'
                        items:
                          maxLength: 253
                          pattern: ^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$
                          type: string
                        maxItems: 32
                        minItems: 1
                        nullable: true
                        type: array
                      objects:
                        additionalProperties:
                          nullable: true
                          pattern: ^([A-Za-z0-9]([-\w.]{0,61}[A-Za-z0-9])?)?$
                          type: string
                        description: Protects only objects that have all of these labels.
                        nullable: true
                        type: object
                      resources:
                        description:
                          Plural resource names, such as `deployments`, or `*` for all resources of these groups.
                          Subresources are included. Leases and Events are never protected.
                        items:
                          maxLength: 253
                          pattern: ^(\*|[a-z0-9]([-.a-z0-9]*[a-z0-9])?)$
                          type: string
                        maxItems: 32
                        minItems: 1
                        type: array
                    required:
                      - resources
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  maxItems: 32
                  minItems: 1
                  type: array
              required:
                - lock
                - candidates
                - writes
              type: object
              x-kubernetes-preserve-unknown-fields: true
            status:
              default:
                observedGeneration: 0
              properties:
                conditions:
                  description: The current conditions of this object.
                  items:
                    properties:
                      lastTransitionTime:
                        description: When the status last changed.
                        format: date-time
                        type: string
                      message:
                        description: A human-readable explanation of the status.
                        maxLength: 32768
                        type: string
                      observedGeneration:
                        description: The generation that this condition describes.
                        format: int64
                        minimum: 0
                        type: integer
                      reason:
                        description: A machine-readable reason for the status.
                        maxLength: 1024
                        minLength: 1
                        type: string
                      status:
                        description: The status of the condition.
                        enum:
                          - 'True'
                          - 'False'
                          - Unknown
                        type: string
                      type:
                        description:
                          Ready, Conflicted, Invalid, StandIn, EarlyRelease, Enforcing, LocksOut, Mistaken or HasWarnings.
                          Enforcing is True if each known theft of the policy’s locks is rejected now. A
                          LockFence has only Ready.
                        maxLength: 316
                        type: string
                    required:
                      - type
                      - status
                      - lastTransitionTime
                      - reason
                      - message
                    type: object
                  maxItems: 16
                  type: array
                  x-kubernetes-list-map-keys:
                    - type
                  x-kubernetes-list-type: map
                lastValid:
                  description: The last valid version. It stays in force while the fence is invalid.
                  properties:
                    generation:
                      description: The generation of that version.
                      format: int64
                      minimum: 0
                      type: integer
                    spec:
                      description: Its `spec`, as JSON.
                      type: string
                  required:
                    - generation
                    - spec
                  type: object
                observedGeneration:
                  description: The generation that this status describes.
                  format: int64
                  minimum: 0
                  type: integer
              type: object
          required:
            - spec
          type: object
          x-kubernetes-preserve-unknown-fields: true
      served: true
      storage: true
      subresources:
        status: {}
