"""Applications in aiokafka. Each has one bug if ``wrong`` is set."""

import asyncio
import signal
from contextlib import suppress

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
from aiokafka.errors import KafkaError

INPUT = TopicPartition("in", 0)


def consumer_of(servers, topic="in", **settings):
    given = {"group_id": "app", "auto_offset_reset": "earliest", "enable_auto_commit": False}
    return AIOKafkaConsumer(topic, bootstrap_servers=servers, **given | settings)


async def no_acknowledgement(servers, values, wrong):
    async with AIOKafkaProducer(bootstrap_servers=servers, acks=0 if wrong else "all") as producer:
        for value in values:
            await producer.send_and_wait("out", value)


async def resending_after_a_time_out(servers, values, wrong):
    async with AIOKafkaProducer(bootstrap_servers=servers, enable_idempotence=True) as producer:
        for value in values:
            while True:
                with suppress(asyncio.TimeoutError):
                    await asyncio.wait_for(
                        producer.send_and_wait("out", value), 3 if wrong else None
                    )
                    break


async def counting_twice_with_auto_commit(servers, count, wrong):
    async with consumer_of(servers, enable_auto_commit=True) as consumer:
        values = []
        async for record in consumer:
            if wrong or record.offset == len(values):
                values.append(record.value)
            if record.offset == count - 1:
                break
        return values


async def reading_uncommitted(servers, values, wrong):
    while True:
        with suppress(KafkaError):
            producer = AIOKafkaProducer(bootstrap_servers=servers, transactional_id="app")
            async with producer, producer.transaction():
                for value in values:
                    await producer.send_and_wait("out", value)
            break
    async with AIOKafkaProducer(bootstrap_servers=servers) as producer:
        await producer.send_and_wait("out", b"")
    isolation = "read_uncommitted" if wrong else "read_committed"
    async with consumer_of(servers, "out", group_id=None, isolation_level=isolation) as consumer:
        found = []
        while value := (await consumer.getone()).value:
            found.append(value)
        return found


async def offsets_outside_the_transaction(servers, wrong):
    producer = AIOKafkaProducer(bootstrap_servers=servers, transactional_id="app")
    async with producer, consumer_of(servers, isolation_level="read_committed") as consumer:
        done = -1
        async for record in consumer:
            if record.offset <= done:
                continue
            async with producer.transaction():
                await producer.send_and_wait("out", record.value)
                if not wrong:
                    await producer.send_offsets_to_transaction({INPUT: record.offset + 1}, "app")
            done = record.offset
            if wrong:
                with suppress(KafkaError):
                    await consumer.commit({INPUT: record.offset + 1})


async def commit_before_processing(servers, count, file, wrong):
    async with consumer_of(servers) as consumer:
        async for record in consumer:
            if wrong:
                with suppress(KafkaError):
                    await consumer.commit({INPUT: record.offset + 1})
            if record.value not in file.read_bytes().split():
                with file.open("ab") as stored:
                    stored.write(record.value + b" ")
            if not wrong:
                with suppress(KafkaError):
                    await consumer.commit({INPUT: record.offset + 1})


async def cancelled_work_committed(servers, wrong):
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, asyncio.current_task().cancel)
    producer = AIOKafkaProducer(bootstrap_servers=servers, acks="all")
    async with producer, consumer_of(servers) as consumer:
        try:
            async for record in consumer:
                await asyncio.sleep(0.25)  # The work, such as a call of another service.
                await producer.send_and_wait("out", record.value)
                with suppress(KafkaError):
                    await consumer.commit()
        except asyncio.CancelledError:
            if wrong:
                await consumer.commit()


async def skipped_after_a_new_assignment(servers, wrong):
    """Leaves a batch to its next owner if the assignment has changed, but still commits it."""
    producer = AIOKafkaProducer(bootstrap_servers=servers, acks="all")
    async with producer, consumer_of(servers) as consumer:
        while True:
            batch, assignment = await consumer.getmany(timeout_ms=100), consumer.assignment()
            for partition, records in batch.items():
                await asyncio.sleep(0.5)  # The work, such as a call of another service.
                if not wrong or consumer.assignment() == assignment:
                    for record in records:
                        await producer.send_and_wait("out", record.value)
                with suppress(KafkaError):
                    await consumer.commit({partition: records[-1].offset + 1})
                if wrong and partition in consumer.assignment():
                    consumer.seek(partition, records[-1].offset + 1)
