"""Writes a random script, trying each statement on a database that has no source."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Sequence
from random import Random

from python.connect.seeded.application import Application, Column, Table
from python.connect.seeded.script import CATCH_UP, OPERATOR, Step

Statements = Iterator[str]
Action = Callable[[Table], Statements]

# Names are few, so that they are used again.
TABLE_NAMES = ["ant", "bee", "cat", "dog", "eel"]
COLUMN_NAMES = ["id", "a", "b", "c", "d", "e", "f"]
INTEGERS = ("integer", "int", "bigint")
LABELS = ["'calm'", "'glad'", "'sad'"]
_WORDS = ["tea", "Tea", "tea ", "", "it''s", "é 주문 🍵", "null"]
_OPERATIONS = {
    "catch_up": 8,
    "idle 0.02": 6,
    "idle 0.2": 6,
    "kill": 3,
    "restart source": 1,
    "restart sink": 1,
    "pause source": 2,
    "pause sink": 1,
    "resume source": 2,
    "resume sink": 1,
    **{f"snapshot {name}": 0.7 for name in TABLE_NAMES[:3]},
}


def action(weight: float) -> Callable[[Callable[..., Statements]], Callable[..., Statements]]:
    """Marks a method that yields statements for a table; ``weight`` is its relative frequency."""

    def mark(method: Callable[..., Statements]) -> Callable[..., Statements]:
        method.weight = weight
        return method

    return mark


class Author(ABC):
    """The statements that all servers understand. Those that the server refuses are left out."""

    types: Sequence[str] = (
        *("integer", "integer", "bigint", "decimal(12, 2)"),
        *("varchar(40)", "text", "text", "boolean", "date"),
    )
    preamble: Sequence[str] = ()
    insert_form: str  # With places for the table and its columns, and for the rows.

    def __init__(self, application: Application, random: Random, *, is_dense: bool) -> None:
        """With ``is_dense`` there are more tables and fewer numbers, so that rows meet in joins."""
        self.application = application
        self._numbers = range(0, 60, 5 if is_dense else 1)
        self._least_tables = 3 if is_dense else 1
        self._many = 30 if is_dense else 900
        self.random = random
        self.session = "1"  # The one whose next statement is being written.
        self._steps: list[Step] = []
        self._held: dict[str, set[str]] = {}  # The tables that each session is working on.
        # Each script leaves out some kinds of statements, so that the others meet more often.
        methods = [getattr(self, name) for name in dir(self)]
        actions = [method for method in methods if hasattr(method, "weight")]
        self._actions: list[Action] = [self.change_rows]
        self._actions += [each for each in actions if random.random() < 0.6]

    def write(self, length: int) -> list[Step]:
        """Returns about ``length`` steps."""
        for statement in self._first_tables():
            self._try(Step(self.session, statement))
        self._try(CATCH_UP)
        running: dict[str, Statements] = {}
        while running or len(self._steps) < length:
            if self.random.random() < 0.15:
                (operation,) = self.random.choices(list(_OPERATIONS), list(_OPERATIONS.values()))
                self._try(Step(OPERATOR, operation))
            if not running or (len(self._steps) < length and self.random.random() < 0.15):
                running.setdefault(self.random.choice("123"), self.act())
            self.session = self.random.choice(list(running))
            if (statement := next(running[self.session], None)) is None:
                del running[self.session]
                self._held.pop(self.session, None)
            elif statement == CATCH_UP.text:
                self._try(CATCH_UP)
            else:
                self._try(Step(self.session, statement))
        return self._steps

    def _try(self, step: Step) -> None:
        if self.application.rehearse(step):
            self._steps.append(step)

    def _first_tables(self) -> Statements:
        yield from self.preamble
        for name in TABLE_NAMES[: self.random.randint(self._least_tables, 3)]:
            yield from self.create(name)
            yield from self.fill(name)

    def act(self, actions: Sequence[Action] = ()) -> Statements:
        """Yields the statements of one action, on a table that no other session is working on."""
        others = [names for session, names in self._held.items() if session != self.session]
        held = set().union(*others)
        tables = self.application.tables(self.session)
        if not tables:
            yield from self.create(TABLE_NAMES[0])
        elif free := [table for table in tables if table.name not in held]:
            table = self.random.choice(free)
            self._held.setdefault(self.session, set()).add(table.name)
            actions = actions or self._actions
            (chosen,) = self.random.choices(actions, [each.weight for each in actions])
            yield from chosen(table)

    @abstractmethod
    def create(self, name: str) -> Statements:
        """Yields the statements that create a table."""

    @abstractmethod
    def large_text(self) -> str:
        """Returns an expression for a text that is stored apart from its row."""

    def label(self) -> str:
        """Returns an expression for a value of an enum."""
        return self.either(*LABELS)

    def either(self, *choices: str) -> str:
        return self.random.choice(choices)

    def definition(self) -> str:
        """Returns random columns, of which ``id`` and ``a`` can be a key."""
        others = COLUMN_NAMES[2 : self.random.randint(3, 5)]
        columns = ["id integer not null", f"a {self.either('integer', 'varchar(40)')} not null"]
        return ", ".join(columns + [f"{name} {self.either(*self.types)}" for name in others])

    def new_table_name(self) -> str:
        taken = {table.name for table in self.application.tables(self.session)}
        return self.either(*[name for name in TABLE_NAMES if name not in taken] or TABLE_NAMES)

    def new_column_name(self, table: Table) -> str:
        taken = {column.name for column in table.columns}
        return self.either(*[name for name in COLUMN_NAMES if name not in taken][:2] or ["g"])

    def column(self, table: Table, *types: str) -> Column:
        """Returns a column, if possible of one of the types."""
        fitting = [column for column in table.columns if column.type in types]
        return self.random.choice(fitting or table.columns)

    def new_key(self, table: Table) -> str:
        names = [self.column(table, *INTEGERS).name, self.column(table).name]
        return ", ".join(dict.fromkeys(names[: self.random.randint(1, 2)]))

    def constant(self, type_: str) -> str:
        number = self.random.choice(self._numbers)
        if type_ in INTEGERS:
            return str(number)
        if type_.startswith(("decimal", "numeric")):
            return f"{number}.25"
        if type_ in ("boolean", "tinyint"):
            return self.either("true", "false")
        if type_ == "date":
            return f"'{1950 + number}-02-28'"
        if type_.startswith(("enum", "mood")):
            return self.label()
        return f"'{self.either(*_WORDS)}'"

    def value(self, column: Column) -> str:
        if column.name not in ("id", "a") and not column.is_key and self.random.random() < 0.15:
            return "null"
        if column.type == "text" and self.random.random() < 0.3:
            return self.large_text()
        return self.constant(column.type)

    def condition(self, table: Table) -> str:
        column = self.column(table, *INTEGERS)
        if column.type not in INTEGERS:
            return f"{column.name} = {self.constant(column.type)}"
        divisor = self.random.randint(2, 5)
        return f"{column.name} % {divisor} = {self.random.randrange(divisor)}"

    def fill(self, name: str) -> Statements:
        for table in self.application.tables(self.session):
            if table.name == name:
                yield from self.insert(table)

    @action(10)
    def change_rows(self, table: Table) -> Statements:
        changes = [self.insert, self.insert, self.update, self.update, self.move, self.delete]
        for change in self.random.choices(changes, k=self.random.randint(1, 3)):
            yield from change(table)

    def insert(self, table: Table) -> Statements:
        columns = [column for column in table.columns if not column.is_generated]
        rows = [f"({', '.join(map(self.value, columns))})" for _ in range(4)]
        values = ", ".join(self.random.choices(rows, k=self.random.randint(1, 6)))  # Also twice.
        names = ", ".join(column.name for column in columns)
        yield self.insert_form.format(f"{table.name} ({names})", f"values {values}")

    def update(self, table: Table) -> Statements:
        column = self.column(table)
        change = f"{column.name} = {self.value(column)}"
        yield f"update {table.name} set {change} where {self.condition(table)}"

    def move(self, table: Table) -> Statements:
        """Changes keys, and moves rows to other partitions."""
        name = self.random.choice([c for c in table.columns if c.is_key] or table.columns).name
        change = f"{name} = {name} {self.either('+ 1', '+ 20', '- 20', '* -1')}"
        yield f"update {table.name} set {change} where {self.condition(table)}"

    def delete(self, table: Table) -> Statements:
        yield f"delete from {table.name} where {self.condition(table)}"

    @action(0.5)
    def insert_many(self, table: Table) -> Statements:
        columns = [column for column in table.columns if not column.is_generated]
        values = ", ".join("n" if c.type in INTEGERS else self.constant(c.type) for c in columns)
        more = f"select n + 1 from s where n < {self._many}"
        numbers = f"with recursive s (n) as (select 1 union all {more})"
        names = ", ".join(column.name for column in columns)
        yield self.insert_form.format(
            f"{table.name} ({names})", f"{numbers} select {values} from s"
        )

    def transaction_body(self, *actions: Action) -> Statements:
        savepoints: list[str] = []
        for _ in range(self.random.randint(1, 4)):
            if self.random.random() < 0.5:
                savepoints.append(self.either("p", "q"))
                yield f"savepoint {savepoints[-1]}"
            yield from self.act([self.change_rows, *actions])
            if savepoints and self.random.random() < 0.5:
                yield f"rollback to {self.either(*savepoints)}"

    @action(1)
    def create_table(self, _: Table) -> Statements:
        name = self.new_table_name()
        yield from self.create(name)
        yield from self.fill(name)

    @action(0.4)
    def drop_table(self, table: Table) -> Statements:
        yield f"drop table {table.name}"

    @action(1)
    def create_table_anew(self, table: Table) -> Statements:
        yield from self.drop_table(table)
        yield from self.create(table.name)
        yield from self.fill(table.name)

    @action(1)
    def truncate(self, table: Table) -> Statements:
        yield f"truncate table {table.name}"

    @action(1)
    def rename_table(self, table: Table) -> Statements:
        name = self.new_table_name()
        yield f"alter table {table.name} rename to {name}"
        if self.random.random() < 0.4:
            yield from self.change_rows(Table(name, table.columns))
            yield f"alter table {name} rename to {table.name}"

    @action(1)
    def swap_tables(self, table: Table) -> Statements:
        other = self.random.choice(self.application.tables(self.session)).name
        for old, new in [(table.name, "spare"), (other, table.name), ("spare", other)]:
            yield f"alter table {old} rename to {new}"

    def _add(self, table: Table, name: str, type_: str) -> str:
        default = f" default {self.constant(type_)}"
        rest = self.either("", default, f" not null{default}")
        return f"alter table {table.name} add {name} {type_}{rest}"

    @action(2)
    def add_column(self, table: Table) -> Statements:
        yield self._add(table, self.new_column_name(table), self.either(*self.types))

    @action(1)
    def drop_column(self, table: Table) -> Statements:
        if others := [column.name for column in table.columns[1:] if not column.is_key]:
            yield f"alter table {table.name} drop column {self.either(*others)}"

    @action(1)
    def add_column_anew(self, table: Table) -> Statements:
        column = table.columns[-1]
        if len(table.columns) > 1 and not column.is_key:
            yield f"alter table {table.name} drop column {column.name}"
            yield self._add(table, column.name, self.either(column.type, self.either(*self.types)))

    @action(1.5)
    def rename_column(self, table: Table) -> Statements:
        old, new = self.column(table).name, self.new_column_name(table)
        yield f"alter table {table.name} rename column {old} to {new}"

    @action(0.5)
    def swap_columns(self, table: Table) -> Statements:
        one, other = self.column(table).name, self.column(table).name
        for old, new in [(one, "spare"), (other, one), ("spare", other)]:
            yield f"alter table {table.name} rename column {old} to {new}"

    @action(0.5)
    def add_index(self, table: Table) -> Statements:
        name = f"index{self.random.randrange(1000)}"
        kind = self.either("index", "unique index")
        yield f"create {kind} {name} on {table.name} ({self.new_key(table)})"

    @action(1)
    def add_foreign_key(self, table: Table) -> Statements:
        parent = self.random.choice(self.application.tables(self.session))
        key = [column for column in parent.columns if column.is_key]
        if len(key) == 1 and parent.name != table.name:
            name, target = self.new_column_name(table), key[0].name
            rule = f"on update cascade on delete {self.either('cascade', 'set null')}"
            yield f"alter table {table.name} add {name} {key[0].type}"
            yield f"update {table.name} set {name} = (select min({target}) from {parent.name})"
            reference = f"foreign key ({name}) references {parent.name} ({target}) {rule}"
            yield f"alter table {table.name} add {reference}"
            yield from self.random.choice([self.move, self.delete])(parent)
