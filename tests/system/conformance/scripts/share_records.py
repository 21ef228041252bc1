"""Share groups (KIP-932): acquiring and acknowledging records, sessions, dead letters."""

import time
import uuid

import pabal
from support.batches import record_batch
from support.clients_world import eventually, read
from support.share_member import (
    ACCEPT,
    GAP,
    RECORD_LIMIT,
    REJECT,
    RELEASE,
    RENEW,
    ShareGroup,
)
from support.wire_requests import NOW, create, settled
from system.conformance.scripts import script

LIMIT = "share.delivery.count.limit"
RENEWAL = {"is_renew_ack": True, "max_wait": 0, "min_bytes": 0, "max_bytes": 0, "max_records": 0}
TRANSACTIONAL = 16


@script
def share_delivery(wire):
    for version in (1, 2):
        with ShareGroup(wire, f"delivery{version}", {LIMIT: 2}) as group:
            yield "topic ids", group.names
            group.produce(6)
            first, second = group.joined("first", version), group.joined("second", version)
            steps = {"initialized": [group.stored(), group.lag()], "taken": first.take()}
            steps["response"] = first.response
            steps["held by another"] = second.fetch()
            steps["acquisitions are not stored"] = group.stored()["states"]
            steps["decided"] = first.acknowledge((1, 4, ACCEPT, RELEASE, REJECT, GAP))
            steps["acknowledged"] = first.response
            steps["behind an open record"] = [group.stored(), group.lag()]
            steps["first accepted"] = first.acknowledge((0, 0, ACCEPT))
            steps["start has moved"] = [group.stored(), group.lag()]
            steps["taken again"] = second.take()
            steps["released at the limit"] = second.acknowledge((2, 2, RELEASE))
            steps["archived"] = [second.fetch(), group.stored(), group.lag()]
            group.produce(2)
            steps["accepted in a fetch"] = first.take((5, 5, ACCEPT))
            steps["all accepted"] = first.acknowledge((6, 7, ACCEPT))
            steps["finished"] = [group.stored(), group.lag()]
            yield from ((f"v{version} {label}", step) for label, step in steps.items())


@script
def share_batches(wire):
    with ShareGroup(wire, "rounded") as group:
        group.produce(4, 4, 4, 4, 4, 4)
        first, second = group.joined("first"), group.joined("second")
        yield "rounded up", first.take(max_records=1)
        yield "rounded up to two batches", first.take(max_records=5)
        yield "exact", second.take(max_records=2, **RECORD_LIMIT)
        yield "exact across batches", second.take(max_records=3, **RECORD_LIMIT)
        yield "rest of a batch", first.take(max_records=1)
        first.acknowledge((1, 2, RELEASE), (8, 11, RELEASE))
        yield "released records go first", second.take(max_records=1, **RECORD_LIMIT)
        yield "released and new records", second.take()

    with ShareGroup(wire, "bytes") as group:
        group.produce(2, 2, 2, 2)
        size = len(record_batch([b"job"] * 2, NOW))
        member = group.joined("first")
        yield "no bytes", member.fetch(max_bytes=0, max_wait=100)
        yield "one batch is beyond the limit", member.take(max_bytes=1)
        yield "no part of a batch", member.take(max_bytes=2 * size + size // 2)
        yield "less than min_bytes", member.take(min_bytes=10 * size)

    with ShareGroup(wire, "awaited", partitions=2) as group:
        member = group.joined("first")
        member.settle(2)
        group.produce(1)
        group.produce(1, partition=1)
        yield "one partition", member.take()
        yield "an added partition", member.take(partitions=[1])
        member.post_fetch(partitions=[], max_wait=20_000)
        group.produce(3, partition=1)
        yield "woken by a record", member.receive("share_fetch")
        forgotten = [{"topic_id": group.topic_id, "partitions": [1]}]
        member.fetch(partitions=[], forgotten_topics_data=forgotten)
        group.produce(1, partition=1)
        yield "a forgotten partition", member.fetch(partitions=[])
        yield "its records are still held", member.acknowledge((0, 3, ACCEPT), partitions=[1])


@script
def share_record_locks(wire):
    # The limit falls between two batches. Otherwise Kafka exceeds it.
    for mode in (0, 1):
        with ShareGroup(wire, f"locks{mode}", {"share.partition.max.record.locks": 100}) as group:
            group.produce(*[25] * 9)
            member = group.joined("first")
            fields = {"share_acquire_mode": mode}
            taken = member.take(**fields)
            yield f"mode {mode} up to the limit", taken
            last = taken[0]["acquired"][0][1]
            yield f"mode {mode} at the limit", member.fetch(**fields)
            yield f"mode {mode} one record stalls", member.fetch((1, last, ACCEPT), **fields)
            yield f"mode {mode} only it returns", member.take((0, 0, RELEASE), **fields)
            member.acknowledge((0, 0, ACCEPT))
            yield f"mode {mode} goes on", member.take(**fields)


@script
def share_failing_batch(wire):
    for limit, mode in ((5, 0), (5, 1), (2, 0), (3, 0), (10, 0)):
        with ShareGroup(wire, f"failing{limit}-{mode}", {LIMIT: limit}) as group:
            group.produce(16, 4)
            member = group.joined("first")
            deliveries = []
            while not deliveries or group.lag():
                (taken,) = member.take(share_acquire_mode=mode)
                # Offset 5 fails whatever is delivered with it.
                fails = any(first <= 5 <= last for first, last, _ in taken["acquired"])
                deliveries += [taken["acquired"]] * fails
                decision = RELEASE if fails else ACCEPT
                member.acknowledge(*((*each[:2], decision) for each in taken["acquired"]))
            yield f"limit {limit} mode {mode}", deliveries


@script
def share_acknowledgements(wire):
    with ShareGroup(wire, "decided", partitions=2) as group:
        yield "topic ids", group.names
        group.produce(5, 5, 5)
        first, second = group.joined("first"), group.joined("second")
        first.take(max_records=10)
        second.take()
        first.acknowledge((0, 1, ACCEPT), (4, 4, ACCEPT))
        before = group.stored()
        for label, acknowledgements in {
            "reversed": [(3, 2, ACCEPT)],
            "descending": [(5, 6, ACCEPT), (2, 3, ACCEPT)],
            "overlapping": [(5, 7, ACCEPT), (6, 8, ACCEPT)],
            "no type": [(2, 3)],
            "too few types": [(5, 7, ACCEPT, ACCEPT)],
            "unknown type": [(2, 2, 5)],
            "negative type": [(2, 2, -1)],
            "renewal without its flag": [(2, 2, RENEW)],
            "twice": [(4, 4, ACCEPT)],
            "of another member": [(10, 14, ACCEPT)],
            "partly of another member": [(5, 12, ACCEPT)],
            "together or not at all": [(2, 3, ACCEPT), (10, 10, ACCEPT)],
            "never acquired": [(15, 16, ACCEPT)],
            "below the start": [(0, 1, REJECT)],
            "nothing": [],
        }.items():
            yield label, first.acknowledge(*acknowledgements)
            yield f"{label} in a fetch", first.fetch(*acknowledgements)
            assert group.stored() == before, label
        yield "beyond the end", [second.acknowledge((10, 15, ACCEPT)), group.stored()]
        yield "partly below the start", [first.acknowledge((0, 2, ACCEPT)), group.stored()]
        yield "across batches", first.acknowledge((3, 3, REJECT), (5, 7, ACCEPT, RELEASE, GAP))
        yield "after a release", first.acknowledge((6, 6, ACCEPT))
        yield "stored", group.stored()
        yield "never fetched", first.acknowledge((0, 0, ACCEPT), partitions=[1])
        yield "unknown partition", first.acknowledge((0, 0, ACCEPT), partitions=[7])
        batch = {"first_offset": 0, "last_offset": 0, "acknowledge_types": [ACCEPT]}
        places = [{"partition_index": 0, "acknowledgement_batches": [batch]}]
        absent = [{"topic_id": str(uuid.UUID(int=66)), "partitions": places}]
        yield "unknown topic", first.acknowledge(topics=absent)


@script
def share_lock_expiry(wire):
    with ShareGroup(wire, "expiry", {"share.record.lock.duration.ms": 15_000, LIMIT: 2}) as group:
        yield "topic ids", group.names
        group.produce(4)
        first, second, old = group.joined("first"), group.joined("second"), group.joined("old", 1)
        first.take()
        yield "taken twice", first.take((3, 3, RELEASE))
        yield "duration", first.response["acquisition_lock_timeout"]
        yield "seconds pass", 8
        yield "renewed", [first.acknowledge((0, 0, RENEW), is_renew_ack=True), first.response]
        yield "renewed in a fetch", [first.fetch((1, 1, RENEW), **RENEWAL), first.response]
        second.fetch()
        yield "renewed by another", second.acknowledge((2, 2, RENEW), is_renew_ack=True)
        old.fetch()
        yield "renewed in version 1", old.acknowledge((2, 2, RENEW))
        yield "seconds pass", 7
        eventually(lambda: len(group.stored()["states"]) == 2, "the locks do not expire")
        yield "expired", group.stored()
        yield "too late", first.acknowledge((2, 2, ACCEPT))
        yield "with another member", second.take()
        yield "renewed in time", first.acknowledge((0, 1, ACCEPT))
        for name in ("max_wait", "min_bytes", "max_bytes", "max_records"):
            third = group.joined(name)
            third.fetch()
            yield f"renewal with {name}", third.fetch((2, 2, RENEW), **RENEWAL | {name: 1})
        group.configure({"share.renew.acknowledge.enable": "false"})
        yield "renewal is disabled", second.acknowledge((2, 2, RENEW), is_renew_ack=True)


@script
def share_sessions(wire):
    with ShareGroup(wire, "sessions") as group:
        yield "topic ids", group.names
        group.produce(3)
        first, second = group.joined("first"), group.joined("second")
        for label, fields in {
            "no session": {"share_session_epoch": 1},
            "no session to close": {"share_session_epoch": -1},
            "invalid epoch": {"share_session_epoch": -2},
            "no group": {"group_id": None},
            "no member": {"member_id": None},
            "empty member": {"member_id": ""},
            "long member": {"member_id": "m" * 37},
        }.items():
            yield label, [first.fetch(**fields), first.acknowledge(**fields)]
        yield "whole refusal", [first.fetch(share_session_epoch=1), first.response]
        yield "opened by an acknowledgement", [first.acknowledge(), first.response]
        yield "opened with acknowledgements", first.fetch((0, 0, ACCEPT))
        yield "opened", first.take()
        yield (
            "later epoch",
            [ask(share_session_epoch=5) for ask in (first.fetch, first.acknowledge)],
        )
        yield "next epoch", [first.fetch(), first.response]
        yield "earlier epoch", first.fetch(share_session_epoch=1)
        first.session_epoch = 0
        yield "opened again", [first.fetch(), first.response]
        yield "records outlast that", first.acknowledge((0, 0, ACCEPT))
        yield "closed", first.close_session((1, 1, ACCEPT))
        yield "after closing", first.fetch(share_session_epoch=3)
        yield "released by closing", second.take()
        yield "closed by a fetch", [second.fetch(share_session_epoch=-1), second.response]
        yield "released by that", first.take()
        first.wire.close()
        second.session_epoch = 0
        yield "released with the connection", second.take()
        second.leave()
        yield "a session outlasts the membership", second.acknowledge((2, 2, ACCEPT))

        group.produce(1)
        stranger = group.member("stranger")
        yield "not a member", stranger.take()
        yield "unknown partition", stranger.fetch(partitions=[7])
        absent = [{"topic_id": str(uuid.UUID(int=66)), "partitions": [{"partition_index": 0}]}]
        yield "unknown topic", group.member("lost").fetch(topics=absent)
        yield "no partitions", group.member("idle").fetch(partitions=[])

    with ShareGroup(wire, "uninitialized") as group:
        group.produce(1)
        (refused,) = group.member("first").take()
        yield "before any heartbeat", sorted(refused)  # Kafka's error is UNKNOWN_SERVER_ERROR.


@script
def share_start(wire):
    for index, reset in enumerate(("by_duration:P1D", "by_duration:P36500D")):
        with ShareGroup(wire, f"start{index}", {"share.auto.offset.reset": reset}) as group:
            group.produce(2)
            group.append(record_batch([b"recent"], int(time.time() * 1000)))
            yield reset, group.joined("first").take()

    with ShareGroup(wire, "latest", {"share.auto.offset.reset": "latest"}) as group:
        member = group.joined("first")
        group.produce(2)
        # The first fetch sets the start, at some time before or after its response.
        taken = member.fetch()
        eventually(lambda: group.produce(1) or taken.extend(member.fetch()) or taken)
        yield "latest skips what precedes the first fetch", taken[0]["acquired"][0][0] >= 2

    with ShareGroup(wire, "trimmed") as group:
        group.produce(4, 4, 4)
        member = group.joined("first")
        member.take(max_records=8)
        member.acknowledge((0, 1, RELEASE), (6, 7, RELEASE))
        places = [{"partition_index": 0, "offset": 7}]
        wire.ask(
            "delete_records", 2, topics=[{"name": "trimmed", "partitions": places}], timeout=9000
        )
        taken = []
        eventually(lambda: taken.extend(member.fetch()) or taken, "the start does not move")
        yield "after retention", taken
        yield "deleted while held", member.acknowledge((2, 5, RELEASE))
        yield "deleted records do not return", member.fetch()
        yield "accepted", [member.acknowledge((7, 11, ACCEPT)), group.lag()]
        wire.ask("delete_topics", 5, topic_names=["trimmed"], timeout=10_000)
        create(wire, "barrier")
        yield "deleted topic", member.fetch()


def transaction(group, count):
    """Appends a batch in a new transaction, and returns the function that ends it."""
    wire, name = group.wire, {"transactional_id": str(uuid.uuid4())}
    settled(wire, "find_coordinator", 2, key=name["transactional_id"], key_type=1)
    given = settled(wire, "init_producer_id", 5, **name, transaction_timeout=60_000)
    producer = {key: given[key] for key in ("producer_id", "producer_epoch")}
    batch = record_batch([b"job"] * count, NOW, sequence=0, attributes=TRANSACTIONAL, **producer)
    group.append(batch, **name)

    def end_offset():
        topics = [{"name": group.topic, "partitions": [{"partition_index": 0, "timestamp": -1}]}]
        found = wire.ask("list_offsets", 8, replica_id=-1, topics=topics)
        return found["topics"][0]["partitions"][0]["offset"]

    def end(committed):
        before = end_offset()
        wire.ask("end_txn", 5, **name, **producer, committed=committed)
        eventually(lambda: end_offset() > before, "the marker is not written")

    return end


@script
def share_transactions(wire):
    markers = {2, 5, 10}  # Kafka hands them out, for the client to report them as gaps.

    def offsets(partitions):
        ranges = [each for partition in partitions for each in partition["acquired"]]
        held.extend(ranges)
        return sorted({at for first, last, _ in ranges for at in range(first, last + 1)} - markers)

    for level in ("read_committed", "read_uncommitted"):
        with ShareGroup(wire, level, {"share.isolation.level": level}) as group:
            transaction(group, 2)(committed=True)
            transaction(group, 2)(committed=False)
            group.produce(1)
            end = transaction(group, 2)
            group.produce(1)
            member, held = group.joined("first"), []
            yield level, offsets(member.take())
            yield f"{level} while open", member.fetch()
            end(committed=False)
            group.produce(1)
            yield f"{level} after the abort", offsets(member.take())
            yield f"{level} accepted", member.acknowledge(*((*each[:2], ACCEPT) for each in held))
            group.produce(1)
            member.take()
            member.acknowledge((12, 12, ACCEPT))
            yield f"{level} finished", [group.stored(), group.lag()]


def letters(servers, topic, count):
    """The records of a dead letter topic."""
    with pabal.Consumer(topic, bootstrap_servers=servers, auto_offset_reset="earliest") as consumer:
        records = read(consumer, count)
    return [
        {
            "index": each.partition,
            "key": each.key and each.key.decode(),
            "value": each.value and each.value.decode(),
            "is_recent": each.timestamp > NOW + 10**9,
            # Only pabal also copies the headers of the source.
            "headers": [[name, value.decode()] for name, value in each.headers if "dlq" in name],
        }
        for each in records
    ]


@script
def share_dead_letters(wire):
    servers = f"127.0.0.1:{wire.port}"
    for copies in ("false", "true"):
        topic = f"dlq.copies-{copies}"
        create(wire, topic, 2, **{"errors.deadletterqueue.group.enable": "true"})
        settings = {
            LIMIT: 2,
            "errors.deadletterqueue.topic.name": topic,
            "errors.deadletterqueue.copy.record.enable": copies,
        }
        with ShareGroup(wire, f"copies-{copies}", settings, partitions=4) as group:
            yield "topic ids", group.names
            member = group.joined("first")
            values = [b"accepted", b"rejected", b"gap", b"released", b"left"]
            group.append(record_batch(values, NOW))
            member.take()
            member.take((0, 4, ACCEPT, REJECT, GAP, RELEASE, RELEASE))
            member.acknowledge((3, 3, RELEASE))
            member.close_session()
            with pabal.Producer(bootstrap_servers=servers) as producer:
                headers = [("origin", b"shop"), ("__dlq.errors.offset", b"77")]
                producer.send(group.topic, b"first", key=b"key", headers=headers, partition=3)
                producer.send(group.topic, None, key=b"tombstone", partition=3)
            member.take(partitions=[3])
            member.acknowledge((0, 1, REJECT), partitions=[3])
            yield f"copies {copies}", letters(servers, topic, 5)
            eventually(lambda: group.lag() == 0, "the records are not archived")
            yield f"copies {copies} archived", group.stored()

    create(wire, "dlq.disabled")
    for topic in ("dlq.absent", "dlq.disabled"):
        with ShareGroup(wire, topic[4:], {"errors.deadletterqueue.topic.name": topic}) as group:
            group.produce(2)
            member = group.joined("first")
            member.take()
            yield topic, member.acknowledge((0, 1, REJECT, ACCEPT))
            eventually(lambda: group.lag() == 0, "the records are not archived")
            yield f"{topic} archived", group.stored()
