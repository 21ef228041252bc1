"""A worker of a share group, as a separate program: `queue_worker.py SERVERS NAME FILE`.

It works until it is killed, and appends a line to FILE for each job that is ``done``, and for each
whose accept the broker has ``confirmed``. The client is confluent-kafka.
"""

import random
import sys
import time
from pathlib import Path

from confluent_kafka import AcknowledgeType, KafkaException, ShareConsumer

from system.chaos.workload import QUICK

RELEASED_SHARE = 0.1


def work(consumer, events):
    accepted = []
    for job in consumer.poll(0.1):
        if job.delivery_count() == 1 and random.Random(job.value()).random() < RELEASED_SHARE:
            consumer.acknowledge(job, AcknowledgeType.RELEASE)
            continue
        time.sleep(0.002)  # So that most kills hit a worker that holds jobs.
        events.write(b"done %s\n" % job.value())
        consumer.acknowledge(job)
        accepted.append(job)
    confirmed = {place.partition for place, error in consumer.commit_sync(10).items() if not error}
    for job in accepted:
        if job.partition() in confirmed:
            events.write(b"confirmed %s\n" % job.value())


def main(servers, name, path):
    settings = {"group.id": name, "share.acknowledgement.mode": "explicit", "max.poll.records": 10}
    consumer = ShareConsumer({"bootstrap.servers": servers, **QUICK, **settings})
    consumer.subscribe([name])
    with Path(path).open("ab", buffering=0) as events:
        while True:
            try:
                work(consumer, events)
            except KafkaException as error:
                if error.args[0].fatal():
                    raise


if __name__ == "__main__":
    main(*sys.argv[1:])
