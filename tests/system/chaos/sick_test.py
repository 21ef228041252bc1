"""While one of three real servers stays sick, clients resume and the metadata comes to rest."""

import time
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from support.kafka import KafkaReference
from system.chaos.network import NetworkMissing
from system.chaos.sickness import PATIENCE_SECONDS, SERVERS, SICKNESSES, Hosts
from system.chaos.traffic import Flow, Traffic

pytestmark = pytest.mark.slow

REST_SECONDS = 4.0  # Longer than a suspended broker needs to return.


@pytest.fixture
def hosts(tmp_path: Path) -> Iterator[Hosts]:
    with ExitStack() as stack:
        try:
            made = Hosts(tmp_path, stack)
        except NetworkMissing as missing:
            pytest.skip(f"NO CHAOS ON REAL PROCESSES: {missing}")
        servers = made.start_pabal()
        yield made
        print(*(server.log_tail(4000) for server in servers), sep="\n")


def assert_served(traffic: Traffic, after: float = 0) -> None:
    now = time.monotonic()
    assert traffic.await_service(now + after, now + PATIENCE_SECONDS) == []


def assert_rest(hosts: Hosts, asked: int) -> None:
    offsets: list[int] = []
    while len(offsets) < 2 or offsets[-1] != offsets[-2]:
        assert len(offsets) < 8, f"the metadata log keeps growing: {offsets}"
        assert_served(hosts.traffic, after=REST_SECONDS)
        offsets.append(hosts.ask(asked, "quorum", "describe")["high_watermark"])


def assert_acknowledged_records_are_read(traffic: Traffic) -> None:
    def records(role: str) -> dict[Flow, set[float]]:
        flows = traffic.successes().items()
        return {flow: {began for began, _ in own} for flow, own in flows if role in flow.client}

    acknowledged = records("producer")
    assert_served(traffic)
    for reader, read in records("consumer").items():
        for writer, written in acknowledged.items():
            assert writer.partition != reader.partition or written <= read, (writer, reader)


def survive(hosts: Hosts, sickness: str, role: str, java: KafkaReference | None = None) -> int:
    """Returns a server that is still well."""
    hosts.create_topic("orders", syncs="sync" in sickness)
    hosts.create_topic("payments")
    hosts.traffic.start_librdkafka("offsets", "transactions")
    if java:
        hosts.traffic.start_java(java)
    assert_served(hosts.traffic)
    sick = hosts.victim(is_controller=role == "controller")
    SICKNESSES[sickness](hosts, sick)
    bystander = (sick + (2 if sickness == "cut from the next" else 1)) % len(SERVERS)
    assert_rest(hosts, bystander)
    assert_acknowledged_records_are_read(hosts.traffic)
    return bystander


@pytest.mark.parametrize(("sickness", "role"), [("cut off", "broker"), ("hung sync", "controller")])
def test_librdkafka_resumes(hosts: Hosts, sickness: str, role: str) -> None:
    bystander = survive(hosts, sickness, role)
    findings = hosts.ask(bystander, "cluster", "check")
    (text,) = (finding["text"] for finding in findings if finding["check"].startswith("broker-"))
    assert ("log directory" if "sync" in sickness else "cut off from the active") in text
    assert not [finding for finding in findings if "Start" in finding["advice"]]


@pytest.mark.exhaustive
@pytest.mark.parametrize("role", ["broker", "controller"])
@pytest.mark.parametrize("sickness", SICKNESSES)
def test_librdkafka_and_java_resume(
    hosts: Hosts, sickness: str, role: str, kafka: KafkaReference
) -> None:
    survive(hosts, sickness, role, kafka)
