"""Kafka finds in pabal's snapshot exactly what it finds in the metadata log that this replaces."""

import base64

import pytest

from pabal.errors import PabalError
from support.clients_world import eventually
from system.conformance.handover.directories import (
    DAY,
    NO_HOUSEKEEPING,
    PATIENCE,
    ago,
    append_to_file,
    ask_oracle,
    encode,
    files_in,
    record_types,
)

pytestmark = pytest.mark.reference

PACKAGE = "org.apache.kafka.common.metadata"
SNAPSHOT_AT_ONCE = {"metadata.log.max.record.bytes.between.snapshots": "1"}


def uuid(number):
    return base64.urlsafe_b64encode(bytes([number]) * 16).decode().rstrip("=")


def creations(number):
    """Records that create one object of each kind, with few fields at their defaults."""
    name = f"name-{number}"
    node = {
        "incarnationId": uuid(number),
        "endPoints": [{"name": "OTHER", "host": "127.0.0.1", "port": 0, "securityProtocol": 3}],
        "features": [
            {"name": "metadata.version", "minSupportedVersion": 7, "maxSupportedVersion": 99}
        ],
    }
    broker = {"brokerId": number, "brokerEpoch": 5, "rack": "east", "logDirs": [uuid(1), uuid(2)]}
    yield "RegisterBroker", node | broker | {"cordonedLogDirs": [uuid(2)]}
    yield "RegisterController", node | {"controllerId": number, "zkMigrationReady": True}
    yield "Topic", {"name": name, "topicId": uuid(number)}
    partition = {
        "topicId": uuid(number),
        "replicas": [21, 22, 23],
        "directories": [uuid(1), uuid(2), uuid(3)],
        "isr": [21],
        "leader": 21,
        "leaderEpoch": 3,
        "partitionEpoch": 4,
    }
    states = [
        {"addingReplicas": [23], "removingReplicas": [22], "leaderRecoveryState": 1},
        {"eligibleLeaderReplicas": [22]},
        {"lastKnownElr": [23]},
    ]
    for index, state in enumerate(states):
        yield "Partition", partition | state | {"partitionId": index}
    for type_, resource in ((2, name), (4, str(number)), (16, name), (32, name)):
        setting = {"name": "setting.of.a.plugin", "value": " é\n"}
        yield "Config", setting | {"resourceType": type_, "resourceName": resource}
    principals = {"owner": "User:a", "requester": "User:b", "renewers": ["User:d", "Group:c"]}
    times = {"issueTimestamp": 1, "expirationTimestamp": ago(-DAY), "maxTimestamp": 2**63 - 1}
    yield "DelegationToken", principals | times | {"tokenId": name}
    keys = {"salt": "AAE=", "storedKey": "AAI=", "serverKey": "AAM=", "iterations": 4096}
    yield "UserScramCredential", keys | {"name": name, "mechanism": 2}
    for parts in ({"user": name}, {"user": name, "client-id": None}, {"ip": f"127.0.0.{number}"}):
        entity = [{"entityType": key, "entityName": value} for key, value in parts.items()]
        yield "ClientQuota", {"entity": entity, "key": "rate_of_a_plugin", "value": 0.5}
    pattern = {"resourceType": 5, "resourceName": name, "patternType": 4}
    entry = {"principal": "Group:c", "host": "*", "operation": 15, "permissionType": 2}
    yield "AccessControlEntry", pattern | entry | {"id": uuid(number)}


def history():
    """Keeps the objects with number 11, changes those with 12, and removes those with 13."""
    yield "BeginTransaction", {"name": "creations"}
    for number in (11, 12, 13):
        yield from creations(number)
    yield "EndTransaction", {}
    yield "BeginTransaction", {}
    yield "AbortTransaction", {"reason": "failover"}

    yield "UnfenceBroker", {"id": 12, "epoch": 5}
    yield "FenceBroker", {"id": 12, "epoch": 5}
    for change in ({"inControlledShutdown": 1}, {"logDirs": [uuid(1)]}, {"cordonedLogDirs": []}):
        yield "BrokerRegistrationChange", change | {"brokerId": 12, "brokerEpoch": 5}
    for change in (
        {"isr": [21, 23], "leaderRecoveryState": 0},
        {"leader": 21},
        {"replicas": [21, 23], "directories": [uuid(1), uuid(3)], "removingReplicas": []},
        {"leader": -1, "addingReplicas": []},
    ):
        yield "PartitionChange", change | {"topicId": uuid(12), "partitionId": 0}
    yield "ClearElr", {"topicName": "name-12"}
    yield "ProducerIds", {"brokerId": 12, "brokerEpoch": 5, "nextProducerId": 2**62}
    yield "FeatureLevel", {"name": "streams.version", "featureLevel": 0}
    yield "ZkMigrationState", {"zkMigrationState": 3}
    yield "NoOp", {}

    yield "UnregisterBroker", {"brokerId": 13, "brokerEpoch": 5}
    yield "UnregisterController", {"controllerId": 13}
    yield "RemoveTopic", {"topicId": uuid(13)}
    yield "RemoveDelegationToken", {"tokenId": "name-13"}
    yield "RemoveUserScramCredential", {"name": "name-13", "mechanism": 2}
    yield "RemoveAccessControlEntry", {"id": uuid(13)}


@pytest.fixture
def broker(kafka):
    with kafka.broker(NO_HOUSEKEEPING) as stopped:
        stopped.stop()
        yield stopped


def test_every_type_of_record_survives_a_snapshot(kafka, broker):
    records = [(f"{name}Record", fields | {"unknownTag": True}) for name, fields in history()]
    assert set(dict(records)) == set(record_types(kafka, f"{PACKAGE}.MetadataRecordType"))
    encoded = encode(kafka, [(f"{PACKAGE}.{name}", fields) for name, fields in records])
    folder = broker.log_dir / "__cluster_metadata-0"
    append_to_file(folder, [(None, bytes([1, *head]) + data) for *head, data in encoded])

    # The link also gets what pabal appends before it deletes the segment.
    (segment,) = folder.glob("*.log")
    log = broker.directory / segment.name
    log.hardlink_to(segment)
    only_one = {"metadata.log.max.record.bytes.between.snapshots": str(segment.stat().st_size // 2)}
    with broker.replaced_by_pabal(only_one):
        eventually(lambda: int(max(folder.glob("*.checkpoint")).name[:20]), "no snapshot", PATIENCE)
    snapshot = max(folder.glob("*.checkpoint"))

    sources = [(log, int(snapshot.name[:20])), (snapshot, 2**62)]
    details = [{"files": [str(file)], "end": end} for file, end in sources]
    expected, found = ask_oracle(kafka, "image", details)
    assert any("name-12" in record for record in expected)
    assert set(found) == set(expected)


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("frame", "reason"),
    [
        ([1, 99, 0, 0], "unknown type 99"),
        ([1, 20, 9, 0], "NO_OP_RECORD has version 9"),
        ([2, 20, 0, 0], "frame version 2"),
    ],
)
def test_a_record_of_a_later_kafka_is_refused(broker, frame, reason):
    append_to_file(broker.log_dir / "__cluster_metadata-0", [(None, bytes(frame))])
    before = files_in(broker.log_dir)
    with pytest.raises(PabalError, match=reason), broker.replaced_by_pabal(SNAPSHOT_AT_ONCE):
        pass
    assert files_in(broker.log_dir) == before
