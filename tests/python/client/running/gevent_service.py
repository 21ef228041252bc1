"""Runs a function beside other greenlets: SERVERS TOPIC KIND. gevent patches after the import."""

import sys

from gevent import monkey

from pabal import Consumer, Producer, Queue

monkey.patch_all()
import gevent  # noqa: E402

servers, topic, kind = sys.argv[1:]
seen = []


def handle(record):
    producer.send(f"{topic}-copy", record.value)
    seen.append(record)


async def awaited(record):
    handle(record)


client = Queue if kind == "queue" else Consumer
with Producer(servers) as producer, client(servers, topic, group=topic, since="earliest") as reader:
    running = gevent.spawn(reader.run, awaited if kind == "async" else handle, concurrency=4)
    while len(seen) < 10 and not running.ready():
        gevent.sleep(0.01)
    for _ in range(2000):  # It would take minutes if each had to wait for a poll of the idle run.
        gevent.sleep(1e-6)
    if kind == "async":
        with Consumer(servers, topic) as second:
            try:
                second.run(awaited)
            except RuntimeError as refusal:
                print(refusal)
    reader.stop()
    running.get()
print(len(seen))
