"""The requests of the conformance tests: generators that send each advertised version of an API and
yield each response with a label. Each module covers one family of APIs; importing it registers its
scripts.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator

from support.wire import Plain, Wire

Script = Callable[[Wire], Iterator[tuple[str, Plain]]]

SCRIPTS: list[Script] = []


def script(function: Script) -> Script:
    SCRIPTS.append(function)
    return function


def remove_topics(wire: Wire) -> None:
    """Deletes the topics of earlier scripts."""
    while names := [
        topic["name"]
        for topic in wire.ask("metadata", 9, topics=None)["topics"]
        if not topic["is_internal"]
    ]:
        wire.ask("delete_topics", 5, topic_names=names, timeout=10_000)
