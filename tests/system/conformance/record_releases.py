"""Starts each release of Kafka that ``like_kafka`` imitates, and stores its answers and
``cpp/schema/releases.table``. Needs Java; run ``python -m system.conformance.record_releases`` in
``tests/``.
"""

from collections.abc import Iterator, Mapping
from itertools import groupby
from pathlib import Path

from pabal._protocol.record_layouts import APIS
from support.wire import Plain, Wire
from system.conformance.answers import keep
from system.conformance.release_clients import client_answers
from system.conformance.releases import (
    RELEASES,
    TOPIC_NAME,
    Session,
    answers_at,
    real_broker,
    release_answers,
)

TABLE = Path(__file__).parents[3] / "cpp" / "schema" / "releases.table"
HEAD = """\
# What the releases of Apache Kafka offer to clients, for the setting pabal.like.kafka. Do not edit:
# tests/system/conformance/record_releases.py writes it from the answers of real brokers in KRaft
# mode.
#
#   release MINOR PATCH         the release that was asked
#   api NAME HIGHEST            the highest version of a request
#   feature NAME MIN MAX LEVEL  the supported levels, and that of a new cluster
#   default NAME VALUE          a broker's number or truth value whose default has changed
#   topic NAME, group NAME      every setting of topics and groups
#   broker NAME                 a setting of the newest release's brokers that another release lacks
#
# All rows but the first kind end with the releases for which they hold.
"""
_KINDS = ("api", "feature", "default", "topic", "group", "broker")
_DEFAULT_SOURCE = 5
_PLAIN_TYPES = {1, 3, 4, 5, 6}  # Truth values and numbers. Texts name classes and listeners.

# What a release has: the values by kind and name.
Facts = dict[tuple[str, str], str]


def facts_of(session: Session) -> Facts:
    """Needs a broker with the topic `TOPIC_NAME`."""
    response = session.features()
    names = {key: name for name, (key, _, _) in APIS.items()}
    facts = {
        ("api", names[api["api_key"]]): str(api["max_version"]) for api in response["api_keys"]
    }
    if session.describe("client-metrics", "any")["error_code"] == "none":
        # A broker advertises these only if it has a plug-in for the metrics.
        facts["api", "GetTelemetrySubscriptions"] = facts["api", "PushTelemetry"] = "0"
    levels = {row["name"]: row["max_version_level"] for row in response["finalized_features"]}
    for row in sorted(response["supported_features"], key=lambda row: str(row["name"])):
        level = levels.get(row["name"], 0)
        facts["feature", row["name"]] = f"{row['min_version']} {row['max_version']} {level}"
    for kind, name in (("topic", TOPIC_NAME), ("group", "any"), ("broker", "1")):
        for setting in session.describe(kind, name)["configs"]:
            if setting["config_type"]:  # A broker also lists the unknown names of its file.
                facts[kind, setting["name"]] = ""
            if kind == "broker" and (default := _plain_default(setting)):
                facts["default", setting["name"]] = default
    return facts


def _plain_default(setting: Plain) -> str | None:
    defaults = (
        synonym["value"]
        for synonym in setting["synonyms"]
        if synonym["source"] == _DEFAULT_SOURCE and synonym["name"] == setting["name"]
    )
    return next(defaults, None) if setting["config_type"] in _PLAIN_TYPES else None


def _rows(kind: str, name: str, values: list[str | None]) -> Iterator[str]:
    """``values`` has an entry for each release, which is None if that release lacks the name."""
    if kind in ("default", "broker") and values[-1] is None:
        return
    if kind == "default":
        # Before a setting existed, brokers behaved as with its first default.
        first = next(filter(None, values))
        values = [first if value is None else value for value in values]
    if kind in ("default", "broker") and len(set(values)) == 1:
        return
    for value, run in groupby(zip(RELEASES, values, strict=True), key=lambda pair: pair[1]):
        releases = [release for release, _ in run]
        if value is not None:
            yield "  ".join(
                filter(None, (f"{kind} {name}", value, f"{releases[0]}..{releases[-1]}"))
            )


def table_text(facts: Mapping[str, Facts]) -> str:
    """Returns the table for the facts of each release."""
    blocks = [[f"release {release}  {patch}" for release, patch in RELEASES.items()]]
    keys = {key for known in facts.values() for key in known}
    for kind in _KINDS:
        blocks.append([])
        for name in sorted(name for its_kind, name in keys if its_kind == kind):
            blocks[-1] += _rows(kind, name, [facts[each].get((kind, name)) for each in RELEASES])
    return HEAD + "".join("\n" + "\n".join(block) + "\n" for block in blocks)


def ask_kafka() -> tuple[str, dict[str, Plain]]:
    """Returns the table, and the answers of all releases."""
    facts, answers = {}, {}
    for release in RELEASES:
        with real_broker(release) as port, Wire(port, timeout=120) as wire:
            answers |= answers_at(port, release, release_answers)
            facts[release] = facts_of(Session(wire))
            answers |= answers_at(port, release, client_answers)
    return table_text(facts), answers


if __name__ == "__main__":
    table, found = ask_kafka()
    TABLE.write_text(table)
    keep(release_answers, found)
