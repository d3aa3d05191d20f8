# The trials that are too long for every change.
name: trials

on:
  schedule:
    - cron: '17 3 * * 1'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  trials:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        part: [local, clients, kind]
    steps:
      # The upgrade builds the last release from the history.
      - uses: actions/checkout@v7
        with: { fetch-depth: 0, persist-credentials: false }
      - uses: ./.github/actions/setup
      # The runner's image has Maven.
      - if: matrix.part == 'clients'
        uses: actions/setup-java@v5
        with: { distribution: temurin, java-version: 17 }
      - if: matrix.part == 'clients'
        uses: actions/setup-python@v6
        with: { python-version: '3.11' }
      - run: npm run trials -- ${{ matrix.part }}
