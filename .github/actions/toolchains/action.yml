name: Toolchains
description: Installs what builds both the tests and the releases, because Debian 12's versions are too old.

runs:
  using: composite
  steps:
    - uses: ./.github/actions/gcc
    # The builds of actions/setup-python need a newer glibc. Only the named commands go on PATH, so Debian's OpenSSL and Kerberos stay.
    - name: Install Python, Java, Maven and Node.js
      shell: bash
      run: |
        micromamba create -y -q -p /opt/toolchains --override-channels -c conda-forge "python=$(cat .python-version)" pip openjdk=25 maven nodejs=26
        for name in python3 "python$(cat .python-version)" mvn node npm npx; do ln -s "/opt/toolchains/bin/$name" /usr/local/bin/; done
        ln -s /opt/toolchains/lib/jvm/bin/* /usr/local/bin/
