"""A local Apache Kafka to compare with: its jars, tools and broker. It uses loopback only."""

from __future__ import annotations

import atexit
import collections
import contextlib
import fcntl
import functools
import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Self

from pabal._host import watchdog
from pabal.cluster._process import ServerProcess
from support.node_host import NodeHost
from support.tool_runner import ToolRunner

VERSION = "4.4.0"
LOG4J_VERSION = "2.25.3"
CLUSTER_ID = "cGFiYWwtcmVmZXJlbmNlLQ"
DEPENDENCIES = [
    ("org.apache.kafka", artifact, VERSION)
    for artifact in ("kafka_2.13", "kafka-clients", "kafka-shell", "kafka-tools")
] + [
    ("org.apache.logging.log4j", artifact, LOG4J_VERSION)
    for artifact in ("log4j-core", "log4j-api", "log4j-slf4j-impl", "log4j-1.2-api")
]

# Options of Java. The processes of tests end before the optimizing compiler pays off, and
# verifying Kafka's classes takes a fifth of a broker's start. The sizes avoid full collections
# while classes are loaded, and page faults for memory that is used only once.
QUICK_START = (
    *("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-XX:-PrintWarnings"),
    *("-XX:+UnlockDiagnosticVMOptions", "-XX:-BytecodeVerificationRemote"),
    *("-XX:MetaspaceSize=256m", "-Xmn32m"),
    # Kafka uses both, and Java would print warnings.
    *("-Dsun.misc.unsafe.memory.access=allow", "--enable-native-access=ALL-UNNAMED"),
)
FULL_SPEED = ("-XX:+UseG1GC",)

# Settings that make a broker cheaper to start and to keep.
FEW_PARTITIONS = {
    "offsets.topic.num.partitions": "5",
    "share.coordinator.state.topic.num.partitions": "5",
    "transaction.state.log.num.partitions": "5",
}
SMALL_BROKER = FEW_PARTITIONS | {
    "background.threads": "2",
    "num.io.threads": "2",
    "num.network.threads": "1",
    "log.cleaner.dedupe.buffer.size": str(2 << 20),
}

LOGGING = """\
status = warn
appender.file.type = File
appender.file.name = file
appender.file.fileName = {file}
appender.file.layout.type = PatternLayout
appender.file.layout.pattern = %d %p %m (%c{{1}})%n
rootLogger.level = {level}
rootLogger.appenderRef.file.ref = file
"""


class KafkaMissing(Exception):
    """Apache Kafka is unavailable on this machine; the message says why."""


class KafkaReference:
    """An installation of Apache Kafka.

    The jars are expected in ``$PABAL_KAFKA_LIBS`` or ``~/.cache/pabal/kafka-4.4.0/libs``. If they
    are missing and there are Maven and a JDK of version 17 or later, Maven installs them into the
    latter.

    Parameters
    ----------
    java_options : sequence of str
        The options of every Java process. Measurements need the default; tests use `QuickKafka`.

    Raises
    ------
    KafkaMissing
        If Java is missing, or the jars are missing and cannot be installed.
    """

    # The settings of each node, unless it has its own.
    settings: Mapping[str, str] = {}

    def __init__(self, java_options: Sequence[str] = FULL_SPEED) -> None:
        java = shutil.which("java")
        if java is None or _java_version(java) < 17:
            raise KafkaMissing("Apache Kafka needs Java 17 or later, which is not installed")
        self._java = [java, *java_options]
        self.libs = self._find_libs()
        self._runner: ToolRunner | None = None
        self._host: NodeHost | None = None

    @contextlib.contextmanager
    def tools_in_one_jvm(self, *, allow_open_clients: bool = False) -> Iterator[None]:
        """Within this block, `tool` reuses one JVM instead of starting one for each call.

        A tool that leaves a client open ends the JVM, unless that is allowed.
        """
        outer = self._runner
        with tempfile.TemporaryDirectory(prefix="pabal-kafka-") as directory:
            java = self._tool_command("512m", Path(directory))
            self._runner = ToolRunner([*java, f"-DallowOpenClients={allow_open_clients}"])
            try:
                yield
            finally:
                self._runner.close()
                self._runner = outer

    @contextlib.contextmanager
    def nodes_in_one_jvm(self) -> Iterator[None]:
        """Within this block, all new nodes share one JVM, and so they cannot be killed."""
        with tempfile.TemporaryDirectory(prefix="pabal-kafka-") as directory:
            self._host = NodeHost(self._command("1g", Path(directory) / "nodes.log", "warn"))
            try:
                yield
            finally:
                self._host.close()
                self._host = None

    def tool(
        self,
        class_name: str,
        *arguments: str,
        input: str | None = None,
        timeout: float = 120,
        heap: str = "512m",
        own_jvm: bool = False,
    ) -> subprocess.CompletedProcess[str]:
        """Runs one of Kafka's command-line tools, given by its class, or a ``.java`` file.

        A tool that shares a JVM starts within milliseconds, so it may not see the change that the
        previous tool made: see `support.propagation`.
        """
        if self._runner is not None and not own_jvm:
            done = self._runner.run(class_name, arguments, (input or "").encode(), timeout)
            return subprocess.CompletedProcess(
                done.args, done.returncode, done.stdout.decode(), done.stderr.decode()
            )
        with tempfile.TemporaryDirectory(prefix="pabal-kafka-") as directory:
            return subprocess.run(
                [*self._tool_command(heap, Path(directory)), class_name, *arguments],
                input=input,
                stdin=subprocess.DEVNULL if input is None else None,
                capture_output=True,
                text=True,
                timeout=timeout,
                check=False,
            )

    def broker(
        self,
        config: Mapping[str, str] | None = None,
        heap: str = "1g",
        *,
        cluster_id: str = CLUSTER_ID,
        start: bool = True,
    ) -> KafkaBroker:
        """Formats and starts a broker; close it, or use it in ``with``."""
        return KafkaBroker(self, config or {}, heap, cluster_id=cluster_id, start=start)

    def _tool_command(self, heap: str, directory: Path) -> list[str]:
        return self._command(heap, directory / "tool.log", "warn")

    def _command(self, heap: str, log: Path, level: str) -> list[str]:
        return [
            *self._java,
            f"-Xmx{heap}",
            "-Djava.awt.headless=true",
            *self._logging_options(log, level),
            "-cp",
            f"{self.libs}/*",
        ]

    def _logging_options(self, log: Path, level: str) -> list[str]:
        logging = log.with_name("log4j2.properties")
        logging.write_text(LOGGING.format(file=log, level=level))
        return [f"-Dlog4j2.configurationFile={logging}"]

    def _find_libs(self) -> Path:
        named = os.environ.get("PABAL_KAFKA_LIBS")
        if named:
            if not list(Path(named).glob("kafka-clients-*.jar")):
                raise KafkaMissing(f"PABAL_KAFKA_LIBS={named} contains no kafka-clients jar")
            return Path(named)
        libs = Path.home() / ".cache" / "pabal" / f"kafka-{VERSION}" / "libs"
        if not list(libs.glob(f"kafka-clients-{VERSION}.jar")):
            install_jars(libs, DEPENDENCIES)
        return libs


class QuickKafka(KafkaReference):
    """Apache Kafka for tests: small brokers, and options of Java that favor a quick start."""

    settings = SMALL_BROKER

    def __init__(self) -> None:
        super().__init__(QUICK_START)

    def _logging_options(self, log: Path, level: str) -> list[str]:
        # Configuring Log4j's usual logger would load six hundred classes.
        package = "org.apache.logging.log4j"
        return [
            f"-Dlog4j2.loggerContextFactory={package}.simple.SimpleLoggerContextFactory",
            f"-D{package}.simplelog.logFile={log}",
            f"-D{package}.simplelog.level={level}",
        ]


def install_jars(libs: Path, dependencies: list[tuple[str, str, str]]) -> None:
    """Creates ``libs`` with the jars of these (group, artifact, version) and all that they need.

    Raises
    ------
    KafkaMissing
        If Maven is missing or fails.
    """
    maven = shutil.which("mvn")
    if maven is None:
        raise KafkaMissing("Apache Kafka is not installed, and Maven is missing")
    listing = "".join(
        f"<dependency><groupId>{group}</groupId><artifactId>{artifact}</artifactId>"
        f"<version>{version}</version></dependency>"
        for group, artifact, version in dependencies
    )
    cache = libs.parents[1]
    cache.mkdir(parents=True, exist_ok=True)
    with (
        (cache / "maven.lock").open("w") as lock,
        tempfile.TemporaryDirectory(prefix="pabal-maven-") as directory,
    ):
        # One lock for all installations: concurrent downloads corrupt Maven's own repository.
        fcntl.flock(lock, fcntl.LOCK_EX)
        if any(libs.glob("*.jar")):
            return
        pom = Path(directory) / "pom.xml"
        pom.write_text(
            '<project xmlns="http://maven.apache.org/POM/4.0.0">'
            "<modelVersion>4.0.0</modelVersion><groupId>pabal</groupId>"
            "<artifactId>reference</artifactId><version>1</version><packaging>pom</packaging>"
            f"<dependencies>{listing}</dependencies></project>"
        )
        partial = libs.with_name(f"libs.{os.getpid()}")
        result = subprocess.run(
            [maven, "-B", "-q", "-f", str(pom), "dependency:copy-dependencies"]
            + ["-DincludeScope=runtime", f"-DoutputDirectory={partial}"],
            env={**os.environ, "MAVEN_OPTS": " ".join([*QUICK_START, os.getenv("MAVEN_OPTS", "")])},
            capture_output=True,
            text=True,
            timeout=600,
            check=False,
        )
        if result.returncode != 0:
            shutil.rmtree(partial, ignore_errors=True)
            raise KafkaMissing(f"Maven could not install Apache Kafka: {result.stdout[-500:]}")
        partial.rename(libs)


class KafkaNode:
    """A node of Apache Kafka, started in a temporary directory that was formatted for it.

    Parameters
    ----------
    kafka : KafkaReference
        The installation.
    properties : mapping
        Its ``server.properties``. Without ``log.dirs``, it has the directory `log_dir`.
    format_arguments : str
        Further arguments of ``kafka-storage format``.
    cluster_id : str
        The cluster that the node belongs to.
    heap : str
        The maximum heap size of Java, if the node has its own JVM.
    start : bool
        If false, the directory is only formatted.
    """

    def __init__(
        self,
        kafka: KafkaReference,
        properties: Mapping[str, str],
        *format_arguments: str,
        cluster_id: str = CLUSTER_ID,
        heap: str = "1g",
        start: bool = True,
    ) -> None:
        self.directory = watchdog.make_directory()
        self.log_dir = self.directory / "data"
        self._process: subprocess.Popen[bytes] | None = None
        self._host = kafka._host
        file = self._file = self.directory / "server.properties"
        settings = {"log.dirs": str(self.log_dir), **kafka.settings, **properties}
        file.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        java = kafka._command(heap, self.directory / "server.log", "info")
        self._command = [*java, "kafka.Kafka", str(file)]
        try:
            formatted = kafka.tool(
                "kafka.tools.StorageTool",
                *("format", "--cluster-id", cluster_id, "--config", str(file), *format_arguments),
            )
            if formatted.returncode != 0:
                raise KafkaMissing(f"Kafka's format failed: {formatted.stdout}{formatted.stderr}")
            if start:
                self.start()
        except BaseException:
            self.close()
            raise

    @property
    def pid(self) -> int:
        """The id of the process."""
        if self._process is None:
            raise RuntimeError("the node is not running")
        return self._process.pid

    @property
    def is_running(self) -> bool:
        """Whether the node was started and not stopped since."""
        return self._process is not None

    def start(self) -> None:
        """Starts the node on its directory."""
        if self._host is not None:
            self._process = self._host.start(self._file)
            return
        self._process = subprocess.Popen(
            self._command,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )

    def wait(self, port: int, timeout: float = 90) -> None:
        """Waits until the broker is alive according to its own metadata."""
        assert self._process is not None
        wait_until_served(port, self._process, timeout)

    def stop(self) -> None:
        """Shuts the node down cleanly."""
        self._end(signal.SIGTERM)

    def kill(self) -> None:
        """Ends the node with SIGKILL."""
        if self._host is not None:
            raise RuntimeError("a node that shares its JVM cannot be killed")
        self._end(signal.SIGKILL)

    def close(self) -> None:
        """Ends the node and removes its directory."""
        self._end(signal.SIGKILL)
        watchdog.remove_directory(self.directory)

    def _end(self, sent: signal.Signals) -> None:
        process, self._process = self._process, None
        if process is None:
            return
        if self._host is not None:
            self._host.stop(self._file)
        else:
            process.send_signal(sent)
            process.wait(60)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class KafkaBroker(KafkaNode):
    """A combined broker and controller on loopback ports, which accepts clients at once."""

    def __init__(
        self,
        kafka: KafkaReference,
        config: Mapping[str, str],
        heap: str,
        *,
        cluster_id: str = CLUSTER_ID,
        start: bool = True,
    ) -> None:
        self.port, controller_port = free_ports(2)
        controller = f"127.0.0.1:{controller_port}"
        properties = {
            "process.roles": "broker,controller",
            "node.id": "1",
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.bootstrap.servers": controller,
            "offsets.topic.replication.factor": "1",
            "transaction.state.log.replication.factor": "1",
            "transaction.state.log.min.isr": "1",
            "share.coordinator.state.topic.replication.factor": "1",
            "share.coordinator.state.topic.min.isr": "1",
            **with_listeners(config, self.port, controller_port),
        }
        super().__init__(
            kafka, properties, "--standalone", cluster_id=cluster_id, heap=heap, start=start
        )

    @property
    def bootstrap_servers(self) -> str:
        """``host:port`` for clients."""
        return f"127.0.0.1:{self.port}"

    def start(self) -> None:
        """Starts the broker on its directory and waits until it is ready."""
        super().start()
        self.wait(self.port)

    @contextlib.contextmanager
    def replaced_by_pabal(self, config: Mapping[str, str] | None = None) -> Iterator[ServerProcess]:
        """Stops the broker, and runs ``pabal-server`` on its directory and port."""
        self.stop()
        server = ServerProcess(
            {
                "process.roles": "broker,controller",
                "node.id": "1",
                "listeners": f"PLAINTEXT://{self.bootstrap_servers},CONTROLLER://127.0.0.1:0",
                "controller.listener.names": "CONTROLLER",
                "log.dirs": str(self.log_dir),
                **FEW_PARTITIONS,
                **(config or {}),
            }
        )
        server.wait(60)
        try:
            yield server
        finally:
            server.stop(60)


def with_listeners(config: Mapping[str, str], port: int, controller_port: int) -> dict[str, str]:
    """Returns ``config`` with the listeners PLAINTEXT and CONTROLLER before those that it has."""
    usual = f"PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller_port}"
    return {**config, "listeners": f"{usual},{config.get('listeners', '')}".rstrip(",")}


def wait_until_served(port: int, process: subprocess.Popen[bytes], timeout: float) -> None:
    """Waits until the broker lists itself in its response to Metadata version 1."""
    request = b"\x00\x00\x00\x15\x00\x03\x00\x01\x00\x00\x00\x07\x00\x05probe\x00\x00\x00\x00"
    request = len(request[4:]).to_bytes(4, "big") + request[4:]
    deadline = time.monotonic() + timeout
    while time.monotonic() < deadline:
        if process.poll() is not None:
            raise RuntimeError(f"the broker exited with {process.returncode} before it was ready")
        try:
            with socket.create_connection(("127.0.0.1", port), 1) as connection:
                connection.settimeout(2)
                connection.sendall(request)
                reply = connection.recv(12)
            if len(reply) == 12 and int.from_bytes(reply[8:12], "big") > 0:
                return
        except OSError:
            pass
        time.sleep(0.05)
    raise TimeoutError(f"the broker on port {port} is not ready after {timeout} s")


_reservations: collections.deque[socket.socket] = collections.deque()


def free_ports(count: int) -> list[int]:
    """Ports of 127.0.0.1 for servers that set SO_REUSEADDR, as pabal and Java do.

    A socket that never listens reserves each of the last 64 ports, so the kernel gives them to no
    other test while their server is starting or down.
    """
    sockets = [socket.socket() for _ in range(count)]
    for each in sockets:
        each.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        each.bind(("127.0.0.1", 0))
    ports = [each.getsockname()[1] for each in sockets]
    _reservations.extend(sockets)
    _release_ports(keep=64)
    return ports


def consecutive_ports(count: int) -> list[int]:
    """Like `free_ports`, but each port follows the previous one."""
    while True:
        (first,) = free_ports(1)
        try:
            for port in range(first + 1, first + count):
                _reservations.append(each := socket.socket())
                with socket.socket() as probe:  # With the option, it might share a reserved port.
                    probe.bind(("127.0.0.1", port))
                each.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                each.bind(("127.0.0.1", port))
        except (OSError, OverflowError):
            continue
        return list(range(first, first + count))


@atexit.register
def _release_ports(keep: int = 0) -> None:
    while len(_reservations) > keep:
        _reservations.popleft().close()


@functools.cache
def _java_version(java: str) -> int:
    said = subprocess.run([java, "-version"], capture_output=True, text=True, check=False).stderr
    found = re.search(r'version "(\d+)', said)
    return int(found[1]) if found else 0
