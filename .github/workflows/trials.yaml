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
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { fetch-depth: 0, persist-credentials: false }
      - uses: ./.github/actions/setup
      - if: matrix.part == 'clients'
        uses: actions/setup-java@b6effb05e454b25005698d916606bdc6ffcbf961 # v5.7.0
        with: { distribution: temurin, java-version: 25 }
      - if: matrix.part == 'clients'
        name: Install Maven, because the runner's may be too old
        working-directory: ${{ runner.temp }}
        run: |
          mvn -q dependency:unpack -Dartifact=org.apache.maven:apache-maven:3.10.3:tar.gz:bin "-DoutputDirectory=$RUNNER_TEMP"
          echo "$RUNNER_TEMP/apache-maven-3.10.3/bin" >>"$GITHUB_PATH"
      - if: matrix.part == 'clients'
        uses: actions/setup-python@ece7cb06caefa5fff74198d8649806c4678c61a1 # v6.3.0
        with: { python-version-file: test/programs/python/.python-version }
      - run: npm run trials -- ${{ matrix.part }}
