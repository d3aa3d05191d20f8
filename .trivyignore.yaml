# The findings of Trivy that are accepted, each for the files that have it. docs/reference/security.md lists those that users will see.
misconfigurations:
  - id: KSV-0114
    paths:
      [
        manifests/install.yaml,
        manifests/base/cluster-role.yaml,
        charts/lockwarden/templates/cluster-role.yaml,
      ]
    statement: The account updates only its own webhook configuration, and the admission policy lockwarden-limits restricts what it writes.
  - id: KSV-0050
    paths: &role [manifests/install.yaml, manifests/base/role.yaml, charts/lockwarden/templates/role.yaml]
    statement: The account deletes only the RoleBinding lockwarden-suspended, to end a suspension. It can create none.
  - id: KSV-0113
    paths: *role
    statement: The account reads and writes only the Secret lockwarden-certs. lockwarden-limits restricts `create` to that name.
  - id: KSV-0049
    paths: *role
    statement: Replicas share facts about locks in ConfigMaps of their own namespace.
  - id: KSV-0011
    paths:
      &deployment [
        manifests/install.yaml,
        manifests/base/deployment.yaml,
        charts/lockwarden/templates/deployment.yaml,
      ]
    statement: A CPU limit makes a replica answer late, and then writes pass unchecked.
  - id: KSV-0125
    paths: *deployment
    statement: Users name the image, and decide which registries they trust.
  - id: KSV-0040
    statement: >-
      This asks for a quota of CPU and memory, and is reported for objects of any kind. A quota of CPU limits would reject
      the replicas, and lockwarden may share its namespace.
  - id: DS-0026
    paths: [Dockerfile]
    statement: Kubernetes ignores HEALTHCHECK. The Deployment has probes.

  - id: KSV-0009
    paths: &host-network [manifests/components/host-network/deployment.yaml]
    statement: This optional component is for clusters whose API servers cannot reach the network of pods.
  - id: KSV-0024
    paths: *host-network
    statement: On the host's network, every port is a host port.

  # Trivy reads a patch as a whole Deployment, and misses the fields that the base sets. All other checks apply to patches too.
  - id: KSV-0001
    paths: &patches [manifests/components/*/deployment.yaml]
    statement: &patch This is a patch of manifests/base/deployment.yaml, which is scanned itself.
  - { id: KSV-0003, paths: *patches, statement: *patch }
  - { id: KSV-0004, paths: *patches, statement: *patch }
  - { id: KSV-0011, paths: *patches, statement: *patch }
  - { id: KSV-0012, paths: *patches, statement: *patch }
  - { id: KSV-0014, paths: *patches, statement: *patch }
  - { id: KSV-0015, paths: *patches, statement: *patch }
  - { id: KSV-0016, paths: *patches, statement: *patch }
  - { id: KSV-0018, paths: *patches, statement: *patch }
  - { id: KSV-0020, paths: *patches, statement: *patch }
  - { id: KSV-0021, paths: *patches, statement: *patch }
  - { id: KSV-0030, paths: *patches, statement: *patch }
  - { id: KSV-0104, paths: *patches, statement: *patch }
  - { id: KSV-0106, paths: *patches, statement: *patch }
  - { id: KSV-0118, paths: *patches, statement: *patch }
