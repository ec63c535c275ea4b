name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  workflow_call:
permissions:
  contents: read
jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        suite:
          - --nightly
          - --threads
          - --slow analyzer
          - --slow builds
          - --slow blackbox
          - --slow weather
          - --slow released
          - --slow manifests
          - --slow newest
          - --slow release
          - --slow image
          - --slow machines
    uses: ./.github/workflows/suite.yml
    with:
      command: scripts/test ${{ matrix.suite }}
      minutes: 240
