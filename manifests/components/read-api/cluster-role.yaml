# Additional permissions for the read API: authenticate a token, authorize its user, and read the cluster's signing keys.
# test/integration/extras/read-api/read-api.test.ts compares them with the requests that it makes.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: lockwarden-read-api
  labels:
    app.kubernetes.io/part-of: lockwarden
rules:
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
  - apiGroups: [authorization.k8s.io]
    resources: [subjectaccessreviews]
    verbs: [create]
  - nonResourceURLs: [/.well-known/openid-configuration, /openid/v1/jwks]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: lockwarden-read-api
  labels:
    app.kubernetes.io/part-of: lockwarden
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: lockwarden-read-api
subjects:
  - kind: ServiceAccount
    name: lockwarden
    namespace: lockwarden-system
---
# Bind this to readers: with a RoleBinding for one namespace, or a ClusterRoleBinding for all. The resources are virtual. They exist only in
# lockwarden's SubjectAccessReviews. The `admin` role includes this one, because RBAC lets users bind only permissions that they have.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: lockwarden-review-reader
  labels:
    app.kubernetes.io/part-of: lockwarden
    rbac.authorization.k8s.io/aggregate-to-admin: 'true'
rules:
  - apiGroups: [review.lockwarden.dev]
    resources: [rejections]
    verbs: [list, watch]
  - apiGroups: [review.lockwarden.dev]
    resources: [locks]
    verbs: [list]
