#!/bin/sh
# Unpacks Debian's arm64 packages of the libraries that pabal needs into the folder that is named as
# the argument. They cannot be installed, because some conflict with this machine's own. It needs no
# root, and leaves the system's lists of packages alone.
set -eu

root=$(realpath -m "$1")
table=$(dirname "$0")/packages.txt
apt=$(mktemp -d)
trap 'rm -rf "$apt"' EXIT
mkdir -p "$apt/lists/partial" "$apt/archives/partial"
touch "$apt/status"

arm64_apt() {
    apt-get -qq -y -o APT::Architecture=arm64 -o APT::Architectures=arm64 \
        -o Dir::State="$apt" -o Dir::State::status="$apt/status" -o Dir::Cache="$apt" \
        -o APT::Sandbox::User="$(id -un)" -o Debug::NoLocking=true "$@"
}

echo "Downloading the libraries for aarch64"
arm64_apt update
arm64_apt install --download-only --no-install-recommends \
    libstdc++6 libc6-dev $(awk '$3 ~ /-dev$/ && $1 != "python" { print $3 }' "$table")

mkdir -p "$root"
for package in "$apt"/archives/*.deb; do
    dpkg-deb --extract "$package" "$root"
done
# An absolute link would lead out of the folder.
find "$root" -type l -lname '/*' | while read -r link; do
    ln -sfnr "$root$(readlink "$link")" "$link"
done
# So would the absolute paths in some packages' files for CMake.
find "$root/usr" -name '*Targets*.cmake' -exec sed -i "s|\"/usr|\"$root/usr|g" {} +
