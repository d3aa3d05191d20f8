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
  name: clusterlockpolicies.lockwarden.dev
spec:
  group: lockwarden.dev
  names:
    categories:
      - lockwarden
    kind: ClusterLockPolicy
    listKind: ClusterLockPolicyList
    plural: clusterlockpolicies
    shortNames:
      - clockpol
    singular: clusterlockpolicy
  scope: Cluster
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
          description:
            ClusterLockPolicy configures the protection of leader-election locks across the cluster, and sets
            minimum requirements for LockPolicies.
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
              description: Selects locks in the cluster, and configures their protection.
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
                floor:
                  description: Minimum requirements that a LockPolicy cannot weaken.
                  nullable: true
                  properties:
                    enforcement:
                      description:
                        'The weakest enforcement that a LockPolicy may set. A write that the ClusterLockPolicies reject
                        gets at least this enforcement, whichever fields a LockPolicy sets. Default: the
                        strictest that this policy sets in `enforcement` or `rules`, and Deny if it has no
                        `enforcement`.'
                      enum:
                        - Deny
                        - Warn
                        - Audit
                      nullable: true
                      type: string
                    exemptions:
                      description: 'Whether a LockPolicy may exempt users and groups. Default: Forbidden.'
                      enum:
                        - Allowed
                        - Forbidden
                      nullable: true
                      type: string
                    rules:
                      description: The weakest enforcement that a LockPolicy may set, per rule.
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
                    toleranceMax:
                      description:
                        'The longest tolerance that a LockPolicy may set. If unset, the floor keeps the tolerance of the
                        ClusterLockPolicies. Numbers with units: `500ms`, `15s`, `1m30s`.'
                      maxLength: 16
                      nullable: true
                      pattern: ^(?:\d{1,6}(?:\.\d{1,3})?(?:ms|s|m|h))+$
                      type: string
                  type: object
                  x-kubernetes-map-type: atomic
                  x-kubernetes-preserve-unknown-fields: true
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
                  description:
                    Selects locks in the cluster. A new policy needs `namespaces`, or a `namespaceSelector` that is
                    not empty.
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
                    excludeNamespaces:
                      description: The namespaces that this policy skips. Other policies and the defaults still apply.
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
                    namespaceSelector:
                      description: Restricts the matched namespaces by label.
                      nullable: true
                      properties:
                        matchExpressions:
                          description: Requirements that must all be met.
                          items:
                            properties:
                              key:
                                description: The label’s key.
                                maxLength: 317
                                minLength: 1
                                type: string
                              operator:
                                description: How the label is compared.
                                enum:
                                  - In
                                  - NotIn
                                  - Exists
                                  - DoesNotExist
                                type: string
                              values:
                                description: The label values. Required for In and NotIn, and not allowed otherwise.
                                items:
                                  maxLength: 63
                                  type: string
                                maxItems: 64
                                nullable: true
                                type: array
                            required:
                              - key
                              - operator
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                            x-kubernetes-validations:
                              - message: values go with In and NotIn, and only with those
                                rule: (self.operator in ['In', 'NotIn']) == (has(self.values) && size(self.values) > 0)
                          maxItems: 64
                          nullable: true
                          type: array
                        matchLabels:
                          additionalProperties:
                            maxLength: 63
                            nullable: true
                            type: string
                          description: Labels that the namespace must have, with these values.
                          nullable: true
                          type: object
                      type: object
                      x-kubernetes-map-type: atomic
                      x-kubernetes-preserve-unknown-fields: true
                      x-kubernetes-validations:
                        - message:
                            'this edit would widen the policy, because it leaves the selector empty: for all of
                            `match.namespaces`, delete `namespaceSelector`'
                          rule:
                            has(self.matchLabels) && size(self.matchLabels) > 0 || has(self.matchExpressions) &&
                            size(self.matchExpressions) > 0 || !(has(oldSelf.matchLabels) &&
                            size(oldSelf.matchLabels) > 0 || has(oldSelf.matchExpressions) &&
                            size(oldSelf.matchExpressions) > 0)
                    namespaces:
                      description:
                        The namespaces to match; * stands for any characters, so `*` alone means the whole cluster.
                        Required unless there is a namespaceSelector. Namespaces that lockwarden skips by
                        default, such as kube-system and kube-public, match only by their full name.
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
                    "a ClusterLockPolicy must say where it applies, and `metadata.namespace` does not count, nor does a
                    key that lacks the space after its colon: list the namespaces in `spec.match.namespaces`,
                    or give a `namespaceSelector` that is not empty; for the whole cluster, write `namespaces:
                    ['*']` under `match`"
                  messageExpression: 'has(self.match) && size(dyn(self.match)) > size([has(self.match.kinds),
                    has(self.match.names), has(self.match.excludeNames), has(self.match.namespaces),
                    has(self.match.excludeNamespaces), has(self.match.namespaceSelector)].filter(each, each))
                    ? "a ClusterLockPolicy must say where it applies, and `spec.match` has a misspelt or
                    blank field, such as `namespace` for `namespaces`, which `lockwarden lint` names: list the
                    namespaces in `spec.match.namespaces`, or give a `namespaceSelector` that is not empty;
                    for the whole cluster, write `namespaces: [''*'']` under `match`" : size(dyn(self)) >
                    size([has(self.match), has(self.enforcement), has(self.profile), has(self.rules),
                    has(self.tolerance), has(self.leaseDuration), has(self.candidates), has(self.deletion),
                    has(self.staleRenewTime), has(self.exempt), has(self.conditions),
                    has(self.inspectRenewals), has(self.deadHolder), has(self.failurePolicy),
                    has(self.message), has(self.floor)].filter(each, each)) ? "a ClusterLockPolicy must say
                    where it applies, and `spec` has a misspelt or blank field, such as `namespaces` outside
                    `match`, which `lockwarden lint` names: list the namespaces in `spec.match.namespaces`, or
                    give a `namespaceSelector` that is not empty; for the whole cluster, write `namespaces:
                    [''*'']` under `match`" : "a ClusterLockPolicy must say where it applies, and
                    `metadata.namespace` does not count, nor does a key that lacks the space after its colon:
                    list the namespaces in `spec.match.namespaces`, or give a `namespaceSelector` that is not
                    empty; for the whole cluster, write `namespaces: [''*'']` under `match`"'
                  optionalOldSelf: true
                  rule:
                    has(self.match) && has(self.match.namespaces) || has(self.match) && has(self.match.namespaceSelector) &&
                    has(self.match.namespaceSelector.matchLabels) &&
                    size(self.match.namespaceSelector.matchLabels) > 0 || has(self.match) &&
                    has(self.match.namespaceSelector) && has(self.match.namespaceSelector.matchExpressions) &&
                    size(self.match.namespaceSelector.matchExpressions) > 0 || oldSelf.hasValue() &&
                    !(has(oldSelf.value().match) && dyn(oldSelf.value().match) != null &&
                    has(oldSelf.value().match.namespaces) && dyn(oldSelf.value().match.namespaces) != null &&
                    !(size(oldSelf.value().match.namespaces) == 1 && oldSelf.value().match.namespaces[0] ==
                    '*') || has(oldSelf.value().match) && dyn(oldSelf.value().match) != null &&
                    has(oldSelf.value().match.namespaceSelector) &&
                    dyn(oldSelf.value().match.namespaceSelector) != null &&
                    has(oldSelf.value().match.namespaceSelector.matchLabels) &&
                    dyn(oldSelf.value().match.namespaceSelector.matchLabels) != null &&
                    size(oldSelf.value().match.namespaceSelector.matchLabels) > 0 ||
                    has(oldSelf.value().match) && dyn(oldSelf.value().match) != null &&
                    has(oldSelf.value().match.namespaceSelector) &&
                    dyn(oldSelf.value().match.namespaceSelector) != null &&
                    has(oldSelf.value().match.namespaceSelector.matchExpressions) &&
                    dyn(oldSelf.value().match.namespaceSelector.matchExpressions) != null &&
                    size(oldSelf.value().match.namespaceSelector.matchExpressions) > 0) &&
                    !(has(oldSelf.value().match) && dyn(oldSelf.value().match) != null &&
                    has(oldSelf.value().match.excludeNamespaces) &&
                    dyn(oldSelf.value().match.excludeNamespaces) != null && !(has(self.match) &&
                    has(self.match.excludeNamespaces)))
                - message:
                    "this edit would widen the policy, because `match.names` or `match.kinds` is removed, blank or
                    misspelt: for all locks, write `names: ['*']` under `match`; for none, delete the policy"
                  rule:
                    has(self.match) && has(self.match.names) || !(has(oldSelf.match) && has(oldSelf.match.names) && !('*' in
                    oldSelf.match.names)) && !(has(oldSelf.match) && has(oldSelf.match.kinds) &&
                    !(has(self.match) && has(self.match.kinds)))
                - message: candidates.serviceAccounts of a ClusterLockPolicy need `namespace/name`
                  rule: "!has(self.candidates) || !has(self.candidates.serviceAccounts) ||
                    self.candidates.serviceAccounts.all(account, account.contains('/'))"
                - message:
                    'the control plane is never made to wait for lockwarden: failurePolicy Fail is not allowed for
                    kube-system, kube-public or kube-node-lease'
                  rule: "!has(self.failurePolicy) || self.failurePolicy != 'Fail' || !has(self.match) ||
                    !has(self.match.namespaces) || !self.match.namespaces.exists(name, name in ['kube-system',
                    'kube-public', 'kube-node-lease'])"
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
