"""However a copying service ends, its group has committed only what was copied, and gets on."""

import json
import random
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

import pabal
from support.clients_world import fresh
from support.manual import blocks, read_page, run_page
from support.seed import seeds

PARTITIONS, RECORDS = 4, 2000  # No run reaches the end of a partition.
PLAIN_ENDINGS = ["exit", "exception", "interrupt", "stop", "close and exit", "close in a thread"]
AWAITED_ENDINGS = ["exit", "exception", "interrupt", "stop", "cancel"]
KINDS = [(False, end) for end in PLAIN_ENDINGS] + [(True, end) for end in AWAITED_ENDINGS]
LAST_WORDS = {
    "exception": "WorkError",
    "interrupt": "KeyboardInterrupt",
    "cancel": "CancelledError",
}


@pytest.fixture(scope="module")
def distant() -> Iterator[pabal.Cluster]:
    with pabal.Cluster() as cluster, cluster.delay_clients(0.01, client_id="copier"):
        yield cluster


def plan_of(choices: random.Random, kind: tuple[bool, str]) -> dict[str, Any]:
    is_awaited, ending = kind
    # asyncio swallows an ordinary exception that a signal's handler raises within a callback.
    is_timed = choices.random() < 0.5 and kind != (True, "exception")
    return {
        "seed": choices.random(),
        "ending": ending,
        "records": choices.randrange(30, 120),
        "delay": choices.uniform(0, 0.05) if is_timed else None,
        "tasks": choices.choice([1, 3]) if is_awaited else 0,
        "polls": choices.random() < 0.5,
        "linger_ms": choices.choice([0, 5, 60_000]),
        "with": choices.sample(["consumer", "producer"], choices.choice([0, 1, 2, 2])),
    }


def run_together(plans: list[dict[str, Any]]) -> list[str]:
    """Return what each service has printed."""
    outputs = []
    program = [sys.executable, Path(__file__).with_name("copying_service.py")]
    with ExitStack() as stack:
        children = []
        for plan in plans:
            command = [*program, json.dumps(plan)]
            child = subprocess.Popen(
                command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
            )
            children.append(stack.enter_context(child))
            stack.callback(child.kill)
        for plan, child in zip(plans, children, strict=True):
            printed, said = child.communicate(timeout=60)
            outputs.append(printed)
            assert LAST_WORDS.get(plan["ending"], "") in said, plan
            assert plan["ending"] in (*LAST_WORDS, "kill") or child.returncode == 0, said
            assert "not delivered" not in said, said
    return outputs


def deploy_again_and_again(servers: str, seed: int) -> None:
    choices, source, target = random.Random(seed), fresh(), fresh()
    consumer: dict[str, object] = {"group": source, "client_id": "copier"}
    consumer["auto_commit_interval_ms"] = choices.choice([0, 30, 5000])
    if seed % 2:
        strategy = choices.choice(["range", "cooperative-sticky"])
        consumer |= {"heartbeat_interval_ms": 50, "partition_assignment_strategy": strategy}
    shared = {"servers": servers, "source": source, "target": target, "consumer": consumer}
    kinds = [KINDS[(3 * seed + index) % len(KINDS)] for index in range(3)]
    with pabal.Admin(servers) as admin:
        admin.create_topic(source, PARTITIONS)
        admin.create_topic(target, 2)
        with pabal.Producer(servers) as producer:
            for index in range(PARTITIONS):
                values = [f"{index} {offset}" for offset in range(RECORDS)]
                producer.send_many(source, values, partition=index)

        def committed_count(plans: list[dict[str, Any]]) -> int:
            run_together([plan | shared for plan in plans])
            offsets = admin.list_group_offsets(source)
            done = {f"{index} {at}" for (_, index), end in offsets.items() for at in range(end)}
            with pabal.Consumer(servers, target) as reader:
                assert not done - {record.value.decode() for record in reader.read()}, plans
            return len(done)

        count = 0
        for siblings in kinds[:1], kinds[1:]:
            plans = [plan_of(choices, kind) for kind in siblings]
            before, count = count, committed_count(plans)
            assert count > before, plans
            assert not admin.describe_group(source).members, plans
        committed_count([plan_of(choices, (choices.random() < 0.5, "kill"))])


@pytest.mark.parametrize("seed", seeds(4, of=66))
def test_only_copied_records_are_committed(distant: pabal.Cluster, seed: int) -> None:
    deploy_again_and_again(distant.bootstrap_servers, seed)


@pytest.mark.reference
@pytest.mark.parametrize("seed", seeds(1, of=8, first=101))
def test_the_same_holds_on_kafka(kafka_broker: Any, seed: int) -> None:
    deploy_again_and_again(kafka_broker.bootstrap_servers, seed)


@pytest.mark.parametrize("seed", seeds(2, of=40))
def test_transactions_copy_once_and_tell_their_outcome(distant: pabal.Cluster, seed: int) -> None:
    choices = random.Random(seed)
    source, target = (distant.create_topic(fresh(), partitions=1) for _ in range(2))
    source.write([str(offset) for offset in range(RECORDS * 10)])
    consumer = {"group": source.name, "enable_auto_commit": False}
    shared = {"servers": distant.bootstrap_servers, "source": source.name, "target": target.name}
    shared |= {"consumer": consumer}
    for ending in "interrupt", "exception", "exit":
        plan = plan_of(choices, (False, ending)) | shared | {"is_transactional": True}
        (printed,) = run_together([plan | {"delay": choices.uniform(0, 0.05)}])
        with distant.producer(transactional_id=source.name) as heir, heir.transaction():
            pass  # It waits until the last transaction has its markers.
        with distant.consumer(target, isolation_level="read_committed") as reader:
            copied = [record.value.decode() for record in reader.read()]
        with distant.admin() as admin:
            committed = admin.list_group_offsets(source.name)[source.name, 0]
        assert copied == [str(offset) for offset in range(committed)], plan
        told = json.loads(printed or "{}")
        assert told == {value: value in copied for value in told}, plan


# The loop that the guide on consuming describes.
LOOP = """
import os, signal, pabal

servers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
with pabal.Consumer(servers, "orders", group="kitchen") as orders, pabal.Producer(servers) as out:
    signal.signal(signal.SIGTERM, lambda *_: orders.stop())
    for order in orders:
        out.send("served", order.value)
"""
SEARCH = """
```python
import sys

import pytest


@pytest.mark.pabal_faults(rounds={rounds})
def test_each_order_is_served(pabal_topic_factory, pabal_application):
    orders, served = pabal_topic_factory("orders"), pabal_topic_factory("served")
    pabal_application([sys.executable, "service.py"], restarts=5)
    for item in "tea", "coffee", "mate":
        orders.write([item])
        served.wait_for(where=lambda record: record.value == item)
```
"""


@pytest.mark.parametrize("rounds", [1, pytest.param(20, marks=pytest.mark.exhaustive)])
@pytest.mark.parametrize("form", ["blocking", "asyncio"])
def test_the_services_of_the_guides_pass_the_search_for_faults(
    form: str, rounds: int, tmp_path: Path
) -> None:
    (awaited,) = (code for code in blocks(read_page("guides/asyncio"), "python") if "SIG" in code)
    (tmp_path / "service.py").write_text(LOOP if form == "blocking" else awaited, encoding="utf-8")
    assert "passed" in run_page(SEARCH.format(rounds=rounds), tmp_path)
