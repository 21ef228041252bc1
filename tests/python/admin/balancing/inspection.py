"""What the tests of balancing look at, and the load under which they do it."""

import threading
from collections import Counter
from contextlib import contextmanager
from itertools import count

SLOW = 1000  # A throttle under which no move of the fixture ends.


def replicas(admin):
    return {
        (topic, index): tuple(one.replicas)
        for topic in admin.list_topics(internal=True)
        for index, one in enumerate(admin.describe_topic(topic).partitions)
    }


def held(admin):
    """The number of replicas by broker."""
    return Counter(broker for brokers in replicas(admin).values() for broker in brokers)


def throttles(admin):
    """All throttles that are set on topics and running brokers."""
    resources = [("topic", topic) for topic in admin.list_topics(internal=True)]
    resources += [("broker", node.id) for node in admin.describe_cluster().brokers]
    return {
        (name, key): entry.value
        for kind, name in resources
        for key, entry in admin.describe_configs(kind, name).items()
        if "throttled" in key and entry.source == kind
    }


@contextmanager
def losing_nothing(cluster, topic):
    """Writes during the block, and then expects each record once."""
    sent, is_over = [], threading.Event()

    def write():
        for number in count():
            sent.append(producer.send(topic, b"%d" % number, key=b"%d" % number))
            if is_over.wait(0.001):
                return

    with cluster.producer() as producer:
        writer = threading.Thread(target=write)
        writer.start()
        try:
            yield
        finally:
            is_over.set()
            writer.join()
        for future in sent:
            future.result(timeout=60)
    assert sum(end for _, end in cluster.topic(topic).offsets()) == len(sent)
    values = []
    with cluster.consumer(topic, auto_offset_reset="earliest") as consumer:
        while len(values) < len(sent):
            records = consumer.poll(timeout=30)
            assert records
            values += [int(record.value) for record in records]
    assert sorted(values) == list(range(len(sent)))
