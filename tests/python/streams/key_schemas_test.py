"""A key whose schema has changed is in two partitions, and its newest record wins all the same."""

import itertools
import json
import time
from dataclasses import dataclass

import pytest

import pabal
from pabal.serializers import integer_deserializer
from pabal.streams import StreamsError, col, record
from python.streams.live import BROKERS


@pytest.fixture(scope="module")
def cluster():
    with pabal.Cluster(config=BROKERS) as started:
        yield started


def with_schema(id_type, **payload):
    types = {"id": id_type, "cents": "int32"}
    fields = [{"field": name, "type": types[name], "optional": False} for name in payload]
    return json.dumps({"schema": {"type": "struct", "fields": fields}, "payload": payload})


def run(cluster, topic):
    program = cluster.streams(topic, application_server="off")
    program.table(topic).group_by(odd=col("id") % 2).agg(col("cents").sum()).to(f"{topic}-sums")
    program.run(until="end")
    return [row["cents"] for row in cluster.topic(f"{topic}-sums").read(latest=True).values if row]


@pytest.mark.parametrize(("old", "new"), [(0, 1), (1, 0)])
@pytest.mark.parametrize("runs_before", [False, True])
def test_an_old_delete_does_not_remove_the_new_row(cluster, old, new, runs_before):
    topic = cluster.create_topic(f"sales-{old}-{runs_before}", partitions=2).name
    began = int(time.time() * 1000) - 1000

    def send(id_type, cents, partition, after):
        value = cents and with_schema(id_type, id=50, cents=cents)
        key = with_schema(id_type, id=50)
        with cluster.producer() as producer:
            producer.send(topic, value, key=key, partition=partition, timestamp=began + after)

    send("int32", 1, old, 0)
    if runs_before:
        assert run(cluster, topic) == [1]
    send("int32", None, old, 10)
    send("int64", 20, new, 20)
    assert run(cluster, topic) == [20]


@dataclass
class Sale:
    id: int
    cents: int


def test_a_running_program_stops_before_an_old_delete(cluster):
    cluster.create_topic("lagging", partitions=2)
    began = int(time.time() * 1000) - 1000

    def program(**options):
        made = cluster.streams("lagging", application_server="off")
        made.table("lagging", Sale, key="id", **options).to("lagging-copy")
        return made

    stops = pytest.raises(pabal.errors.PabalError, match="keys of lagging have got another schema")
    with stops, program().start() as running, cluster.producer() as producer:
        key, row = with_schema("int64", id=50), with_schema("int64", id=50, cents=20)
        producer.send("lagging", row, key=key, partition=1, timestamp=began + 20).result()
        running.wait_until_caught_up()
        key = with_schema("int32", id=50)
        producer.send("lagging", None, key=key, partition=0, timestamp=began + 10).result()
        running.wait_until_caught_up()
    program(time=record.timestamp).run(until="end")
    assert cluster.topic("lagging-copy").read(latest=True).values == [{"id": 50, "cents": 20}]


def test_a_delete_with_the_new_schema_removes_the_old_row(cluster):
    cluster.create_topic("deleted", partitions=2)
    began = int(time.time() * 1000) - 1000
    with cluster.producer() as producer:
        for id_type, number, cents, partition, after in [
            ("int64", 7, 3, 1, 5),
            ("int32", 50, 1, 0, 10),
            ("int64", 50, None, 1, 30),
        ]:
            value = cents and with_schema(id_type, id=number, cents=cents)
            key = with_schema(id_type, id=number)
            producer.send("deleted", value, key=key, partition=partition, timestamp=began + after)
    assert run(cluster, "deleted") == [3]


def test_a_number_is_not_taken_for_the_id_of_a_schema(cluster):
    cluster.create_topic("numbers", partitions=2)
    began = int(time.time() * 1000) - 1000
    program = cluster.streams("numbers", application_server="off")
    program.table("numbers", int, key=int, key_deserializer=integer_deserializer).to("numbers-copy")
    with program.start() as running, cluster.producer() as producer:
        for number in (2, 1):
            key = number.to_bytes(4, "big")
            producer.send("numbers", b"9", key=key, timestamp=began + number).result()
            running.wait_until_caught_up()
    assert len(cluster.topic("numbers-copy").read().values) == 2


def test_a_decimal_key_with_more_digits_is_another_key(cluster):
    cluster.create_topic("rates", partitions=2)
    times = itertools.count(int(time.time() * 1000) - 1000)

    def send(scale, cents, **options):
        key = {"id": f"{1.5:.{scale}f}"}
        columns = json.dumps({"id": f"decimal(9,{scale})", "cents": "int32"})
        headers = {"op": "insert" if cents else "delete", "columns": columns, "position": "1"}
        value = cents and json.dumps(key | {"cents": cents})
        options["timestamp"] = next(times)
        with cluster.producer() as producer:
            producer.send("rates", value, key=json.dumps(key), headers=headers, **options)

    def program():
        made = cluster.streams("rates", on_error="stop", application_server="off")
        made.table("rates").select(col("cents").sum()).to("rates-total")
        return made

    send(1, 10, partition=1)
    old = program()
    old.run(until="end")
    send(1, None, partition=1)
    send(2, 20, partition=0)
    with pytest.raises(StreamsError, match=r"is now decimal\(9,2\) instead of decimal\(9,1\)"):
        old.run(until="end")
    program().run(until="end")
    assert cluster.topic("rates-total").read(latest=True).values == [{"cents": 20}]


def test_the_records_of_a_former_key_do_not_stop_a_table(cluster):
    cluster.create_topic("returned", partitions=2)
    began = int(time.time() * 1000) - 1000

    def send(key, partition, after):
        row, headers = with_schema("int32", id=partition, cents=after), {"position": "1"}
        when = began + after
        producer.send(
            "returned", row, key=key, headers=headers, partition=partition, timestamp=when
        )

    with cluster.producer() as producer:
        for partition in (0, 1):
            own = with_schema("int32", id=partition)
            former = with_schema("int32", id=partition, cents=0)
            # The start looks only at the first and last records.
            for after, key in enumerate([own] * 10 + [former] + [own] * 10):
                send(key, partition, after)
    assert run(cluster, "returned") == [20, 20]
