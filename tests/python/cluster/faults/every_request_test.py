"""Each version of each request can have each of its errors, and be selected by its subjects."""

import dataclasses
import datetime
import enum
import re
import typing
import uuid
from pathlib import Path

import pytest
from kio.schema.errors import ErrorCode

import pabal
from pabal.cluster._faults.catalog import REQUESTS, error_of
from support.batches import record_batch
from support.messages import API_NAMES, layouts
from support.wire import Wire, alternatives, type_hints

MESSAGES = Path(__file__).parents[4] / "cpp" / "schema" / "messages"
SERVED = {
    int(found[1]): (found[2], range(int(found[3]), int(found[4] or found[3]) + 1), found[5])
    for path in MESSAGES.glob("*.api")
    for found in re.finditer(
        r"^api (\d+) (\w+) +versions (\d+)(?:-(\d+))?.* to (\w+)", path.read_text(), re.MULTILINE
    )
}
# The last versions without a field for an error of the request as a whole.
TOO_OLD = {"Metadata": 12, "DescribeLogDirs": 2, "ElectLeaders": 0}


@pytest.fixture(scope="module")
def cluster():
    with pabal.Cluster(isolation="process") as running:
        running.create_topic("orders", 2)
        with running.producer(transactional_id="orders") as producer, producer.transaction():
            producer.send("orders", b"starts both coordinators")
        running.group("orders").reset("orders", to="earliest")
        yield running


def sample(hint, name, topic_id):
    """A value in which everything is called orders, and each list has one element."""
    hint = next(option for option in alternatives(hint) if option is not type(None))
    if typing.get_origin(hint) is tuple:
        is_optional = name in ("forgotten_topics_data", "topic_names", "assignments", "configs")
        return [] if is_optional else [sample(typing.get_args(hint)[0], name, topic_id)]
    if dataclasses.is_dataclass(hint):
        hints = type_hints(hint)
        fields = [field.name for field in dataclasses.fields(hint) if field.name != "replica_state"]
        return {field: sample(hints[field], field, topic_id) for field in fields}
    for kind, value in (
        (uuid.UUID, topic_id),
        (datetime.timedelta, 0),
        (datetime.datetime, datetime.datetime(2020, 1, 1, tzinfo=datetime.UTC)),
        (str, "orders"),
        (bytes, record_batch([b"tea"], 1_700_000_000_000)),
        (float, 0.0),
        (bool, False),
    ):
        if issubclass(hint, kind):
            return value
    if issubclass(hint, enum.Enum):
        return next(iter(hint))
    return {"acks": 1, "replica_id": -1, "resource_type": 2, "broker_id": 9}.get(name, 0)


def request_of(cluster, key, version, **changed):
    (orders,) = connected(cluster, 3).ask("metadata", 12, topics=[{"name": "orders"}])["topics"]
    topic_id = orders["topic_id"]
    fields = sample(layouts(API_NAMES[key], version)[0], "", uuid.UUID(str(topic_id)))
    if key == 20 and version < 6:
        fields["topic_names"] = ["orders"]
    return fields | changed


WIRES = {}


def connected(cluster, key):
    broker = cluster.broker(0)
    address = broker.controller_address if SERVED[key][2] == "controller" else broker.address
    if address not in WIRES:
        WIRES[address] = Wire(int(address.rpartition(":")[2]))
    return WIRES[address]


@pytest.fixture(autouse=True)
def closed_wires():
    yield
    while WIRES:
        WIRES.popitem()[1].close()


def errors_in(value):
    if isinstance(value, dict):
        codes = {one for name, one in value.items() if name.endswith("error_code")}
        return codes.union(*map(errors_in, value.values())) - {"none", 0}
    return set().union(*map(errors_in, value)) if isinstance(value, list) else set()


def versions_of(key):
    name, versions, _ = SERVED[key]
    lowest = 3 if name == "Produce" else 0
    return [one for one in versions if one >= lowest and (name, one) != ("InitProducerId", 6)]


def test_the_catalog_has_the_requests_that_brokers_serve():
    assert {key: kind.name for key, kind in REQUESTS.items()} == {
        key: name for key, (name, _, _) in SERVED.items()
    }


@pytest.mark.parametrize("kind", REQUESTS.values(), ids=lambda kind: kind.name)
def test_each_error_is_in_the_response_of_each_version(cluster, kind):
    for version in versions_of(kind.key):
        fields = request_of(cluster, kind.key, version)
        for name in {*kind.whole_errors.split(), *kind.part_errors.split(), "UnknownServer"}:
            error, is_whole = error_of(kind, name)
            if error.code > max(ErrorCode) or name == "UnsupportedVersion":
                continue  # The independent codec does not know the one; the other has version 0.
            with cluster.fail(kind.name, error=error, client_id="conformance"):
                response = connected(cluster, kind.key).ask(API_NAMES[kind.key], version, **fields)
            logged = cluster.requests(kind.name, client_id="conformance")[-1]
            cluster.clear_requests()
            if is_whole and version <= TOO_OLD.get(kind.name, -1):
                continue
            if name == "ProducerFenced" and version < (4 if kind.key == 22 else 2):
                error = pabal.errors.InvalidProducerEpochError
            if kind.name == "ShareAcknowledge" and not is_whole:
                response = response["responses"]  # The rest of the request has no session.
                error = pabal.errors.InvalidShareSessionEpochError
            assert len(errors_in(response)) == 1, (version, name, response)
            assert (logged.error, logged.fault) == (error, "failed"), version


@pytest.mark.parametrize(
    ("kind", "subject"),
    [
        pytest.param(kind, subject, id=f"{kind.name}-{subject}")
        for kind in REQUESTS.values()
        for subject in kind.subjects.split()
    ],
)
def test_a_subject_selects_the_requests_that_name_it(cluster, kind, subject):
    error = (kind.part_errors or kind.whole_errors).split()[0]
    named, other = (0, 1) if subject == "partition" else ("orders", "bills")
    for version in versions_of(kind.key):
        fields = request_of(cluster, kind.key, version)
        if (kind.key == 24 and version >= 4) or (kind.key, version, subject[0]) == (10, 0, "t"):
            continue  # Only brokers send the one, and the other knows only groups.
        if subject == "transactional_id" and kind.key == 10:
            fields["key_type"] = 1
        for resource in fields.get("resources", ()) if subject == "group" else ():
            resource["resource_type"] = 32
        wrong = cluster.fail(kind.name, error=error, **{subject: other})
        with cluster.fail(kind.name, error=error, **{subject: named}) as right:
            response = connected(cluster, kind.key).ask(API_NAMES[kind.key], version, **fields)
        wrong.end()
        assert (right.fired, wrong.fired) == (1, 0), version
        assert errors_in(response) or version <= TOO_OLD[kind.name]
