#!/bin/sh
# Installs what these parts of the build need (see packages.txt), or the packages that follow
# --packages. It uses apt. Where it cannot, or where Python, the compiler or CMake is too old,
# micromamba or conda puts these and all libraries into build/conda. With neither, it prints the
# command to run.
set -eu

root=$(cd "$(dirname "$0")/.." && pwd)
table=$root/cmake/packages.txt
environment=$root/build/conda
tools="ninja-build python3-venv tzdata"

if [ "$1" = --packages ]; then
    shift
    parts=""
    packages=$*
    conda=""
    without_root=""
else
    [ ! -d "$environment" ] || exit 0
    parts=$*
    packages=$tools
    for part; do
        packages="$packages $(awk -v part="$part" '$1 == part { print $3 }' "$table")"
    done
    conda=$(command -v micromamba || command -v mamba || command -v conda || true)
    [ ! -d /System/Library ] || conda=""  # environment.yml is for Linux; macOS has Homebrew.
    # The system's Python, and what its compiler has built, do not fit conda's libraries.
    [ ! -d "$root/.venv" ] || conda=""
    without_root='Without root, install micromamba or conda, and run `make clean build`.'
fi

use_conda_if_installed() {
    [ -n "$conda" ] || return 0
    echo "Installing the compiler and the libraries from conda-forge into build/conda"
    trap 'rm -rf "$environment"' EXIT
    trap 'exit 1' INT TERM
    CONDA_ALWAYS_YES=true MAMBA_ALWAYS_YES=true \
        "$conda" env create --quiet --prefix "$environment" --file "$root/environment.yml"
    trap - EXIT
    exit 0
}

# is_at_least OLDEST COMMAND...: reads the first number that the command prints.
is_at_least() {
    oldest=$1
    shift
    printf '%s\n' "$oldest" "$("$@" 2>/dev/null | grep -oE '[0-9][0-9.]*' | head -n 1)" | sort -CV
}

# The Makefile installs a missing CMake.
has_current_tools() {
    is_at_least 3.15 "${PYTHON:-python3}" --version && is_at_least 16 ${CXX:-c++} -dumpversion &&
        { ! command -v cmake >/dev/null || is_at_least 4.4 cmake --version; }
}

if ! command -v apt-get >/dev/null 2>&1; then
    use_conda_if_installed
    exit 0  # CMake names what is missing, and so do the tests that are skipped.
fi

if [ -n "$parts" ] && ! has_current_tools; then
    use_conda_if_installed
    echo "pabal: compiling needs Python 3.15, GCC 16 and CMake 4.4, or newer ones. Install them," >&2
    echo 'or install micromamba, from which make fetches them. Then run `make clean build`.' >&2
    exit 1
fi

missing_among() {
    for package; do
        state=$(dpkg-query --show --showformat='${db:Status-Status}' "$package" 2>/dev/null || true)
        [ "$state" = installed ] || printf ' %s' "$package"
    done
}

# Reads apt's status lines (kind:package:percent:text) and prints every fifth of the way.
show_progress() {
    shown=""
    while IFS=: read -r kind _ percent _; do
        case $kind in
            dlstatus) step="Downloading system packages" ;;
            pmstatus) step="Installing system packages" ;;
            *) continue ;;
        esac
        now="$step: $((${percent%%.*} / 20 * 20)) %"
        [ "$now" = "$shown" ] || echo "$now"
        shown=$now
    done
}

is_root() {
    [ "$(id -u)" = 0 ]
}

can_install() {
    is_root || sudo -n true 2>/dev/null
}

# A later part cannot change to conda, so the packages of all parts decide.
if [ -n "$conda" ] && [ -n "$(missing_among $tools $(awk '/^[a-z]/ { print $3 }' "$table"))" ]; then
    can_install || use_conda_if_installed
fi

missing=$(missing_among $packages)
[ -n "$missing" ] || exit 0

if ! can_install; then
    echo "pabal: system packages are missing, and installing them needs root." >&2
    echo "Run this command, then make again:" >&2
    echo "    sudo apt-get install$missing" >&2
    [ -z "$without_root" ] || echo "$without_root" >&2
    exit 1
fi

is_root && as_root="" || as_root=sudo
echo "Installing system packages:$missing"
$as_root apt-get update -qq || true  # One broken source leaves the others usable.
$as_root env DEBIAN_FRONTEND=noninteractive \
    apt-get install -y -qq --no-install-recommends -o APT::Status-Fd=1 $missing | show_progress

missing=$(missing_among $packages)
if [ -n "$missing" ]; then
    echo "pabal: apt-get could not install$missing" >&2
    use_conda_if_installed
    exit 1
fi
