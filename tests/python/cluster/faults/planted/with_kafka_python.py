"""Applications in kafka-python. Each has one bug if ``wrong`` is set."""

from contextlib import closing, suppress

from kafka import KafkaConsumer, KafkaProducer, TopicPartition
from kafka.errors import KafkaError, KafkaTimeoutError


def consumer_of(servers, **settings):
    given = {"group_id": "app", "auto_offset_reset": "earliest", "enable_auto_commit": False}
    return closing(KafkaConsumer("in", bootstrap_servers=servers, **given | settings))


def retry_by_hand(servers, values, wrong):
    with closing(KafkaProducer(bootstrap_servers=servers, enable_idempotence=True)) as producer:
        for value in values:
            while True:
                with suppress(KafkaTimeoutError):
                    producer.send("out", value).get(2 if wrong else None)
                    break


def aborted_and_forgotten(servers, values, wrong):
    with closing(KafkaProducer(bootstrap_servers=servers, transactional_id="app")) as producer:
        producer.init_transactions()
        for value in values:
            while True:
                producer.begin_transaction()
                try:
                    producer.send("out", value)
                    producer.commit_transaction()
                    break
                except KafkaError:
                    producer.abort_transaction()
                    if wrong:
                        break


def too_few_retries(servers, values, wrong):
    settings = {"enable_idempotence": False, "retries": 5} if wrong else {}
    settings["max_in_flight_requests_per_connection"] = 1
    with closing(KafkaProducer(bootstrap_servers=servers, **settings)) as producer:
        for value in values:
            producer.send("out", value)
        producer.flush()


def one_poll_for_everything(servers, count, wrong):
    with closing(
        KafkaConsumer(bootstrap_servers=servers, auto_offset_reset="earliest")
    ) as consumer:
        consumer.assign([partition := TopicPartition("in", 0)])
        records = []
        while len(records) < (1 if wrong else count):
            records += consumer.poll(1000).get(partition, [])
        return [record.value for record in records]


def unhandled_commit_error(servers, count, wrong):
    with consumer_of(servers) as consumer:
        values = {}
        for record in consumer:
            values[record.offset] = record.value
            with suppress(() if wrong else KafkaError):
                consumer.commit()
            if len(values) == count:
                break
        return list(values.values())


def duplicates_known_only_in_memory(servers, count, file, wrong):
    seen = set() if wrong else set(file.read_bytes().split())
    with consumer_of(servers) as consumer, file.open("ab", buffering=0) as stored:
        for record in consumer:
            if record.value not in seen:
                seen.add(record.value)
                stored.write(record.value + b" ")
            with suppress(KafkaError):
                consumer.commit()
