"""The cost of TLS, logins and ACLs. The floor is a server that only calls OpenSSL.

All servers use TLS 1.3 with the same cipher suite and P-256 certificate. Each CPU time is measured
after a warm-up, and leaves out Java's compiler threads.
"""

from __future__ import annotations

import math
import os
import resource
import ssl
import statistics
import struct
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from contextlib import ExitStack, closing
from dataclasses import dataclass
from multiprocessing import get_context
from pathlib import Path

import pabal
from benchmarks.load import touch_free_memory
from benchmarks.raw import CORES, running
from benchmarks.report import Report, progress
from benchmarks.secure_wire import MECHANISM, PASSWORD, SecureConnection, connect
from benchmarks.servers import Make, Server, compiler_seconds, cpu_seconds, makers, resident_bytes
from benchmarks.wire import METADATA, PRODUCE, Connection, frame, produce_body, record_batch, text
from pabal._client.requests.sending import Api, send
from pabal.admin._admin import client_of
from pabal.cluster._certificates import LOOPBACK, CertificateAuthority
from support.kafka import free_ports

SUITE = "TLS_AES_256_GCM_SHA384"
SECONDS = 0.5  # Of one measurement.
WARM_UP_SECONDS = 4.0  # Of Kafka.
MOST_BATCHES = 500  # In one measurement, which bounds the size of the log.
LOGIN_COUNT = 2_000
USER_COUNT = 1_000
ACLS_PER_USER = 10
NAMES_PER_REQUEST = 1_000
FETCH = 1
TOPIC_AUTHORIZATION_FAILED = 29
USER, SUPER_USER = "user-0", "root"
LARGE, SMALL = record_batch(1000, b"x" * 1000), record_batch(1, b"x" * 100)
AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": "true",
    "super.users": f"User:{SUPER_USER}",
}


@dataclass(frozen=True)
class Meter:
    """Measures one server, and adds its figures to the report."""

    report: Report
    name: str
    pid: Callable[[], int]
    runs: int

    def add(self, what: str, values: list[float], aim: str = "") -> None:
        """Adds the values of all runs."""
        for value in values:
            self.report.add(what, self.name, value, aim)

    def costs(
        self, work: Callable[[], object], scale: float = 1e6, most: float = math.inf
    ) -> list[float]:
        """The server's CPU time for one call of ``work`` in each run, by default in µs."""
        self._cost(work, WARM_UP_SECONDS if self.name == "kafka" else SECONDS, most)
        return [self._cost(work, SECONDS, most) * scale for _ in range(self.runs)]

    def _cost(self, work: Callable[[], object], seconds: float, most: float) -> float:
        if most < math.inf:  # The log grows.
            touch_free_memory()
        count, before, end = 0, self._cpu_seconds(), time.perf_counter() + seconds
        while count == 0 or (count < most and time.perf_counter() < end):
            work()
            count += 1
        return (self._cpu_seconds() - before) / count

    def _cpu_seconds(self) -> float:
        return cpu_seconds(self.pid()) - compiler_seconds(self.pid())


def producing(connection: Connection, topic: str, batch: bytes) -> Callable[[], None]:
    """Returns a function that produces the batch, once the topic's leader accepts it."""
    while (error := connection.produce(topic, 0, batch, acks=1)) != 0:
        assert error in (3, 5, 6), f"Produce answered {error}"
    request = frame(PRODUCE, 7, produce_body(topic, 0, batch, 1))

    def produce() -> None:
        connection.send_frame(request)
        assert connection.produce_error(connection.receive()) == 0

    return produce


def measure_transfers(meter: Meter, port: int, tls: ssl.SSLContext | None) -> None:
    """Produces batches of 1 MB, and fetches the first one again and again."""
    fetch_request = struct.pack(">iiiibi", -1, 0, 1, len(LARGE), 0, 1) + text("large")
    fetch_request += struct.pack(">iiqi", 1, 0, 0, len(LARGE))
    how, aim = ("TLS", "≤ 1.3 × floor, ≤ ⅓ of Kafka") if tls else ("plain", "")
    with connect(port, tls) as connection:

        def fetch() -> None:
            assert len(connection.request(FETCH, 4, fetch_request)) >= len(LARGE)

        produce, per_gb = producing(connection, "large", LARGE), 1e9 / len(LARGE)
        meter.add(f"{how} in: CPU s/GB", meter.costs(produce, per_gb, MOST_BATCHES), aim)
        meter.add(f"{how} out: CPU s/GB", meter.costs(fetch, per_gb), aim)


def measure_connections(
    meter: Meter, port: int, tls: ssl.SSLContext | None = None, user: str | None = None
) -> None:
    """Opens and closes one connection after the other."""
    costs = meter.costs(lambda: connect(port, tls, user).close())
    meter.add(f"new connection, {'TLS' if tls else 'SCRAM'}: CPU µs", costs, "≤ ½ of Kafka")


def log_in_at_once(port: int, authority: Path, count: int) -> float:
    """Takes all connections through each step of TLS and SCRAM together; returns the seconds."""
    os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))  # It stands for other machines.
    tls = ssl.create_default_context(cafile=authority)
    began = time.perf_counter()
    with ExitStack() as stack:
        logins = [
            stack.enter_context(SecureConnection(port)).steps(tls, USER) for _ in range(count)
        ]
        while logins:
            logins = [login for login in logins if next(login, None)]
        return time.perf_counter() - began


def measure_many_logins(meter: Meter, port: int, authority: Path) -> None:
    """Times a request in each millisecond, while a process of low priority logs in."""
    with (
        connect(port, ssl.create_default_context(cafile=authority), USER) as connection,
        ProcessPoolExecutor(1, get_context("spawn")) as other,
    ):
        produce = producing(connection, "small", SMALL)
        other.submit(log_in_at_once, port, authority, LOGIN_COUNT // 10).result()
        logins = other.submit(log_in_at_once, port, authority, LOGIN_COUNT)
        times: list[float] = []
        while not logins.done() or len(times) < 2:
            began = time.perf_counter()
            produce()
            waited = (time.perf_counter() - began) * 1000
            # The requests that fell due meanwhile would have waited, too.
            times += [waited - late for late in range(int(waited) + 1)]
            time.sleep(0.001)
    what = f"{LOGIN_COUNT:,} logins at once"
    meter.add(f"{what}: s", [logins.result()])
    meter.add(f"{what}: another client's p99, ms", [statistics.quantiles(times, n=100)[-1]], "≤ 5")


def measure_small_requests(meter: Meter, port: int, state: str) -> None:
    """Produces single records without TLS."""
    with connect(port) as connection:
        assert connection.create_topic("small", 1) == 0
        costs = meter.costs(producing(connection, "small", SMALL))
    meter.add(f"one record, {state}: CPU µs", costs, "equal")


def add_users_and_acls(port: int) -> None:
    """Gives each user a prefix and some topics of their own."""
    with pabal.Admin(f"127.0.0.1:{port}") as admin:
        acls = []
        for user in (f"user-{index}" for index in range(USER_COUNT)):
            acls.append(pabal.Acl(user, "read", "topic", f"{user}.", pattern="prefixed"))
            topics = (f"{user}.topic-{index}" for index in range(1, ACLS_PER_USER))
            acls += [pabal.Acl(user, "write", "topic", topic) for topic in topics]
        for start in range(0, len(acls), 1000):
            admin.create_acls(acls[start : start + 1000])
        # In one request, because Kafka's controller waits 25 ms before it writes each.
        hashed = {"mechanism": 1, "iterations": 4096, "saltedPassword": os.urandom(32)}
        users = [
            {"name": f"user-{index}", "salt": os.urandom(32), **hashed}
            for index in range(1, USER_COUNT)
        ]
        api = Api("AlterUserScramCredentials", "managing users", "2.7", "ALTER")
        send(client_of(admin), api, {"upsertions": users})
        while len(admin.describe_users()) <= USER_COUNT:
            time.sleep(0.01)


def measure_decisions(meter: Meter, port: int) -> None:
    """Compares a user's request for many topics with that of a super user, who needs no ACLs."""
    names = b"".join(text(f"{USER}.topic-{index}") for index in range(NAMES_PER_REQUEST))
    request = struct.pack(">i", NAMES_PER_REQUEST) + names + b"\0"
    with connect(port, user=USER) as user, connect(port, user=SUPER_USER) as root:
        assert user.produce("user-1.topic-1", 0, SMALL) == TOPIC_AUTHORIZATION_FAILED
        assert user.request(METADATA, 4, request) == root.request(METADATA, 4, request)
        checked = meter.costs(lambda: user.request(METADATA, 4, request))
        unchecked = statistics.median(meter.costs(lambda: root.request(METADATA, 4, request)))
    costs = [(cost - unchecked) / NAMES_PER_REQUEST for cost in checked]
    meter.add(f"decision among {USER_COUNT * ACLS_PER_USER:,} ACLs: CPU µs", costs, "≤ 1")


def measure_restart(meter: Meter, server: Server, state: str) -> None:
    """Times a start after a clean shutdown."""
    server.stop()
    began = time.perf_counter()
    server.start()
    meter.add(f"start, {state}: ms", [(time.perf_counter() - began) * 1000], "about equal")
    meter.add(f"resident, {state}: MB", [resident_bytes(server.pid) / 1e6], "about equal")


def measure_broker(report: Report, runs: int, make: Make, key_store: Path, authority: Path) -> None:
    """Measures a broker without security, then one with all kinds of listeners."""
    with closing(make(None)) as plain:
        meter = Meter(report, plain.name, lambda: plain.pid, runs)
        measure_small_requests(meter, plain.port, "no authorizer")
        with connect(plain.port) as connection:
            assert connection.create_topic("large", 1) == 0
        measure_transfers(meter, plain.port, None)

    ports = dict(zip(("SSL", "SASL_PLAINTEXT", "SASL_SSL"), free_ports(3), strict=True))
    module = "org.apache.kafka.common.security.scram.ScramLoginModule required;"
    config = {
        **AUTHORIZER,
        "listeners": ",".join(f"{name}://127.0.0.1:{port}" for name, port in ports.items()),
        "listener.security.protocol.map": ",".join(
            ["CONTROLLER:PLAINTEXT", *(f"{name}:{name}" for name in ("PLAINTEXT", *ports))]
        ),
        "socket.listen.backlog.size": str(LOGIN_COUNT),
        "pabal.login.timeout.ms": "60000",  # Each of the many logins lasts as long as all of them.
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": str(key_store),
        "ssl.enabled.protocols": "TLSv1.3",
        "ssl.cipher.suites": SUITE,
        "sasl.enabled.mechanisms": MECHANISM,
        "listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config": module,
        "listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config": module,
    }
    tls = ssl.create_default_context(cafile=authority)
    with closing(make(config)) as server:
        meter = Meter(report, server.name, lambda: server.pid, runs)
        measure_small_requests(meter, server.port, "authorizer without ACLs")
        with pabal.Admin(f"127.0.0.1:{server.port}") as admin:
            for user in (USER, SUPER_USER):
                admin.set_user(user, PASSWORD)
            admin.create_topic("large")
        steps: dict[str, Callable[[], None]] = {
            "start": lambda: measure_restart(meter, server, "no ACLs"),
            "adding ACLs": lambda: add_users_and_acls(server.port),
            "start with ACLs": lambda: measure_restart(meter, server, "ACLs and users"),
            "decisions": lambda: measure_decisions(meter, ports["SASL_PLAINTEXT"]),
            "handshakes": lambda: measure_connections(meter, ports["SSL"], tls),
            "logins": lambda: measure_connections(meter, ports["SASL_PLAINTEXT"], user=USER),
            "many logins": lambda: measure_many_logins(meter, ports["SASL_SSL"], authority),
            "transfers": lambda: measure_transfers(meter, ports["SSL"], tls),
        }
        for step in progress(server.name, steps):
            steps[step]()


def measure_floor(report: Report, runs: int, key_store: Path, authority: Path) -> None:
    """Measures OpenSSL alone. Unlike a broker, it neither writes nor reads a log."""
    options = {"key_store": key_store, "suite": SUITE, "response_bytes": len(LARGE) + 4}
    with running("tls_server", CORES, **options) as server:
        port, tls = int(server.receive()), ssl.create_default_context(cafile=authority)
        meter = Meter(report, "floor", lambda: server.pid, runs)
        measure_transfers(meter, port, tls)
        measure_connections(meter, port, tls)


def run(runs: int) -> None:
    """Prints the table."""
    _, files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    report = Report("TLS, logins and ACLs")
    brokers = {make.__name__: make for make in makers()}
    with tempfile.TemporaryDirectory(prefix="pabal-benchmark-") as folder:
        authority = CertificateAuthority(Path(folder), "ca")
        key_store = authority.issue(Path(folder, "server.pem"), "localhost", LOOPBACK)
        for name in progress("security", ["OpenSSL", *brokers]):
            if name in brokers:
                measure_broker(report, runs, brokers[name], key_store, authority.certificate)
            else:
                measure_floor(report, runs, key_store, authority.certificate)
    report.print()
