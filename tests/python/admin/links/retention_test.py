"""A copy with a retention of its own."""

import pytest

from pabal.admin._links import LinkError
from python.admin.links.inspection import configure, delete_before, send, setting, values


def limits(cluster):
    return setting(cluster, "retention.ms"), setting(cluster, "retention.bytes")


def test_a_copy_keeps_what_its_source_deletes_until_it_follows_again(seoul, tokyo, link):
    configure(seoul, {"retention.bytes": 1 << 30})
    send(seoul, *"abc")
    link.wait_until_in_sync()
    configure(tokyo, {"retention.ms": -1})
    configure(seoul, {"retention.ms": 5_000_000, "segment.ms": 60_000})
    delete_before(seoul, 2)
    send(seoul, "d")
    link.wait_until_in_sync()
    assert values(tokyo) == [*"abcd"]
    assert (limits(tokyo), setting(tokyo, "segment.ms")) == (("-1", "-1"), "60000")
    assert "the copy has its own retention.ms" in link.status(patience=30).notes[0]

    configure(tokyo, {"retention.ms": None})
    send(seoul, "e")
    link.wait_until_in_sync()
    assert limits(tokyo) == limits(seoul)
    assert values(tokyo) == [*"cde"]


def test_a_copy_may_keep_less_than_its_source(seoul, tokyo, link):
    send(seoul, *"ab")
    link.wait_until_in_sync()
    configure(tokyo, {"retention.ms": 60_000})
    tokyo.clock.advance(hours=1)
    tokyo.wait_until(lambda: tokyo.topic("orders").offsets()[0] == (2, 2))
    configure(tokyo, {"retention.ms": -1})
    send(seoul, "c")
    link.wait_until_in_sync()
    assert (values(seoul), values(tokyo)) == ([*"abc"], ["c"])


def test_a_fail_over_keeps_the_retention_of_the_copy(tokyo, link):
    configure(tokyo, {"retention.ms": 604_800_000, "retention.bytes": 1 << 30})
    configure(tokyo, {"retention.ms": None})
    link.promote()
    assert limits(tokyo) == ("-1", str(1 << 30))


def test_skipping_a_gap_does_not_take_what_only_the_copy_has(seoul, tokyo, link):
    configure(tokyo, {"retention.ms": -1})
    send(seoul, "a")
    link.wait_until_in_sync()
    link.pause()
    send(seoul, *"bc")
    delete_before(seoul, 2)
    with pytest.raises(LinkError, match=r"has its own retention\.ms: save what you need"):
        link.resume(skip=True)
    assert values(tokyo) == ["a"]
    configure(tokyo, {"retention.ms": None})
    link.resume(skip=True)
    link.wait_until_in_sync()
    assert values(tokyo) == ["c"]
