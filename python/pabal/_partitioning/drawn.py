"""What the results that a notebook shows as a drawing have in common."""

import os
from pathlib import Path

from pabal._partitioning.filling import Filling
from pabal._partitioning.reports import saved_as
from pabal._partitioning.svg import in_page

__all__ = ["Drawn", "above_table", "with_fillings"]


class Drawn:
    """A frozen dataclass with a drawing. Equality, ``vars`` and ``asdict`` ignore its fillings."""

    __slots__ = ("_drawn_fillings",)

    @property
    def _fillings(self) -> tuple[Filling, ...]:
        return getattr(self, "_drawn_fillings", ())

    def __setstate__(self, state: dict[str, object] | tuple[dict[str, object], ...]) -> None:
        # By default, copy and pickle would assign the slot, which a frozen class refuses.
        for attributes in state if isinstance(state, tuple) else [state]:
            for name, value in attributes.items():
                object.__setattr__(self, name, value)

    @property
    def svg(self) -> str:
        """The drawing as SVG."""
        raise NotImplementedError

    def save(self, path: str | os.PathLike[str], *more: object) -> Path:
        """Write the drawing to an SVG file, or a report to an HTML file, and return its path.

        A report goes on with ``more``: other results, data frames, charts of matplotlib, and
        paragraphs of text. A paragraph that begins with ``"# "`` is a heading.

        Examples
        --------
        >>> from pabal import explore
        >>> explore.sketch(["AA", "DL"], 2).save(cluster.data_dir / "keys.svg").name
        'keys.svg'
        """
        return saved_as(path, self, *more, svg=self.svg)


def with_fillings[D: Drawn](result: D, *fillings: Filling) -> D:
    """Give a new result the keys that its drawing shows, and return it."""
    object.__setattr__(result, "_drawn_fillings", fillings)
    return result


def above_table(svg: str, table: str) -> str:
    """Return the HTML of a drawing, with a table that a click unfolds."""
    return in_page(f"{svg}<details><summary>As a table</summary>{table}</details>")
