# Installs lockwarden cluster-wide; see docs/install.md. Generated from manifests/base by `npm run render`. Do not edit.
# The image is a placeholder, so no pod starts. Use `lockwarden install --print`, or name your image in a kustomization.
# For another namespace, use manifests/base. In this file, kustomize's `namespace:` misses the stand-in, the limits and the FlowSchemas.
apiVersion: v1
kind: Namespace
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
    pod-security.kubernetes.io/audit: restricted
    pod-security.kubernetes.io/audit-version: latest
    pod-security.kubernetes.io/enforce: restricted
    pod-security.kubernetes.io/enforce-version: v1.30
    pod-security.kubernetes.io/warn: restricted
    pod-security.kubernetes.io/warn-version: latest
  name: lockwarden-system
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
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
    - description: How violations are handled. Empty if inherited from less specific
        policies.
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
        description: ClusterLockPolicy configures the protection of leader-election
          locks across the cluster, and sets minimum requirements for LockPolicies.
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
                description: Who may take the lock. Renewals by the current holder
                  are not checked.
                nullable: true
                properties:
                  holder:
                    description: 'How the holder identity must match the pod that
                      the requester’s token is bound to (HolderMismatch). Any: no
                      check. PodName: it equals the pod name. PodNamePrefix: it starts
                      with the pod name. Default: Any.'
                    enum:
                    - Any
                    - PodName
                    - PodNamePrefix
                    nullable: true
                    type: string
                  holderExpression:
                    description: A CEL expression that must be true when the lock
                      is taken (HolderMismatch). It has the same variables as `conditions`.
                    maxLength: 1024
                    minLength: 1
                    nullable: true
                    type: string
                  serviceAccounts:
                    description: ServiceAccounts that may take the lock (CandidateNotAllowed),
                      as `namespace/name`. A LockPolicy also accepts `name` for one
                      in its own namespace.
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
                description: Additional conditions for writes that change the state
                  of the lock, except renewals (ConditionNotMet). The conditions of
                  all matching policies apply.
                items:
                  properties:
                    expression:
                      description: 'A CEL expression that must be true. Variables:
                        `operation`, `transition`, `lock` (kind, namespace, name),
                        `before` and `after` (held, holder, leaseDurationSeconds,
                        transitions), `lease` (state, elapsedSeconds, remainingSeconds),
                        `requester` (username, groups, serviceAccount, pod). The function
                        `like(text, pattern)` matches a pattern, in which `*` stands
                        for zero or more characters.'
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
                    description: 'Wait lets the lease expire. Record also reports
                      when the lock could have been released. Release releases it
                      once the kubelet reports that the holder’s process has ended.
                      ReleaseSilent also releases it without proof after two missed
                      renewals, if a LockFence rejects late writes of the old leader.
                      Default: Wait.'
                    enum:
                    - Wait
                    - Record
                    - Release
                    - ReleaseSilent
                    nullable: true
                    type: string
                  container:
                    description: The container that runs the election. If unset, all
                      containers of the pod must have ended.
                    maxLength: 63
                    nullable: true
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                    type: string
                type: object
                x-kubernetes-map-type: atomic
                x-kubernetes-preserve-unknown-fields: true
              deletion:
                description: How the deletion of a live lock is handled. Tombstone
                  allows it, and protects the name until the lease would have expired.
                  Deny rejects it.
                enum:
                - Tombstone
                - Deny
                nullable: true
                type: string
              enforcement:
                description: 'How violations are handled: Deny rejects them, Warn
                  allows them with a warning to the client, and Audit only records
                  them. This is an upper limit: rules that only warn in the profile
                  still only warn under Deny. Inherited if unset; the built-in default
                  is Deny.'
                enum:
                - Deny
                - Warn
                - Audit
                nullable: true
                type: string
              exempt:
                description: Users and groups that get a warning instead of a rejection,
                  for emergency access. Replaces both inherited lists.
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
                description: How the API server handles writes to these locks, except
                  renewals, while lockwarden does not answer. Ignore lets most pass,
                  but usually no early takeover of a Lease. Fail applies to their
                  whole namespace. Inherited if unset; the built-in default is Ignore.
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
                    description: 'The weakest enforcement that a LockPolicy may set.
                      A write that the ClusterLockPolicies reject gets at least this
                      enforcement, whichever fields a LockPolicy sets. Default: the
                      strictest that this policy sets in `enforcement` or `rules`,
                      and Deny if it has no `enforcement`.'
                    enum:
                    - Deny
                    - Warn
                    - Audit
                    nullable: true
                    type: string
                  exemptions:
                    description: 'Whether a LockPolicy may exempt users and groups.
                      Default: Forbidden.'
                    enum:
                    - Allowed
                    - Forbidden
                    nullable: true
                    type: string
                  rules:
                    description: The weakest enforcement that a LockPolicy may set,
                      per rule.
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
                    description: 'The longest tolerance that a LockPolicy may set.
                      If unset, the floor keeps the tolerance of the ClusterLockPolicies.
                      Numbers with units: `500ms`, `15s`, `1m30s`.'
                    maxLength: 16
                    nullable: true
                    pattern: ^(?:\d{1,6}(?:\.\d{1,3})?(?:ms|s|m|h))+$
                    type: string
                type: object
                x-kubernetes-map-type: atomic
                x-kubernetes-preserve-unknown-fields: true
              inspectRenewals:
                description: Whether plain renewals are also reviewed, at the cost
                  of one webhook call each. Inherited if unset; the built-in default
                  is false.
                nullable: true
                type: boolean
              leaseDuration:
                description: Limits the duration when a lock is taken or its lease
                  is lengthened (LeaseDurationOutOfBounds).
                nullable: true
                properties:
                  max:
                    description: 'The longest allowed lease duration. Numbers with
                      units: `500ms`, `15s`, `1m30s`.'
                    maxLength: 16
                    nullable: true
                    pattern: ^(?:\d{1,6}(?:\.\d{1,3})?(?:ms|s|m|h))+$
                    type: string
                  min:
                    description: 'The shortest allowed lease duration. Numbers with
                      units: `500ms`, `15s`, `1m30s`.'
                    maxLength: 16
                    nullable: true
                    pattern: ^(?:\d{1,6}(?:\.\d{1,3})?(?:ms|s|m|h))+$
                    type: string
                type: object
                x-kubernetes-map-type: atomic
                x-kubernetes-preserve-unknown-fields: true
                x-kubernetes-validations:
                - message: min must not be longer than max
                  rule: '!has(self.min) || !has(self.max) || duration(self.min) <=
                    duration(self.max)'
              match:
                description: Selects locks in the cluster. A new policy needs `namespaces`,
                  or a `namespaceSelector` that is not empty.
                nullable: true
                properties:
                  excludeNames:
                    description: The lock names that this policy skips. Other policies
                      and the defaults still apply.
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
                    description: The namespaces that this policy skips. Other policies
                      and the defaults still apply.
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
                    description: 'The lock names to match; * stands for any characters.
                      An edit cannot remove the list, so write `*` to widen it to
                      all locks. Default: all.'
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
                              description: The label values. Required for In and NotIn,
                                and not allowed otherwise.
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
                            rule: (self.operator in ['In', 'NotIn']) == (has(self.values)
                              && size(self.values) > 0)
                        maxItems: 64
                        nullable: true
                        type: array
                      matchLabels:
                        additionalProperties:
                          maxLength: 63
                          nullable: true
                          type: string
                        description: Labels that the namespace must have, with these
                          values.
                        nullable: true
                        type: object
                    type: object
                    x-kubernetes-map-type: atomic
                    x-kubernetes-preserve-unknown-fields: true
                    x-kubernetes-validations:
                    - message: 'this edit would widen the policy, because it leaves
                        the selector empty: for all of `match.namespaces`, delete
                        `namespaceSelector`'
                      rule: has(self.matchLabels) && size(self.matchLabels) > 0 ||
                        has(self.matchExpressions) && size(self.matchExpressions)
                        > 0 || !(has(oldSelf.matchLabels) && size(oldSelf.matchLabels)
                        > 0 || has(oldSelf.matchExpressions) && size(oldSelf.matchExpressions)
                        > 0)
                  namespaces:
                    description: The namespaces to match; * stands for any characters,
                      so `*` alone means the whole cluster. Required unless there
                      is a namespaceSelector. Namespaces that lockwarden skips by
                      default, such as kube-system and kube-public, match only by
                      their full name.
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
                description: 'Compatible suits clients of every language. Strict also
                  rejects what client-go never writes: early takeovers from a dead
                  holder, odd transition counts, acquire times that change on a renewal,
                  renew times that go backwards or are far from the API server’s time.'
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
                description: How a new holder is handled whose renew time is more
                  than its lease behind, or who keeps the last holder’s times (StaleRenewTime).
                  Delay rejects a slow clock until two leases after the last renewal,
                  and only warns of it on a free or new lock. Deny always rejects
                  it, so the lock can stay without a leader, and its backup cannot
                  be restored. Inherited if unset; the built-in default is Delay.
                enum:
                - Delay
                - Deny
                nullable: true
                type: string
              tolerance:
                description: 'How long before it expires a lease may be taken over,
                  at most 10s. Inherited if unset; the built-in default is 1s. Numbers
                  with units: `500ms`, `15s`, `1m30s`.'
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
            - message: 'a ClusterLockPolicy must say where it applies, and `metadata.namespace`
                does not count, nor does a key that lacks the space after its colon:
                list the namespaces in `spec.match.namespaces`, or give a `namespaceSelector`
                that is not empty; for the whole cluster, write `namespaces: [''*'']`
                under `match`'
              messageExpression: 'has(self.match) && size(dyn(self.match)) > size([has(self.match.kinds),
                has(self.match.names), has(self.match.excludeNames), has(self.match.namespaces),
                has(self.match.excludeNamespaces), has(self.match.namespaceSelector)].filter(each,
                each)) ? "a ClusterLockPolicy must say where it applies, and `spec.match`
                has a misspelt or blank field, such as `namespace` for `namespaces`,
                which `lockwarden lint` names: list the namespaces in `spec.match.namespaces`,
                or give a `namespaceSelector` that is not empty; for the whole cluster,
                write `namespaces: [''*'']` under `match`" : size(dyn(self)) > size([has(self.match),
                has(self.enforcement), has(self.profile), has(self.rules), has(self.tolerance),
                has(self.leaseDuration), has(self.candidates), has(self.deletion),
                has(self.staleRenewTime), has(self.exempt), has(self.conditions),
                has(self.inspectRenewals), has(self.deadHolder), has(self.failurePolicy),
                has(self.message), has(self.floor)].filter(each, each)) ? "a ClusterLockPolicy
                must say where it applies, and `spec` has a misspelt or blank field,
                such as `namespaces` outside `match`, which `lockwarden lint` names:
                list the namespaces in `spec.match.namespaces`, or give a `namespaceSelector`
                that is not empty; for the whole cluster, write `namespaces: [''*'']`
                under `match`" : "a ClusterLockPolicy must say where it applies, and
                `metadata.namespace` does not count, nor does a key that lacks the
                space after its colon: list the namespaces in `spec.match.namespaces`,
                or give a `namespaceSelector` that is not empty; for the whole cluster,
                write `namespaces: [''*'']` under `match`"'
              optionalOldSelf: true
              rule: has(self.match) && has(self.match.namespaces) || has(self.match)
                && has(self.match.namespaceSelector) && has(self.match.namespaceSelector.matchLabels)
                && size(self.match.namespaceSelector.matchLabels) > 0 || has(self.match)
                && has(self.match.namespaceSelector) && has(self.match.namespaceSelector.matchExpressions)
                && size(self.match.namespaceSelector.matchExpressions) > 0 || oldSelf.hasValue()
                && !(has(oldSelf.value().match) && dyn(oldSelf.value().match) != null
                && has(oldSelf.value().match.namespaces) && dyn(oldSelf.value().match.namespaces)
                != null && !(size(oldSelf.value().match.namespaces) == 1 && oldSelf.value().match.namespaces[0]
                == '*') || has(oldSelf.value().match) && dyn(oldSelf.value().match)
                != null && has(oldSelf.value().match.namespaceSelector) && dyn(oldSelf.value().match.namespaceSelector)
                != null && has(oldSelf.value().match.namespaceSelector.matchLabels)
                && dyn(oldSelf.value().match.namespaceSelector.matchLabels) != null
                && size(oldSelf.value().match.namespaceSelector.matchLabels) > 0 ||
                has(oldSelf.value().match) && dyn(oldSelf.value().match) != null &&
                has(oldSelf.value().match.namespaceSelector) && dyn(oldSelf.value().match.namespaceSelector)
                != null && has(oldSelf.value().match.namespaceSelector.matchExpressions)
                && dyn(oldSelf.value().match.namespaceSelector.matchExpressions) !=
                null && size(oldSelf.value().match.namespaceSelector.matchExpressions)
                > 0) && !(has(oldSelf.value().match) && dyn(oldSelf.value().match)
                != null && has(oldSelf.value().match.excludeNamespaces) && dyn(oldSelf.value().match.excludeNamespaces)
                != null && !(has(self.match) && has(self.match.excludeNamespaces)))
            - message: 'this edit would widen the policy, because `match.names` or
                `match.kinds` is removed, blank or misspelt: for all locks, write
                `names: [''*'']` under `match`; for none, delete the policy'
              rule: has(self.match) && has(self.match.names) || !(has(oldSelf.match)
                && has(oldSelf.match.names) && !('*' in oldSelf.match.names)) && !(has(oldSelf.match)
                && has(oldSelf.match.kinds) && !(has(self.match) && has(self.match.kinds)))
            - message: candidates.serviceAccounts of a ClusterLockPolicy need `namespace/name`
              rule: '!has(self.candidates) || !has(self.candidates.serviceAccounts)
                || self.candidates.serviceAccounts.all(account, account.contains(''/''))'
            - message: 'the control plane is never made to wait for lockwarden: failurePolicy
                Fail is not allowed for kube-system, kube-public or kube-node-lease'
              rule: '!has(self.failurePolicy) || self.failurePolicy != ''Fail'' ||
                !has(self.match) || !has(self.match.namespaces) || !self.match.namespaces.exists(name,
                name in [''kube-system'', ''kube-public'', ''kube-node-lease''])'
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
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: Ready, Conflicted, Invalid, StandIn, EarlyRelease,
                        Enforcing, LocksOut, Mistaken or HasWarnings. Enforcing is
                        True if each known theft of the policy’s locks is rejected
                        now. A LockFence has only Ready.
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
                description: The last valid version. It stays in force while the policy
                  is invalid, also after a restart.
                properties:
                  checks:
                    description: For `review --may-enforce`, once the policy has been
                      edited.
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
                description: The namespaces in which lockwarden lacks the permission
                  to release this policy’s locks early.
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
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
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
    - description: How violations are handled. Empty if inherited from less specific
        policies.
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
        description: LockPolicy configures the protection of leader-election locks
          in its namespace.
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
                description: Who may take the lock. Renewals by the current holder
                  are not checked.
                nullable: true
                properties:
                  holder:
                    description: 'How the holder identity must match the pod that
                      the requester’s token is bound to (HolderMismatch). Any: no
                      check. PodName: it equals the pod name. PodNamePrefix: it starts
                      with the pod name. Default: Any.'
                    enum:
                    - Any
                    - PodName
                    - PodNamePrefix
                    nullable: true
                    type: string
                  holderExpression:
                    description: A CEL expression that must be true when the lock
                      is taken (HolderMismatch). It has the same variables as `conditions`.
                    maxLength: 1024
                    minLength: 1
                    nullable: true
                    type: string
                  serviceAccounts:
                    description: ServiceAccounts that may take the lock (CandidateNotAllowed),
                      as `namespace/name`. A LockPolicy also accepts `name` for one
                      in its own namespace.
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
                description: Additional conditions for writes that change the state
                  of the lock, except renewals (ConditionNotMet). The conditions of
                  all matching policies apply.
                items:
                  properties:
                    expression:
                      description: 'A CEL expression that must be true. Variables:
                        `operation`, `transition`, `lock` (kind, namespace, name),
                        `before` and `after` (held, holder, leaseDurationSeconds,
                        transitions), `lease` (state, elapsedSeconds, remainingSeconds),
                        `requester` (username, groups, serviceAccount, pod). The function
                        `like(text, pattern)` matches a pattern, in which `*` stands
                        for zero or more characters.'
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
                    description: 'Wait lets the lease expire. Record also reports
                      when the lock could have been released. Release releases it
                      once the kubelet reports that the holder’s process has ended.
                      ReleaseSilent also releases it without proof after two missed
                      renewals, if a LockFence rejects late writes of the old leader.
                      Default: Wait.'
                    enum:
                    - Wait
                    - Record
                    - Release
                    - ReleaseSilent
                    nullable: true
                    type: string
                  container:
                    description: The container that runs the election. If unset, all
                      containers of the pod must have ended.
                    maxLength: 63
                    nullable: true
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                    type: string
                type: object
                x-kubernetes-map-type: atomic
                x-kubernetes-preserve-unknown-fields: true
              deletion:
                description: How the deletion of a live lock is handled. Tombstone
                  allows it, and protects the name until the lease would have expired.
                  Deny rejects it.
                enum:
                - Tombstone
                - Deny
                nullable: true
                type: string
              enforcement:
                description: 'How violations are handled: Deny rejects them, Warn
                  allows them with a warning to the client, and Audit only records
                  them. This is an upper limit: rules that only warn in the profile
                  still only warn under Deny. Inherited if unset; the built-in default
                  is Deny.'
                enum:
                - Deny
                - Warn
                - Audit
                nullable: true
                type: string
              exempt:
                description: Users and groups that get a warning instead of a rejection,
                  for emergency access. Replaces both inherited lists.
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
                description: How the API server handles writes to these locks, except
                  renewals, while lockwarden does not answer. Ignore lets most pass,
                  but usually no early takeover of a Lease. Fail applies to their
                  whole namespace. Inherited if unset; the built-in default is Ignore.
                enum:
                - Ignore
                - Fail
                nullable: true
                type: string
              inspectRenewals:
                description: Whether plain renewals are also reviewed, at the cost
                  of one webhook call each. Inherited if unset; the built-in default
                  is false.
                nullable: true
                type: boolean
              leaseDuration:
                description: Limits the duration when a lock is taken or its lease
                  is lengthened (LeaseDurationOutOfBounds).
                nullable: true
                properties:
                  max:
                    description: 'The longest allowed lease duration. Numbers with
                      units: `500ms`, `15s`, `1m30s`.'
                    maxLength: 16
                    nullable: true
                    pattern: ^(?:\d{1,6}(?:\.\d{1,3})?(?:ms|s|m|h))+$
                    type: string
                  min:
                    description: 'The shortest allowed lease duration. Numbers with
                      units: `500ms`, `15s`, `1m30s`.'
                    maxLength: 16
                    nullable: true
                    pattern: ^(?:\d{1,6}(?:\.\d{1,3})?(?:ms|s|m|h))+$
                    type: string
                type: object
                x-kubernetes-map-type: atomic
                x-kubernetes-preserve-unknown-fields: true
                x-kubernetes-validations:
                - message: min must not be longer than max
                  rule: '!has(self.min) || !has(self.max) || duration(self.min) <=
                    duration(self.max)'
              match:
                description: 'Selects locks in this namespace. Default: all.'
                nullable: true
                properties:
                  excludeNames:
                    description: The lock names that this policy skips. Other policies
                      and the defaults still apply.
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
                    description: 'The lock names to match; * stands for any characters.
                      An edit cannot remove the list, so write `*` to widen it to
                      all locks. Default: all.'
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
                description: 'Compatible suits clients of every language. Strict also
                  rejects what client-go never writes: early takeovers from a dead
                  holder, odd transition counts, acquire times that change on a renewal,
                  renew times that go backwards or are far from the API server’s time.'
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
                description: How a new holder is handled whose renew time is more
                  than its lease behind, or who keeps the last holder’s times (StaleRenewTime).
                  Delay rejects a slow clock until two leases after the last renewal,
                  and only warns of it on a free or new lock. Deny always rejects
                  it, so the lock can stay without a leader, and its backup cannot
                  be restored. Inherited if unset; the built-in default is Delay.
                enum:
                - Delay
                - Deny
                nullable: true
                type: string
              tolerance:
                description: 'How long before it expires a lease may be taken over,
                  at most 10s. Inherited if unset; the built-in default is 1s. Numbers
                  with units: `500ms`, `15s`, `1m30s`.'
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
            - message: 'this edit would widen the policy, because `match.names` or
                `match.kinds` is removed, blank or misspelt: for all locks, write
                `names: [''*'']` under `match`; for none, delete the policy'
              rule: has(self.match) && has(self.match.names) || !(has(oldSelf.match)
                && has(oldSelf.match.names) && !('*' in oldSelf.match.names)) && !(has(oldSelf.match)
                && has(oldSelf.match.kinds) && !(has(self.match) && has(self.match.kinds)))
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
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: Ready, Conflicted, Invalid, StandIn, EarlyRelease,
                        Enforcing, LocksOut, Mistaken or HasWarnings. Enforcing is
                        True if each known theft of the policy’s locks is rejected
                        now. A LockFence has only Ready.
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
                description: The last valid version. It stays in force while the policy
                  is invalid, also after a restart.
                properties:
                  checks:
                    description: For `review --may-enforce`, once the policy has been
                      edited.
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
                description: The namespaces in which lockwarden lacks the permission
                  to release this policy’s locks early.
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
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  annotations:
    kubernetes.io/description: Rejects the deletion of lockwarden's CRDs, which would
      delete the policies of all teams.
  labels:
    app.kubernetes.io/component: keep-policies
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden-keep-policies
spec:
  failurePolicy: Ignore
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
    - apiGroups:
      - apiextensions.k8s.io
      apiVersions:
      - '*'
      operations:
      - DELETE
      resources:
      - customresourcedefinitions
      scope: Cluster
  validations:
  - expression: dyn(oldObject).spec.group != 'lockwarden.dev'
    message: this would delete the policies or fences of all teams, and a second `kubectl
      delete -f` will. Run `lockwarden uninstall` instead, which keeps them unless
      you add --delete-policies. If you do mean to delete this CRD, first run `kubectl
      delete validatingadmissionpolicybindings -l app.kubernetes.io/name=lockwarden,app.kubernetes.io/component=keep-policies`
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  annotations:
    kubernetes.io/description: Turns on the rejection of deletions of lockwarden's
      CRDs.
  labels:
    app.kubernetes.io/component: keep-policies
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden-keep-policies
spec:
  policyName: lockwarden-keep-policies
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  annotations:
    kubernetes.io/description: Warns when the label of lockwarden's namespace ends
      the rejection of thefts. It rejects nothing.
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden-mode
spec:
  failurePolicy: Ignore
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: lockwarden-system
    objectSelector: {}
    resourceRules:
    - apiGroups:
      - ""
      apiVersions:
      - '*'
      operations:
      - UPDATE
      resources:
      - namespaces
      scope: Cluster
  validations:
  - expression: variables.before != 'Deny' || variables.after == 'Deny'
    message: the change is accepted, but with this label lockwarden.dev/enforcement,
      lockwarden stops rejecting thefts by default. If you did not mean that, `lockwarden
      status` says how to enforce again
  variables:
  - expression: '''Deny'''
    name: unlabelled
  - expression: oldObject.metadata.labels[?'lockwarden.dev/enforcement'].orValue(variables.unlabelled)
    name: before
  - expression: object.metadata.labels[?'lockwarden.dev/enforcement'].orValue(variables.unlabelled)
    name: after
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  annotations:
    kubernetes.io/description: Turns on the warning about the label of lockwarden's
      namespace.
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden-mode
spec:
  policyName: lockwarden-mode
  validationActions:
  - Warn
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  annotations:
    kubernetes.io/description: Limits what lockwarden's own ServiceAccount may write,
      in case its token is stolen. It applies to no other user.
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden-limits
spec:
  failurePolicy: Fail
  matchConditions:
  - expression: 'request.userInfo.?username.orValue('''').startsWith(''system:serviceaccount:'')
      && (request.userInfo.username.endsWith((request.?namespace.orValue('''') ==
      '''' ? '''' : '':'' + request.namespace) + '':lockwarden'') || [ authorizer.group(''admissionregistration.k8s.io'').resource(''validatingwebhookconfigurations'').name(''lockwarden'').check(''update''),
      authorizer.group(''lockwarden.dev'').resource(''clusterlockpolicies'').subresource(''status'').check(''patch'')
      ].exists(answer, answer.allowed() && answer.reason().contains(''ClusterRole
      "lockwarden" to ServiceAccount'')))'
    name: by-lockwarden
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: lockwarden-system
    objectSelector: {}
    resourceRules:
    - apiGroups:
      - admissionregistration.k8s.io
      apiVersions:
      - '*'
      operations:
      - UPDATE
      resourceNames:
      - lockwarden
      resources:
      - validatingwebhookconfigurations
      scope: Cluster
    - apiGroups:
      - ""
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      resources:
      - secrets
      - configmaps
      scope: Namespaced
    - apiGroups:
      - rbac.authorization.k8s.io
      apiVersions:
      - '*'
      operations:
      - DELETE
      resources:
      - rolebindings
      scope: Namespaced
  validations:
  - expression: variables.entries.all(entry, entry.?rules.orValue([]).all(rule, rule.apiGroups
      == ['lockwarden.dev'] || rule.apiGroups == ['coordination.k8s.io'] && rule.resources
      == ['leases'] || rule.apiGroups == [''] && rule.resources.all(name, name in
      ['configmaps', 'endpoints'])) || variables.oldEntries.exists(old, old.name ==
      entry.name && old.?rules == entry.?rules && old.clientConfig.?url == entry.clientConfig.?url
      && old.clientConfig.?service == entry.clientConfig.?service))
    message: lockwarden's webhook may review only Leases, ConfigMaps, Endpoints and
      lockwarden's own kinds
    reason: Forbidden
  - expression: 'size(variables.changedSystemEntries) == 0 || size(variables.systemEntries)
      <= 2 && variables.changedSystemEntries.all(entry, entry.failurePolicy == ''Ignore''
      && entry.timeoutSeconds <= 2 && (has(entry.clientConfig.url) ? url(entry.clientConfig.url).getHostname()
      in variables.ownHosts : entry.clientConfig.service.name == ''lockwarden'' &&
      entry.clientConfig.service.namespace == variables.ownNamespace))'
    message: lockwarden's webhook may have only two entries for system namespaces,
      which must fail open within two seconds, and call its Service or a host in the
      variable ownHosts
    reason: Forbidden
  - expression: object == null || object.metadata.?finalizers.orValue([]).all(name,
      oldObject != null && name in oldObject.metadata.?finalizers.orValue([]))
    message: lockwarden's account may not add a finalizer
    reason: Forbidden
  - expression: object == null || !dyn(object).?immutable.orValue(false) || oldObject
      != null && dyn(oldObject).?immutable.orValue(false)
    message: lockwarden's account may not make a Secret or a ConfigMap immutable
    reason: Forbidden
  - expression: request.kind.kind != 'Secret' || object.metadata.name == 'lockwarden-certs'
      && (request.operation == 'UPDATE' || dyn(object).type == 'Opaque')
    message: lockwarden's account may write only the Secret lockwarden-certs, and
      create it only with the type Opaque
    reason: Forbidden
  - expression: request.kind.kind != 'ConfigMap' || object.metadata.name.startsWith('lockwarden-')
    message: lockwarden's account may write only ConfigMaps whose names begin with
      lockwarden-
    reason: Forbidden
  - expression: request.kind.kind != 'RoleBinding' || oldObject.metadata.name.split('.')[0]
      == 'lockwarden-suspended' || dyn(oldObject).roleRef.name == 'lockwarden-suspended'
    message: lockwarden's account may delete only the RoleBindings of suspensions
    reason: Forbidden
  variables:
  - expression: request.userInfo.username.split(':')[2]
    name: ownNamespace
  - expression: '[]'
    name: ownHosts
  - expression: '[''kube-node-lease'', ''kube-system''].filter(name, name != variables.ownNamespace)'
    name: systemNamespaces
  - expression: 'object == null ? [] : dyn(object).?webhooks.orValue([])'
    name: entries
  - expression: dyn(oldObject).?webhooks.orValue([])
    name: oldEntries
  - expression: variables.entries.filter(entry, !variables.oldEntries.exists(old,
      old.name == entry.name && size(old) == size(entry) && old.clientConfig.?url
      == entry.clientConfig.?url && old.clientConfig.?service == entry.clientConfig.?service
      && old.all(field, field == 'clientConfig' || field in entry && old[field] ==
      entry[field]))).map(entry, entry.name)
    name: changedNames
  - expression: variables.entries.filter(entry, entry.?rules.orValue([]).exists(rule,
      rule.apiGroups != ['lockwarden.dev']) && !entry.?namespaceSelector.?matchExpressions.orValue([]).exists(term,
      term.key == 'kubernetes.io/metadata.name' && term.operator in ['In', 'NotIn']
      && variables.systemNamespaces.all(name, (name in term.values) == (term.operator
      == 'NotIn'))))
    name: systemEntries
  - expression: variables.systemEntries.filter(entry, entry.name in variables.changedNames)
    name: changedSystemEntries
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  annotations:
    kubernetes.io/description: Turns on the limits for lockwarden's own ServiceAccount.
      Keep it for as long as lockwarden is installed.
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden-limits
spec:
  policyName: lockwarden-limits
  validationActions:
  - Deny
---
apiVersion: v1
automountServiceAccountToken: false
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden
  namespace: lockwarden-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden
  namespace: lockwarden-system
rules:
- apiGroups:
  - ""
  resourceNames:
  - lockwarden-certs
  resources:
  - secrets
  verbs:
  - get
  - list
  - watch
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
  - configmaps
  verbs:
  - get
  - list
  - watch
  - create
  - update
  - patch
- apiGroups:
  - coordination.k8s.io
  resourceNames:
  - lockwarden
  resources:
  - leases
  verbs:
  - get
  - update
- apiGroups:
  - coordination.k8s.io
  resourceNames:
  - lockwarden-canary
  resources:
  - leases
  verbs:
  - get
  - update
  - delete
- apiGroups:
  - coordination.k8s.io
  resourceNames:
  - lockwarden-guard
  resources:
  - leases
  verbs:
  - get
  - list
  - watch
  - update
- apiGroups:
  - rbac.authorization.k8s.io
  resources:
  - rolebindings
  verbs:
  - list
  - watch
  - delete
- apiGroups:
  - coordination.k8s.io
  resources:
  - leases
  verbs:
  - create
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden
  namespace: lockwarden-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: lockwarden
subjects:
- kind: ServiceAccount
  name: lockwarden
  namespace: lockwarden-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden-suspended
  namespace: lockwarden-system
rules:
- apiGroups:
  - lockwarden.dev
  resources:
  - suspensions
  verbs:
  - use
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden
rules:
- apiGroups:
  - admissionregistration.k8s.io
  resourceNames:
  - lockwarden
  resources:
  - validatingwebhookconfigurations
  verbs:
  - get
  - list
  - watch
  - update
- apiGroups:
  - admissionregistration.k8s.io
  resourceNames:
  - lockwarden-switch
  - lockwarden-guard
  resources:
  - validatingadmissionpolicies
  verbs:
  - get
  - list
  - watch
  - update
- apiGroups:
  - admissionregistration.k8s.io
  resourceNames:
  - lockwarden-stand-in
  - lockwarden-heartbeat
  resources:
  - validatingadmissionpolicybindings
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - coordination.k8s.io
  resources:
  - leases
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - ""
  resources:
  - configmaps
  - endpoints
  verbs:
  - list
  - watch
- apiGroups:
  - ""
  resources:
  - pods
  verbs:
  - get
  - watch
- apiGroups:
  - ""
  resources:
  - namespaces
  verbs:
  - list
  - watch
- apiGroups:
  - ""
  resources:
  - serviceaccounts
  verbs:
  - list
  - watch
- apiGroups:
  - events.k8s.io
  resources:
  - events
  verbs:
  - create
  - patch
- apiGroups:
  - lockwarden.dev
  resources:
  - clusterlockpolicies
  - lockpolicies
  verbs:
  - list
  - watch
- apiGroups:
  - lockwarden.dev
  resources:
  - clusterlockpolicies/status
  - lockpolicies/status
  verbs:
  - patch
- apiGroups:
  - admissionregistration.k8s.io
  resourceNames:
  - lockwarden-switch
  - lockwarden-guard
  resources:
  - validatingadmissionpolicybindings
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  annotations:
    components.lockwarden.dev/add-ons: "false"
    components.lockwarden.dev/autopilot: "false"
    components.lockwarden.dev/cert-manager: "false"
    components.lockwarden.dev/client-ca: "false"
    components.lockwarden.dev/failover: "false"
    components.lockwarden.dev/fences: "false"
    components.lockwarden.dev/gardener: "false"
    components.lockwarden.dev/gke: "false"
    components.lockwarden.dev/ha: "false"
    components.lockwarden.dev/host-network: "false"
    components.lockwarden.dev/kube-system: "false"
    components.lockwarden.dev/leases-only: "false"
    components.lockwarden.dev/monitoring: "false"
    components.lockwarden.dev/mutating-anchor: "false"
    components.lockwarden.dev/no-flow-control: "false"
    components.lockwarden.dev/openshift: "false"
    components.lockwarden.dev/read-api: "false"
    components.lockwarden.dev/service-monitor: "false"
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: lockwarden
subjects:
- kind: ServiceAccount
  name: lockwarden
  namespace: lockwarden-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
    rbac.authorization.k8s.io/aggregate-to-view: "true"
  name: lockwarden-policies-view
rules:
- apiGroups:
  - lockwarden.dev
  resources:
  - clusterlockpolicies
  - lockfences
  - lockpolicies
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - rbac.authorization.k8s.io
  resourceNames:
  - lockwarden
  resources:
  - clusterrolebindings
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
  name: lockwarden-policies-admin
rules:
- apiGroups:
  - lockwarden.dev
  resources:
  - lockpolicies
  verbs:
  - create
  - update
  - patch
  - delete
  - deletecollection
---
apiVersion: v1
kind: ResourceQuota
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden-critical-pods
  namespace: lockwarden-system
spec:
  hard:
    pods: 1M
  scopeSelector:
    matchExpressions:
    - operator: In
      scopeName: PriorityClass
      values:
      - system-cluster-critical
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: PriorityLevelConfiguration
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden
spec:
  limited:
    lendablePercent: 0
    limitResponse:
      queuing:
        handSize: 4
        queueLengthLimit: 50
        queues: 16
      type: Queue
    nominalConcurrencyShares: 10
  type: Limited
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden-leases
spec:
  matchingPrecedence: 300
  priorityLevelConfiguration:
    name: lockwarden
  rules:
  - nonResourceRules:
    - nonResourceURLs:
      - /api
      - /version
      verbs:
      - get
    resourceRules:
    - apiGroups:
      - coordination.k8s.io
      namespaces:
      - '*'
      resources:
      - leases
      verbs:
      - get
      - create
      - update
      - delete
    subjects:
    - kind: ServiceAccount
      serviceAccount:
        name: lockwarden
        namespace: lockwarden-system
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden-lookups
spec:
  matchingPrecedence: 300
  priorityLevelConfiguration:
    name: lockwarden
  rules:
  - resourceRules:
    - apiGroups:
      - ""
      namespaces:
      - '*'
      resources:
      - pods
      verbs:
      - get
      - watch
    subjects:
    - kind: ServiceAccount
      serviceAccount:
        name: lockwarden
        namespace: lockwarden-system
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden-facts
spec:
  matchingPrecedence: 300
  priorityLevelConfiguration:
    name: lockwarden
  rules:
  - resourceRules:
    - apiGroups:
      - ""
      namespaces:
      - '*'
      resources:
      - configmaps
      verbs:
      - get
      - create
      - update
      - patch
    subjects:
    - kind: ServiceAccount
      serviceAccount:
        name: lockwarden
        namespace: lockwarden-system
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden
  namespace: lockwarden-system
spec:
  ports:
  - name: webhook
    port: 443
    protocol: TCP
    targetPort: webhook
  selector:
    app.kubernetes.io/component: webhook
    app.kubernetes.io/name: lockwarden
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: metrics
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden-metrics
  namespace: lockwarden-system
spec:
  clusterIP: None
  ports:
  - name: health
    port: 8080
    protocol: TCP
    targetPort: health
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/component: webhook
    app.kubernetes.io/name: lockwarden
---
apiVersion: apps/v1
kind: Deployment
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden
  namespace: lockwarden-system
spec:
  replicas: 2
  revisionHistoryLimit: 5
  selector:
    matchLabels:
      app.kubernetes.io/component: webhook
      app.kubernetes.io/name: lockwarden
  strategy:
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
    type: RollingUpdate
  template:
    metadata:
      annotations:
        consul.hashicorp.com/connect-inject: "false"
        dynatrace.com/inject: "false"
        instrumentation.opentelemetry.io/inject-dotnet: "false"
        instrumentation.opentelemetry.io/inject-java: "false"
        instrumentation.opentelemetry.io/inject-nodejs: "false"
        instrumentation.opentelemetry.io/inject-python: "false"
        kubectl.kubernetes.io/default-container: lockwarden
        linkerd.io/inject: disabled
      labels:
        admission.datadoghq.com/enabled: "false"
        app.kubernetes.io/component: webhook
        app.kubernetes.io/name: lockwarden
        instana-autotrace: "false"
        istio.io/dataplane-mode: none
        kuma.io/sidecar-injection: disabled
        sidecar.istio.io/inject: "false"
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: webhook
                  app.kubernetes.io/name: lockwarden
              topologyKey: kubernetes.io/hostname
            weight: 100
      automountServiceAccountToken: true
      containers:
      - args:
        - serve
        - --namespace=$(POD_NAMESPACE)
        - --replica-name=$(POD_NAME)
        env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        image: ghcr.io/lockwarden/lockwarden:0.12.0@sha256:NO-IMAGE--run-lockwarden-install--or-set-newName-and-newTag-in-your-kustomization
        imagePullPolicy: IfNotPresent
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /livez
            port: health
          periodSeconds: 10
          timeoutSeconds: 5
        name: lockwarden
        ports:
        - containerPort: 9443
          name: webhook
          protocol: TCP
        - containerPort: 8080
          name: health
          protocol: TCP
        readinessProbe:
          failureThreshold: 3
          httpGet:
            path: /readyz
            port: health
          periodSeconds: 2
          timeoutSeconds: 2
        resources:
          limits:
            memory: 512Mi
          requests:
            cpu: 100m
            memory: 128Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 60
          httpGet:
            path: /livez
            port: health
          periodSeconds: 1
          timeoutSeconds: 1
      enableServiceLinks: false
      nodeSelector:
        kubernetes.io/os: linux
      priorityClassName: system-cluster-critical
      securityContext:
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: lockwarden
      shareProcessNamespace: true
      terminationGracePeriodSeconds: 110
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: webhook
            app.kubernetes.io/name: lockwarden
        matchLabelKeys:
        - pod-template-hash
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden
  namespace: lockwarden-system
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/component: webhook
      app.kubernetes.io/name: lockwarden
  unhealthyPodEvictionPolicy: AlwaysAllow
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden
  namespace: lockwarden-system
spec:
  egress:
  - ports:
    - port: 443
      protocol: TCP
    - port: 6443
      protocol: TCP
    - port: 8443
      protocol: TCP
    - port: 16443
      protocol: TCP
  - ports:
    - port: 53
      protocol: UDP
    - port: 53
      protocol: TCP
    - port: 8053
      protocol: UDP
    - port: 8053
      protocol: TCP
  ingress:
  - ports:
    - port: 9443
      protocol: TCP
  - from:
    - podSelector: {}
    - namespaceSelector:
        matchLabels:
          lockwarden.dev/metrics: scrape
    ports:
    - port: 8080
      protocol: TCP
  podSelector:
    matchLabels:
      app.kubernetes.io/component: webhook
      app.kubernetes.io/name: lockwarden
  policyTypes:
  - Ingress
  - Egress
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  annotations:
    kubernetes.io/description: Confines the admission policy lockwarden-guard to Leases
      in the selected namespaces. lockwarden writes that policy, but may not change
      this binding.
  labels:
    app.kubernetes.io/component: switch
    app.kubernetes.io/managed-by: lockwarden
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden-heartbeat
spec:
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
      - key: kubernetes.io/metadata.name
        operator: NotIn
        values:
        - kube-node-lease
        - kube-system
    objectSelector: {}
    resourceRules:
    - apiGroups:
      - coordination.k8s.io
      apiVersions:
      - v1
      operations:
      - CREATE
      - UPDATE
      resourceNames:
      - lockwarden-guard
      resources:
      - leases
      scope: Namespaced
    - apiGroups:
      - coordination.k8s.io
      apiVersions:
      - v1
      operations:
      - DELETE
      resources:
      - leases
      scope: Namespaced
  policyName: lockwarden-guard
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  annotations:
    kubernetes.io/description: Confines the admission policy lockwarden-switch to
      Leases in the selected namespaces. lockwarden writes that policy, but may not
      change this binding.
  labels:
    app.kubernetes.io/component: switch
    app.kubernetes.io/managed-by: lockwarden
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden-stand-in
spec:
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
      - key: kubernetes.io/metadata.name
        operator: NotIn
        values:
        - kube-node-lease
        - kube-system
    objectSelector: {}
    resourceRules:
    - apiGroups:
      - coordination.k8s.io
      apiVersions:
      - v1
      operations:
      - UPDATE
      resources:
      - leases
      scope: Namespaced
  paramRef:
    name: lockwarden-guard
    namespace: lockwarden-system
    parameterNotFoundAction: Allow
  policyName: lockwarden-switch
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  annotations:
    kubernetes.io/description: 'The stand-in: lockwarden-switch switches on while
      lockwarden is down, and rejects early takeovers of Leases. lockwarden-guard
      guards the heartbeat Lease of that name, which keeps it off.'
  labels:
    app.kubernetes.io/component: switch
    app.kubernetes.io/managed-by: lockwarden
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden-guard
spec:
  auditAnnotations:
  - key: nothing
    valueExpression: "null"
  failurePolicy: Ignore
  matchConstraints:
    matchPolicy: Equivalent
    resourceRules:
    - apiGroups:
      - coordination.k8s.io
      apiVersions:
      - v1
      operations:
      - CREATE
      - UPDATE
      resourceNames:
      - lockwarden-guard
      resources:
      - leases
      scope: Namespaced
    - apiGroups:
      - coordination.k8s.io
      apiVersions:
      - v1
      operations:
      - DELETE
      resources:
      - leases
      scope: Namespaced
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  annotations:
    kubernetes.io/description: 'The stand-in: lockwarden-switch switches on while
      lockwarden is down, and rejects early takeovers of Leases. lockwarden-guard
      guards the heartbeat Lease of that name, which keeps it off.'
  labels:
    app.kubernetes.io/component: switch
    app.kubernetes.io/managed-by: lockwarden
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden-switch
spec:
  auditAnnotations:
  - key: nothing
    valueExpression: "null"
  failurePolicy: Ignore
  matchConstraints:
    matchPolicy: Equivalent
    resourceRules:
    - apiGroups:
      - coordination.k8s.io
      apiVersions:
      - v1
      operations:
      - UPDATE
      resources:
      - leases
      scope: Namespaced
  paramKind:
    apiVersion: coordination.k8s.io/v1
    kind: Lease
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kubernetes.io/description: Matches no request. It keeps API servers watching Leases
      for other admission policies, so never delete it.
    kustomize.toolkit.fluxcd.io/prune: disabled
  labels:
    app.kubernetes.io/component: anchor
    app.kubernetes.io/managed-by: lockwarden
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden-anchor
spec:
  paramRef:
    name: lockwarden-anchor
    namespace: default
    parameterNotFoundAction: Allow
  policyName: lockwarden-anchor
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kubernetes.io/description: Matches no request. It keeps API servers watching Leases
      for other admission policies, so never delete it.
    kustomize.toolkit.fluxcd.io/prune: disabled
  labels:
    app.kubernetes.io/component: anchor
    app.kubernetes.io/managed-by: lockwarden
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
  name: lockwarden-anchor
spec:
  failurePolicy: Ignore
  matchConstraints:
    matchPolicy: Equivalent
    resourceRules:
    - apiGroups:
      - lockwarden.dev
      apiVersions:
      - v1alpha1
      operations:
      - CREATE
      resources:
      - anchors
      scope: '*'
  paramKind:
    apiVersion: coordination.k8s.io/v1
    kind: Lease
  validations:
  - expression: "true"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  annotations:
    admissions.enforcer/disabled: "true"
    kubernetes.io/description: Sends writes of leader-election locks to lockwarden,
      which rejects takeovers of a lock whose lease has not expired.
  labels:
    app.kubernetes.io/managed-by: lockwarden
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/part-of: lockwarden
    app.kubernetes.io/version: 0.12.0
    remediation.webhook.shoot.gardener.cloud/exclude: "true"
  name: lockwarden
