# Runs .ci/run on each change. For a tag, it then builds the files of the release, and attaches them to a draft.
name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:
  workflow_dispatch:  # builds the files too, but makes no draft

permissions:
  contents: read

concurrency:
  group: ${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        # Releases of clang-format disagree, so the linters run only on Debian 12.
        include:
          - {debian: 12, command: .ci/run}
          - {debian: 13, command: tests/run}
          - {debian: 12, command: tests/run --sanitize}  # .ci/run sanitizes only some unit tests
    container:
      image: debian:${{ matrix.debian }}
      # The tests need FUSE, namespaces and new loop devices, and a process that reaps orphans.
      options: --privileged --init --volume /dev:/dev --volume /tmp --volume /var/tmp
    steps:
      - name: Install git
        run: |
          apt-get -q update
          apt-get -qy install --no-install-recommends ca-certificates git
          git config --system safe.directory "$PWD"
      - name: Randomize addresses no more than the sanitizers of g++ 12 can bear
        run: echo 28 >/proc/sys/vm/mmap_rnd_bits
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0  # tests/lint compares with an earlier commit
          persist-credentials: false
      - run: ${{ matrix.command }}

  build:
    if: github.ref_type == 'tag' || github.event_name == 'workflow_dispatch'
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: debian:13
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
      - run: packaging/build-release ${TAG:+--tag "$TAG"}
        env:
          TAG: ${{ github.ref_type == 'tag' && github.ref_name || '' }}
      - uses: actions/upload-artifact@v4
        with:
          name: dist
          path: build/dist
          if-no-files-found: error

  draft:
    if: github.ref_type == 'tag'
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: dist
      - run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --draft --verify-tag --generate-notes ./*
        env:
          GH_TOKEN: ${{ github.token }}
