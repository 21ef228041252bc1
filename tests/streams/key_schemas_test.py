"""A key whose schema has changed is in two partitions, and its newest record wins all the same."""

import json
import time

import pytest

import pabal
from pabal.streams import col
from streams.live import BROKERS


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
