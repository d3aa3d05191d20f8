name: setup
description: Installs Node, Go, the packages of the checkout, and the programs of tools/release/environment.yaml.
runs:
  using: composite
  steps:
    # Without caches, because a release must not depend on what another run has left.
    - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
      with: { node-version: 26, package-manager-cache: false }
    - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
      with: { go-version: '1.27', cache: false }
    - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
      with: { environment-file: tools/release/environment.yaml }
    - run: echo "$MAMBA_ROOT_PREFIX/envs/lockwarden-release/bin" >>"$GITHUB_PATH"
      shell: bash
    - run: npm ci
      shell: bash
