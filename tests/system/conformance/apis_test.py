"""Compares pabal's responses with those of Apache Kafka 4.4, value by value. Each script sends
requests in every advertised version of an API. Values that always differ (ids, ports, wording) are
ignored; all other deviations are listed in the scripts.

Kafka's responses are stored in ``kafka_answers/``, so the comparison needs no Java. Where Java is
installed, Kafka is queried again. ``PABAL_REWRITE=1`` in the environment stores its responses.
"""

from __future__ import annotations

import os
import re
import time
from collections.abc import Callable, Iterator

import pytest

from support.kafkas_retention import seven_day_cluster
from support.wire import Plain, Wire
from system.conformance.answers import as_json, differing, keep, kept, normal
from system.conformance.scripts import (
    SCRIPTS,
    Script,
    groups,
    metadata,
    records,
    remove_topics,
    security,
    settings,
    share_groups,
    share_records,
    share_state,
    streams,
    telemetry,
    topics,
)

# Importing them registers their scripts.
FAMILIES = (metadata, topics, settings, records, groups, streams, security, telemetry)
FAMILIES += (share_groups, share_records, share_state)


def run(
    function: Script, port: int, pass_time: Callable[[float], None] = time.sleep
) -> dict[str, Plain]:
    with Wire(port) as wire:
        remove_topics(wire)
        answers = {}
        topic_ids: dict[str, str] = {}
        for label, answer in function(wire):
            if label == "topic ids":
                topic_ids.update(answer)
                continue
            if label == "seconds pass":
                pass_time(answer)
                continue
            assert label not in answers
            answers[label] = normal(answer, topic_ids)
        return answers


def ports() -> tuple[int, int] | None:
    """Ports of brokers that already run: PABAL_CONFORMANCE_PORTS=Kafka's,pabal's."""
    text = os.environ.get("PABAL_CONFORMANCE_PORTS")
    if not text:
        return None
    first, second = re.split(r"[, ]+", text)
    return int(first), int(second)


@pytest.fixture(scope="module")
def kafka_port(request: pytest.FixtureRequest) -> int:
    given = ports()
    return given[0] if given else int(request.getfixturevalue("kafka_broker").port)


@pytest.fixture(scope="module")
def pabal_broker() -> Iterator[tuple[int, Callable[[float], None]]]:
    """The port, and a function that lets so many seconds pass."""
    given = ports()
    if given:
        yield given[1], time.sleep
        return
    import pabal

    with seven_day_cluster(config={"node.id": 1}) as cluster:
        yield int(cluster.bootstrap_servers.rpartition(":")[2]), cluster.clock.advance


@pytest.mark.parametrize("function", SCRIPTS, ids=lambda function: function.__name__)
def test_pabal_responds_as_kafka_does(
    function: Script, pabal_broker: tuple[int, Callable[[float], None]]
) -> None:
    found = differing(kept(function), as_json(run(function, *pabal_broker)))
    assert not found, found


@pytest.mark.exhaustive
@pytest.mark.reference
@pytest.mark.parametrize("function", SCRIPTS, ids=lambda function: function.__name__)
def test_kafkas_stored_responses_are_current(function: Script, kafka_port: int) -> None:
    answers = as_json(run(function, kafka_port))
    if os.environ.get("PABAL_REWRITE"):
        keep(function, answers)
    assert answers == kept(function)
