# A change to the store or to replication can break old data, or members of other versions.
name: released
on:
  push:
    branches: [main]
    paths: ["storage/**", "raft/**"]
  pull_request:
    paths: ["storage/**", "raft/**"]
permissions:
  contents: read
jobs:
  test:
    uses: ./.github/workflows/suite.yml
    with:
      command: scripts/test --release released
      minutes: 120
