"""Three servers on three hosts, under network partitions, kills and pauses.

The test creates the hosts as network namespaces. PABAL_SEED determines the faults and their
times, PABAL_CHAOS_SECONDS the duration of the exhaustive run.
"""

from __future__ import annotations

import json
import os
import random
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, suppress
from pathlib import Path

import pytest

from support.seed import SEED
from system.chaos.history import History
from system.chaos.network import Network, NetworkMissing
from system.chaos.servers import PORT, Server

pytestmark = pytest.mark.slow

BROKERS = 3
CLIENT = BROKERS  # The clients have a host of their own.
TOPIC = "orders"
PARTITIONS = 6
PATIENCE_SECONDS = 30.0
SECONDS = float(os.environ.get("PABAL_CHAOS_SECONDS", "25"))


class World:
    """Three servers, a network, and running clients."""

    def __init__(self, directory: Path, stack: ExitStack) -> None:
        self.directory = directory
        try:
            self.network = Network(BROKERS + 1)
        except NetworkMissing as missing:
            pytest.skip(f"NO CHAOS ON REAL PROCESSES: {missing}")
        stack.callback(self.network.close)
        self.servers = [Server(self.network, host, BROKERS, directory) for host in range(BROKERS)]
        for server in self.servers:
            stack.callback(server.kill)
        self._events = directory / "events"
        self._stack = stack
        self._clients: subprocess.Popen[str] | None = None

    def start(self) -> None:
        """Starts all servers, then the clients."""
        for server in self.servers:
            server.start()
        for server in self.servers:
            server.wait(PATIENCE_SECONDS)
        places = ",".join(f"{self.network.address(host)}:{PORT}" for host in range(BROKERS))
        program = str(Path(__file__).with_name("workload.py"))
        words = [sys.executable, program, places, TOPIC, str(PARTITIONS), str(self._events)]
        self._clients = subprocess.Popen(
            self.network.command(CLIENT, *words),
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.PIPE,
            text=True,
        )
        self._stack.callback(self._end_clients)
        self.await_acknowledgements()

    def _end_clients(self) -> None:
        assert self._clients is not None
        if self._clients.poll() is None:
            self._clients.kill()
        self._clients.communicate()

    def _acknowledged(self) -> int:
        if not self._events.exists():
            return 0
        return self._events.read_bytes().count(b'["acknowledged"')

    def await_acknowledgements(self) -> float:
        """Waits for a new acknowledgement and returns how long it took, in seconds."""
        assert self._clients is not None
        begin, before = time.monotonic(), self._acknowledged()
        while self._acknowledged() < before + 20:
            if time.monotonic() > begin + PATIENCE_SECONDS or self._clients.poll() is not None:
                raise AssertionError(f"no record was acknowledged in time\n{self.logs()}")
            time.sleep(0.02)
        return time.monotonic() - begin

    def end(self) -> History:
        """Stops the clients and returns the history that they recorded."""
        assert self._clients is not None
        _, reports = self._clients.communicate("", timeout=4 * PATIENCE_SECONDS)
        assert self._clients.returncode == 0, f"{reports}{self.logs()}"
        history = History()
        with self._events.open(encoding="utf-8") as lines:
            for line in lines:
                history.add(json.loads(line))
        return history

    def logs(self) -> str:
        return "".join(
            "\n".join([f"\nbroker {server.id}:", *server.log.splitlines()[-15:]])
            for server in self.servers
        )

    def check(self) -> History:
        """Checks that the history is valid and that all replicas are identical."""
        history = self.end()
        assert history.failed == []
        assert history.complaints()[:10] == []
        assert len(history.acknowledged) == len(history.sent) == len(history.final)
        for server in self.servers:
            server.stop(PATIENCE_SECONDS)
        for partition in range(PARTITIONS):
            stored = {server.stored(TOPIC, partition) for server in self.servers}
            assert len(stored) == 1, f"the replicas of {TOPIC}-{partition} differ"
        return history


@pytest.fixture
def world(tmp_path: Path) -> Iterator[World]:
    with ExitStack() as stack:
        yield World(tmp_path, stack)


class Faults:
    """Injects one fault at a time; each method returns a description and a function to undo it."""

    def __init__(self, world: World, chance: random.Random) -> None:
        self._world = world
        self._chance = chance
        self._kinds = (self.kill, self.kill_two, self.pause, self.cut, self.deafen, self.unplug)

    def each_once(self) -> Iterator[tuple[str, Callable[[], None]]]:
        for kind in self._chance.sample(self._kinds, len(self._kinds)):
            yield kind()

    def at_random(self) -> Iterator[tuple[str, Callable[[], None]]]:
        end = time.monotonic() + SECONDS
        while time.monotonic() < end:
            yield self._chance.choice(self._kinds)()

    def _victims(self, count: int) -> list[Server]:
        return self._chance.sample(self._world.servers, count)

    def _kill(self, victims: list[Server]) -> tuple[str, Callable[[], None]]:
        for victim in victims:
            victim.kill()

        def undo() -> None:
            for victim in victims:
                victim.start()
            for victim in victims:
                victim.wait(PATIENCE_SECONDS)

        return f"killed {[victim.id for victim in victims]}", undo

    def kill(self) -> tuple[str, Callable[[], None]]:
        return self._kill(self._victims(1))

    def kill_two(self) -> tuple[str, Callable[[], None]]:
        return self._kill(self._victims(2))

    def pause(self) -> tuple[str, Callable[[], None]]:
        (victim,) = self._victims(1)
        victim.pause()
        return f"paused {victim.id}", victim.resume

    def cut(self) -> tuple[str, Callable[[], None]]:
        """Partitions two brokers from each other; both still reach the third and the clients."""
        one, other = self._victims(2)
        self._world.network.cut(one.id, other.id)
        self._world.network.cut(other.id, one.id)
        return f"cut {one.id} and {other.id}", self._world.network.heal

    def deafen(self) -> tuple[str, Callable[[], None]]:
        """Drops what one broker sends to the others; it still receives from them."""
        (victim,) = self._victims(1)
        for other in self._world.servers:
            if other is not victim:
                self._world.network.cut(victim.id, other.id)
        return f"dropped what {victim.id} sent to the others", self._world.network.heal

    def unplug(self) -> tuple[str, Callable[[], None]]:
        (victim,) = self._victims(1)
        self._world.network.unplug(victim.id)
        return f"disconnected {victim.id}", self._world.network.heal


Plan = Callable[[Faults], Iterator[tuple[str, Callable[[], None]]]]


@pytest.mark.parametrize(
    "plan", [Faults.each_once, pytest.param(Faults.at_random, marks=pytest.mark.exhaustive)]
)
def test_no_record_is_lost_during_partitions_kills_and_pauses(
    world: World, plan: Plan, capsys: pytest.CaptureFixture[str]
) -> None:
    chance = random.Random(SEED)
    faults = Faults(world, chance)
    world.start()
    reports = []
    for what, undo in plan(faults):
        time.sleep(chance.uniform(0.1, 2.0))
        undo()
        # The fault is undone, so producing must work again.
        silence = world.await_acknowledgements()
        reports.append(f"{what}; next acknowledgement after {silence:.2f} s")
        time.sleep(chance.uniform(0.0, 0.5))
    history = world.check()
    assert len(history.acknowledged) > 100
    with capsys.disabled():
        print(f"\nseed {SEED}: {len(history.acknowledged)} records, {len(reports)} faults")
        if os.environ.get("PABAL_SEED"):
            print("\n".join(reports))


def test_a_full_disk_stops_only_the_broker_that_has_it(world: World) -> None:
    victim = world.servers[2]
    victim.data.mkdir()
    mounted = subprocess.run(
        ["mount", "-t", "tmpfs", "-o", "size=32m", "tmpfs", str(victim.data)],
        capture_output=True,
        text=True,
        check=False,
    )
    if mounted.returncode:
        pytest.skip(f"NO FULL DISK: {mounted.stderr.strip()}")
    try:
        world.start()
        ballast = victim.data / "ballast"
        deadline = time.monotonic() + PATIENCE_SECONDS
        while "no space left on device" not in victim.log:
            assert time.monotonic() < deadline, "the broker did not report a full disk"
            fill(ballast)  # Again and again, because the broker may free some space.
            time.sleep(0.05)
        # The other brokers continue without it.
        for _ in range(3):
            world.await_acknowledgements()
        ballast.unlink()
        if not victim.is_running:
            victim.start()
            victim.wait(PATIENCE_SECONDS)
        world.await_acknowledgements()
        world.check()
    finally:
        victim.kill()
        subprocess.run(["umount", str(victim.data)], check=False)


def fill(path: Path) -> None:
    """Uses up the free space of the file system that holds ``path``."""
    with path.open("ab", buffering=0) as file:
        for size in (1 << 20, 1 << 12):
            with suppress(OSError):
                while True:
                    file.write(bytes(size))
