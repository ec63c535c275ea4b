# Publishes the manual of a release on GitHub Pages.
name: site
on:
  release:
    types: [published]
  workflow_dispatch:
permissions:
  contents: read
  pages: write
  id-token: write
concurrency: site
jobs:
  publish:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    steps:
      - uses: actions/checkout@v7
      - uses: mamba-org/setup-micromamba@v3
        with:
          environment-name: site
          create-args: --channel conda-forge mdbook
      - id: pages
        uses: actions/configure-pages@v6
      - run: scripts/site --base "$BASE" --source "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_SHA"
        env:
          BASE: ${{ steps.pages.outputs.base_path }}
        shell: micromamba-shell {0}
      - uses: actions/upload-pages-artifact@v5
        with:
          path: build-site
      - id: deployment
        uses: actions/deploy-pages@v5
