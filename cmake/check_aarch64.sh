#!/bin/sh
# Builds the Python package for aarch64, and runs the README's examples and the clients' tests on it
# under qemu. Arguments for pytest replace these tests. `make check-aarch64` first unpacks Debian's
# Python and libraries for arm64 into build/aarch64-root.
#
# pip and the tests start further programs for aarch64, so the kernel has to pass these to qemu.
# That rule is set in a user namespace, which leaves the machine as it is, and needs Linux 6.7.
set -eu
cd "$(dirname "$0")/.."

root=$PWD/build/aarch64-root
work=$PWD/build/aarch64-python
python=$work/venv/bin/python

[ "${1:-}" = --in-namespace ] ||
    exec unshare --map-root-user --mount sh cmake/check_aarch64.sh --in-namespace "$@"
shift
export QEMU_LD_PREFIX="$root" QEMU_CPU=neoverse-n1  # As in aarch64.cmake.

# The header of an ELF file for aarch64, and the bits of it that have to match.
magic='\x7fELF\x02\x01\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\xb7\x00'
mask='\xff\xff\xff\xff\xff\xff\xff\x00\xff\xff\xff\xff\xff\xff\xff\xff\xfe\xff\xff\xff'
mkdir -p "$work/binfmt"
mount -t binfmt_misc none "$work/binfmt" ||
    { echo "pabal: this check needs Linux 6.7 or newer, with binfmt_misc" >&2; exit 1; }
printf %s ":aarch64:M::$magic:$mask:$(command -v qemu-aarch64):" >"$work/binfmt/register"

if [ "$work/venv/.filled" -ot pyproject.toml ] || [ ! -e "$work/venv/.filled" ]; then
    echo "Installing the Python packages for aarch64"
    "$root/usr/bin/python3" -m venv --clear --without-pip "$work/venv"
    .venv/bin/pip --python "$python" install --quiet --no-compile \
        pip scikit-build-core pybind11 $(.venv/bin/python cmake/extras.py test-short)
    touch "$work/venv/.filled"
fi

"$python" cmake/install.py "$work/release" -Ccmake.define.PABAL_SIMULATOR=OFF \
    -Ccmake.define.CMAKE_TOOLCHAIN_FILE="$PWD/cmake/aarch64.cmake" \
    -Ccmake.define.pybind11_DIR="$("$python" -m pybind11 --cmakedir)"

[ $# -gt 0 ] || set -- --suite=short tests/python/client tests/repo/docs_test.py::test_examples_run \
    tests/repo/docs_test.py::test_examples_of_tests_pass
PATH=$work/venv/bin:$PATH exec "$python" -m pytest "$@"
