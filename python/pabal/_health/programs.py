"""Finds the stream programs of a cluster by their topics, and those that have failed."""

import json
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from pabal._health.finding import Finding, summed, unchecked
from pabal._health.lag import Groups
from pabal._health.layout import Layout
from pabal.admin._links.commit_log import SUFFIX, is_program_key
from pabal.errors import KafkaError
from pabal.tables._search.topic_search import newest

__all__ = ["Programs", "of_failure", "of_programs", "read_programs"]


class Programs(NamedTuple):
    """The programs that have a topic.

    Attributes
    ----------
    ids : frozenset of str
    failures : mapping of str to str
        The error with which an instance has ended, unless another one has started since.
    unread : mapping of str to str
        For what may be further programs, why their topics could not be read.
    verdicts : mapping of str to bool
        By the id of a topic, whether it is a program's.
    """

    ids: frozenset[str]
    failures: Mapping[str, str]
    unread: Mapping[str, str]
    verdicts: Mapping[str, bool]


def read_programs(
    connection: Mapping[str, Any], layout: Layout, timeout: float, previous: Programs | None = None
) -> Programs:
    """Read the topics of programs. The ``previous`` reading tells which topics those are."""
    verdicts, failures, unread = dict(previous.verdicts if previous else {}), {}, {}

    def last(topic: str, **options: Any) -> tuple[bytes | None, bytes | None] | None:
        found = newest(topic=topic, limit=1, timeout=timeout, **options, **connection)
        if not found and found.report.problems:
            raise KafkaError(next(iter(found.report.problems.values())))
        return (found[0].key, found[0].value) if found else None

    candidates = {
        name.removesuffix(SUFFIX): topic
        for name, topic in layout.topics.items()
        if name.endswith(SUFFIX) and len(topic.partitions) <= 2
    }
    for program, topic in candidates.items():
        if any(one.leader < 0 for one in topic.partitions):  # A search would wait in vain.
            unread[program] = f"a partition of {topic.name} has no leader"
            continue
        try:
            # Any topic may be named like a program's, and be large, so its newest record decides.
            if topic.id not in verdicts and (record := last(topic.name)):
                verdicts[topic.id] = is_program_key(record[0])
            if verdicts.get(topic.id) and (record := last(topic.name, key=b"failure", partition=0)):
                with suppress(ValueError, LookupError, TypeError):  # A start has removed it.
                    failures[program] = str(json.loads(record[1] or b"")["error"])
        except KafkaError as error:
            unread[program] = str(error)
    ids = frozenset(program for program, topic in candidates.items() if verdicts.get(topic.id))
    return Programs(ids, failures, unread, verdicts)


def of_programs(programs: Programs, groups: Groups | None) -> Iterator[Finding]:
    """Yield the findings about failed programs."""
    failed = [of_failure(name, error, groups) for name, error in programs.failures.items()]
    yield from summed(failed, "programs have failed")
    yield from unchecked("program", "some stream programs", "program", programs.unread.values())


def of_failure(program: str, error: str, groups: Groups | None) -> Finding:
    """Return the finding about one of the `Programs.failures`."""
    group = groups.groups.get(program) if groups else None
    reason = error.partition("\n")[0].rstrip(".")
    advice = "Remove the cause, and start it again."
    if group and group.description.members:
        text = f"An instance of program {program} has failed: {reason}."
        return Finding("warning", "program", text, advice, "program", program)
    text = f"Program {program} has failed: {reason}."
    return Finding("problem", "program", text, advice, "program", program)
