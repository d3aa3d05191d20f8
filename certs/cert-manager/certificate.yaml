# A serving certificate for lockwarden, issued and renewed by cert-manager, for `lockwarden serve --tls-secret lockwarden-tls`.
#
# The CA `lockwarden-ca` is self-signed and issues only this certificate. To use an existing issuer, keep only the last object and change
# its `issuerRef`. The issuer must provide `ca.crt`.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: lockwarden-selfsigned
  namespace: lockwarden-system
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: lockwarden-ca
  namespace: lockwarden-system
spec:
  isCA: true
  commonName: lockwarden-ca
  secretName: lockwarden-ca
  # Whoever reads one of the two keys in a backup could answer in lockwarden's place. After a restore, cert-manager issues new ones.
  secretTemplate:
    labels:
      velero.io/exclude-from-backup: 'true'
  duration: 8760h # a year
  renewBefore: 2920h # a third of it
  privateKey:
    algorithm: ECDSA
    size: 256
    encoding: PKCS8
    rotationPolicy: Always
  usages:
    - cert sign
  issuerRef:
    group: cert-manager.io
    kind: Issuer
    name: lockwarden-selfsigned
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: lockwarden
  namespace: lockwarden-system
spec:
  ca:
    secretName: lockwarden-ca
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: lockwarden-tls
  namespace: lockwarden-system
spec:
  secretName: lockwarden-tls
  secretTemplate:
    labels:
      velero.io/exclude-from-backup: 'true'
  dnsNames:
    - lockwarden.lockwarden-system.svc # what API servers ask for
    - lockwarden.lockwarden-system.svc.cluster.local
  duration: 720h # 30 days
  renewBefore: 240h # a third of it
  privateKey:
    algorithm: ECDSA
    size: 256
    encoding: PKCS8
    rotationPolicy: Always
  usages:
    - digital signature
    - server auth
  issuerRef:
    group: cert-manager.io
    kind: Issuer
    name: lockwarden
