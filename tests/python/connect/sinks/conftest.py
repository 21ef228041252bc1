"""Empty targets for the tests of sinks."""

from __future__ import annotations

import http.client
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from python.connect.sinks import targets
from python.connect.sinks.targets import Target

S3_SERVER = """
import sys
from moto.server import ThreadedMotoServer

server = ThreadedMotoServer("127.0.0.1", 0, verbose=False)
server.start()
print(server.get_host_and_port()[1], flush=True)
sys.stdin.read()
server.stop()
"""


@pytest.fixture(scope="session")
def s3_port() -> Iterator[int]:
    """The server has a process of its own: old versions of deltalake wait for it with the GIL."""
    pytest.importorskip("moto", reason="NOT TESTED WITH S3: moto is not installed")
    command = [sys.executable, "-c", S3_SERVER]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
        yield int(server.stdout.readline())


@pytest.fixture(scope="session")
def s3(s3_port: int) -> Iterator[dict[str, str]]:
    """The settings for an S3 server on loopback with the bucket `lake`.

    They are complete, so that no library looks for a region or credentials elsewhere.
    """
    with closing(http.client.HTTPConnection("127.0.0.1", s3_port)) as connection:
        connection.request("PUT", "/lake")
        assert connection.getresponse().status == 200
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("AWS_EC2_METADATA_DISABLED", "true")
        patch.setenv("AWS_REGION", "us-east-1")
        patch.setenv("NO_PROXY", "127.0.0.1")
        yield {
            "endpoint": f"http://127.0.0.1:{s3_port}",
            "region": "us-east-1",
            "access_key_id": "dummy-id",
            "secret_access_key": "dummy-secret",
        }


@pytest.fixture
def make_target(
    request: pytest.FixtureRequest, tmp_path: Path
) -> Iterator[Callable[[str], Target]]:
    """Returns a new target for a name in `targets.ALL`."""
    with ExitStack() as stack:
        yield lambda name: stack.enter_context(
            closing(targets.make(name, tmp_path, request.getfixturevalue))
        )


@pytest.fixture
def target(kind: str, make_target: Callable[[str], Target]) -> Target:
    """The target that the test's parameter `kind` names."""
    return make_target(kind)
