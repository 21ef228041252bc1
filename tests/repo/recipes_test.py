"""The guides' recipes for copying a topic keep every record as it is, and in its partition."""

import os
import subprocess
import sysconfig

import pytest

from support.manual import blocks, read_page

RECORDS = [(b"\xff", b"\0\0\0\0\1\2"), (b"ann", None), (None, b'{"x":  NaN}'), (b'{"id": 1}', b"")]


def recipe(page, heading, language):
    return blocks(read_page(f"guides/{page}").partition(heading)[2], language)[0]


def records_of(cluster, topic):
    with cluster.consumer(topic, isolation_level="read_committed") as consumer:
        records = sorted(consumer.read(), key=lambda record: record.partition)
    return [(r.partition, r.key, r.value, r.headers, r.timestamp) for r in records]


@pytest.fixture
def sales(pabal_cluster, pabal_topic_factory):
    """A topic with another partitioner than pabal's, and with an aborted record."""
    topic = pabal_topic_factory("sales", partitions=3, config={"retention.ms": -1})
    with pabal_cluster.producer(partitioner="confluent-kafka", transactional_id="till") as producer:
        producer.begin_transaction()
        producer.send(topic, b"aborted").result()
        producer.abort_transaction()
        with producer.transaction():
            for key, value in RECORDS + [(b"%d" % number, b"tea") for number in range(30)]:
                producer.send(topic, value, key=key, headers=[("a", b"1"), ("a", None)])
    topic.assert_count(len(RECORDS) + 30, value_deserializer="bytes")
    return topic


def test_a_renamed_topic_equals_the_original(pabal_cluster, sales):
    names = {"cluster": pabal_cluster, "orders": sales}
    exec(recipe("admin", "or rename a topic\n", "python"), names)
    assert records_of(pabal_cluster, names["renamed"]) == records_of(pabal_cluster, sales)
    assert names["renamed"].config.overrides == sales.config.overrides
    names["renamed"].delete()


def test_a_loaded_dump_equals_the_original(pabal_cluster, pabal_topic_factory, sales, tmp_path):
    copy = pabal_topic_factory("copy", partitions=3)
    variables = {
        "PATH": f"{sysconfig.get_path('scripts')}{os.pathsep}{os.environ['PATH']}",
        "PABAL_BOOTSTRAP_SERVER": pabal_cluster.bootstrap_servers,
    }
    command = ["sh", "-ec", recipe("cli", "## Dump a topic", "sh")]
    subprocess.run(command, cwd=tmp_path, env=os.environ | variables, check=True, timeout=120)
    assert records_of(pabal_cluster, copy) == records_of(pabal_cluster, sales)
