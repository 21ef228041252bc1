#!/bin/sh
# Builds the container image from the wheels in dist/, and runs it.
#
# It needs root, debootstrap, micromamba, buildah and iproute2, but no registry of images and no
# container engine: the base is a minimal Debian with conda-forge's Python, and the image runs in a
# chroot with namespaces of its own.
set -eu

root=$(cd "$(dirname "$0")/.." && pwd)
base=localhost/pabal-check-base
image=localhost/pabal-check

if ! buildah inspect --type image $base >/dev/null 2>&1; then
    empty=$(buildah from scratch)
    debootstrap --variant=minbase bookworm "$(buildah mount "$empty")" >/dev/null
    micromamba create --yes --quiet --always-copy --override-channels --channel conda-forge \
        --prefix "$(buildah mount "$empty")/opt/python" --relocate-prefix /opt/python python=3.15
    buildah run --isolation chroot "$empty" ln -s /opt/python/bin/python3 /usr/local/bin/
    buildah commit --quiet --rm "$empty" $base
fi
# The default format, OCI, has no health check.
buildah build --format docker --layers --pull-never --isolation chroot --build-arg BASE=$base \
    -t $image "$root"
container=$(buildah from --pull-never $image)
trap 'buildah rm "$container" >/dev/null' EXIT

setting() { buildah inspect --type image --format "{{with .Docker.Config}}$1{{end}}" $image; }
system=$(buildah mount "$container") user=$(setting '{{.User}}') \
    variables=$(setting '{{range .Env}}{{.}} {{end}}') \
    command=$(setting '{{index .Cmd 0}}') health=$(setting '{{index .Healthcheck.Test 1}}') \
    timeout -s KILL 120 unshare --mount --net --pid --fork --kill-child --mount-proc sh -euc '
    ip link set lo up
    echo "127.0.0.1 localhost" >"$system/etc/hosts"
    mount -t proc proc "$system/proc"
    mount --rbind /dev "$system/dev"
    enter="env -i $variables chroot --userspec=$user $system"
    inside() { $enter sh -ec "$1"; }
    start() {
        unshare --pid --fork $enter "$command" &
        until inside "$health" 2>/dev/null; do kill -0 $!; sleep 0.2; done
    }
    stop() {
        kill $(cat /proc/$!/task/$!/children)
        wait $!
        inside "test -e /var/lib/kafka/data/.kafka_cleanshutdown"
        if inside "$health" 2>/dev/null; then exit 1; fi
    }
    broker="--bootstrap-server localhost:9092"

    test "$(inside "id -u")" != 0
    $enter env A-B=1 sh -c env | grep A-B=1
    inside "/opt/pabal/bin/pip show obstore"
    # A service that creates topics may start before the broker.
    inside "/opt/kafka/bin/kafka-topics.sh $broker --create --topic orders" &
    creation=$!
    start
    wait $creation
    inside "nc -z localhost 9092
        cub kafka-ready -b localhost:9092 1 30
        kafka-broker-api-versions $broker | grep -w Produce
        echo tea | kafka-console-producer --broker-list localhost:9092 --topic orders"
    stop
    start
    test "$(inside "pabal consume orders")" = tea
    stop
'
echo "The image starts without root, turns healthy, stops cleanly and keeps its records."
