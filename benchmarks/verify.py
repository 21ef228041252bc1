"""``pabal connect verify`` of a table of PostgreSQL and its copies, beside the table's snapshot.

Each step is one command, including its start. CPU time is that of the command, the broker and the
database server together.
"""

import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import pabal
from benchmarks.change_capture import INSERT, TABLE
from benchmarks.report import Report
from python.connect.databases import Postgres

ROWS = 1_000_000


def family_cpu_seconds(pid: int) -> float:
    """CPU time of a process and of all that it has started, also of those that have ended."""
    try:
        ticks = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:15]
        lists = [path.read_text() for path in Path(f"/proc/{pid}/task").glob("*/children")]
    except FileNotFoundError, ProcessLookupError:
        return 0.0
    own = sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")
    return own + sum(family_cpu_seconds(int(child)) for child in " ".join(lists).split())


def measured(cluster: pabal.Cluster, *arguments: str | Path) -> dict[str, float]:
    """Runs a command of ``pabal connect``, and returns its figures."""
    command = [sys.executable, "-m", "pabal", "connect", *arguments]
    began, cpu = time.perf_counter(), family_cpu_seconds(os.getpid())
    process = subprocess.Popen([*command, "-b", cluster.bootstrap_servers], stdout=sys.stderr)
    _, process.returncode, usage = os.wait4(process.pid, 0)
    assert process.returncode == 0
    return {
        "seconds": time.perf_counter() - began,
        "CPU seconds": family_cpu_seconds(os.getpid()) - cpu,
        "peak memory, MB": usage.ru_maxrss / 1024,
    }


def measure(report: Report, cluster: pabal.Cluster, server: Postgres, folder: Path) -> None:
    """Copies a table into its topic and from there into tables, and verifies each."""
    shop = server.create_database()
    with server.connect(shop) as database:
        database.execute(f"{TABLE}; {INSERT.format(rows=ROWS)}")
        database.execute("vacuum orders")
    source, sink = folder / "shop.toml", folder / "copy.toml"
    source.write_text(f'[connectors.shop]\nclass = "postgres"\ndsn = "{server.dsn(shop)}"\n')
    topic = measured(cluster, "run", "--once", source)
    places = {
        "postgres": f'dsn = "{server.dsn(server.create_database())}"',
        "sqlite": f"path = {json.dumps(str(folder / 'copy.db'))}",
    }
    for kind, place in places.items():
        settings = f'class = "{kind}"\n{place}\ntopics_pattern = "shop.*"'
        sink.write_text(f"[connectors.{kind}]\n{settings}\n")
        table = measured(cluster, "run", "--once", sink)
        verify = measured(cluster, "verify", kind, "--file", source, "--file", sink)
        for figure, value in verify.items():
            report.add(f"{kind}: {figure}", "pabal", value)
        for figure in ("seconds", "CPU seconds"):
            snapshots = {"topic": topic[figure], "copy": topic[figure] + table[figure]}
            for target, spent in snapshots.items():
                what = f"{kind}: {figure} / those of the snapshot into the {target}"
                report.add(what, "pabal", verify[figure] / spent, "≤ 2")


def run(runs: int) -> None:
    """Prints the table."""
    report = Report("Verifying a million rows")
    for _ in range(runs):
        with (
            pabal.Cluster(isolation="process") as cluster,
            Postgres() as server,
            tempfile.TemporaryDirectory() as folder,
        ):
            measure(report, cluster, server, Path(folder))
    report.print()
