# Pushes the tested images of a release, and its chart, to the repository's own container registry.
name: publish
on:
  release:
    types: [published]
permissions:
  contents: read
  packages: write
jobs:
  push:
    runs-on: ubuntu-24.04 # It has buildah and helm.
    timeout-minutes: 20
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v7
      - run: gh release download "$GITHUB_REF_NAME" --dir packages --pattern '*-image-*' --pattern 'SHA256SUMS-*'
      # As root, because the images have files of another user.
      - run: |
          sudo buildah login --username "$GITHUB_ACTOR" --password-stdin ghcr.io <<<"$GH_TOKEN"
          sudo helm registry login --username "$GITHUB_ACTOR" --password-stdin ghcr.io <<<"$GH_TOKEN"
          sudo scripts/publish "ghcr.io/${GITHUB_REPOSITORY,,}" packages
