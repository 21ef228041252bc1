"""Draws a random report twice: as the steps of a program, and as a query in SQL."""

import itertools
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from random import Random
from typing import NamedTuple

from python.connect.seeded.application import (
    DATE,
    DECIMAL,
    INTEGER,
    TEXT,
    Application,
    Column,
    Table,
)

_COMPUTED = "v"  # The beginning of names that no table has.
_JOINS = ("inner", "inner", "left", "left", "semi", "anti")


class Term(NamedTuple):
    """A value of a row. One without a kind is only passed on."""

    python: str
    sql: str
    kind: str | None = None
    reads: frozenset[tuple[str, Column]] = frozenset()  # With the names of their tables.


@dataclass(frozen=True)
class Relation:
    """A table of the program, and the clauses that yield its rows."""

    python: str
    columns: Mapping[str, Term]
    tables: str
    conditions: tuple[str, ...] = ()
    key: tuple[str, ...] = ()  # If its columns are known to hold it.

    def __getitem__(self, name: str) -> Term:
        return self.columns[name]._replace(python=f"col({name!r})")

    def then(self, step: str) -> Relation:
        return replace(self, python=f"{self.python}.{step}")

    def query(self, columns: Mapping[str, Term]) -> str:
        values = ", ".join(f"{term.sql} as {name}" for name, term in columns.items())
        return f"select {values} from {self.tables} where {_all_of(self.conditions)}"


@dataclass(frozen=True)
class Report:
    """Its steps begin with variables that are named after tables."""

    python: str
    query: str
    kinds: Mapping[str, str | None]  # Of its columns.
    groups: tuple[str, ...]
    tables: frozenset[str]
    reads: frozenset[tuple[str, Column]]
    input_query: str | None  # For a total, the rows that it sums up.
    keys: frozenset[tuple[str, Column]]  # The primary keys that it joins without naming them.

    def by_first_group(self) -> Report:
        """Returns a report that has a row for each value of this one's first column."""
        first = self.groups[0]
        return replace(
            self,
            python=f"{self.python}.group_by({first!r}).agg(n=col({first!r}).len())",
            query=f"select {first}, count(*) from ({self.query}) whole group by {first}",
            kinds={first: self.kinds[first], "n": INTEGER},
            groups=(first,),
        )


class Designer:
    """Reports of one ``shape`` have the same joins and groups, but other details."""

    def __init__(
        self,
        application: Application,
        tables: Sequence[Table],
        place: int,
        shape: str,
        details: str,
    ) -> None:
        self._application, self._tables = application, tables
        self._shape, self._details = Random(shape), Random(details)
        self._numbers = itertools.count(100 * place + 1)  # State is named after its key.
        self._names: set[str] = set()
        self._reads: set[tuple[str, Column]] = set()
        self._keys: set[tuple[str, Column]] = set()

    def report(self, *, is_grouped: bool) -> Report:
        rows = self._table()
        steps = [*[self._join] * 6, self._explode, self._group, self._compute, self._cross]
        steps += [self._merge, self._unique, self._top, self._over, *[self._full_join] * 2]
        for step in self._shape.sample(steps, self._shape.choice([0, 1, 1, 2, 2, 3])):
            rows = self._filter(step(rows))
        ends = [self._group, self._group, self._select, self._select, self._total]
        end = self._group if is_grouped else self._shape.choice(ends)
        result = end(rows)
        return Report(
            result.python,
            result.query(result.columns),
            {name: term.kind for name, term in result.columns.items()},
            result.key if end == self._group else (),
            frozenset(self._names),
            frozenset(self._reads),
            rows.query({"one": Term("", "1")}) if end == self._total else None,
            frozenset(self._keys),
        )

    def _new_name(self) -> str:
        return f"{_COMPUTED}{next(self._numbers)}"

    def _state_name(self) -> str:
        return f", name={self._new_name()!r}" if self._shape.random() < 0.2 else ""

    # Values

    def _read(self, rows: Relation, name: str) -> Term:
        self._reads |= rows[name].reads
        return rows[name]

    def _pick(self, rows: Relation, random: Random, *kinds: str | None) -> Term:
        """Returns a column of one of the kinds, or else an integer that is made of any column."""
        if names := [name for name, term in rows.columns.items() if term.kind in kinds]:
            return self._read(rows, random.choice(names))
        any_ = self._read(rows, random.choice(list(rows.columns)))
        python = f"when({any_.python}.is_null()).then(0).otherwise(5)"
        return Term(python, f"(case when {any_.sql} is null then 0 else 5 end)", INTEGER)

    def _value(self, rows: Relation, random: Random, *kinds: str) -> Term:
        """Returns a value that is short enough for a key."""
        term, chance = self._pick(rows, random, *kinds), random.random()
        python, sql, kind, _ = term
        if kind == TEXT:
            return Term(f"{python}.str.slice(0, 4)", f"substr({sql}, 1, 4)", TEXT)
        if kind == INTEGER and chance < 0.3:
            return Term(f"({python}.abs() % 3)", f"(abs({sql}) % 3)", INTEGER)
        if kind == INTEGER and chance < 0.4:
            return Term(f"({python}.fill_null(0) + 5)", f"(coalesce({sql}, 0) + 5)", INTEGER)
        return term

    def _condition(self, rows: Relation) -> Term:
        random = self._details
        python, sql, kind, _ = self._pick(rows, random, INTEGER, DECIMAL, TEXT)
        if random.random() < 0.2:
            return Term(f"{python}.is_not_null()", f"{sql} is not null")
        if kind == TEXT:
            return Term(f"({python} != 'tea')", f"{sql} <> 'tea'")
        comparison = random.choice([">= 5", ">= 20", "< 45", "!= 10"])
        return Term(f"({python} {comparison})", f"{sql} {comparison}")

    def _aggregate(self, rows: Relation) -> Term:
        random = self._details
        python, sql, kind, _ = self._pick(rows, random, INTEGER, DECIMAL)
        one, condition = self._value(rows, random, INTEGER, DECIMAL, TEXT), self._condition(rows)
        chosen = f"case when {condition.sql} then {sql} end"
        return random.choice([
            Term(f"{python}.sum()", f"coalesce(sum({sql}), 0)", kind),
            Term(f"{python}.filter({condition.python}).sum()", f"coalesce(sum({chosen}), 0)", kind),
            Term(f"{one.python}.len()", "count(*)", INTEGER),
            Term(f"{one.python}.count()", f"count({one.sql})", INTEGER),
            Term(f"{one.python}.drop_nulls().n_unique()", f"count(distinct {one.sql})", INTEGER),
            Term(f"{one.python}.min()", f"min({one.sql})", one.kind),
            Term(f"{one.python}.max()", f"max({one.sql})", one.kind),
        ])  # fmt: skip

    # Steps

    def _table(self) -> Relation:
        table, alias = self._shape.choice(self._tables), self._new_name()
        self._names.add(table.name)
        columns = {}
        for column in self._application.sent_columns(table):
            kind, sql = self._application.kinds.get(column.type), f"{alias}.{column.name}"
            sql = self._application.exact_text(sql) if kind == TEXT else sql
            columns[column.name] = Term("", sql, kind, frozenset({(table.name, column)}))
        key = tuple(column.name for column in table.columns if column.is_key)
        return self._filter(Relation(table.name, columns, f"{table.name} {alias}", key=key))

    def _filter(self, rows: Relation) -> Relation:
        if self._details.random() < 0.7:
            return rows
        python, sql, *_ = self._condition(rows)
        if self._details.random() < 0.3:
            other = self._condition(rows)
            python, sql = f"{python} | ~{other.python}", f"({sql} or not ({other.sql}))"
        return replace(rows.then(f"filter({python})"), conditions=(*rows.conditions, sql))

    def _compute(self, rows: Relation) -> Relation:
        return _with_columns(
            rows, {self._new_name(): self._value(rows, self._shape, INTEGER, TEXT)}
        )

    def _select(self, rows: Relation) -> Relation:
        names = self._details.sample(list(rows.columns), min(3, len(rows.columns)))
        columns = {name: self._read(rows, name) for name in names}
        columns["value"] = self._value(rows, self._details, INTEGER, DECIMAL, TEXT)
        return replace(rows.then(f"select({_arguments(columns)})"), columns=columns)

    def _group(self, rows: Relation) -> Relation:
        groups = {
            self._new_name(): self._value(rows, self._shape, INTEGER, DECIMAL, TEXT, DATE)
            for _ in range(self._shape.choice([1, 1, 2]))
        }
        return self._grouped_by(rows, groups)

    def _grouped_by(self, rows: Relation, groups: dict[str, Term]) -> Relation:
        aggregates = {self._new_name(): self._aggregate(rows) for _ in range(2)}
        step = f"group_by({_arguments(groups)}).agg({_arguments(aggregates)})"
        places = ", ".join(str(place + 1) for place in range(len(groups)))
        query = f"{rows.query(groups | aggregates)} group by {places}"
        return self._nested(rows.then(step), query, groups | aggregates, tuple(groups))

    def _total(self, rows: Relation) -> Relation:
        aggregates = {self._new_name(): self._aggregate(rows) for _ in range(2)}
        total = rows.then(f"select({_arguments(aggregates)}{self._state_name()})")
        return self._nested(total, rows.query(aggregates), aggregates, ())

    def _nested(
        self, rows: Relation, query: str, results: Mapping[str, Term], key: tuple[str, ...]
    ) -> Relation:
        alias = self._new_name()
        columns = {name: Term("", f"{alias}.{name}", term.kind) for name, term in results.items()}
        return Relation(rows.python, columns, f"({query}) {alias}", key=key)

    def _explode(self, rows: Relation) -> Relation:
        """Makes a list of one or two numbers. A null among them gives no row."""
        first, second = (self._value(rows, self._shape, INTEGER) for _ in range(2))
        has_two, name, alias = self._condition(rows), self._new_name(), self._new_name()
        both = f"concat_str({first.python}, {second.python}, separator=',')"
        text = f"when({has_two.python}).then({both}).otherwise({first.python}.cast(str))"
        rows = rows.then(f"with_columns({name}={text}.str.split(',')).explode({name!r})")
        rows = rows.then(f"with_columns(col({name!r}).cast(int))")
        item = f"(case {alias}.n when 1 then {first.sql} else {second.sql} end)"
        is_listed = f"case when {has_two.sql} then {second.sql} is not null else {alias}.n = 1 end"
        return Relation(
            rows.python,
            {**rows.columns, name: Term("", item, INTEGER)},
            f"{rows.tables} cross join (select 1 as n union all select 2) {alias}",
            (*rows.conditions, f"{first.sql} is not null", is_listed),
        )

    def _narrowed(self, rows: Relation, *kinds: str) -> Relation:
        """Returns a subquery of two values."""
        columns = {self._new_name(): self._value(rows, self._shape, *kinds) for _ in range(2)}
        selected = rows.then(f"select({_arguments(columns)})")
        return self._nested(selected, rows.query(columns), columns, ())

    def _merge(self, rows: Relation) -> Relation:
        rows, other = self._narrowed(rows, INTEGER), self._table()
        values = {name: self._value(other, self._shape, INTEGER) for name in rows.columns}
        first, second = rows.python, f"{other.python}.select({_arguments(values)})"
        python = self._shape.choice([f"{first}.merge({second})", f"concat([{first}, {second}])"])
        query = f"{rows.query(rows.columns)} union all {other.query(values)}"
        return self._nested(replace(rows, python=python), query, rows.columns, ())

    def _unique(self, rows: Relation) -> Relation:
        rows = self._narrowed(rows, INTEGER, TEXT)
        query = f"{rows.query(rows.columns)} group by 1, 2"
        return self._nested(rows.then("unique()"), query, rows.columns, tuple(rows.columns))

    def _top(self, rows: Relation) -> Relation:
        """Orders by all columns, so that ties do not matter."""
        rows, count = self._narrowed(rows, INTEGER, DECIMAL), self._details.choice([1, 3, 8])
        verb = self._shape.choice(["top_k", "bottom_k"])
        reverse = [False, self._shape.random() < 0.5]
        directions = ("desc", "asc") if verb == "top_k" else ("asc", "desc")
        order = ", ".join(
            f"{term.sql} is null, {term.sql} {directions[is_reversed]}"
            for term, is_reversed in zip(rows.columns.values(), reverse, strict=True)
        )
        top = rows.then(f"{verb}({count}, by={list(rows.columns)}, reverse={reverse})")
        query = f"{rows.query(rows.columns)} order by {order} limit {count}"
        return self._nested(top, query, rows.columns, ())

    def _over(self, rows: Relation) -> Relation:
        rows = self._narrowed(rows, INTEGER, TEXT)
        group, value = (rows[name] for name in rows.columns)
        function, kind = self._details.choice([("count", INTEGER), ("max", value.kind)])
        by, part = self._shape.choice(
            [("", ""), *[(group.python, f"partition by {group.sql}")] * 3]
        )
        python, sql = f"{value.python}.{function}().over({by})", f"{function}({value.sql})"
        rows = _with_columns(rows, {self._new_name(): Term(python, f"{sql} over ({part})", kind)})
        return self._nested(rows, rows.query(rows.columns), rows.columns, ())

    def _cross(self, rows: Relation) -> Relation:
        other = self._shape.choice([self._total, self._top])(self._table())
        left, right = self._shape.sample([rows.python, other.python], 2)
        return Relation(
            f"{left}.join({right}, how='cross')",
            {**rows.columns, **other.columns},
            f"{rows.tables} cross join {other.tables}",
            rows.conditions,
        )

    def _join(self, left: Relation) -> Relation:
        random, right = self._shape, self._table()
        if (chance := random.random()) < 0.2:
            right = self._group(right)
        elif chance < 0.35:
            right = self._narrowed(self._join(right), INTEGER, TEXT)
        pairs = self._pairs(left, right)
        left, right, on = self._spelled(left, right, pairs)
        how, suffix = random.choice(_JOINS), f"_{self._new_name()}"
        joined = left.then(
            f"join({right.python}{on}{self._state_name()}, how={how!r}, suffix={suffix!r})"
        )
        equal = _all_of([*(f"{one.sql} = {other.sql}" for one, other in pairs), *right.conditions])
        if how in ("semi", "anti"):
            exists = (
                f"{'not ' * (how == 'anti')}exists (select 1 from {right.tables} where {equal})"
            )
            return replace(joined, conditions=(*left.conditions, exists))
        columns = dict(left.columns)
        for name, term in right.columns.items():
            if on.startswith(", on=") and repr(name) in on:
                continue
            if name in left.columns:
                columns[name + suffix] = term._replace(reads=term.reads | left[name].reads)
            elif name.startswith(_COMPUTED):  # The left table may get any other name later.
                columns[name] = term
        tables = f"{left.tables} {how} join {right.tables} on {equal}"
        return Relation(joined.python, columns, tables, left.conditions)

    def _full_join(self, left: Relation) -> Relation:
        """Joins groups, which may have null keys, or any rows. MySQL has no FULL JOIN."""
        random, right = self._shape, self._table()
        names = [self._new_name() for _ in range(random.choice([1, 1, 2]))]

        def side(rows: Relation) -> Relation:
            key = {name: self._value(rows, random, INTEGER) for name in names}
            if random.random() < 0.7:
                return self._grouped_by(rows, key)
            columns = key | {self._new_name(): self._value(rows, random, INTEGER, TEXT)}
            selected = rows.then(f"select({_arguments(columns)})")
            return self._nested(selected, rows.query(columns), columns, ())

        def joined(left: Relation, right: Relation) -> Relation:
            equal = _all_of(f"{left[name].sql} = {right[name].sql}" for name in names)
            columns = {**left.columns, **right.columns} | {name: left[name] for name in names}
            pairs = replace(left, tables=f"{left.tables} left join {right.tables} on {equal}")
            is_alone = f"not exists (select 1 from {left.tables} where {equal})"
            padded = {**dict.fromkeys(columns, Term("", "null")), **right.columns}
            rest = replace(right, conditions=(is_alone,)).query(padded)
            rows = left.then(f"join({right.python}, on={names}{self._state_name()}, how='full')")
            rows = rows.then(f"select({list(columns)})")
            return self._nested(rows, f"{pairs.query(columns)} union all {rest}", columns, ())

        both = joined(side(left), side(right))
        return joined(both, side(self._table())) if random.random() < 0.2 else both

    def _spelled(
        self, left: Relation, right: Relation, pairs: Sequence[tuple[Term, Term]]
    ) -> tuple[Relation, Relation, str]:
        """Returns one way to say what a join compares, and its sides with the columns for that."""
        random, (lefts, rights) = self._shape, zip(*pairs, strict=True)
        if _is_single_key(right, rights) and random.random() < 0.5:
            self._keys |= rights[0].reads
            if _is_single_key(left, lefts):
                self._keys |= lefts[0].reads
                return left, right, ""
            name, argument = self._new_name(), random.choice(["on", "left_on"])
            return _with_columns(left, {name: lefts[0]}), right, f", {argument}={name!r}"
        if random.random() < 0.3:
            return left, right, f", left_on=[{_join_key(lefts)}], right_on=[{_join_key(rights)}]"
        names: list[str] = []
        for term in rights:  # It keeps its name, gets a new one, or takes that of a key.
            own = [name for name in right.columns if right[name] == term]
            choices = [*own * 4, self._new_name(), *right.key, *left.key]
            names.append(random.choice([name for name in choices if name not in names]))
        left = _with_columns(left, dict(zip(names, lefts, strict=True)))
        right = _with_columns(right, dict(zip(names, rights, strict=True)))
        random.shuffle(names)
        return left, right, f", on={names[0] if len(names) == 1 else names!r}"

    def _pairs(self, left: Relation, right: Relation) -> list[tuple[Term, Term]]:
        """Returns what a join compares: the key of a side, of both or of neither."""
        random = self._shape

        def terms(rows: Relation) -> list[Term]:
            is_comparable = all(rows[name].kind in (INTEGER, TEXT) for name in rows.key)
            if rows.key and is_comparable and random.random() < 0.5:
                return [self._read(rows, name) for name in rows.key]
            return [self._value(rows, random, INTEGER, TEXT)]

        def partner(rows: Relation, term: Term, wanted: Term) -> Term:
            if term.kind != wanted.kind:
                term = self._value(rows, random, wanted.kind or INTEGER)
            return term if term.kind == wanted.kind else Term("lit('tea')", "'tea'", TEXT)

        rights = terms(right)
        lefts = itertools.cycle(terms(left))
        return [(partner(left, next(lefts), one), one) for one in rights]


def _is_single_key(rows: Relation, terms: Sequence[Term]) -> bool:
    return len(rows.key) == 1 and list(terms) == [rows[rows.key[0]]]


def _with_columns(rows: Relation, terms: Mapping[str, Term]) -> Relation:
    added = {name: term for name, term in terms.items() if term.python != f"col({name!r})"}
    if not added:
        return rows
    key = () if added.keys() & rows.key else rows.key
    rows = rows.then(f"with_columns({_arguments(added)})")
    return replace(rows, columns={**rows.columns, **added}, key=key)


def _arguments(terms: Mapping[str, Term]) -> str:
    return ", ".join(f"{name}={term.python}" for name, term in terms.items())


def _join_key(terms: Sequence[Term]) -> str:
    """A key's parts are named after their first columns, and these names have to differ."""
    first, *others = (term.python for term in terms)
    is_plain = len({first, *others}) > len(others) and all(term.reads for term in terms)
    renamed = [f"{python}.alias('part{number}')" for number, python in enumerate(others)]
    return ", ".join([first, *(others if is_plain else renamed)])


def _all_of(conditions: Iterable[str]) -> str:
    return " and ".join(conditions) or "1 = 1"
