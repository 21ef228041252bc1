"""A share group (KIP-932) on a topic of its own, and members that send single requests."""

import contextlib
import struct
import uuid

from support.batches import record_batch
from support.clients_world import eventually
from support.propagation import await_applied
from support.wire import Wire
from support.wire_requests import NOW, create, settled

GAP, ACCEPT, RELEASE, REJECT, RENEW = range(5)
STATES = ("available", "acquired", "acknowledged", "archiving", "archived")
GROUP, SET, DELETE = 32, 0, 1
ONE_SEGMENT = {"retention.ms": "-1", "segment.ms": str(10**13)}  # The records are old.
RECORD_LIMIT = {"share_acquire_mode": 1}


def alter_group(wire, group, settings, operation=SET, **fields):
    """Changes the settings of a group, and returns the result."""
    changes = [
        {"name": name, "config_operation": operation, "value": str(value)}
        for name, value in settings.items()
    ]
    resource = {"resource_type": GROUP, "resource_name": group, "configs": changes}
    return wire.ask("incremental_alter_configs", 1, resources=[resource], **fields)["responses"][0]


def batch_ranges(records):
    """Returns the first and the last offset of each batch."""
    ranges = []
    while records:
        base, length, last_delta = struct.unpack_from(">qi11xi", records)
        ranges.append([base, base + last_delta])
        records = records[12 + length :]
    return ranges


def runs(ranges):
    """Joins adjacent ``[first, last, *state]`` of equal state; a broker may cut them anywhere."""
    joined = []
    for first, last, *state in sorted(ranges):
        if joined and joined[-1][1:] == [first - 1, *state]:
            joined[-1][1] = last
        else:
            joined.append([first, last, *state])
    return joined


def brief(response):
    """A response to ShareFetch or ShareAcknowledge, without what a broker is free to choose."""
    if response["error_code"] != "none":
        return response["error_code"]
    partitions = []
    for topic in response["responses"]:
        for each in topic["partitions"]:
            acquired = [list(taken.values()) for taken in each.get("acquired_records", ())]
            facts = {
                "error": each["error_code"] if each["error_code"] != "none" else None,
                "acknowledge_error": each.get("acknowledge_error_code"),
                "acquired": runs(acquired),
                "batches": [
                    [first, last]
                    for first, last in batch_ranges(each.get("records"))
                    if any(first <= taken[1] and taken[0] <= last for taken in acquired)
                ],
            }
            if facts := {name: value for name, value in facts.items() if value}:
                partitions.append({"index": each["partition_index"], **facts})
    return partitions


def stored_runs(state):
    """The batches of a response to ReadShareGroupState, as `runs`."""
    ranges = (each.values() for each in state["state_batches"])
    return runs([first, last, STATES[kind], count] for first, last, kind, count in ranges)


class ShareGroup(contextlib.ExitStack):
    """A new group that starts at the earliest offset of a new topic. Leaving ``with`` deletes it.

    The topic is created unless its id is given.

    ``names`` maps the random ids to fixed words, as the label "topic ids" of a script wants them.
    """

    def __init__(self, wire, topic, settings=None, *, partitions=1, topic_id=None):
        super().__init__()
        self.wire, self.topic, self.partitions = wire, topic, partitions
        self.id = f"{topic}-{uuid.uuid4()}"
        self.names = {topic_id: topic}
        if not topic_id:
            self.names = create(wire, topic, partitions, **ONE_SEGMENT)
        (self.topic_id,) = self.names
        self.names[self.id] = "the group"
        settled(wire, "find_coordinator", 2, key=self.id, key_type=0)
        alter_group(wire, self.id, {"share.assignment.interval.ms": 0})  # Only Kafka has it.
        self.callback(alter_group, wire, self.id, {"share.assignment.interval.ms": 0}, DELETE)
        self.callback(wire.ask, "delete_groups", 2, groups_names=[self.id])
        self.configure({"share.auto.offset.reset": "earliest"} | (settings or {}))

    def configure(self, settings):
        result = alter_group(self.wire, self.id, settings)
        assert result["error_code"] == "none", result
        self.callback(alter_group, self.wire, self.id, settings, DELETE)
        await_applied(self.wire)

    def produce(self, *counts, partition=0):
        """Appends a batch of each of these sizes."""
        for count in counts:
            self.append(record_batch([b"job"] * count, NOW), partition)

    def append(self, batch, partition=0, **fields):
        data = [{"name": self.topic, "partition_data": [{"index": partition, "records": batch}]}]
        response = settled(
            self.wire, "produce", 12, acks=-1, timeout=10_000, topic_data=data, **fields
        )
        assert response["responses"][0]["partition_responses"][0]["error_code"] == "none", response

    def member(self, name, version=2):
        """Returns a member that has not joined, on a connection of its own."""
        member = ShareMember(self, name, version)
        self.callback(member.end)
        return member

    def joined(self, name, version=2):
        """Returns a member that has its assignment, but no session yet."""
        member = self.member(name, version)
        member.join()
        member.settle()
        return member

    def offsets(self, version=1, **fields):
        groups = [{"group_id": self.id, "topics": None} | fields]
        return settled(self.wire, "describe_share_group_offsets", version, groups=groups)["groups"]

    def lag(self):
        """The number of unfinished records in the first partition."""
        wanted = [{"topic_name": self.topic, "partitions": [0]}]
        (partition,) = self.offsets(topics=wanted)[0]["topics"][0]["partitions"]
        return partition["lag"]

    def state(self, partition=0):
        """What the share coordinator has stored."""
        topics = [{"topic_id": self.topic_id, "partitions": [{"partition": partition}]}]
        response = settled(self.wire, "read_share_group_state", 0, group_id=self.id, topics=topics)
        return response["results"][0]["partitions"][0]

    def stored(self):
        """The first unfinished offset of the first partition, and the stored states from there.

        Kafka stores a new start offset only with the next change.
        """
        state = self.state()
        start, states = state["start_offset"], stored_runs(state)
        while states and states[0][0] <= start and states[0][2] in ("acknowledged", "archived"):
            start = states.pop(0)[1] + 1
        return {"start_offset": start, "states": states}

    def reset(self, offset, partition=0):
        places = [{"partition_index": partition, "start_offset": offset}]
        topics = [{"topic_name": self.topic, "partitions": places}]
        return settled(self.wire, "alter_share_group_offsets", 0, group_id=self.id, topics=topics)


class ShareMember:
    """A member with a session. An acknowledgement is ``(first, last, *types)``."""

    def __init__(self, group, name, version):
        self.group, self.version = group, version
        self.wire = Wire(group.wire.port)
        self.epoch = self.session_epoch = 0
        self.assignment = []
        self.response = None  # The latest to ShareFetch or ShareAcknowledge, with all its fields.
        self._ids = {"group_id": group.id, "member_id": name}

    def join(self, **fields):
        usual = {"member_epoch": 0, "subscribed_topic_names": [self.group.topic]}
        return self.beat(**usual | fields)

    def beat(self, **fields):
        usual = self._ids | {"member_epoch": self.epoch}
        response = settled(self.group.wire, "share_group_heartbeat", 1, **usual | fields)
        if response["error_code"] == "none":
            self.epoch = response["member_epoch"]
            if response["assignment"] is not None:
                self.assignment = response["assignment"]["topic_partitions"]
        return response

    def settle(self, count=None):
        """Sends heartbeats until the member has any partitions, or so many."""

        def is_settled():
            response = self.beat()
            assert response["error_code"] == "none", response
            assigned = sum(len(topic["partitions"]) for topic in self.assignment)
            return assigned > 0 if count is None else assigned == count

        eventually(is_settled, "the member does not get its partitions")

    def leave(self):
        return self.beat(member_epoch=-1)

    def end(self):
        self.wire.close()
        self.leave()

    def take(self, *acknowledgements, **fields):
        """Fetches until records or an error arrive. A release may not end Kafka's wait."""
        found = self.fetch(*acknowledgements, **fields)
        eventually(lambda: found or found.extend(self.fetch(**fields)), "no record arrives")
        return found

    def fetch(self, *acknowledgements, **fields):
        """Fetches the records that are available now."""
        self.post_fetch(*acknowledgements, **fields)
        return self.receive("share_fetch")

    def post_fetch(self, *acknowledgements, **fields):
        usual = {"max_wait": 20, "min_bytes": 1, "max_records": 500, "batch_size": 500}
        self._post("share_fetch", acknowledgements, **usual | fields)

    def acknowledge(self, *acknowledgements, **fields):
        self._post("share_acknowledge", acknowledgements, **fields)
        return self.receive("share_acknowledge")

    def close_session(self, *acknowledgements):
        result = self.acknowledge(*acknowledgements, share_session_epoch=-1)
        self.session_epoch = 0
        return result

    def receive(self, api):
        self.response = self.wire.answer(api, self.version)
        if self.response["error_code"] == "none":
            self.session_epoch += 1
        return brief(self.response)

    def _post(self, api, acknowledgements, partitions=(0,), **fields):
        batches = [
            {"first_offset": first, "last_offset": last, "acknowledge_types": types}
            for first, last, *types in acknowledgements
        ]
        places = [{"partition_index": i, "acknowledgement_batches": batches} for i in partitions]
        topics = [{"topic_id": self.group.topic_id, "partitions": places}] if places else []
        usual = self._ids | {"share_session_epoch": self.session_epoch, "topics": topics}
        self.wire.post(api, self.version, **usual | fields)
