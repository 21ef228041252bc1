"""Finds Streams programs, and reads what they have stored about themselves in the cluster.

The addresses of their instances come from records, so the console never connects to them.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, NamedTuple

from pabal._console.readings import subjects
from pabal._console.source import TIMEOUT, Source
from pabal._console.watch import Reading, subject
from pabal.admin._links.commit_log import is_program_key
from pabal.errors import KafkaError, PabalError
from pabal.tables._search.topic_search import newest

if TYPE_CHECKING:
    from pabal.streams._building.changes import StoreDescription

__all__ = ["Found", "Program", "found_programs", "program"]

_ENDING = "-program"


class Found(NamedTuple):
    """The ids of the programs, and for further ids why their topics could not be read."""

    ids: frozenset[str]
    unread: Mapping[str, str]


class Program(NamedTuple):
    """The entries of a program's topic, including those of earlier versions."""

    stores: list[StoreDescription]
    topics: list[str]
    urls: list[str]


def _verdicts(source: Source) -> dict[str, bool]:
    """By the id of a topic, whether it is a program's."""
    return {}


@subject(every=5.0)
def found_programs(reading: Reading) -> Found:
    """Any topic may be named like a program's, and be large, so its newest record decides."""
    verdicts, ids, unread = reading.source.kept(_verdicts), set(), {}
    for name, topic in reading.need(subjects.layout).topics.items():
        if not name.endswith(_ENDING) or len(topic.partitions) > 2:
            continue
        if topic.id not in verdicts:
            try:
                last = newest(topic=name, limit=1, timeout=TIMEOUT, **reading.source.connection)
                if last:
                    verdicts[topic.id] = is_program_key(last[0].key)
                elif last.report.problems:
                    unread[name.removesuffix(_ENDING)] = last.report.problems[0]
            except KafkaError as error:
                unread[name.removesuffix(_ENDING)] = str(error)
        if verdicts.get(topic.id):
            ids.add(name.removesuffix(_ENDING))
    return Found(frozenset(ids), unread)


@subject(every=10.0)
def program(reading: Reading, program_id: str) -> Program:
    """The stores, internal topics and addresses of one of the `found_programs`."""
    # These are slow to import.
    from pabal.streams._live.clients import Clients
    from pabal.streams._live.program_topic import ProgramTopic

    settings = {**reading.source.connection, "default_api_timeout_ms": TIMEOUT * 1000}
    with Clients(settings.pop("bootstrap_servers"), settings) as clients:
        topic = ProgramTopic(clients, program_id, {program_id + _ENDING})
    try:
        return Program(topic.stores, topic.topics, topic.urls)
    except KeyError, TypeError, AttributeError:
        raise PabalError(f"the topic {topic.name} has records that describe no program") from None
