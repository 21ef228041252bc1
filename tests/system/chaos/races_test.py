"""Real servers under delays that widen their races, compared with a model of acknowledged records.

Each activity has a thread, and repeats its step until the round ends. PABAL_SEED determines the
settings, the steps and the slow kinds of calls, but not the order of the threads.
PABAL_RACE_ROUNDS is the number of rounds, each of which takes about a minute.
"""

import os
import random
import re
import sys
import threading
import time
from concurrent.futures import FIRST_EXCEPTION, ThreadPoolExecutor, wait
from contextlib import ExitStack, suppress
from pathlib import Path

import pytest

import pabal
from support import damage
from support.seed import SEED
from support.server_processes import Servers, start
from system.chaos.delays import Delays
from system.chaos.modelled_topic import PATIENCE, ModelledTopic

pytestmark = [pytest.mark.slow, pytest.mark.skipif(sys.platform != "linux", reason="needs /proc")]

ROUNDS = int(os.environ.get("PABAL_RACE_ROUNDS", "1"))
SECONDS = 45
TOPICS = {
    "expiring": {"segment.ms": 5, "flush.ms": 1, "retention.ms": 1000},
    "journaled": {"segment.ms": 100, "flush.messages": 1},
    "compacted": {"segment.ms": 100, "cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0},
    "healed": {"segment.ms": 1},
    "undeleted": {"segment.ms": 20, "flush.ms": 5},
}
LINKED = ["journaled", "compacted"]
# A round goes on until the servers have logged each of these.
EVENTS = [
    "deleted records by retention",
    "compacted a log",
    "moved a replica",
    "replaced a damaged",
]
# Any error in a server's log fails the test, and so do warnings with these words.
ALARMS = ["a damaged", "has lost", "set committed", "cannot keep", "cannot remove"]
COMPLAINT = re.compile(f'level=(?:error|warning event="[^"]*(?:{"|".join(ALARMS)})).*')
# A broker may not have learned of an undeletion yet, or of another broker's restart.
STALE_METADATA = (
    pabal.errors.BrokerNotAvailableError,
    pabal.errors.ReplicaNotAvailableError,
    pabal.errors.UnknownTopicOrPartitionError,
)


def random_settings(choices):
    settings = {
        "auto.create.topics.enable": "false",
        "broker.session.timeout.ms": 120_000,  # On a busy machine, no broker may count as sick.
        "log.cleaner.backoff.ms": 100,
        "log.cleaner.dedupe.buffer.size": 1 << 18,
        "log.retention.check.interval.ms": 200,
        "log.segment.delete.delay.ms": choices.choice([0, 100]),
        "metadata.log.max.record.bytes.between.snapshots": 5000,
        "offsets.topic.num.partitions": 1,
        "transaction.state.log.num.partitions": 1,
        "pabal.journal.bytes": choices.choice([1 << 20, 1 << 16, 0]),
        "pabal.scrub.interval.ms": 500,
        "pabal.shards": choices.choice([2, 3]),
        "pabal.shards.balance.busy.percent": 0,
        "pabal.shards.balance.interval.ms": 200,
    }
    return {name: str(value) for name, value in settings.items()}


class World:
    """A cluster of three servers, and a fourth server that copies some topics by a link."""

    def __init__(self, directory, stack, settings):
        self._stack = stack
        self._logs = []
        stack.callback(self._print_and_close_logs)
        home = stack.enter_context(Servers(directory / "home"))
        self.servers = home.cluster(*["broker,controller"] * 3, settings=settings)
        (self.mirror,) = stack.enter_context(Servers(directory / "mirror")).cluster(
            "broker,controller", settings=settings | {"offsets.topic.replication.factor": "1"}
        )
        self.mirror.cluster_id = "bWlycm9yLW9mLXJhY2VzIQ"
        for server in (*self.servers, self.mirror):
            root = server.properties["log.dirs"]
            server.properties["log.dirs"] = f"{root}/a,{root}/b"
            server.properties["min.insync.replicas"] = "1" if server is self.mirror else "2"
        self.start(*self.servers, self.mirror)
        self.address = ",".join(server.address for server in self.servers)
        self.admin = self._connect(self.address)
        self.mirror_admin = self._connect(self.mirror.address)
        self.topics = {name: stack.enter_context(self._create(name)) for name in TOPICS}
        self.link = self.mirror_admin.create_link("home", self.address, topics=LINKED)
        self.link.wait_until_in_sync(timeout=PATIENCE)
        # Held while a server is down, and by steps that need all servers.
        self.all_servers = threading.Lock()

    def _connect(self, address):
        admin = pabal.Admin(address, default_api_timeout_ms=int(PATIENCE * 1000))
        return self._stack.enter_context(admin)

    def _create(self, name):
        return ModelledTopic(self.admin, self.address, name, TOPICS[name])

    def start(self, *servers):
        start(*servers)
        for server in servers:
            # This keeps the output readable after the process has ended.
            self._logs.append(os.open(f"/proc/{server.process.pid}/fd/1", os.O_RDONLY))

    def _print_and_close_logs(self):
        print(self.log())
        for log in self._logs:
            os.close(log)

    def log(self):
        return b"".join(os.pread(log, os.fstat(log).st_size, 0) for log in self._logs).decode()

    def check_servers(self):
        """Fails if a server has reported anything but the damage that the test does."""
        complaints = [line for line in COMPLAINT.findall(self.log()) if "topic=healed" not in line]
        assert not complaints, "\n".join(complaints)

    def wait_until(self, condition, what):
        deadline = time.monotonic() + PATIENCE
        while not condition():
            self.check_servers()
            assert time.monotonic() < deadline, what
            time.sleep(0.2)  # The interval between two checks of the condition.


def directories(server):
    return [Path(path) for path in server.properties["log.dirs"].split(",")]


def roll_and_flush(world, choices):
    topic = world.topics["expiring"]
    for _ in range(100):
        topic.write(choices)
    topic.check()


def delete_records(world, choices):
    topic = world.topics["journaled"]
    for _ in range(20):
        topic.write(choices)
    topic.check()
    # The link would stop if records were deleted before it has copied them.
    with world.all_servers:
        copied = world.mirror_admin.list_offsets(topic.name)[topic.partition]
    topic.start = max(topic.start, copied - choices.randrange(20))
    world.admin.delete_records({topic.partition: topic.start})


def compact_transactions(world, choices):
    topic = world.topics["compacted"]
    for _ in range(10):
        topic.write(choices)
    topic.check()


def damage_a_replica(world, choices):
    """Flips a bit in a closed segment, and waits until all replicas are whole again."""
    topic = world.topics["healed"]
    for _ in range(3):
        topic.write(choices)
    values = [value for _, value in topic.records.values()]

    def is_whole(server):
        return values in (damage.stored_values(path / "healed-0") for path in directories(server))

    world.wait_until(lambda: all(map(is_whole, world.servers)), "a follower lags")
    with world.all_servers, suppress(FileNotFoundError, IndexError):  # The replica has moved.
        folder = choices.choice(directories(choices.choice(world.servers))) / "healed-0"
        with choices.choice(damage.files(folder)[:-1]).open("r+b") as segment:
            content = damage.CHANGES["flipped"](segment.read())
            os.pwrite(segment.fileno(), content, 0)
    world.wait_until(lambda: all(map(is_whole, world.servers)), "a replica is not healed")
    topic.check()


def delete_and_undelete(world, choices):
    topic = world.topics["undeleted"]
    for _ in range(5):
        topic.write(choices)
    with world.all_servers:
        for server in world.servers:
            move(world.admin, server, topic.name, choices)
        # Models a random moment, so that the deletion can hit any step of the moves.
        time.sleep(choices.random() / 2)
        world.admin.delete_topic(topic.name)
        world.wait_until(lambda: is_gone(world.admin, topic), "a broker keeps the topic")
        world.admin.undelete_topic(topic.name)
    topic.check()


def is_gone(admin, topic):
    found = (directory for own in admin.describe_log_dirs().values() for directory in own)
    return all(topic.partition not in directory.replicas for directory in found)


def move(admin, server, topic, choices):
    replica = (topic, 0, int(server.properties["node.id"]))
    with suppress(*STALE_METADATA):
        admin.alter_replica_log_dirs({replica: str(choices.choice(directories(server)))})


def move_replicas(world, choices):
    with world.all_servers:
        move(world.admin, choices.choice(world.servers), choices.choice([*TOPICS]), choices)
        move(world.mirror_admin, world.mirror, choices.choice(LINKED), choices)


def restart_a_server(world, choices):
    server = choices.choice([*world.servers, world.mirror])
    with world.all_servers:
        assert server.process.running, "a server has ended by itself"
        choices.choice([server.stop, server.kill])()
        world.start(server)


# Each step, with the seconds that pass before it.
ACTIVITIES = {
    roll_and_flush: 0,
    delete_records: 0,
    compact_transactions: 0,
    damage_a_replica: 1,
    delete_and_undelete: 1,
    move_replicas: 0.2,
    restart_a_server: 10,
}


def run_round(world, delays, seed):
    has_ended = threading.Event()

    def repeat(step, pause):
        choices = random.Random(f"{seed} {step.__name__}")
        while not has_ended.wait(pause):
            step(world, choices)

    choices, end = random.Random(seed), time.monotonic() + SECONDS
    with ThreadPoolExecutor(len(ACTIVITIES)) as pool, ExitStack() as stack:
        stack.callback(has_ended.set)
        stack.callback(delays.end)
        activities = [pool.submit(repeat, step, pause) for step, pause in ACTIVITIES.items()]
        while True:
            delays.choose_others(choices)
            failed, _ = wait(activities, 1, FIRST_EXCEPTION)
            world.check_servers()  # A server's own report explains more than a client's error.
            for activity in failed:
                activity.result()
            if time.monotonic() < end:
                continue
            if not (missing := [event for event in EVENTS if event not in world.log()]):
                break
            assert time.monotonic() < end + PATIENCE, f"no server has logged {missing}"
    for activity in activities:
        activity.result()


@pytest.mark.timeout(900)
@pytest.mark.parametrize("seed", range(SEED, SEED + ROUNDS))
def test_no_race_harms_a_record_or_a_server(tmp_path, monkeypatch, seed):
    delays = Delays(tmp_path)
    for name, value in delays.environment.items():
        monkeypatch.setenv(name, value)
    with ExitStack() as stack:
        world = World(tmp_path, stack, random_settings(random.Random(seed)))
        run_round(world, delays, seed)
        world.link.wait_until_in_sync(timeout=PATIENCE)
        for topic in world.topics.values():
            topic.check()
        for name in LINKED:
            world.topics[name].check(world.mirror.address)
        for server in (*world.servers, world.mirror):
            server.stop()
            assert server.process.exit_code == 0
        world.check_servers()
