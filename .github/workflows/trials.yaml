# The trials that are too long for every change.
name: trials

on:
  schedule:
    - cron: '17 3 * * 1'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  kind:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        trial: [outage, upgrade]
    env:
      LOCKWARDEN_OUTAGE: '1'
      LOCKWARDEN_UPGRADE: '1'
    steps:
      # The upgrade builds the last release from the history.
      - uses: actions/checkout@v7
        with: { fetch-depth: 0, persist-credentials: false }
      - uses: ./.github/actions/setup
      - run: npm run kind:up
      - run: npm run test:kind -- test/kind/${{ matrix.trial }}.test.ts
