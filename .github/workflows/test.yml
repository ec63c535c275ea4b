name: test
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: debian:12
      # The tests make network namespaces and mount file systems.
      options: --privileged --init --volume /dev:/dev
    steps:
      - run: apt-get -qq update && apt-get -qq install --no-install-recommends git ca-certificates
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - run: git config --global --add safe.directory "$PWD"
      - uses: actions/setup-node@v4
        with:
          node-version: 20
      # For kubectl and helm.
      - run: apt-get -qq install --no-install-recommends curl bzip2
      - uses: mamba-org/setup-micromamba@v2
      - run: .ci/run
