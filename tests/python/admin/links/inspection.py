"""Writes to clusters, and shows what they hold."""

import json

QUICK_CLEANER = {"log.cleaner.backoff.ms": 20}
COMPACTED = {"cleanup.policy": "compact", "segment.ms": 1, "min.cleanable.dirty.ratio": 0}


def send(cluster, *values, topic="orders", partition=0, key=None, **settings):
    """Send each value in a batch of its own, and return the offsets."""
    with cluster.producer(**settings) as producer:
        return [
            producer.send(topic, value and value.encode(), key=key, partition=partition)
            .result(30)
            .offset
            for value in values
        ]


def records(cluster, topic="orders", partition=0):
    """The committed records."""
    place, found = (topic, partition), []
    with cluster.consumer(
        isolation_level="read_committed", auto_offset_reset="earliest"
    ) as consumer:
        consumer.assign([place])
        end = cluster.topic(topic).offsets()[partition][1]

        def has_all():
            found.extend(consumer.poll(0.01))
            return consumer.position(place) >= end

        cluster.wait_until(has_all)
    return found


def values(cluster, topic="orders", partition=0):
    return [record.value and record.value.decode() for record in records(cluster, topic, partition)]


def table(cluster, partition=0):
    """The value of each key of orders, without the rice of `clean`."""
    last = {record.key: record.value for record in records(cluster, partition=partition)}
    return {key: value.decode() for key, value in last.items() if value and key != b"rice"}


def delete_for_good(cluster, topic, key):
    """Delete a key, and wait until compaction has removed its tombstone too."""
    send(cluster, None, topic=topic, key=key)

    def is_gone():
        send(cluster, "1", topic=topic, key=b"rice")
        return key not in {record.key for record in records(cluster, topic)}

    cluster.wait_until(is_gone)


def clean(cluster, partition=0):
    """Wait until compaction has passed the present end of orders. That takes records of rice."""
    (first,) = send(cluster, "rice", partition=partition, key=b"rice")

    def is_gone():
        send(cluster, "rice", partition=partition, key=b"rice")
        return first not in {record.offset for record in records(cluster, partition=partition)}

    cluster.wait_until(is_gone)


def stored(broker, partition="orders-0"):
    """The bytes of a replica's log."""
    return b"".join(
        path.read_bytes() for path in sorted((broker.directory / partition).glob("*.log"))
    )


def saved(lost):
    """The values in the files of lost records."""
    lines = [line for path in lost.files for line in path.read_text(encoding="utf-8").splitlines()]
    return [json.loads(line)["value"] for line in lines]


def commit(cluster, group, offset, topic="orders", partition=0):
    with cluster.admin() as admin:
        admin.alter_group_offsets(group, {(topic, partition): offset})


def committed(cluster, group, topic="orders", partition=0):
    with cluster.admin() as admin:
        return admin.list_group_offsets(group).get((topic, partition))


def configure(cluster, config):
    with cluster.admin() as admin:
        admin.alter_configs("topic", "orders", config)


def delete_before(cluster, offset, partition=0):
    with cluster.admin() as admin:
        admin.delete_records({("orders", partition): offset})


def setting(cluster, name, topic="orders"):
    with cluster.admin() as admin:
        return admin.describe_configs("topic", topic)[name].value
