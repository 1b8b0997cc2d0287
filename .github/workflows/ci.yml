# Runs the parts of .ci/run side by side, runs the quick tests on other distributions, and tests the macOS packages on Macs.
# For main, it then publishes the manual's site.
# For a tag vVERSION, it then builds every package and attaches the files to a GitHub release.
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
    strategy:
      fail-fast: false
      matrix:
        part: [test, one-shard, posix, interop, release]
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      image: debian:12
      # The tests mount file systems, create network namespaces and kill servers whose parents have ended.
      options: --privileged --init
    steps:
      - name: Install what the actions need
        run: apt-get update && apt-get install -y --no-install-recommends bzip2 ca-certificates curl git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0  # The upgrade test builds the previous release from the history.
          persist-credentials: false
      - name: Trust the checkout, which belongs to the runner's user
        run: git config --system --add safe.directory '*'
      # Debian's toolchains are too old; see test/toolchains/README.md. Its gcc stays, because it builds the released packages.
      - uses: actions/setup-python@v5
        with:
          python-version-file: .python-version
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: "25"
      - uses: actions/setup-go@v5
        with:
          go-version: "1.27"
          cache: false
      - uses: actions/setup-node@v4
        with:
          node-version: "26"
      - uses: dtolnay/rust-toolchain@v1
        with:
          toolchain: "1.100"
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: .ci/run ${{ matrix.part }}
        env:
          DOHLE_CI_BASE: ${{ github.event.pull_request.base.sha }}
      - name: Keep the logs of a failed run
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: test-logs-${{ matrix.part }}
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
      options: --privileged --init
    steps:
      # The images have no git, so this unpacks a source archive.
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Install the packages that ./dev names
        if: startsWith(matrix.image, 'fedora')
        run: ./dev test 2>&1 | sed -n 's/.* sudo dnf install //p' | xargs dnf install -y
      - run: ./dev test
      - name: Keep the logs of a failed run
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: distribution-logs-${{ strategy.job-index }}
          path: build/logs

  site:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Build the program, which writes the protocol reference
        run: ./dev build
      - run: tools/doc_site.py --source-url "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_SHA"
      - uses: actions/upload-pages-artifact@v3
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
      - name: Install git and the JDK
        run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git default-jdk-headless maven
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Trust the checkout, which belongs to the runner's user
        run: git config --system --add safe.directory '*'
      - run: ./dev package macos
      - uses: actions/upload-artifact@v4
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
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          name: macos
          path: build/package/macos
      - uses: actions/setup-python@v5
        with:
          python-version: "3.14"
      - uses: actions/setup-node@v4
        with:
          node-version: "26"
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: "25"
      - uses: actions/setup-go@v5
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
          brew install cmocka
          cc -std=gnu23 -Isrc -I"$(brew --prefix)/include" src/sys/platform/{common*,posix_*,system_apple,platform_test}.c \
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

  package:
    if: github.ref_type == 'tag'
    needs: [test, macos]
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    # Built on Debian 12, the bundled program runs on glibc 2.34.
    container: debian:12
    steps:
      - name: Install git, the JDK and the cross compiler
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git default-jdk-headless maven g++-aarch64-linux-gnu qemu-user
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Trust the checkout, which belongs to the runner's user
        run: git config --system --add safe.directory '*'
      - name: Check that the tag names the version
        run: |
          version=$(sed -n 's/^#define DOHLE_VERSION  *"\(.*\)".*/\1/p' src/cli/version.h)
          [ "$GITHUB_REF_NAME" = "v$version" ] || { echo "the tag is $GITHUB_REF_NAME, but src/cli/version.h has $version"; exit 1; }
      - run: ./dev package release
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: build/package/release
          if-no-files-found: error

  publish:
    needs: package
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          name: release
          path: release
      - name: Verify the checksums
        working-directory: release
        run: sha256sum --check SHA256SUMS
      - name: Create the release, with the newest section of the changelog
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          awk '/^## / { sections++; next } sections == 1' CHANGELOG.md > notes.md
          gh release create "$GITHUB_REF_NAME" --verify-tag --title "Dohle ${GITHUB_REF_NAME#v}" --notes-file notes.md release/*
