# Checkov's settings for a scan from the root of the repository: checkov --directory .
# docs/reference/security.md lists the findings that users will see.
framework: [kubernetes, dockerfile, github_actions]

# Regular expressions.
skip-path:
  # Fixtures and benchmarks, which no user installs.
  - ^\./(test|bench)/
  # Not in a clone.
  - ^\./build/
  # Patches, which Checkov reads as whole Deployments. It cannot skip a check for single files, so Trivy scans these.
  - manifests/components/[^/]+/deployment\.yaml$
  # Only names the base image, and is never built.
  - tools/image/base/Dockerfile$
  # TypeScript, which Checkov takes for a Dockerfile.
  - tools/image/dockerfile\.ts$

skip-check:
  # The account updates only its own webhook configuration, and the admission policy lockwarden-limits restricts what it writes.
  - CKV_K8S_155
  # A CPU limit makes a replica answer late, and then writes pass unchecked.
  - CKV_K8S_11
  # Replicas need their token to call the API server.
  - CKV_K8S_38
  # The image has no digest, because users name it.
  - CKV_K8S_43
  # The image is pulled only if it is absent, so that replicas restart while the registry is down.
  - CKV_K8S_15
  # Kubernetes ignores HEALTHCHECK. The Deployment has probes.
  - CKV_DOCKER_2
  # Checkov takes `FROM ${BUILDER}` for the tag `latest`. The arguments name a version.
  - CKV_DOCKER_7
