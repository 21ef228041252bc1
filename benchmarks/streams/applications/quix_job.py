"""The job "function" in Quix Streams. It runs one task, until the process is killed."""

import json
import sys

from invoices import invoice
from quixstreams import Application

print("ready", flush=True)
task = json.loads(input())
application = Application(
    sys.argv[1],
    consumer_group=task["id"],
    auto_offset_reset="earliest",
    state_dir=task["settings"]["state_dir"],
    loglevel="WARNING",
    # By default librdkafka pauses for a second whenever its queue is full.
    consumer_extra_config={"fetch.queue.backoff.ms": 10},
    producer_extra_config={"linger.ms": 100},
)
orders = application.dataframe(application.topic(task["source"]))
orders.apply(invoice).to_topic(application.topic(task["id"]))
application.run()
