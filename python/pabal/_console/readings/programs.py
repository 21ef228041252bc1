"""Finds Streams programs, and reads what they have stored about themselves in the cluster.

The addresses of their instances come from records, so the console never connects to them.
"""

from typing import NamedTuple

from pabal._console.readings import subjects
from pabal._console.source import TIMEOUT
from pabal._console.watch import Reading, subject
from pabal._health.programs import Programs, read_programs
from pabal.admin._links.commit_log import SUFFIX
from pabal.errors import PabalError
lazy from pabal.streams._building.changes import StoreDescription
lazy from pabal.streams._live.clients import Clients
lazy from pabal.streams._live.program_topic import ProgramTopic

__all__ = ["Program", "found_programs", "program"]


class Program(NamedTuple):
    """The entries of a program's topic, including those of earlier versions."""

    stores: "list[StoreDescription]"
    topics: list[str]
    urls: list[str]


@subject(every=5.0)
def found_programs(reading: Reading) -> Programs:
    """The ids of the programs, and the errors of those that have failed."""
    layout = reading.need(subjects.layout)
    return read_programs(reading.source.connection, layout, TIMEOUT, reading.last.value)


@subject(every=10.0)
def program(reading: Reading, program_id: str) -> Program:
    """The stores, internal topics and addresses of one of the `found_programs`."""
    settings = {**reading.source.connection, "default_api_timeout_ms": TIMEOUT * 1000}
    with Clients(settings.pop("bootstrap_servers"), settings) as clients:
        topic = ProgramTopic(clients, program_id, {program_id + SUFFIX})
    try:
        return Program(topic.stores, topic.topics, topic.urls)
    except KeyError, TypeError, AttributeError:
        raise PabalError(f"the topic {topic.name} has records that describe no program") from None
