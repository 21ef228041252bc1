"""What a link does about the habits of Apache Kafka and its clients, shown with stand-ins."""

from dataclasses import replace
from datetime import timedelta

import pytest

from pabal._protocol.data_files.batches import batches_in
from python.admin.links.inspection import (
    COMPACTED,
    clean,
    configure,
    delete_before,
    send,
    setting,
    values,
)
from python.admin.links.stand_in import stand_in
from support.wire import Wire

UNLIMITED = str(2**63 - 1)
AFTER, BEFORE = "message.timestamp.after.max.ms", "message.timestamp.before.max.ms"
DIFFERENCE = "message.timestamp.difference.max.ms"


class SessionCache:
    """The fetch sessions that a source has to keep. It may throttle the first fetch."""

    def __init__(self, *, throttles=False):
        self.throttles = throttles
        self.open = set()
        self.opened = self.most = self.longest = 0

    def __call__(self, request, response):
        if self.throttles:
            self.throttles = False
            return replace(response, throttle_time=timedelta(seconds=1), session_id=0, responses=())
        if request.session_epoch == 0:
            self.open.discard(request.session_id)
            self.open.add(response.session_id)
            self.opened += 1
        elif response.session_id == 0:
            self.open.discard(request.session_id)
        self.most = max(self.most, len(self.open))
        self.longest = max(self.longest, request.session_epoch)
        return response


def test_a_link_that_begins_throttled_keeps_its_first_session(seoul, tokyo):
    cache = SessionCache(throttles=True)
    send(seoul, "tea")
    with stand_in(seoul, fetch=cache) as source:
        tokyo.link(source).wait_until_in_sync()
        tokyo.wait_until(lambda: cache.longest > 2 or cache.opened > 2)
    assert (cache.most, values(tokyo)) == (1, ["tea"])


def test_a_link_closes_each_session_that_it_gives_up(seoul, tokyo):
    cache = SessionCache()
    with stand_in(seoul, fetch=cache) as source:
        link = tokyo.link(source)
        link.wait_until_in_sync()
        link.pause()
        for partition in (0, 1):
            send(seoul, "tea", partition=partition)
            delete_before(seoul, 1, partition)
        link.resume()  # Both partitions stop, and leave the session between their attempts.
        tokyo.wait_until(lambda: cache.opened > 3)
    assert cache.most == 1


class TieredStore:
    """Sends no records to a fetch that waits for less than `needed`, as Kafka 3.7 does."""

    def __init__(self, needed):
        self.needed = needed
        self.last_wait = None

    def __call__(self, request, response):
        self.last_wait = request.max_wait
        if request.max_wait >= self.needed:
            return response
        topics = [
            replace(topic, partitions=tuple(replace(one, records=b"") for one in topic.partitions))
            for topic in response.responses
        ]
        return replace(response, responses=tuple(topics))


def test_a_link_waits_for_a_slow_store_and_says_if_that_is_in_vain(seoul, tokyo):
    store = TieredStore(timedelta(hours=1))
    send(seoul, "tea")
    with stand_in(seoul, fetch=store) as source:
        link = tokyo.link(source)
        tokyo.wait_until(lambda: "has records, but sends none" in str(link.status().problems))
        store.needed = timedelta(seconds=2)
        link.wait_until_in_sync()
        assert (values(tokyo), link.status().problems) == (["tea"], ())
        tokyo.wait_until(lambda: store.last_wait == timedelta(milliseconds=100))


def with_defaults(defaults):
    """An edit that gives topics these defaults, and takes away the settings whose value is None."""

    def edit(_, response):
        results = []
        for result in response.results:
            kept = [one for one in result.configs if one.name not in defaults]
            like = next(one for one in result.configs if one.name == AFTER)
            added = [replace(like, name=key, value=one) for key, one in defaults.items() if one]
            results.append(replace(result, configs=(*kept, *added)))
        return replace(response, results=tuple(results))

    return edit


@pytest.mark.parametrize(
    ("defaults", "before", "after"),
    [
        ({BEFORE: None, AFTER: None, DIFFERENCE: UNLIMITED}, UNLIMITED, UNLIMITED),
        ({BEFORE: None, AFTER: None, DIFFERENCE: "5000"}, "5000", "5000"),
        ({AFTER: UNLIMITED, DIFFERENCE: UNLIMITED}, UNLIMITED, UNLIMITED),
        ({AFTER: "7000", DIFFERENCE: "5000"}, "5000", "7000"),
    ],
    ids=["3.5", "3.5 with a limit", "3.7", "3.7 with both names"],
)
def test_a_copy_accepts_the_timestamps_that_its_source_does(seoul, tokyo, defaults, before, after):
    with stand_in(seoul, describe_configs=with_defaults(defaults)) as source:
        tokyo.link(source).wait_until_in_sync()
    assert (setting(tokyo, BEFORE), setting(tokyo, AFTER)) == (before, after)


def test_the_status_says_that_a_copy_is_not_tiered(seoul, tokyo):
    defaults = {"remote.storage.enable": "true", "local.retention.ms": "1", "segment.ms": "60000"}
    with stand_in(seoul, describe_configs=with_defaults(defaults)) as source:
        link = tokyo.link(source)
        link.wait_until_in_sync()
        (note,) = link.status(patience=30).notes
    assert "tiered storage, but the copy keeps all on its disks" in note
    assert setting(tokyo, "segment.ms") == "60000"


def seen_by_an_old_client(cluster, version):
    """The offsets of all records, for a client that takes control records for data."""
    offsets, position = [], 0
    with Wire(int(cluster.bootstrap_servers.rpartition(":")[2])) as wire:
        while True:
            part = {"partition": 0, "fetch_offset": position, "partition_max_bytes": 1 << 20}
            topics = [{"topic": "orders", "partitions": [part]}]
            response = wire.ask("fetch", version, replica_id=-1, topics=topics)
            (found,) = response["responses"][0]["partitions"]
            assert found["error_code"] == "none"
            if not (batches := list(batches_in(found["records"]))):
                return offsets
            offsets += [record.offset for batch in batches for record in batch.records()]
            position = batches[-1].last_offset + 1


@pytest.mark.parametrize("version", [4, 10], ids=["kafka-python 2.0", "kafka-go"])
def test_no_client_gets_a_record_that_nobody_sent(seoul, tokyo, link, version):
    send(seoul, "a", "b", key=b"tea")
    link.promote()
    assert seen_by_an_old_client(tokyo, version) == [0, 1]
    send(tokyo, "c", key=b"milk")
    assert seen_by_an_old_client(tokyo, version) == [0, 1, 3]

    link.reverse().promote()
    send(seoul, "d", key=b"tea")
    assert seen_by_an_old_client(seoul, version) == [0, 1, 3, 5]
    configure(seoul, COMPACTED)
    clean(seoul)
    assert seen_by_an_old_client(seoul, version)[:2] == [3, 5]
