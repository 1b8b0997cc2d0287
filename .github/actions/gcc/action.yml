name: GCC
description: Installs micromamba and GCC 16 into /usr/local of a Debian or Ubuntu container.

runs:
  using: composite
  steps:
    - uses: mamba-org/setup-micromamba@v3
      with:
        micromamba-binary-path: /usr/local/bin/micromamba
        init-shell: none
    - shell: bash
      run: tools/install-gcc /usr/local
