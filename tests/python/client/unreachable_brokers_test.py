"""A client that cannot reach a broker names the broker, its address and the cause."""

import re
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest

import pabal
from pabal import errors
from support.clients_world import eventually
from support.kafka import free_ports

ORDERS = ("orders", 0)
LATE = (errors.KafkaError, TimeoutError)
LIMIT = 1.0  # Seconds for a call that is going to fail.
LIMIT_MS = 1000


@pytest.fixture(scope="module")
def closed_address() -> Iterator[str]:
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{unused.getsockname()[1]}"


@pytest.fixture(scope="module")
def servers(closed_address: str) -> Iterator[str]:
    """A broker that answers at this address, but advertises another."""
    inside, outside = (f"127.0.0.1:{port}" for port in free_ports(2))
    config = {
        "listeners": f"INSIDE://{inside},OUTSIDE://{outside}",
        "advertised.listeners": f"INSIDE://{inside},OUTSIDE://{closed_address}",
        "listener.security.protocol.map": "INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT",
        "inter.broker.listener.name": "INSIDE",
    }
    with pabal.Cluster(config=config) as cluster:
        cluster.create_topic("orders")
        yield outside


@pytest.fixture
def cause(closed_address: str) -> str:
    address = re.escape(closed_address)
    return rf"broker 0: cannot connect to {address}: connection refused; .*advertised\.listeners"


PRODUCER_CALLS: dict[str, Callable[[pabal.Producer], object]] = {
    "result": lambda producer: producer.send("orders", b"tea").result(LIMIT),
    "send_many": lambda producer: producer.send_many("orders", [b"tea"]).result(LIMIT),
    "flush": lambda producer: (producer.send("orders", b"tea"), producer.flush(LIMIT)),
    "close": lambda producer: (producer.send("orders", b"tea"), producer.close(LIMIT)),
    "full buffer": lambda producer: [producer.send("orders", bytes(900_000)) for _ in range(99)],
}


@pytest.mark.parametrize("call", PRODUCER_CALLS)
def test_a_wait_of_a_producer(servers: str, cause: str, call: str) -> None:
    producer = pabal.Producer(servers, max_block_ms=2 * LIMIT_MS)
    with pytest.raises(TimeoutError, match=cause):
        PRODUCER_CALLS[call](producer)
    with suppress(TimeoutError):
        producer.close(0)


def test_an_expired_record(servers: str, cause: str, caplog: pytest.LogCaptureFixture) -> None:
    with pabal.Producer(servers, delivery_timeout_ms=2000, request_timeout_ms=LIMIT_MS) as producer:
        producer.send("orders", b"tea")
        with pytest.raises(errors.RequestTimedOutError, match=f"delivery.timeout.ms.: {cause}"):
            producer.flush()
    retry, loss = caplog.messages
    assert re.search(f"^retrying: .*{cause}", retry)
    assert re.search(f"^records were not delivered: .*{cause}", loss)


def test_a_transaction(servers: str, cause: str) -> None:
    with pabal.Producer(servers, transactional_id="till") as producer:

        def error() -> str:
            with pytest.raises(LATE) as raised:
                producer.begin_transaction(LIMIT)
            return str(raised.value)

        eventually(lambda: re.search(cause, error()))  # The coordinator has to start first.


CONSUMER_CALLS: dict[str, Callable[[pabal.Consumer], object]] = {
    "iteration": list,
    "position": lambda consumer: consumer.position(ORDERS, LIMIT),
    "end_offsets": lambda consumer: consumer.end_offsets(),
    "seek_to_time": lambda consumer: consumer.seek_to_time(0),
}


@pytest.mark.parametrize("call", CONSUMER_CALLS)
def test_a_consumer(servers: str, cause: str, call: str) -> None:
    with (
        pabal.Consumer("orders", bootstrap_servers=servers, default_api_timeout_ms=LIMIT_MS) as one,
        pytest.raises(LATE, match=cause),
    ):
        CONSUMER_CALLS[call](one)


@pytest.mark.parametrize("protocol", ["consumer", "classic"])
def test_a_member(servers: str, cause: str, protocol: Any) -> None:
    with pabal.Consumer(
        "orders",
        bootstrap_servers=servers,
        group="kitchen",
        group_protocol=protocol,
        default_api_timeout_ms=LIMIT_MS,
    ) as member:
        with pytest.raises(errors.BrokerNotAvailableError, match=cause):
            list(member)
        with pytest.raises(LATE, match=cause):
            member.commit({ORDERS: 1}, timeout=LIMIT)


def test_an_empty_poll_warns(servers: str, cause: str, caplog: pytest.LogCaptureFixture) -> None:
    with pabal.Consumer("orders", bootstrap_servers=servers) as consumer:
        eventually(lambda: consumer.poll(0.1) == [] and caplog.messages)
    assert re.search(cause, caplog.text)


def test_an_admin(servers: str, cause: str) -> None:
    with pabal.Admin(servers, default_api_timeout_ms=LIMIT_MS) as admin:
        for call in (admin.list_groups, lambda: admin.list_offsets("orders")):
            with pytest.raises(errors.KafkaError, match=cause) as raised:
                call()
            assert str(raised.value).count("broker 0") == 1


def test_a_streams_program(servers: str, cause: str, tmp_path: Path) -> None:
    program = pabal.Streams("shop")
    program.stream("orders", str).to("copies")
    with pytest.raises(LATE, match=cause):
        program.start(servers, state_dir=tmp_path, default_api_timeout_ms=3 * LIMIT_MS)


@pytest.mark.parametrize("line", ["produce orders", "consume orders", "consume orders --group g"])
def test_a_command(servers: str, cause: str, line: str) -> None:
    words = [sys.executable, "-m", "pabal", *line.split(), "-b", servers, "--timeout", "2"]
    run = subprocess.run(words, input="tea\n", capture_output=True, text=True, check=False)
    assert run.returncode == 1
    assert re.match(f"pabal: .*{cause}", run.stderr.splitlines()[-1])


def test_a_broker_that_has_stopped_is_not_taken_for_a_wrong_address() -> None:
    with pabal.Cluster() as cluster:
        cluster.create_topic("orders")
        producer = cluster.producer()
        with cluster.consumer("orders", default_api_timeout_ms=LIMIT_MS) as consumer:
            consumer.position(ORDERS)
            producer.send("orders", b"tea").result()
            assert consumer.poll(10)
            cluster.broker(0).stop()
            with pytest.raises(TimeoutError, match="connection refused") as raised:
                producer.send("orders", b"milk").result(LIMIT)
            assert "advertised" not in str(raised.value)
            assert consumer.poll(LIMIT) == []
            cluster.broker(0).start()
            assert [record.value for record in consumer.poll(30)] == [b"milk"]
