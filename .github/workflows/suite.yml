# Runs one command of tests on a Debian 12 that has what they need.
name: suite
on:
  workflow_call:
    inputs:
      command:
        type: string
        required: true
      minutes:
        type: number
        required: true
      runner:
        type: string
        default: ubuntu-24.04
      keep-packages:
        type: boolean
        default: false
permissions:
  contents: read
jobs:
  run:
    runs-on: ${{ inputs.runner }}
    timeout-minutes: ${{ inputs.minutes }}
    container:
      image: debian:12
      # The tests make network namespaces and mount file systems.
      options: --privileged --init --volume /dev:/dev
    steps:
      # Node.js needs libatomic1.
      - run: apt-get -qq update && apt-get -qq install --no-install-recommends git ca-certificates libatomic1
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - run: git config --global --add safe.directory "$PWD"
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      # For GCC, CMake, kubectl and helm.
      - run: apt-get -qq install --no-install-recommends curl bzip2
      - uses: mamba-org/setup-micromamba@v3
      - run: scripts/toolchain
      - run: ${{ inputs.command }}
      - if: inputs.keep-packages
        uses: actions/upload-artifact@v7
        with:
          name: ${{ inputs.runner }}
          path: packages/*/
          if-no-files-found: error
      # Also of a green run, which may have had a flaky test.
      - if: always()
        run: echo "NAME=$(printf %s "$COMMAND" | tr -cs '[:lower:]' -)" >>"$GITHUB_ENV"
        env:
          COMMAND: ${{ inputs.command }}
      - if: always()
        uses: actions/upload-artifact@v7
        with:
          name: logs-${{ env.NAME }}-${{ inputs.runner }}-${{ github.run_attempt }}
          path: /tmp/postoffice-test.*
          retention-days: 14
