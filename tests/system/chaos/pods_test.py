"""Servers from the Kubernetes manifest, and their clients, while names lead to old addresses."""

import logging.handlers

import pytest

import pabal
from system.chaos.network import NetworkMissing
from system.chaos.pods import READINESS_DELAY_SECONDS, StatefulSet, on_site, wait_for
from system.chaos.rolling import DNS_AGE_SECONDS, roll

pytestmark = pytest.mark.slow


def run(scenario, *arguments):
    try:
        return on_site(scenario, *arguments)
    except NetworkMissing as missing:
        pytest.skip(f"NO CHAOS ON REAL PROCESSES: {missing}")


def test_a_roll_by_the_probes_stores_each_record_once():
    assert READINESS_DELAY_SECONDS > DNS_AGE_SECONDS
    run(roll, 15)


def reuse_an_address(site):
    """The only name that the clients were given leads to another cluster for a while."""
    shop, other = StatefulSet(site, "shop"), StatefulSet(site, "other")
    pod = shop.pods[0]
    with pabal.Producer(f"{pod.name}:9092") as producer, pabal.Admin(f"{pod.name}:9092") as admin:
        producer.send("orders", b"before", partition=0).result()
        admin.list_topics()
        site.publish(pod.name, other.pods[0].host)
        pod.delete()
        pod.start()
        wait_for(pod.is_ready)
        admin.create_topic("payments", replicas=[[1, 2]])
        admin.elect_leaders()
        sent = producer.send("orders", b"during", partition=0)
        wait_for(lambda: "leads to another cluster" in shop.pods[1].log())
        pod.publish()
        sent.result()
    wait_for(shop.is_ready)
    with pabal.Admin(other.address) as admin:
        return shop.values(), other.values(), admin.list_topics()


def test_clients_and_followers_stay_out_of_another_cluster():
    assert run(reuse_an_address) == ([b"before", b"during"], [], ["orders"])


def replace_the_cluster(site):
    warnings = logging.handlers.BufferingHandler(1000)
    logging.getLogger("pabal").addHandler(warnings)
    old, new = StatefulSet(site, "old"), StatefulSet(site, "new")
    with pabal.Producer(old.address) as producer:
        producer.send("orders", b"before").result()
        for pod, heir in zip(old.pods, new.pods, strict=True):
            pod.delete()
            site.publish(pod.name, heir.host)
        producer.send("orders", b"after").result()
    return new.values(), "\n".join(record.getMessage() for record in warnings.buffer)


@pytest.mark.exhaustive
def test_a_client_follows_a_name_after_a_minute():
    values, warnings = run(replace_the_cluster)
    assert values == [b"after"]
    assert "a client follows a name to another cluster after 60 s" in warnings
    assert "from cluster pabal-old to its replacement, cluster pabal-new" in warnings
