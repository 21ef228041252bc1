"""A test fails if it would pass only on an earlier test's records, or without its fault.

Each inner test is named after the outcome that it should have.
"""

import re

import pytest

pytest_plugins = ["pytester"]

RECORDS = """
import pytest

@pytest.fixture(scope="class")
def menu(pabal_cluster):
    topic = pabal_cluster.create_topic("bills", exist_ok=True)
    topic.write([{"total": 0}])
    return topic

@pytest.fixture
def bills(pabal_cluster):
    return pabal_cluster.create_topic("bills", exist_ok=True)

def test_passes_first(bills):
    bills.write([{"total": 3}])
    bills.assert_count(1)

def test_fails_to_count(bills):
    bills.assert_count(1)

def test_fails_to_wait(bills):
    bills.wait_for(timeout=0)

def test_fails_with_another_record(bills):
    bills.write([{"total": 6}])
    bills.wait_for(where="total == 3", timeout=0)

def test_passes_on_request(bills):
    bills.assert_count(2, since="earliest")
    bills.wait_for(since=1)

def test_passes_with_one_more(bills):
    before = len(bills)
    bills.write([{"total": 9}])
    assert len(bills.wait_for(before + 1)) == 3

def test_passes_without_a_match(bills):
    bills.assert_count(0, where="total == 1")

class TestFixture:
    def test_passes_on_the_fixtures_record(self, menu):
        menu.wait_for(timeout=0)

    def test_passes_on_it_again(self, menu):
        menu.assert_count(1, where="total == 0")

    def test_fails_beyond_it(self, menu):
        menu.wait_for(2, timeout=0)

def test_fails_after_the_fixture(bills):
    bills.wait_for(where="total == 0", timeout=0)
"""
RESTORED = """
import pytest

@pytest.fixture(scope="module")
def menu(pabal_cluster):
    topic = pabal_cluster.create_topic("menu")
    topic.write(["tea"])
    return topic.name

@pytest.mark.pabal_cluster(fresh=True)
@pytest.mark.parametrize("run", range(3))
def test_passes(pabal_cluster, menu, run):
    pabal_cluster.topic(menu).assert_count(1)
    pabal_cluster.topic(menu).write(["coffee"])
"""
FAULTS = """
import pytest

def send(cluster):
    with cluster.producer() as producer:
        producer.send("orders", "tea")

def fail(cluster, **options):
    return cluster.fail("Produce", error="NotEnoughReplicas", **options)

@pytest.fixture
def failing(pabal_cluster):
    fail(pabal_cluster, times=1)

def test_fails_without_a_block(pabal_cluster):
    fail(pabal_cluster, times=1)

def test_fails_with_a_fixture(failing):
    pass

def test_fails_after_healing(pabal_cluster_factory):
    fail(cluster := pabal_cluster_factory(), times=1)
    cluster.heal()

def test_fails_without_a_lost_response(pabal_cluster):
    pabal_cluster.lose_response("Produce")

def test_fails_without_an_action(pabal_cluster):
    pabal_cluster.before("Produce", do=print)

def test_passes_with_one_hit(pabal_cluster):
    fail(pabal_cluster, times=2)
    send(pabal_cluster)

def test_passes_without_times(pabal_cluster):
    fail(pabal_cluster)

def test_passes_if_it_expects_no_hit(pabal_cluster):
    assert fail(pabal_cluster, times=1).fired == 0

def test_passes_with_a_hit_after_a_subtest(pabal_cluster, failing, subtests):
    with subtests.test():
        pass
    send(pabal_cluster)
"""
SKIPS = """
def serve(cluster, group, *, waits=False):
    orders = cluster.topic("orders")
    settings = {"group": group, "auto_offset_reset": "latest", "fetch_max_wait_ms": 20}
    with cluster.consumer(orders, client_id=group, **settings) as consumer:
        cluster.wait_until(lambda: consumer.poll(0.01) or cluster.requests("Fetch"))
        if waits:
            cluster.group(group).wait_until_listening()
        orders.write(["mate"])
        assert consumer.poll(30)
    cluster.group(group).wait_until_committed()

def test_fails_for_its_own_record(pabal_cluster):
    pabal_cluster.create_topic("orders").write(["tea"])
    serve(pabal_cluster, "a")

def test_passes_for_earlier_records(pabal_cluster):
    serve(pabal_cluster, "b")

def test_passes_after_waiting(pabal_cluster):
    pabal_cluster.topic("orders").write(["tea"])
    serve(pabal_cluster, "c", waits=True)
"""
DELAY = """
import pytest

@pytest.mark.pabal_cluster(config={"group.initial.rebalance.delay.ms": 3_600_000})
def test_fails(pabal_cluster, pabal_topic):
    with pabal_cluster.consumer(pabal_topic, group="billing", group_protocol="classic") as consumer:
        pabal_cluster.wait_until(lambda: consumer.poll(0.01) or pabal_cluster.requests("JoinGroup"))
        assert consumer.poll(0)
"""
FORK_SERVER = """
import multiprocessing, time, pabal, pytest
processes = multiprocessing.get_context("forkserver")

@pytest.fixture(scope="module")
def orders(pabal_cluster):
    (first := processes.Process(target=print)).start()
    first.join()
    return pabal_cluster.create_topic("orders")

def hang(servers, sent):
    producer = pabal.Producer(servers, transactional_id="till")
    with producer.transaction():
        producer.send("orders", "tea").result()
        sent.set()
        time.sleep(600)

def test_passes_and_leaves_a_transaction(pabal_cluster, orders):
    servers, sent = pabal_cluster.bootstrap_servers, processes.Event()
    processes.Process(target=hang, args=(servers, sent), daemon=True).start()
    assert sent.wait(100)

def test_passes_behind_it(orders):
    orders.write(["coffee"])
    orders.assert_count(1)
"""


@pytest.mark.parametrize(
    ("tests", "reason"),
    [
        pytest.param(RECORDS, 'An earlier test has written .* since="earliest"', id="records"),
        pytest.param(RESTORED, "", id="restored"),
        pytest.param(FAULTS, "NeverFiredError", id="faults"),
        pytest.param(SKIPS, "has skipped input", id="skips"),
        pytest.param(DELAY, "waits 3600 s .* group.initial.rebalance.delay.ms=0", id="delay"),
    ],
)
def test_each_test_has_its_outcome_and_a_failure_says_why(pytester, tests, reason):
    pytester.makepyfile(tests)
    reports = pytester.inline_run("-p", "no:asyncio").getreports("pytest_runtest_logreport")
    calls = [report for report in reports if report.when == "call"]
    assert len(calls) >= tests.count("def test_")
    for report in calls:
        assert report.failed == ("test_fails" in report.nodeid), report.longreprtext
        said = report.longreprtext + "".join(text for _, text in report.sections)
        assert report.passed or re.search(reason, said), said


@pytest.mark.slow
def test_the_fork_server_of_a_fixture_hides_no_process_of_a_test(pytester):
    pytester.makepyfile(FORK_SERVER)
    pytester.runpytest_subprocess().assert_outcomes(passed=2)
