# Runs the simulator on seeds that depend on the date, and on its deliberate bugs. The log starts with DOHLE_SEED=N, which repeats the run.
# It also fails if Debian has a security update for a library that the latest release bundles.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  simulator:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container: debian:12
    steps:
      - name: Install what the actions need
        run: apt-get update && apt-get install -y --no-install-recommends bzip2 ca-certificates git
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/toolchains
      - run: ./dev soak test/sim/run-soak sim/bugs sim/clang
      - name: Keep the logs of a failed run
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: simulator-logs
          path: build/logs

  libraries:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    container: debian:12
    steps:
      - name: Install what the steps need
        run: apt-get update && apt-get install -y --no-install-recommends ca-certificates gh git python3
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Compare the latest release with Debian
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          tag=$(gh api "repos/$GH_REPO/releases" --jq 'map(select(.draft or .prerelease | not) | .tag_name) | sort_by([scan("[0-9]+") | tonumber]) | last // ""')
          [ -n "$tag" ] || { echo "::notice::Nothing is published yet."; exit 0; }
          gh release download "$tag" --pattern '*-libraries.cdx.json' --output libraries.json
          packaging/sbom.py check libraries.json
