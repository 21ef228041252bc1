"""The share coordinator (KIP-932): the requests that brokers send to store share partitions."""

import uuid

from support.share_member import stored_runs
from support.wire_requests import create, settled
from system.conformance.scripts import script

SHARE = 2
ABSENT = str(uuid.UUID(int=66))
VERSIONS = {
    "initialize_share_group_state": 0,
    "read_share_group_state": 0,
    "write_share_group_state": 1,
    "read_share_group_state_summary": 1,
    "delete_share_group_state": 0,
}
INITIALIZE, READ, WRITE, SUMMARY, DELETE = VERSIONS
AVAILABLE, ACKNOWLEDGED, ARCHIVED = 0, 2, 4


@script
def share_coordinator_lookup(wire):
    topic = "AAAAAAAAAAAAAAAAAAAAQg"
    settled(wire, "find_coordinator", 6, key_type=SHARE, coordinator_keys=[f"group:{topic}:0"])
    for key in (
        f"group:{topic}:0",
        f"a:b:{topic}:0",
        "group",
        "",
        f":{topic}:0",
        "g:t:0",
        f"g:{topic}:x",
    ):
        for version in (4, 6):
            response = wire.ask("find_coordinator", version, key_type=SHARE, coordinator_keys=[key])
            yield f"v{version} {key}", response


@script
def share_state(wire):
    group = str(uuid.uuid4())
    ids = create(wire, "stored", 2)
    yield "topic ids", ids
    (topic_id,) = ids

    def ask(api, version=None, *, group_id=group, topic=topic_id, **fields):
        topics = [{"topic_id": topic, "partitions": [fields]}]
        version = VERSIONS[api] if version is None else version
        results = settled(wire, api, version, group_id=group_id, topics=topics)["results"]
        for each in (each for result in results for each in result["partitions"]):
            if "state_batches" in each:
                each["state_batches"] = stored_runs(each)
        return results

    def write(*batches, version=1, **fields):
        names = ("first_offset", "last_offset", "delivery_state", "delivery_count")
        usual = {"state_epoch": 3, "leader_epoch": 2, "start_offset": 10}
        usual["state_batches"] = [dict(zip(names, each, strict=True)) for each in batches]
        return ask(WRITE, version, **usual | fields)

    def summary(version=1):
        (found,) = ask(SUMMARY, version)[0]["partitions"]
        return found | {"stored_leader_epoch": found["leader_epoch"]}

    settled(wire, "find_coordinator", 6, key_type=SHARE, coordinator_keys=[f"g:{'A' * 21}Q:0"])
    for api in (READ, WRITE, SUMMARY, DELETE):
        yield f"uninitialized {api}", ask(api)
    for api, version in VERSIONS.items():
        yield f"{api} no topics", wire.ask(api, version, group_id=group)
        empty = [{"topic_id": topic_id}]
        yield f"{api} no partitions", wire.ask(api, version, group_id=group, topics=empty)
        yield f"{api} no group", ask(api, group_id="")
        yield f"{api} unknown topic", ask(api, topic=ABSENT)
        yield f"{api} unknown partition", ask(api, partition=7)
        yield f"{api} negative partition", ask(api, partition=-1)

    yield "initialized", [ask(INITIALIZE, state_epoch=3, start_offset=10), summary(0), summary()]
    yield "initialized with an earlier epoch", ask(INITIALIZE, state_epoch=2, start_offset=0)
    yield "read", [ask(READ, leader_epoch=2), summary()]
    yield "read by an earlier leader", ask(READ, leader_epoch=1)
    yield "written by an earlier leader", write(leader_epoch=1)
    yield "written with an earlier epoch", write(state_epoch=2)
    for label, batches, fields in (
        ("written", [(10, 19, AVAILABLE, 1)], {"version": 0}),
        ("in the middle", [(12, 14, ACKNOWLEDGED, 1)], {"delivery_complete_count": 3}),
        ("a higher count", [(16, 22, AVAILABLE, 2)], {"delivery_complete_count": 3}),
        ("a lower count", [(17, 18, ARCHIVED, 1)], {"delivery_complete_count": 5}),
        ("a lower state", [(13, 13, AVAILABLE, 1)], {"delivery_complete_count": 4}),
        ("a later start", [], {"start_offset": 13, "delivery_complete_count": 2}),
        ("an earlier start", [(5, 6, ARCHIVED, 1)], {"start_offset": 5}),
        ("no start", [(30, 30, ARCHIVED, 1)], {"start_offset": -1}),
    ):
        yield label, write(*batches, **fields)
        yield f"{label} read", [summary(), ask(READ, leader_epoch=2)]
    yield "reset", [ask(INITIALIZE, state_epoch=4, start_offset=2), summary()]
    yield "reset read", ask(READ, leader_epoch=4)
    yield "written before the reset", write(leader_epoch=4)
    yield "deleted", [ask(DELETE), summary(), ask(READ, leader_epoch=4)]
