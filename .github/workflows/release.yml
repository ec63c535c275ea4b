name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  test:
    uses: ./.github/workflows/test.yml
  nightly:
    uses: ./.github/workflows/nightly.yml
  suites:
    strategy:
      fail-fast: false
      matrix:
        # The suite kubernetes needs cgroup v1, which these runners lack.
        suite: [manifests, laws, released, senders, threads, newest, arm64, fuzz, machines]
    uses: ./.github/workflows/suite.yml
    with:
      command: scripts/test --release ${{ matrix.suite }}
      minutes: 120
  # The files that are published are those that were tested, each on its own architecture.
  build:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    uses: ./.github/workflows/suite.yml
    with:
      command: scripts/test --release packages image
      minutes: 120
      runner: ${{ matrix.runner }}
      keep-packages: true
  publish:
    needs: [test, nightly, suites, build]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: ubuntu-*
          merge-multiple: true
      # It fails if the tag is not the version in CMakeLists.txt.
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag "${GITHUB_REF_NAME#v}"/*
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
