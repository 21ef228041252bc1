"""The user who writes reports, reads what pabal says, and compares the reports with their SQL."""

import itertools
import re
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import ExitStack
from dataclasses import dataclass, field
from random import Random

from python.connect.seeded.application import REFUSALS, Application, Table
from python.connect.seeded.comparison import difference
from python.connect.seeded.notebook import Notebook
from python.connect.seeded.pipeline import TIMEOUT, Pipeline
from python.connect.seeded.reports import Designer, Report
from python.connect.seeded.script import ANALYST, CATCH_UP, Fault, Step
from python.connect.seeded.targets import own_tables

EQUAL, SAID, STOPPED = "equal", "only said", "stopped, and went on after an edit"
EMPTY = f"{EQUAL}, without rows"
_DRAFTS = 8  # How many reports the analyst tries, until one has rows.
# What pabal may say instead of being equal, by reason. `{}` is the name of the report.
_OF_OWN_TABLES = {
    "the user's primary key takes no null": r"null in \w+, which is in the primary key of table {}",
    "the user's key ignores case": r"may be equal in \(.*\) of table {}\b",
    "the user's unique key refuses a row": r"{}\b.*(?i:duplicate (entry|key)|unique constraint f)",
    "the user's key has too few columns": r"equal in the key \(.*\) of table {}\b",
    "the user's foreign key cascades": r"cascade to (\w+\.)?{}\b",
    "the user's foreign key refuses a row": r"{}\b.*(?i:foreign key)",
}
_STOPS = {
    "a column is gone": "is gone, and the program uses it",
    "a column is new": "has the new column",
    "a column has another type": r"is now \S+ instead of",
    "the key has changed": r"the key of \S+ is now",
    "the keys have another schema": r"the keys of \S+ have got another schema",
}
# A start that comes before the source has caught up may not know the tables yet.
_EARLY = ("ValueError", "TypeError", "UnsuitableTopicError")


@dataclass
class Slot:
    """A report's place in the program. ``outputs`` has it, after its parent if it has one."""

    place: int
    shape: str
    details: str
    outputs: dict[str, Report] = field(default_factory=dict)
    has_own_tables: bool = False


def with_edits(steps: list[Step], random: Random) -> Iterator[Step]:
    """Yields the steps, and those of the analyst between them."""
    shapes = [random.randrange(1000) for _ in range(3)]

    def edit(slot: int) -> Step:
        return Step(ANALYST, f"edit {slot} {shapes[slot]} {random.randrange(1000)}")

    first = steps.index(CATCH_UP) + 1
    yield from [*steps[:first], edit(0), edit(1), edit(2), CATCH_UP]
    for step in steps[first:]:
        chance, slot = random.random(), random.randrange(3)
        if chance < 0.02:
            shapes[slot] = random.randrange(1000)
        if chance < 0.05:
            yield edit(slot)
        elif chance < 0.09:
            yield Step(ANALYST, random.choice(["kill", "restart", "wait", "wait"]))
        elif chance < 0.13:
            yield CATCH_UP
        yield step


class Analyst:
    """Its public methods are what the analyst of a script can do. ``tally`` counts the outcomes."""

    def __init__(
        self, application: Application, pipeline: Pipeline, tally: Counter[str], stack: ExitStack
    ) -> None:
        self._application, self._pipeline, self._tally = application, pipeline, tally
        self._notebook = Notebook(pipeline.log_file, 2 * TIMEOUT)
        stack.callback(self._notebook.kill)
        self._slots: dict[str, Slot] = {}
        self._topics = (f"report{number}" for number in itertools.count(1))
        self._is_due = False  # The last edit is not started yet.

    def edit(self, place: str, shape: str, details: str) -> None:
        """Edits that directly follow each other are started together."""
        slot = self._slots.setdefault(place, Slot(int(place), shape, details))
        slot.shape, slot.details = shape, details
        self._write(slot)
        self._is_due = True

    def start_if_edited(self) -> None:
        if self._is_due:
            self.restart()

    def restart(self) -> None:
        self._require_early(self._notebook.finish())
        self._notebook.begin(self._cell())
        self._is_due = False

    def wait(self) -> None:
        self._require_early(self._notebook.finish())

    def kill(self) -> None:
        self._notebook.kill()
        self.restart()

    def compare(self) -> None:
        """Raises a `Fault` unless each report is equal, or pabal has said why it is not."""
        self._pipeline.catch_up_with("source")
        self._follow_tables()
        self._pipeline.catch_up_with("sink")
        emptied = []
        with self._pipeline.target() as target:
            for slot in self._slots.values():
                outcomes = [self._outcome(slot, topic, target) for topic in slot.outputs]
                self._tally.update(outcomes)
                if any(outcome.startswith(SAID) for outcome in outcomes):
                    # The user starts afresh, with another report and other tables.
                    slot.outputs, slot.shape = {}, f"{slot.shape}-"
                elif EMPTY in outcomes:  # It would probably stay so.
                    emptied.append(slot)
        for slot in emptied:
            self._write(slot)
            self._is_due = True

    def _follow_tables(self) -> None:
        """Lets the program catch up, with the edits and the one start that the tables call for."""
        error = self._catch_up()
        tables = {table.name: table for table in self._usable_tables()}
        outdated = [slot for slot in self._slots.values() if not self._fits(slot, tables)]
        if error is None:
            self._require_no_lost_column(tables)
        elif reason := _reason(_STOPS, error):
            self._tally[f"{STOPPED}: {reason}"] += 1
        else:
            self._require_early(error)
        for slot in outdated:
            self._write(slot)
        if error or outdated:
            self.restart()
            if error := self._catch_up():
                raise Fault("the edited program does not run", error)

    def _catch_up(self) -> str | None:
        if not self._outputs():
            return None
        return self._notebook.finish() or self._notebook.run(
            f"running.wait_until_caught_up({TIMEOUT})"
        )

    @staticmethod
    def _require_early(error: str | None) -> None:
        if error and not error.startswith(_EARLY) and not _reason(_STOPS, error):
            raise Fault("the program has failed", error)

    def _require_no_lost_column(self, tables: Mapping[str, Table]) -> None:
        for topic, report in self._outputs().items():
            if report.tables <= tables.keys() and all(map(self._has_rows, report.tables)):
                try:
                    self._application.query(report.query)
                except REFUSALS as error:
                    if any(_is_gone(tables[name], one.name) for name, one in report.reads):
                        raise Fault("the program misses a lost column", (topic, error)) from None

    def _usable_tables(self) -> list[Table]:
        """Returns the tables that have a key, and that a source can follow."""
        excuses = self._application.excuses()
        return [
            table
            for table in self._application.tables()
            if table.name not in excuses and any(column.is_key for column in table.columns)
        ]

    def _has_rows(self, table: str) -> bool:
        """Reading could wait for the lock of an open transaction, so that counts as a yes."""
        query = f"select 1 from {table} limit 1"
        return bool(self._application.in_transaction or self._application.query(query))

    def _fits(self, slot: Slot, tables: Mapping[str, Table]) -> bool:
        kinds = self._application.kinds
        existing = {
            (table.name, column.name, kinds.get(column.type))
            for table in tables.values()
            for column in self._application.sent_columns(table)
        }
        return bool(slot.outputs) and all(
            report.tables <= tables.keys()
            and all((name, one.name, kinds.get(one.type)) in existing for name, one in report.reads)
            and all(_key_of(tables[name]) == [one.name] for name, one in report.keys)
            for report in slot.outputs.values()
        )

    def _write(self, slot: Slot) -> None:
        """Writes a report for the tables as they are now. It keeps its topic where it can."""
        if not (tables := [one for one in self._usable_tables() if self._has_rows(one.name)]):
            slot.outputs = {}
            return
        random = Random(slot.shape)
        is_own = random.random() < 0.3 and self._pipeline.setup.target != "duckdb"
        reports = [self._draft(slot, tables, is_grouped=is_own)]
        if is_own and random.random() < 0.5:
            reports.insert(0, reports[0].by_first_group())
        if is_own or slot.has_own_tables:
            is_alike = [one.kinds for one in reports] == [o.kinds for o in slot.outputs.values()]
            keeps_topics = is_own and slot.has_own_tables and is_alike
        else:
            keeps_topics = bool(slot.outputs)
        topics = slot.outputs if keeps_topics else itertools.islice(self._topics, len(reports))
        slot.outputs, slot.has_own_tables = dict(zip(topics, reports, strict=True)), is_own
        if is_own and not keeps_topics:
            with self._pipeline.target() as target:
                for statement in own_tables(target, slot.outputs, random):
                    self._note(statement)
                    target.cursor().execute(statement)

    def _draft(self, slot: Slot, tables: list[Table], *, is_grouped: bool) -> Report:
        """Returns a report that has rows, if other details or another shape lead to one."""
        for draft in range(_DRAFTS):
            shape, details = slot.shape + "+" * (draft // 2), slot.details + "+" * draft
            designer = Designer(self._application, tables, slot.place, shape, details)
            report = designer.report(is_grouped=is_grouped)
            if self._application.in_transaction or not self._is_empty(report):
                break
        return report

    def _is_empty(self, report: Report) -> bool:
        return not self._application.query(report.input_query or report.query)

    def _outputs(self) -> dict[str, Report]:
        return {name: one for slot in self._slots.values() for name, one in slot.outputs.items()}

    def _cell(self) -> str:
        outputs, pipeline = self._outputs(), self._pipeline
        lines = [
            "from pabal.streams import Streams, col, concat, concat_str, lit, when",
            f"settings = dict(bootstrap_servers={pipeline.servers!r}, commit_interval_ms=20)",
            "program = Streams('reports', collation='binary', **settings)",
        ]
        for name in sorted({name for report in outputs.values() for name in report.tables}):
            topic = self._application.topic_of(name)
            lines.append(f"{name} = program.table({topic!r}, registry={pipeline.registry!r})")
        lines += [f"{report.python}.to({topic!r})" for topic, report in outputs.items()]
        lines.append(f"running = program.start(state_dir={str(pipeline.folder / 'state')!r})")
        cell = "\n".join(lines if outputs else ["'running' in dir() and running.stop()"])
        self._note(cell)
        return cell

    def _note(self, text: str) -> None:
        with self._pipeline.log_file.open("a") as log:
            print(text, file=log)

    def _outcome(self, slot: Slot, topic: str, target: object) -> str:
        report = slot.outputs[topic]
        rows = self._application.query(report.query)
        if (found := difference(rows, target, topic, list(report.kinds))) is None:
            return EMPTY if self._is_empty(report) else EQUAL
        patterns = _OF_OWN_TABLES if slot.has_own_tables else {}
        named = {reason: pattern.format(topic) for reason, pattern in patterns.items()}
        if reason := _reason(named, self._pipeline.log() + self._pipeline.rejections()):
            return f"{SAID}: {reason}"
        raise Fault("a report differs", f"{found}\n{report.python}\n{report.query}")


def _key_of(table: Table) -> list[str]:
    return [column.name for column in table.columns if column.is_key]


def _is_gone(table: Table, name: str) -> bool:
    return all(column.name != name for column in table.columns)


def _reason(patterns: Mapping[str, str], text: str) -> str | None:
    return next((reason for reason, one in patterns.items() if re.search(one, text)), None)
