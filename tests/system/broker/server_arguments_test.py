"""``pabal-server``: its arguments, and its properties files as people save them."""

import signal
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from pabal._cli.dump import documents
from pabal._host.programs import native_program
from pabal._protocol.properties import read_properties

SERVER = str(native_program("pabal-server"))
PABAL = [sys.executable, "-m", "pabal"]
CLUSTER_ID = "MkU3OEVBNTcwNTJENDM2Qg"
SAVED: dict[str, Callable[[str], bytes]] = {
    "byte order mark": lambda text: text.encode("utf-8-sig"),
    "CRLF": lambda text: text.replace("\n", "\r\n").encode(),
    "CR": lambda text: text.replace("\n", "\r").encode(),
    "Latin-1": lambda text: text.encode("latin-1"),
    "Latin-1 in a comment": lambda text: b"# gr\xf6\xdfer\n" + text.encode(),
    "blanks": lambda text: text.replace("=", " \t").replace("\n", " \n  ").encode(),
    "continued lines": lambda text: text.replace("=", "=\\\n    ").encode(),
    "escapes": lambda text: text.replace(".id", "\\u002eid").replace("ä", "\\u00e4").encode(),
}


def settings(folder: Path) -> str:
    return (
        "process.roles=broker,controller\nnode.id=3\ncontroller.listener.names=CONTROLLER\n"
        "listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0\n"
        f"log.dirs={folder}/dätä\npabal.shards=1\n"
    )


@pytest.fixture
def file(tmp_path: Path) -> Path:
    path = tmp_path / "server.properties"
    path.write_text(settings(tmp_path), "utf-8")
    return path


def ready_line(*command: str | Path) -> str:
    """Starts a server, and shuts it down once it is ready."""
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as server:
        try:
            assert server.stdout
            return server.stdout.readline()
        finally:
            server.send_signal(signal.SIGTERM)


def refusal(*arguments: str | Path) -> str:
    done = subprocess.run(
        [SERVER, *arguments], capture_output=True, text=True, timeout=60, check=False
    )
    assert done.returncode != 0
    return done.stderr


def formatted(*arguments: str | Path) -> None:
    subprocess.run([SERVER, "--format", *arguments], timeout=60, check=True)


@pytest.mark.parametrize(
    "program", [[SERVER], [*PABAL, "broker"], [*PABAL, "kafka-server-start.sh"]]
)
def test_the_file_needs_no_option(program: list[str], file: Path, tmp_path: Path) -> None:
    overrides = ["--override", "node.id=7", "--override", f"log.dirs={tmp_path}/other"]
    formatted(file, *overrides)
    assert ready_line(*program, file, *overrides).startswith("ready port=")
    assert read_properties(tmp_path / "other/meta.properties")["node.id"] == "7"


@pytest.mark.parametrize("way", SAVED)
def test_all_readers_take_a_file_as_it_was_saved(way: str, file: Path, tmp_path: Path) -> None:
    file.write_bytes(SAVED[way](settings(tmp_path)))
    assert read_properties(file)["log.dirs"].strip() == f"{tmp_path}/dätä"
    formatted("--override", "num.partitions=2", file, "--cluster-id", CLUSTER_ID)

    meta = tmp_path / "dätä/meta.properties"
    written = read_properties(meta)
    assert (written["node.id"], written["cluster.id"]) == ("3", CLUSTER_ID)
    meta.write_bytes(SAVED[way](meta.read_text("utf-8")))
    assert [one["properties"] for one in documents(meta)] == [written]
    assert f"belongs to the cluster {CLUSTER_ID}, not to" in refusal(file, "--cluster-id", "other")


def test_a_character_that_java_escapes_as_two_halves(file: Path, tmp_path: Path) -> None:
    file.write_text(f"{settings(tmp_path)}log.dirs={tmp_path}/\\ud83c\\udf75", "utf-8")
    formatted(file)
    assert (tmp_path / "\N{TEACUP WITHOUT HANDLE}/meta.properties").exists()


def test_a_formatted_directory_starts_with_its_id(file: Path) -> None:
    formatted(file, "--cluster-id", CLUSTER_ID)
    assert ready_line(SERVER, file).endswith(f"cluster.id={CLUSTER_ID}\n")


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--config", "other.properties"], "excludes"),
        (["other.properties"], "other.properties"),
        (["--override", "node.id"], "NAME=VALUE"),
        (["--cluster-id", ""], "invalid --cluster-id"),
        (["--cluster-id", f"{CLUSTER_ID}\r"], "invalid --cluster-id"),
        (["--format", "--add-scram", "SCRAM-SHA-256=[name=ann,password=x]"], "excludes"),
    ],
)
def test_wrong_arguments(arguments: list[str], message: str, file: Path) -> None:
    assert message in refusal(file, *arguments)
    assert list(file.parent.iterdir()) == [file]


def test_an_error_names_the_file_and_the_line(file: Path) -> None:
    file.write_bytes(b"# Windows\r\n\r\nlog.dirs=C:\\users\r\n")
    assert f"{file}: line 3: log.dirs has a malformed \\uXXXX escape" in refusal(file)


def test_a_unit_file_cannot_ask_to_format_at_each_start(file: Path, tmp_path: Path) -> None:
    command = [Path(sys.executable).with_name("pabal-server"), file, "--format-at-start"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert (done.returncode, list(tmp_path.iterdir())) == (2, [file])
    assert "run --format once" in done.stderr
