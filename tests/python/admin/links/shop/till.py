"""The till writes each sale in a transaction: its order, its payment, and a job for its mail."""

import itertools
import json
from dataclasses import asdict, dataclass, field

import pabal
from pabal.admin._backups import Report
from python.admin.links.shop.log import Log, Place
from python.admin.links.shop.part import Losses, Part
from python.admin.links.shop.schemas import Schemas
from python.admin.links.shop.sites import PATIENCE, Sites

_ORDERS_OF_A_CUSTOMER = 16
_BASE = 8


@dataclass
class Order:
    """Each order has a digit of its own in its customer's sum, which shows how often it counts."""

    id: int
    customer: int
    amount: int

    @classmethod
    def numbered(cls, number: int) -> Order:
        customer, digit = divmod(number, _ORDERS_OF_A_CUSTOMER)
        return cls(number, customer, _BASE**digit)


def orders_in(customer: int, total: int) -> list[int]:
    """Returns the ids of the orders that add up to a customer's sum."""
    return [
        customer * _ORDERS_OF_A_CUSTOMER + digit
        for digit in range(_ORDERS_OF_A_CUSTOMER)
        for _ in range(total // _BASE**digit % _BASE)
    ]


def id_of(value: bytes | str) -> int:
    return json.loads(value)["id"]


def ids_in(log: Log) -> set[int]:
    return set(map(id_of, log.values.values()))


@dataclass
class _Transaction:
    producer: pabal.Producer
    written: list[tuple[Log, Place, bytes]] = field(default_factory=list)


class Till(Part):
    def __init__(self, sites: Sites, schemas: Schemas) -> None:
        self._sites = sites
        self._schemas = schemas
        self.logs = [Log(sites, topic) for topic in ("orders", "payments", "mails")]
        self.orders, self.payments, self.mails = self.logs
        for log in self.logs:
            sites.home.create_topic(log.topic, partitions=2)
            sites.allow("till", "write", topic=log.topic)
        sites.allow("till", "write", transactional_id="till")
        self._numbers = itertools.count()
        self._open: dict[pabal.Cluster, _Transaction] = {}
        sites.stack.callback(lambda: [self._drop(cluster) for cluster in list(self._open)])

    def begin(self, cluster: pabal.Cluster, count: int) -> None:
        """Leaves a transaction open, which the next sale in this cluster commits."""
        self.commit(cluster)
        producer = cluster.producer(
            user=self._sites.user("till"), transactional_id="till", transaction_timeout_ms=900_000
        )
        transaction = self._open[cluster] = _Transaction(producer)
        producer.begin_transaction(PATIENCE)
        for number in itertools.islice(self._numbers, count):
            order = json.dumps(asdict(Order.numbered(number))).encode()
            values = (order, self._schemas.payment(cluster, number), order)
            for log, value in zip(self.logs, values, strict=True):
                sent = producer.send(log.topic, value, partition=number % 2).result(PATIENCE)
                transaction.written.append((log, (sent.partition, sent.offset), value))

    def sell(self, cluster: pabal.Cluster, count: int) -> None:
        self.begin(cluster, count)
        self.commit(cluster)

    def cancel(self, cluster: pabal.Cluster, count: int) -> None:
        self.begin(cluster, count)
        self._open[cluster].producer.abort_transaction(PATIENCE)
        self._end(cluster)

    def commit(self, cluster: pabal.Cluster) -> None:
        if transaction := self._open.get(cluster):
            transaction.producer.commit_transaction(PATIENCE)
            for log, place, value in transaction.written:
                log.add(cluster, place, value)
            self._end(cluster)

    def _end(self, cluster: pabal.Cluster) -> None:
        """Waits for the markers, which the coordinator writes after its response."""
        self._drop(cluster)
        with cluster.admin() as admin:
            cluster.wait_until(
                lambda: admin.describe_transactions(["till"])["till"].state.startswith("Complete"),
                timeout=PATIENCE,
            )

    def _drop(self, cluster: pabal.Cluster) -> None:
        if transaction := self._open.pop(cluster, None):
            transaction.producer.close(0)

    def before_promotion(self) -> None:
        self.commit(self._sites.home)

    def reversed(self, losses: Losses) -> None:
        self._drop(self._sites.other)  # The way back has aborted its transaction.

    def restored(self, lost: pabal.Cluster, report: Report) -> None:
        self._drop(lost)  # The restore has aborted its transaction.

    def rehearse(self, cluster: pabal.Cluster) -> None:
        with cluster.producer() as producer:
            for number in itertools.islice(self._numbers, 4):
                for topic in ("orders", "mails"):
                    order = json.dumps(asdict(Order.numbered(number)))
                    producer.send(topic, order, partition=number % 2)
