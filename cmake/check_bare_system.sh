#!/bin/sh
# Runs the README's two commands and `make test-all` on a minimal Debian, from the last commit:
#
#     sh cmake/check_bare_system.sh trixie
#
# It needs root, debootstrap and micromamba. The system is made anew in build/bare/RELEASE, and
# removed if all commands pass. Further arguments replace these targets.
set -eu

release=${1:-}
case $release in
    "" | *[!a-z]*) echo "usage: $0 RELEASE [TARGET...], where RELEASE is e.g. trixie" >&2; exit 2 ;;
esac
shift
[ $# -gt 0 ] || set -- demo test test-all
root=$(cd "$(dirname "$0")/.." && pwd)
system=$root/build/bare/$release

if [ "$(id -u)" != 0 ]; then
    echo "pabal: making a bare system needs root" >&2
    exit 1
fi

echo "Making a minimal Debian $release in build/bare/$release"
rm -rf --one-file-system "$system"
mkdir -p "$system"
# A user has git and make before the first command.
debootstrap --variant=minbase --include=ca-certificates,git,make "$release" "$system" \
    >"$system.log" || { tail "$system.log" >&2; exit 1; }
git clone --quiet --no-hardlinks "$root" "$system/pabal"
cp "$(command -v micromamba)" "$system/usr/bin/"  # Debian's Python and compiler are too old.

# The system gets this machine's host names and authorities, and its packages start no service.
cp /etc/hosts "$system/etc/"
cp /usr/local/share/ca-certificates/*.crt "$system/usr/local/share/ca-certificates/" 2>/dev/null ||
    true
printf '#!/bin/sh\nexit 101\n' >"$system/usr/sbin/policy-rc.d"
chmod +x "$system/usr/sbin/policy-rc.d"

# The mounts and all processes end with their namespaces. The system is a mount of its own, because
# tests make private mounts within it.
unshare --mount --pid --fork --kill-child sh -euc '
    system=$1
    shift
    mount --bind "$system" "$system"
    mount -t proc proc "$system/proc"
    mount --rbind /dev "$system/dev"
    mount --rbind /sys "$system/sys"
    chroot "$system" update-ca-certificates >/dev/null
    for target; do
        started=$(date +%s)
        env -i HOME=/root PATH=/usr/sbin:/usr/bin PIP_CERT=/etc/ssl/certs/ca-certificates.crt \
            chroot "$system" make -C /pabal "$target"
        echo "make $target took $((($(date +%s) - started + 30) / 60)) minutes"
    done
' sh "$system" "$@"
rm -rf --one-file-system "$system"
