"""pabal neither deletes nor supersedes the records of coordinators that Kafka still needs."""

import base64
import struct
import uuid

import pytest

from support.clients_world import eventually
from support.wire_requests import create, settled
from system.conformance.handover.directories import (
    DAY,
    INT_MAX,
    NO_HOUSEKEEPING,
    PATIENCE,
    after_kafka,
    after_pabal,
    ago,
    append_to_file,
    await_housekeeping,
    connect,
    encode,
    read,
    record_types,
)

pytestmark = pytest.mark.reference

TOPICS = {
    "group": "__consumer_offsets",
    "transaction": "__transaction_state",
    "share": "__share_group_state",
}
ONGOING, COMMITTED = 1, 4
# pabal deletes the cached matches of this regular expression, because no member subscribes to it.
UNUSED_PATTERN = b"\0\x10\0\x08Consumer\0\0"


def package(coordinator):
    return f"org.apache.kafka.coordinator.{coordinator}.generated"


def records_of(kafka, coordinator, topic_id, rows):
    """Returns a key and a value for each row of a type, an id, an age and further fields."""
    messages = []
    for type_, id_, age, further in rows:
        key = dict.fromkeys(("group", "groupId", "transactionalId"), id_)
        key |= {"topic": "orders", "topicId": topic_id, "memberId": "member"}
        times = ("commitTimestamp", "currentStateTimestamp", "createTimestamp", "writeTimestamp")
        times += ("transactionStartTimestampMs", "transactionLastUpdateTimestampMs")
        value = dict.fromkeys(times, ago(age)) | {"offset": 7, "startOffset": 7} | further
        name = f"{package(coordinator)}.{type_}"
        messages += [(f"{name}Key", key), (f"{name}Value", value)]
    encoded = encode(kafka, messages)
    return [
        (struct.pack(">h", type_) + key, struct.pack(">h", version) + value)
        for (type_, _, key), (_, version, value) in zip(encoded[::2], encoded[1::2], strict=True)
    ]


def known_rows(kafka, coordinator):
    """A recent record of each type that Kafka lists, and some old ones."""
    for type_ in record_types(kafka, f"{package(coordinator)}.CoordinatorRecordType"):
        id_ = "queue" if coordinator == "share" else type_.partition("Group")[0] or "Classic"
        yield type_, id_, 0, {} if type_.startswith("Legacy") else {"unknownTag": True}
    if coordinator == "group":
        for id_ in ("Consumer", "Streams", "Classic"):
            yield "OffsetCommit", id_, 0, {}
        yield "OffsetCommit", "expired", 30 * DAY, {}
    if coordinator == "share":
        batch = {"firstOffset": 10, "lastOffset": 12, "deliveryState": 2, "deliveryCount": 3}
        yield "ShareUpdate", "queue", 0, {"startOffset": 9, "stateBatches": [batch]}
    if coordinator == "transaction":
        two_phase = {"transactionStatus": ONGOING, "transactionTimeoutMs": INT_MAX}
        yield "TransactionLog", "two-phase", 30 * DAY, two_phase
        yield "TransactionLog", "expired", 30 * DAY, {"transactionStatus": COMMITTED}


def later_records(kafka, coordinator, topic_id):
    """Records of an unknown type and version, each after an old record of the same id."""
    type_ = {"group": "OffsetCommit", "transaction": "TransactionLog", "share": "ShareSnapshot"}
    rows = [
        (type_[coordinator], "later-version", 30 * DAY, {"transactionStatus": ONGOING}),
        # A group may be alive by a record of another type, such as a member.
        (type_[coordinator], "later-type", 30 * DAY if coordinator == "group" else 0, {}),
    ]
    first, second = records_of(kafka, coordinator, topic_id, rows)
    unknown = struct.pack(">h", 99)
    return [first, second, (first[0], unknown + first[1][2:]), (unknown + second[0][2:], second[1])]


def latest_values(wire, topic):
    latest = {key: value for _, _, key, value in sorted(read(wire, topic))}
    return {key: value for key, value in latest.items() if value is not None}


def await_expiry(wire):
    def has_expired():
        keys = [key for topic in TOPICS.values() for key in latest_values(wire, topic)]
        return not any(b"expired" in key for key in keys)

    eventually(has_expired, "nothing expires", PATIENCE)
    await_housekeeping(wire)


@pytest.mark.parametrize(
    ("has_later_records", "uses_store"),
    [
        (True, True),
        pytest.param(True, False, marks=pytest.mark.exhaustive),
        pytest.param(False, True, marks=pytest.mark.exhaustive),
    ],
)
def test_records_of_coordinators(kafka, has_later_records, uses_store):
    with kafka.broker(NO_HOUSEKEEPING) as broker:
        with connect(broker) as wire:
            (id_,) = create(wire, "orders")
            topic_id = base64.urlsafe_b64encode(uuid.UUID(id_).bytes).decode().rstrip("=")
            for key_type, topic in enumerate(TOPICS.values()):
                keys = [f"id:{topic_id}:0"]
                settled(wire, "find_coordinator", 6, key_type=key_type, coordinator_keys=keys)
                assert not read(wire, topic)
        broker.stop()
        later = {}
        for coordinator, topic in TOPICS.items():
            known = records_of(kafka, coordinator, topic_id, known_rows(kafka, coordinator))
            later[topic] = later_records(kafka, coordinator, topic_id) if has_later_records else []
            # Repetitions make the log worth pruning.
            repeated = known[:1] * 10
            append_to_file(broker.log_dir / f"{topic}-0", repeated + known)
        settings = {"pabal.coordinator.cache.bytes": "0"} if uses_store else {}

        def observe(wire):
            values = {topic: latest_values(wire, topic) for topic in TOPICS.values()}
            if has_later_records:  # Kafka's coordinators may refuse to load them.
                return values, None
            topics = [{"topic_id": id_, "partitions": [{"partition": 0}]}]
            queue = settled(wire, "read_share_group_state", 0, group_id="queue", topics=topics)
            return values, queue["results"][0]["partitions"][0]

        expected, expected_queue = after_kafka(kafka, broker, observe, await_expiry)
        # Kafka is no oracle for the records of its successors. They simply have to stay.
        for topic, records in later.items():
            append_to_file(broker.log_dir / f"{topic}-0", records)
        found, found_queue = after_pabal(broker, observe, await_expiry, settings)

    # Pruning replaces the records of a queue by a snapshot, so its state is compared instead.
    assert has_later_records or expected_queue["start_offset"] == 9
    assert found_queue == expected_queue
    expected[TOPICS["share"]].clear()
    del expected[TOPICS["group"]][UNUSED_PATTERN]
    changed = [
        (topic, key)
        for topic in TOPICS.values()
        for key, value in (expected[topic] | dict(later[topic])).items()
        if found[topic].get(key) != value
    ]
    assert changed == []
