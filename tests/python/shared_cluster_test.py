"""What one test does to ``pabal_cluster`` does not reach the next one."""

from __future__ import annotations

import pytest

pytest_plugins = ["pytester"]

CONFTEST = """
    import pytest

    @pytest.fixture(scope="session")
    def admin(pabal_cluster):
        with pabal_cluster.admin() as admin:
            yield admin

    @pytest.fixture(scope="session")
    def producer(pabal_cluster):
        with pabal_cluster.producer() as producer:
            yield producer

    @pytest.fixture(scope="session")
    def menu(pabal_cluster, producer):
        topic = pabal_cluster.create_topic("menu", config={"max.message.bytes": 9000})
        with pabal_cluster.producer(transactional_id="cook") as cook:
            for dish in (b"tea", b"cake"):
                with cook.transaction():
                    cook.send("menu", dish, key=b"k", headers={"by": "cook"})
        pabal_cluster.wait_until(lambda: topic.offsets() == ((0, 4),))
        pabal_cluster.group("guests").reset("menu", to=2)
        return topic

    @pytest.fixture
    def read(pabal_cluster):
        def read(topic, count, **settings):
            settings.update(auto_offset_reset="earliest", isolation_level="read_committed")
            with pabal_cluster.consumer(topic, **settings) as consumer:
                found = []
                def is_complete():
                    found.extend(consumer.poll(0.05))
                    return len(found) >= count
                pabal_cluster.wait_until(is_complete)
            return [record.value for record in found]
        return read
"""


def run(pytester: pytest.Pytester, tests: str, *arguments: str) -> pytest.RunResult:
    pytester.makeconftest(CONFTEST)
    pytester.makepyfile(tests)
    return pytester.runpytest_inprocess("-p", "no:asyncio", *arguments)


def test_share_groups_are_restored_and_removed(pytester: pytest.Pytester) -> None:
    tests = """
    import pytest
    from conformance.share_workers import worker
    @pytest.fixture(scope="module")
    def waiters(pabal_cluster, menu):
        pabal_cluster.group("waiters").reset("menu", to=2, share=True)
    @pytest.mark.parametrize("number", [1, 2])
    def test_takes(pabal_cluster, waiters, number):
        assert sorted(pabal_cluster.groups()) == ["guests", "waiters"]
        with pabal_cluster.queue("menu", group="waiters") as queue:
            (job,) = queue.poll(30)
            job.accept()
        with worker(pabal_cluster.bootstrap_servers, "others", "never-leaves", "menu"):
            assert pabal_cluster.group("others").members
    """
    run(pytester, tests, "--pabal-fresh").assert_outcomes(passed=2)


@pytest.mark.parametrize("brokers", [1, 3])
def test_a_moved_clock_is_set_back(pytester: pytest.Pytester, brokers: int) -> None:
    tests = """
    import time
    from confluent_kafka import Producer
    def test_moves(pabal_cluster, menu, producer, pabal_topic):
        pabal_cluster.clock.advance(hours=2)
        pabal_cluster.wait_until(lambda: menu.offsets() == ((4, 4),))
        producer.send(pabal_topic.name, b"tea").result(30)
        pabal_cluster.create_topic("late")
    def test_next(pabal_cluster, menu, producer, pabal_topic, read):
        assert abs(pabal_cluster.clock.timestamp() / 1000 - time.time()) < 600
        assert read("menu", 2) == [b"tea", b"cake"]
        assert read("menu", 1, group="guests") == [b"cake"]
        with pabal_cluster.timeline() as timeline:
            assert producer.send(pabal_topic.name).result(30).timestamp / 1000 < time.time() + 600
        assert {one.seconds for one in timeline.events if "late" in one} == {0}
        other = Producer(pabal_cluster.client_settings(library="librdkafka"))
        other.produce("late", b"tea")
        assert other.flush(30) == 0
        pabal_cluster.clock.advance(minutes=10)
        assert pabal_cluster.topic("late").offsets() == ((0, 1),)
    """
    options = ("-o", f"pabal_brokers={brokers}", "-o", "pabal_config=log.retention.hours=1")
    run(pytester, tests, *options).assert_outcomes(passed=2)


@pytest.mark.parametrize("option", ["pabal_isolation=process", "pabal_brokers=2"])
def test_changed_settings_are_set_back(pytester: pytest.Pytester, option: str) -> None:
    tests = """
    import pytest
    def settings(admin):
        resources = [("broker", 0), ("broker", ""), ("topic", "menu"), ("group", "guests")]
        configs = [admin.describe_configs(*one) for one in resources]
        features = admin.describe_features().finalized
        return configs, admin.describe_quotas(), admin.describe_users(), features
    @pytest.fixture(scope="session")
    def before(pabal_cluster, admin, menu):
        admin.alter_configs("broker", "", {"log.retention.ms": 123456789})
        pabal_cluster.set_quota(client_id="till", producer_byte_rate=1e9)
        return settings(admin)
    def test_changes(pabal_cluster, admin, before):
        admin.alter_configs("broker", 0, {"message.max.bytes": 500})
        admin.alter_configs("broker", "", {"log.retention.ms": None, "min.insync.replicas": 2})
        admin.alter_configs("topic", "menu", {"max.message.bytes": None, "retention.ms": 10**9})
        admin.alter_configs("group", "guests", {"consumer.session.timeout.ms": 50000})
        admin.set_user("alice", "secret")
        admin.update_features({"streams.version": 0}, downgrade="unsafe")
        pabal_cluster.set_quota(client_id="till", producer_byte_rate=None)
        pabal_cluster.set_quota(client_id="*", consumer_byte_rate=1)
    def test_next(admin, before):
        assert settings(admin) == before
    """
    run(pytester, tests, "-o", option).assert_outcomes(passed=2)


def test_changes_last_as_long_as_their_fixture(pytester: pytest.Pytester) -> None:
    tests = """
    import time, pytest
    def state(cluster, admin):
        hours = round((cluster.clock.timestamp() / 1000 - time.time()) / 3600)
        return hours, admin.describe_configs("broker", 0)["message.max.bytes"].source
    class TestLater:
        @pytest.fixture(scope="class", autouse=True)
        @staticmethod
        def later(pabal_cluster, admin):
            admin.alter_configs("broker", 0, {"message.max.bytes": 500})
            pabal_cluster.clock.advance(hours=2)
        @pytest.mark.parametrize("number", range(2))
        def test_within(self, pabal_cluster, admin, number):
            assert state(pabal_cluster, admin) == (2, "broker")
            pabal_cluster.clock.advance(hours=1)
    def test_after(pabal_cluster, admin):
        assert state(pabal_cluster, admin) == (0, "default")
    """
    run(pytester, tests).assert_outcomes(passed=3)


def test_acls_are_removed_even_if_they_shut_everybody_out(pytester: pytest.Pytester) -> None:
    tests = """
    import pytest, pabal
    from pabal.acls import rules
    pytestmark = pytest.mark.pabal(config={
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow.everyone.if.no.acl.found": True,
    })
    @pytest.mark.parametrize("resource", [{"topic": "menu"}, {"cluster": True}, {"topic": "menu"}])
    def test_forbids(admin, menu, resource):
        assert admin.describe_acls() == []
        admin.create_acls(rules("allow", "User:alice", ["all"], **resource))
    """
    run(pytester, tests).assert_outcomes(passed=3)


def test_a_cluster_that_cannot_be_restored_is_replaced(pytester: pytest.Pytester) -> None:
    tests = """
    import pytest
    @pytest.fixture(scope="session", autouse=True)
    def alice(admin, menu):
        admin.set_user("alice", "secret")
    def test_deletes(admin):
        admin.delete_user("alice")
    def test_next(admin, read):
        assert list(admin.describe_users()) == ["alice"]
        assert read("menu", 2) == [b"tea", b"cake"]
    """
    result = run(pytester, tests)
    result.assert_outcomes(passed=2)
    result.stdout.fnmatch_lines(["*pabal_cluster was replaced*user alice*"])


def test_added_brokers_and_voters_are_removed(pytester: pytest.Pytester) -> None:
    tests = """
    import pytest
    @pytest.mark.parametrize("number", range(2))
    def test_grows(pabal_cluster, admin, producer, number):
        assert [one.id for one in admin.describe_cluster(fenced=True).brokers] == [0]
        assert pabal_cluster.controllers() == pabal_cluster.brokers == (pabal_cluster.broker(0),)
        if number == 0:
            pabal_cluster.add_broker()
            pabal_cluster.add_controller()
            admin.create_topic("far", replicas=[[1, 2]])
            producer.send("far", b"tea").result(30)
    def test_next(pabal_cluster, read):
        assert read("far", 1) == [b"tea"]
        assert pabal_cluster.add_broker().id == 1
    """
    run(pytester, tests).assert_outcomes(passed=3)


def test_an_open_transaction_is_aborted(pytester: pytest.Pytester) -> None:
    tests = """
    from confluent_kafka import Producer
    def test_leaves(pabal_cluster, menu):
        settings = pabal_cluster.client_settings(library="librdkafka")
        producer = Producer({**settings, "transactional.id": "left"})
        producer.init_transactions(30)
        producer.begin_transaction()
        producer.produce("menu", b"soup")
        assert producer.flush(30) == 0
    def test_next(menu, producer, read):
        producer.send("menu", b"pie").result(30)
        assert read("menu", 3) == [b"tea", b"cake", b"pie"]
    """
    run(pytester, tests).assert_outcomes(passed=2)


LEAVES = """
    import pytest
    from confluent_kafka import Consumer
    unclosed = []
    @pytest.fixture(scope="session")
    def drafts(pabal_cluster):
        return pabal_cluster.create_topic("drafts", 2)
    @pytest.mark.parametrize("protocol", ["classic", "consumer", "classic"])
    def test_leaves(pabal_cluster, menu, drafts, producer, read, protocol):
        assert list(pabal_cluster.topics()) == ["drafts", "menu"]
        assert list(pabal_cluster.groups()) == ["guests"]
        assert drafts.offsets() == ((0, 0), (0, 0))
        assert producer.send("invoices", b"tea").result(30).offset == 0
        producer.send("menu", b"soup").result(30)
        assert read("menu", 2, group="guests") == [b"cake", b"soup"]
        drafts.delete()
        settings = pabal_cluster.client_settings(library="librdkafka")
        unclosed.append(Consumer({**settings, "group.id": "tills", "group.protocol": protocol}))
        unclosed[-1].subscribe(["menu"])
        pabal_cluster.wait_until(lambda: unclosed[-1].poll(0.01) or unclosed[-1].assignment())
    def test_end():
        for consumer in unclosed:
            consumer.close()
"""


@pytest.mark.parametrize("option", ["--pabal-fresh", "-o pabal_fresh=true -o pabal_brokers=3"])
def test_fresh_removes_topics_records_and_groups(pytester: pytest.Pytester, option: str) -> None:
    run(pytester, LEAVES, *option.split()).assert_outcomes(passed=4)


def test_topics_stay_until_a_test_is_marked_fresh(pytester: pytest.Pytester) -> None:
    tests = """
    import pytest
    def test_leaves(pabal_cluster, menu):
        pabal_cluster.create_topic("invoices")
        menu.delete()
    def test_finds(pabal_cluster):
        assert list(pabal_cluster.topics()) == ["invoices"]
    @pytest.mark.pabal(fresh=True)
    def test_fresh(pabal_cluster, admin, read):
        assert list(pabal_cluster.topics()) == ["menu"]
        assert admin.describe_configs("topic", "menu")["max.message.bytes"].value == "9000"
        assert read("menu", 2) == [b"tea", b"cake"]
    """
    run(pytester, tests).assert_outcomes(passed=3)


def test_fresh_closes_the_services_of_tests_but_not_of_fixtures(pytester: pytest.Pytester) -> None:
    tests = """
    import json, urllib.request, pytest
    started = []
    @pytest.fixture(scope="session")
    def registry(pabal_cluster):
        return pabal_cluster.registry()
    @pytest.mark.parametrize("number", [1, 2])
    def test_registers(pabal_cluster, registry, number):
        schema = {"type": "fixed", "name": "hash", "size": number}
        body = json.dumps({"schema": json.dumps(schema)}).encode()
        url = f"{registry.url}/subjects/hash-{number}/versions"
        request = urllib.request.Request(url, body, {"Content-Type": "application/json"})
        with urllib.request.urlopen(request, timeout=30) as response:
            assert json.load(response)["id"] == number
        for earlier in started:
            with pytest.raises(OSError):
                urllib.request.urlopen(earlier.url, timeout=30)
        started.append(pabal_cluster.registry(topic="others"))
    """
    run(pytester, tests, "--pabal-fresh").assert_outcomes(passed=2)


def test_a_fixture_may_get_the_cluster_from_an_earlier_one(pytester: pytest.Pytester) -> None:
    tests = """
    import pabal, pytest
    @pytest.fixture(scope="session")
    def servers(request):
        return request.getfixturevalue("pabal_cluster").bootstrap_servers
    @pytest.fixture(scope="module")
    def shop(servers):
        with pabal.Admin(servers) as admin:
            admin.create_topic("orders")
            yield admin
    def test_first(servers):
        pass
    @pytest.mark.parametrize("number", [1, 2])
    def test_later(shop, number):
        assert list(shop.list_topics()) == ["orders"]
    def test_fails(shop):
        assert False
    """
    result = run(pytester, tests, "--pabal-fresh")
    result.assert_outcomes(passed=3, failed=1)
    result.stdout.fnmatch_lines(["*- pabal -*", "broker 0 *: running"])


def test_a_test_without_a_cluster_ends_no_fixture(pytester: pytest.Pytester) -> None:
    tests = """
    import pytest
    marked, shops = pytest.mark.pabal(config={"num.partitions": 3}), []
    @pytest.fixture(scope="module")
    def shop(pabal_cluster):
        shops.append(pabal_cluster)
    @marked
    def test_before(shop):
        pass
    def test_between(tmp_path, caplog):
        pass
    @marked
    def test_after(shop):
        assert len(shops) == 1
    """
    run(pytester, tests).assert_outcomes(passed=3)


def test_the_producer_of_a_fixture_is_not_fenced(pytester: pytest.Pytester) -> None:
    tests = """
    import pytest
    from confluent_kafka import Producer
    @pytest.fixture(scope="session")
    def cook(pabal_cluster):
        pabal_cluster.create_topic("orders")
        servers = pabal_cluster.bootstrap_servers
        cook = Producer({"bootstrap.servers": servers, "transactional.id": "cook"})
        cook.init_transactions(30)
        return cook
    def test_begins(cook):
        cook.begin_transaction()
        cook.produce("orders", b"tea")
        assert cook.flush(30) == 0
    def test_commits(cook, read):
        cook.commit_transaction(30)
        assert read("orders", 1) == [b"tea"]
    """
    run(pytester, tests).assert_outcomes(passed=2)
