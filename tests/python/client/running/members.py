"""Members of the group that has the name of its topic."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pabal

PROTOCOLS = {
    "consumer": {},
    "eager": {"heartbeat_interval_ms": 100, "partition_assignment_strategy": "range"},
    "cooperative": {
        "heartbeat_interval_ms": 100,
        "partition_assignment_strategy": "cooperative-sticky",
    },
}


def member(cluster, topic, kind=pabal.Consumer, **settings):
    return kind(cluster, topic, group=topic, since="earliest", **settings)


def committed(cluster, topic):
    with pabal.Admin(cluster) as admin:
        return sum(admin.list_group_offsets(topic).values())


@contextmanager
def running(reader, function, **options):
    """Runs in another thread until the end of the block, which closes the consumer."""
    with ThreadPoolExecutor(1) as pool, reader:
        ended = pool.submit(reader.run, function, **options)
        yield reader
    ended.result()


def left_for_a_run(cluster, topic, **settings):
    """Returns the offsets that a new member's run handles."""
    offsets = []
    with member(cluster, topic, **settings) as reader:
        reader.run(lambda record: offsets.append(record.offset), until_empty=True)
    return offsets


async def hang(*_):
    await asyncio.Event().wait()
