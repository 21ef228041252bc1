"""What a search concludes from a round that ends badly. It must not pass in silence."""

import importlib
import textwrap
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import pytest

from pabal._testing import fault_verdict
from pabal._testing.fault_errors import Evidence
from pabal._testing.fault_runs import Run
from pabal._testing.fault_stops import is_impatient
from pabal.cluster._faults import scenarios
from pabal.cluster._faults.scenarios import Mishap

pytest_plugins = ["pytester"]

Search = Callable[[str, str], pytest.RunResult]

PRELUDE = """
import math, queue, threading, pytest, pabal

def send(cluster):
    "Returns what it has written, without a retry."
    try:
        with cluster.producer(enable_idempotence=False, retries=0) as producer:
            return [producer.send("orders", b"tea").result()]
    except Exception:
        return []

def stop(error):
    raise error
"""
ELECTION = "error='NotLeaderOrFollower').end_after"


@pytest.fixture
def search(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch) -> Search:
    """Runs a test with the first mishap that has some words, and repeats its failure only once."""
    testing = ("_testing.baseline", "_testing.applications")
    for name in ("cluster._autopsy", *testing, "_client.producing.producer"):
        importlib.import_module(f"pabal.{name}")  # Pytester forgets what a run imports.
    every = scenarios.mishaps_of
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setattr(fault_verdict, "_SHORTENING_SECONDS", 0)
    monkeypatch.setattr(fault_verdict, "_CONTROLS", 0)

    def run(words: str, source: str) -> pytest.RunResult:
        def chosen(*arguments: Any, **options: Any) -> list[Mishap]:
            return [one for one in every(*arguments, **options) if words in one.steps[0].text("")]

        monkeypatch.setattr(scenarios, "mishaps_of", chosen)
        pytester.makepyfile(PRELUDE + textwrap.dedent(source))
        plugins = ["-p", "pabal.pytest_plugin", "-p", "no:cacheprovider"]
        return pytester.runpytest_inprocess(*plugins, "--assert=plain", "--tb=native")

    return run


@pytest.mark.parametrize(
    ("check", "outcome"),
    [
        ("written[0]", "failed"),
        ("(one,) = written", "failed"),
        ("next(iter(written), None).offset", "failed"),
        ("written or queue.Queue().get_nowait()", "failed"),
        ("pabal_cluster.wait_until(lambda: written, timeout=0)", "failed"),
        ("written or stop(RuntimeError())", "passed"),
        ("written or stop(ValueError())", "passed"),
        ("written or stop(TimeoutError())", "passed"),
    ],
)
def test_a_missing_record_is_no_stop_however_it_is_noticed(
    search: Search, check: str, outcome: str
) -> None:
    source = f"""
        @pytest.mark.pabal_faults(rounds=1)
        def test_it(pabal_cluster):
            written = send(pabal_cluster)
            {check}
        """
    result = search(ELECTION, source)
    result.assert_outcomes(**{outcome: 1})
    result.stdout.fnmatch_lines(["The test fails under*" if outcome == "failed" else "*stops*"])


@pytest.mark.parametrize(("ending", "outcome"), [("pass", "failed"), ("exit(1)", "passed")])
def test_a_child_that_still_runs_has_not_stopped(search: Search, ending: str, outcome: str) -> None:
    source = f"""
        import sys

        BILLING = '''
        import os, signal, pabal
        servers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
        producer = pabal.Producer(servers, transactional_id="bill")
        try:
            with producer.transaction():
                producer.send("bills", b"3.50")
        except pabal.errors.PabalError:
            {ending}
        print("done")
        signal.pause()
        '''

        @pytest.mark.pabal_faults(rounds=1)
        def test_it(pabal_cluster, pabal_topic_factory, pabal_application):
            bills = pabal_topic_factory("bills")
            billing = pabal_application([sys.executable, "-c", BILLING])
            pabal_cluster.wait_until(lambda: "done" in billing.output)
            assert bills.wait_for(1, timeout=0 if pabal_cluster.faults() else 30)
        """
    search("time_out_transaction", source).assert_outcomes(**{outcome: 1})


def test_a_skipped_round_is_named(search: Search) -> None:
    source = """
        @pytest.mark.pabal_faults(rounds=1)
        def test_it(pabal_cluster):
            if not send(pabal_cluster):
                pytest.skip("Kafka is not available")
        """
    result = search(ELECTION, source)
    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["  the test skips itself under *NotLeaderOrFollower*"])


def test_a_leader_that_cannot_crash_is_named(search: Search) -> None:
    source = """
        @pytest.mark.pabal_cluster(brokers=3)
        @pytest.mark.pabal_faults(rounds=1)
        def test_it(pabal_cluster, pabal_topic_factory):
            pabal_topic_factory("orders", replication_factor=1)
            assert send(pabal_cluster)
        """
    result = search("crash_leader", source)
    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["  no leader was crashed: no broker could take over orders-0*"])


def test_a_hanging_round_is_interrupted_until_it_ends(
    search: Search, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("pabal._testing.interruption._AGAIN_SECONDS", 0.5)
    source = """
        @pytest.mark.pabal_faults(rounds=1)
        def test_it(pabal_cluster, monkeypatch):
            if not send(pabal_cluster):
                try:
                    monkeypatch.setattr("pabal._testing.fault_runs.monotonic", lambda: math.inf)
                    threading.Event().wait()
                finally:
                    threading.Event().wait()  # As close() of a client that hangs.
        """
    result = search(ELECTION, source)
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*the test still runs after*"])


def test_a_share_group_is_named_as_only_delayed(search: Search) -> None:
    source = """
        @pytest.mark.pabal_faults(rounds=1)
        def test_it(pabal_cluster, pabal_topic):
            pabal_cluster.group("cooks").reset(pabal_topic.name, to="earliest", share=True)
            pabal_topic.write(["tea"])
            with pabal_cluster.queue(pabal_topic.name, group="cooks") as jobs:
                jobs.run(lambda job: None, until_empty=True)
        """
    result = search(".delay_response", source)
    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["  not disturbed: the group cooks (a share group*"])


def test_an_application_from_getfixturevalue_is_crashed(search: Search) -> None:
    source = """
        import sys

        ORDERING = '''
        import os, pabal
        with pabal.Producer(os.environ["KAFKA_BOOTSTRAP_SERVERS"]) as producer:
            producer.send("orders", b"tea")
        '''

        @pytest.mark.pabal_faults(rounds=1)
        def test_it(request):
            start = request.getfixturevalue("pabal_application")
            ordering = start([sys.executable, "-c", ORDERING])
            ordering.wait()
            assert ordering.starts == 1
        """
    search("crash", source).stdout.fnmatch_lines(["The test fails under*", "*application.crash*"])


@pytest.mark.parametrize(
    ("body", "outcome"),
    [
        ("send(pabal_cluster); orders.assert_count(1, timeout=0)", "failed"),
        ("assert send(pabal_cluster); orders.assert_count(1)", "passed"),  # It has told its caller.
        ("copy(commits_anyway=True); assert orders.count() == 1", "failed"),
        ("copy(True, dead); assert orders.count() == 1", "passed"),
        ("copy(True, dead); assert orders.count() + 2 * dead.count() == 1", "failed"),
        ("copy(commits_anyway=False); assert orders.count() == 1", "passed"),
    ],
)
def test_a_write_that_fails_for_good_may_stop_a_program_but_not_get_lost(
    search: Search, body: str, outcome: str
) -> None:
    source = f"""
        @pytest.mark.pabal_faults(rounds=1)
        def test_it(pabal_cluster, pabal_topic, pabal_topic_factory):
            def copy(commits_anyway, outlet=None):
                pabal_topic.write(["tea"])
                with pabal_cluster.consumer(pabal_topic, group="g", enable_auto_commit=False) as me:
                    is_sent = list(me.read()) and send(pabal_cluster)
                    if outlet is not None and not is_sent:
                        with pabal_cluster.producer() as producer:
                            producer.send(outlet.name, b"tea")
                    if is_sent or commits_anyway:
                        me.commit()

            orders, dead = pabal_topic_factory("orders"), pabal_topic_factory("dead")
            {body}
        """
    result = search("UnknownServer", source)
    result.assert_outcomes(**{outcome: 1})
    if outcome == "failed":
        result.stdout.fnmatch_lines(["*_ test_it _*", "What happened:"], consecutive=True)
        story = "* s  a write of 1 record to orders was answered with UnknownServer"
        result.stdout.fnmatch_lines(
            [story, "*the test failed*", "    pabal_cluster.fail(*", "*- pabal -*"]
        )
        assert "Clients do not retry this error" in result.stdout.str()
        is_blamed = "at offset 1, although its last write had failed" in result.stdout.str()
        assert is_blamed == ("commits_anyway=True" in body)


def test_a_member_that_a_fixture_has_started_is_expelled_and_its_death_is_named(
    search: Search,
) -> None:
    source = """
        import sys

        BOOKS = '''
        import os, confluent_kafka
        settings = {"group.id": "books", "auto.offset.reset": "earliest", "enable.auto.commit": 0}
        settings |= {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
        consumer = confluent_kafka.Consumer({**settings, "fetch.wait.max.ms": 20})
        consumer.subscribe(["orders"])
        while True:
            consumer.commit(consumer.poll(), asynchronous=False)
        '''

        @pytest.fixture
        def orders(pabal_cluster, pabal_topic_factory, pabal_application):
            orders = pabal_topic_factory("orders")
            pabal_application([sys.executable, "-c", BOOKS], restarts=1)
            pabal_cluster.group("books").wait_until_listening()
            return orders

        @pytest.mark.pabal_faults(rounds=1)
        def test_it(pabal_cluster, orders):
            orders.write(["tea"])
            pabal_cluster.group("books").wait_until_committed()
        """
    result = search("group='books', do=lambda: .expel", source)
    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["*KafkaException*UNKNOWN_MEMBER*", "*in 1 round, first*expel*"])


def test_a_wider_fixture_whose_application_has_stopped_is_set_up_again(search: Search) -> None:
    source = """
        @pytest.fixture(scope="module")
        def failures(pabal_cluster):
            return []

        @pytest.mark.pabal_faults(rounds=1)
        def test_it(pabal_cluster, failures):
            if failures or not send(pabal_cluster):
                failures.append(1)
                raise RuntimeError
        """
    search("UnknownServer", source).assert_outcomes(passed=1)


def test_a_death_in_the_last_shutdown_is_named(search: Search) -> None:
    source = """
        def test_it(pabal_cluster, pabal_application):
            script = "trap 'echo DiskError; exit 3' TERM; echo; while :; do sleep 0.01; done"
            service = pabal_application(["sh", "-c", script])
            pabal_cluster.wait_until(lambda: service.output)
        """
    search("", source).stdout.fnmatch_lines(["*applications that died*", "  DiskError"])


# After a restart it stores a single order twice, and leaves the rest of its input.
STORING = """
        import sys

        STORING = '''
        import os, signal, sys, pabal
        def store(order):
            with open(sys.argv[1], "a") as file:
                print(order.value.decode(), file=file)

        signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
        is_successor = os.path.exists(sys.argv[1])
        servers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
        with pabal.Consumer(servers, "orders", group="g", enable_auto_commit=False) as orders:
            for order in orders.read():
                store(order)
                orders.commit()
                if is_successor:
                    store(order)
                    print("done")
                    {then}
        print("done")
        '''

        @pytest.mark.pabal_faults(rounds=1)
        def test_it(pabal_cluster, pabal_topic_factory, pabal_application, tmp_path):
            pabal_topic_factory("orders").write(["coffee", "tea", "mate"])
            job = pabal_application([sys.executable, "-c", STORING, tmp_path / "stored"])
            {wait}
            stored = (tmp_path / "stored").read_text().split()
            assert {check}
        """
DISTINCT = "len(stored) == len(set(stored))"
KILLING = "pabal_cluster.wait_until(lambda: 'done' in job.output); job.kill()"


@pytest.mark.parametrize(
    ("then", "wait", "check", "outcome"),
    [
        ("break", "job.wait()", "len(set(stored)) == 3", "passed"),
        pytest.param("break", "job.wait()", DISTINCT, "failed", marks=pytest.mark.exhaustive),
        ("signal.pause()", KILLING, DISTINCT, "failed"),
    ],
)
def test_input_that_is_left_after_a_deployment_excuses_no_duplicate(
    search: Search, monkeypatch: pytest.MonkeyPatch, then: str, wait: str, check: str, outcome: str
) -> None:
    monkeypatch.setattr(scenarios, "_SLOW_LINE_SECONDS", 60)  # The commit is held until its end.
    result = search("restart(wait=", STORING.format(then=then, wait=wait, check=check))
    result.assert_outcomes(**{outcome: 1})
    result.stdout.no_fnmatch_line("*not judged*")
    result.stdout.fnmatch_lines(["The test fails under*" if outcome == "failed" else "*stop*"])


@pytest.mark.parametrize(("written", "is_excused"), [(2, True), (3, False)])
def test_a_check_that_fails_with_all_the_output_is_not_impatient(
    written: int, is_excused: bool
) -> None:
    write = SimpleNamespace(
        name="Produce", topics=["bills"], records=1, error=None, fault=None, process=0
    )
    run = Run(requests=[write] * written, evidence=Evidence.CHECK, is_cut_short=True)
    assert is_impatient(run, Run(requests=[write] * 3)) == is_excused


FAILS, STOPS = "The test fails under*", "  the application stops under*"
IS_OPEN = "*pabal_faults: The test passed 0 rounds. 1 of 1 was not judged."


@pytest.mark.parametrize(
    ("marker", "ending", "lines"),
    [
        ("", "raise OwnError from AssertionError()", [FAILS]),
        ("", "raise OwnError from IndexError()", [FAILS]),
        ("may_raise=OwnError", "raise OwnError from AssertionError()", [FAILS]),
        ("fatal=True", "raise OwnError", [FAILS]),
        ("", "raise OwnError from pabal.errors.UnknownServerError('')", [STOPS]),
        ("may_raise=[OwnError]", "raise OwnError", [STOPS]),
        ("may_raise=[KeyError]", "raise KeyError", [STOPS]),
        ("", "raise OwnError", [IS_OPEN, "*may_raise=?OwnError?*fatal=True"]),
        ("", "raise ValueError('not enough values to unpack')", [IS_OPEN]),
    ],
)
def test_a_round_fails_or_stops_or_is_not_judged(
    search: Search, marker: str, ending: str, lines: list[str]
) -> None:
    source = f"""
        class OwnError(Exception):
            pass

        @pytest.mark.filterwarnings("error")
        @pytest.mark.pabal_faults(rounds=1, {marker})
        def test_it(pabal_cluster):
            send(pabal_cluster)
            if not pabal_cluster.topic("orders").count():
                {ending}
        """
    result = search("UnknownServer", source)
    result.assert_outcomes(**{"failed" if FAILS in lines else "passed": 1})
    result.stdout.fnmatch_lines(lines)
    assert ("not judged" in result.stdout.str()) == (IS_OPEN in lines)


def test_a_caught_error_does_not_excuse_the_check_that_follows(search: Search) -> None:
    source = """
        @pytest.mark.pabal_faults(rounds=1)
        def test_it(pabal_cluster, pabal_topic):
            try:
                with pabal_cluster.producer() as producer:
                    producer.send(pabal_topic, b"tea").result()
            except pabal.errors.KafkaError:
                assert pabal_topic.count()
        """
    search("UnknownServer", source).stdout.fnmatch_lines([FAILS])


@pytest.mark.parametrize(("ending", "line"), [("break", IS_OPEN), ("pass", FAILS)])
def test_a_thread_may_end_in_silence_but_not_carry_on(
    search: Search, ending: str, line: str
) -> None:
    source = f"""
        def publish(cluster):
            for _ in range(2):
                if not send(cluster):
                    {ending}

        @pytest.mark.pabal_faults(rounds=1)
        def test_it(pabal_cluster, pabal_topic_factory):
            assert (orders := pabal_topic_factory("orders")).count() == 0
            (thread := threading.Thread(target=publish, args=[pabal_cluster])).start()
            thread.join()
            assert orders.count() == 2
        """
    search("UnknownServer", source).stdout.fnmatch_lines([line])


@pytest.mark.parametrize(
    "check", ["assert answer", "answer or stop(EOFError())", "answer or stop(ConnectionError())"]
)
def test_a_service_that_is_killed_under_a_request_is_no_finding(search: Search, check: str) -> None:
    source = f"""
        import socket, sys

        SERVICE = '''
        import os, signal, socket, sys, pabal
        caller = socket.create_connection(("127.0.0.1", sys.argv[1]))
        pabal.Producer(os.environ["KAFKA_BOOTSTRAP_SERVERS"]).send("orders", b"tea").result()
        caller.send(b"201")
        signal.pause()
        '''

        @pytest.fixture
        def server():
            with socket.create_server(("127.0.0.1", 0)) as server:
                yield server

        @pytest.mark.pabal_faults(rounds=1)
        def test_it(server, pabal_topic_factory, pabal_application):
            orders = pabal_topic_factory("orders")
            pabal_application([sys.executable, "-c", SERVICE, server.getsockname()[1]])
            with server.accept()[0] as service:
                answer = service.recv(3)
            {check}
            orders.assert_count(1)
        """
    result = search("crash", source)
    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines([IS_OPEN, "*crashes=False*"])


def test_an_error_of_the_search_fails_only_its_test(
    search: Search, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(fault_verdict, "roles_of", None)
    source = """
        @pytest.mark.pabal_faults
        def test_it(pabal_cluster): pass
        def test_next(): pass
        """
    result = search("", source)
    result.assert_outcomes(failed=1, passed=1)
    result.stdout.fnmatch_lines(["The search has ended with an error:"])


def test_guesses_are_answered_with_the_right_spelling(search: Search) -> None:
    source = """
        def test_fixture(pabal_service): pass
        def test_typo(pabal_clustre): pass
        @pytest.mark.pabal_faults(deployments=True)
        def test_marker(): pass
        def test_start(pabal_application): pabal_application.start("true")
        def test_keyword(pabal_application): pabal_application("true", crash=False)
        def test_deploy(pabal_application): pabal_application("true").deploy()
        """
    search("", source).stdout.fnmatch_lines(
        [
            "*'pabal_service' not found; write pabal_application(*",
            "*did you mean pabal_cluster?",
            "*not deployments; write pabal_application(*deploys=True)*",
            "*'start'; write pabal_application(*",
            "*did you mean crashes?",
            "*'deploy'; write pabal_application.restart()",
        ]
    )
