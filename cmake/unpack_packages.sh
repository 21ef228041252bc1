#!/bin/sh
# Unpacks Debian's packages, with all that they depend on, into a folder:
#     unpack_packages.sh FOLDER ARCHITECTURE RELEASE PACKAGE...
# It is for packages that would conflict with this machine's own. It uses the system's mirror of
# Debian, needs no root, and leaves the system's lists of packages alone.
set -eu

folder=$1 architecture=$2 release=$3
shift 3
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | head -n 1)
[ -n "$mirror" ] || { echo "pabal: this needs Debian, after apt-get update" >&2; exit 1; }

apt=$(mktemp -d)
trap 'rm -rf "$apt"' EXIT
mkdir -p "$apt/lists/partial" "$apt/archives/partial" "$apt/sources.list.d"
touch "$apt/status"
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $release main" \
    >"$apt/sources.list"

private_apt() {
    apt-get -qq -y -o APT::Architecture="$architecture" -o APT::Architectures="$architecture" \
        -o Dir::Etc::SourceList="$apt/sources.list" -o Dir::Etc::SourceParts="$apt/sources.list.d" \
        -o Dir::State="$apt" -o Dir::State::status="$apt/status" -o Dir::Cache="$apt" \
        -o APT::Sandbox::User="$(id -un)" -o Debug::NoLocking=true "$@"
}

private_apt update
private_apt install --download-only --no-install-recommends "$@"
mkdir -p "$folder"
for package in "$apt"/archives/*.deb; do
    dpkg-deb --extract "$package" "$folder"
done
