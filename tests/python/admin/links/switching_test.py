"""Fail-over, promotion and the way back."""

import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest

from pabal.admin._links import LinkError
from pabal.errors import KafkaError, PolicyViolationError
from pabal.registry_client import RegistryClient
from pabal.serializers import RegistryUnavailableError
from python.admin.links.clusters import small_cluster
from python.admin.links.inspection import (
    COMPACTED,
    QUICK_CLEANER,
    commit,
    committed,
    delete_for_good,
    records,
    saved,
    send,
    stored,
    values,
)


def test_a_data_centre_is_lost_and_comes_back(pabal_linked_clusters, tmp_path):
    seoul, tokyo, link = pabal_linked_clusters
    seoul.create_topic("orders")
    send(seoul, "a", "b")
    link.wait_until_in_sync()
    link.cut()
    send(seoul, "lost", "später")
    commit(seoul, "billing", 4)
    seoul.broker(0).kill()

    report = link.fail_over()
    assert (report.topics, report.missing.is_exact) == (("orders",), False)
    send(tokyo, "c")
    assert link.status(patience=0).state == "failed-over"
    link.heal()
    seoul.start()
    assert [record.value.decode() for record in link.lost_records()] == ["lost", "später"]
    with pytest.raises(LinkError, match="records that this cluster lacks: 2 in orders-0"):
        link.reverse()
    assert seoul.links() == {}
    send(seoul, "still writable")

    back = link.reverse(save_to=tmp_path / "lost")
    assert saved(back.lost) == ["lost", "später", "still writable"]
    assert committed(seoul, "billing") == 2
    back.promote()
    send(seoul, "d")
    assert values(seoul) == ["a", "b", "c", "d"]
    with pytest.raises(PolicyViolationError, match="is sealed"):
        send(tokyo, "late")
    back.reverse().wait_until_in_sync()
    assert stored(tokyo.broker(0)) == stored(seoul.broker(0))


def test_a_dry_run_changes_nothing(seoul, tokyo, link):
    link.pause()
    send(seoul, "a", "b")
    assert link.fail_over(dry_run=True).missing.records == 2
    assert link.promote(dry_run=True).is_dry_run
    send(seoul, "c")
    with pytest.raises(PolicyViolationError):
        send(tokyo, "tea")


@pytest.mark.parametrize("ending", ["none", "kill", "stop"])
def test_no_write_is_taken_for_a_repetition(seoul, tokyo, link, ending):
    send(seoul, "first of producer 0 in seoul")
    link.wait_until_in_sync()
    link.fail_over()
    if ending != "none":
        getattr(tokyo.broker(0), ending)()
        tokyo.start()
    assert send(tokyo, "first of producer 0 in tokyo") == [2]
    assert len(values(tokyo)) == 2


def test_kafka_finds_no_reason_to_replay_a_log_with_a_fail_over(seoul, tokyo, link):
    send(seoul, "tea")
    link.promote()
    tokyo.broker(0).stop()
    (segment,) = (tokyo.broker(0).directory / "orders-0").glob("*.log")
    assert segment.with_suffix(".index").exists()


def test_a_follower_that_takes_over_has_forgotten_the_producers_too():
    with small_cluster(brokers=3) as seoul, small_cluster(brokers=3) as tokyo:
        seoul.create_topic("orders")
        for _ in range(6):  # Each broker hands out ids of its own block.
            send(seoul, "seoul")
        link = tokyo.link(seoul)
        link.wait_until_in_sync()
        link.fail_over()
        tokyo.topic("orders").leader(0).kill()
        for _ in range(6):
            send(tokyo, "tokyo")
        assert values(tokyo) == ["seoul"] * 6 + ["tokyo"] * 6


def test_a_transaction_that_the_fail_over_aborts_counts_as_lost(seoul, tokyo, link, tmp_path):
    with seoul.producer(transactional_id="t") as producer, producer.transaction():
        producer.send("orders", b"begun", partition=0).result()
        send(seoul, "plain")
        link.wait_until_in_sync()
        link.cut()
        producer.send("orders", b"ended", partition=0)
    (aborted,) = link.fail_over().aborted
    assert (aborted.topic, aborted.partition, aborted.first_offset) == ("orders", 0, 0)
    with tokyo.producer(transactional_id="t") as producer, producer.transaction():
        producer.send("orders", b"new", partition=0)
    assert values(tokyo) == ["plain", "new"]
    link.heal()
    back = link.reverse(save_to=tmp_path)
    assert saved(back.lost) == ["begun", "ended"]
    back.wait_until_in_sync()
    assert values(seoul) == ["plain", "new"]


def test_the_way_back_aborts_what_is_open_at_the_old_source(seoul, tokyo, link, tmp_path):
    link.fail_over()
    with seoul.producer(transactional_id="t") as producer:
        producer.begin_transaction()
        producer.send("orders", b"open", partition=0).result()
        send(seoul, "behind it")
        with pytest.raises(LinkError, match="still has open transactions in orders-0"):
            link.lost_records()
        assert saved(link.reverse(save_to=tmp_path).lost) == ["behind it"]
        with pytest.raises(KafkaError):
            producer.commit_transaction()
    assert values(seoul) == values(tokyo) == []


def test_a_promotion_waits_for_transactions_and_undoes_its_seal(seoul, tokyo, link):
    with seoul.producer(transactional_id="t") as producer, producer.transaction():
        producer.send("orders", b"a", partition=0).result()
        with pytest.raises(TimeoutError, match="transactions at the source did not end"):
            link.promote(timeout=1)
        producer.send("orders", b"b", partition=0)
    assert link.promote().aborted == ()
    assert values(tokyo) == ["a", "b"]


def test_a_source_that_is_not_sealed_must_stand_still(seoul, link):
    is_over = threading.Event()

    def write():
        with seoul.producer() as producer:
            while not is_over.wait(0.01):
                producer.send("orders", b"tea").result()

    writer = threading.Thread(target=write)
    writer.start()
    try:
        with pytest.raises(LinkError, match=r"have not stopped: orders-. is still growing"):
            link.promote(writers_stopped=True)
    finally:
        is_over.set()
        writer.join()
    assert link.status().state == "copying"


def test_single_topics_move_while_others_are_copied(seoul, tokyo, link):
    seoul.create_topic("payments")
    link.wait_until_in_sync()
    assert link.promote("payments").topics == ("payments",)
    send(tokyo, "yen", topic="payments")
    send(seoul, "tea")
    link.wait_until_in_sync()
    assert values(tokyo) == ["tea"]
    tokyo.topic("payments").add_partitions(2)
    assert send(tokyo, "won", topic="payments", partition=1) == [0]
    link.reverse("payments").wait_until_in_sync()
    assert values(seoul, "payments", 1) == ["won"]


def test_the_way_back_waits_for_groups_that_read_lost_records(seoul, link):
    link.fail_over()
    send(seoul, "lost")
    with seoul.consumer("orders", group_id="billing", auto_offset_reset="earliest") as consumer:
        assert consumer.poll(30)
        with pytest.raises(LinkError, match="while these groups read them: billing"):
            link.reverse(discard=True)
    assert len(link.reverse(discard=True).lost) == 1


def test_a_folder_that_cannot_be_written_loses_nothing(seoul, link, tmp_path):
    link.fail_over()
    send(seoul, "lost")
    (tmp_path / "file").touch()
    with pytest.raises(OSError, match="file"):
        link.reverse(save_to=tmp_path / "file")
    send(seoul, "still writable")
    assert (values(seoul), seoul.links()) == (["lost", "still writable"], {})


def test_a_fail_over_that_retention_has_deleted_is_called_uncertain(seoul, tokyo, link, tmp_path):
    send(seoul, "a")
    link.wait_until_in_sync()
    link.fail_over()
    send(seoul, "lost")
    send(tokyo, *"bcd")
    with tokyo.admin() as admin:
        admin.delete_records({("orders", 0): 4})
    back = link.reverse(save_to=tmp_path)
    assert saved(back.lost) == ["a", "lost"]
    assert back.lost.notes == ("orders-0 has deleted its fail-over, so all old records count",)
    back.wait_until_in_sync()
    assert values(seoul) == ["d"]


def test_a_promotion_needs_no_record_of_its_place(seoul, tokyo, link):
    send(seoul, "a")
    link.promote()
    send(tokyo, *"bcd")
    with tokyo.admin() as admin:
        admin.delete_records({("orders", 0): 4})
    link.reverse().wait_until_in_sync()
    assert values(seoul) == ["d"]


def test_an_old_log_that_is_empty_by_now_is_copied_from_the_start(seoul, tokyo, link):
    link.fail_over()
    send(seoul, *"xyz")
    with seoul.admin() as admin:
        admin.delete_records({("orders", 0): 3})
    send(tokyo, *"abcde")
    back = link.reverse()
    assert "already deleted the lost offsets 0 to 2 of orders-0" in back.lost.notes[0]
    back.promote()
    assert values(seoul) == list("abcde")


def test_the_way_back_brings_no_deleted_key_back(seoul, tmp_path):
    with small_cluster(config=QUICK_CLEANER) as tokyo:
        seoul.create_topic("prices", config={**COMPACTED, "delete.retention.ms": 1})
        send(seoul, "3", topic="prices", key=b"tea")
        link = tokyo.link(seoul)
        link.promote()
        delete_for_good(tokyo, "prices", b"tea")
        link.reverse(save_to=tmp_path).promote()
        assert {record.key for record in records(seoul, "prices")} == {b"rice"}


def test_a_topic_that_was_never_copied_counts_as_lost(seoul, link, tmp_path):
    link.pause()
    seoul.create_topic("payments")
    send(seoul, "yen", topic="payments")
    assert not link.fail_over(dry_run=True).missing.is_exact
    link.fail_over()
    with pytest.warns(RuntimeWarning, match="topic payments was never copied"):
        assert [record.value for record in link.lost_records()] == [b"yen"]
    assert saved(link.reverse(save_to=tmp_path).lost) == values(seoul, "payments") == ["yen"]


def test_the_way_back_widens_a_link_that_exists(seoul, tokyo, link):
    seoul.link(tokyo, topics="orders-eu", groups="eu.*")
    link.promote()
    send(tokyo, "a")
    commit(tokyo, "billing", 1)
    back = link.reverse()
    back.wait_until_in_sync()
    assert (back.name, committed(seoul, "billing")) == ("source", 1)


def test_the_way_back_takes_over_from_a_run_that_was_killed(seoul, tokyo, link):
    link.fail_over()
    with seoul.admin() as admin:
        admin.alter_configs("broker", "", {"pabal.link.source-back.topics": "orders"})
        admin.alter_configs("topic", "orders", {"pabal.link.state": "sealed"})
    send(tokyo, "tea")
    link.reverse().wait_until_in_sync()
    assert values(seoul) == ["tea"]


def test_a_promotion_takes_along_a_topic_that_is_created_meanwhile(seoul, tokyo, link):
    with ThreadPoolExecutor() as pool, seoul.producer(transactional_id="t") as producer:
        with producer.transaction():
            producer.send("orders", b"a").result()
            promotion = pool.submit(link.promote)
            with seoul.admin() as admin:
                seoul.wait_until(
                    lambda: "pabal.link.state" in admin.describe_configs("topic", "orders")
                )
            seoul.create_topic("payments")
            send(seoul, "yen", topic="payments")
        assert promotion.result().topics == ("orders", "payments")
    assert values(tokyo, "payments") == ["yen"]


def test_only_one_of_two_copies_can_be_promoted(seoul, link):
    with small_cluster() as osaka:
        other = osaka.link(seoul)
        link.promote()
        with pytest.raises(LinkError, match="orders is already promoted to cluster"):
            other.promote()


def test_a_third_site_reports_its_sealed_source_until_that_copies_again(seoul, tokyo, link):
    with small_cluster() as osaka:
        other = osaka.link(seoul)
        other.wait_until_in_sync()
        link.promote()
        send(tokyo, "tea")
        assert other.status().state == "stopped"
        with pytest.raises(LinkError, match=f"source is sealed.*{tokyo.cluster_id}"):
            other.wait_until_in_sync()
        link.reverse().wait_until_in_sync()
        other.wait_until_in_sync()
        assert values(osaka) == ["tea"]


def test_one_topic_of_a_paused_link_moves_with_its_groups(seoul, tokyo, link):
    link.pause()
    link.resume("orders")
    send(seoul, *"abc")
    commit(seoul, "billing", 3)
    link.wait_until_in_sync("orders")
    commit(seoul, "billing", 0)
    (problem,) = link.promote("orders").problems
    assert problem.startswith("group billing: it is ahead here")
    assert committed(tokyo, "billing") == 3


def test_a_link_can_be_deleted_after_its_fail_over(tokyo, link):
    link.fail_over()
    link.delete()
    assert tokyo.links() == {}
    send(tokyo, "tea")


def test_a_registry_on_the_copy_reads_and_later_writes(seoul, tokyo, link):
    with seoul.registry() as registry:
        first = RegistryClient(registry.url).register("orders-value", '"string"')
    link.wait_until_in_sync()
    with tokyo.registry() as registry:
        client = RegistryClient(registry.url)
        assert client.schema(first.id).text == '"string"'
        with pytest.raises(RegistryUnavailableError, match="a copy"):
            client.register("payments-value", '"long"')
        link.fail_over()
        assert client.register("payments-value", '"long"').id > first.id + 100_000


def test_the_report_names_stream_programs(seoul, link):
    seoul.create_topic("shop-totals-changelog")
    commit(seoul, "shop", 0)
    link.wait_until_in_sync()
    assert link.fail_over(dry_run=True).programs == ("shop",)
    assert link.promote().programs == ()


class Writer(threading.Thread):
    """Sends unique values until it is refused or stopped, and keeps the acknowledged ones."""

    def __init__(self, cluster, name):
        super().__init__(name=name)
        self.cluster, self.acknowledged, self.is_over = cluster, [], threading.Event()
        self.start()

    def run(self):
        with suppress(KafkaError), self.cluster.producer() as producer:
            while not self.is_over.is_set():
                value = f"{self.name}-{len(self.acknowledged)}"
                producer.send("orders", value.encode(), key=value.encode()).result(30)
                self.acknowledged.append(value)

    def write_some(self):
        wanted = len(self.acknowledged) + 50
        self.cluster.wait_until(lambda: len(self.acknowledged) >= wanted)

    def stop(self):
        self.is_over.set()
        self.join()
        return self.acknowledged


def everything(cluster):
    return sorted(value for index in range(3) for value in values(cluster, partition=index))


def test_histories_survive_fail_overs_and_kills_and_a_group_moves_along(tmp_path):
    options = {"brokers": 3, "isolation": "process"}
    with small_cluster(**options) as seoul, small_cluster(**options) as tokyo:
        source, copy = seoul, tokyo
        source.create_topic("orders", partitions=3)
        link = copy.link(source, groups=".*")
        acknowledged, lost, consumed = [], [], []

        def consume(cluster, count):
            settings = {"group_id": "billing", "auto_offset_reset": "earliest"}
            with cluster.consumer("orders", **settings) as consumer:
                while len(consumed) < count:
                    consumed.extend(one.value.decode() for one in consumer.poll(30, max_records=7))

        for turn, is_planned in enumerate([True, False, False, True]):
            writer = Writer(source, f"turn{turn}")
            writer.write_some()
            for cluster in (source, copy):
                cluster.broker(turn % 3).kill()
                writer.write_some()
            for cluster in (source, copy):
                cluster.start()
                cluster.wait_until_in_sync()
            consume(source, len(consumed) + 40)
            if is_planned:
                link.promote()
                acknowledged += writer.stop()
            else:
                link.wait_until_in_sync()
                link.cut()
                writer.write_some()
                acknowledged += writer.stop()
                for broker in source.brokers:
                    broker.kill()
                link.fail_over()
                source.start()
                link.heal()
            link = link.reverse(save_to=tmp_path)
            assert bool(link.lost) != is_planned
            lost += saved(link.lost)
            source, copy = copy, source

        link.wait_until_in_sync()
        assert sorted(everything(source) + lost) == sorted(acknowledged)
        consume(source, len(everything(source)))
        assert sorted(consumed) == everything(source)
        for cluster in (source, copy):
            cluster.wait_until_in_sync()
        for index in range(3):
            logs = {stored(one, f"orders-{index}") for one in (*source.brokers, *copy.brokers)}
            assert len(logs) == 1
