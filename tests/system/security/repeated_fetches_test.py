"""A fetch without a session gets the same response as on a connection that never fetched."""

import random
from collections.abc import Iterator
from contextlib import ExitStack
from itertools import groupby

import pytest

from support.batches import record_batch
from support.clients_world import eventually, fresh
from support.propagation import await_applied
from support.seed import SEED
from support.wire import Plain
from support.wire_requests import NOW, settled
from system.security.guarded import Guarded, errors

PARTITIONS = 4
TRANSACTIONAL = 0x10


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Guarded]:
    with ExitStack() as stack:
        yield Guarded(tmp_path_factory.mktemp("nodes"), stack)


class Topics:
    """Two topics that change at random."""

    def __init__(self, nodes: Guarded, chance: random.Random) -> None:
        self._nodes, self._admin, self._chance = nodes, nodes.admin, chance
        self._transaction: Plain = None
        self.ids = {name: self._create(name) for name in (fresh(), fresh())}
        nodes.clear_acls()
        nodes.add_acls("read topic *")

    def change(self) -> None:
        rare = [self._trim, self._recreate, self._move, self._change_rights]
        change = self._chance.choice([self._produce] * 5 + [self._transact] * 2 + rare)
        change(self._chance.choice(list(self.ids)), self._chance.randrange(PARTITIONS))
        if change in rare:
            await_applied(self._admin)

    def _create(self, name: str) -> str:
        replicas = [{"partition_index": i, "broker_ids": [0]} for i in range(PARTITIONS)]
        topic = {"name": name, "num_partitions": -1, "replication_factor": -1}
        self._admin.ask("create_topics", 7, topics=[topic | {"assignments": replicas}])
        await_applied(self._admin)
        return self._nodes.create(name)

    def _produce(self, name: str, index: int, **header: int) -> None:
        batch = record_batch([bytes(self._chance.randrange(100))], NOW, **header)
        data = [{"name": name, "partition_data": [{"index": index, "records": batch}]}]
        self._admin.ask("produce", 12, acks=1, topic_data=data, transactional_id="till")

    def _transact(self, name: str, index: int) -> None:
        ask = {"transactional_id": "till", "transaction_timeout": 60_000}
        if self._transaction:
            commits = self._chance.random() < 0.5
            settled(self._admin, "end_txn", 5, committed=commits, **ask, **self._transaction)
            self._transaction = None
            return
        producer = settled(self._admin, "init_producer_id", 4, **ask)
        self._transaction = {key: producer[key] for key in ("producer_id", "producer_epoch")}
        self._produce(name, index, sequence=0, attributes=TRANSACTIONAL, **self._transaction)

    def _trim(self, name: str, index: int) -> None:
        topics = [{"name": name, "partitions": [{"partition_index": index, "offset": -1}]}]
        self._admin.ask("delete_records", 2, topics=topics, timeout=10_000)

    def _recreate(self, name: str, _: int) -> None:
        self._admin.ask("delete_topics", 5, topic_names=[name], timeout=10_000)
        self.ids[name] = self._create(name)

    def _move(self, name: str, index: int) -> None:
        for replicas in self._chance.choice([([1], [0]), ([0, 1], [0]), ([1], [1, 0])]):
            partitions = [{"partition_index": index, "replicas": replicas}]
            topics = [{"name": name, "partitions": partitions}]
            self._admin.ask("alter_partition_reassignments", 0, topics=topics)
            eventually(lambda: not self._admin.ask("list_partition_reassignments", 0)["topics"])

    def _change_rights(self, name: str, _: int) -> None:
        self._nodes.clear_acls()
        self._nodes.add_acls(f"read topic {self._chance.choice([name, '*', '*'])}")


class Reader:
    """Makes the requests of a consumer that mostly follows its partitions, but sometimes strays."""

    def __init__(self, topics: Topics, chance: random.Random) -> None:
        self._topics, self._chance = topics, chance
        self._ids = dict(topics.ids)
        self._order = [(name, index) for name in topics.ids for index in range(PARTITIONS)]
        self._offsets = dict.fromkeys(self._order, 0)
        self._epochs = dict.fromkeys(self._order, 0)
        self._isolation = 0

    def request(self) -> Plain:
        chance = self._chance
        self._order.append(self._order.pop(0))
        if chance.random() < 0.1:
            chance.shuffle(self._order)
            self._isolation = chance.randrange(2)
        named = [partition for partition in self._order if chance.random() < 0.97]
        if chance.random() < 0.1:
            named.append(chance.choice(self._order))
        topics = [
            {"topic": name, "topic_id": self._ids[name], "partitions": [*map(self._position, run)]}
            for name, run in groupby(named, lambda partition: partition[0])
        ]
        limit = chance.choice([0, 200, 1 << 20])
        return {"topics": topics, "isolation_level": self._isolation, "max_bytes": limit}

    def follow(self, response: Plain) -> None:
        names = {topic_id: name for name, topic_id in self._ids.items()}
        for topic in response["responses"]:
            for each in topic["partitions"]:
                partition = topic.get("topic") or names[topic["topic_id"]], each["partition_index"]
                if self._chance.random() < 0.7:
                    self._offsets[partition] = max(0, each["last_stable_offset"])
                if each["error_code"] == "fenced_leader_epoch":
                    self._epochs[partition] += 1
                elif each["error_code"] == "unknown_leader_epoch":
                    self._epochs[partition] = 0
        self._ids = dict(self._topics.ids)

    def _position(self, partition: tuple[str, int]) -> Plain:
        position = {
            "fetch_offset": self._offsets[partition],
            "current_leader_epoch": self._epochs[partition],
            "last_fetched_epoch": -1,
            "partition_max_bytes": 1000,
        }
        if self._chance.random() < 0.05:
            position[self._chance.choice(list(position))] = self._chance.randrange(3)
        return position | {"partition": partition[1]}


@pytest.mark.parametrize(
    ("version", "steps"),
    [(12, 150), (16, 150)]
    + [pytest.param(version, 600, marks=pytest.mark.exhaustive) for version in (4, 11, 17)],
)
def test_earlier_fetches_do_not_change_a_response(nodes: Guarded, version: int, steps: int) -> None:
    def on_a_new_connection(request: Plain) -> Plain:
        with nodes.log_in("ann") as wire:
            return wire.ask("fetch", version, **request)

    chance = random.Random(f"{SEED} {version}")
    topics = Topics(nodes, chance)
    reader = Reader(topics, chance)
    compared = []
    with nodes.log_in("ann") as kept:
        for step in range(steps):
            if chance.random() < 0.5:
                topics.change()
            request = reader.request()
            expected = on_a_new_connection(request)
            response = kept.ask("fetch", version, **request)
            # Markers and replicas change a log in the background.
            if response == expected or on_a_new_connection(request) == expected:
                assert response == expected, f"step {step}"
                compared.append(response)
            reader.follow(response)
    assert len(compared) > 0.8 * steps
    assert list(errors(compared))
