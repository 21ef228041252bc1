"""What both pages share: the results that they show, and the filling of a template."""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from benchmarks.page import markdown
from benchmarks.report import number
from benchmarks.summary.results import Result

LEADING_ROW = "3 replicas, full speed"


@dataclass(frozen=True)
class Shown:
    """The results on the pages, by name and in the order of the rows."""

    results: Mapping[str, Result]
    tables: Mapping[str, str]  # The table of the long page for each name.

    @property
    def leading(self) -> Result:
        """The result whose version the pages name. Results of another version are marked."""
        return self.results.get(LEADING_ROW) or next(iter(self.results.values()))

    def of_table(self, *tables: str) -> list[Result]:
        """The results that belong in these tables."""
        return [one for one in self.results.values() if self.tables[one.name] in tables]

    @property
    def elsewhere(self) -> dict[str, list[Result]]:
        """The results that were not measured under the leading one's conditions, by their own."""
        found: dict[str, list[Result]] = {}
        for one in self.results.values():
            if one.conditions != self.leading.conditions:
                found.setdefault(one.conditions, []).append(one)
        return found

    def mark(self, result: Result) -> str:
        """The text that follows the name of a row: its version, unless that is the page's."""
        return "" if result.version == self.leading.version else f" (pabal {result.version})"

    def label(self, result: Result) -> str:
        """The name of a row with its mark."""
        return result.name.removeprefix("objects: ") + self.mark(result)

    @property
    def version(self) -> str:
        """The version of the figures, as a part of a sentence."""
        is_mixed = any(map(self.mark, self.results.values()))
        return f"pabal {self.leading.version}" + ", unless they name another version" * is_mixed


def duration(milliseconds: float) -> str:
    """The time with its unit."""
    return f"{number(milliseconds)} ms" if milliseconds < 1000 else f"{milliseconds / 1000:.2g} s"


def wrapped(text: str) -> str:
    """Wraps the prose again. Tables and lists keep their lines; a table without rows is dropped."""
    parts = [part.strip() for part in text.split("\n\n")]
    parts = [part for part in parts if part and not part.endswith("--- |")]
    return markdown([p if p.startswith(("|", "- ")) else " ".join(p.split()) for p in parts])


def filled(template: str, **fields: object) -> str:
    """Returns the page for the template with this name."""
    return wrapped(Path(__file__).with_name(template).read_text(encoding="utf-8").format(**fields))
