"""A script: how the clusters are set up, and what the shop and its operator do, as text."""

import json
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass
from random import Random
from typing import NamedTuple

# The link has to know each part before a fail-over can move it.
OPENING = [
    "till: sell 4",
    "billing: read 4",
    "mailers: work 4",
    "accounts: catch_up",
    "archive: catch_up",
    "operator: sync",
]
# "{}" stands for a small number.
WORK = [
    "till: sell {}",
    "till: sell {}",
    "till: sell {}",
    "till: cancel {}",
    "till: begin {}",
    "schemas: evolve",
    "billing: read {}",
    "mailers: work {}",
    "accounts: catch_up",
    "archive: catch_up",
    "stock: update {}",
    "stock: update {}",
    "stock: compact",
    "clicks: send {}",
    "clicks: delete {}",
    "staff: hire",
    "staff: change {}",
    "operator: kill_at_home {}",
    "operator: kill_elsewhere {}",
]
# What clients do that still use the old source after a fail-over.
STRAY_WORK = [
    "stray till: sell {}",
    "stray till: begin {}",
    "stray schemas: evolve",
    "stray stock: update {}",
    "stray stock: compact",
    "stray clicks: send {}",
    "stray clicks: delete {}",
]
# These need a link that is in sync.
UPKEEP = ["clicks: recreate", "clicks: delete_copy", "operator: drill"]
# Three kinds of moves, with their variants. "work" stands for some steps of WORK.
MOVES = [
    [["operator: promote"], ["operator: cut", "work", "operator: heal", "operator: promote"]],
    [["operator: fail_over"], ["operator: black_out", "operator: fail_over"]],
    [
        ["operator: cut", "work", "operator: fail_over"],
        ["operator: cut", "work", "operator: black_out", "operator: fail_over"],
    ],
]
# The operations in which a broker may crash, with about the number of changes that they make.
CHANGES = {
    "operator: promote": 3,
    "operator: fail_over": 3,
    "operator: reverse": 12,
    "operator: drill": 12,
}


class Step(NamedTuple):
    """An action of a part of the shop, or of the operator."""

    actor: str
    text: str

    @classmethod
    def parse(cls, line: str) -> Step:
        return cls(*line.strip().split(": ", 1))


@dataclass(frozen=True)
class Setup:
    """What a seed chooses besides the steps."""

    brokers: int = 1
    other_brokers: int = 1
    drops_tombstones: bool = False  # Whether compaction removes them after a second.
    is_secured: bool = True  # With users and ACLs. The logins double the processor time.
    has_crashes: bool = False  # Whether brokers crash in the middle of the link's operations.
    is_restless: bool = False  # Whether the shop often does no work before and after a move.
    restores_latest: bool = False  # Otherwise more work and a backup follow the restored one.

    @classmethod
    def choose(cls, seed: int) -> Setup:
        random = Random(seed)
        brokers = random.choice([(1, 1), (1, 1), (1, 3), (3, 1), (3, 3)])
        return cls(
            *brokers,
            drops_tombstones=random.random() < 0.4,
            is_restless=random.random() < 0.5,
            is_secured=random.random() < 0.2,
            has_crashes=random.random() < 0.6,
            restores_latest=random.random() < 0.3,
        )


@dataclass(frozen=True)
class Script:
    """Its text has the setup as JSON in the first line, and then a line for each step."""

    setup: Setup
    steps: list[Step]

    @classmethod
    def parse(cls, text: str) -> Script:
        setup, *lines = text.strip().splitlines()
        return cls(Setup(**json.loads(setup)), [Step.parse(line) for line in lines])

    def __str__(self) -> str:
        return "\n".join([json.dumps(asdict(self.setup)), *map(": ".join, self.steps)])


def script_of(seed: int, setup: Setup, rounds: int = len(MOVES)) -> Script:
    """Returns a script in which the shop moves to the other cluster once in each round."""
    random = Random(seed)

    def deck(cards: Sequence) -> Iterator:
        """Yields each card once before any comes again, so that short scripts have them all."""
        while True:
            yield from random.sample(cards, len(cards))

    own_work = [one for one in WORK if setup.is_secured or not one.startswith("staff")]
    work, stray_work, upkeep, moves = map(deck, (own_work, STRAY_WORK, UPKEEP, MOVES))

    def some(cards: Iterator[str], least: int, most: int) -> list[str]:
        return [next(cards) for _ in range(random.randint(least, most))]

    lines = list(OPENING)
    for _ in range(rounds):
        move = random.choice(next(moves))
        is_idle = setup.is_restless and random.random() < 0.5
        lines += [] if is_idle else some(work, 5, 10)
        lines.append("operator: back_up")
        for line in move:
            # The way back may cut off what this backup has.
            lines += [*some(work, 6, 12), "operator: back_up"] if line == "work" else [line]
        afterwards = [] if setup.is_restless and random.random() < 0.5 else some(work, 3, 8)
        if "operator: fail_over" in move:
            afterwards += some(stray_work, 4, 5)
            random.shuffle(afterwards)
        lines += [*afterwards, "operator: reverse", next(upkeep)]
    # The last move shows whether the way back has left a sound copy.
    lines += ["operator: promote", *some(work, 2, 6), "operator: abandon"]
    if not setup.restores_latest:
        lines += [*some(stray_work, 5, 7), "stray till: sell {}"]
        lines += ["stray billing: rehearse", "stray mailers: rehearse"]
        lines.append("operator: back_up_elsewhere")
    lines += ["operator: restore", "till: sell {}", "operator: audit"]
    for index, line in enumerate(lines):
        if setup.has_crashes and line in CHANGES:
            lines[index] += f" {random.randint(1, CHANGES[line])} {random.randrange(6)}"
    return Script(setup, [Step.parse(line.format(random.randint(1, 9))) for line in lines])
