"""What real clients experience on a release of Kafka, or on its imitation."""

import asyncio
import re
import sqlite3
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from dataclasses import dataclass
from itertools import islice
from pathlib import Path

import aiokafka
import confluent_kafka
import kafka
from confluent_kafka.admin import AdminClient, NewTopic

import pabal
from pabal.connect import SqliteSource
from pabal.registry_client import RegistryClient
from pabal.streams import col
from support.wire import Plain, Wire

_SECONDS = 120
_TOPIC = "sales"
_PAGES = (
    "",
    "topics",
    "topics/sales",
    "groups",
    "brokers",
    "brokers/1",
    "transactions",
    "security",
)


@dataclass
class Sale:
    item: str
    amount: int


def _outcome(call: Callable[[], object]) -> Plain:
    """The result, or the error and the releases of Kafka that its message asks for."""
    try:
        return call()
    except pabal.errors.PabalError as error:
        needed = re.findall(r"(?:Kafka|or) (\d\.\d)(?!, which)", str(error))
        return [type(error).__name__, *needed]


def _error_of(call: Callable[[], object]) -> Plain:
    def without_result() -> None:
        call()

    return _outcome(without_result)


def client_answers(wire: Wire) -> Iterator[tuple[str, Plain]]:
    """Yields the outcomes with pabal's clients, and then with three other libraries."""
    address = f"127.0.0.1:{wire.port}"
    with (
        pabal.Cluster.connect(address, timeout=_SECONDS) as cluster,
        tempfile.TemporaryDirectory() as folder,
    ):
        yield from _with_pabal(cluster, Path(folder))
    yield from _with_librdkafka(address)
    yield "kafka-python", _with_kafka_python(address)
    yield "aiokafka", asyncio.run(_with_aiokafka(address))


def _with_pabal(cluster: Plain, folder: Path) -> Iterator[tuple[str, Plain]]:
    cluster.create_topic(_TOPIC)
    with cluster.producer(transactional_id="till") as producer, producer.transaction():
        producer.send(_TOPIC, '{"item": "tea", "amount": 3}')

    def consume(**options: str) -> list[str]:
        with cluster.consumer(_TOPIC, auto_offset_reset="earliest", **options) as consumer:
            [record] = islice(consumer, 1)
            return [record.value.decode(), cluster.group(options["group_id"]).type]

    def work() -> int:
        jobs: list[object] = []
        with cluster.queue(_TOPIC, group="senders", dead_letters=False) as queue:
            queue.run(jobs.append, until_empty=True)
        return len(jobs)

    def delay() -> None:
        with cluster.queue(_TOPIC, group="patient", dead_letters=False) as queue:
            next(iter(queue)).release(delay=1)

    def aggregate() -> Plain:
        shop = pabal.Streams("shop")
        shop.stream(_TOPIC, Sale).group_by("item").agg(total=col("amount").sum()).table("sold")
        with shop.start(cluster) as running:
            running.wait_until_caught_up(_SECONDS)
            return running.table("sold")["tea"]

    def copy_table() -> int:
        with closing(sqlite3.connect(folder / "shop.db")) as shop:
            shop.executescript("create table t (id integer primary key); insert into t values (1)")
        with cluster.worker() as worker:
            worker.create("shop", SqliteSource(folder / "shop.db", tables=["t"]))
            worker.wait_until_caught_up(timeout=_SECONDS)
        return len(cluster.topic("shop.t").read())

    def register() -> Plain:
        with cluster.registry() as registry:
            client = RegistryClient(registry.url)
            client.register("sales-value", '"string"')
            return client.request("GET", "/subjects")

    def failed_panels() -> list[str]:
        pages = cluster.console().save(folder / "pages.html", *_PAGES, timeout=_SECONDS)
        return sorted(set(re.findall(r"needs at least Kafka \d\.\d|Traceback", pages.read_text())))

    yield "consumer", _outcome(lambda: consume(group_id="billing"))
    yield "KIP-848", _outcome(lambda: consume(group_id="modern", group_protocol="consumer"))
    for use in (work, delay, aggregate, copy_table, register, failed_panels):
        yield use.__name__, _outcome(use)
    with cluster.admin() as admin:
        calls = _calls(cluster, admin, folder)
        errors = {name: _error_of(call) for name, call in calls.items()}
    yield "calls that fail", {name: error for name, error in errors.items() if error}


def _calls(cluster: Plain, admin: pabal.Admin, folder: Path) -> dict[str, Callable[[], object]]:
    """Calls of pabal that either work or name what they need."""
    topic, group = cluster.topic(_TOPIC), cluster.group("billing")

    def open_queue(group: str, **options: object) -> None:
        cluster.queue(_TOPIC, group=group, **options).close()

    return {
        "cluster": admin.describe_cluster,
        "quorum": admin.describe_quorum,
        "features": admin.describe_features,
        "log directories": admin.describe_log_dirs,
        "topic": lambda: admin.describe_topic(_TOPIC),
        "offsets": lambda: admin.list_offsets(_TOPIC),
        "groups": cluster.groups,
        "group": group.summary,
        "missing group": lambda: admin.describe_group("nobody"),
        "transactions": admin.list_transactions,
        "transaction": lambda: admin.describe_transactions(["till"]),
        "producers": lambda: admin.describe_producers([(_TOPIC, 0)]),
        "quotas": admin.describe_quotas,
        "users": admin.describe_users,
        "new user": lambda: admin.set_user("ann", "secret"),
        "tokens": admin.describe_delegation_tokens,
        "reassignments": admin.list_partition_reassignments,
        "elections": admin.elect_leaders,
        "balance": lambda: cluster.balance(dry_run=True),
        "client metrics": lambda: admin.describe_configs("client-metrics", "any"),
        "group settings": lambda: admin.describe_configs("group", "billing"),
        "new group setting": lambda: admin.alter_configs(
            "group", "billing", {"consumer.session.timeout.ms": 50_000}
        ),
        "zstd level": lambda: cluster.create_topic("packed", config={"compression.zstd.level": 1}),
        "reset": lambda: group.reset(to="earliest"),
        "reset of a queue": lambda: cluster.group("idle").reset(_TOPIC, to="earliest", share=True),
        "deleted group": group.delete,
        "search": lambda: topic.search("amount > 0"),
        "plot": lambda: topic.plot()._repr_html_(),
        "picture of a topic": topic._repr_html_,
        "live picture": lambda: topic.live().close(),
        "picture of the cluster": cluster._repr_html_,
        "backup": lambda: pabal.backup(cluster, folder / "backup"),
        "retry_delay": lambda: open_queue("late", retry_delay=1, dead_letters=False),
        "tries": lambda: open_queue("twice", tries=2, dead_letters=False),
        "dead_letters": lambda: open_queue("careful", dead_letters=True),
    }


def _with_librdkafka(address: str) -> Iterator[tuple[str, Plain]]:
    servers = {"bootstrap.servers": address, "log_level": 0}
    admin = AdminClient(servers)
    topic = NewTopic("lenient", 1, 1, config={"message.timestamp.after.max.ms": "1000"})
    error = admin.create_topics([topic])["lenient"].exception(_SECONDS)
    yield "librdkafka creates", error and error.args[0].name()

    producer = confluent_kafka.Producer({**servers, "transactional.id": "librdkafka"})
    producer.init_transactions(_SECONDS)
    producer.begin_transaction()
    producer.produce(_TOPIC, b"{}")
    producer.commit_transaction(_SECONDS)

    group = {"group.id": "librdkafka", "auto.offset.reset": "earliest"}
    with closing(confluent_kafka.Consumer(servers | group)) as consumer:
        consumer.subscribe([_TOPIC])
        yield "librdkafka consumes", consumer.poll(_SECONDS).offset()


def _with_kafka_python(address: str) -> Plain:
    with closing(kafka.KafkaProducer(bootstrap_servers=address)) as producer:
        tomorrow = round(time.time() * 1000) + 86_400_000
        is_accepted = False
        with suppress(kafka.errors.InvalidTimestampError):
            is_accepted = bool(producer.send(_TOPIC, b"{}", timestamp_ms=tomorrow).get(_SECONDS))
    options = {"group_id": "kafka-python", "auto_offset_reset": "earliest"}
    with closing(kafka.KafkaConsumer(_TOPIC, bootstrap_servers=address, **options)) as consumer:
        return [is_accepted, next(consumer).offset, str(consumer.config["api_version"])]


async def _with_aiokafka(address: str) -> Plain:
    async with aiokafka.AIOKafkaProducer(bootstrap_servers=address) as producer:
        await producer.send_and_wait(_TOPIC, b"{}")
    options = {"group_id": "aiokafka", "auto_offset_reset": "earliest"}
    async with aiokafka.AIOKafkaConsumer(_TOPIC, bootstrap_servers=address, **options) as consumer:
        return (await consumer.getone()).offset
