"""Correct programs in two frameworks pass the default search."""

import sys
from importlib.util import find_spec

import pytest

pytestmark = [pytest.mark.exhaustive, pytest.mark.pabal_faults]

IN_QUIX_STREAMS = """
import os
from quixstreams import Application

def add(order, state):
    state.set("total", state.get("total", 0) + order["cups"])
    return {"total": state.get("total")}

app = Application(
    os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    consumer_group="billing",
    auto_offset_reset="earliest",
    processing_guarantee="exactly-once",
    commit_interval=0.2,
)
app.dataframe(app.topic("orders")).apply(add, stateful=True).to_topic(app.topic("bills"))
app.run()
"""
IN_FASTSTREAM = """
import asyncio, os
from faststream import AckPolicy, FastStream
from faststream.kafka import KafkaBroker

broker = KafkaBroker(os.environ["KAFKA_BOOTSTRAP_SERVERS"], acks="all")

@broker.subscriber(
    "orders", group_id="billing", auto_offset_reset="earliest", ack_policy=AckPolicy.NACK_ON_ERROR
)
async def bill(order: dict):
    await broker.publish(order, "bills")

asyncio.run(FastStream(broker).run())
"""


@pytest.fixture
def bills(pabal_topic_factory):
    orders = pabal_topic_factory("orders", partitions=2)
    for index, name in enumerate(["ann", "bob"]):
        orders.write(
            [{"name": name, "cups": cups} for cups in (1, 2, 3)], key="name", partition=index
        )
    return pabal_topic_factory("bills", partitions=2)


@pytest.mark.skipif(not find_spec("quixstreams"), reason="it pins an older confluent-kafka")
def test_quix_streams_adds_exactly_once(bills, pabal_application, tmp_path):
    pabal_application([sys.executable, "-c", IN_QUIX_STREAMS], cwd=tmp_path, restarts=2)
    totals = [bill["total"] for bill in bills.assert_count(6, after="billing", timeout=120).values]
    assert sorted(totals) == [1, 1, 3, 3, 6, 6]


def test_faststream_loses_nothing(bills, pabal_application, pabal_cluster):
    pabal_application([sys.executable, "-c", IN_FASTSTREAM], restarts=2)
    pabal_cluster.group("billing").wait_until_committed(timeout=120)
    assert len({(bill["name"], bill["cups"]) for bill in bills.read().values}) == 6
