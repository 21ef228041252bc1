"""Each kind of file with each kind of damage, on one of three servers, under librdkafka.

Each cell of the matrix is a partition, so that one restart tries them all.
"""

import itertools
import shutil
import time
from contextlib import suppress
from typing import NamedTuple

import pytest

import pabal
from python.health.inspection import findings
from support import damage
from support.ledger import PATIENCE, Ledger

VICTIM = 2
ROUNDS = 12
# A pattern, and which of the files that match it.
SEGMENTS = {"first segment": 0, "second segment": 1, "last segment": -1}
FILES = {
    **{name: ("*.log", index) for name, index in SEGMENTS.items()},
    "offset index": ("*.index", 1),
    "time index": ("*.timeindex", 1),
    "transaction index": ("*.txnindex", 0),
    "producer snapshot": ("*.snapshot", -1),
    "epochs": ("leader-epoch-checkpoint", 0),
    "topic id": ("partition.metadata", 0),
    "segment list": ("pabal-segments", 0),
}


class Cell(NamedTuple):
    file: str
    how: str
    role: str


def cells_of(kind):
    names = [name for name in FILES if name not in kind.absent_files]
    cases = [
        *itertools.product([*names, "folder"], damage.ANY_FILE),
        *itertools.product(SEGMENTS, damage.SEGMENT_CHANGES),
        *itertools.product(["folder", "epochs", "segment list"], ["outdated"]),
    ]
    return [Cell(*case, role) for case in cases for role in ("leader", "follower")]


class Plain:
    topic = "orders"
    config = None
    is_transactional = False
    absent_files = ("transaction index",)

    def __init__(self, cluster, count):
        cluster.create_topic(self.topic, count, config=self.config)
        servers = cluster.bootstrap_servers
        self.ledger = Ledger(servers, self.topic, count, transactional=self.is_transactional)

    def write(self, _):
        self.ledger.write()

    def wrong_partitions(self):
        """Reading from the middle needs the indexes."""
        return {
            index
            for start in (0, ROUNDS)
            for index, found in enumerate(self.ledger.read(start))
            if self.meaning(found)
            != self.meaning([entry for entry in self.ledger.expected[index] if entry[0] >= start])
        }

    def meaning(self, entries):
        return entries

    def content(self, batches):
        """What all replicas of a partition have in common."""
        return [(batch.base_offset, batch.leader_epoch, batch.crc) for batch in batches]


class Transactional(Plain):
    is_transactional = True
    absent_files = ()

    def write(self, turn):
        self.ledger.write(aborts=turn % 3 == 1)


class Compacted(Plain):
    config = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0}  # noqa: RUF012

    def write(self, turn):
        keys = [b"changing", b"lasting %d" % turn, b"passing %d" % turn]
        self.ledger.write(keys, deleted=[b"passing %d" % (turn - 4)])

    def meaning(self, entries):
        latest = {key: (offset, value) for offset, key, value in entries}
        return {key: entry for key, entry in latest.items() if entry[1] is not None}

    def content(self, batches):
        records = (record for batch in batches for record in batch.records())
        return self.meaning((record.offset, record.key, record.value) for record in records)


class Offsets(Compacted):
    """A group in each partition. Every round commits another key, so that every record counts."""

    topic = "__consumer_offsets"
    absent_files = ("transaction index", "producer snapshot")

    def __init__(self, cluster, count):
        cluster.create_topic("orders", ROUNDS + 1)
        self.cluster = cluster
        # Java's hash of a single character is its code.
        self.groups = {code % count: chr(code) for code in range(0x4E00, 0x4E00 + count)}
        self.expected = {}

    def write(self, turn):
        self.expected["orders", turn] = 100 + turn
        with self.cluster.admin() as admin:  # librdkafka would need a consumer for each group.
            for group in self.groups.values():
                admin.alter_group_offsets(group, {("orders", turn): 100 + turn})

    def wrong_partitions(self):
        with self.cluster.admin() as admin:
            return {
                index
                for index, group in self.groups.items()
                if admin.list_group_offsets(group) != self.expected
            }


def prefer(cluster, topic, leaders):
    with cluster.admin() as admin:
        admin.alter_partition_reassignments(
            {
                (topic, index): [(leader + step) % 3 for step in range(3)]
                for index, leader in enumerate(leaders)
            }
        )


def elect(cluster, topic):
    """Returns the partitions that their preferred replica does not lead yet."""
    with cluster.admin() as admin:
        with suppress(pabal.errors.PreferredLeaderNotAvailableError):
            admin.elect_leaders()
        states = admin.describe_topic(topic).partitions
    return {state.index for state in states if state.leader != state.replicas[0]}


def listed(indexes, cells):
    return "\n".join(f"{index}: {', '.join(cells[index])}" for index in sorted(indexes))


def await_none(find, cells, what):
    deadline = time.monotonic() + PATIENCE
    while found := find():
        assert time.monotonic() < deadline, f"{what}:\n{listed(found, cells)}"
        time.sleep(0.5)


def apply(cell, folder, old_folder):
    path = folder
    if cell.file in FILES:
        pattern, index = FILES[cell.file]
        matches = damage.files(folder, pattern) or sorted(folder.glob(pattern))
        path = matches[min(index, len(matches) - 1)]  # Compaction merges segments.
    if cell.how == "outdated":
        damage.put_back(old_folder / path.relative_to(folder), path)
    else:
        damage.spoil(path, cell.how)


def end(cluster, ending, scope):
    """If all servers end, the victim is the last one, which the others would trust."""
    for broker in cluster.brokers if scope == "all" else [cluster.broker(VICTIM)]:
        getattr(broker, ending)()


def matrix(*dimensions, always):
    return [
        pytest.param(*case, marks=() if case in always else pytest.mark.exhaustive)
        for case in itertools.product(*dimensions)
    ]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "ending", "scope"),
    matrix(
        (Plain, Transactional, Compacted, Offsets),
        ("stop", "kill"),
        ("victim", "all"),
        always=[(Transactional, "kill", "all"), (Compacted, "stop", "victim")],
    ),
)
def test_the_files_of_a_partition_are_healed(kind, ending, scope, tmp_path):
    cells = cells_of(kind)
    config = {
        **damage.SMALL_SEGMENTS,
        **damage.FAST_SCRUB,
        "log.cleaner.backoff.ms": 100,
        "offsets.topic.num.partitions": len(cells) if kind is Offsets else 1,
        "transaction.state.log.num.partitions": 1,
    }
    with pabal.Cluster(3, isolation="process", config=config) as cluster:
        victim, load = cluster.broker(VICTIM), kind(cluster, len(cells))
        names = [f"{load.topic}-{index}" for index in range(len(cells))]

        def differing():
            for index, name in enumerate(names):
                copies = [damage.stored_batches(each.directory / name) for each in cluster.brokers]
                first, *others = (batches and load.content(batches) for batches in copies)
                if not first or others != [first, first]:
                    yield index

        for turn in range(ROUNDS // 2):
            load.write(turn)
        victim.stop()
        for name, cell in zip(names, cells, strict=True):
            if cell.how == "outdated":
                shutil.copytree(victim.directory / name, tmp_path / name)
        victim.start()
        prefer(cluster, load.topic, [VICTIM if cell.role == "leader" else 0 for cell in cells])
        cluster.wait_until_in_sync(timeout=PATIENCE)
        await_none(lambda: elect(cluster, load.topic), cells, "no preferred leader")
        for turn in range(ROUNDS // 2, ROUNDS):
            load.write(turn)

        end(cluster, ending, scope)
        for name, cell in zip(names, cells, strict=True):
            apply(cell, victim.directory / name, tmp_path / name)
        cluster.start(timeout=PATIENCE)

        prefer(cluster, load.topic, [VICTIM] * len(cells))
        await_none(lambda: set(differing()), cells, "the disks differ")
        await_none(lambda: elect(cluster, load.topic), cells, "the healed replica does not lead")
        load.write(ROUNDS)
        cluster.wait_until_in_sync(timeout=PATIENCE)
        wrong = load.wrong_partitions()
        assert not wrong, f"readers get other records:\n{listed(wrong, cells)}"
        with cluster.admin() as admin:
            # Only a compacted follower copies its log anew, and sets the old one aside.
            excused = {"beyond-end", "set-aside"} if isinstance(load, Compacted) else {"beyond-end"}
            assert findings(admin).keys() - excused - {"stray"} == {"repaired"}
        # Without its id, the folder of a replica that is out of sync may be a deleted topic's.
        for stray in victim.directory.glob(f"*.{'[0-9a-f]' * 32}-stray"):
            assert cells[names.index(stray.name.rpartition(".")[0])].file in ("topic id", "folder")


SHARED_FILES = (
    "meta.properties",
    ".kafka_cleanshutdown",
    "*-offset-checkpoint",
    "pabal-*",
    "__cluster_metadata-0",
    "__cluster_metadata-0/*.log",
    "__cluster_metadata-0/*index",
    "__cluster_metadata-0/*.checkpoint",
    "__cluster_metadata-0/leader-epoch-checkpoint",
    "__cluster_metadata-0/quorum-state",
    "__cluster_metadata-0/pabal-*",
)


@pytest.mark.parametrize(
    ("how", "ending"), matrix(damage.ANY_FILE, ("stop", "kill"), always=[("flipped", "kill")])
)
def test_a_server_survives_damage_to_its_other_files(how, ending):
    """Without its identity it refuses to start, and gets a new disk as the guide says."""
    config = {
        "offsets.topic.num.partitions": 1,
        "metadata.log.max.record.bytes.between.snapshots": 2000,
    }
    with pabal.Cluster(3, isolation="process", config=config) as cluster:
        victim = cluster.broker(VICTIM)
        cluster.create_topic("orders", config={"flush.messages": 1})
        ledger = Ledger(cluster.bootstrap_servers, "orders")
        ledger.commit(1)
        for topic in ("orders", "__consumer_offsets"):
            prefer(cluster, topic, [VICTIM])
        for pattern in SHARED_FILES:
            ledger.write()
            getattr(victim, ending)()
            for path in list(victim.directory.glob(pattern)):
                damage.spoil(path, how)
            try:
                victim.start()
            except pabal.errors.PabalError as error:
                if pattern != "meta.properties" or pattern not in str(error):
                    raise
                victim.lose_disk()
                victim.start()
            cluster.wait_until_in_sync()
            cluster.wait_until(lambda: not elect(cluster, "orders"))
            assert (ledger.read(), ledger.committed()) == (ledger.expected, 1), pattern
            for broker in cluster.brokers:
                assert damage.stored_values(broker.directory / "orders-0") == ledger.values()
