"""Calls public methods from several threads in random order, and closes the objects meanwhile.

Any exception is acceptable; a crash or a hang is not. Each seed has a process of its own, which
exits in the middle of its last round. The seed chooses the calls, but not how they interleave.

    random_calls.py [--seed N] [--minutes M] [--verbose]
"""

import argparse
import asyncio
import faulthandler
import itertools
import logging
import os
import random
import subprocess
import sys
import tempfile
import threading
import time
import warnings
from collections import Counter
from pathlib import Path

from public_calls import Scene, members_of

import pabal
from pabal._host import exit_status

HANG_SECONDS = 240
THREAD_COUNT = 5
CALLS_PER_ROUND = 200
LONGEST_ROUND_SECONDS = 1.0
# Few methods end an object or a broker, but most races need one of them.
DISRUPTIONS = ("close", "stop", "kill", "start", "restart", "pause", "resume", "__enter__")
# Only a signal ends this call, and signals reach the main thread. `start` and `wait` are its parts.
ENDLESS = {(pabal.Streams, "run")}
# Each round takes one of these, so that its threads meet on a few objects. Two seeds play them all.
CASTS = (
    ("broker", "broker", "broker", "cluster"),
    ("member", "consumer", "broker"),
    ("producer", "transactions", "member"),
    ("running", "program", "broker"),
    ("queue", "queue", "producer"),
    ("admin", "connected", "broker"),
    ("clock", "broker", "cluster", "topic", "group"),
    ("aio admin", "aio producer", "aio member", "aio queue"),
)


class Round:
    """Threads that use a few objects of one cluster, and those that the calls return."""

    def __init__(self, dice, cast, outcomes):
        self._dice, self._outcomes = dice, outcomes
        self._scene = Scene(
            dice,
            timeout=dice.choice([0, 0.05, 2]),
            brokers=dice.choice([1, 3]),
            isolation="process" if dice.random() < 0.15 else "thread",
            config={"pabal.shards": dice.choice([1, 2]), "offsets.topic.num.partitions": 2},
        )
        self._roles = [*cast, dice.choice(list(self._scene.makers))]
        self._objects = [self._scene.make(role) for role in self._roles]
        self._results = []  # Such as futures, jobs, faults and further clients.
        self._call_count = itertools.count()
        self._has_enough_calls = threading.Event()
        self._is_over = False
        self._threads = [
            threading.Thread(target=self._work, args=[random.Random(dice.random())], daemon=True)
            for _ in range(THREAD_COUNT)
        ]

    def play(self):
        for thread in self._threads:
            thread.start()
        self._has_enough_calls.wait(LONGEST_ROUND_SECONDS)

    def end(self):
        """Close everything under the threads, whose calls have to end then."""
        self._is_over = True
        while True:
            targets = [*self._objects, *self._results, self._scene.cluster]
            self._dice.shuffle(targets)
            for target in targets:
                self._scene.end(target)
            for thread in self._threads:
                thread.join(0.1)  # A call that was under way may return another client.
            if not any(thread.is_alive() for thread in self._threads):
                break
        for target in [*self._objects, *self._results]:
            self._scene.end(target)
        self._scene.close()

    def _work(self, dice):
        while not self._is_over:
            try:
                self._step(dice)
            except (Exception, asyncio.CancelledError) as error:
                self._outcomes[f"{type(error).__name__}: {str(error)[:50]}"] += 1
            if next(self._call_count) >= CALLS_PER_ROUND:
                self._has_enough_calls.set()

    def _step(self, dice):
        index = dice.randrange(len(self._objects))
        if dice.random() < 0.05:
            self._replace(index, dice)
            return
        is_result = self._results and dice.random() < 0.2
        target = dice.choice(self._results) if is_result else self._objects[index]
        names = [name for name in members_of(type(target)) if (type(target), name) not in ENDLESS]
        if dice.random() < 0.1:
            names = [name for name in names if name in DISRUPTIONS] or names
        result = self._scene.call(target, dice.choice(names), dice)
        self._outcomes["returned"] += 1
        self._keep(result[0] if isinstance(result, list) and result else result)

    def _replace(self, index, dice):
        """Make a new object. The earlier one is dropped, unless it could keep a call waiting."""
        made = self._scene.makers[self._roles[index]]()
        earlier, self._objects[index] = self._objects[index], made
        if hasattr(type(earlier), "stop") or dice.random() < 0.5:
            self._keep(earlier)

    def _keep(self, result):
        if type(result).__module__.startswith("pabal") and not isinstance(result, tuple):
            self._results.append(result)


def play(seed: int, is_verbose: bool) -> None:
    faulthandler.enable()
    warnings.simplefilter("ignore")
    logging.disable()
    exit_status.keep()  # The last round may leave records for brokers that it has killed.
    dice, outcomes = random.Random(seed), Counter()
    casts = list(CASTS[seed % 2 :: 2])
    dice.shuffle(casts)
    for cast in casts:
        faulthandler.dump_traceback_later(HANG_SECONDS, exit=True)
        current = Round(dice, cast, outcomes)
        current.play()
        if cast is not casts[-1]:
            current.end()
    seen = outcomes.copy()
    print(f"seed {seed}: {seen.total()} calls, of which {seen['returned']} returned", flush=True)
    if is_verbose:
        print(*(f"{count:6} {outcome}" for outcome, count in seen.most_common()), sep="\n")


def run_seeds(first: int, minutes: float, is_verbose: bool) -> None:
    """Play one seed after the other, each under forced preemption."""
    deadline = time.monotonic() + minutes * 60
    with tempfile.TemporaryDirectory() as folder:
        environment = os.environ | {"TMPDIR": folder, "XDG_STATE_HOME": folder}
        if sys.platform == "linux":
            library = build_preemption(Path(folder))
            environment["LD_PRELOAD"] = f"{os.environ.get('LD_PRELOAD', '')} {library}"
        for seed in itertools.count(first):
            command = [sys.executable, __file__, f"--play={seed}", *["--verbose"] * is_verbose]
            limit = HANG_SECONDS * len(CASTS)
            if code := subprocess.run(
                command, env=environment, timeout=limit, check=False
            ).returncode:
                sys.exit(f"seed {seed} ended with {code}; to try it again: --seed {seed}")
            if time.monotonic() >= deadline:
                return


def build_preemption(folder: Path) -> Path:
    library, source = folder / "preemption.so", Path(__file__).with_name("preemption.cc")
    without_sanitizer = os.environ | {"LD_PRELOAD": ""}
    command = ["c++", "-shared", "-fPIC", "-o", library, source, "-ldl"]
    subprocess.run(command, env=without_sanitizer, check=True)
    return library


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=random.randrange(10**6), help="the first seed")
    parser.add_argument("--minutes", type=float, default=1, help="no seed begins after this time")
    parser.add_argument("--verbose", action="store_true", help="count the calls by their errors")
    parser.add_argument("--play", type=int, help="play this seed in this process")
    options = parser.parse_args()
    if options.play is None:
        run_seeds(options.seed, options.minutes, options.verbose)
    else:
        play(options.play, options.verbose)


if __name__ == "__main__":
    main()
