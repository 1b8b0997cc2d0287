# Runs .ci/run, runs the quick tests on other distributions, and tests the macOS packages on Macs.
# For main, it then publishes the manual's site.
# For a tag vVERSION, it runs every suite, and then builds every package and publishes the release. docs/releasing.md has the settings.
name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    container:
      image: debian:12
      # The tests mount file systems, create network namespaces, kill servers whose parents have ended, and keep logs in /dev/shm.
      options: --privileged --init --shm-size=4g
    steps:
      - name: Install what the actions need
        run: apt-get update && apt-get install -y --no-install-recommends bzip2 ca-certificates curl git
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0  # For the base commit, and for the upgrade test's build of the previous release.
          persist-credentials: false
      - name: Trust the checkout, which belongs to the runner's user
        run: git config --system --add safe.directory '*'
      - name: Create loop devices, because the container does not see new ones
        run: for n in $(seq 0 63); do [ -e "/dev/loop$n" ] || mknod "/dev/loop$n" b 7 "$n"; done
      - uses: ./.github/actions/toolchains
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false
      - uses: dtolnay/rust-toolchain@v1
        with:
          toolchain: "1.100"
      - name: Run the suites that the change selects
        if: github.ref_type != 'tag'
        run: .ci/run
        env:
          # The first push has no previous commit, and the history no longer has that of a forced one.
          DOHLE_CI_BASE: ${{ github.event.pull_request.base.sha || (!github.event.created && !github.event.forced && github.event.before) || '' }}
      - name: Run every suite
        if: github.ref_type == 'tag'
        run: .ci/run --all
      - name: Keep the logs of a failed run
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: test-logs
          path: build/logs

  distributions:
    strategy:
      fail-fast: false
      matrix:
        image: ["debian:13", "fedora:latest", "ubuntu:26.04"]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: ${{ matrix.image }}
      options: --privileged --init --shm-size=4g
    steps:
      # The images have no git, so this unpacks a source archive.
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Install what micromamba needs
        if: ${{ !startsWith(matrix.image, 'fedora') }}
        run: apt-get update && apt-get install -y --no-install-recommends bzip2 ca-certificates
      - if: ${{ !startsWith(matrix.image, 'fedora') }}
        uses: ./.github/actions/gcc
      - name: Install the packages that ./dev names
        if: startsWith(matrix.image, 'fedora')
        run: ./dev test 2>&1 | sed -n 's/.* sudo dnf install //p' | xargs dnf install -y
      - run: ./dev test
      - name: Keep the logs of a failed run
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: distribution-logs-${{ strategy.job-index }}
          path: build/logs

  site:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    container: debian:12
    steps:
      - name: Install what the actions need
        run: apt-get update && apt-get install -y --no-install-recommends bzip2 ca-certificates git
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Trust the checkout, which belongs to the runner's user
        run: git config --system --add safe.directory '*'
      - uses: ./.github/actions/toolchains
      - name: Build the program, which writes the protocol reference
        run: ./dev build
      - run: tools/doc_site.py --source-url "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_SHA"
      - uses: actions/upload-pages-artifact@v4
        with:
          path: build/site

  publish-site:
    if: github.ref == 'refs/heads/main'
    needs: [site, test]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    concurrency: pages
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - id: deploy
        uses: actions/deploy-pages@v4

  macos-packages:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container: debian:12
    steps:
      - name: Install what the actions need
        run: apt-get update && apt-get install -y --no-install-recommends bzip2 ca-certificates git
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Trust the checkout, which belongs to the runner's user
        run: git config --system --add safe.directory '*'
      - uses: ./.github/actions/toolchains
      - run: ./dev package macos
      - uses: actions/upload-artifact@v7
        with:
          name: macos
          path: build/package/macos
          if-no-files-found: error

  macos:
    needs: macos-packages
    strategy:
      fail-fast: false
      matrix:
        runner: [macos-15, macos-15-intel]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    env:
      PACKAGES: ${{ github.workspace }}/build/package/macos
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: macos
          path: build/package/macos
      - uses: actions/setup-python@v7
        with:
          python-version: "3.14"
      - uses: actions/setup-node@v7
        with:
          node-version: "26"
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: "25"
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false
      - name: The program's features
        run: |
          tar -C "$RUNNER_TEMP" -xf "$PACKAGES"/dohle-*-macos-"$(uname -m)".tar.gz
          DOHLE="$RUNNER_TEMP/dohle/bin/dohle" python test/project/cross/features.py
      - name: The rules of Darwin that the POSIX build imitates on Linux
        if: ${{ !cancelled() }}
        run: cc -Wno-deprecated-declarations test/node/platform/rules.c -o "$RUNNER_TEMP/rules" && "$RUNNER_TEMP/rules"
      - name: The platform layer
        if: ${{ !cancelled() }}
        run: |
          brew install cmocka llvm  # Apple's clang is older than clang 22.
          "$(brew --prefix llvm)/bin/clang" -std=gnu23 -Isrc -I"$(brew --prefix)/include" src/sys/platform/{common*,posix_*,system_apple,platform_test}.c \
            -L"$(brew --prefix)/lib" -lcmocka -o "$RUNNER_TEMP/platform_test"
          "$RUNNER_TEMP/platform_test"
      - name: The lifetime of test servers
        if: ${{ !cancelled() }}
        run: DOHLE="$RUNNER_TEMP/dohle/bin/dohle" python test/project/lifetime/run-interop
      - name: The Node.js example
        if: ${{ !cancelled() }}
        working-directory: examples/node
        run: npm install --save-dev "$PACKAGES"/dohle-*.tgz && npm test
      - name: The JUnit example
        if: ${{ !cancelled() }}
        working-directory: examples/junit
        run: |
          jar=$(echo "$PACKAGES"/dohle-junit-*.jar)
          (cd "$RUNNER_TEMP" && mvn -B install:install-file -Dfile="$jar" -DpomFile="${jar%.jar}.pom")
          mvn -B test
      - name: The Go example
        if: ${{ !cancelled() }}
        working-directory: examples/go
        run: |
          tar -C "$RUNNER_TEMP" -xf "$PACKAGES"/dohle-go-*.tar.gz
          go mod edit -replace dohle="$RUNNER_TEMP/dohle-go"
          go test
      # Last, because it puts dohle on the PATH, where the Go package would find it.
      - name: The pytest example
        if: ${{ !cancelled() }}
        working-directory: examples/pytest
        run: pip install -r requirements.txt "$PACKAGES"/dohle-*_"$(uname -m)".whl && pytest

  # Asks the site for its container registry, unless the variable REGISTRY names it.
  registry:
    if: github.ref_type == 'tag'
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    outputs:
      host: ${{ steps.find.outputs.host }}
    steps:
      - id: find
        env:
          GH_TOKEN: ${{ github.token }}
          REGISTRY: ${{ vars.REGISTRY }}
        run: |
          url=${REGISTRY:-$(gh api "$GITHUB_API_URL/packages/container-registry-url" --jq .url)} || url=
          [ -n "$url" ] || { echo "::error::Set the variable REGISTRY to the host of this site's container registry, and run this job again."; exit 1; }
          host=${url#*://}
          echo "host=${host%%/*}" >> "$GITHUB_OUTPUT"

  package:
    # It waits for the Macs, but also runs if they fail.
    if: ${{ !cancelled() && needs.test.result == 'success' && needs.registry.result == 'success' }}
    needs: [test, registry, macos]
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    permissions:
      contents: read
      id-token: write
      attestations: write
    container:
      # Built on Debian 12, the bundled program runs on glibc 2.34.
      image: debian:12
      options: --privileged --init
    env:
      REGISTRY: ${{ needs.registry.outputs.host }}
    steps:
      - name: Install Debian's updates and the tools
        run: |
          apt-get update
          apt-get upgrade -y
          apt-get install -y --no-install-recommends bzip2 ca-certificates git g++-aarch64-linux-gnu qemu-user qemu-user-static buildah skopeo
      - name: Let the kernel run arm64 programs
        run: |
          mountpoint -q /proc/sys/fs/binfmt_misc || mount -t binfmt_misc binfmt_misc /proc/sys/fs/binfmt_misc
          [ -e /proc/sys/fs/binfmt_misc/qemu-aarch64 ] || cat /usr/lib/binfmt.d/qemu-aarch64.conf > /proc/sys/fs/binfmt_misc/register
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Trust the checkout, which belongs to the runner's user
        run: git config --system --add safe.directory '*'
      - uses: ./.github/actions/toolchains
      - name: Check that the tag names the version
        run: |
          version=$(sed -n 's/^#define DOHLE_VERSION  *"\(.*\)".*/\1/p' src/cli/version.h)
          [ "$GITHUB_REF_NAME" = "v$version" ] || { echo "the tag is $GITHUB_REF_NAME, but src/cli/version.h has $version"; exit 1; }
      - name: Build the release
        env:
          MACOS: ${{ needs.macos.result }}
          MAINTAINER: ${{ vars.MAINTAINER }}
        run: |
          systems=all
          [ "$MACOS" = success ] || { systems=glibc,musl; echo "::warning::The release has no macOS packages, because their tests did not pass."; }
          ./dev package release --system "$systems" --repository "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" --registry "$REGISTRY" --maintainer "$MAINTAINER"
      - name: List what gets provenance
        run: |
          skopeo inspect --raw "oci-archive:build/package/release/dohle-${GITHUB_REF_NAME#v}-image.tar" > image-index
          sha256sum image-index | cat build/package/release/SHA256SUMS - > subjects
      # GitHub keeps provenance for private repositories only in its enterprise plan.
      - if: ${{ !github.event.repository.private }}
        uses: actions/attest@v4
        with:
          subject-checksums: subjects
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: build/package/release
          if-no-files-found: error
          compression-level: 0

  # If it fails, run only this job again. A new build has other bytes, which cannot join those that are already published.
  publish:
    if: ${{ !cancelled() && needs.package.result == 'success' }}
    needs: [registry, package]
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    concurrency: publish
    permissions:
      contents: write
      packages: write
      id-token: write  # For trusted publishing on PyPI and npm.
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: release
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - uses: actions/setup-node@v7
        with:
          node-version: "26"
      - name: Publish
        env:
          GH_TOKEN: ${{ github.token }}
          REGISTRY: ${{ needs.registry.outputs.host }}
          REGISTRY_USERNAME: ${{ github.actor }}
          REGISTRY_PASSWORD: ${{ github.token }}
          PYPI: ${{ vars.PYPI }}
          NPM: ${{ vars.NPM }}
          MAVEN_CENTRAL: ${{ vars.MAVEN_CENTRAL }}
          MAVEN_USERNAME: ${{ secrets.MAVEN_USERNAME }}
          MAVEN_PASSWORD: ${{ secrets.MAVEN_PASSWORD }}
          MAVEN_GPG_KEY: ${{ secrets.MAVEN_GPG_KEY }}
          MAVEN_GPG_PASSPHRASE: ${{ secrets.MAVEN_GPG_PASSPHRASE }}
          GO_SSH_KEY: ${{ secrets.GO_SSH_KEY }}
        run: |
          ./dev publish release --files "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" --image "$REGISTRY" --chart "$REGISTRY" \
            --pypi "$PYPI" --npm "$NPM" --maven-central "$MAVEN_CENTRAL" \
            --go "${GO_SSH_KEY:+git@${GITHUB_SERVER_URL#*://}:$GITHUB_REPOSITORY-go.git}"
