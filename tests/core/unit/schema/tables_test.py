"""Compares errors.table and configs.table with Kafka's own classes."""

from __future__ import annotations

import re
from pathlib import Path

import configs
import errors
import pytest

from support.kafka import KafkaReference

pytestmark = pytest.mark.reference

# Kafka can change these settings while it runs (listeners, verification of transactions); pabal
# reads them at start.
STATIC_HERE = {
    "listeners",
    "listener.security.protocol.map",
    "transaction.partition.verification.enable",
}

# pabal does not allow zero for these times, because it would cause a busy loop.
AT_LEAST_ONE_HERE = {
    "controller.quorum.election.backoff.max.ms",
    "controller.quorum.election.timeout.ms",
    "controller.quorum.fetch.timeout.ms",
    "controller.quorum.request.timeout.ms",
    "controller.quorum.retry.backoff.ms",
}
# Kafka declares these together with its quotas instead of its settings.
QUOTAS = {
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
    "replica.alter.log.dirs.io.max.bytes.per.second",
}
# Kafka's authorizer reads these without declaring them.
OF_THE_AUTHORIZER = {"super.users", "allow.everyone.if.no.acl.found"}
# Kafka 4.5 has these (KIP-1395).
OF_A_LATER_KAFKA = {f"share.release.backoff.{name}" for name in ("mode", "ms", "max.ms")}
# Kafka supports this setting without documenting it.
KEPT_BY_KAFKA_ONLY = {"unclean.leader.election.interval.ms"}


@pytest.fixture(scope="module")
def facts(kafka: KafkaReference) -> list[list[str]]:
    done = kafka.tool(str(Path(__file__).with_name("Facts.java")))
    assert done.returncode == 0, done.stderr
    return [line.split("\t") for line in done.stdout.splitlines()]


@pytest.fixture(scope="module")
def table(schema_dir: Path) -> tuple[list[configs.ConfigRow], list[tuple[str, str, str]]]:
    return configs.read(schema_dir / "configs.table")


def kafka_settings(facts: list[list[str]]) -> dict[tuple[str, str], list[str]]:
    """Type, default and validator by scope and name, without internal settings."""
    return {
        (row[0], row[1]): row[2:5]
        for row in facts
        if row[0] in ("broker", "group", "topic")
        and (row[5] == "false" or row[1] in KEPT_BY_KAFKA_ONLY)
    }


def test_errors_equal_kafkas(facts: list[list[str]], schema_dir: Path) -> None:
    kafkas = [(int(row[1]), row[2], row[3] == "true") for row in facts if row[0] == "error"]
    ours = [
        (row.code, row.kafka_name, row.retriable)
        for row in errors.read(schema_dir / "errors.table")
    ]
    assert ours == sorted(kafkas)


def test_every_setting_of_kafka_is_listed(
    facts: list[list[str]], table: tuple[list[configs.ConfigRow], list[tuple[str, str, str]]]
) -> None:
    rows, known = table
    named = {(row.scope, row.name) for row in rows} | {(scope, name) for scope, name, _ in known}
    assert set(kafka_settings(facts)) - named == set()
    assert {name for name in named if name[1].startswith("pabal.")} <= {
        (row.scope, row.name) for row in rows
    }


def test_types_defaults_and_bounds_equal_kafkas(
    facts: list[list[str]], table: tuple[list[configs.ConfigRow], list[tuple[str, str, str]]]
) -> None:
    # Internal settings, too.
    kafkas = {(row[0], row[1]): row[2:5] for row in facts}
    undeclared = QUOTAS | OF_THE_AUTHORIZER | OF_A_LATER_KAFKA
    for row in table[0]:
        if row.name.startswith("pabal.") or row.name in undeclared:
            continue
        kind, default, validator = kafkas[row.scope, row.name]
        assert row.type.upper() == kind, row.name
        assert ("required" if row.required else row.default or "") == (
            "" if default == "null" else default
        ), row.name
        if bounds := re.match(r"\[(-?\d+),\.\.\.(?:,(-?\d+))?\]", validator):
            high = int(bounds[2]) if bounds[2] else None
            low = 1 if row.name in AT_LEAST_ONE_HERE else int(bounds[1])
            assert (row.low, row.high) == (low, high), row.name
        elif words := re.fullmatch(r"\[(\w[\w, ]*)\]", validator):
            assert sorted(row.allowed) == sorted(words[1].split(", ")), row.name


def test_topic_settings_fall_back_as_in_kafka(
    facts: list[list[str]], table: tuple[list[configs.ConfigRow], list[tuple[str, str, str]]]
) -> None:
    kafkas = {
        row[1]: [(name, int(unit)) for name, unit in zip(row[2::2], row[3::2], strict=True)]
        for row in facts
        if row[0] == "synonyms"
    }
    for row in table[0]:
        if row.scope == "topic":
            assert row.synonyms == kafkas.get(row.name, []), row.name


def test_dynamic_settings_equal_kafkas(
    facts: list[list[str]], table: tuple[list[configs.ConfigRow], list[tuple[str, str, str]]]
) -> None:
    dynamic = {row[1] for row in facts if row[0] == "dynamic"}
    for row in table[0]:
        is_kafkas = row.scope == "broker" and not row.name.startswith("pabal.")
        if is_kafkas and row.name not in STATIC_HERE:
            assert (row.update != "read-only") == (row.name in dynamic), row.name
