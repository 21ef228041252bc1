# Runs the README's two commands and the linters on each push, and tries the two commands on aarch64
# and macOS. The full gate, .ci/run, takes an hour or more.
name: Check

on:
  push:
    branches: ["**"]

permissions:
  contents: read

# A newer push to the same branch cancels the run of the older one.
concurrency:
  group: check-${{ github.ref }}
  cancel-in-progress: true

jobs:
  check:
    runs-on: ubuntu-24.04
    container:
      image: gcc:16 # Debian, with the compiler that the README names.
      options: --init # Reaps the brokers that the tests kill.
    timeout-minutes: 90
    env:
      CCACHE_DIR: /ccache
      CCACHE_MAXSIZE: 200M # Several builds. The whole folder is uploaded after each push.
    steps:
      # The make targets install everything else, as they do for a new user.
      - name: Install git and make
        run: |
          apt-get update
          apt-get install --yes --no-install-recommends ca-certificates git make
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The linters read the history to find the files that they check.
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - run: pip install cmake
      - id: ccache
        uses: actions/cache/restore@v5
        with:
          path: ${{ env.CCACHE_DIR }}
          key: ccache-${{ github.sha }}
          restore-keys: ccache-
      - run: make demo
      # Before the tests, so that their failure does not lose the build.
      - if: steps.ccache.outputs.cache-hit != 'true'
        uses: actions/cache/save@v5
        with:
          path: ${{ env.CCACHE_DIR }}
          key: ${{ steps.ccache.outputs.cache-primary-key }}
      - run: make test
      - run: make lint

  # pabal has never run on these machines, so their failures block nothing. The logs say what is
  # missing.
  trial:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { name: aarch64, runner: ubuntu-24.04-arm }
          - { name: macos, runner: macos-26 }
    name: ${{ matrix.name }}
    runs-on: ${{ matrix.runner }}
    continue-on-error: true
    timeout-minutes: 120
    defaults:
      run:
        shell: bash # With pipefail, so that tee hides no failure.
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - if: runner.os == 'Linux'
        uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: mkdir -p build/logs
      # On Linux, make installs the compiler and the libraries. On a Mac, the compiler is Apple's.
      - name: Install Homebrew's libraries
        if: runner.os == 'macOS'
        run: |
          awk '$1 == "core" && $2 != "c++" { print $6 }' cmake/packages.txt |
            xargs brew install 2>&1 | tee build/logs/brew.log
          echo "CMAKE_PREFIX_PATH=$(brew --prefix)" >>"$GITHUB_ENV"
      # Each step has a time limit, so that the logs of one that hangs are still uploaded.
      - name: Build
        id: build
        timeout-minutes: 50
        run: make .venv/.product 2>&1 | tee build/logs/build.log
      - name: Run the demo
        timeout-minutes: 10
        run: make demo 2>&1 | tee build/logs/demo.log
      - name: Run the short suite
        if: ${{ !cancelled() && steps.build.outcome == 'success' }}
        timeout-minutes: 45
        run: make test PYTEST_FLAGS=--verbose 2>&1 | tee build/logs/test.log
      - uses: actions/upload-artifact@v7
        if: ${{ always() }}
        with:
          name: logs-${{ matrix.name }}
          path: |
            build/logs
            build/install.log
            build/release/CMakeCache.txt
