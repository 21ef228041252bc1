"""Runs `pabal-server --dry-run`, and compares its verdict with that of a real start.

As a plugin (`pytest -p support.dry_run`), it does so for each server that the tests start.
"""

import re
import subprocess
import weakref

import pytest

from pabal._host.programs import FORMAT_AT_START
from pabal.cluster._process import ServerProcess, properties_text, server_program
from pabal.errors import PabalError

# What a dry run cannot know: other processes, and what other nodes answer.
UNFORESEEABLE = re.compile(
    "Address already in use|is in use by|exited with -|"
    "the controller rejected|could not register within|is registered and running"
)
SLIP = "this node would start, but ignore a setting"


def dry_run(properties, *arguments, launcher=(), founds=True):
    """With ``founds``, it tries the start of a `ServerProcess`, which formats empty directories."""
    formatting = [FORMAT_AT_START] * founds
    return subprocess.run(
        [*launcher, server_program(), *formatting, "--dry-run", *arguments, "/dev/stdin"],
        input=properties_text(properties),
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )


def assert_agree(dry, failure):
    """``failure`` is the error of the real start, or None if the server has become ready."""
    if dry.returncode == 0 or SLIP in dry.stderr:
        assert not failure or UNFORESEEABLE.search(str(failure)), f"the dry run missed: {failure}"
        return
    reason = re.sub(r"^pabal-server: (this node would not start: )?", "", _last_line(dry.stderr))
    assert failure, f"only the dry run refuses: {reason}"
    reason = re.sub("(?<=the store cannot be read).*", "", reason)  # RocksDB has its own words.
    assert _letters(reason) in _letters(str(failure)), (reason, failure)


def _last_line(text):
    return text.rstrip().rpartition("\n")[2]


def _letters(text):
    """The server's log puts its reason in quotes, with escapes."""
    return re.sub(r"\W", "", text)


@pytest.fixture(scope="session", autouse=True)
def dry_run_before_each_start():
    begin, wait = ServerProcess.__init__, ServerProcess.wait
    verdicts = weakref.WeakKeyDictionary()

    def begin_after_dry_run(server, properties, cluster_id=None, arguments=(), launcher=(), **more):
        if not launcher:  # A launcher may run another version, or limit the server's resources.
            given_id = ["--cluster-id", cluster_id] if cluster_id else []
            verdicts[server] = dry_run(properties, *given_id, *arguments)
        begin(server, properties, cluster_id, arguments, launcher, **more)

    def wait_and_compare(server, timeout):
        dry = verdicts.pop(server, None)
        try:
            wait(server, timeout)
        except PabalError as failure:
            if dry:
                assert_agree(dry, failure)
            raise
        if dry:
            assert_agree(dry, None)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(ServerProcess, "__init__", begin_after_dry_run)
        patch.setattr(ServerProcess, "wait", wait_and_compare)
        yield
