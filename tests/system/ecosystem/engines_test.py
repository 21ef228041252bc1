"""The guide's jobs for Spark and Flink give exact totals although they and the brokers are killed.

`make check-engines` installs Spark and runs these tests.
"""

import os
import re
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import psutil
import pytest

import pabal
from support.kafka import QUICK_START, install_jars
from support.manual import blocks, read_page
from system.ecosystem.programs import Service, java_command

SPARK_HOME = os.getenv("PABAL_SPARK_HOME", "")

pytestmark = [
    pytest.mark.exhaustive,
    pytest.mark.reference,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(not SPARK_HOME, reason="SPARK AND FLINK NOT TESTED: `make check-engines`"),
]

PAGE = read_page("guides/spark-and-flink")
GUESTS = [f"guest-{number}" for number in range(12)]
LOOPBACK = "127.0.0.1"
FLINK = "2.2.1"
FLINK_JARS = [
    ("org.apache.flink", "flink-clients", FLINK),
    ("org.apache.flink", "flink-connector-base", FLINK),
    ("org.apache.flink", "flink-connector-kafka", "5.0.0-2.2"),
    ("org.apache.flink", "flink-json", FLINK),
    ("org.apache.flink", "flink-table-api-java-bridge", FLINK),
    ("org.apache.flink", "flink-table-planner-loader", FLINK),
    ("org.apache.flink", "flink-table-runtime", FLINK),
    ("org.slf4j", "slf4j-simple", "1.7.36"),
]
FLINK_HOSTS = ("jobmanager.bind-host", "taskmanager.bind-host", "rest.bind-address", "rest.address")


class Cafe:
    """The guide's two topics. In each round, every guest orders one cup."""

    def __init__(self, cluster: pabal.Cluster) -> None:
        self.cluster = cluster
        self.round_count = 0
        self._orders = cluster.create_topic("orders", partitions=3, replication_factor=3)
        self._totals = cluster.create_topic("totals", partitions=3, replication_factor=3)

    def save_example(self, language: str, name: str) -> None:
        (code,) = blocks(PAGE, language)
        assert "localhost:9092" in code
        code = code.replace("localhost:9092", self.cluster.bootstrap_servers)
        Path(name).write_text(code, encoding="utf-8")

    def updates(self) -> list[list[int]]:
        """Returns the committed totals of each guest, oldest first."""
        rows = sorted(self._totals.read(), key=lambda row: row.offset)
        return [[row.value["cups"] for row in rows if row.key == guest] for guest in GUESTS]

    def has_counted(self, round_count: int) -> bool:
        return all(totals and totals[-1] >= round_count for totals in self.updates())

    def order_until_progress(self, job: Service) -> None:
        """Orders until the job has counted a new round, so that later rounds are under way."""
        first_new_round = self.round_count + 1

        def order_and_check() -> bool:
            self._orders.write([{"guest": guest, "cups": 1} for guest in GUESTS], key="guest")
            self.round_count += 1
            return self.has_counted(first_new_round)

        job.wait_until(order_and_check)


@pytest.fixture
def cafe(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Cafe]:
    monkeypatch.chdir(tmp_path)
    with pabal.Cluster(brokers=3, isolation="process") as cluster:
        yield Cafe(cluster)


def addresses_of(job: Service) -> set[str]:
    """Returns the local addresses of all sockets of the job and its children."""
    parent = psutil.Process(job.process.pid)
    pids = {parent.pid, *(child.pid for child in parent.children(recursive=True))}
    sockets = [socket for socket in psutil.net_connections() if socket.pid in pids]
    return {socket.laddr.ip.removeprefix("::ffff:") for socket in sockets}


def run_with_kills(cafe: Cafe, command: Callable[[], list[str]]) -> None:
    """Kills each broker and then the job. A second run of the job counts the remaining orders."""
    with Service(command(), port=0, log=Path("first.log")) as job:
        cafe.order_until_progress(job)
        assert addresses_of(job) == {LOOPBACK}
        for broker in cafe.cluster.brokers:
            broker.kill()
            cafe.order_until_progress(job)
            broker.start()
            cafe.cluster.wait_until_in_sync()
            cafe.order_until_progress(job)
    with Service(command(), port=0, log=Path("second.log")) as job:
        cafe.order_until_progress(job)
        job.wait_until(lambda: cafe.has_counted(cafe.round_count))


def java_options(folder: Path) -> list[str]:
    """A killed JVM leaves its temporary files behind, so they go into the test's folder."""
    return [*QUICK_START, f"-Djava.io.tmpdir={folder}"]


def test_the_newest_totals_of_spark_are_exact(
    cafe: Cafe, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    ((group, artifact, version),) = re.findall(r"--packages (\S+):(\S+):(\S+)", PAGE)
    libs = Path.home() / ".cache" / "pabal" / f"spark-{version}" / "libs"
    install_jars(libs, [(group, artifact, version)])
    monkeypatch.setenv("SPARK_HOME", SPARK_HOME)
    monkeypatch.setenv("SPARK_LOCAL_IP", LOOPBACK)
    monkeypatch.setenv("PYSPARK_PYTHON", sys.executable)
    cafe.save_example("python", "totals.py")
    command = [
        *(f"{SPARK_HOME}/bin/spark-submit", "--master", "local[2]", "--jars", f"{libs}/*"),
        *("--conf", "spark.ui.enabled=false", "--conf", "spark.sql.shuffle.partitions=2"),
        *("--driver-java-options", " ".join(java_options(tmp_path)), "totals.py"),
    ]
    run_with_kills(cafe, lambda: command)
    for totals in cafe.updates():
        assert totals == sorted(totals)
        assert totals[-1] == cafe.round_count
    with cafe.cluster.admin() as admin:
        assert not admin.list_groups()


@pytest.mark.filterwarnings("ignore:.*Open transactions hide")
def test_flink_commits_each_update_once(cafe: Cafe, tmp_path: Path) -> None:
    java = java_command(f"flink-sql-{FLINK}", FLINK_JARS, java_options(tmp_path))
    checkpoints = tmp_path / "checkpoints"
    cafe.save_example("sql", "totals.sql")

    def command() -> list[str]:
        settings = [f"{name}={LOOPBACK}" for name in FLINK_HOSTS]
        settings += ["parallelism.default=2", f"execution.checkpointing.dir={checkpoints.as_uri()}"]
        if complete := list(checkpoints.glob("*/chk-*/_metadata")):
            newest = max(complete, key=lambda path: int(path.parent.name.removeprefix("chk-")))
            settings.append(f"execution.state-recovery.path={newest.as_uri()}")
        return [*java, str(Path(__file__).with_name("FlinkSql.java")), "totals.sql", *settings]

    run_with_kills(cafe, command)
    for totals in cafe.updates():
        assert totals == list(range(1, cafe.round_count + 1))
