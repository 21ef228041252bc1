# Makes the files of a release for a tag such as v1.2.3, and attaches them to the repository's
# release. Nothing goes to a package index. This workflow passes actionlint, but it has never run.
name: Release files

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  dist:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { processor: x86_64, runner: ubuntu-24.04, files: "*" }
          - { processor: aarch64, runner: ubuntu-24.04-arm, files: "*.whl" }
    runs-on: ${{ matrix.runner }}
    container:
      image: gcc:16 # A Debian, whose libraries the wheel bundles.
      options: --init # Reaps the brokers that the checks kill.
    timeout-minutes: 180
    steps:
      # Without git, the checkout would be a plain folder, of which no sdist can be made.
      - name: Install git and make
        run: |
          apt-get update
          apt-get install --yes --no-install-recommends bzip2 ca-certificates git make
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - run: pip install cmake
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Compare the tag with the version
        run: |
          make sdist
          if [ ! -f "dist/pabal-${GITHUB_REF_NAME#v}.tar.gz" ]; then
            echo "The tag $GITHUB_REF_NAME does not match the version in pyproject.toml" >&2
            exit 1
          fi
      - run: make dist
      - uses: actions/upload-artifact@v7
        with:
          name: dist-${{ matrix.processor }}
          path: dist/${{ matrix.files }}
          if-no-files-found: error

  # A job of its own, so that the build and its dependencies get no token that can write.
  # It attaches the files of each processor that passed. A failed one still fails the run.
  attach:
    needs: dist
    if: ${{ !cancelled() }}
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    env:
      GH_REPO: ${{ github.repository }}
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/download-artifact@v7
        with:
          path: dist
          merge-multiple: true
      # The release exists if the tag was made on its web page, or if this job runs again.
      - name: Attach the files to the release
        run: |
          if gh release view "$GITHUB_REF_NAME" >/dev/null 2>&1; then
            gh release upload "$GITHUB_REF_NAME" dist/pabal-* --clobber
          else
            gh release create "$GITHUB_REF_NAME" dist/pabal-* --verify-tag --notes "See CHANGELOG.md."
          fi
