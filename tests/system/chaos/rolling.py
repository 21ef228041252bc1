"""A rolling update of the manual's StatefulSet under stale DNS, while two producers write."""

import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from threading import Event

import confluent_kafka

import pabal
from system.chaos.pods import PATIENCE_SECONDS, Site, StatefulSet

DNS_AGE_SECONDS = 30


def _write(name: str, send: Callable[[bytes, int], object], ended: Event) -> dict[bytes, float]:
    """Writes to the partitions in turn, and returns the seconds that each value took."""
    waits: dict[bytes, float] = {}
    while not ended.wait(0.05):
        value, began = f"{name} {len(waits)}".encode(), time.monotonic()
        send(value, len(waits) % 3)
        waits[value] = time.monotonic() - began
    return waits


def roll(site: Site, speed: float) -> dict[str, float]:
    """Checks that each record is stored once, and returns each client's longest wait."""
    servers, ended = StatefulSet(site, "shop"), Event()
    producer = site.stack.enter_context(pabal.Producer(servers.address, acks="all"))
    settings = {"bootstrap.servers": servers.address, "enable.idempotence": True, "log_level": 0}
    librdkafka = confluent_kafka.Producer(settings)

    def send_by_pabal(value: bytes, partition: int) -> None:
        producer.send("orders", value, partition=partition).result()

    def send_by_librdkafka(value: bytes, partition: int) -> None:
        librdkafka.produce("orders", value, partition=partition)
        assert librdkafka.flush(PATIENCE_SECONDS) == 0

    senders = {"pabal": send_by_pabal, "librdkafka": send_by_librdkafka}
    written = []
    for send in senders.values():
        for partition in range(3):
            send(b"first", partition)
            written.append(b"first")
    with ThreadPoolExecutor() as pool:
        runs = {name: pool.submit(_write, name, send, ended) for name, send in senders.items()}
        try:
            servers.roll(DNS_AGE_SECONDS, speed)
        finally:
            ended.set()
    written += [value for run in runs.values() for value in run.result()]
    assert servers.values() == sorted(written)
    return {name: max(run.result().values()) for name, run in runs.items()}
