"""What `Connectors.verify` has found."""

from dataclasses import dataclass, field
from typing import Any, Literal

from pabal._rows.json_values import to_json

Kind = Literal["missing", "extra", "different", "changing"]
Result = Literal["equal", "different", "unknown"]


@dataclass(frozen=True)
class Difference:
    """A row that the copy lacks, has too often or has with other values, or that never rested."""

    kind: Kind
    key: dict[str, Any]  # In a table without a key, the row with its long values cut short.
    columns: list[str] = field(default_factory=list)  # Those that differ.
    count: int = 1  # A table without a key may have equal rows.

    def __str__(self) -> str:
        columns = f" in {', '.join(self.columns)}" if self.columns else ""
        times = f", {self.count} times" if self.count > 1 else ""
        return f"{self.kind}{columns}: {to_json(self.key)}{times}"


@dataclass
class TableResult:
    """The result for one table and one copy of it."""

    source: str | None = None  # The names of the connectors.
    sink: str | None = None
    table: str | None = None
    copy: str | None = None
    rows: int = 0  # In the source's table.
    counts: dict[Kind, int] = field(default_factory=dict)
    is_complete: bool = True  # Otherwise there may be more differences than `counts` has.
    differences: list[Difference] = field(default_factory=list)  # The first of them.
    repaired: int = 0  # Differences that were counted before a repair, and not after it.
    notes: list[str] = field(default_factory=list)
    error: str | None = None  # Why the tables were not compared.

    @property
    def result(self) -> Result:
        """It is unknown if the tables were not compared, or if some rows changed all the time."""
        if self.counts.keys() - {"changing"}:
            return "different"
        return "unknown" if self.error or self.counts else "equal"

    def __str__(self) -> str:
        sides = (self.source, self.table), (self.sink, self.copy)
        title = " -> ".join(" ".join(filter(None, side)) for side in sides if any(side))
        if self.error and not self.counts:
            return f"{title}: not compared: {self.error}"
        facts = [f"{self.rows:,} row{'s' * (self.rows != 1)}"]
        at_least = "" if self.is_complete else "at least "
        facts += [f"{at_least}{count:,} {kind}" for kind, count in self.counts.items()]
        facts += [f"{self.repaired:,} repaired"] if self.repaired else []
        lines = [f"{title}: {self.result} ({', '.join(facts)})", *map(str, self.differences)]
        if more := sum(self.counts.values()) - sum(one.count for one in self.differences):
            lines.append(f"and {more:,} more")
        return "\n  ".join(filter(None, [*lines, *self.notes, self.error]))


@dataclass(frozen=True, repr=False)
class Verification:
    """The result of `Connectors.verify`. It is true only if every copy equals its table.

    Attributes
    ----------
    tables : list
        For each copy: ``source``, ``table``, ``sink``, ``copy``, ``result``, ``rows``, ``counts``
        by kind, the first ``differences`` with ``kind``, ``key`` and ``columns``, and the
        ``error`` that kept it from being compared.

    Examples
    --------
    >>> Verification([TableResult("shop", "reports", "orders", "shop_orders", rows=2)])
    shop orders -> reports shop_orders: equal (2 rows)
    """

    tables: list[TableResult]

    @property
    def result(self) -> Result:
        """Different if any copy is; otherwise unknown if any is."""
        results = {table.result for table in self.tables}
        if "different" in results:
            return "different"
        return "equal" if results == {"equal"} else "unknown"

    def __bool__(self) -> bool:
        return self.result == "equal"

    def __repr__(self) -> str:
        return "\n".join(map(str, self.tables))
