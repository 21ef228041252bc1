"""pabal shares descriptors and threads with its host program, and survives a lack of them."""

import os
import resource
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest

import pabal

HERE = Path(__file__).parent
FD_SETSIZE = 1024
FOREVER = 10**9


def run(program: str, *arguments: object, **environment: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, HERE / program, *map(str, arguments)]
    done = subprocess.run(
        command, env=os.environ | environment, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done


@pytest.fixture(scope="module")
def refusing_system(tmp_path_factory: pytest.TempPathFactory) -> str:
    if sys.platform != "linux":
        pytest.skip("the preloaded library is for Linux")
    library = tmp_path_factory.mktemp("preload") / "refusing_system.so"
    source = HERE / "refusing_system.cc"
    subprocess.run(["c++", "-shared", "-fPIC", "-o", library, source, "-ldl"], check=True)
    return f"{os.environ.get('LD_PRELOAD', '')} {library}"


needs_memfd = pytest.mark.skipif(not hasattr(os, "memfd_create"), reason="conda's Python lacks it")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("function", "refused", "outcome"),
    [
        ("accept4", 1, "2 worked"),  # The first two calls reserve ports.
        ("epoll_create1", 1, "raise the limit with ulimit -n"),
        ("epoll_ctl", 1, "epoll cannot watch"),
        ("eventfd", 1, "cannot open a descriptor for the client"),
        pytest.param("memfd_create", 1, "0 worked", marks=needs_memfd),
        ("mmap", 1, "cannot allocate memory"),
        ("open", 1, "too many open files"),
        ("opendir", 1, "too many open files"),
        ("pipe2", 1, "0 worked"),
        ("pthread_create", FOREVER, "cannot start the thread pabal-0"),
        ("socket", 1, "cannot listen on"),
        ("timerfd_create", 1, "raise the limit with ulimit -n"),
    ],
)
def test_each_refused_call_is_survived(
    refusing_system: str, function: str, refused: int, outcome: str
) -> None:
    step = 7 if function == "open" else 1  # There are about 130 of these calls.
    outcomes = run("refused_program.py", function, refused, step, LD_PRELOAD=refusing_system).stdout
    assert len(outcomes.splitlines()) > 1, "no call was refused"
    assert outcome in outcomes


@pytest.mark.skipif(resource.getrlimit(resource.RLIMIT_NOFILE)[1] < 4096, reason="too few files")
def test_a_cluster_leaves_most_numbers_that_select_can_watch() -> None:
    def descriptors() -> set[tuple[int, int]]:
        """Numbers with their inodes, because the cluster reuses a number that becomes free."""
        found = set()
        for number in (int(one.name) for one in Path("/dev/fd").iterdir()):
            with suppress(OSError):  # It was closed meanwhile, as that of the listing is.
                found.add((number, os.fstat(number).st_ino))
        return found

    earlier = descriptors()
    with pabal.Cluster() as cluster, cluster.producer() as producer:
        cluster.create_topic("orders", partitions=600)
        for partition in range(600):
            producer.send("orders", b"tea", partition=partition)
        producer.flush()
        opened = {number for number, _ in descriptors() - earlier}
        assert len(opened) > 600
        assert sum(number < FD_SETSIZE for number in opened) < 300


def test_a_cluster_works_under_gevent() -> None:
    assert not run("gevent_program.py").stderr
