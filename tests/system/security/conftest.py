from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from system.security.listeners import Serve, serving


@pytest.fixture
def serve(tmp_path: Path) -> Iterator[Serve]:
    """Starts a server with a security protocol and settings."""
    with ExitStack() as stack:
        yield lambda protocol, config: stack.enter_context(serving(tmp_path, protocol, config))
