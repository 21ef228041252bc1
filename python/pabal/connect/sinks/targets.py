"""What all exactly-once sinks share: the names of tables and columns, and their errors."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import TypeVar

from pabal.connect.api import ConfigError
from pabal.connect.tasks.blocked_topics import Blocked
from pabal.records import TopicPartition
from pabal.rows.changes import KEY_COLUMNS, OPERATION, ROW_KEY, TABLE, Headers

T = TypeVar("T")

# The columns that files and lakes have besides the fields of a row.
METADATA = ("_topic", "_partition", "_offset", "_timestamp", "_key", "_op", "_unchanged")
COMMENT = "Created by a pabal sink"  # It marks the tables whose types a sink may change.


class Fenced(Exception):
    """Another task has written a partition. The worker reads the target's offsets again."""

    def __init__(self, partition: TopicPartition) -> None:
        super().__init__(
            f"another task has written {partition.topic}-{partition.partition} in the meantime; "
            "this batch was dropped, and writing continues at the target's offset"
        )


@contextmanager
def blocking(partitions: Iterable[TopicPartition], *errors: type[Exception]) -> Iterator[None]:
    """Let a fault of one table or folder stop only its partitions."""
    errors += (ConfigError, PermissionError, NotADirectoryError)
    try:
        yield
    except Blocked:
        raise
    except errors as error:
        raise Blocked(partitions, str(error)) from error


class SharedTargets:
    """Warns of rows from several topics or tables that meet in one table."""

    def __init__(self, template: object) -> None:
        self._is_template = "{topic}" in str(template) or "{table}" in str(template)
        self._topics: dict[str, str] = {}  # The first topic of each table.
        self._seen: set[str] = set()
        self._origins: dict[str, bytes] = {}  # The first table that each topic had changes of.

    def check(
        self, topics: Iterable[str], table_of: Callable[[str], str], log: logging.Logger
    ) -> None:
        """Look at the topics that are new."""
        for topic in sorted(set(topics) - self._seen) if self._is_template else ():
            self._seen.add(topic)
            if (other := self._topics.setdefault(table := table_of(topic), topic)) != topic:
                log.warning(
                    "topics %s and %s both go to table %s, where rows with equal keys cannot be "
                    "told apart; use {topic} in the table's name to separate them",
                    *(other, topic, table),
                )

    def check_origin(self, topic: str, headers: Headers, warn: Callable[[str], None]) -> None:
        """Look at the headers of a record whose key is taken to identify its row."""
        named = dict(headers)
        # A program's table has the headers of whichever input has changed.
        if not (origin := named.get(TABLE)) or KEY_COLUMNS in named or ROW_KEY in named:
            return
        if OPERATION in named and (first := self._origins.setdefault(topic, origin)) != origin:
            both = b" and ".join(sorted((first, origin))).decode(errors="replace")
            warn(
                f"{topic} has changes of the tables {both}, whose rows replace each other if "
                "their keys are equal; write them to separate topics, or add a column that tells "
                "them apart to the key"
            )


def table_name(template: str, topic: str) -> str:
    """Return ``template`` with its placeholders replaced.

    Examples
    --------
    >>> table_name("{topic} {table}", "shop.public.orders")
    'shop_public_orders orders'
    """
    whole = topic.replace(".", "_")
    return template.replace("{topic}", whole).replace("{table}", topic.rpartition(".")[2] or whole)


def without_metadata_names(fields: dict[str, T]) -> dict[str, T]:
    """Return ``fields`` with an underscore after each name that `METADATA` has, too.

    Examples
    --------
    >>> without_metadata_names({"id": 1, "_key": 2})
    {'id': 1, '_key_': 2}
    """
    if fields.keys().isdisjoint(METADATA):
        return fields
    return {f"{name}_" if name.rstrip("_") in METADATA else name: fields[name] for name in fields}
