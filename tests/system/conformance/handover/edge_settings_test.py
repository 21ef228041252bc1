"""Whatever the settings of a topic, pabal keeps every record that Kafka keeps."""

import re
import shutil

import pytest

from pabal.errors import PabalError
from support.wire_requests import create
from system.conformance.handover.directories import (
    HOUSEKEEPING,
    INT_MAX,
    NO_HOUSEKEEPING,
    after_kafka,
    after_pabal,
    append_to_file,
    ask_oracle,
    await_housekeeping,
    connect,
    encode,
    read,
    write_history,
)

pytestmark = pytest.mark.reference

TOPIC, BROKER = 2, 4
# With both at once, the result would depend on whether retention or compaction comes first.
POLICIES = ("delete", "compact")
DELETING = r"cleanup.policy|(delete.)?retention.*|min.compaction.lag.ms|min.cleanable.dirty.ratio"
ARABIC_DIGITS = {ord("0") + digit: 0x660 + digit for digit in range(10)}


def candidates(setting):
    """Edges and spellings of a setting's values. Kafka decides which of them are valid."""
    words = re.findall(r"[A-Za-z]\w+", setting["valid"])
    match setting["type"]:
        case "INT" | "LONG":
            bounds = re.findall(r"-?\d+", setting["valid"])
            if setting["name"] == "segment.index.bytes":
                bounds = ["24"]  # Kafka accepts 4, but does not start again with it.
            # From 2**63 // 10**6 on, milliseconds do not fit into 64 bits as nanoseconds.
            edges = [-(2**63), -2, -1, 0, 1, INT_MAX, 2**63 // 10**6 + 1, 2**63 - 1]
            large = str(INT_MAX - 1)
            spellings = [f"+{large}", large.translate(ARABIC_DIGITS)]
            # Kafka accepts blanks around this one too, but then never finishes its shutdown.
            if setting["name"] != "min.insync.replicas":
                spellings += [f"{large} ", f"\f0{large}\v"]
            return list(dict.fromkeys([*bounds, *map(str, edges), *spellings]))
        case "DOUBLE":
            return ["0", "1", "+1.", " 1e0 ", "1d", "1F", "0x1p0", "NaN"]
        case "BOOLEAN":
            return ["true", "false", " TRUE ", "False"]
        case "LIST":
            forms = ["{0}", " {0}\f", "{0},{0}", "{0} , {0}", "{0},"]
            return ["", " ", *(form.format(w) for w in [*words, "*", "0:1"] for form in forms)]
    return [form for word in words for form in (word, f" {word} ", word.upper())]


def settings_of_kafka(kafka, pattern):
    (settings,) = ask_oracle(kafka, "settings", [None])
    return [setting for setting in settings if re.fullmatch(pattern, setting["name"])]


def alter(wire, resource, name, value, *, validate_only=False):
    """Returns whether the broker accepts the value."""
    change = {
        "resource_type": resource[0],
        "resource_name": resource[1],
        "configs": [{"name": name, "value": value}],
    }
    response = wire.ask(
        "incremental_alter_configs", 1, resources=[change], validate_only=validate_only
    )
    return response["responses"][0]["error_code"] == "none"


def create_topics(wire, cases):
    """Creates a topic with old records for each policy, setting and value."""
    topics = {case: f"topic-{number}" for number, case in enumerate(cases)}
    for (policy, _, _), topic in topics.items():
        create(wire, topic, **{"cleanup.policy": policy})
    write_history(wire, topics.values())
    # Afterwards, because some values forbid those records.
    for (_, name, value), topic in topics.items():
        assert alter(wire, (TOPIC, topic), name, value), (name, value)
    return topics


@pytest.mark.parametrize(
    ("pattern", "policy"),
    [
        ("cleanup.policy|retention.ms", "delete"),
        *(pytest.param(".*", policy, marks=pytest.mark.exhaustive) for policy in POLICIES),
    ],
)
def test_topic_settings(kafka, pattern, policy):
    with kafka.broker(NO_HOUSEKEEPING) as broker:
        with connect(broker) as wire:
            create(wire, "probe")
            settings = settings_of_kafka(kafka, pattern)
            cases = [
                (policy, setting["name"], value)
                for setting in settings
                for value in candidates(setting)
                if alter(wire, (TOPIC, "probe"), setting["name"], value, validate_only=True)
            ]
            assert {name for _, name, _ in cases} == {setting["name"] for setting in settings}
            topics = create_topics(wire, cases)

        def observe(wire):
            return {case: read(wire, topic) for case, topic in topics.items()}

        expected, found = after_kafka(kafka, broker, observe), after_pabal(broker, observe)
    print(f"{len(cases)} values of {len(settings)} settings")
    assert len({len(records) for records in found.values()}) > 1, "pabal has deleted nothing"
    assert [case for case in cases if expected[case] - found[case]] == []


def offsets_in(wire, topic):
    return {offset for offset, *_ in read(wire, topic)}


def offsets_that_kafka_keeps(kafka, cases):
    with kafka.broker(NO_HOUSEKEEPING) as broker:
        with connect(broker) as wire:
            topics = create_topics(wire, cases)
        return after_kafka(
            kafka, broker, lambda wire: {case: offsets_in(wire, topics[case]) for case in cases}
        )


@pytest.mark.exhaustive
@pytest.mark.parametrize("source", ["file", "metadata"])
def test_broker_settings_that_topics_inherit(kafka, tmp_path, source):
    """To save a start of Kafka for each value, it gets topics with the values that it derives."""
    with kafka.broker(NO_HOUSEKEEPING) as broker:
        file = str(broker.directory / "server.properties")
        with connect(broker) as wire:
            create(wire, "delete")
            create(wire, "compact", **{"cleanup.policy": "compact"})
            write_history(wire, POLICIES)
            questions = [
                {"file": file, "name": setting["name"], "synonym": synonym, "value": value}
                for setting in settings_of_kafka(kafka, DELETING)
                for synonym in setting["synonyms"]
                for value in candidates(setting)
                if source == "file" or alter(wire, (BROKER, ""), synonym, value, validate_only=True)
            ]
        broker.stop()
        original = shutil.copytree(broker.log_dir, tmp_path / "original")
        cases = {}
        for asked, value in zip(questions, ask_oracle(kafka, "inherit", questions), strict=True):
            if value is not None:
                policy = "compact" if "cleaner" in asked["synonym"] else "delete"
                cases[asked["synonym"], asked["value"]] = (policy, asked["name"], value)
        expected = offsets_that_kafka_keeps(kafka, set(cases.values()))
        record = "org.apache.kafka.common.metadata.ConfigRecord"
        changes = [{"resourceType": BROKER, "name": name, "value": value} for name, value in cases]
        records = encode(kafka, [(record, change) for change in changes])

        losses, refusals = [], []
        for (name, value), (type_, version, data) in zip(cases, records, strict=True):
            shutil.rmtree(broker.log_dir)
            shutil.copytree(original, broker.log_dir)
            if source == "metadata":
                frame = bytes([1, type_, version]) + data
                append_to_file(broker.log_dir / "__cluster_metadata-0", [(None, frame)])
            settings = HOUSEKEEPING | ({name: value} if source == "file" else {})
            case = cases[name, value]
            try:
                with broker.replaced_by_pabal(settings), connect(broker) as wire:
                    await_housekeeping(wire)
                    if expected[case] - offsets_in(wire, case[0]):
                        losses.append((name, value))
            except PabalError as refusal:
                if name not in str(refusal):
                    raise
                refusals.append((name, value))
    print(f"{len(cases)} values, of which pabal refuses {refusals}")
    assert losses == []
    assert len(refusals) < len(cases) / 2
