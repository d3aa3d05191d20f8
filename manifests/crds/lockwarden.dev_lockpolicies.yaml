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
  name: lockpolicies.lockwarden.dev
spec:
  group: lockwarden.dev
  names:
    categories:
      - lockwarden
    kind: LockPolicy
    listKind: LockPolicyList
    plural: lockpolicies
    shortNames:
      - lockpol
    singular: lockpolicy
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - description: How violations are handled. Empty if inherited from less specific policies.
          jsonPath: .spec.enforcement
          name: Enforcement
          type: string
        - description: The number of locks that the policy applies to.
          jsonPath: .status.locksMatched
          name: Locks
          type: integer
        - description: The number of writes rejected under this policy.
          jsonPath: .status.rejections
          name: Rejections
          type: integer
        - description: Whether the policy is in force.
          jsonPath: .status.conditions[?(@.type=="Ready")].status
          name: Ready
          type: string
        - description: How long the policy has existed.
          jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
      name: v1alpha1
      schema:
        openAPIV3Schema:
          description: LockPolicy configures the protection of leader-election locks in its namespace.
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
              description: Selects locks in the namespace, and configures their protection.
              properties:
                candidates:
                  description: Who may take the lock. Renewals by the current holder are not checked.
                  nullable: true
                  properties:
                    holder:
                      description:
                        'How the holder identity must match the pod that the requester’s token is bound to
                        (HolderMismatch). Any: no check. PodName: it equals the pod name. PodNamePrefix: it
                        starts with the pod name. Default: Any.'
                      enum:
                        - Any
                        - PodName
                        - PodNamePrefix
                      nullable: true
                      type: string
                    holderExpression:
                      description:
                        A CEL expression that must be true when the lock is taken (HolderMismatch). It has the same
                        variables as `conditions`.
                      maxLength: 1024
                      minLength: 1
                      nullable: true
                      type: string
                    serviceAccounts:
                      description:
                        ServiceAccounts that may take the lock (CandidateNotAllowed), as `namespace/name`. A LockPolicy
                        also accepts `name` for one in its own namespace.
                      items:
                        maxLength: 506
                        pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?\/)?[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                        type: string
                      maxItems: 64
                      minItems: 1
                      nullable: true
                      type: array
                  type: object
                  x-kubernetes-map-type: atomic
                  x-kubernetes-preserve-unknown-fields: true
                conditions:
                  description:
                    Additional conditions for writes that change the state of the lock, except renewals
                    (ConditionNotMet). The conditions of all matching policies apply.
                  items:
                    properties:
                      expression:
                        description:
                          'A CEL expression that must be true. Variables: `operation`, `transition`, `lock` (kind,
                          namespace, name), `before` and `after` (held, holder, leaseDurationSeconds,
                          transitions), `lease` (state, elapsedSeconds, remainingSeconds), `requester`
                          (username, groups, serviceAccount, pod). The function `like(text, pattern)` matches
                          a pattern, in which `*` stands for zero or more characters.'
                        maxLength: 1024
                        minLength: 1
                        type: string
                      message:
                        description: 'The denial message. Default: the expression.'
                        maxLength: 256
                        type: string
                      name:
                        description: The name of the condition, shown in messages.
                        maxLength: 63
                        pattern: ^[A-Za-z]([-_A-Za-z0-9]*[A-Za-z0-9])?$
                        type: string
                    required:
                      - name
                      - expression
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  maxItems: 16
                  nullable: true
                  type: array
                  x-kubernetes-list-map-keys:
                    - name
                  x-kubernetes-list-type: map
                deadHolder:
                  description: How to handle a Lease whose holder dies before it expires.
                  nullable: true
                  properties:
                    action:
                      description:
                        'Wait lets the lease expire. Record also reports when the lock could have been released. Release
                        releases it once the kubelet reports that the holder’s process has ended.
                        ReleaseSilent also releases it without proof after two missed renewals, if a LockFence
                        rejects late writes of the old leader. Default: Wait.'
                      enum:
                        - Wait
                        - Record
                        - Release
                        - ReleaseSilent
                      nullable: true
                      type: string
                    container:
                      description: The container that runs the election. If unset, all containers of the pod must have ended.
                      maxLength: 63
                      nullable: true
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                  type: object
                  x-kubernetes-map-type: atomic
                  x-kubernetes-preserve-unknown-fields: true
                deletion:
                  description:
                    How the deletion of a live lock is handled. Tombstone allows it, and protects the name until the
                    lease would have expired. Deny rejects it.
                  enum:
                    - Tombstone
                    - Deny
                  nullable: true
                  type: string
                enforcement:
                  description:
                    'How violations are handled: Deny rejects them, Warn allows them with a warning to the client,
                    and Audit only records them. This is an upper limit: rules that only warn in the profile
                    still only warn under Deny. Inherited if unset; the built-in default is Deny.'
                  enum:
                    - Deny
                    - Warn
                    - Audit
                  nullable: true
                  type: string
                exempt:
                  description:
                    Users and groups that get a warning instead of a rejection, for emergency access. Replaces both
                    inherited lists.
                  nullable: true
                  properties:
                    groups:
                      description: Exact group names.
                      items:
                        maxLength: 256
                        minLength: 1
                        type: string
                      maxItems: 64
                      nullable: true
                      type: array
                    users:
                      description: Exact user names. That of a ServiceAccount is `system:serviceaccount:NAMESPACE:NAME`.
                      items:
                        maxLength: 256
                        minLength: 1
                        type: string
                      maxItems: 64
                      nullable: true
                      type: array
                  type: object
                  x-kubernetes-map-type: atomic
                  x-kubernetes-preserve-unknown-fields: true
                failurePolicy:
                  description:
                    How the API server handles writes to these locks, except renewals, while lockwarden does not
                    answer. Ignore lets most pass, but usually no early takeover of a Lease. Fail applies to
                    their whole namespace. Inherited if unset; the built-in default is Ignore.
                  enum:
                    - Ignore
                    - Fail
                  nullable: true
                  type: string
                inspectRenewals:
                  description:
                    Whether plain renewals are also reviewed, at the cost of one webhook call each. Inherited if
                    unset; the built-in default is false.
                  nullable: true
                  type: boolean
                leaseDuration:
                  description: Limits the duration when a lock is taken or its lease is lengthened (LeaseDurationOutOfBounds).
                  nullable: true
                  properties:
                    max:
                      description: 'The longest allowed lease duration. Numbers with units: `500ms`, `15s`, `1m30s`.'
                      maxLength: 16
                      nullable: true
                      pattern: ^(?:\d{1,6}(?:\.\d{1,3})?(?:ms|s|m|h))+$
                      type: string
                    min:
                      description: 'The shortest allowed lease duration. Numbers with units: `500ms`, `15s`, `1m30s`.'
                      maxLength: 16
                      nullable: true
                      pattern: ^(?:\d{1,6}(?:\.\d{1,3})?(?:ms|s|m|h))+$
                      type: string
                  type: object
                  x-kubernetes-map-type: atomic
                  x-kubernetes-preserve-unknown-fields: true
                  x-kubernetes-validations:
                    - message: min must not be longer than max
                      rule: '!has(self.min) || !has(self.max) || duration(self.min) <= duration(self.max)'
                match:
                  description: 'Selects locks in this namespace. Default: all.'
                  nullable: true
                  properties:
                    excludeNames:
                      description: The lock names that this policy skips. Other policies and the defaults still apply.
                      items:
                        description: A name, in which `*` matches zero or more characters.
                        maxLength: 253
                        minLength: 1
                        pattern: ^[a-z0-9*]([-.a-z0-9*]*[a-z0-9*])?$
                        type: string
                      maxItems: 64
                      minItems: 1
                      nullable: true
                      type: array
                    kinds:
                      description: 'The kinds of lock to match. Default: all.'
                      items:
                        enum:
                          - Lease
                          - ConfigMap
                          - Endpoints
                        type: string
                      maxItems: 3
                      minItems: 1
                      nullable: true
                      type: array
                      x-kubernetes-list-type: set
                    names:
                      description:
                        'The lock names to match; * stands for any characters. An edit cannot remove the list, so write
                        `*` to widen it to all locks. Default: all.'
                      items:
                        description: A name, in which `*` matches zero or more characters.
                        maxLength: 253
                        minLength: 1
                        pattern: ^[a-z0-9*]([-.a-z0-9*]*[a-z0-9*])?$
                        type: string
                      maxItems: 64
                      minItems: 1
                      nullable: true
                      type: array
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                message:
                  description: Text that is added to each denial, such as whom to contact.
                  maxLength: 256
                  minLength: 1
                  type: string
                profile:
                  description:
                    'Compatible suits clients of every language. Strict also rejects what client-go never writes:
                    early takeovers from a dead holder, odd transition counts, acquire times that change on a
                    renewal, renew times that go backwards or are far from the API server’s time.'
                  enum:
                    - Compatible
                    - Strict
                  nullable: true
                  type: string
                rules:
                  description: Enforcement per rule. Overrides `enforcement` and `profile`.
                  items:
                    properties:
                      enforcement:
                        description: How violations of this rule are handled.
                        enum:
                          - Deny
                          - Warn
                          - Audit
                        type: string
                      reason:
                        description: The rule, identified by the reason in its denials.
                        enum:
                          - PrematureTakeover
                          - PrematureRecreation
                          - HandedOn
                          - DeadHolderTakeover
                          - LockOfAnotherKind
                          - StaleRenewTime
                          - StrippedTiming
                          - StrippedRecord
                          - ForeignRelease
                          - ForeignRenewal
                          - DuplicateIdentity
                          - EvidenceTampered
                          - LiveLockDeleted
                          - UncertainExpiry
                          - UntimedRecord
                          - UnreadableRecord
                          - RenewTimeSkewed
                          - RenewTimeBackward
                          - TransitionsOdd
                          - AcquireTimeChanged
                          - LeaseDurationOutOfBounds
                          - CandidateNotAllowed
                          - HolderMismatch
                          - ConditionNotMet
                          - CouldNotJudge
                        type: string
                    required:
                      - reason
                      - enforcement
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  maxItems: 64
                  minItems: 1
                  nullable: true
                  type: array
                  x-kubernetes-list-map-keys:
                    - reason
                  x-kubernetes-list-type: map
                staleRenewTime:
                  description:
                    How a new holder is handled whose renew time is more than its lease behind, or who keeps the last
                    holder’s times (StaleRenewTime). Delay rejects a slow clock until two leases after the
                    last renewal, and only warns of it on a free or new lock. Deny always rejects it, so the
                    lock can stay without a leader, and its backup cannot be restored. Inherited if unset; the
                    built-in default is Delay.
                  enum:
                    - Delay
                    - Deny
                  nullable: true
                  type: string
                tolerance:
                  description:
                    'How long before it expires a lease may be taken over, at most 10s. Inherited if unset; the
                    built-in default is 1s. Numbers with units: `500ms`, `15s`, `1m30s`.'
                  maxLength: 16
                  nullable: true
                  pattern: ^(?:\d{1,6}(?:\.\d{1,3})?(?:ms|s|m|h))+$
                  type: string
                  x-kubernetes-validations:
                    - message: at most 10s
                      rule: duration(self) <= duration('10s')
              type: object
              x-kubernetes-preserve-unknown-fields: true
              x-kubernetes-validations:
                - message:
                    "this edit would widen the policy, because `match.names` or `match.kinds` is removed, blank or
                    misspelt: for all locks, write `names: ['*']` under `match`; for none, delete the policy"
                  rule:
                    has(self.match) && has(self.match.names) || !(has(oldSelf.match) && has(oldSelf.match.names) && !('*' in
                    oldSelf.match.names)) && !(has(oldSelf.match) && has(oldSelf.match.kinds) &&
                    !(has(self.match) && has(self.match.kinds)))
            status:
              default:
                observedGeneration: 0
              description: The state of the policy, as observed by lockwarden.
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
                  description: The last valid version. It stays in force while the policy is invalid, also after a restart.
                  properties:
                    checks:
                      description: For `review --may-enforce`, once the policy has been edited.
                      properties:
                        hash:
                          description: A hash of the `spec` without its messages.
                          maxLength: 64
                          type: string
                        since:
                          description: When that last changed.
                          maxLength: 64
                          type: string
                      required:
                        - hash
                        - since
                      type: object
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
                locksMatched:
                  description: The number of locks that the policy applies to.
                  format: int64
                  minimum: 0
                  type: integer
                observedGeneration:
                  description: The generation that this status describes.
                  format: int64
                  minimum: 0
                  type: integer
                rejections:
                  description: The number of writes rejected because of this policy.
                  format: int64
                  minimum: 0
                  type: integer
                releaseDeniedIn:
                  description: The namespaces in which lockwarden lacks the permission to release this policy’s locks early.
                  items:
                    maxLength: 63
                    type: string
                  type: array
              type: object
          required:
            - spec
          type: object
          x-kubernetes-preserve-unknown-fields: true
      served: true
      storage: true
      subresources:
        status: {}
