"""Runs a program against a cluster."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Literal

if TYPE_CHECKING:
    from typing_extensions import Unpack

    from pabal.cluster import Cluster
    from pabal.streams.program import Streams
    from pabal.streams.settings import StreamsSettings

__all__ = ["Running"]


class Running:
    """An instance of a program, which runs in the background until it is stopped."""


def start(
    program: Streams, servers: str | Sequence[str] | Cluster, **settings: Unpack[StreamsSettings]
) -> Running:
    """Carry out `Streams.start`."""
    raise NotImplementedError


def run(
    program: Streams,
    servers: str | Sequence[str] | Cluster,
    *,
    until: Literal["end"] | None = None,
    **settings: Unpack[StreamsSettings],
) -> None:
    """Carry out `Streams.run`."""
    raise NotImplementedError
