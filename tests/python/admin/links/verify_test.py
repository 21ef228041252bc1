"""``verify`` finds each difference, and none where the clusters only clean at different times."""

import json
import random
import shutil
from collections import Counter

import pytest

from pabal._client.requests import sending
from pabal.admin._links import log_comparison
from python.admin.links.inspection import COMPACTED, clean, commit, delete_for_good, send, values


@pytest.mark.parametrize("seed", range(2))
def test_compaction_transactions_and_trimming_are_no_differences(seoul, link, seed, monkeypatch):
    monkeypatch.setattr(log_comparison, "_MOST_KEYS", [3, 1000][seed])
    choose = random.Random(seed).choice
    seoul.create_topic("events")
    with seoul.admin() as admin, seoul.producer(transactional_id="t") as producer:
        admin.alter_configs("topic", "orders", COMPACTED)
        for turn in range(1, 4):
            for _ in range(4):
                producer.begin_transaction()
                for topic in ("orders", "events") * 3:
                    key = b"%d" % choose(range(8))
                    producer.send(topic, choose([None, *"abc"]), key=key, partition=0).result()
                choose([producer.commit_transaction] * 2 + [producer.abort_transaction])()
            link.wait_until_in_sync()
            clean(seoul)  # The copy's cleaner is slow.
            admin.delete_records({("events", 0): 5 * turn})
            commit(seoul, "billing", turn)
            producer.begin_transaction()
            producer.send("events", b"open").result()
            report = link.verify()
            producer.abort_transaction()
            assert (report.differences, report.groups) == ((), ("billing",))
            assert report.records > 5


def test_the_requests_for_settings_and_offsets_do_not_grow_with_the_topics(
    seoul, link, monkeypatch
):
    asked, exchange = Counter(), sending._exchange_checked

    def counting(client, api, *arguments):
        asked[api.name] += 1
        return exchange(client, api, *arguments)

    for number in range(30):
        seoul.create_topic(f"t{number}").write(["tea"])
        seoul.group(f"g{number}").reset(f"t{number}", to="latest")
    link.wait_until_in_sync()
    monkeypatch.setattr(sending, "_exchange_checked", counting)
    report = link.verify()
    assert (report.differences, report.records, len(report.groups)) == ((), 30, 30)
    assert all(0 < asked[name] < 30 for name in ("DescribeConfigs", "OffsetFetch", "ListOffsets"))


def test_a_paused_link_differs_in_everything(run, seoul, tokyo, link):
    send(seoul, "tea")
    commit(seoul, "billing", 0)
    said = run(tokyo, "verify source")
    assert said == "link source: no differences in 1 topic, 1 record and 1 group\n"
    link.pause()
    send(seoul, "coffee")
    commit(seoul, "billing", 1)
    seoul.create_topic("payments")
    tokyo.wait_until(lambda: link.status(patience=30).left_behind)
    assert json.loads(run(tokyo, "verify source --json", 1))["differences"] == [
        "group billing has offset 0 in orders-0 here and 1 at the source",
        "no copy was made of topic payments; resume the link",
        "orders-0: the copy ends at offset 1, the source at 2",
    ]
    link.cut()
    with seoul.admin() as admin:
        admin.alter_configs("topic", "orders", {"retention.ms": 5000})
    seoul.topic("orders").add_partitions(3)
    found = link.verify("orders", timeout=5).differences
    assert "topic orders: retention.ms is -1 here, 5000 at the source" in found
    assert "orders-2: this cluster lacks it" in found


def test_a_source_that_was_restored_and_has_grown_unseen(seoul, link, tmp_path):
    send(seoul, "a")
    broker = seoul.broker(0)
    broker.stop()
    shutil.copytree(broker.directory, tmp_path / "backup")
    seoul.start()
    send(seoul, "b", "c")
    link.wait_until_in_sync()
    link.pause()
    broker.stop()
    shutil.rmtree(broker.directory)
    shutil.copytree(tmp_path / "backup", broker.directory)
    seoul.start()
    send(seoul, "x", "y")
    assert link.verify().differences == (
        "orders-0: 2 records with other contents here, the first at offset 1",
    )


def test_a_deletion_that_the_copy_has_missed(seoul, link):
    seoul.create_topic("prices", config={**COMPACTED, "delete.retention.ms": 1})
    send(seoul, "3", topic="prices", key=b"tea")
    link.wait_until_in_sync()
    link.pause()
    delete_for_good(seoul, "prices", b"tea")
    link.resume(skip=True)
    report = link.verify()
    assert report.differences == ("prices-0: 1 key only here, the first at offset 0",)
    assert not report


def test_topics_that_have_failed_over_are_compared_up_to_there(seoul, tokyo, link):
    seoul.create_topic("payments")
    send(seoul, "yen", topic="payments")
    with seoul.producer(transactional_id="t") as producer, producer.transaction():
        producer.send("orders", b"aborted here", partition=0).result()
        link.wait_until_in_sync()
        link.promote("payments")
        link.fail_over("orders")
    send(tokyo, "won", topic="payments")
    report = link.verify("payments")
    assert (report.differences, report.records) == ((), 1)
    seoul.wait_until(lambda: values(seoul))
    assert "orders-0: 1 record missing here, the first at offset 0" in link.verify().differences
