#!/bin/sh
# Unpacks Debian's arm64 packages of the libraries that pabal needs into the folder that is named as
# the argument. GCC's own libraries come from conda-forge, because Debian's are too old.
set -eu

root=$(realpath -m "$1")
here=$(dirname "$0")

echo "Downloading the libraries for aarch64"
sh "$here/unpack_packages.sh" "$root" arm64 "$(. /etc/os-release && echo "$VERSION_CODENAME")" \
    libc6-dev \
    $(awk '$3 ~ /-dev$/ && $1 != "python" { print $3 }' "$here/packages.txt")
micromamba create --yes --quiet --override-channels --channel conda-forge --prefix "$root/gcc" \
    libgcc-devel_linux-aarch64=16 libstdcxx-devel_linux-aarch64=16

# An absolute link would lead out of the folder.
find "$root" -type l -lname '/*' | while read -r link; do
    ln -sfnr "$root$(readlink "$link")" "$link"
done
# So would the absolute paths in some packages' files for CMake.
find "$root/usr" -name '*Targets*.cmake' -exec sed -i "s|\"/usr|\"$root/usr|g" {} +
