"""One copy of a service: a consumer of confluent-kafka for each group protocol.

It prints a line when it is ready, starts at the first line of its input, and closes its consumers
at the end of its input. Each assignment, revocation and record becomes a line in its journal.
"""

import json
import sys
import threading
import time
from typing import Any, TextIO

from confluent_kafka import Consumer

PROTOCOLS: dict[str, dict[str, str]] = {
    "eager": {"partition.assignment.strategy": "range"},
    "cooperative": {"partition.assignment.strategy": "cooperative-sticky"},
    "KIP-848": {"group.protocol": "consumer"},
}
# By default, librdkafka notices added partitions only after up to five minutes.
SETTINGS = {"topic.metadata.refresh.interval.ms": 10_000, "log_level": 0}


def consume(servers: str, topic: str, protocol: str, journal: TextIO, end: threading.Event) -> None:
    """Reads the topic until the end."""

    def note(kind: str, *details: object) -> None:
        journal.write(json.dumps([time.monotonic(), protocol, kind, *details]) + "\n")

    def noting(kind: str) -> Any:
        return lambda _, partitions: note(kind, [one.partition for one in partitions])

    name = f"{topic}-{protocol}"
    names = {"bootstrap.servers": servers, "group.id": name, "client.id": name}
    consumer = Consumer(names | SETTINGS | PROTOCOLS[protocol] | {"auto.offset.reset": "earliest"})
    consumer.subscribe([topic], on_assign=noting("assigned"), on_revoke=noting("revoked"))
    while not end.is_set():
        if (message := consumer.poll(0.1)) is not None and not message.error():
            note("record", *json.loads(message.value() or b""))
    consumer.close()


def main(servers: str, topic: str, path: str) -> None:
    """Runs the consumers."""
    end = threading.Event()
    with open(path, "w", buffering=1, encoding="utf-8") as journal:
        print(flush=True)
        sys.stdin.readline()
        threads = [
            threading.Thread(target=consume, args=(servers, topic, protocol, journal, end))
            for protocol in PROTOCOLS
        ]
        for thread in threads:
            thread.start()
        sys.stdin.read()
        end.set()
        for thread in threads:
            thread.join()


if __name__ == "__main__":
    main(*sys.argv[1:])
