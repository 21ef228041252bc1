"""What a page of records asks for, as the parameters of its address."""

import re
from collections.abc import Mapping
from typing import Any, NamedTuple

from pabal._console.markup.record_views import FORMATS
from pabal._console.readings.envelopes import CHANGES
from pabal._keys.binary_numbers import typed_key
from pabal._protocol.positions import bounds, position_in
from pabal.tables._search.language import as_filter, parse
from pabal.tables._search.terms import paths_in

__all__ = ["ORDERS", "Query"]

ORDERS = {"": "Newest first", "oldest": "Oldest first", "live": "Follow live"}


class Query(NamedTuple):
    """The fields of the form. ``run`` tells a new search from an earlier one."""

    topic: str
    where: str = ""
    key: str = ""
    partition: str = ""
    start: str = ""
    until: str = ""
    order: str = ""
    format: str = ""
    changes: str = ""
    aborted: str = ""
    columns: str = ""
    rest: str = ""
    run: str = ""

    @property
    def condition(self) -> str | None:
        """The filter, also for words that were typed in its place."""
        return as_filter(self.where) if self.where.strip() else None

    @property
    def may_be_text(self) -> bool:
        """Whether the filter is a condition of plain words, such as ``not found``."""
        is_plain = re.fullmatch(r"[\w\s.,-]+", self.where) and self.condition == self.where
        return bool(is_plain) and not re.search(r"\bis (not )?(None|null)\b", self.where)

    def fields(self) -> list[str]:
        """Return the columns that were chosen, or else the fields that the filter reads."""
        chosen = [name for one in self.columns.split(",") if (name := one.strip())]
        filtered = self.filtered_fields()
        return chosen or filtered

    def filtered_fields(self) -> list[str]:
        """Return the fields that the filter reads."""
        paths = paths_in(parse(self.condition)) if self.condition else []
        return list(map(".".join, paths))

    def options(self) -> dict[str, Any]:
        """Return the arguments of `Search` that differ from its defaults."""
        if self.order not in ORDERS or self.format not in FORMATS or self.changes not in CHANGES:
            raise ValueError("the address has an unknown order, format or view: press Search")
        if not re.fullmatch(r"[\d\s,]*", self.partition):
            raise ValueError(f"invalid partitions {self.partition!r}: expected numbers like 0, 3")
        options = {
            "key": typed_key(self.key) if self.key else None,
            "partitions": [int(one) for one in re.findall(r"\d+", self.partition)] or None,
            "since": _position(self.start.strip(), "start"),
            "until": _position(self.until.strip(), "end"),
            "start": {int(p): int(at) for p, at in re.findall(r"(\d+)-(\d+)", self.rest)} or None,
            "order": self.order or None,
            "isolation_level": "read_uncommitted" if self.aborted else None,
        }
        # The errors of a search would name its arguments instead of the fields.
        if self.order == "live" and options["until"] is not None:
            raise ValueError("a live search has no end: clear Until, or choose another order")
        try:
            bounds(options["since"], options["until"])
        except ValueError as error:
            raise ValueError(
                str(error).replace("since", "From").replace("until", "Until")
            ) from None
        return {name: value for name, value in options.items() if value is not None}

    @staticmethod
    def rest_text(offsets: Mapping[int, int]) -> str:
        """Return the parameter ``rest`` that continues at these offsets."""
        return "_".join(f"{partition}-{offset}" for partition, offset in offsets.items())


def _position(text: str, name: str) -> int | str | None:
    if not text:
        return None
    if (position := position_in(text)) is None:
        raise ValueError(
            f"invalid {name} {text!r}: expected an offset, a time like 2026-11-21 10:00, "
            "or a duration before now like 1h"
        )
    return position if isinstance(position, int) else text
