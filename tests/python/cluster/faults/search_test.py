"""``@pytest.mark.pabal_faults``, in projects of their own."""

import importlib
import os
import re
import shutil
from itertools import islice
from pathlib import Path

import pytest

from pabal._testing import fault_leftovers, fault_verdict
from pabal.cluster._faults import scenarios
from pabal.cluster._faults.scenarios import Mishap
from pabal.cluster._faults.search import default_rounds, plans, search
from pabal.cluster._faults.steps import step

pytest_plugins = ["pytester"]

EXAMPLES = Path(__file__).parents[4] / "docs" / "examples" / "bugs"
PRELUDE = """
import uuid, pytest, pabal

def publish(cluster, topic, idempotent=False):
    settings = {"client_id": "shop", "enable_idempotence": idempotent, "retry_backoff_ms": 1}
    with cluster.producer(**settings) as producer:
        for _ in range(3):
            producer.send(topic, b"tea").result()
    assert cluster.topic(topic).offsets() == ((0, 3),)
"""


@pytest.fixture(scope="module", autouse=True)
def imported():
    """Pytester forgets the modules that a run imports, so each run would import these again."""
    own = ["cluster._autopsy", "_testing.baseline", "admin._admin", "_client.producing.producer"]
    for name in ("aiokafka", "confluent_kafka", *(f"pabal.{one}" for one in own)):
        importlib.import_module(name)


@pytest.fixture
def run(pytester, monkeypatch):
    """Runs tests with the mishaps that ``only`` accepts; by default without the slow ones."""
    every = scenarios.mishaps_of
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setattr(fault_verdict, "_SHORTENING_SECONDS", 1e6)
    monkeypatch.setattr(fault_verdict, "_CONTROLS", 1)

    def running(source, *arguments, only=lambda mishap: mishap.rank != "slow"):
        monkeypatch.setattr(
            scenarios, "mishaps_of", lambda *a, **b: [*filter(only, every(*a, **b))]
        )
        pytester.makepyfile(PRELUDE + re.sub(r"(?m)^ {8}", "", source))
        plugins = ["-p", "pabal.pytest_plugin", "-p", "no:cacheprovider"]
        return pytester.runpytest_inprocess(*plugins, "--assert=plain", "--tb=native", *arguments)

    return running


def having(*words):
    return lambda mishap: all(word in mishap.steps[0].text("cluster") for word in words)


def pasted(result):
    return list(
        dict.fromkeys(
            re.findall(r"(?m)^    (\w*cluster\.(?:before|fail|lose).*)", str(result.stdout))
        )
    )


@pytest.mark.parametrize(
    ("name", "words"), [("order", ["carried_out"]), ("sale", ["before('OffsetCommit'", "expel"])]
)
def test_the_faults_that_the_manual_names_reveal_its_bugs(run, pytester, name, words):
    shutil.copytree(EXAMPLES, pytester.path, dirs_exist_ok=True)
    options = ["-p", "pytest_asyncio.plugin", "-k", name, "--pabal-rounds=1"]
    result = run("", *options, only=having(*words))
    result.assert_outcomes(passed=1, failed=1)
    result.stdout.fnmatch_lines(["The test fails under * fault*", "FAILED *[[]wrong[]]*"])


@pytest.mark.parametrize("topic", ["pabal_topic.name", "f'orders-{uuid.uuid4()}'", "'orders'"])
def test_the_printed_lines_fail_the_test_without_the_marker(run, topic):
    test = """
        def test_it(pabal_cluster, pabal_topic):
            {}
            publish(pabal_cluster, {})
        """
    result = run("\n        @pytest.mark.pabal_faults" + test.format("", topic))
    result.assert_outcomes(failed=1)
    (line,) = pasted(result)
    assert "skip" not in line
    result.stdout.fnmatch_lines(["faults:", "* fired 1 time", "*OUTCOME", "*shop*Produce*"])
    run(test.format("", topic)).assert_outcomes(passed=1)
    run(test.format(line, topic)).assert_outcomes(failed=1)


@pytest.mark.parametrize(
    "start", ["pabal_cluster_factory(isolation='process')", "pabal.Cluster(brokers=3)"]
)
def test_clusters_that_the_test_starts_get_the_faults(run, start):
    result = run(f"""
        @pytest.mark.pabal_faults
        def test_it(pabal_cluster_factory):
            with {start} as cluster:
                publish(cluster, "orders")
        """)
    result.assert_outcomes(failed=1)
    assert pasted(result)[0].startswith("cluster.")


def test_each_round_has_its_own_fixtures_and_a_fresh_cluster(run):
    run("""
        calls = []

        @pytest.fixture(scope="module")
        def menu(pabal_cluster):
            calls.append("module")
            pabal_cluster.create_topic("menu")
            with pabal_cluster.producer() as producer:
                producer.send("menu", b"tea")
            yield
            calls.append("end")

        @pytest.fixture
        def own(pabal_cluster):
            calls.append("function")
            yield
            assert pabal_cluster.faults() == []

        @pytest.mark.pabal_faults(rounds=2)
        def test_it(pabal_cluster, menu, own):
            assert list(pabal_cluster.topics()) == ["menu"]
            assert pabal_cluster.topic("menu").offsets() == ((0, 1),)
            publish(pabal_cluster, "orders", idempotent=True)

        def test_after():
            assert calls == ["module"] + ["function"] * (2 + 2 + 1)
        """).assert_outcomes(passed=2)


def test_a_seed_repeats_its_rounds_and_the_command_line_wins(run):
    source = """
        @pytest.mark.pabal_faults(rounds=2)
        def test_it(pabal_cluster):
            with open("rounds", "a") as file:
                print(pabal_cluster.faults(), file=file)
            publish(pabal_cluster, "orders", idempotent=True)
        """

    def rounds(*arguments):
        run(source, *arguments).assert_outcomes(passed=1)
        lines = Path("rounds").read_text().splitlines()
        os.remove("rounds")
        return lines

    assert (first := rounds()) == rounds()
    assert any(rounds(f"--pabal-seed={seed}") != first for seed in range(2, 9))
    assert rounds("--pabal-rounds=0") == ["[]"]


def test_the_input_that_a_test_writes_carelessly_is_spared(run):
    run("""
        @pytest.mark.pabal_faults(rounds=4)
        def test_it(pabal_cluster):
            publish(pabal_cluster, "orders")
            settings = {"auto_offset_reset": "earliest", "enable_auto_commit": False}
            with pabal_cluster.consumer("orders", group="cooks", **settings) as consumer:
                for record in consumer:
                    try:
                        consumer.commit({("orders", 0): record.offset + 1})
                    except pabal.errors.PabalError:
                        pass
                    if record.offset == 2:
                        break

        @pytest.mark.pabal_faults(rounds=3, spare=["menu"])
        def test_by_name(pabal_cluster):
            publish(pabal_cluster, "menu")
            publish(pabal_cluster, "orders", idempotent=True)
        """).assert_outcomes(passed=2)


@pytest.mark.parametrize(("fatal", "outcome"), [(False, "passed"), (True, "failed")])
def test_an_application_may_stop_at_a_fatal_error_unless_it_promises_more(run, fatal, outcome):
    run(f"""
        @pytest.mark.pabal_faults(rounds=5, fatal={fatal})
        def test_it(pabal_cluster):
            with pabal_cluster.producer(transactional_id="bill", retry_backoff_ms=1) as producer:
                with producer.transaction():
                    producer.send("bills", b"3.50")
        """).assert_outcomes(**{outcome: 1})


@pytest.mark.parametrize(
    ("body", "message"),
    [
        ("assert False", "The test fails without faults."),
        ("runs.append(1); assert len(runs) == 1", "The test fails when it runs a second time*"),
        ("pass", "*has nothing to disturb*"),
        (
            "runs.append(1); publish(pabal_cluster, 'a', True); assert len(runs) != 3",
            "It passed when it ran once more*",
        ),
    ],
)
def test_a_search_that_proves_nothing_says_so(run, body, message):
    result = run(f"""
        runs = []

        @pytest.mark.pabal_faults
        def test_it(pabal_cluster):
            {body}
        """)
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines([message])


def test_a_round_that_hangs_fails(run, monkeypatch):
    monkeypatch.setattr(fault_verdict, "_SHORTENING_SECONDS", 0)
    result = run("""
        import math, threading

        @pytest.mark.pabal_faults
        def test_it(pabal_cluster, monkeypatch):
            publish(pabal_cluster, "orders", idempotent=True)
            if pabal_cluster.faults():
                monkeypatch.setattr("pabal._testing.fault_runs.monotonic", lambda: math.inf)
                threading.Event().wait()
        """)
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*the test still runs after*"])


def test_skips_and_wrong_markers_are_reported_as_usual(run):
    result = run("""
        @pytest.mark.pabal_faults
        @pytest.mark.skip
        def test_skipped(pabal_cluster): ...

        @pytest.mark.pabal_faults(round=3)
        def test_misspelled(pabal_cluster): ...

        @pytest.mark.pabal_faults(spare="orders")
        def test_no_list(pabal_cluster): ...

        @pytest.mark.pabal_faults(spare=["ordres"])
        def test_misspelled_topic(pabal_cluster):
            publish(pabal_cluster, "orders")

        @pytest.mark.pabal_faults
        @pytest.mark.xfail(strict=True)
        def test_known_bug(pabal_cluster):
            publish(pabal_cluster, "orders")
        """)
    result.assert_outcomes(skipped=1, errors=2, xfailed=1, failed=1)
    result.stdout.fnmatch_lines(
        ["*takes rounds=, seed=*not round;*", "*spare must be a list*", "spare has 'ordres'*"]
    )


def test_the_summary_says_how_to_settle_an_unclear_role(run):
    run("""
        @pytest.mark.pabal_faults(rounds=1)
        def test_it(pabal_cluster):
            publish(pabal_cluster, "orders", idempotent=True)
            with pabal_cluster.consumer("orders", group="g") as consumer:
                list(consumer.read())
        """).stdout.fnmatch_lines(["*group g (role unclear*disturb=?'g'?)", "*disturb=?'orders'?)"])


@pytest.mark.parametrize(
    ("ending", "outcome"),
    [
        ("except pabal.errors.PabalError: is_lost = True", "failed"),
        ("except KeyError: pass", "passed"),
    ],
)
def test_a_time_out_must_not_be_swallowed(run, ending, outcome):
    run(f"""
        @pytest.mark.pabal_faults(rounds=3)
        def test_it(pabal_cluster):
            is_lost = False
            with pabal_cluster.producer(transactional_id="bill", retry_backoff_ms=1) as producer:
                try:
                    with producer.transaction():
                        producer.send("bills", b"3.50").result()
                        if {outcome == "passed"}:
                            raise KeyError
                {ending}
            assert not is_lost
        """).assert_outcomes(**{outcome: 1})


def test_the_search_goes_with_classes_subtests_and_properties(run, pytester):
    pytester.makeconftest("""
        def pytest_collection_modifyitems(items):
            items[0].user_properties.append(("ticket", 7))
    """)
    result = run(
        """
        import unittest

        class TestShop:
            @pytest.mark.pabal_faults(rounds=1)
            def test_it(self, pabal_cluster):
                assert not hasattr(self, "is_used")
                self.is_used = True
                publish(pabal_cluster, "orders", idempotent=True)

        @pytest.mark.pabal_faults
        class Shop(unittest.TestCase):
            def test_it(self):
                with pabal.Cluster() as cluster, self.subTest("orders"):
                    publish(cluster, "orders")

        @pytest.mark.pabal_faults
        @pytest.mark.xfail(run=False)
        def test_crash():
            open("ran", "w").close()
        """,
        "--junitxml=results.xml",
    )
    result.stdout.fnmatch_lines(["The test fails under 1 fault*"])
    assert (result.parseoutcomes()["passed"], result.parseoutcomes()["xfailed"]) == (1, 1)
    assert 'name="ticket"' in Path("results.xml").read_text()
    assert not Path("ran").exists()


def test_only_the_reported_run_uses_up_a_picture(run, monkeypatch):
    saved = []
    monkeypatch.setattr("pabal.pytest_plugin.save_pictures", lambda *_: saved.append(1) or [])
    run("""
        @pytest.mark.pabal_faults
        def test_it(pabal_cluster):
            assert False
        """).assert_outcomes(failed=1)
    assert saved == [1]


def test_faults_and_requests_end_with_their_test(run):
    run("""
        def test_one(pabal_cluster):
            publish(pabal_cluster, "orders")
            pabal_cluster.cut_clients()
            raise KeyError

        def test_two(pabal_cluster):
            assert (pabal_cluster.faults(), pabal_cluster.requests()) == ([], [])
        """).assert_outcomes(failed=1, passed=1)


def test_the_list_is_shortened_to_what_matters():
    needed, idle = step("fail", "Produce", times=3, skip=2), step("lose_response", "Fetch")

    def fails(steps):
        return any(one.method == "fail" and one.option("skip") for one in steps) or None

    found = search(iter([[idle], [idle, needed]]), 5, fails)
    assert (found.round_number, found.steps) == (2, [step("fail", "Produce", times=1, skip=2)])


def test_the_plans_end_when_none_is_left():
    mishap = Mishap("telling", 2, [step("lose_response", "Produce")])
    assert sorted(map(len, plans([mishap], 0))) == [1, 1, 2, 2]


def test_each_aim_has_a_mishap_before_any_has_a_second():
    aims = ["Produce"] * 4 + ["Fetch", "EndTxn", "EndTxn"]
    mishaps = [
        Mishap("telling", 1, [step("fail", aim, times=at)], aim=aim) for at, aim in enumerate(aims)
    ]
    for seed in range(10):
        assert {steps[0].arguments[0] for steps in islice(plans(mishaps, seed), 3)} == set(aims)


@pytest.mark.parametrize(
    ("before", "after", "outcome", "message"),
    [
        ("len(runs) != 1", "True", "passed", "  unreliable: run 1 failed before any fault*"),
        ("len(runs) != 3", "True", "passed", "  unreliable: run 3 failed before any fault*"),
        ("len(runs) % 2", "True", "failed", "The test is unreliable: it sometimes fails without*"),
        ("True", "len(runs) < 4 or len(runs) % 2", "failed", "The test is unreliable*"),
        ("True", "len(runs) != 4", "passed", "  unreliable: round 2 failed, but passed 3 times*"),
    ],
)
def test_no_fault_is_blamed_for_an_unreliable_test(run, before, after, outcome, message):
    result = run(f"""
        runs = []

        @pytest.mark.pabal_faults(rounds=2)
        def test_it(pabal_cluster):
            runs.append(1)
            assert {before}
            publish(pabal_cluster, "orders", idempotent=True)
            assert {after}
        """)
    result.assert_outcomes(**{outcome: 1})
    result.stdout.fnmatch_lines([message])
    result.stdout.no_fnmatch_line("*To repeat this*")


def test_the_summary_names_what_was_not_disturbed(run):
    result = run("""
        @pytest.mark.pabal_faults(rounds=1, spare=["menu"])
        def test_partly(pabal_cluster):
            publish(pabal_cluster, "menu")
            publish(pabal_cluster, "orders")

        @pytest.mark.pabal_faults(rounds=2)
        def test_wholly(pabal_cluster, pabal_topic):
            pabal_topic.write(["tea"])
            publish(pabal_cluster, "orders", idempotent=True)
            assert len(pabal_cluster.topic("orders").read()) == 3
        """)
    result.assert_outcomes(passed=2)
    result.stdout.fnmatch_lines(
        ["*::test_partly", "*writing menu (spared)", "*writing orders: Produce (not reached*"]
    )
    result.stdout.fnmatch_lines(["*test_wholly", "  not tried: * of * faults*"], consecutive=True)


def test_each_writer_of_a_topic_is_disturbed(run):
    result = run("""
        @pytest.mark.pabal_faults(rounds=3)
        def test_it(pabal_cluster):
            publish(pabal_cluster, "orders", idempotent=True)
            with pabal_cluster.producer(client_id="till", enable_idempotence=False) as producer:
                producer.send("orders", b"mate")
            assert pabal_cluster.topic("orders").count() == 4
        """)
    assert pasted(result) == [
        "pabal_cluster.lose_response('Produce', client_id='till', topic='orders')"
    ]


def test_an_assertion_within_a_client_is_a_stop_and_no_wrong_result(run):
    result = run(
        """
        import asyncio, aiokafka

        async def bill(servers):
            producer = aiokafka.AIOKafkaProducer(bootstrap_servers=servers, transactional_id="bill")
            async with producer:
                await producer.begin_transaction()
                await producer.send("bills", b"3.50")
                try:
                    await producer.commit_transaction()
                except aiokafka.errors.KafkaError:
                    await producer.abort_transaction()

        @pytest.mark.pabal_faults(rounds=1)
        def test_it(pabal_cluster):
            asyncio.run(bill(pabal_cluster.bootstrap_servers))
        """,
        only=having("time_out_transaction"),
    )
    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["  the application stops under *EndTxn*"])


def test_an_abort_without_a_retry_is_found_in_kafka_python(run):
    source = """
        import contextlib, kafka

        @pytest.mark.pabal_faults(rounds=1)
        @pytest.mark.parametrize("attempts", [1, 2])
        def test_it(pabal_cluster, pabal_topic, attempts):
            servers = pabal_cluster.bootstrap_servers
            producer = kafka.KafkaProducer(bootstrap_servers=servers, transactional_id="bill")
            with contextlib.closing(producer):
                producer.init_transactions()
                for _ in range(attempts):
                    producer.begin_transaction()
                    try:
                        producer.send(pabal_topic.name, b"tea").get()
                        producer.commit_transaction()
                        break
                    except kafka.errors.KafkaError:
                        producer.abort_transaction()
                else:
                    pytest.fail("the bill is lost")
            assert pabal_topic.wait_for(1).values == ["tea"]
        """
    result = run(source, only=having("TransactionAbortable"))
    result.assert_outcomes(failed=1, passed=1)
    result.stdout.fnmatch_lines(["The test fails under 1 fault*", "FAILED *test_it[[]1[]]*"])


@pytest.mark.parametrize(("first", "outcome"), [("pass", "failed"), ("bills.count()", "passed")])
def test_a_wait_in_vain_is_a_stop_only_if_it_began_before_the_error(run, first, outcome):
    source = f"""
        import contextlib

        @pytest.mark.pabal_faults(rounds=1)
        def test_it(pabal_cluster):
            bills, timeout = pabal_cluster.create_topic("bills"), 0
            {first}
            with contextlib.suppress(pabal.errors.PabalError):
                with pabal_cluster.producer(transactional_id="bill") as producer:
                    with producer.transaction():
                        producer.send("bills", b"3.50")
                timeout = 30
            bills.wait_for(1, timeout=timeout)
        """
    run(source, only=having("time_out_transaction")).assert_outcomes(**{outcome: 1})


def test_each_request_of_a_sweep_comes_before_rarer_faults_and_pairs():
    swept = Mishap("telling", 25, [step("lose_response", "Produce")], sweeps=True)
    mishaps = [Mishap("other", 9, [step("fail", "Fetch")]), swept]
    first = islice(plans(mishaps, 0), default_rounds(mishaps))
    assert set(map(tuple, first)) == {tuple(swept.at(skip)) for skip in range(25)}


RARE = """
        runs, with_faults = [], []

        @pytest.mark.pabal_faults(rounds=2)
        def test_it(pabal_cluster):
            runs.append(1)
            faults = str(pabal_cluster.faults())
            if is_lost := "lose_response" in faults:
                with_faults.append(1)
            publish(pabal_cluster, "orders", idempotent=True)
            assert not ({})
        """


@pytest.mark.parametrize(
    ("fails", "outcome", "message"),
    [
        (
            "is_lost and len(with_faults) % 4 == 1",
            "failed",
            "*failed 5 of 17 runs*0 of 26 without*",
        ),
        ("len(runs) == 3", "passed", "*failed 1 of 8 runs with the faults, and 0 of 4 without*"),
        # This period lets all failures of the alternating runs meet the fault.
        ("len(runs) % 4 == 3 and len(runs) < 32", "passed", "*faults, and [12] of * without*"),
        ("len(runs) == 3 or 'NotEnoughReplicas' in faults", "failed", "*fails under*(round 2,*"),
    ],
)
def test_a_rare_failure_is_pursued(run, monkeypatch, fails, outcome, message):
    monkeypatch.setattr(fault_verdict, "_PURSUITS", 4)
    monkeypatch.setattr(scenarios, "_SLOW_LINE_SECONDS", 0.01)
    result = run(RARE.format(fails), only=lambda mishap: mishap.rank == "telling")
    result.assert_outcomes(**{outcome: 1})
    result.stdout.fnmatch_lines([message])
    assert pasted(result)


UNCLEAR = """
        import contextlib

        leftovers = []

        @pytest.mark.pabal_faults({marker})
        def test_it(pabal_cluster):
            assert not leftovers
            {first}
            with contextlib.suppress(pabal.errors.PabalError):
                with pabal_cluster.producer(client_id="shop") as producer:
                    producer.send("orders", b"tea")
            with pabal_cluster.consumer("orders", client_id="shop", group={group}) as consumer:
                assert list(consumer.read()) or {otherwise}
                consumer.commit()
        """
RANDOM_GROUP = "f'cooks-{uuid.uuid4()}'"


def unclear(marker="", first="", group=RANDOM_GROUP, otherwise="False"):
    return UNCLEAR.format(marker=marker, first=first, group=group, otherwise=otherwise)


def gentle_and(*words):
    return lambda mishap: mishap.rank == "gentle" or having(*words)(mishap)


@pytest.mark.parametrize(
    "words", [("UnknownServer", "times=1"), ("before('OffsetCommit'", "expel")], ids=str
)
def test_an_unclear_client_gets_harsh_faults_once_the_marker_names_it(run, words):
    only = gentle_and(*words)
    result = run(unclear(), only=only)
    result.assert_outcomes(passed=1, warnings=0)
    subject = "writing orders" if "UnknownServer" in words else "the group cooks"
    argument = re.search(rf"{subject}.*role unclear.*, pass (.*)\)", result.stdout.str())[1]
    run(unclear(argument), only=only).stdout.fnmatch_lines(["The test fails under 1 fault*"])


def test_the_warning_ends_once_the_marker_names_the_application(run):
    only = gentle_and("before('OffsetCommit'", "expel")
    run(unclear("disturb=['orders']"), only=only).assert_outcomes(passed=1, warnings=0)


def test_nothing_runs_after_the_report(run, pytester):
    pytester.makeconftest("""
        def pytest_runtest_logreport(report):
            with open("events", "a") as events:
                print(report.when, file=events)
    """)
    first = "with open('events', 'a') as events: print('body', file=events)"
    run(unclear(first=first), only=gentle_and("UnknownServer")).assert_outcomes(passed=1)
    assert Path("events").read_text().split() == [
        *["body"] * 3,
        "setup",
        "body",
        "call",
        "teardown",
    ]


STOPPING = """
        import gc, threading, warnings
        from concurrent.futures import ThreadPoolExecutor

        stops, closers = [], []

        class Unclosed:
            def __init__(self):
                self.cycle, self.is_closed = self, False
            def __del__(self):
                if not self.is_closed:
                    warnings.warn("unclosed", ResourceWarning)

        def listen(stop):
            stop.wait()
            assert stop not in stops, "the cluster is gone"

        def start():
            stops.append(stop := threading.Event())
            (thread := threading.Thread(target=listen, args=[stop], name="listener")).start()
            return thread

        def end(thread):
            stops.pop().set()
            thread.join()

        @pytest.mark.pabal_faults(rounds=3)
        def test_it(pabal_cluster):
            {before}
            publish(pabal_cluster, "orders", idempotent=True)
            {after}

        def test_next():
            gc.collect()
            left = [thread for thread in threading.enumerate() if thread.name == "listener"]
            for close in closers:
                close()
            for stop in stops:
                stop.set()
            for thread in left:
                thread.join()
            assert all(thread.daemon for thread in left)
        """

CLOSING = "closers.pop()()"


@pytest.fixture
def run_stopping(run):
    """Runs three rounds that end the test with an error, while warnings are errors."""
    importlib.import_module("kafka")  # Its import warns.

    def running(before, after="pass"):
        source = STOPPING.format(before=before, after=after)
        result = run(source, "-Werror", "-rP", only=having("UnknownServer", "times=1"))
        result.assert_outcomes(passed=2)
        assert result.ret == pytest.ExitCode.OK
        return result.stdout

    return running


def test_the_garbage_of_a_round_fails_no_other_test(run_stopping):
    output = run_stopping("client = Unclosed()", "client.is_closed = True")
    output.fnmatch_lines(["*The program stopped in 3.*"])
    output.no_fnmatch_line("*unreliable*")


def test_a_thread_that_a_round_leaves_ends_the_search(run_stopping, monkeypatch):
    monkeypatch.setattr(fault_leftovers, "_GRACE_SECONDS", 0)
    run_stopping("thread = start()", "end(thread)").fnmatch_lines(
        ["*The program stopped in 1.*", "*round 1 left the thread listener running, under *fail(*"]
    )


LISTENING = """
        import threading

        listeners = []

        @pytest.fixture(scope="module", autouse=True)
        def stop_all():
            yield
            for _, consumer, thread in listeners:
                consumer.stop()
                thread.join()
                consumer.close()

        @pytest.mark.pabal_faults(rounds=1, disturb=["orders"], spare=["mailer"])
        def test_it(pabal_cluster, pabal_topic_factory):
            assert all(cluster is not pabal_cluster for cluster, _, _ in listeners)
            pabal_topic_factory("orders")
            consumer, mails = pabal_cluster.consumer("orders", group="mailer", since="earliest"), []
            (thread := threading.Thread(target=consumer.run, args=[mails.append])).start()
            listeners.append((pabal_cluster, consumer, thread))
            publish(pabal_cluster, "orders", idempotent=True)
            pabal_cluster.wait_until(lambda: len(mails) == 3)
            consumer.stop()
            thread.join()
            listeners.pop()[1].close()

        def test_unmarked(pabal_cluster, pabal_topic_factory):
            assert len(listeners) == 1
            test_it(pabal_cluster, pabal_topic_factory)

        @pytest.mark.pabal_faults(rounds=1)
        def test_next_search(pabal_cluster):
            assert not listeners[0][0].faults()
            publish(listeners[0][0], uuid.uuid4().hex, idempotent=True)
            publish(pabal_cluster, "bills", idempotent=True)
        """


def test_a_thread_that_a_round_leaves_takes_no_records_of_later_tests(run, monkeypatch):
    monkeypatch.setattr(fault_leftovers, "_GRACE_SECONDS", 0)
    result = run(LISTENING, only=having("UnknownServer", "times=1"))
    result.assert_outcomes(passed=3)
    result.stdout.fnmatch_lines(["*round 1 left the thread *"])


def test_the_cluster_stays_beside_a_left_thread_if_its_address_is_stored(run_stopping, monkeypatch):
    monkeypatch.setattr(fault_leftovers, "_GRACE_SECONDS", 0)
    stored = "globals().setdefault('servers', pabal_cluster.bootstrap_servers)"
    before = f"assert {stored} == pabal_cluster.bootstrap_servers; thread = start()"
    run_stopping(before, "end(thread)").fnmatch_lines(["*round 1 left the thread listener *"])


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("closers.append((pool := ThreadPoolExecutor()).shutdown); pool.submit(int)", CLOSING),
        ("(timer := threading.Timer(0.2, int)).start()", "timer.cancel(); timer.join()"),
        (
            "import kafka; servers = pabal_cluster.bootstrap_servers; "
            "closers.append(kafka.KafkaProducer(bootstrap_servers=servers).close)",
            CLOSING,
        ),
    ],
    ids=["idle pool", "ends by itself", "kafka-python"],
)
def test_a_harmless_thread_does_not_end_the_search(run_stopping, before, after):
    run_stopping(before, after).fnmatch_lines(["*The program stopped in 3.*"])


def test_a_fixture_may_replace_the_class_of_threads(run):
    source = """
        import threading

        @pytest.fixture
        def recorded(monkeypatch):
            monkeypatch.setattr(threading, "Thread", type("Recorded", (threading.Thread,), {}))

        @pytest.mark.pabal_faults(rounds=1)
        def test_it(pabal_cluster, recorded):
            publish(pabal_cluster, "orders", idempotent=True)
        """
    run(source).assert_outcomes(passed=1)


def test_a_thread_that_each_run_leaves_hides_no_bug(run):
    source = """
        import threading

        @pytest.fixture(scope="module")
        def stop():
            yield (event := threading.Event())
            event.set()

        @pytest.mark.pabal_faults(rounds=2)
        @pytest.mark.parametrize("idempotent", [True, False])
        def test_it(pabal_cluster, stop, idempotent):
            threading.Thread(target=stop.wait, name="metrics", daemon=True).start()
            publish(pabal_cluster, "orders", idempotent)
        """
    result = run(source, only=gentle_and("lose_response"))
    result.assert_outcomes(passed=1, failed=1)
    result.stdout.fnmatch_lines(["  each run leaves the thread metrics running"])


def test_the_program_sees_its_threads_as_it_has_made_them(run):
    source = """
        import threading

        @pytest.mark.pabal_faults(rounds=1)
        def test_it(pabal_cluster, monkeypatch):
            start = threading.Thread.start
            monkeypatch.setattr(threading.Thread, "start", lambda thread: start(thread))
            (thread := threading.Thread()).start()
            assert not thread.daemon
            publish(pabal_cluster, "orders", idempotent=True)

        def test_next():
            (thread := threading.Thread()).start()
            assert not thread.daemon
        """
    run(source, only=gentle_and("lose_response")).assert_outcomes(passed=2)


def test_only_subtests_change_the_specification_of_a_hook(run):
    run("""
        @pytest.mark.pabal_faults(rounds=1)
        def test_it(pabal_cluster, pytestconfig):
            assert not pytestconfig.hook.pytest_runtest_logreport.spec.opts["firstresult"]
            publish(pabal_cluster, "orders", idempotent=True)
        """).assert_outcomes(passed=1)


def test_a_stop_within_a_subtest_does_not_fail_its_test(run):
    source = """
        @pytest.mark.pabal_faults(rounds=1)
        def test_it(pabal_cluster, subtests):
            with subtests.test("orders"):
                publish(pabal_cluster, "orders", idempotent=True)
        """
    result = run(source, only=having("UnknownServer"))
    assert result.ret == pytest.ExitCode.OK
    result.assert_outcomes(passed=1)


@pytest.mark.parametrize(("swallows", "outcome"), [(False, "passed"), (True, "failed")])
def test_a_sweep_that_cannot_be_judged_skips_to_its_last_write(run, swallows, outcome):
    source = f"""
        @pytest.mark.pabal_faults(rounds=4)
        def test_it(pabal_cluster):
            for number in range(8):
                try:
                    with pabal_cluster.producer() as producer:
                        producer.send("orders", b"tea").result()
                    continue
                except pabal.errors.PabalError:
                    pass
                if number < 7 or not {swallows}:
                    raise RuntimeError
            assert pabal_cluster.topic("orders").count() == 8
        """
    result = run(source, only=lambda mishap: mishap.sweeps and having("UnknownServer")(mishap))
    result.assert_outcomes(**{outcome: 1})
    left_out = "  cut short: 5 rounds left out, since two like them could not be judged"
    result.stdout.fnmatch_lines(["*fault (round 3,*" if swallows else left_out])


def test_the_summary_names_the_requests_that_never_failed(run):
    source = """
        @pytest.mark.pabal_faults(rounds=1)
        def test_it(pabal_cluster, pabal_topic):
            with pabal_cluster.consumer(pabal_topic) as consumer:
                list(consumer.read())
            publish(pabal_cluster, "orders", idempotent=True)
        """
    summary = run(source, only=having("lose_response('Produce'")).stdout.str()
    names = re.search(r"never failed: (.*) \(", summary)[1].split(", ")
    assert "ListOffsets" in names
    assert "Produce" not in names


@pytest.mark.parametrize("group", ["'cooks'", RANDOM_GROUP, "str(uuid.uuid4())"])
def test_each_argument_in_the_summary_removes_its_line(run, group):
    def lines(argument):
        result = run(unclear(f"rounds=1, {argument}", group=group))
        result.assert_outcomes(passed=1)
        return dict(re.findall(r"disturbed: (\w+ \w+).*, pass (.*)\)", result.stdout.str()))

    advice = lines("")
    assert advice.keys() == {"reading orders", "writing orders"}
    for activity, argument in advice.items():
        remaining = lines(argument)
        assert activity not in remaining
        if argument.startswith("disturb"):  # The next advice keeps what the marker has.
            for further in remaining.values():
                assert further.startswith((argument[:-1], "spare"))


def test_the_advised_rounds_set_each_fault(run):
    source = """
        @pytest.mark.pabal_faults({})
        def test_it(pabal_cluster):
            publish(pabal_cluster, "orders", idempotent=True)
        """
    only = gentle_and("lose_response")
    summary = run(source.format("rounds=2"), only=only).stdout.str()
    (argument,) = re.findall(r"not tried: 2 of 3 faults; (\S+) sets each", summary)
    result = run(source.format(argument), only=only)
    result.assert_outcomes(passed=1)
    result.stdout.no_fnmatch_line("*not tried*")


def test_a_search_whose_faults_come_too_late_says_so(run):
    source = """
        @pytest.mark.pabal_faults(rounds=3)
        def test_it(pabal_cluster):
            with pabal_cluster.producer(retry_backoff_ms=1) as producer:
                for _ in range(1 if pabal_cluster.faults() else 3):
                    producer.send("orders", b"tea").result()
        """
    result = run(source, only=having("lose_response"))
    result.stdout.fnmatch_lines(["  cut short: in 2 rounds *(lose_response at Produce)"])
    result.stdout.no_fnmatch_line("*sets each*")


def test_a_prefix_lets_the_marker_name_a_random_topic(run):
    def summary(prefix, marker=""):
        source = unclear(f"rounds=1, {marker}", first=f"topic = '{prefix}' + uuid.uuid4().hex")
        result = run(source.replace('"orders"', "topic"))
        result.assert_outcomes(passed=1)
        return result.stdout.str()

    assert re.search("writing .*give its random name a prefix", summary(""))
    argument = re.search(r"writing orders-.*, pass (.*)\)", summary("orders-"))[1]
    assert not re.search("writing .*role unclear", summary("orders-", argument))


def test_different_prefixes_let_faults_tell_random_topics_apart(run):
    source = """
        @pytest.mark.pabal_faults(rounds=1)
        def test_it(pabal_cluster):
            orders, bills = (prefix + uuid.uuid4().hex for prefix in {})
            publish(pabal_cluster, orders)
            with pabal_cluster.consumer(orders, group="billing") as consumer:
                list(consumer.read())
                publish(pabal_cluster, bills)
        """
    only = having("lose_response('Produce'")
    result = run(source.format(["shop-", "shop-"]), only=only)
    result.stdout.fnmatch_lines(["*writing shop-* (give random names different prefixes)"])
    result = run(source.format(["orders-", "bills-"]), only=only)
    assert pasted(result) == ["pabal_cluster.lose_response('Produce', topic='bills-*')"]


def test_the_writes_that_are_left_out_to_save_time_are_counted(run):
    source = """
        @pytest.mark.pabal_faults
        def test_it(pabal_cluster):
            orders = pabal_cluster.create_topic("orders")
            assert orders.count() == 0
            try:
                publish(pabal_cluster, "orders")
            except pabal.errors.PabalError:
                with open("failures", "a") as file:
                    print(pabal_cluster.faults(), file=file)
                assert orders.count() == 3
        """
    result = run(source, only=having("UnknownServer", "times=1"))
    result.stdout.fnmatch_lines(["  cut short: 2 failed writes left out to save time-outs"])
    assert len(Path("failures").read_text().splitlines()) == 1


@pytest.mark.parametrize(("size", "is_named"), [(1, True), (3, False)])
def test_input_that_is_too_slow_for_one_batch_is_named(run, monkeypatch, size, is_named):
    monkeypatch.setattr(scenarios, "_LONGEST_GAP_SECONDS", 0)
    result = run(f"""
        @pytest.mark.pabal_faults(rounds=1)
        def test_it(pabal_cluster, pabal_topic):
            with pabal_cluster.consumer(pabal_topic, group="g", auto_offset_reset="earliest") as me:
                records = iter(me)
                for _ in range({3 // size}):
                    pabal_topic.write(["tea"] * {size})
                    next(records)
        """)
    result.assert_outcomes(passed=1)
    assert ("not tried: all input in one batch" in result.stdout.str()) == is_named


def test_the_last_fetch_of_one_run_does_not_count_for_the_next(run):
    result = run("""
        @pytest.mark.pabal_faults(rounds=1)
        def test_it(pabal_cluster, pabal_topic):
            with pabal_cluster.consumer(pabal_topic, group="g", auto_offset_reset="earliest") as me:
                me.poll(0.6)  # The earlier run's fetch ends meanwhile.
                pabal_topic.write(["tea"])
                next(iter(me))
        """)
    result.assert_outcomes(passed=1)
    assert "it got no record" not in result.stdout.str()


@pytest.mark.parametrize(("rounds", "seconds"), [(1, "1.1"), (None, "2.6")])
def test_a_brief_search_holds_slow_input_back_only_briefly(run, monkeypatch, rounds, seconds):
    monkeypatch.setattr(scenarios, "_trickling_seconds", lambda fetches: 10)
    source = f"""
        @pytest.mark.pabal_faults(rounds={rounds})
        def test_it(pabal_cluster, pabal_topic):
            if faults := pabal_cluster.faults():
                pytest.skip(str(faults))
            pabal_topic.write(["tea"])
            with pabal_cluster.consumer(pabal_topic, group="g") as consumer:
                list(consumer.read())
                consumer.commit()
        """
    result = run(source, only=having("before('OffsetCommit'", "expel"))
    result.stdout.fnmatch_lines([f"*delay_response('Fetch', {seconds},*"])


@pytest.mark.slow
def test_the_advice_for_a_second_instance_that_never_joins_removes_its_line(run, monkeypatch):
    monkeypatch.setattr("pabal.cluster._faults.second_instance._STARTING_SECONDS", 0.1)
    source = """
        import sys

        LOCKING = '''
        import fcntl, os, pabal
        fcntl.flock(lock := open("lock", "w"), fcntl.LOCK_EX)
        servers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
        with pabal.Consumer(servers, "orders", group="g") as orders:
            list(orders.read())
        '''

        @pytest.mark.pabal_faults(rounds=2)
        def test_it(pabal_topic_factory, pabal_application):
            pabal_topic_factory("orders").write(["tea", "mate"])
            pabal_application([sys.executable, "-c", LOCKING], {}).wait()
        """

    def only(mishap):
        return mishap.rank == "gentle" or mishap.steps[-1].action == "add_instance"

    summary = run(source.format(""), only=only).stdout.str()
    argument = re.search(r"a second instance idled: .*; pass (\S+)", summary)[1]
    result = run(source.format(argument), only=only)
    result.assert_outcomes(passed=1)
    result.stdout.no_fnmatch_line("*second instance*")
