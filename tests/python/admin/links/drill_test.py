"""A fail-over is undone while its source stays in production."""

import pytest

from pabal.admin._links import LinkError
from pabal.errors import PolicyViolationError
from python.admin.links.clusters import small_cluster
from python.admin.links.inspection import (
    COMPACTED,
    QUICK_CLEANER,
    clean,
    commit,
    committed,
    saved,
    send,
    stored,
    table,
    values,
)


def test_a_drill_is_not_in_sync_until_it_is_undone(run, seoul, tokyo, link):
    send(seoul, "1")
    link.wait_until_in_sync()
    link.fail_over()
    send(tokyo, "drill")
    send(seoul, "2")
    assert "failed over, and not copied" in run(tokyo, "resume source")
    assert "copies nothing" in run(tokyo, "wait source", 1)
    assert ": failed-over" in run(tokyo, "describe source", 1)

    assert run(tokyo, "resume source --truncate --discard") == "1 record lost\n  orders-0: 1\n"
    run(tokyo, "wait source")
    assert values(tokyo) == ["1", "2"]
    with pytest.raises(PolicyViolationError):
        send(tokyo, "late")


def test_what_was_written_since_a_fail_over_is_not_removed_unasked(run, tokyo, link, tmp_path):
    link.fail_over()
    with tokyo.producer(transactional_id="till") as producer, producer.transaction():
        producer.send("orders", b"open", partition=1).result()
        with pytest.raises(
            LinkError, match=r"would remove 1 record that only.*--save-to.*--discard"
        ):
            link.resume(truncate=True)
    send(tokyo, "a", "b")
    for words in ("resume source --truncate", "resume source --truncate --skip --topics orders"):
        assert "3 records that only this cluster has: 2 in orders-0, 1 in" in run(tokyo, words, 1)
    assert "without truncate" in run(tokyo, "resume source --discard", 1)
    assert "either" in run(tokyo, f"resume source --truncate --discard --save-to {tmp_path}", 1)
    send(tokyo, "c")
    assert saved(link.resume(truncate=True, save_to=tmp_path)) == ["a", "b", "c", "open"]


def test_every_replica_and_group_forgets_the_drills(seoul, tmp_path):
    with small_cluster(brokers=3, config={"default.replication.factor": 3}) as tokyo:
        link = tokyo.link(seoul, groups="billing")
        for turn in range(2):
            with seoul.producer(transactional_id="t") as producer, producer.transaction():
                first = producer.send("orders", b"open", partition=0).result().offset
                commit(seoul, "billing", first)
                link.wait_until_in_sync()
                link.fail_over()
            send(seoul, *"production")
            *_, last = send(tokyo, "a", "b")
            for group in ("billing", "analyst"):
                commit(tokyo, group, last)
            with tokyo.producer(transactional_id="drill") as producer:
                producer.begin_transaction()
                producer.send("orders", b"never committed", partition=0).result()
                lost = link.resume(truncate=True, save_to=tmp_path / str(turn))
            assert (saved(lost), lost.notes) == (["a", "b"], ())
            assert lost.rewound == ("analyst", "billing")
            link.wait_until_in_sync()
            assert (committed(tokyo, "billing"), committed(tokyo, "analyst")) == (first, first + 1)
            assert link.verify().differences == ()
            tokyo.wait_until(
                lambda: {stored(one) for one in tokyo.brokers} == {stored(seoul.broker(0))}
            )


def test_only_topics_that_a_cut_cannot_restore_are_copied_anew(seoul):
    names = ["idle", "retyped", "trimmed", "widened"]
    with seoul.admin() as admin, small_cluster(config=QUICK_CLEANER) as tokyo:
        admin.alter_configs("topic", "orders", COMPACTED)
        for name in names:
            seoul.create_topic(name, config=COMPACTED if name == "idle" else None)
        for name in ("orders", *names):
            send(seoul, "old", "kept", topic=name, key=b"tea")
        link = tokyo.link(seoul)
        link.wait_until_in_sync()
        link.fail_over()
        send(tokyo, "drill", key=b"tea")
        clean(tokyo)
        tokyo.topic("widened").add_partitions(2)
        with tokyo.admin() as own:
            own.alter_configs("topic", "retyped", COMPACTED)
            own.delete_records({("trimmed", 0): 1})
        lost = link.resume(truncate=True, discard=True)
        anew = ["orders", "retyped", "trimmed", "widened"]
        assert lost.notes == tuple(f"topic {name} is copied anew" for name in anew)
        assert link.verify().differences == ()
        assert table(tokyo) == {b"tea": "kept"}


def test_a_refused_undoing_leaves_the_topics_writable(seoul, tokyo, link):
    seoul.create_topic("payments")
    send(seoul, "tea")
    link.wait_until_in_sync()
    link.promote("payments")
    link.fail_over("orders")
    with pytest.raises(LinkError, match="topic payments has moved here, and is sealed"):
        link.resume(truncate=True)
    with tokyo.consumer("orders", group_id="billing", auto_offset_reset="earliest") as consumer:
        assert consumer.poll(30)
        with pytest.raises(LinkError, match="while these groups read them: billing"):
            link.resume("orders", truncate=True)
    send(seoul, *"abc")
    with seoul.admin() as admin:
        admin.delete_records({("orders", 0): 3})
    with pytest.raises(LinkError, match="the source has deleted all before 3"):
        link.resume("orders", truncate=True)
    send(tokyo, "still writable")

    assert len(link.resume("orders", truncate=True, skip=True, discard=True)) == 1
    link.wait_until_in_sync()
    assert values(tokyo) == ["c"]
    send(tokyo, "yen", topic="payments")
    assert len(link.resume(truncate=True)) == 0
    assert values(tokyo, "payments") == ["yen"]
