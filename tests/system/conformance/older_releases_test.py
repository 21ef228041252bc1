"""With a release as ``like_kafka``, a cluster answers its clients as that release of Kafka does.

``record_releases.py`` stores the answers of the real releases, and ``make check-releases`` asks
them again.
"""

import os
from itertools import islice
from pathlib import Path

import pytest

import pabal
from pabal import errors
from pabal.config import BROKER
from support.wire import Plain, Wire
from system.conformance.answers import differing, kept
from system.conformance.record_releases import TABLE, ask_kafka
from system.conformance.release_clients import client_answers
from system.conformance.releases import RELEASES, SETTINGS, Session, answers_at, release_answers
from system.conformance.scripts import Script


def port_of(cluster: pabal.Cluster) -> int:
    return int(cluster.brokers[0].address.rpartition(":")[2])


def compare(release: str, script: Script, kafkas: dict[str, Plain]) -> None:
    prefix = f"{release} {script.__name__}"
    expected = {label: answer for label, answer in kafkas.items() if label.startswith(prefix)}
    with pabal.Cluster(like_kafka=release, config=SETTINGS) as cluster:
        found = differing(expected, answers_at(port_of(cluster), release, script))
    assert not found, found


def offered(cluster: pabal.Cluster) -> tuple[dict[str, tuple[int, int]], dict[str, int]]:
    """The versions and the levels of features that a client sees."""
    with Wire(port_of(cluster)) as wire, cluster.admin() as admin:
        return Session(wire).versions, dict(admin.describe_features().finalized)


@pytest.mark.parametrize("release", RELEASES)
def test_requests_features_and_settings_are_the_releases(release: str) -> None:
    compare(release, release_answers, kept(release_answers))


@pytest.mark.slow
@pytest.mark.parametrize(
    "release",
    [
        pytest.param(release, marks=() if release in ("3.3", "4.2") else pytest.mark.exhaustive)
        for release in RELEASES
    ],
)
def test_clients_fare_as_on_the_release(release: str) -> None:
    compare(release, client_answers, kept(release_answers))


@pytest.mark.exhaustive
@pytest.mark.reference
@pytest.mark.skipif("PABAL_RELEASES" not in os.environ, reason="run make check-releases")
@pytest.mark.timeout(3600)
def test_the_table_and_the_stored_answers_are_those_of_the_real_releases() -> None:
    table, answers = ask_kafka()
    assert table == TABLE.read_text()
    assert not (found := differing(answers, kept(release_answers))), found


def test_the_setting_allows_the_releases_of_the_table() -> None:
    lines = TABLE.read_text().splitlines()
    recorded = dict(line.split()[1:] for line in lines if line.startswith("release "))
    assert recorded == RELEASES
    assert BROKER["pabal.like.kafka"].allowed == tuple(recorded)


@pytest.mark.parametrize(
    ("value", "kind", "message"),
    [
        (3.7, TypeError, 'must be a string to name a release: write "3.7"'),
        (4, TypeError, 'got 4; to imitate a release of Kafka, give its number, such as "3.7"'),
        ("latest", TypeError, "give its number"),
        (["3.7"], TypeError, "give its number"),
        ("3.7.1", ValueError, "must be a minor release, got '3.7.1': write \"3.7\""),
        ("v3.9", ValueError, 'write "3.9"'),
        ("3.10", ValueError, "one of the releases 3.3, 3.4, .*, 4.4, got '3.10'"),
        ("2.8", ValueError, "one of the releases 3.3"),
        ("4", ValueError, "one of the releases 3.3"),
    ],
)
def test_a_wrong_release_is_refused(value: Plain, kind: type[Exception], message: str) -> None:
    with pytest.raises(kind, match=message):
        pabal.Cluster(like_kafka=value)


def test_true_imitates_no_release() -> None:
    with pabal.Cluster(like_kafka=True) as cluster, pabal.Cluster() as usual:
        assert offered(cluster) == offered(usual)
        cluster.queue(cluster.create_topic("jobs"), group="workers", retry_delay=1).close()


def test_a_directory_can_be_opened_as_any_release(tmp_path: Path) -> None:
    values: tuple[bool | str, ...] = ("3.7", False, "3.3", "4.2")
    for count, value in enumerate(values):
        with (
            pabal.Cluster(data_dir=tmp_path, like_kafka=value) as cluster,
            pabal.Cluster(like_kafka=value) as new,
        ):
            cluster.brokers[0].restart()
            versions, levels = offered(new)
            levels.pop("eligible.leader.replicas.version", None)  # It stays off, as in Kafka.
            assert offered(cluster) == (versions, levels)
            topic = cluster.topic("orders") if count else cluster.create_topic("orders")
            topic.write(["tea"])
            assert len(topic.read()) == count + 1


def test_a_stored_setting_that_the_release_lacks_can_be_seen_and_removed(tmp_path: Path) -> None:
    level = "compression.zstd.level"
    with pabal.Cluster(data_dir=tmp_path) as cluster:
        cluster.create_topic("orders", config={level: 1})
    with pabal.Cluster(data_dir=tmp_path, like_kafka="3.7") as cluster:
        config = cluster.topic("orders").config
        assert level in config
        with pytest.raises(errors.InvalidConfigError, match=r"Kafka 3\.7, which this cluster imit"):
            config[level] = 2
        del config[level]
        assert level not in config


def test_a_feature_that_the_release_leaves_off_can_be_turned_on() -> None:
    with pabal.Cluster(like_kafka="4.1", config=SETTINGS) as cluster, cluster.admin() as admin:
        with pytest.raises(errors.UnsupportedVersionError, match=r"share\.version=1"):
            cluster.queue("jobs", group="workers")
        admin.update_features({"share.version": 1})
        cluster.wait_until(lambda: "share.version" in admin.describe_features().finalized)
        with Wire(port_of(cluster)) as wire:
            session = Session(wire)
            session.ask("find_coordinator", key_type=0, coordinator_keys=["workers"])
            described = session.ask("share_group_describe", group_ids=["workers"])
        assert described["groups"][0]["error_code"] == "group_id_not_found"
        with pytest.raises(errors.UnsupportedVersionError, match=r"at least Kafka 4\.2"):
            cluster.queue("jobs", group="workers")


def test_the_brokers_and_their_owner_keep_all_requests() -> None:
    config = {"group.initial.rebalance.delay.ms": 0}
    with pabal.Cluster(3, like_kafka="3.3", config=config) as cluster:
        topic = cluster.create_topic("orders", replication_factor=3)
        with cluster.producer(transactional_id="till") as producer, producer.transaction():
            producer.send("orders", b"tea")
        added = cluster.add_controller()
        assert offered(cluster)[0]["fetch"] == (4, 13)
        cluster.remove_controller(added)
        leader = topic.leader(0)
        leader.stop()
        with cluster.consumer(topic, group_id="g", auto_offset_reset="earliest") as consumer:
            assert [record.value for record in islice(consumer, 1)] == [b"tea"]
        leader.start()
        cluster.wait_until_in_sync()
        assert "Fetch" in cluster.requests().names


def test_users_can_log_in_where_clients_cannot_manage_them() -> None:
    security = pabal.Security(tls=False, users=["alice"], acls=False)
    with pabal.Cluster(like_kafka="3.3", security=security) as cluster:
        cluster.add_user("bob")
        with cluster.admin(user="bob") as admin:
            assert admin.list_topics() == []
            with pytest.raises(errors.UnsupportedVersionError, match=r"3\.5 with KRaft"):
                admin.describe_users()


def test_links_and_backups_work_between_releases(tmp_path: Path) -> None:
    with pabal.Cluster(like_kafka="3.3") as source, pabal.Cluster(like_kafka="3.5") as copy:
        source.create_topic("orders").write(["tea"])
        copy.link(source, topics="orders").wait_until_in_sync()
        assert len(copy.topic("orders").read()) == 1
        pabal.backup(source, tmp_path)
    with pabal.Cluster(like_kafka="3.3", restore=tmp_path) as restored:
        assert len(restored.topic("orders").read()) == 1
