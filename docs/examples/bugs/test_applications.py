"""Ordinary tests, which pass without faults. The search fails each of the wrong applications."""

import pytest
from payments import publish
from shipping import ship
from totals import Totals

pytestmark = [
    pytest.mark.pabal_faults(rounds=20),
    pytest.mark.parametrize("wrong", [True, False], ids=["wrong", "corrected"]),
]
NUMBERS = [b"1", b"2", b"3", b"4"]


def write(cluster, topic, values):
    with cluster.producer() as producer:
        producer.send_many(topic, values).result()


def read(cluster, topic):
    ((_, end),) = cluster.topic(topic).offsets()
    with cluster.consumer(topic, auto_offset_reset="earliest") as consumer:
        return [record.value for _, record in zip(range(end), consumer, strict=False)]


def test_each_payment_is_published_once(pabal_cluster, wrong):
    publish(pabal_cluster.bootstrap_servers, NUMBERS, wrong=wrong)
    assert read(pabal_cluster, "payments") == NUMBERS


def test_each_order_is_shipped(pabal_cluster, wrong):
    write(pabal_cluster, "orders", NUMBERS)
    ship(pabal_cluster.bootstrap_servers, wrong=wrong)
    assert set(read(pabal_cluster, "parcels")) == set(NUMBERS)


async def test_each_sale_counts_once(pabal_cluster, wrong):
    write(pabal_cluster, "sales", NUMBERS)
    assert await Totals(pabal_cluster.bootstrap_servers, wrong=wrong).add_up(len(NUMBERS)) == 10
