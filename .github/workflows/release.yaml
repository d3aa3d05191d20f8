# Users verify signatures against the path of this file, so do not rename it.
name: release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

concurrency: release

env:
  # Empty unless the image, the chart and the packages get another owner than the repository.
  RELEASE_OWNER: ${{ vars.RELEASE_OWNER }}
  # The packages on npm are public, so a private repository publishes none unless it sets this variable.
  RELEASE_NPM: ${{ vars.RELEASE_NPM || !github.event.repository.private }}

jobs:
  test:
    uses: ./.github/workflows/test.yaml

  # Only macOS can sign its archives. It builds those for Linux as well.
  build:
    runs-on: macos-15
    timeout-minutes: 30
    env:
      # Keeps the extended attributes of macOS out of the archives.
      COPYFILE_DISABLE: '1'
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with: { node-version: 26, package-manager-cache: false }
      - run: npm ci
      - run: npm run release
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with: { name: release, path: build/release, if-no-files-found: error, overwrite: true }

  # An executable joins a bundle that one version of Node has prepared with the binary of another.
  start:
    needs: build
    strategy:
      matrix:
        include:
          - { runner: ubuntu-24.04, system: linux-x64 }
          - { runner: ubuntu-24.04-arm, system: linux-arm64 }
          - { runner: macos-15, system: darwin-arm64 }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 10
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with: { name: release }
      - run: |
          version=${GITHUB_REF_NAME#v}
          tar -xzf "lockwarden-$version-$SYSTEM.tar.gz"
          cd "lockwarden-$version-$SYSTEM"
          bin/lockwarden --version | grep -F "$version"
          bin/lockwarden test policies
        shell: bash
        env: { SYSTEM: '${{ matrix.system }}' }

  publish:
    needs: [test, start]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: release
    permissions:
      contents: write # the release page
      packages: write # the image and the chart
      id-token: write # signatures, and trusted publishing to npm
      attestations: write # the provenance of the files
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: ./.github/actions/setup
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with: { name: release, path: build/release }
      # For a private repository, GitHub stores provenance only in its enterprise plan.
      - if: ${{ !github.event.repository.private }}
        uses: actions/attest@1e69f48acb82d1966a394da916b4c1698aa569d6 # v4.2.2
        with: { subject-checksums: build/release/SHA256SUMS }
      # crane, cosign, syft and Helm all read Docker's file of credentials.
      - run: crane auth login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
        # The workflow's own token can push only for the owner of the repository.
        env: { TOKEN: '${{ secrets.REGISTRY_TOKEN || github.token }}' }
      - run: npm run release:publish
        env: { GH_TOKEN: '${{ github.token }}' }
