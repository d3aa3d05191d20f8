# Looks for known vulnerabilities in what lockwarden ships: the bundled packages, Node and the base image.
name: audit

on:
  schedule:
    - cron: '43 4 * * 1'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  shipped:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    defaults:
      # A login shell has the scanners in its path.
      run: { shell: 'bash -el {0}' }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with: { node-version: 26, package-manager-cache: false }
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with: { environment-file: .github/scanners/environment.yaml }
      - run: npm ci
      - run: npm run build:image
      # `npm audit` cannot tell the bundled packages from the tools, because all are devDependencies.
      - run: osv-scanner scan source --lockfile build/image/sbom.cdx.json
      - if: ${{ !cancelled() }}
        run: |
          curl --fail --silent --show-error --output "$RUNNER_TEMP/node.json" https://nodejs.org/dist/index.json
          node tools/release/audit-node.ts "$RUNNER_TEMP/node.json"
      # Only Debian's packages: the others in the base belong to npm and Yarn, which a replica never runs.
      - if: ${{ !cancelled() }}
        run: |
          base=$(sed -n 's/^FROM //p' tools/image/base/Dockerfile)
          trivy image --scanners vuln --pkg-types os --severity HIGH,CRITICAL --ignore-unfixed --exit-code 1 "$base"
