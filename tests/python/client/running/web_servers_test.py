"""The guide's programs for web servers are deployed under load on the real servers."""

import os
import re
import shlex
import socket
import subprocess
import sys
from contextlib import ExitStack, closing, contextmanager
from http.client import HTTPConnection
from pathlib import Path

import pytest

import pabal
from support.clients_world import eventually
from support.manual import read_page

GUIDE = read_page("guides/web-servers")


@contextmanager
def serving(command, cluster, folder):
    """Yields a function that returns the status of the health check."""

    def health():
        with closing(HTTPConnection(*listener.getsockname(), timeout=60)) as connection:
            connection.request("GET", "/health")
            return connection.getresponse().status

    for name, text in re.findall(r'```python title="(.+?)"\n(.*?)```', GUIDE, re.DOTALL):
        (folder / name).write_text(text)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        number = listener.fileno()
        address = (
            f"--fd {number}" if "uvicorn" in command else f"-b fd://{number} --no-control-socket"
        )
        with subprocess.Popen(
            [sys.executable, "-m", *shlex.split(f"{command} {address}")],
            cwd=folder,
            env=os.environ | {"KAFKA_BOOTSTRAP_SERVERS": cluster.bootstrap_servers},
            pass_fds=[number],
        ) as server:
            try:
                yield health
            finally:
                server.terminate()


UVICORN, GUNICORN = re.findall(r"`(g?u\w+corn .*?)`", GUIDE)


@pytest.mark.exhaustive
@pytest.mark.parametrize("command", [UVICORN, GUNICORN, f"{GUNICORN} --preload -k gevent"])
def test_deployments_bill_each_order_once_and_a_failure_is_unhealthy(command, tmp_path):
    with pabal.Cluster() as cluster, cluster.producer() as producer, ExitStack() as servers:
        orders, bills, sent = cluster.create_topic("orders", 4), cluster.create_topic("bills"), []
        reader, billed = cluster.consumer(bills, since="earliest"), []

        def order_more(count=5):
            for _ in range(count):
                sent.append(b"%d" % len(sent))
                producer.send(orders, sent[-1], key=str(len(sent) % 7))

        def billed_count():
            billed.extend(bill.value for bill in reader.poll())
            return len(set(billed))

        for _ in range(3):
            with servers.pop_all():  # The old server ends when the new one runs.
                health = servers.enter_context(serving(command, cluster, tmp_path))
                assert health() == 200
                wanted = len(sent) + 500
                eventually(lambda wanted=wanted: order_more() or billed_count() > wanted)
                order_more(5000)
        eventually(lambda: billed_count() == len(sent))
        assert len(bills.read()) == len(sent)
        with cluster.fail("Produce", topic="bills", error="TopicAuthorizationFailed"):
            eventually(lambda: order_more() or health() == 503)


@pytest.mark.parametrize("kind", ["consumer", "async", "queue"])
def test_a_run_lets_other_greenlets_work(cluster, topic, kind):
    program = [sys.executable, Path(__file__).with_name("gevent_service.py")]
    arguments = [cluster.bootstrap_servers, topic, kind]
    ended = subprocess.run(program + arguments, capture_output=True, timeout=60, check=False)
    assert (ended.stdout.split()[-1:], ended.stderr) == ([b"10"], b"")
    assert (b"only one event loop" in ended.stdout) == (kind == "async")
