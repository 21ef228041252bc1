"""The command ``pabal connect``."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from urllib.request import Request, urlopen

import pytest

from pabal import Cluster
from pabal._cli.cli import main
from pabal.connect import Connectors, Worker
from python.connect.samples import Values, send, values_of
from python.connect.shop_database import Shop

Run = Callable[..., str]


@pytest.fixture
def run(
    cluster: Cluster,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    caplog: pytest.LogCaptureFixture,
) -> Run:
    """Runs the command in this process."""
    monkeypatch.chdir(tmp_path)
    # The command changes these two, and the fixtures set them back.
    monkeypatch.setattr(sys, "path", sys.path.copy())
    caplog.set_level("INFO", logger="pabal")

    def call(line: str, status: int = 0) -> str:
        found = main(["connect", *line.split(), "-b", cluster.bootstrap_servers])
        output, errors = capsys.readouterr()
        assert found == status, errors
        return errors if status else output

    return call


@pytest.fixture
def spawn(cluster: Cluster, tmp_path: Path) -> Run:
    """Runs the command in a new process."""

    def call(line: str, status: int = 0) -> str:
        words = ["pabal", "connect", *line.split(), "-b", cluster.bootstrap_servers]
        done = subprocess.run(
            [sys.executable, "-m", *words],
            cwd=tmp_path,
            capture_output=True,
            encoding="utf-8",
            check=False,
            timeout=120,
        )
        assert done.returncode == status and "Traceback" not in done.stderr, done.stderr
        return done.stderr if status else done.stdout

    return call


def test_the_quick_start_of_kafka_connect(
    cluster: Cluster, run: Run, spawn: Run, tmp_path: Path
) -> None:
    files = {
        "worker.properties": "value.converter=org.apache.kafka.connect.json.JsonConverter",
        "in.properties": "name=in\nconnector.class=FileStreamSource\nfile=in.txt\ntopic=lines",
        "out.json": '{"connector.class": "FileStreamSink", "file": "out.txt", "topics": "lines"}',
    }
    for name, text in {**files, "in.txt": "tea"}.items():
        (tmp_path / name).write_text(text)
    names = " ".join(files)
    assert "in: ok" in run(f"check {names}")
    assert cluster.topics() == {} and not (tmp_path / "out.txt").exists()
    spawn(f"run {names} --once")
    (tmp_path / "in.txt").write_text(lines := 'tea\n[INFO] milk\n{"cups": 2}\n')
    assert [
        one["tasks"][0]["records"] for one in json.loads(run(f"run {names} --once --json"))
    ] == [2, 2]
    run(f"run {names} --once --resnapshot in")
    assert (tmp_path / "out.txt").read_text() == lines * 2
    assert json.loads(values_of(cluster, "lines")[0])["payload"] == "tea"


def test_the_converters_of_a_worker_file_apply_to_rest(cluster: Cluster, tmp_path: Path) -> None:
    (file := tmp_path / "worker.properties").write_text(
        f"bootstrap.servers={cluster.bootstrap_servers}\n"
        "value.converter=org.apache.kafka.connect.json.JsonConverter"
    )
    (lines := tmp_path / "in.txt").write_text("tea\n")
    body = json.dumps({"connector.class": "FileStreamSource", "file": str(lines), "topic": "lines"})
    command = [sys.executable, "-m", "pabal", "connect", "run", file, "--rest", "0"]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as process:
        try:
            url = process.stderr.readline().split()[-1] + "/connectors/in/config"
            headers = {"Content-Type": "application/json"}
            urlopen(Request(url, body.encode(), headers, method="PUT"), timeout=60).close()
            with Connectors(cluster.bootstrap_servers) as connectors:
                connectors.wait_until_caught_up()
        finally:
            process.terminate()
    assert json.loads(values_of(cluster, "lines")[0])["payload"] == "tea"


def test_a_lasting_error_ends_a_single_run(spawn: Run, tmp_path: Path) -> None:
    (folder := tmp_path / "etc").mkdir()
    (folder / "shop.toml").write_text('[connectors.in]\nclass = "shop:Down"')
    (folder / "shop.py").write_text(
        "from pabal.connect import Source\n"
        "class Down(Source):\n"
        "    def read(self, offset=None): raise ConnectionError('shop is down')\n"
        "    check = read\n"
    )
    assert "connector in: ConnectionError: shop is down" in spawn("check etc/shop.toml", 1)
    errors = spawn("run etc/shop.toml --once --retries 1", 1)
    assert "connector in failed: ConnectionError" in errors


def test_check_finds_a_wrong_client_setting(run: Run, tmp_path: Path) -> None:
    (tmp_path / "shop.toml").write_text(
        'client.compresion = "zstd"\nconnectors.out = {class = "lines", path = "a", topics = "a"}'
    )
    assert "did you mean compression?" in run("check shop.toml", 1)


def test_check_prints_any_path_in_an_ascii_locale(
    spawn: Run, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("LC_ALL", "C")
    monkeypatch.setenv("PYTHONUTF8", "0")
    (tmp_path / "shop.toml").write_text(
        'connectors.out = {class = "lines", path = "Zoë", topics = "a"}', encoding="utf-8"
    )
    assert "Zoë" in spawn("check shop.toml")


def test_commands_reach_a_worker_through_topics(cluster: Cluster, worker: Worker, run: Run) -> None:
    worker.create("shop", Values(["a", "b"]))
    worker.wait_until_caught_up()
    assert "did you mean shop?" in run("pause shp", 1)
    run("stop shop")
    assert re.search(r"shop +source +STOPPED +1 +2", run("list"))
    assert 'class = "python.connect.samples:Values"' in run("describe shop")
    assert '"value": 1' in run('offsets shop --set {"partition":{},"offset":{"value":1}}')
    run("resume shop")
    worker.wait_until_caught_up()
    assert values_of(cluster) == [b"a", b"b", b"b"]
    run("delete shop")
    assert worker.statuses() == {}


def test_a_single_run_fails_for_rejected_rows_and_for_tables_that_it_leaves_out(
    shop: Shop, run: Run, tmp_path: Path
) -> None:
    (tmp_path / "shop.toml").write_text(f"""
        [connectors.shop]
        class = "postgres"
        dsn = "{shop.source["dsn"]}"
        [connectors.copy]
        class = "sqlite"
        path = "copy.db"
        topics = ["shop.public.t"]
    """)
    assert re.search(r"copy +sink +RUNNING +1 +3 +0", run("run shop.toml --once"))
    assert "sends t again when it runs" in run("snapshot shop t")
    assert re.search(r"copy +sink +RUNNING +1 +3 +0", run("run shop.toml --once"))
    send(shop.cluster, ["no row"], "shop.public.t")
    assert "connector copy has rejected 1 record" in run("run shop.toml --once", 1)
    shop.run("create table u (id int)")
    assert "shop has a problem with public.u" in run("run shop.toml --once", 1)
    run("delete shop --release --file shop.toml")


def test_a_single_run_fails_for_records_that_were_deleted_unread(
    cluster: Cluster, run: Run, tmp_path: Path
) -> None:
    (tmp_path / "copy.toml").write_text("""
        [connectors.copy]
        class = "sqlite"
        path = "copy.db"
        topics = ["orders"]
    """)
    orders = cluster.create_topic("orders", exist_ok=True)
    orders.write([{"id": 1}], partition=0)
    run("run copy.toml --once")
    orders.write([{"id": 2}, {"id": 3}], partition=0)
    with cluster.admin() as admin:
        admin.delete_records({("orders", 0): 2})
    said = run("run copy.toml --once", 1)
    assert "copy has missed up to 1 record" in said and "in Python" in said
    run("run copy.toml --once")
