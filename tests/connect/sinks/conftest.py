"""Empty targets for the tests of sinks."""

from __future__ import annotations

import http.client
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from connect.sinks import targets
from connect.sinks.targets import Target


@pytest.fixture(scope="session")
def s3() -> Iterator[dict[str, str]]:
    """The settings for an S3 server on loopback with the bucket `lake`.

    They are complete, so that no library looks for a region or credentials elsewhere.
    """
    pytest.importorskip("moto", reason="NOT TESTED WITH S3: moto is not installed")
    from moto.server import ThreadedMotoServer

    server = ThreadedMotoServer("127.0.0.1", 0, verbose=False)
    server.start()
    _, port = server.get_host_and_port()
    with closing(http.client.HTTPConnection("127.0.0.1", port)) as connection:
        connection.request("PUT", "/lake")
        assert connection.getresponse().status == 200
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("AWS_EC2_METADATA_DISABLED", "true")
        patch.setenv("AWS_REGION", "us-east-1")
        patch.setenv("NO_PROXY", "127.0.0.1")
        yield {
            "endpoint": f"http://127.0.0.1:{port}",
            "region": "us-east-1",
            "access_key_id": "dummy-id",
            "secret_access_key": "dummy-secret",
        }
    server.stop()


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
