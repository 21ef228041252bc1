"""After a key is altered, each sink's table equals the source's, or its topic stops."""

import json
import random
import time
import uuid
from collections import defaultdict
from contextlib import suppress
from dataclasses import make_dataclass
from functools import partial

import pytest

import pabal
from pabal.connect import ConnectorFailed
from pabal.schemas import AvroSerializer
from python.connect.change_readers import alterations
from python.connect.change_readers.alterations import MODES, topic_of
from python.connect.sinks.conftest import make_target  # noqa: F401
from python.connect.sinks.targets import SQL
from support.clients_world import eventually
from support.seed import SEED

LAKES = ["delta", "iceberg"]
# The sinks keep the rows that ExtractNewRecordState only marks as deleted.
DELETING_MODES = [mode for mode in MODES if not mode.deletes.startswith("rewrite")]
TYPED_MODES = [mode for mode in DELETING_MODES if mode.has_schemas]


def kinds(*usual):
    """All sinks, of which the others are exhaustive."""
    marks = {kind: () if kind in usual else pytest.mark.exhaustive for kind in [*SQL, *LAKES]}
    return pytest.mark.parametrize("kind", [pytest.param(k, marks=marks[k]) for k in marks])


class Copy:
    """A sink for topics of three partitions, which gets a new worker for each `run`."""

    def __init__(self, cluster, target):
        self.cluster, self.target, self.topics = cluster, target, set()
        self._clock = int(time.time() * 1000) - 60_000

    def send(self, topic, records, step_ms=1):
        if topic not in self.topics:
            self.topics.add(self.cluster.create_topic(topic, partitions=3).name)
        with self.cluster.producer(linger_ms=0) as producer:
            for key, value, headers in records:
                self._clock += step_ms
                producer.send(topic, value, key=key, headers=headers, timestamp=self._clock)

    def run(self, **settings):
        """Copies what has been sent, and returns the problems and the warnings."""
        config = self.target.config | settings | {"topics": sorted(self.topics)}
        config |= {"mode": "upsert"} | ({"tasks": 1} if self.target.kind == "duckdb" else {})
        with self.cluster.worker() as worker:
            worker.create("copy", config)
            with suppress(ConnectorFailed):
                worker.wait_until_caught_up(timeout=120, on_error="skip")
            status = worker.status("copy")
            worker.delete("copy")
        assert not status.error
        warnings = (task.details.get("warning", "") for task in status.tasks)
        return "".join([*status.problems.values(), *warnings])

    def column(self, topic, *names):
        return sorted(tuple(row[name] for name in names) for row in self.target.read(topic))


@pytest.fixture
def copy(cluster, make_target, kind):  # noqa: F811
    return Copy(cluster, make_target(kind))


@pytest.fixture(scope="module")
def captured():
    return alterations.stored()


@kinds("sqlite", "postgres", "delta")
def test_debezium_widens_a_key(copy, captured):
    summaries, records = captured
    exact = [mode for mode in TYPED_MODES if mode.decimals in ("precise", "numeric")]
    cases = [(mode, "numeric_key") for mode in exact]
    cases += [
        (mode, table) for mode in TYPED_MODES[:3] for table in ("bigint_key", "timestamp_key")
    ]
    topics = {f"{mode.name}_{table}": (mode, table) for mode, table in cases}
    for topic, case in topics.items():
        copy.send(topic, records[topic_of(*case)])
    assert "the keys of" not in copy.run()
    for topic, (_, table) in topics.items():
        rows, uneven = summaries[table]["rows"], summaries[table]["uneven"]
        known = [name for name in rows[0] if name not in uneven]
        assert copy.column(topic, *known) == [tuple(map(row.get, known)) for row in rows], topic


@kinds("sqlite", "delta")
def test_other_alterations_are_reported_also_after_a_restart(copy, captured):
    expected = {
        (MODES[0], "renamed_key"): "different columns: (day, id) and (day, order_id)",
        (MODES[-1], "shorter_key"): "different columns: (day, id) and (id)",
        (MODES[0], "zoned_key"): "different types of 'day': timestamp and timestamptz",
    }
    for part in (slice(8), slice(8, None)):  # The first is the snapshot.
        for mode, table in expected:
            copy.send(table, captured[1][topic_of(mode, table)][part])
        warnings = copy.run(dead_letters="rejected")
        for (_, table), difference in expected.items():
            assert (f"the keys of {table} have {difference}." in warnings) == bool(part.start)


def struct(name, **fields):
    listed = [{"field": field, "type": kind} for field, kind in fields.items()]
    return {"type": "struct", "name": name, "fields": listed}


def json_key(number, kind, name="orders.Key"):
    return json.dumps({"schema": struct(name, id=kind), "payload": {"id": number}})


def change(key, number, state, **source):
    """Returns Debezium's records for a row, which has no state after its delete."""
    row = {"id": number, "state": state}
    fields = {"op": "u", "after": row} if state else {"op": "d", "before": row}
    source |= {"connector": "postgresql"}
    envelope = {"before": None, "after": None, "source": source, **fields}
    return [(key, json.dumps(envelope), {}), *[(key, None, {})] * (not state)]


def spellings(name, cluster):
    """Returns the function that makes the keys of each period, and the sink's settings."""
    if name == "json":
        return [lambda n, k=k: json_key(n, k) for k in ("int16", "int32", "int64")], {}
    if name == "bare":
        return [lambda n, t=t: json.dumps({"id": t(n)}) for t in (int, float)], {}
    url = cluster.registry().url
    fields = [[{"name": "id", "type": kind}] for kind in ("int", "long")]
    schemas = [{"type": "record", "name": "Key", "fields": own} for own in fields]
    writers = [AvroSerializer(schema, registry=url, subject="orders-key") for schema in schemas]
    settings = {"key_converter": "avro", "registry": url}
    return [lambda n, write=write: write({"id": n}) for write in writers], settings


@kinds("sqlite", "delta")
@pytest.mark.parametrize("spelling", ["json", "avro", "bare"])
@pytest.mark.parametrize(
    "seed", [SEED, *(pytest.param(SEED + n, marks=pytest.mark.exhaustive) for n in range(1, 5))]
)
def test_random_changes_leave_the_copy_equal_to_a_model(copy, kind, spelling, seed):
    generator, model = random.Random(f"{seed} {kind} {spelling}"), {}
    makers, settings = spellings(spelling, copy.cluster)
    # A row of the first key, and its delete under the next one, may have the same timestamp.
    step_ms = 1 if spelling == "avro" else generator.choice([0, 1])
    records = []
    for period, key_of in enumerate(makers):
        for step in range(30):
            number = generator.randrange(20)
            state = None if generator.random() < 0.3 else f"{period}.{step}"
            records.append((number, state, change(key_of(number), number, state)))
    cut = generator.randrange(10, len(records))
    for part in (records[:cut], records[cut:]):
        copy.send("orders", [record for _, _, sent in part for record in sent], step_ms)
        model |= {number: state for number, state, _ in part}
        batches = {"tasks": generator.choice([1, 3]), "batch_records": generator.choice([15, 1000])}
        assert copy.run(**settings, **batches) == ""
        assert copy.column("orders", "id", "state") == sorted(
            row for row in model.items() if row[1]
        )


@kinds("sqlite", "delta")
def test_a_sink_a_frame_and_a_program_agree_on_which_keys_are_equal(copy):
    respellings = {
        "bigint": [partial(json_key, kind=kind) for kind in ("int32", "int64")],
        "schema": [partial(json_key, kind="int32"), '{"id":%d}'.__mod__],
        "spaces": ['{"id":%d}'.__mod__, '{"id": %d}'.__mod__],
        "fraction": ['{"id":%d}'.__mod__, '{"id":%d.0}'.__mod__],
        "scale": ['{"id":%d.0}'.__mod__, '{"id":%d.000}'.__mod__],
    }
    program = pabal.streams.Streams("program")
    order = make_dataclass("Order", [("id", float), ("state", str)])
    for topic, (old, new) in respellings.items():
        changes = [change(old(n), n, "old") for n in range(30)]
        changes += [change(new(n), n, "new" if n < 10 else None) for n in range(20)]
        copy.send(topic, [record for records in changes for record in records])
        # A program orders the partitions by itself only if the keys have several schemas.
        by_time = {"time": pabal.streams.record.timestamp}
        options = {} if topic in ("bigint", "schema") else by_time
        program.table(topic, order, key="id", **options).to(f"{topic}_copy")
    with program.start(copy.cluster) as running:
        running.wait_until_caught_up()
    assert copy.run() == ""
    expected = [(n, "new") for n in range(10)] + [(n, "old") for n in range(20, 30)]
    for topic in respellings:
        assert copy.column(topic, "id", "state") == expected, topic
        for name in (topic, f"{topic}_copy"):
            frame = copy.cluster.topic(name).to_polars(latest=True, unwrap=True)
            assert sorted(frame["id", "state"].rows()) == expected, name


@kinds("sqlite")
def test_numbers_of_one_column_are_no_change_of_the_key(copy):
    keys = {
        "doubles": ["1.0", "1.25", "1.0E7", "-0.05", "1.2345678E-7", "100.0"] * 5,
        "decimals": [f"{number / 4:.2f}" for number in range(1, 31)],
    }
    for topic, texts in keys.items():
        changes = [change(f'{{"id":{text}}}', float(text), "new") for text in texts]
        copy.send(topic, [record for (record,) in changes])
    assert copy.run(tasks=3) == ""
    for topic, texts in keys.items():
        assert len(copy.target.read(topic)) == len(set(texts))


@kinds("sqlite")
def test_keys_that_only_start_like_a_schema_id_or_json_get_no_warning(copy):
    generator = random.Random(SEED)
    keys = {
        "longs": [(number << 24).to_bytes(8, "big") for number in range(1, 31)],
        "guids": [f"{{{uuid.UUID(int=generator.getrandbits(128))}}}" for _ in range(30)],
    }
    for topic, own in keys.items():
        copy.send(topic, [change(key, number, "new")[0] for number, key in enumerate(own)])
    assert copy.run() == ""
    for topic in keys:
        assert copy.target.ids(topic) == list(range(30))


@kinds("sqlite")
def test_tables_that_share_a_topic_need_a_chosen_key(copy):
    keys = [json_key(number, "int32", f"shard{number % 2}") for number in range(60)]
    copy.send("orders", [change(key, number, "new")[0] for number, key in enumerate(keys)])
    assert "different schemas: shard0 and shard1" in copy.run()
    if copy.target.kind not in LAKES:  # They have no setting for the key.
        assert copy.run(key=["id"]) == ""
        assert copy.target.ids("orders") == list(range(60))


@pytest.mark.parametrize("kind", ["delta"])
def test_a_source_of_pabal_deletes_its_former_keys_itself(copy):
    for key_kind, state in [("int32", "old"), ("int32", None), ("string", "new")]:
        keys = [json_key(str(n) if state == "new" else n, key_kind) for n in range(20)]
        changes = [change(key, n, state, version="pabal") for n, key in enumerate(keys)]
        copy.send("orders", [record for records in changes for record in records], step_ms=0)
    assert copy.run() == ""
    assert copy.column("orders", "id", "state") == [(n, "new") for n in range(20)]


@pytest.mark.parametrize("kind", ["sqlite"])
@pytest.mark.parametrize("end", ["commit_transaction", "abort_transaction"])
def test_new_keys_wait_for_older_ones_behind_an_open_transaction(copy, end):
    def send(producer, number, kind, state, partition):
        ((key, value, _),) = change(json_key(number, kind), number, state)
        producer.send("orders", value, key=key, partition=partition).result()

    cluster = copy.cluster
    cluster.create_topic("orders", partitions=2)
    with (
        cluster.producer() as plain,
        cluster.producer(transactional_id="source") as transactional,
        cluster.worker() as worker,
    ):
        transactional.begin_transaction()
        send(transactional, 1, "int32", "open", partition=0)
        send(plain, 1, "int32", "old", partition=0)
        send(plain, 2, "int32", "old", partition=1)
        send(plain, 1, "int64", "new", partition=1)
        worker.create("copy", copy.target.config | {"topics": ["orders"], "tasks": 2})
        eventually(lambda: "older records" in str(worker.status("copy").tasks))
        getattr(transactional, end)()
        worker.wait_until_caught_up(timeout=120)
    assert copy.column("orders", "id", "state") == [(1, "new"), (2, "old")]


def without_drafts(record):
    return None if b"draft" in (record.value or b"") else record


@kinds("sqlite", "delta")
def test_records_that_a_transform_drops_hold_up_no_partition(copy):
    for kind, state in [("int32", "old"), ("int32", "draft"), ("int64", "new")]:
        copy.send("orders", [change(json_key(n, kind), n, state)[0] for n in range(20)])
    assert copy.run(tasks=3, transforms=[without_drafts]) == ""
    assert copy.column("orders", "id", "state") == [(n, "new") for n in range(20)]


@kinds("sqlite", "delta")
def test_other_columns_are_reported_after_the_topic_has_lost_the_old_keys(copy):
    copy.send("orders", change(json_key(1, "int32"), 1, "old"))
    copy.run()
    with copy.cluster.admin() as admin:
        admin.delete_records(admin.list_offsets("orders"))
    key = {"schema": struct("orders.Key", state="string"), "payload": {"state": "new"}}
    copy.send("orders", change(json.dumps(key), 2, "new"))
    assert "have different columns: (id) and (state)" in copy.run()


@kinds("sqlite", "delta")
def test_keys_that_cannot_be_put_in_order_are_reported(copy):
    history = defaultdict(list)
    for number in range(60):
        keys = {
            "shards": json_key(number, ["int32", "int64"][number % 2]),
            "renamed": json_key(number, "int32", "new.Key" if number > 30 else "old.Key"),
        }
        for topic, key in keys.items():
            history[topic] += change(key, number, "new")
    for topic, records in history.items():
        copy.send(topic, records)
    warnings = copy.run()
    assert "the keys of shards switch back and forth" in warnings
    assert "the keys of renamed have different schemas: new.Key and old.Key" in warnings
