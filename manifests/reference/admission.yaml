# For reading only: do not apply this file. It has the webhooks and the stand-in of a default installation, as the leader fills them in.
# Only the CA bundle is left out. docs/reference/outages.md#what-intercepts-writes explains each part.
# The expressions have the same syntax trees as the leader's, which have more brackets and no indentation. To read them:
# - A line that begins with an operator belongs to the lines of the same indentation. Deeper lines bind tighter.
# - `a.?b.orValue(c)` is the field b of a, or c if it is missing. `[value].exists(name, ...)` gives a name to a value.
# - A stamp is the time that the API server writes into an entry of managedFields. `'f:x' in m.?fieldsV1...` means that the entry m owns x.
# - A time that may be unknown is a list: of one timestamp, or empty.
# Generated from tools/admission.ts by `npm run generate`. Do not edit.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: lockwarden
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/managed-by: lockwarden
  annotations:
    kubernetes.io/description:
      Sends writes of leader-election locks to lockwarden, which rejects takeovers of a
      lock whose lease has not expired.
webhooks:
  - name: leases.lockwarden.dev
    clientConfig:
      service:
        namespace: lockwarden-system
        name: lockwarden
        port: 443
        path: /validate/random-key
      caBundle: ''
    failurePolicy: Ignore
    matchPolicy: Equivalent
    objectSelector: {}
    sideEffects: NoneOnDryRun
    timeoutSeconds: 2
    admissionReviewVersions:
      - v1
    rules:
      - apiGroups:
          - coordination.k8s.io
        apiVersions:
          - '*'
        operations:
          - CREATE
          - UPDATE
          - DELETE
        resources:
          - leases
        scope: Namespaced
    matchConditions:
      # Selects every write of a Lease, apart from two kinds. Each has its own `!(...)` below.
      # - A plain renewal. It keeps holder and duration, moves the renew time forward to at most a minute
      #   past its stamp, and adds no other stamp.
      # - A write of one of two Leases of Kyverno, which are not locks.
      - name: not-a-plain-renewal
        expression: |-
          !(
            request.operation == 'UPDATE'
            && object.?spec.?holderIdentity == oldObject.?spec.?holderIdentity
            && object.?spec.?leaseDurationSeconds == oldObject.?spec.?leaseDurationSeconds
            && type(object.?spec.?holderIdentity.orValue('')) == string
            && object.?spec.?holderIdentity.orValue('') != ''
            && size(object.?spec.?holderIdentity.orValue('')) <= 512
            && type(object.?spec.?leaseDurationSeconds.orValue(0)) == int
            && object.?spec.?leaseDurationSeconds.orValue(0) > 0
            && type(object.?spec.?renewTime.orValue('')) == string
            && object.?spec.?renewTime.orValue('').matches('^[12][0-9]{3}-.{21}Z$')
            && type(oldObject.?spec.?renewTime.orValue('')) == string
            && oldObject.?spec.?renewTime.orValue('').matches('^[12][0-9]{3}-.{21}Z$')
            && object.?spec.?renewTime.orValue('') > oldObject.?spec.?renewTime.orValue('')
            && (
              size(object.?metadata.?managedFields.orValue([])) == 1
              ? 'f:renewTime' in object.metadata.managedFields[0].?fieldsV1[?'f:spec'].orValue({})
                && type(object.metadata.managedFields[0].?time.orValue('')) == string
                && object.metadata.managedFields[0].?time.orValue('').matches('^[12][0-9]{3}-.{14}Z$')
                && (
                  object.?spec.?renewTime.orValue('').substring(0, 19)
                    <= object.metadata.managedFields[0].time
                  || object.?spec.?renewTime.orValue('').substring(0, 19)
                    <= string(timestamp(object.metadata.managedFields[0].time) + duration('60s'))
                      .substring(0, 19)
                )
              : (
                  size(object.?metadata.?managedFields.orValue([])) <= 64
                    && size(oldObject.?metadata.?managedFields.orValue([])) <= 64
                  || !(size(object.?metadata.?managedFields.orValue([])) <= 64)
                    && size(object.?metadata.?managedFields.orValue([]))
                      == size(oldObject.?metadata.?managedFields.orValue([]))
                )
                && object.?metadata.?managedFields.orValue([]).exists_one(m,
                  'f:renewTime' in m.?fieldsV1[?'f:spec'].orValue({})
                )
                && object.?metadata.?managedFields.orValue([]).all(m,
                  'f:renewTime' in m.?fieldsV1[?'f:spec'].orValue({})
                  ? type(m.?time.orValue('')) == string
                    && m.?time.orValue('').matches('^[12][0-9]{3}-.{14}Z$')
                    && (
                      object.?spec.?renewTime.orValue('').substring(0, 19) <= m.time
                      || object.?spec.?renewTime.orValue('').substring(0, 19)
                        <= string(timestamp(m.time) + duration('60s')).substring(0, 19)
                    )
                  : !(size(object.?metadata.?managedFields.orValue([])) <= 64)
                    || oldObject.?metadata.?managedFields.orValue([]).exists(o,
                      o.?manager == m.?manager
                      && o.?operation == m.?operation
                      && o.?subresource == m.?subresource
                      && o.?apiVersion == m.?apiVersion
                      && o.?time == m.?time
                      && (
                        !('f:holderIdentity' in m.?fieldsV1[?'f:spec'].orValue({}))
                        || 'f:holderIdentity' in o.?fieldsV1[?'f:spec'].orValue({})
                      )
                    )
                )
            )
          )
          && !(
            request.?name.orValue('') == 'kyverno-health'
            || request.?name.orValue('') == ''
              && oldObject != null
              && oldObject.?metadata.?name.orValue('') == 'kyverno-health'
            || request.?name.orValue('') == 'kyvernopre-lock'
            || request.?name.orValue('') == ''
              && oldObject != null
              && oldObject.?metadata.?name.orValue('') == 'kyvernopre-lock'
          )
    namespaceSelector:
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - kube-node-lease
            - kube-public
            - kube-system
            - lockwarden-system
            - longhorn-system
  - name: not-expired.leases.lockwarden.dev
    clientConfig:
      service:
        namespace: lockwarden-system
        name: lockwarden
        port: 443
        path: /validate
      caBundle: ''
    failurePolicy: Fail
    matchPolicy: Equivalent
    objectSelector: {}
    sideEffects: NoneOnDryRun
    timeoutSeconds: 2
    admissionReviewVersions:
      - v1
    rules:
      - apiGroups:
          - coordination.k8s.io
        apiVersions:
          - '*'
        operations:
          - UPDATE
        resources:
          - leases
        scope: Namespaced
    matchConditions:
      # Selects a takeover that the stamps prove to be too early. The webhook above gets it too, and
      # records it. Only such a write of a lock fails if no replica answers. All of this must hold:
      # - An update changes the holder, and the Lease was written or created within its duration.
      # - The old and the new Lease have a holder, and the old one has a renew time and stamps.
      # - The time from the last renewal (`_renewed`) to this write (`_now`) is less than the duration
      #   minus the tolerance, and the user is not exempt. The names with `_` mean the same as the variables
      #   of lockwarden-switch below. `entry` has the lock's settings, from a table that is written as one
      #   string. `\n` separates its rows. A row ends with its namespaces, each between two `\f`; the last
      #   row has none, and is the default. `\r` separates a row's entries, and the first that matches the
      #   lock's name counts. `\t` separates an entry's fields: a pattern of names, the tolerance, the
      #   exempt users and the exempt groups. `\b` separates the names in those two lists.
      # - The lock is not one that is taken early by design, and its holder has at most 512 characters.
      # - The user is not Longhorn writing for a node, nor an API server, and the namespace is not
      #   OpenShift's.
      # - lockwarden is not suspended, and its account still has its permissions.
      - name: certainly-too-early
        expression: |-
          request.operation == 'UPDATE'
          && !(object.?spec.?holderIdentity == oldObject.?spec.?holderIdentity)
          && type(oldObject.?spec.?leaseDurationSeconds.orValue(0)) == int
          && oldObject.?spec.?leaseDurationSeconds.orValue(0) > 0
          && size(oldObject.?metadata.?managedFields.orValue([])) <= 64
          && size(object.?metadata.?managedFields.orValue([])) <= 64
          && object.?metadata.?managedFields.orValue([]).exists(m,
            'f:holderIdentity' in m.?fieldsV1[?'f:spec'].orValue({})
            && type(m.?time.orValue('')) == string
            && m.?time.orValue('').matches('^(19|2[01])[0-9]{2}-.{14}Z$')
            && [
              string(
                timestamp(m.time)
                - duration(
                  string([int(oldObject.?spec.?leaseDurationSeconds.orValue(0)), 86400].min()) + 's'
                )
              )
            ].exists(start,
              oldObject.?metadata.?managedFields.orValue([]).exists(o,
                type(o.?time.orValue(0)) == string && o.time > start
              )
              || oldObject.?metadata.?creationTimestamp.orValue('') > start
            )
          )
          && type(object.?spec.?holderIdentity.orValue('')) == string
          && object.?spec.?holderIdentity.orValue('') != ''
          && type(oldObject.?spec.?holderIdentity.orValue('')) == string
          && oldObject.?spec.?holderIdentity.orValue('') != ''
          && type(oldObject.?spec.?leaseDurationSeconds.orValue(0)) == int
          && oldObject.?spec.?leaseDurationSeconds.orValue(0) > 0
          && type(oldObject.?spec.?renewTime.orValue('')) == string
          && oldObject.?spec.?renewTime.orValue('').matches('^(19|2[01])[0-9]{2}-.{21}Z$')
          && size(oldObject.?metadata.?managedFields.orValue([])) > 0
          && [
            object.?metadata.?managedFields.orValue([]).exists_one(m,
              'f:holderIdentity' in m.?fieldsV1[?'f:spec'].orValue({})
            )
            ? object.?metadata.?managedFields.orValue([]).filter(m,
                'f:holderIdentity' in m.?fieldsV1[?'f:spec'].orValue({})
                && type(m.?time.orValue('')) == string
                && m.?time.orValue('').matches('^(19|2[01])[0-9]{2}-.{14}Z$')
              ).map(m, timestamp(m.time))
            : []
          ].exists(_now,
            [
              oldObject.?metadata.?managedFields.orValue([]).filter(m,
                'f:renewTime' in m.?fieldsV1[?'f:spec'].orValue({})
                && type(m.?time.orValue('')) == string
                && m.?time.orValue('').matches('^(19|2[01])[0-9]{2}-.{14}Z$')
              ).map(m, timestamp(m.time))
            ].exists(_before,
              [
                type(oldObject.?metadata.?creationTimestamp.orValue('')) == string
                  && oldObject.?metadata.?creationTimestamp.orValue('')
                    .matches('^(19|2[01])[0-9]{2}-.{14}Z$')
                ? [timestamp(oldObject.?metadata.?creationTimestamp.orValue(''))]
                : []
              ].exists(_created,
                [size(_now) == 1].exists(_isJudged,
                  [_isJudged ? _before.filter(t, t <= _now[0] + duration('10s')) : []].exists(_stamps,
                    [
                      size(_stamps) > 0
                      ? [
                          _created.exists(c,
                            _stamps.min() < c - duration('1s') && c <= _now[0] + duration('10s')
                          )
                          ? _created[0]
                          : _stamps.min()
                        ]
                      : []
                    ].exists(_stamped,
                      [
                        _stamped.map(t,
                          oldObject.?metadata.?managedFields.orValue([]).exists(m,
                            'f:renewTime' in m.?fieldsV1[?'f:spec'].orValue({})
                            && 'f:metadata' in m.?fieldsV1.orValue({})
                          )
                          ? [t, timestamp(oldObject.?spec.?renewTime.orValue(''))].min()
                          : t
                        )
                      ].exists(_renewed,
                        [
                          '^(istio-.*)$\t86460000ms\t\t\t\r\t1000ms\t\t\t\fistio-system\f\n\t1000ms\t\t\t'
                            .split('\n')
                            .filter(row,
                              row.contains('\f' + request.namespace + '\f') || !row.endsWith('\f')
                            )[0].split('\r').map(text, text.split('\t'))
                            .filter(each,
                              request.name.matches(each[0])
                            )[0]
                        ].exists(entry,
                          _isJudged
                          && size(_renewed) == 1
                          && _now[0] - _renewed[0] + duration('1s')
                            <= duration(
                                string(
                                  [int(oldObject.?spec.?leaseDurationSeconds.orValue(0)), 86400]
                                    .min()
                                )
                                + 's'
                              )
                              - (duration(entry[1]) + duration('0ms'))
                          && !(request.userInfo.?username.orValue('') in entry[2].split('\b'))
                          && (
                            entry[3] == ''
                            || size(request.userInfo.?groups.orValue([]))
                                  * size(entry[3].split('\b'))
                                <= 100000
                              && !entry[3].split('\b').exists(group,
                                group in request.userInfo.?groups.orValue([])
                              )
                          )
                        )
                      )
                    )
                  )
                )
              )
            )
          )
          && !request.name.matches(
            '^(istio-analyze-leader|istio-clustertrustbundle-controller-election|istio-gateway-deployment.*|istio-gateway-inferencepool.*|istio-gateway-leader|istio-gateway-status-leader.*|istio-ip-autoallocate|istio-leader|istio-namespace-controller-election|istio-node-untaint|istio-serviceexport-controller-election|istio-status-leader|kyverno-health|kyvernopre-lock)$'
          )
          && size(oldObject.?spec.?holderIdentity.orValue('')) <= 512
          && !(
            request.userInfo.?username.orValue('')
              == 'system:serviceaccount:' + request.namespace + ':longhorn-service-account'
            && !oldObject.?spec.?holderIdentity.orValue('')
              .matches('_[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$')
          )
          && request.userInfo.?username.orValue('') != 'system:apiserver'
          && !request.namespace.startsWith('openshift-')
          && ![
            authorizer.serviceAccount('lockwarden-system', 'lockwarden-suspended').group('lockwarden.dev')
              .resource('suspensions').namespace('lockwarden-system').check('use')
          ].exists(d, d.allowed() && d.reason().contains('lockwarden-suspended'))
          && authorizer.serviceAccount('lockwarden-system', 'lockwarden').group('').resource('configmaps')
            .namespace('lockwarden-system').check('create').allowed()
      # Selects every write, apart from a takeover that may be early, in a namespace that the RoleBinding
      # lockwarden-suspended.NAMESPACE has suspended. The authorizer is asked last, so never about a
      # renewal.
      - name: namespace-not-suspended
        expression: |-
          !(
            request.operation == 'UPDATE'
            && !(object.?spec.?holderIdentity == oldObject.?spec.?holderIdentity)
            && type(oldObject.?spec.?leaseDurationSeconds.orValue(0)) == int
            && oldObject.?spec.?leaseDurationSeconds.orValue(0) > 0
            && size(oldObject.?metadata.?managedFields.orValue([])) <= 64
            && size(object.?metadata.?managedFields.orValue([])) <= 64
            && object.?metadata.?managedFields.orValue([]).exists(m,
              'f:holderIdentity' in m.?fieldsV1[?'f:spec'].orValue({})
              && type(m.?time.orValue('')) == string
              && m.?time.orValue('').matches('^(19|2[01])[0-9]{2}-.{14}Z$')
              && [
                string(
                  timestamp(m.time)
                  - duration(
                    string([int(oldObject.?spec.?leaseDurationSeconds.orValue(0)), 86400].min())
                    + 's'
                  )
                )
              ].exists(start,
                oldObject.?metadata.?managedFields.orValue([]).exists(o,
                  type(o.?time.orValue(0)) == string && o.time > start
                )
                || oldObject.?metadata.?creationTimestamp.orValue('') > start
              )
            )
            && type(object.?spec.?holderIdentity.orValue('')) == string
            && object.?spec.?holderIdentity.orValue('') != ''
            && type(oldObject.?spec.?holderIdentity.orValue('')) == string
            && oldObject.?spec.?holderIdentity.orValue('') != ''
            && type(oldObject.?spec.?leaseDurationSeconds.orValue(0)) == int
            && oldObject.?spec.?leaseDurationSeconds.orValue(0) > 0
            && type(oldObject.?spec.?renewTime.orValue('')) == string
            && oldObject.?spec.?renewTime.orValue('').matches('^(19|2[01])[0-9]{2}-.{21}Z$')
            && size(oldObject.?metadata.?managedFields.orValue([])) > 0
            && [
              authorizer.serviceAccount('lockwarden-system', 'lockwarden-suspended.' + request.namespace)
                .group('lockwarden.dev').resource('suspensions').namespace('lockwarden-system')
                .check('use')
            ].exists(d, d.allowed() && d.reason().contains('lockwarden-suspended'))
          )
    namespaceSelector:
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - kube-node-lease
            - kube-public
            - kube-system
            - lockwarden-system
            - longhorn-system
  - name: records.lockwarden.dev
    clientConfig:
      service:
        namespace: lockwarden-system
        name: lockwarden
        port: 443
        path: /validate/random-key
      caBundle: ''
    failurePolicy: Ignore
    matchPolicy: Equivalent
    objectSelector: {}
    sideEffects: NoneOnDryRun
    timeoutSeconds: 2
    admissionReviewVersions:
      - v1
    rules:
      - apiGroups:
          - ''
        apiVersions:
          - '*'
        operations:
          - CREATE
          - UPDATE
          - DELETE
        resources:
          - configmaps
          - endpoints
        scope: Namespaced
    matchConditions:
      # Selects a write of a ConfigMap or Endpoints that has or had the leader annotation, apart from two
      # kinds of update:
      # - A plain renewal. In the annotation it only moves the renew time forward, to at most a minute
      #   past its stamp, and it adds no other stamp.
      # - An update that leaves the annotation and its stamps as they are.
      - name: not-a-plain-renewal
        expression: |-
          (
            object != null
              && 'control-plane.alpha.kubernetes.io/leader' in object.?metadata.?annotations.orValue({})
            || oldObject != null
              && 'control-plane.alpha.kubernetes.io/leader' in oldObject.?metadata.?annotations.orValue({})
          )
          && !(
            request.operation == 'UPDATE'
            && (
              size(
                    object.?metadata.?annotations[?'control-plane.alpha.kubernetes.io/leader']
                      .orValue('')
                  )
                  <= 4096
                && size(
                    oldObject.?metadata.?annotations[?'control-plane.alpha.kubernetes.io/leader']
                      .orValue('')
                  )
                  <= 4096
                && object.?metadata.?annotations[?'control-plane.alpha.kubernetes.io/leader']
                    .orValue('')
                  != ''
                && oldObject.?metadata.?annotations[?'control-plane.alpha.kubernetes.io/leader']
                    .orValue('')
                  != ''
                && [
                  object.?metadata.?annotations[?'control-plane.alpha.kubernetes.io/leader']
                    .orValue('')
                    .findAll(
                      '\"renewTime\": ?\"[12][0-9]{3}-(0[1-9]|1[0-2])-(0[1-9]|[12][0-9]|3[01])[T ]([01][0-9]|2[0-3]):[0-5][0-9]:[0-5][0-9]([.][0-9]{1,9})?Z?\"'
                    )
                ].exists(now,
                  size(now) == 1
                  && [
                    oldObject.?metadata.?annotations[?'control-plane.alpha.kubernetes.io/leader']
                      .orValue('')
                      .find(
                        '\"renewTime\": ?\"[12][0-9]{3}-(0[1-9]|1[0-2])-(0[1-9]|[12][0-9]|3[01])[T ]([01][0-9]|2[0-3]):[0-5][0-9]:[0-5][0-9]([.][0-9]{1,9})?Z?\"'
                      )
                  ].exists(then,
                    size(now[0]) == size(then)
                    && now[0].lastIndexOf('T') == then.lastIndexOf('T')
                    && now[0].lastIndexOf(' ') == then.lastIndexOf(' ')
                    && now[0].endsWith('Z"') == then.endsWith('Z"')
                    && now[0] > then
                    && object.?metadata.?annotations[?'control-plane.alpha.kubernetes.io/leader']
                        .orValue('').split(now[0])
                      == oldObject.?metadata.?annotations[?'control-plane.alpha.kubernetes.io/leader']
                        .orValue('').split(then)
                    && (
                      size(object.?metadata.?managedFields.orValue([])) == 1
                      ? 'f:control-plane.alpha.kubernetes.io/leader'
                          in object.metadata.managedFields[0].?fieldsV1[?'f:metadata'][?'f:annotations']
                            .orValue({})
                        && type(object.metadata.managedFields[0].?time.orValue('')) == string
                        && object.metadata.managedFields[0].?time.orValue('')
                          .matches('^[12][0-9]{3}-.{14}Z$')
                        && (
                          now[0].find(
                              '[12][0-9]{3}-[0-9]{2}-[0-9]{2}[T ][0-9]{2}:[0-9]{2}:[0-9]{2}'
                            ).replace(' ', 'T')
                            <= object.metadata.managedFields[0].time
                          || now[0].find(
                              '[12][0-9]{3}-[0-9]{2}-[0-9]{2}[T ][0-9]{2}:[0-9]{2}:[0-9]{2}'
                            ).replace(' ', 'T')
                            <= string(
                              timestamp(object.metadata.managedFields[0].time)
                              + duration('60s')
                            ).substring(0, 19)
                        )
                      : (
                          size(object.?metadata.?managedFields.orValue([])) <= 64
                            && size(oldObject.?metadata.?managedFields.orValue([])) <= 64
                          || !(size(object.?metadata.?managedFields.orValue([])) <= 64)
                            && size(object.?metadata.?managedFields.orValue([]))
                              == size(oldObject.?metadata.?managedFields.orValue([]))
                        )
                        && object.?metadata.?managedFields.orValue([]).exists_one(m,
                          'f:control-plane.alpha.kubernetes.io/leader'
                          in m.?fieldsV1[?'f:metadata'][?'f:annotations'].orValue({})
                        )
                        && object.?metadata.?managedFields.orValue([]).all(m,
                          'f:control-plane.alpha.kubernetes.io/leader'
                            in m.?fieldsV1[?'f:metadata'][?'f:annotations'].orValue({})
                          ? type(m.?time.orValue('')) == string
                            && m.?time.orValue('').matches('^[12][0-9]{3}-.{14}Z$')
                            && (
                              now[0].find(
                                  '[12][0-9]{3}-[0-9]{2}-[0-9]{2}[T ][0-9]{2}:[0-9]{2}:[0-9]{2}'
                                ).replace(' ', 'T')
                                <= m.time
                              || now[0].find(
                                  '[12][0-9]{3}-[0-9]{2}-[0-9]{2}[T ][0-9]{2}:[0-9]{2}:[0-9]{2}'
                                ).replace(' ', 'T')
                                <= string(timestamp(m.time) + duration('60s'))
                                  .substring(0, 19)
                            )
                          : !(size(object.?metadata.?managedFields.orValue([])) <= 64)
                            || oldObject.?metadata.?managedFields.orValue([]).exists(o,
                              o.?manager == m.?manager
                              && o.?operation == m.?operation
                              && o.?subresource == m.?subresource
                              && o.?apiVersion == m.?apiVersion
                              && o.?time == m.?time
                            )
                        )
                    )
                  )
                )
              || size(object.?metadata.?managedFields.orValue([])) <= 64
                && size(oldObject.?metadata.?managedFields.orValue([])) <= 64
                && size(
                    object.?metadata.?annotations[?'control-plane.alpha.kubernetes.io/leader']
                      .orValue('')
                  )
                  <= 4096
                && size(
                    oldObject.?metadata.?annotations[?'control-plane.alpha.kubernetes.io/leader']
                      .orValue('')
                  )
                  <= 4096
                && object.?metadata.?annotations[?'control-plane.alpha.kubernetes.io/leader']
                    .orValue('')
                  != ''
                && oldObject.?metadata.?annotations[?'control-plane.alpha.kubernetes.io/leader']
                    .orValue('')
                  != ''
                && object.?metadata.?annotations[?'control-plane.alpha.kubernetes.io/leader']
                    .orValue('')
                  == oldObject.?metadata.?annotations[?'control-plane.alpha.kubernetes.io/leader']
                    .orValue('')
                && object.?metadata.?managedFields.orValue([]).filter(m,
                    'f:control-plane.alpha.kubernetes.io/leader'
                    in m.?fieldsV1[?'f:metadata'][?'f:annotations'].orValue({})
                  ).size()
                  == oldObject.?metadata.?managedFields.orValue([]).filter(m,
                    'f:control-plane.alpha.kubernetes.io/leader'
                    in m.?fieldsV1[?'f:metadata'][?'f:annotations'].orValue({})
                  ).size()
                && object.?metadata.?managedFields.orValue([]).filter(m,
                  'f:control-plane.alpha.kubernetes.io/leader'
                  in m.?fieldsV1[?'f:metadata'][?'f:annotations'].orValue({})
                ).all(m,
                  oldObject.?metadata.?managedFields.orValue([]).exists(o,
                    o.?manager == m.?manager
                    && o.?operation == m.?operation
                    && o.?subresource == m.?subresource
                    && o.?apiVersion == m.?apiVersion
                    && o.?time == m.?time
                    && (
                      !(
                        'f:control-plane.alpha.kubernetes.io/leader'
                        in m.?fieldsV1[?'f:metadata'][?'f:annotations'].orValue({})
                      )
                      || 'f:control-plane.alpha.kubernetes.io/leader'
                        in o.?fieldsV1[?'f:metadata'][?'f:annotations'].orValue({})
                    )
                  )
                )
                && object.?metadata.?managedFields.orValue([]).filter(m,
                    !oldObject.?metadata.?managedFields.orValue([]).exists(o,
                      o.?manager == m.?manager
                      && o.?operation == m.?operation
                      && o.?subresource == m.?subresource
                      && o.?apiVersion == m.?apiVersion
                      && o.?time == m.?time
                      && (
                        !(
                          'f:control-plane.alpha.kubernetes.io/leader'
                          in m.?fieldsV1[?'f:metadata'][?'f:annotations'].orValue({})
                        )
                        || 'f:control-plane.alpha.kubernetes.io/leader'
                          in o.?fieldsV1[?'f:metadata'][?'f:annotations'].orValue({})
                      )
                    )
                  ).size()
                  <= 1
            )
          )
          && !(
            request.?name.orValue('') == 'kyverno-health'
            || request.?name.orValue('') == ''
              && oldObject != null
              && oldObject.?metadata.?name.orValue('') == 'kyverno-health'
            || request.?name.orValue('') == 'kyvernopre-lock'
            || request.?name.orValue('') == ''
              && oldObject != null
              && oldObject.?metadata.?name.orValue('') == 'kyvernopre-lock'
          )
    namespaceSelector:
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - kube-node-lease
            - kube-public
            - kube-system
            - lockwarden-system
            - longhorn-system
  - name: policies.lockwarden.dev
    clientConfig:
      service:
        namespace: lockwarden-system
        name: lockwarden
        port: 443
        path: /validate/random-key
      caBundle: ''
    failurePolicy: Ignore
    matchPolicy: Equivalent
    objectSelector: {}
    sideEffects: NoneOnDryRun
    timeoutSeconds: 2
    admissionReviewVersions:
      - v1
    rules:
      - apiGroups:
          - lockwarden.dev
        apiVersions:
          - '*'
        operations:
          - CREATE
          - UPDATE
        resources:
          - lockpolicies
          - clusterlockpolicies
        scope: '*'
    namespaceSelector: {}
  - name: canary.lockwarden.dev
    clientConfig:
      service:
        namespace: lockwarden-system
        name: lockwarden
        port: 443
        path: /validate/random-key
      caBundle: ''
    failurePolicy: Ignore
    matchPolicy: Equivalent
    objectSelector: {}
    sideEffects: NoneOnDryRun
    timeoutSeconds: 2
    admissionReviewVersions:
      - v1
    rules:
      - apiGroups:
          - coordination.k8s.io
        apiVersions:
          - '*'
        operations:
          - UPDATE
        resources:
          - leases
        scope: Namespaced
    namespaceSelector:
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: In
          values:
            - lockwarden-system
    matchConditions:
      # Selects only the Lease lockwarden-canary, with which replicas prove that API servers call them.
      - name: the-canary
        expression: |-
          request.?name.orValue('') == 'lockwarden-canary'
      # Selects only dry runs, so this webhook cannot block a real write.
      - name: a-dry-run
        expression: |-
          request.?dryRun.orValue(false) == true
      # Selects every dry run, with one exception: while lockwarden is suspended, it skips a dry run whose
      # holder is lockwarden-canary-probe-unless-suspended. Replicas send such dry runs. If one reaches
      # the webhook, lockwarden is not suspended.
      - name: no-probe-while-suspended
        expression: |-
          object.?spec.?holderIdentity.orValue('') != 'lockwarden-canary-probe-unless-suspended'
          || ![
            authorizer.serviceAccount('lockwarden-system', 'lockwarden-suspended').group('lockwarden.dev')
              .resource('suspensions').namespace('lockwarden-system').check('use')
          ].exists(d, d.allowed() && d.reason().contains('lockwarden-suspended'))
  - name: canary-cause.lockwarden.dev
    clientConfig:
      service:
        namespace: lockwarden-system
        name: lockwarden
        port: 443
        path: /validate
      caBundle: ''
    failurePolicy: Fail
    matchPolicy: Equivalent
    objectSelector: {}
    sideEffects: NoneOnDryRun
    timeoutSeconds: 2
    admissionReviewVersions:
      - v1
    rules:
      - apiGroups:
          - coordination.k8s.io
        apiVersions:
          - '*'
        operations:
          - UPDATE
        resources:
          - leases
        scope: Namespaced
    namespaceSelector:
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: In
          values:
            - lockwarden-system
    matchConditions:
      # Selects only the Lease lockwarden-canary, with which replicas prove that API servers call them.
      - name: the-canary
        expression: |-
          request.?name.orValue('') == 'lockwarden-canary'
      # Selects only dry runs, so this webhook cannot block a real write.
      - name: a-dry-run
        expression: |-
          request.?dryRun.orValue(false) == true
      # Selects every dry run, with one exception: while lockwarden is suspended, it skips a dry run whose
      # holder is lockwarden-canary-probe-unless-suspended. Replicas send such dry runs. If one reaches
      # the webhook, lockwarden is not suspended.
      - name: no-probe-while-suspended
        expression: |-
          object.?spec.?holderIdentity.orValue('') != 'lockwarden-canary-probe-unless-suspended'
          || ![
            authorizer.serviceAccount('lockwarden-system', 'lockwarden-suspended').group('lockwarden.dev')
              .resource('suspensions').namespace('lockwarden-system').check('use')
          ].exists(d, d.allowed() && d.reason().contains('lockwarden-suspended'))
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: lockwarden-switch
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/managed-by: lockwarden
    app.kubernetes.io/component: switch
  annotations:
    kubernetes.io/description:
      'The stand-in: lockwarden-switch switches on while lockwarden is down, and rejects
      early takeovers of Leases. lockwarden-guard guards the heartbeat Lease of that name, which keeps it
      off.'
spec:
  failurePolicy: Ignore
  paramKind:
    apiVersion: coordination.k8s.io/v1
    kind: Lease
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
  auditAnnotations:
    # Does nothing, because an annotation whose value is null is left out. The API server accepts no
    # policy without a validation or an annotation, and the manifests install this one without
    # validations, which the leader then adds.
    - key: nothing
      valueExpression: 'null'
  matchConditions:
    # Selects the writes that a validation might reject, and none if the heartbeat (`params`) is
    # missing. In lockwarden's namespace, that is only the dry run that asks for the heartbeat.
    # Elsewhere, it is an update of a held Lease that is no plain renewal, and does one of these:
    # - It could tamper with stamps: it keeps the renew time, floods managedFields, or has no duration
    #   or renew time.
    # - It takes, shortens or releases the lease while the heartbeat is expired.
    - name: may-be-refused
      expression: |-
        params != null
        && (
          request.namespace == 'lockwarden-system'
          ? request.?dryRun.orValue(false)
            && request.name == 'lockwarden-canary'
            && 'lockwarden.dev/which-heartbeat' in object.metadata.?annotations.orValue({})
          : request.operation == 'UPDATE'
            && !(
              object.?spec.?holderIdentity == oldObject.?spec.?holderIdentity
              && object.?spec.?leaseDurationSeconds == oldObject.?spec.?leaseDurationSeconds
              && !(object.?spec.?renewTime == oldObject.?spec.?renewTime)
              && type(object.?spec.?renewTime.orValue('')) == string
              && object.?spec.?renewTime.orValue('').matches('^(19|2[01])[0-9]{2}-.{21}Z$')
              && !(
                !(size(object.?metadata.?managedFields.orValue([])) <= 64)
                && size(object.?metadata.?managedFields.orValue([]))
                  > size(oldObject.?metadata.?managedFields.orValue([])) + 1
              )
            )
            && type(oldObject.?spec.?holderIdentity.orValue('')) == string
            && oldObject.?spec.?holderIdentity.orValue('') != ''
            && type(oldObject.?spec.?leaseDurationSeconds.orValue(0)) == int
            && oldObject.?spec.?leaseDurationSeconds.orValue(0) > 0
            && type(oldObject.?spec.?renewTime.orValue('')) == string
            && oldObject.?spec.?renewTime.orValue('').matches('^(19|2[01])[0-9]{2}-.{21}Z$')
            && size(oldObject.?metadata.?managedFields.orValue([])) > 0
            && (
              object.?spec.?renewTime == oldObject.?spec.?renewTime
              || !(size(object.?metadata.?managedFields.orValue([])) <= 64)
                && size(object.?metadata.?managedFields.orValue([]))
                  > size(oldObject.?metadata.?managedFields.orValue([])) + 1
              || !(
                type(object.?spec.?leaseDurationSeconds.orValue(0)) == int
                && object.?spec.?leaseDurationSeconds.orValue(0) > 0
              )
              || !(
                type(object.?spec.?renewTime.orValue('')) == string
                && object.?spec.?renewTime.orValue('').matches('^(19|2[01])[0-9]{2}-.{21}Z$')
              )
              || type(object.?spec.?holderIdentity.orValue('')) == string
                && object.?spec.?holderIdentity.orValue('') != ''
                && object.?spec.?holderIdentity.orValue('')
                  != oldObject.?spec.?holderIdentity.orValue('')
                && !object.?metadata.?managedFields.orValue([]).exists(m,
                  'f:holderIdentity' in m.?fieldsV1[?'f:spec'].orValue({})
                  && type(m.?time.orValue('')) == string
                  && m.?time.orValue('').matches('^(19|2[01])[0-9]{2}-.{14}Z$')
                  && type(params.?spec.?holderIdentity.orValue('')) == string
                  && params.?spec.?holderIdentity.orValue('') != ''
                  && type(params.?spec.?renewTime.orValue('')) == string
                  && params.?spec.?renewTime.orValue('').matches('^(19|2[01])[0-9]{2}-.{21}Z$')
                  && type(params.?spec.?leaseDurationSeconds.orValue(0)) == int
                  && params.?spec.?leaseDurationSeconds.orValue(0) > 0
                  && timestamp(params.?spec.?renewTime.orValue(''))
                    <= timestamp(m.time) + duration('10s')
                  && timestamp(m.time)
                    <= timestamp(params.?spec.?renewTime.orValue(''))
                      + duration(string(params.?spec.?leaseDurationSeconds.orValue(0)) + 's')
                )
              || type(object.?spec.?holderIdentity.orValue('')) == string
                && object.?spec.?holderIdentity.orValue('') != ''
                && object.?spec.?holderIdentity.orValue('')
                  == oldObject.?spec.?holderIdentity.orValue('')
                && type(object.?spec.?leaseDurationSeconds.orValue(0)) == int
                && object.?spec.?leaseDurationSeconds.orValue(0) > 0
                && type(oldObject.?spec.?leaseDurationSeconds.orValue(0)) == int
                && oldObject.?spec.?leaseDurationSeconds.orValue(0) > 0
                && object.?spec.?leaseDurationSeconds.orValue(0)
                  < oldObject.?spec.?leaseDurationSeconds.orValue(0)
                && !object.?metadata.?managedFields.orValue([]).exists(m,
                  'f:leaseDurationSeconds' in m.?fieldsV1[?'f:spec'].orValue({})
                  && type(m.?time.orValue('')) == string
                  && m.?time.orValue('').matches('^(19|2[01])[0-9]{2}-.{14}Z$')
                  && type(params.?spec.?holderIdentity.orValue('')) == string
                  && params.?spec.?holderIdentity.orValue('') != ''
                  && type(params.?spec.?renewTime.orValue('')) == string
                  && params.?spec.?renewTime.orValue('').matches('^(19|2[01])[0-9]{2}-.{21}Z$')
                  && type(params.?spec.?leaseDurationSeconds.orValue(0)) == int
                  && params.?spec.?leaseDurationSeconds.orValue(0) > 0
                  && timestamp(params.?spec.?renewTime.orValue(''))
                    <= timestamp(m.time) + duration('10s')
                  && timestamp(m.time)
                    <= timestamp(params.?spec.?renewTime.orValue(''))
                      + duration(string(params.?spec.?leaseDurationSeconds.orValue(0)) + 's')
                )
              || !(
                  type(object.?spec.?holderIdentity.orValue('')) == string
                  && object.?spec.?holderIdentity.orValue('') != ''
                )
                && !object.?metadata.?managedFields.orValue([]).exists(m,
                  'f:renewTime' in m.?fieldsV1[?'f:spec'].orValue({})
                  && type(m.?time.orValue('')) == string
                  && m.?time.orValue('').matches('^(19|2[01])[0-9]{2}-.{14}Z$')
                  && type(params.?spec.?holderIdentity.orValue('')) == string
                  && params.?spec.?holderIdentity.orValue('') != ''
                  && type(params.?spec.?renewTime.orValue('')) == string
                  && params.?spec.?renewTime.orValue('').matches('^(19|2[01])[0-9]{2}-.{21}Z$')
                  && type(params.?spec.?leaseDurationSeconds.orValue(0)) == int
                  && params.?spec.?leaseDurationSeconds.orValue(0) > 0
                  && timestamp(params.?spec.?renewTime.orValue(''))
                    <= timestamp(m.time) + duration('10s')
                  && timestamp(m.time)
                    <= timestamp(params.?spec.?renewTime.orValue(''))
                      + duration(string(params.?spec.?leaseDurationSeconds.orValue(0)) + 's')
                )
            )
        )
  variables:
    # The group of each namespace that differs from the default. -1 means that it is not covered.
    - name: numberIn0
      expression: |-
        {
          'kube-node-lease': -1,
          'kube-public': -1,
          'kube-system': -1,
          'lockwarden-system': -1,
          'longhorn-system': -1,
          'istio-system': 1
        }
    # The group of this write's namespace.
    - name: number
      expression: |-
        variables.numberIn0[?request.namespace].orValue(request.namespace.startsWith('openshift-') ? -1 : 0)
    # For each group: the index of its settings, a pattern of the covered lock names, and one of the
    # excluded names.
    - name: namesIn0
      expression: |-
        {0: ['0', '.*', ''], 1: ['0', '.*', 'istio-.*']}
    # Those of this group. Empty if it is not covered.
    - name: names
      expression: |-
        variables.namesIn0[?variables.number].orValue([])
    # For each index: the tolerance in milliseconds with the rules that are enforced, the exempt users,
    # and the exempt groups.
    - name: settingsIn0
      expression: |-
        {0: [['1000', 'shortening', 'stamps'], [], []]}
    # Those of this lock.
    - name: settings
      expression: |-
        variables.settingsIn0[?int(variables.names[0])].orValue([])
    # Whether the policies cover this lock, it is not taken early by design, and the user is not exempt.
    - name: isCovered
      expression: |-
        size(variables.names) > 0
        && request.name.matches('^(' + variables.names[1] + ')$')
        && !request.name.matches('^(' + variables.names[2] + ')$')
        && !request.name.matches(
          '^('
          + 'istio-analyze-leader|istio-clustertrustbundle-controller-election|istio-gateway-deployment.*|istio-gateway-inferencepool.*|istio-gateway-leader|istio-gateway-status-leader.*|istio-ip-autoallocate|istio-leader|istio-namespace-controller-election|istio-node-untaint|istio-serviceexport-controller-election|istio-status-leader|kyverno-health|kyvernopre-lock'
          + ')$'
        )
        && !(
          request.userInfo.?username.orValue('')
            == 'system:serviceaccount:' + request.namespace + ':longhorn-service-account'
          && !oldObject.?spec.?holderIdentity.orValue('')
            .matches('_[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$')
        )
        && request.userInfo.?username.orValue('') != 'system:apiserver'
        && !(request.userInfo.?username.orValue('') in variables.settings[1])
        && !request.userInfo.?groups.orValue([]).exists(group, group in variables.settings[2])
    # By how much a takeover may be early.
    - name: toleranceMs
      expression: |-
        variables.isCovered ? int(variables.settings[0][0]) : 0
    # How far the clocks of the API servers differ, as replicas have noted on the heartbeat.
    - name: clockSkew
      expression: |-
        duration(
          params.?metadata.?annotations[?'lockwarden.dev/clock-skew'].orValue('').matches('^[0-9]{1,9}s$')
          ? params.?metadata.?annotations[?'lockwarden.dev/clock-skew'].orValue('')
          : '0s'
        )
    # Whether managedFields is short enough to compare its old and new entries.
    - name: isSmall
      expression: |-
        size(oldObject.?metadata.?managedFields.orValue([])) <= 64
        && size(object.?metadata.?managedFields.orValue([])) <= 64
    # The entries of managedFields that this write adds or gives a new stamp.
    - name: touched
      expression: |-
        variables.isSmall
        ? object.?metadata.?managedFields.orValue([]).filter(m,
            !(m.?manager.orValue('') in ['ancient-changes', 'before-first-apply'])
            && !oldObject.?metadata.?managedFields.orValue([]).exists(o,
              o.?manager == m.?manager
              && o.?operation == m.?operation
              && o.?subresource == m.?subresource
              && o.?apiVersion == m.?apiVersion
              && o.?time == m.?time
            )
          )
        : []
    # The stamps of the renew time before this write.
    - name: before
      expression: |-
        oldObject.?metadata.?managedFields.orValue([]).filter(m,
          'f:renewTime' in m.?fieldsV1[?'f:spec'].orValue({})
          && type(m.?time.orValue('')) == string
          && m.?time.orValue('').matches('^(19|2[01])[0-9]{2}-.{14}Z$')
        ).map(m, timestamp(m.time))
    # The stamps of the renew time after this write.
    - name: after
      expression: |-
        variables.isSmall
        ? object.?metadata.?managedFields.orValue([]).filter(m,
            'f:renewTime' in m.?fieldsV1[?'f:spec'].orValue({})
            && type(m.?time.orValue('')) == string
            && m.?time.orValue('').matches('^(19|2[01])[0-9]{2}-.{14}Z$')
          ).map(m, timestamp(m.time))
        : []
    # When the Lease was created.
    - name: created
      expression: |-
        type(oldObject.?metadata.?creationTimestamp.orValue('')) == string
          && oldObject.?metadata.?creationTimestamp.orValue('').matches('^(19|2[01])[0-9]{2}-.{14}Z$')
        ? [timestamp(oldObject.?metadata.?creationTimestamp.orValue(''))]
        : []
    # Whether the write names another holder.
    - name: takes
      expression: |-
        type(object.?spec.?holderIdentity.orValue('')) == string
        && object.?spec.?holderIdentity.orValue('') != ''
        && object.?spec.?holderIdentity.orValue('') != oldObject.?spec.?holderIdentity.orValue('')
    # Whether the write keeps the holder and shortens the duration.
    - name: shortens
      expression: |-
        type(object.?spec.?holderIdentity.orValue('')) == string
        && object.?spec.?holderIdentity.orValue('') != ''
        && object.?spec.?holderIdentity.orValue('') == oldObject.?spec.?holderIdentity.orValue('')
        && type(object.?spec.?leaseDurationSeconds.orValue(0)) == int
        && object.?spec.?leaseDurationSeconds.orValue(0) > 0
        && type(oldObject.?spec.?leaseDurationSeconds.orValue(0)) == int
        && oldObject.?spec.?leaseDurationSeconds.orValue(0) > 0
        && object.?spec.?leaseDurationSeconds.orValue(0) < oldObject.?spec.?leaseDurationSeconds.orValue(0)
    # If the write removes the holder: the entries that own a field that it sets.
    - name: releasers
      expression: |-
        !(
          type(object.?spec.?holderIdentity.orValue('')) == string
          && object.?spec.?holderIdentity.orValue('') != ''
        )
        ? object.?metadata.?managedFields.orValue([]).filter(m,
            object.?spec.?holderIdentity.hasValue()
              && 'f:holderIdentity' in m.?fieldsV1[?'f:spec'].orValue({})
            || type(object.?spec.?renewTime.orValue('')) == string
              && object.?spec.?renewTime.orValue('').matches('^(19|2[01])[0-9]{2}-.{21}Z$')
              && !(object.?spec.?renewTime == oldObject.?spec.?renewTime)
              && 'f:renewTime' in m.?fieldsV1[?'f:spec'].orValue({})
            || type(object.?spec.?leaseDurationSeconds.orValue(0)) == int
              && object.?spec.?leaseDurationSeconds.orValue(0) > 0
              && !(object.?spec.?leaseDurationSeconds == oldObject.?spec.?leaseDurationSeconds)
              && 'f:leaseDurationSeconds' in m.?fieldsV1[?'f:spec'].orValue({})
          )
        : []
    # The entries that stand for this write.
    - name: writers
      expression: |-
        size(variables.releasers) == 1 ? variables.releasers : variables.touched
    # Their stamps.
    - name: touchedAt
      expression: |-
        variables.writers.filter(m,
          type(m.?time.orValue('')) == string && m.?time.orValue('').matches('^(19|2[01])[0-9]{2}-.{14}Z$')
        ).map(m, timestamp(m.time))
    # The API server's stamp on this write. Empty if it cannot be told from forged ones.
    - name: now
      expression: |-
        variables.takes
        ? (
            object.?metadata.?managedFields.orValue([]).exists_one(m,
              'f:holderIdentity' in m.?fieldsV1[?'f:spec'].orValue({})
            )
            ? object.?metadata.?managedFields.orValue([]).filter(m,
                'f:holderIdentity' in m.?fieldsV1[?'f:spec'].orValue({})
                && type(m.?time.orValue('')) == string
                && m.?time.orValue('').matches('^(19|2[01])[0-9]{2}-.{14}Z$')
              ).map(m, timestamp(m.time))
            : []
          )
        : variables.shortens
          ? (
              object.?metadata.?managedFields.orValue([]).exists_one(m,
                'f:leaseDurationSeconds' in m.?fieldsV1[?'f:spec'].orValue({})
              )
              ? object.?metadata.?managedFields.orValue([]).filter(m,
                  'f:leaseDurationSeconds' in m.?fieldsV1[?'f:spec'].orValue({})
                  && type(m.?time.orValue('')) == string
                  && m.?time.orValue('').matches('^(19|2[01])[0-9]{2}-.{14}Z$')
                ).map(m, timestamp(m.time))
              : []
            )
          : size(variables.touchedAt) > 0
              && (
                size(variables.releasers) == 1
                || type(object.?spec.?renewTime.orValue('')) == string
                  && object.?spec.?renewTime.orValue('').matches('^(19|2[01])[0-9]{2}-.{21}Z$')
                  && !(object.?spec.?renewTime == oldObject.?spec.?renewTime)
                || type(object.?spec.?leaseDurationSeconds.orValue(0)) == int
                  && object.?spec.?leaseDurationSeconds.orValue(0) > 0
                  && !(object.?spec.?leaseDurationSeconds == oldObject.?spec.?leaseDurationSeconds)
                || type(object.?spec.?acquireTime.orValue('')) == string
                  && object.?spec.?acquireTime.orValue('').matches('^(19|2[01])[0-9]{2}-.{21}Z$')
                  && !(object.?spec.?acquireTime == oldObject.?spec.?acquireTime)
                || object.?metadata.?labels.orValue({}).exists(k,
                  object.?metadata.?labels[?k] != oldObject.?metadata.?labels[?k]
                )
                || object.?metadata.?annotations.orValue({}).exists(k,
                  object.?metadata.?annotations[?k] != oldObject.?metadata.?annotations[?k]
                )
              )
            ? [variables.touchedAt.max()]
            : []
    # Whether the time of this write is known. If not, the write passes.
    - name: isJudged
      expression: |-
        size(variables.now) == 1
    # The stamps of the last renewal, without those that are too far in the future to be real.
    - name: stamps
      expression: |-
        variables.isJudged ? variables.before.filter(t, t <= variables.now[0] + duration('10s')) : []
    # The earliest of them, or the creation if the Lease was restored from a backup since.
    - name: stamped
      expression: |-
        size(variables.stamps) > 0
        ? [
            variables.created.exists(c,
              variables.stamps.min() < c - duration('1s') && c <= variables.now[0] + duration('10s')
            )
            ? variables.created[0]
            : variables.stamps.min()
          ]
        : []
    # When the lease was last renewed. If a write of metadata may have moved the stamp, the Lease's own
    # renew time counts if it is earlier.
    - name: renewed
      expression: |-
        variables.stamped.map(t,
          oldObject.?metadata.?managedFields.orValue([]).exists(m,
            'f:renewTime' in m.?fieldsV1[?'f:spec'].orValue({}) && 'f:metadata' in m.?fieldsV1.orValue({})
          )
          ? [t, timestamp(oldObject.?spec.?renewTime.orValue(''))].min()
          : t
        )
    # Whether the lease has certainly not expired, while the heartbeat has. That means that lockwarden
    # is down.
    - name: isGuarded
      expression: |-
        variables.isJudged
        && size(variables.renewed) == 1
        && variables.now[0] - variables.renewed[0] + duration('1s')
          <= duration(string([int(oldObject.?spec.?leaseDurationSeconds.orValue(0)), 86400].min()) + 's')
            - (duration(string(variables.toleranceMs) + 'ms') + variables.clockSkew)
        && !(
          type(params.?spec.?holderIdentity.orValue('')) == string
          && params.?spec.?holderIdentity.orValue('') != ''
          && type(params.?spec.?renewTime.orValue('')) == string
          && params.?spec.?renewTime.orValue('').matches('^(19|2[01])[0-9]{2}-.{21}Z$')
          && type(params.?spec.?leaseDurationSeconds.orValue(0)) == int
          && params.?spec.?leaseDurationSeconds.orValue(0) > 0
          && timestamp(params.?spec.?renewTime.orValue('')) <= variables.now[0] + duration('10s')
          && variables.now[0]
            <= timestamp(params.?spec.?renewTime.orValue(''))
              + duration(string(params.?spec.?leaseDurationSeconds.orValue(0)) + 's')
        )
    # Whether the write could tamper with stamps, and the policies forbid that for this lock.
    - name: guardsEvidence
      expression: |-
        (
          object.?spec.?renewTime == oldObject.?spec.?renewTime
          || !(size(object.?metadata.?managedFields.orValue([])) <= 64)
            && size(object.?metadata.?managedFields.orValue([]))
              > size(oldObject.?metadata.?managedFields.orValue([])) + 1
          || !(
            type(object.?spec.?leaseDurationSeconds.orValue(0)) == int
            && object.?spec.?leaseDurationSeconds.orValue(0) > 0
          )
          || !(
            type(object.?spec.?renewTime.orValue('')) == string
            && object.?spec.?renewTime.orValue('').matches('^(19|2[01])[0-9]{2}-.{21}Z$')
          )
        )
        && variables.isCovered
        && 'stamps' in variables.settings[0]
    # Whether another client than the holder removes the renew time or the duration.
    - name: strips
      expression: |-
        type(object.?spec.?holderIdentity.orValue('')) == string
        && object.?spec.?holderIdentity.orValue('') != ''
        && object.?spec.?holderIdentity.orValue('') == oldObject.?spec.?holderIdentity.orValue('')
        && !(
          type(object.?spec.?renewTime.orValue('')) == string
          && object.?spec.?renewTime.orValue('').matches('^(19|2[01])[0-9]{2}-.{21}Z$')
          && type(object.?spec.?leaseDurationSeconds.orValue(0)) == int
          && object.?spec.?leaseDurationSeconds.orValue(0) > 0
        )
        && variables.isGuarded
        && !(
          request.userInfo.?extra[?'authentication.kubernetes.io/pod-name'].orValue([]).exists(pod,
            oldObject.?spec.?holderIdentity.orValue('').contains(pod)
          )
          || variables.touched.all(m,
            oldObject.?metadata.?managedFields.orValue([]).exists(o,
              o.?manager == m.?manager
              && o.?operation == m.?operation
              && o.?subresource == m.?subresource
              && o.?apiVersion == m.?apiVersion
              && 'f:renewTime' in o.?fieldsV1[?'f:spec'].orValue({})
            )
          )
        )
    # Whether managedFields is too long, and grows by more than one entry.
    - name: floods
      expression: |-
        !(size(object.?metadata.?managedFields.orValue([])) <= 64)
        && size(object.?metadata.?managedFields.orValue([]))
          > size(oldObject.?metadata.?managedFields.orValue([])) + 1
    # Whether the write keeps the renew time, takes nothing, and adds or changes several stamps.
    - name: plants
      expression: |-
        object.?spec.?renewTime == oldObject.?spec.?renewTime
        && !variables.takes
        && size(variables.touched) > 1
        && variables.isGuarded
    # Whether the write keeps the renew time, but removes its stamp, back-dates it, or gives the field
    # to another manager.
    - name: falsifies
      expression: |-
        variables.isSmall
        && size(variables.before) > 0
        && object.?spec.?renewTime == oldObject.?spec.?renewTime
        && (
          size(variables.after) == 0
          || variables.after.min()
            < (variables.before + variables.now).min()
              - (duration(string(variables.toleranceMs) + 'ms') + variables.clockSkew + duration('1s'))
          || !object.?metadata.?managedFields.orValue([]).exists(m,
            'f:renewTime' in m.?fieldsV1[?'f:spec'].orValue({})
            && (
              m.?manager.orValue('') in ['ancient-changes', 'before-first-apply']
              || oldObject.?metadata.?managedFields.orValue([]).exists(o,
                o.?manager == m.?manager
                && o.?operation == m.?operation
                && o.?subresource == m.?subresource
                && o.?apiVersion == m.?apiVersion
                && 'f:renewTime' in o.?fieldsV1[?'f:spec'].orValue({})
              )
            )
          )
        )
        && variables.isGuarded
    # Whether the user is certainly not the holder of a running election: another pod of the holder's
    # workload, or a person with kubectl. `lockwarden release` does not count.
    - name: isStranger
      expression: |-
        oldObject.?spec.?leaseDurationSeconds.orValue(0) <= 180
        && oldObject.spec.?leaseTransitions.hasValue()
        && !('lockwarden:releasers' in request.userInfo.?groups.orValue([]))
        && variables.writers.all(m, m.?manager.orValue('') != 'lockwarden-release')
        && (
          size(oldObject.?spec.?holderIdentity.orValue('')) <= 256
            && request.userInfo.?extra[?'authentication.kubernetes.io/pod-name'].orValue([]).map(pod,
              [
                pod,
                oldObject.?spec.?holderIdentity.orValue('').substring(
                  0,
                  size(oldObject.?spec.?holderIdentity.orValue(''))
                  - size(
                    oldObject.?spec.?holderIdentity.orValue('')
                      .find('_[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$')
                  )
                )
              ].map(n,
                n.matches('.-[4-9bcdf]{6,10}-[bcdfghjklmnpqrstvwxz2456789]{5}$')
                ? 'Deployment/'
                  + n.substring(
                    0,
                    size(n) - size(n.find('-[4-9bcdf]{6,10}-[bcdfghjklmnpqrstvwxz2456789]{5}$'))
                  )
                : n.matches('.-[4-9bcdf]{0,10}[bcdfghjklmnpqrstvwxz2456789]{5}$') && size(n) == 63
                  ? 'Deployment/'
                    + n.substring(
                      0,
                      size(n) - size(n.find('-[4-9bcdf]{0,10}[bcdfghjklmnpqrstvwxz2456789]{5}$'))
                    )
                  : n.matches('.-[bcdfghjklmnpqrstvwxz2456789]{5}$')
                    ? 'Generated/'
                      + n.substring(0, size(n) - size(n.find('-[bcdfghjklmnpqrstvwxz2456789]{5}$')))
                    : n.matches('.-[0-9]{1,4}$')
                      ? 'StatefulSet/' + n.substring(0, size(n) - size(n.find('-[0-9]{1,4}$')))
                      : ''
              )
            ).exists(pair, pair[0] != '' && pair[0] == pair[1])
            && !(
              request.userInfo.?extra[?'authentication.kubernetes.io/pod-name'].orValue([])
              + request.userInfo.?extra[?'authentication.kubernetes.io/node-name'].orValue([]).map(n,
                n.find('^[0-9]+[.].*|^[^.]*')
              )
            ).exists(n,
              oldObject.?spec.?holderIdentity.orValue('').matches(
                '(^|[^a-zA-Z0-9])'
                + n.find('^[-.a-z0-9]{0,63}').replace('.', '[.]')
                + '($|[^a-zA-Z0-9])'
              )
            )
          || variables.writers.exists(m, m.?manager.orValue('').startsWith('kubectl'))
            && !request.userInfo.?username.orValue('').startsWith('system:serviceaccount:')
            && variables.created.exists(c, variables.before.all(t, t > c))
            && (
              oldObject.?metadata.?managedFields.orValue([]).exists(m,
                m.?manager.orValue('').startsWith('kubectl')
                && 'f:renewTime' in m.?fieldsV1[?'f:spec'].orValue({})
              )
              ? !oldObject.?metadata.?managedFields.orValue([]).exists(m,
                  m.?manager.orValue('').startsWith('kubectl')
                  && 'f:holderIdentity' in m.?fieldsV1[?'f:spec'].orValue({})
                )
              : type(oldObject.spec.?acquireTime.orValue(0)) != string
                || type(oldObject.spec.?acquireTime.orValue(0)) == string
                  && oldObject.spec.?acquireTime.orValue(0).matches('^(19|2[01])[0-9]{2}-.{21}Z$')
                  && timestamp(oldObject.?spec.?renewTime.orValue(''))
                    >= timestamp(oldObject.spec.?acquireTime.orValue(0)) + duration('1000ms')
            )
        )
    # Whether the write takes a covered lock, or someone other than the holder shortens or releases its
    # lease.
    - name: jumpsAhead
      expression: |-
        variables.takes && variables.isCovered
        || variables.shortens
          && variables.isCovered
          && 'shortening' in variables.settings[0]
          && (
            !(
              !variables.isSmall
              || request.userInfo.?extra[?'authentication.kubernetes.io/pod-name'].orValue([]).exists(pod,
                oldObject.?spec.?holderIdentity.orValue('').contains(pod)
              )
              || oldObject.?metadata.?managedFields.orValue([]).exists(o,
                'f:renewTime' in o.?fieldsV1[?'f:spec'].orValue({})
                && object.?metadata.?managedFields.orValue([]).exists(m,
                  'f:leaseDurationSeconds' in m.?fieldsV1[?'f:spec'].orValue({})
                  && m.?manager == o.?manager
                )
              )
              || object.?metadata.?managedFields.orValue([]).exists(m,
                'f:leaseDurationSeconds' in m.?fieldsV1[?'f:spec'].orValue({})
                && 'f:renewTime' in m.?fieldsV1[?'f:spec'].orValue({})
                && m.?operation.orValue('') == 'Apply'
              )
            )
            || variables.isStranger
          )
        || !(
            type(object.?spec.?holderIdentity.orValue('')) == string
            && object.?spec.?holderIdentity.orValue('') != ''
          )
          && variables.isCovered
          && 'shortening' in variables.settings[0]
          && variables.isStranger
    # Whether it does so before the lease has expired, while lockwarden is down.
    - name: isRefused
      expression: |-
        variables.jumpsAhead && variables.isGuarded
    # Whether an administrator has suspended lockwarden, by creating the RoleBinding
    # lockwarden-suspended. The RoleBinding lockwarden-suspended.NAMESPACE does that for one namespace.
    - name: isSuspended
      expression: |-
        [
          authorizer.serviceAccount('lockwarden-system', 'lockwarden-suspended').group('lockwarden.dev')
            .resource('suspensions').namespace('lockwarden-system').check('use')
        ].exists(d, d.allowed() && d.reason().contains('lockwarden-suspended'))
        || [
          authorizer.serviceAccount('lockwarden-system', 'lockwarden-suspended.' + request.namespace)
            .group('lockwarden.dev').resource('suspensions').namespace('lockwarden-system').check('use')
        ].exists(d, d.allowed() && d.reason().contains('lockwarden-suspended'))
    # Whether this is the dry run that asks for the heartbeat. The condition selects nothing else in
    # this namespace.
    - name: isQuestion
      expression: |-
        request.namespace == 'lockwarden-system'
    # The heartbeat's renew time in this API server's cache.
    - name: seenRenewTime
      expression: |-
        type(params.?spec.?renewTime.orValue('')) == string ? params.?spec.?renewTime.orValue('') : ''
  validations:
    # Rejects the removal of the renew time or the duration from a live lock by another client than its
    # holder.
    - expression: |-
        !(variables.guardsEvidence && variables.strips) || variables.isSuspended
      reason: Forbidden
      message: renew time or duration of a live lock is removed while its holder stays
      messageExpression: |-
        'lease/'
        + request.namespace
        + '/'
        + request.name
        + ': '
        + 'renew time or duration of a live lock is removed while its holder stays; '
        + 'to stop such rejections: lockwarden suspend; [lockwarden U7 StrippedTiming, switch]'
    # Rejects a flood of entries in managedFields, even if the lease has expired or lockwarden is up.
    - expression: |-
        !(variables.guardsEvidence && variables.floods) || variables.isSuspended
      reason: Forbidden
      message: the API server's stamps of a live lock are removed, forged, back-dated or planted
      messageExpression: |-
        'lease/'
        + request.namespace
        + '/'
        + request.name
        + ': '
        + 'the API server\'s stamps of a live lock are removed, forged, back-dated or planted; '
        + 'to stop such rejections: lockwarden suspend; [lockwarden U19 EvidenceTampered, switch]'
    # Rejects a write that plants stamps in a live lock.
    - expression: |-
        !(variables.guardsEvidence && variables.plants) || variables.isSuspended
      reason: Forbidden
      message: the API server's stamps of a live lock are removed, forged, back-dated or planted
      messageExpression: |-
        'lease/'
        + request.namespace
        + '/'
        + request.name
        + ': '
        + 'the API server\'s stamps of a live lock are removed, forged, back-dated or planted; '
        + 'to stop such rejections: lockwarden suspend; [lockwarden U19 EvidenceTampered, switch]'
    # Rejects a write that removes or falsifies the stamp of a live lock's last renewal.
    - expression: |-
        !(variables.guardsEvidence && variables.falsifies) || variables.isSuspended
      reason: Forbidden
      message: the API server's stamps of a live lock are removed, forged, back-dated or planted
      messageExpression: |-
        'lease/'
        + request.namespace
        + '/'
        + request.name
        + ': '
        + 'the API server\'s stamps of a live lock are removed, forged, back-dated or planted; '
        + 'to stop such rejections: lockwarden suspend; [lockwarden U18 EvidenceTampered, switch]'
    # Rejects the takeover of a live lock, and its release or shortening by someone other than its
    # holder.
    - expression: |-
        !variables.isRefused || variables.isSuspended
      reason: Forbidden
      message: lockwarden is down, and the holder's lease has not expired
      messageExpression: |-
        'lockwarden is down: '
        + 'lease/'
        + request.namespace
        + '/'
        + request.name
        + ': '
        + (
          variables.takes
          ? 'another identity takes the lock before the holder\'s lease has expired'
          : 'a live lock is released or cut short by someone other than its holder'
        )
        + '; held by '
        + (
          oldObject.spec.holderIdentity.matches('^[ -~]*$')
          ? oldObject.spec.holderIdentity
          : 'a name with special characters'
        )
        + '; free in at most '
        + string(
          (
            duration(string([int(oldObject.?spec.?leaseDurationSeconds.orValue(0)), 86400].min()) + 's')
            - (variables.now[0] - variables.renewed[0])
          ).getSeconds()
        )
        + ' s; '
        + (
          variables.takes
          ? 'to stop such rejections: lockwarden suspend; [lockwarden U15 PrematureTakeover, switch]'
          : 'for a new leader, stop its process; once it has ended: lockwarden release lease/'
            + request.name
            + ' -n '
            + request.namespace
            + ' --reason TEXT; '
            + (
              variables.shortens
              ? 'to stop such rejections: lockwarden suspend; [lockwarden U6 ForeignRelease, switch]'
              : 'to stop such rejections: lockwarden suspend; [lockwarden U11 ForeignRelease, switch]'
            )
        )
    # Rejects the dry run that asks for the heartbeat, to answer it in the message. That is how replicas
    # find a cache that is out of date.
    - expression: |-
        !variables.isQuestion
      reason: Forbidden
      message: this dry run only asks which heartbeat the API server sees
      messageExpression: |-
        'this dry run only asks which heartbeat the API server sees: renewed at ('
        + variables.seenRenewTime
        + ')'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: lockwarden-guard
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/managed-by: lockwarden
    app.kubernetes.io/component: switch
  annotations:
    kubernetes.io/description:
      'The stand-in: lockwarden-switch switches on while lockwarden is down, and rejects
      early takeovers of Leases. lockwarden-guard guards the heartbeat Lease of that name, which keeps it
      off.'
spec:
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
        resources:
          - leases
        scope: Namespaced
        resourceNames:
          - lockwarden-guard
      - apiGroups:
          - coordination.k8s.io
        apiVersions:
          - v1
        operations:
          - DELETE
        resources:
          - leases
        scope: Namespaced
  auditAnnotations:
    # Does nothing, because an annotation whose value is null is left out. The API server accepts no
    # policy without a validation or an annotation, and the manifests install this one without
    # validations, which the leader then adds.
    - key: nothing
      valueExpression: 'null'
  matchConditions:
    # Selects writes of the heartbeat, also as part of the deletion of all Leases in its namespace.
    - name: the-guard-lease
      expression: |-
        request.namespace == 'lockwarden-system'
        && (
          request.?name.orValue('') == 'lockwarden-guard'
          || request.?name.orValue('') == ''
            && oldObject != null
            && oldObject.?metadata.?name.orValue('') == 'lockwarden-guard'
        )
  validations:
    # Rejects every write of the heartbeat, apart from these:
    # - A write by lockwarden.
    # - A deletion by the control plane.
    # - An update that keeps the spec, the owners, the finalizers and lockwarden's annotations.
    # - A creation without owners and finalizers, as in a restore from a backup.
    # - Any write during a suspension.
    - expression: |-
        request.userInfo.username == 'system:serviceaccount:lockwarden-system:lockwarden'
        || request.operation == 'DELETE'
          && request.userInfo.username
            in [
              'system:apiserver',
              'system:serviceaccount:kube-system:generic-garbage-collector',
              'system:serviceaccount:kube-system:namespace-controller',
              'system:kube-controller-manager'
            ]
        || request.operation == 'UPDATE'
          && object.spec == oldObject.spec
          && object.metadata.?ownerReferences.orValue([])
            == oldObject.metadata.?ownerReferences.orValue([])
          && object.metadata.?finalizers.orValue([]) == oldObject.metadata.?finalizers.orValue([])
          && object.metadata.?annotations.orValue({}).all(k,
            !k.startsWith('lockwarden.dev/')
            || k in oldObject.metadata.?annotations.orValue({})
              && oldObject.metadata.?annotations.orValue({})[k]
                == object.metadata.?annotations.orValue({})[k]
          )
          && oldObject.metadata.?annotations.orValue({}).all(k,
            !k.startsWith('lockwarden.dev/')
            || k in object.metadata.?annotations.orValue({})
              && object.metadata.?annotations.orValue({})[k]
                == oldObject.metadata.?annotations.orValue({})[k]
          )
        || request.operation == 'CREATE'
          && size(object.metadata.?ownerReferences.orValue([])) == 0
          && size(object.metadata.?finalizers.orValue([])) == 0
        || variables.isSuspended
      reason: Forbidden
      message:
        lockwarden-guard is the heartbeat, and is for lockwarden alone; it needs no restore or clean-up,
        because replicas create it, and it is deleted with its namespace
  variables:
    # Whether an administrator has suspended lockwarden, by creating the RoleBinding
    # lockwarden-suspended.
    - name: isSuspended
      expression: |-
        [
          authorizer.serviceAccount('lockwarden-system', 'lockwarden-suspended').group('lockwarden.dev')
            .resource('suspensions').namespace('lockwarden-system').check('use')
        ].exists(d, d.allowed() && d.reason().contains('lockwarden-suspended'))
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: lockwarden-stand-in
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/managed-by: lockwarden
    app.kubernetes.io/component: switch
  annotations:
    kubernetes.io/description: Confines the admission policy lockwarden-switch to Leases in the selected
      namespaces. lockwarden writes that policy, but may not change this binding.
spec:
  policyName: lockwarden-switch
  validationActions:
    - Deny
  paramRef:
    name: lockwarden-guard
    namespace: lockwarden-system
    parameterNotFoundAction: Allow
  matchResources:
    matchPolicy: Equivalent
    objectSelector: {}
    namespaceSelector:
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - kube-node-lease
            - kube-system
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
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: lockwarden-heartbeat
  labels:
    app.kubernetes.io/name: lockwarden
    app.kubernetes.io/managed-by: lockwarden
    app.kubernetes.io/component: switch
  annotations:
    kubernetes.io/description: Confines the admission policy lockwarden-guard to Leases in the selected
      namespaces. lockwarden writes that policy, but may not change this binding.
spec:
  policyName: lockwarden-guard
  validationActions:
    - Deny
  matchResources:
    matchPolicy: Equivalent
    objectSelector: {}
    namespaceSelector:
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - kube-node-lease
            - kube-system
    resourceRules:
      - apiGroups:
          - coordination.k8s.io
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
        resources:
          - leases
        scope: Namespaced
        resourceNames:
          - lockwarden-guard
      - apiGroups:
          - coordination.k8s.io
        apiVersions:
          - v1
        operations:
          - DELETE
        resources:
          - leases
        scope: Namespaced
