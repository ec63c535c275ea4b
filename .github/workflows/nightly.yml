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
        suite: [simulation, blackbox, asan, delays, browser]
    uses: ./.github/workflows/suite.yml
    with:
      command: scripts/test --nightly ${{ matrix.suite }}
      minutes: 240
