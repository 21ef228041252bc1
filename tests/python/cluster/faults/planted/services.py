"""Services in confluent-kafka, with bugs that a deployment or a write that fails for good shows.

Each has one bug if ``wrong`` is set. They read the topic "in", and write to "out".
"""

import os
import queue
import signal
import sqlite3
import sys
import threading
import time
from contextlib import suppress

from confluent_kafka import KafkaException
from with_confluent import commit, consumer_of, deliver, messages, producer_of, raise_error


def stop_request():
    stopping = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    return stopping


def batches(consumer, stopping, **listeners):
    consumer.subscribe(["in"], **listeners)
    while not stopping.is_set():
        yield [message for message in consumer.consume(100, 0.05) if not message.error()]


def commit_positions(consumer):
    with suppress(KafkaException):
        consumer.commit(asynchronous=False)


def rest_of_the_batch_committed_at_shutdown(servers, wrong):
    producer, stopping = producer_of(servers), stop_request()
    with consumer_of(servers) as consumer:
        for batch in filter(None, batches(consumer, stopping)):
            for message in batch:
                if wrong and stopping.is_set():
                    break
                deliver(producer, message.value())
            commit_positions(consumer)


def commit_in_the_signal_handler(servers, wrong):
    producer = producer_of(servers)
    with consumer_of(servers) as consumer:

        def shut_down(*_):
            if wrong:
                commit_positions(consumer)
            sys.exit()

        signal.signal(signal.SIGTERM, shut_down)
        for message in messages(consumer):
            producer.produce("out", message.value(), on_delivery=raise_error)
            while len(producer):
                producer.poll(0.05)
            commit(consumer, message)


def queue_not_drained_at_shutdown(servers, wrong):
    producer, stopping = producer_of(servers), stop_request()
    jobs, done = queue.SimpleQueue(), queue.SimpleQueue()

    def work():
        while message := jobs.get():
            deliver(producer, message.value())
            done.put(message)

    (worker := threading.Thread(target=work, daemon=True)).start()
    with consumer_of(servers) as consumer:
        for batch in batches(consumer, stopping):
            assert worker.is_alive()
            for message in batch:
                jobs.put(message)
            while not done.empty():
                commit(consumer, done.get())
        if wrong:
            commit_positions(consumer)


def delivery_error_only_logged(servers, wrong):
    producer = producer_of(servers)
    with consumer_of(servers) as consumer:
        for message in messages(consumer):
            producer.produce("out", message.value(), on_delivery=print if wrong else raise_error)
            producer.flush()
            commit(consumer, message)


def commit_in_finally(servers, wrong):
    producer = producer_of(servers)
    with consumer_of(servers) as consumer:
        try:
            for message in messages(consumer):
                deliver(producer, message.value())
                commit(consumer, message)
        finally:
            if wrong:
                commit_positions(consumer)


def going_on_after_three_attempts(servers, wrong):
    producer = producer_of(servers)
    with consumer_of(servers) as consumer:
        for message in messages(consumer):
            for attempt in range(3):
                with suppress(KafkaException if wrong or attempt < 2 else ()):
                    deliver(producer, message.value())
                    break
            commit(consumer, message)


def later_delivery_commits_a_failed_one(servers, wrong):
    producer, stopping = producer_of(servers), stop_request()
    with consumer_of(servers) as consumer:
        for batch in batches(consumer, stopping):
            outcomes = {}
            for message in batch:
                producer.produce(
                    "out",
                    message.value(),
                    on_delivery=lambda error, _, at=message, to=outcomes: to.update(
                        {id(at): error}
                    ),
                )
            producer.flush()
            for message in batch:
                if not (error := outcomes[id(message)]):
                    commit(consumer, message)
                elif not wrong:
                    raise KafkaException(error)


def early_commit_of_one_record(servers, wrong):
    producer = producer_of(servers)
    with consumer_of(servers) as consumer:
        for message in messages(consumer):
            if wrong and message.value() == b"6":
                commit(consumer, message)
            deliver(producer, message.value())
            commit(consumer, message)


def empty_poll_not_expected(servers, wrong):
    producer = producer_of(servers)
    with consumer_of(servers) as consumer:
        message = next(messages(consumer))
        while True:
            if (wrong or message is not None) and not message.error():
                deliver(producer, message.value())
                commit(consumer, message)
            message = consumer.poll(2)


def whole_batch_committed_after_each_record(servers, wrong):
    producer, stopping = producer_of(servers), stop_request()
    with consumer_of(servers) as consumer:
        for batch in batches(consumer, stopping):
            for message in batch:
                deliver(producer, message.value())
                commit(consumer, batch[-1] if wrong else message)


def copy_through_buffer(servers, *, drops_at_revoke=False, drops_at_shutdown=False):
    """Writes three records at a time, or fewer once the oldest has waited for half a second."""
    producer, stopping, buffer, due = producer_of(servers), stop_request(), [], 0

    def flush(*, drops=False):
        while buffer and not drops:
            try:
                deliver(producer, buffer.pop(0).value())
            except KafkaException:
                os._exit(1)  # Closing the consumer would commit.
        buffer.clear()
        commit_positions(consumer)

    with consumer_of(servers) as consumer:
        consumer.subscribe(["in"], on_revoke=lambda *_: flush(drops=drops_at_revoke))
        while not stopping.is_set():
            if (message := consumer.poll(0.05)) is not None and not message.error():
                due = due if buffer else time.monotonic() + 0.5
                buffer.append(message)
            if len(buffer) == 3 or (buffer and time.monotonic() > due):
                flush()
        flush(drops=drops_at_shutdown)


def buffer_dropped_at_revoke(servers, wrong):
    copy_through_buffer(servers, drops_at_revoke=wrong)


def buffer_dropped_at_shutdown(servers, wrong):
    copy_through_buffer(servers, drops_at_shutdown=wrong)


def position_saved_without_a_flush(servers, path, wrong):
    """Only writes: 1 to 6 in pairs. The file has the number at which its next start begins."""
    producer, stopping, pair = producer_of(servers), stop_request(), []
    for number in range(int(path.read_text()), 7):
        pair.append(str(number))
        time.sleep(0.15)
        if len(pair) == 2 or number == 6 or (stopping.is_set() and not wrong):
            while pair:
                producer.produce("out", pair.pop(), on_delivery=raise_error)
            producer.flush()
        if stopping.is_set():
            path.write_text(str(number + 1))
            return


def database_at(path):
    database = sqlite3.connect(path, isolation_level=None, timeout=30)
    database.execute("pragma synchronous = off")
    database.execute("create table if not exists totals (part primary key, total, next)")
    return database


def add(database, message, total, following):
    """Store a partition's total with a record, unless it has that already, and return the row."""
    if message.offset() >= following:
        total, following = total + int(message.value()), message.offset() + 1
        database.execute(
            "replace into totals values (?, ?, ?)", (message.partition(), total, following)
        )
    return total, following


def stored(database, partition):
    query = "select total, next from totals where part = ?"
    return database.execute(query, (partition,)).fetchone() or (0, 0)


def cache_kept_for_a_lost_partition(servers, path, wrong):
    database, cache = database_at(path), {}
    with consumer_of(servers) as consumer:
        for message in messages(consumer, on_assign=lambda *_: wrong or cache.clear()):
            row = cache.get(message.partition()) or stored(database, message.partition())
            cache[message.partition()] = add(database, message, *row)
            commit(consumer, message)


def offsets_loaded_only_at_the_start(servers, path, wrong):
    database = database_at(path)
    known = {partition: stored(database, partition)[1] for partition in (0, 1)}
    with consumer_of(servers) as consumer:
        for message in messages(consumer):
            total, following = stored(database, partition := message.partition())
            _, known[partition] = add(
                database, message, total, known[partition] if wrong else following
            )
            commit(consumer, message)


def all_buffers_dropped_with_one_partition(servers, path, wrong):
    database, buffers = database_at(path), {}

    def revoked(_, partitions):
        for index in [*buffers] if wrong else [partition.partition for partition in partitions]:
            buffers.pop(index, None)

    with consumer_of(servers, partition_assignment_strategy="cooperative-sticky") as consumer:
        for message in messages(consumer, on_revoke=revoked):
            buffer = buffers.setdefault(message.partition(), [])
            buffer.append(message)
            if message.offset() == 2:
                for kept in buffer:
                    add(database, kept, *stored(database, kept.partition()))
                commit(consumer, message)


def urgent_record_committed_first(servers, wrong):
    """Handles 4 before 3 if they are in one batch, so that its commit includes 3."""
    producer, stopping = producer_of(servers), stop_request()
    with consumer_of(servers) as consumer:
        for batch in batches(consumer, stopping):
            order = b"1243" if wrong else b"1234"
            batch.sort(key=lambda message: order.index(message.value()))
            for message in batch:
                deliver(producer, message.value())
                commit(consumer, message)
            if batch:
                commit_positions(consumer)


def cache_of_alternating_keys(servers, path, wrong):
    """Adds up by the remainder of four. Two successive records never have the same one."""
    database, cache = database_at(path), {}
    with consumer_of(servers) as consumer:
        for message in messages(consumer, on_assign=lambda *_: wrong or cache.clear()):
            key = int(message.value()) % 4
            total, following = stored(database, key)
            if message.offset() >= following:
                cache[key] = cache.get(key, total) + int(message.value())
                row = (key, cache[key], message.offset() + 1)
                database.execute("replace into totals values (?, ?, ?)", row)
            commit(consumer, message)
