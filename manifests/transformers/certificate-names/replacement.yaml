apiVersion: builtin
kind: ReplacementTransformer
metadata:
  name: certificate-names
replacements:
  - source: { kind: Deployment, name: lockwarden, fieldPath: metadata.namespace }
    targets:
      - select: { kind: Certificate, name: lockwarden-tls }
        fieldPaths: [spec.dnsNames.*]
        options: { delimiter: ., index: 1 }
