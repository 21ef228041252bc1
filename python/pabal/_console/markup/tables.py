"""Tables that the server filters, sorts and pages, so that their size costs the browser nothing."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Any

from pabal._console.markup.elements import Child, Element, tag
from pabal._console.markup.parts import NOTHING, count_text, empty, link, muted
from pabal._console.page_request import Visit

__all__ = ["Column", "table"]


_ROWS_PER_PAGE = 50


@dataclass(frozen=True)
class Column[R]:
    """A column that is sorted by ``value``, if it has one, and shows ``cell`` or else the value."""

    title: str
    value: Callable[[R], Any] | None = None
    cell: Callable[[R], Child] | None = None
    is_number: bool = False

    @property
    def name(self) -> str:
        """Its name in addresses."""
        return self.title.lower().replace(" ", "-")

    def show(self, row: R) -> Child:
        """Return what a row has in this column."""
        if self.cell:
            return self.cell(row)
        value = self.value(row) if self.value else None
        if value is None:
            return muted(NOTHING)
        return count_text(value) if self.is_number else str(value)


def table[R](
    visit: Visit,
    name: str,
    rows: Iterable[R],
    columns: Sequence[Column[R]],
    *,
    if_empty: Child,
    find: Callable[[R], str] | None = None,
    find_from: int = 0,
) -> Child:
    """Return a page of rows. With ``find``, a field filters them by that text.

    ``name`` is a plural noun, which is unique on the page and prefixes the table's parameters.
    A table with fewer rows than ``find_from`` has no filter.
    """
    listed = list(rows)
    if not listed:
        return empty(if_empty)
    wanted = visit.query.get(f"{name}.find", "").casefold()
    if len(listed) < find_from and not wanted:
        find = None
    if find and wanted:
        listed = [row for row in listed if wanted in find(row).casefold()]
    order = visit.query.get(f"{name}.sort", "")
    listed = _sorted(listed, columns, order)
    pages = max(1, -(-len(listed) // _ROWS_PER_PAGE))
    asked = visit.query.get(f"{name}.page", "")
    page = min(max(int(asked[:9]), 1), pages) if asked.isdecimal() else 1
    first = (page - 1) * _ROWS_PER_PAGE
    shown = listed[first : first + _ROWS_PER_PAGE]
    head = tag("tr", (_heading(visit, name, column, order) for column in columns))
    grid = tag("table", tag("thead", head), tag("tbody", (_row(row, columns) for row in shown)))
    return [
        _filter(visit, name) if find else None,
        tag("div", grid, class_="scroll", tabindex=0, role="group", aria_label=name),
        None if shown else empty(f"No {name} match the filter."),
        pages > 1
        and tag(
            "nav",
            page > 1 and link("Previous", visit.here(**{f"{name}.page": page - 1})),
            muted(f"{first + 1:,} to {first + len(shown):,} of {len(listed):,}"),
            page < pages and link("Next", visit.here(**{f"{name}.page": page + 1})),
            class_="pager",
            aria_label=f"Pages of {name}",
        ),
    ]


def _row[R](row: R, columns: Sequence[Column[R]]) -> Element:
    """With a key, a link that has the focus stays the same link when the order changes."""
    cells = (tag("td", one.show(row), class_=one.is_number and "number") for one in columns)
    return tag("tr", cells, data_key=columns[0].value and ascii(columns[0].value(row)))


def _sorted[R](rows: list[R], columns: Sequence[Column[R]], order: str) -> list[R]:
    """Rows without a value come last in both directions."""
    value = next((one.value for one in columns if one.name == order.removeprefix("-")), None)
    if value is None:
        return rows
    known = sorted((r for r in rows if value(r) is not None), key=value, reverse=order[0] == "-")
    return known + [row for row in rows if value(row) is None]


def _heading(visit: Visit, name: str, column: Column[Any], order: str) -> Element:
    up, down = column.name, f"-{column.name}"
    first, second = (down, up) if column.is_number else (up, down)
    changes = {f"{name}.sort": second if order == first else first, f"{name}.page": None}
    return tag(
        "th",
        link(column.title, visit.here(**changes)) if column.value else column.title,
        scope="col",
        class_=column.is_number and "number",
        aria_sort={up: "ascending", down: "descending"}.get(order),
    )


def _filter(visit: Visit, name: str) -> Element:
    key, label = f"{name}.find", f"Filter {name}"
    value = visit.query.get(key, "")
    field = tag("input", type="search", name=key, value=value, placeholder=label, aria_label=label)
    without = visit.here(**{key: None, f"{name}.page": None})
    return tag("form", field, data_go=without, data_live=True, class_="filter")
