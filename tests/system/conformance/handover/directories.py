"""Hands a log directory of Kafka to pabal and back, and compares it with an untouched copy."""

import base64
import contextlib
import json
import shutil
import struct
import time
import uuid
import zlib
from pathlib import Path

from kafka.record import MemoryRecords, MemoryRecordsBuilder

from support.clients_world import eventually
from support.wire import Wire
from support.wire_requests import create

PATIENCE = 120
HOUR = 3_600_000
DAY = 24 * HOUR
INT_MAX = 2**31 - 1

SMALL = {
    "offsets.topic.num.partitions": "1",
    "transaction.state.log.num.partitions": "1",
    "share.coordinator.state.topic.num.partitions": "1",
    "log.index.size.max.bytes": "4096",
    "log.cleaner.dedupe.buffer.size": str(2 << 20),
    "log.roll.ms": str(HOUR),
}
INTERVALS = (
    "log.initial.task.delay.ms",
    "log.retention.check.interval.ms",
    "log.cleaner.backoff.ms",
    "offsets.retention.check.interval.ms",
    "share.coordinator.state.topic.prune.interval.ms",
    "transaction.abort.timed.out.transaction.cleanup.interval.ms",
    "transaction.remove.expired.transaction.cleanup.interval.ms",
)
HOUSEKEEPING = SMALL | dict.fromkeys(INTERVALS, "100")
NO_HOUSEKEEPING = SMALL | dict.fromkeys(INTERVALS, str(INT_MAX)) | {"log.cleaner.enable": "false"}


def ago(milliseconds):
    return int(time.time() * 1000) - milliseconds


def ask_oracle(kafka, question, details):
    """Returns an answer of Oracle.java for each of the details."""
    source = Path(__file__).with_name("Oracle.java")
    done = kafka.tool(str(source), question, input=json.dumps(details))
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def record_types(kafka, enum):
    """The constants of one of Kafka's enums, spelled like the classes that they stand for."""
    return [name.title().replace("_", "") for name in ask_oracle(kafka, "types", [enum])[0]]


def encode(kafka, messages):
    """Returns the type, the version and the bytes of each pair of a Java class and its fields."""
    details = [{"class": name, "fields": fields} for name, fields in messages]
    answers = ask_oracle(kafka, "encode", details)
    decoded = [(type_, base64.b64decode(text)) for type_, text in answers]
    return [(type_, data[1], data[2:]) for type_, data in decoded]


def batch_of(records, timestamp):
    builder = MemoryRecordsBuilder(magic=2, compression_type=0, batch_size=1 << 20)
    for key, value in records:
        builder.append(timestamp, key, value)
    builder.close()
    return bytes(builder.buffer())


def batches_in(data):
    return iter(MemoryRecords(data).next_batch, None)


def append_to_file(partition, records, gap=0):
    """Appends a batch for each key and value to the folder of a stopped broker's partition."""
    segment = max(partition.glob("*.log"))
    offset, epoch = int(segment.stem), 0
    for batch in batches_in(segment.read_bytes()):
        offset, epoch = batch.last_offset + 1, batch.leader_epoch
    with segment.open("ab") as file:
        for record in records:
            batch = batch_of([record], ago(0))
            file.write(struct.pack(">qii", offset + gap, len(batch) - 12, epoch) + batch[16:])
            offset += gap + 1


def write_history(wire, topics, ages=(400 * DAY, 30 * DAY, 3 * DAY, 2 * HOUR, 0)):
    """Writes a segment of each age, with a lasting record, a superseded one and a tombstone."""
    for age in ages:
        records = [(b"lasting %d" % age, b"1"), (b"updated", b"2"), (b"deleted %d" % age, None)]
        partitions = [{"index": 0, "records": batch_of(records, ago(age))}]
        data = [{"name": topic, "partition_data": partitions} for topic in topics]
        response = wire.ask("produce", 9, acks=1, timeout=PATIENCE * 1000, topic_data=data)
        for topic in response["responses"]:
            assert topic["partition_responses"][0]["error_code"] == "none", topic


def read(wire, topic):
    """The offset, timestamp, key and value of each record in the first partition."""
    records = {}
    offset = None

    def read_to_end():
        nonlocal offset
        if offset is None:
            wanted = [{"name": topic, "partitions": [{"partition_index": 0, "timestamp": -2}]}]
            listed = wire.ask("list_offsets", 3, replica_id=-1, topics=wanted)
            offset = listed["topics"][0]["partitions"][0]["offset"]
        while True:
            partition = {"partition": 0, "fetch_offset": offset, "partition_max_bytes": 1 << 20}
            wanted = [{"topic": topic, "partitions": [partition]}]
            response = wire.ask("fetch", 6, replica_id=-1, topics=wanted)
            fetched = response["responses"][0]["partitions"][0]
            if fetched["error_code"] != "none":
                offset = None
                return False
            for batch in batches_in(fetched["records"] or b""):
                records.update({r.offset: (r.offset, r.timestamp, r.key, r.value) for r in batch})
                offset = batch.last_offset + 1
            if offset >= fetched["high_watermark"] or not fetched["records"]:
                return offset >= fetched["high_watermark"]

    eventually(read_to_end, f"{topic} cannot be read", PATIENCE)
    return set(records.values())


def connect(broker):
    return Wire(broker.port, timeout=PATIENCE)


def await_housekeeping(wire):
    """Waits until retention and compaction have visited every topic.

    The second round of retention follows a complete one. The cleaner takes the dirtiest log first,
    so it returns to a log only after those that it has never cleaned.
    """
    trimmed, compacted = f"trimmed-{uuid.uuid4()}", f"compacted-{uuid.uuid4()}"
    create(wire, trimmed, **{"cleanup.policy": "delete", "retention.ms": "1"})
    eager = {"min.cleanable.dirty.ratio": "0", "min.compaction.lag.ms": "0"}
    create(wire, compacted, **{"cleanup.policy": "compact"}, **eager)

    def is_done():
        updates = [key for _, _, key, _ in read(wire, compacted) if key == b"updated"]
        return len(updates) == 2 and not read(wire, trimmed)

    for ages in ((5 * DAY, 4 * DAY, 3 * DAY), (2 * DAY,)):
        write_history(wire, [trimmed, compacted], ages)
        eventually(is_done, "retention or compaction does not run", PATIENCE)


@contextlib.contextmanager
def copy_of(kafka, broker, settings):
    """Another broker, not started, with a copy of a stopped broker's directory."""
    with kafka.broker(settings, start=False) as copy:
        shutil.rmtree(copy.log_dir)
        shutil.copytree(broker.log_dir, copy.log_dir)
        # The quorum has stored the address of the controller.
        lines = (broker.directory / "server.properties").read_text().splitlines()
        with (copy.directory / "server.properties").open("a") as file:
            print(*(line for line in lines if "127.0.0.1" in line), sep="\n", file=file)
        copy.port = broker.port
        yield copy


def after_kafka(kafka, broker, observe, settle=await_housekeeping):
    """Returns what `observe` finds in a copy of the directory, after Kafka's housekeeping."""
    broker.stop()
    with copy_of(kafka, broker, HOUSEKEEPING) as copy:
        copy.start()
        with connect(copy) as wire:
            settle(wire)
            return observe(wire)


def after_pabal(broker, observe, settle=await_housekeeping, settings=None):
    """Returns what `observe` finds on Kafka, after pabal's housekeeping."""
    with broker.replaced_by_pabal(HOUSEKEEPING | (settings or {})), connect(broker) as wire:
        settle(wire)
    broker.start()
    with connect(broker) as wire:
        return observe(wire)


def files_in(directory):
    """The checksum of every file below a directory, except for the lock."""
    files = (path for path in directory.rglob("*") if path.is_file() and path.name != ".lock")
    return {str(path.relative_to(directory)): zlib.crc32(path.read_bytes()) for path in files}
