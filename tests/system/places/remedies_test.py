"""Where a place lacks something, pabal does without it, or names the cause and the remedy."""

import re
import sys

import pytest

import pabal
from pabal._host.ports import free_port
from pabal.cluster._process import ServerProcess
from pabal.errors import PabalError
from system.places.sandboxes import no_home, run, with_mounts

PABAL = [sys.executable, "-m", "pabal"]
STREAM_PROGRAM = """
import sys
from pabal import streams

program = streams.Streams("copy", bootstrap_servers=sys.argv[1])
program.stream("orders").to("copies")
program.start()
"""

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="the places are those of Linux")


@pytest.mark.parametrize("home", [[], ["HOME=/"], ["HOME=/nonexistent"]])
def test_without_a_home_a_background_cluster_names_the_variable(home, tmp_path):
    done = run([*no_home(tmp_path), *home, *PABAL, "cluster", "up", "--port", "0"], tmp_path)
    assert done.returncode == 1
    assert re.fullmatch(r"pabal: .*: set XDG_STATE_HOME to a folder .*\n", done.stdout)


def test_without_a_home_a_stream_program_names_the_variable(cluster, tmp_path):
    cluster.create_topic("orders").write([{"cups": 2}])
    program = [sys.executable, "-c", STREAM_PROGRAM, cluster.bootstrap_servers]
    done = run([*no_home(tmp_path), "HOME=/", *program], tmp_path)
    assert "set XDG_STATE_HOME" in done.stdout.splitlines()[-1]


def test_without_a_writable_folder_a_cluster_names_the_variable(tmp_path):
    program = [sys.executable, "-c", "import os, pabal; os.chdir('/'); pabal.Cluster()"]
    done = run([*no_home(tmp_path), "TMPDIR=/", *program], tmp_path)
    assert "set TMPDIR" in done.stdout.splitlines()[-1]


@pytest.mark.parametrize(
    "words",
    [
        ["-c", "import pabal; pabal.Cluster().close(); pabal.Cluster(isolation='process')"],
        ["-m", "pabal", "cluster", "up", "--port", "0"],
    ],
)
def test_without_proc_a_server_asks_for_it(words, tmp_path):
    place = with_mounts("no /proc", "mount -t tmpfs empty /proc")
    done = run([*place, sys.executable, *words], tmp_path, XDG_STATE_HOME=str(tmp_path))
    assert "/proc is not mounted: run `mount -t proc" in done.stdout.splitlines()[-1]


@pytest.mark.parametrize("hosts", ["::1 localhost", ""])
def test_localhost_leads_to_a_local_cluster_whatever_the_hosts_file_says(hosts, cluster, tmp_path):
    (tmp_path / "hosts").write_text(hosts + "\n")
    (tmp_path / "nsswitch.conf").write_text("hosts: files\n")
    mounts = (f"mount --bind {tmp_path / name} /etc/{name}" for name in ("hosts", "nsswitch.conf"))
    address = cluster.bootstrap_servers.replace("127.0.0.1", "localhost")
    done = run([*with_mounts("a hosts file", *mounts), *PABAL, "topic", "list", "-b", address])
    assert done.returncode == 0, done.stdout


@pytest.mark.parametrize("limit", [40, 64, 84])
def test_a_cluster_in_a_process_with_too_few_files_names_the_limit(limit, tmp_path):
    program = "import pabal; pabal.Cluster(brokers=3, timeout=5).close()"
    done = run(["prlimit", f"--nofile={limit}", sys.executable, "-c", program], tmp_path)
    assert "ulimit -n" in done.stdout


def start_server(folder, shards, limit):
    with free_port() as port:
        properties = {
            "process.roles": "broker,controller",
            "node.id": "0",
            "log.dirs": str(folder),
            "listeners": f"PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:{port}",
            "controller.listener.names": "CONTROLLER",
            "pabal.shards": str(shards),
        }
    server = ServerProcess(properties, launcher=["env", "MALLOC_ARENA_MAX=1", "prlimit", limit])
    server.wait(60)
    return server


@pytest.mark.parametrize(
    ("limit", "remedy"),
    # The limit of threads does not apply to root, so the memory for their stacks runs out instead.
    [("--nofile=256", "ulimit -n"), (f"--as={1 << 30}", "ulimit -u.*ulimit -v")],
)
def test_a_server_with_too_many_shards_for_a_limit_names_both(limit, remedy, tmp_path):
    with pytest.raises(PabalError, match=f"{remedy}.* set pabal.shards to less than 192"):
        start_server(tmp_path, 192, limit)


def test_a_server_whose_shards_leave_no_files_for_clients_names_them(tmp_path, cluster):
    server = start_server(tmp_path, 70, "--nofile=256")
    try:
        with pytest.raises((PabalError, TimeoutError)):
            pabal.Cluster.connect(f"127.0.0.1:{server.port}", timeout=1)
        cluster.wait_until(lambda: "set pabal.shards to less than 70" in server.log_tail())
    finally:
        server.kill()
