"""A script: how pabal is set up, and what the application and its users do, as text."""

import json
from dataclasses import asdict, dataclass
from random import Random
from typing import NamedTuple

OPERATOR, ANALYST = "operator", "analyst"
# Without a schema, Debezium's dates could not be told from numbers.
_ENCODINGS = [("row", "json")] * 4 + [
    ("row", "avro"),
    ("debezium", "json_with_schema"),
    ("debezium", "avro"),
]


class Step(NamedTuple):
    """A statement of one of the application's sessions, or an action of a user of pabal."""

    actor: str
    text: str


CATCH_UP = Step(OPERATOR, "catch_up")


@dataclass(frozen=True)
class Setup:
    """The settings of the connectors. The target "server" is another database of the source's."""

    partitions: int = 1
    format: str = "row"
    converter: str = "json"
    target: str = "sqlite"
    has_reports: bool = False  # The sink writes the results of a program instead of copies.

    @classmethod
    def choose(cls, random: Random, *, has_reports: bool) -> Setup:
        format_, converter = random.choice(_ENCODINGS)
        target = random.choice(["sqlite", "server", "server", "duckdb"])
        return cls(random.choice([1, 3]), format_, converter, target, has_reports)


@dataclass(frozen=True)
class Script:
    """Its text has the setup as JSON in the first line, and then a line for each step."""

    setup: Setup
    steps: list[Step]

    @classmethod
    def parse(cls, text: str) -> Script:
        setup, *lines = text.strip().splitlines()
        steps = [Step(*line.strip().split(": ", 1)) for line in lines]
        return cls(Setup(**json.loads(setup)), steps)

    def __str__(self) -> str:
        return "\n".join([json.dumps(asdict(self.setup)), *map(": ".join, self.steps)])


class Fault(Exception):
    """A broken promise. ``kind`` is the same for all scripts that show the same symptom."""

    def __init__(self, kind: str, detail: object) -> None:
        super().__init__(f"{kind}: {detail}")
        self.kind = kind
        self.step_count = 0  # How many steps had been started.
        self.log = ""  # What the worker and the program had logged.
