"""Whatever has happened to a node's files, its dry run gives the verdict of its start."""

import os
import random
import re
import shutil
import subprocess
import threading
from contextlib import suppress

import pytest

import pabal
from pabal.cluster._process import ServerProcess
from pabal.errors import PabalError
from support.clients_world import eventually
from support.dry_run import assert_agree, dry_run
from support.seed import SEED
from support.server_processes import CLUSTER_ID, PATIENCE, Servers, start
from support.volume import small_volume, take_the_last_bytes

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can give files away")

PRIVILEGES = "-dac_override,-dac_read_search,-fowner"
AS_PLAIN_USER = ["setpriv", f"--inh-caps={PRIVILEGES}", f"--bounding-set={PRIVILEGES}"]
METADATA = "a/__cluster_metadata-0"
OVERWRITE = "printf XXXX | dd bs=1 conv=notrunc status=none"
# A shell command that changes the log directories a and b, and whether the node starts after it.
STATES = {
    "unchanged": ("true", True),
    "foreign metadata folder": (f"chown -R 4000 {METADATA}", False),
    "foreign metadata segment": (f"chown 4000 {METADATA}/*.log", False),
    "foreign lock": ("chown 4000 a/.lock", False),
    "foreign second directory": ("chown -R 4000 b", True),
    "damaged metadata": (f"{OVERWRITE} seek=400 of=$(ls {METADATA}/*.log)", False),
    "short metadata": (f"truncate -s 1000 {METADATA}/*.log", False),
    "torn metadata": (f"printf XXXX >> $(ls {METADATA}/*.log)", True),
    "damaged metadata epochs": (f"echo XXXX > {METADATA}/leader-epoch-checkpoint", True),
    "no metadata": (f"rm -r {METADATA}", False),
    "damaged quorum-state": (f"{OVERWRITE} of={METADATA}/quorum-state", False),
    "folder for a file": (f"cd {METADATA}; rm *.metadata; mkdir partition.metadata", False),
    "no quorum-state": (f"rm {METADATA}/quorum-state", True),
    "partition twice": ("cp -a a/orders-? b", False),
    "damaged records": (f"{OVERWRITE} seek=70 of=$(ls a/orders-?/*.log)", True),
}


class StoppedNode:
    """A node that has had records in two log directories, of which a copy is kept."""

    def __init__(self, servers, root, ending):
        self.live, self._saved = root / "live", root / "saved"
        settings = {"log.dirs": f"{self.live}/a,{self.live}/b", "log.flush.interval.messages": "1"}
        settings["log.segment.delete.delay.ms"] = "0"
        (server,) = servers.cluster("broker,controller", settings=settings)
        start(server)
        with pabal.Cluster.connect(server.address) as cluster:
            orders = cluster.create_topic("orders", partitions=2)
            places = {("orders", 0, 0): f"{self.live}/a", ("orders", 1, 0): f"{self.live}/b"}
            cluster.admin().alter_replica_log_dirs(places)  # The controller chooses at random.
            folders = [self.live / "a/orders-0", self.live / "b/orders-1"]
            eventually(lambda: sorted(self.live.glob("*/orders-*")) == folders)
            for partition in (0, 1):
                # The first write may be flushed. The second goes to the commit journal.
                for value in ("tea", "coffee"):
                    orders.write([value], partition=partition)
        getattr(server, ending)()
        self.properties = server.properties
        shutil.copytree(self.live, self._saved)

    def restore(self):
        shutil.rmtree(self.live)
        shutil.copytree(self._saved, self.live)

    def verdicts(self):
        """Returns the dry run, which must change nothing, and the error of the start."""
        before = state_of(self.live)
        dry = dry_run(self.properties, launcher=AS_PLAIN_USER)
        assert state_of(self.live) == before
        process = ServerProcess(self.properties, CLUSTER_ID, (), AS_PLAIN_USER)
        try:
            process.wait(PATIENCE)
        except PabalError as failure:
            return dry, failure
        process.kill()
        return dry, None


def state_of(folder):
    return {path: (path.stat().st_ctime_ns, path.stat().st_size) for path in folder.rglob("*")}


@pytest.fixture(scope="module", params=["stop", "kill"])
def stopped(request, tmp_path_factory):
    root = tmp_path_factory.mktemp("node")
    with Servers(root) as servers:
        yield StoppedNode(servers, root, request.param)


@pytest.fixture
def node(stopped):
    stopped.restore()
    return stopped


@pytest.mark.parametrize("name", STATES)
def test_the_dry_run_refuses_in_the_words_of_the_start(node, name):
    command, starts = STATES[name]
    subprocess.run(command, shell=True, cwd=node.live, check=True)
    dry, failure = node.verdicts()
    assert (failure is None) == starts, failure
    assert_agree(dry, failure)


def give_away(node, pattern):
    (path,) = node.live.glob(pattern)
    os.chown(path, 4000, 4000)
    return path


def assert_refused(node, path):
    dry = dry_run(node.properties, launcher=AS_PLAIN_USER)
    assert dry.returncode == 1
    assert re.search(f"cannot be used.*{re.escape(str(path))}", dry.stderr.splitlines()[-1])


def test_a_partition_of_another_user_is_refused(node):
    assert_refused(node, give_away(node, "a/orders-?"))


@pytest.mark.parametrize("stopped", ["stop"], indirect=True)
def test_a_segment_of_another_user_is_refused(node):
    assert_refused(node, give_away(node, "a/orders-?/*.log"))


@pytest.mark.parametrize("stopped", ["kill"], indirect=True)
def test_a_node_starts_without_a_directory_whose_journal_needs_a_foreign_segment(node):
    path = give_away(node, "a/orders-?/*.log")
    dry, failure = node.verdicts()
    assert (dry.returncode, failure) == (0, None)
    assert re.search(f"cannot be used.*{re.escape(str(path))}", dry.stderr)


def test_a_store_that_cannot_be_read_has_the_same_effect_on_both(node):
    for path in node.live.glob(f"{METADATA}/pabal-store/MANIFEST*"):
        os.chown(path, 4000, 4000)
        path.chmod(0o600)
    assert_agree(*node.verdicts())


def test_other_voters_than_the_directory_has_are_refused(node):
    voters = node.properties["controller.quorum.voters"]
    properties = node.properties | {"controller.quorum.voters": f"{voters},1@127.0.0.1:1"}
    assert "but controller.quorum.voters names" in dry_run(properties).stderr


@pytest.mark.parametrize("count", [10, pytest.param(400, marks=pytest.mark.exhaustive)])
def test_the_dry_run_passes_no_harm_that_stops_the_start(node, count):
    rng = random.Random(SEED)
    for _ in range(count):
        node.restore()
        paths = sorted(node.live.rglob("*"))
        path, harm = rng.choice(paths), rng.choice(["give away", "hide", "delete", "overwrite"])
        if harm in ("give away", "hide"):
            os.chown(path, 4000, 4000)
            path.chmod(path.stat().st_mode & (0o700 if harm == "hide" else 0o755))
        elif path.is_dir():
            shutil.rmtree(path)
        elif harm == "delete":
            path.unlink()
        else:
            with path.open("r+b") as file:
                file.seek(rng.randint(0, min(path.stat().st_size, 5000)))
                file.write(rng.randbytes(4))
        dry, failure = node.verdicts()
        assert dry.returncode in (0, 1), (harm, path, dry.stderr)
        # The start meets some foreign files only after it has become ready.
        is_stricter = "cannot be used" in dry.stderr and harm in ("give away", "hide")
        assert is_stricter or bool(dry.returncode) == bool(failure), (harm, path, dry, failure)


@pytest.mark.parametrize("has_reserve", [True, False])
def test_a_full_disk_is_refused_unless_it_has_a_reserve(tmp_path, has_reserve):
    with small_volume(tmp_path, 64), Servers(tmp_path) as servers:
        node = StoppedNode(servers, tmp_path, "stop")
        for reserve in [] if has_reserve else node.live.glob("*/.reserve"):
            reserve.unlink()
        take_the_last_bytes(tmp_path / "ballast")
        dry, failure = node.verdicts()
        assert (dry.returncode == 0) == has_reserve, dry
        # Without a reserve, the start depends on how much room the files' last blocks have.
        assert not (has_reserve and failure), failure


def test_a_disk_without_inodes_is_refused(tmp_path):
    with small_volume(tmp_path, 64), Servers(tmp_path) as servers:
        node = StoppedNode(servers, tmp_path, "kill")
        volume = os.statvfs(tmp_path)
        limit = f"remount,nr_inodes={volume.f_files - volume.f_ffree}"
        subprocess.run(["mount", "-o", limit, tmp_path], check=True)
        if not os.statvfs(tmp_path).f_files or os.statvfs(tmp_path).f_ffree:
            pytest.skip("this kernel does not limit the inodes of a tmpfs")
        dry, failure = node.verdicts()
        assert (dry.returncode, "no space left" in dry.stderr) == (1, True), dry
        assert failure


def test_a_server_that_keeps_replacing_its_metadata_files_passes(tmp_path):
    settings = {"metadata.log.max.record.bytes.between.snapshots": "1"}
    is_over = threading.Event()

    def change_metadata():
        with pabal.Admin(server.address) as admin, suppress(PabalError):
            while not is_over.wait(0.01):
                admin.alter_quotas({"user": "alice"}, {"producer_byte_rate": random.randint(1, 99)})

    with Servers(tmp_path) as servers:
        (server,) = servers.cluster("broker,controller", settings=settings)
        start(server)
        changer = threading.Thread(target=change_metadata)
        changer.start()
        try:
            for _ in range(10):
                assert_agree(dry_run(server.properties), None)
        finally:
            is_over.set()
            changer.join()
