# Runs the suites in your folder `policies` in a kind cluster. Copy it to .github/workflows/.
name: policy tests

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

env:
  # A git URL with a commit, or the path of a packed file or a checkout, beginning with `./` or `/`.
  # Never the bare name: the npm package `lockwarden` is somebody else's.
  SOURCE: git+URL#COMMIT

jobs:
  test:
    # This runner has Docker, kind and kubectl.
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: actions/setup-node@v7
        with: { node-version: 26, package-manager-cache: false }
      - run: npm install --global --install-links --allow-git=all "$SOURCE"
      - run: kind create cluster
      - run: lockwarden install
      - run: lockwarden test --cluster --output junit policies > junit.xml
      - if: failure() && hashFiles('junit.xml') != ''
        run: cat junit.xml
      - if: always()
        uses: actions/upload-artifact@v7
        with: { name: junit, path: junit.xml }
