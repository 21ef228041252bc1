"""A stream processing program: its sources, its settings, and the ways to run it."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Literal

from pabal import _core

__all__ = ["Streams"]


class Streams:
    """A stream processing program."""

    def __init__(
        self,
        id: str,
        *,
        dead_letters: str | None = None,
        on_error: Literal["skip", "stop"] | Callable[[_core.Failure], object] | None = None,
        servers: str | None = None,
        **settings: Any,
    ) -> None:
        self.id = id
        self.dead_letters = dead_letters
        self.on_error = on_error
        self.servers = servers
        self.settings = settings

    def plan(self) -> _core.Plan:
        """Return the program as the engine runs it."""
        raise NotImplementedError
