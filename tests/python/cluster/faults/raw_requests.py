"""Requests without a client that would retry them."""

import time

from support.batches import record_batch
from support.wire import Wire


def wire_to(cluster, broker=0):
    return Wire(int(cluster.broker(broker).address.rpartition(":")[2]))


def batches(*places):
    topics = {}
    for topic, index in places:
        batch = {"index": index, "records": record_batch([b"tea"], int(time.time() * 1000))}
        topics.setdefault(topic, []).append(batch)
    return [{"name": name, "partition_data": data} for name, data in topics.items()]


def produce(wire, *places):
    answer = wire.ask("produce", 9, acks=-1, timeout=10_000, topic_data=batches(*places))
    assert len({topic["name"] for topic in answer["responses"]}) == len(answer["responses"])
    return {
        (topic["name"], one["index"]): one["error_code"]
        for topic in answer["responses"]
        for one in topic["partition_responses"]
    }


def ends(cluster, topic="orders"):
    return [end for _, end in cluster.topic(topic).offsets()]
