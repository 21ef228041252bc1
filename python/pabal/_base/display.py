"""How values show themselves in notebooks: tables, colors, and axes to plot on."""

from __future__ import annotations

import re
import shutil
import sys
import threading
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING, Any, TextIO
lazy import html

lazy import wcwidth
lazy from tqdm import tqdm

from pabal._base.real_time import monotonic
lazy from pabal._base.libraries import library

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = [
    "COLORS",
    "WARNING_COLOR",
    "aligned",
    "duration_text",
    "html_table",
    "legend_below",
    "percent",
    "plot_axes",
    "printable",
    "progress_line",
    "readable",
    "size_text",
    "text_table",
    "text_width",
]

# Okabe and Ito's colors, which color-blind people can tell apart.
COLORS = ("#0072B2", "#E69F00", "#009E73", "#CC79A7", "#56B4E9", "#D55E00", "#F0E442")
WARNING_COLOR = "#D55E00"
_BAR_PIXELS = 200
_COLOR_CODE = re.compile(r"\x1b\[\d+m")
_PROGRESS_DELAY, _PROGRESS_INTERVAL = 0.5, 0.25  # Seconds.


def html_table(
    title: str,
    columns: Sequence[str],
    rows: Iterable[Sequence[object]],
    bars: Sequence[float] | None = None,
) -> str:
    """A table in HTML, with everything escaped.

    Parameters
    ----------
    title : str
        Stands above the table; may be empty.
    columns, rows : sequence
        The headings, and the cells below them.
    bars : sequence of float, optional
        For each row the length of a bar at its end, from 0 to 1.

    Examples
    --------
    >>> html_table("brokers", ["id"], [[0]])
    '<b>brokers</b><table><tr><th>id</th></tr><tr><td>0</td></tr></table>'
    """
    head = "".join(f"<th>{html.escape(column)}</th>" for column in columns)
    lines = ["".join(f"<td>{html.escape(str(cell))}</td>" for cell in row) for row in rows]
    if bars is not None:
        head += "<th></th>"
        lines = [
            f'{line}<td style="text-align:left"><div style="background:#1f77b4;height:0.8em;'
            f'width:{round(bar * _BAR_PIXELS)}px"></div></td>'
            for line, bar in zip(lines, bars, strict=True)
        ]
    body = "".join(f"<tr>{line}</tr>" for line in lines)
    heading = f"<b>{html.escape(title)}</b>" if title else ""
    return f"{heading}<table><tr>{head}</tr>{body}</table>"


def printable(value: object) -> str:
    r"""A value as text, with escapes for line ends and for characters that control a terminal.

    Examples
    --------
    >>> print(printable("Zoë\nroot"))
    Zoë\nroot
    """
    text = str(value)
    if text.isprintable():
        return text
    return "".join(letter if letter.isprintable() else ascii(letter)[1:-1] for letter in text)


def readable(value: object) -> str:
    r"""Like `repr`, but bytes that are valid UTF-8 show their letters, also in lists and tuples.

    The result is not valid Python, so it suits reports and notebooks, but no ``__repr__``.

    Examples
    --------
    >>> print(readable([("drink", "라떼".encode())]), readable(b"\xff\n"))
    [('drink', b'라떼')] b'\xff\n'
    """
    if isinstance(value, bytes):
        with suppress(UnicodeDecodeError):
            text = value.decode()
            # repr would write such a character as \x85, which looks like a single byte.
            if not re.search("[\x80-\xa0\xad]", text):
                return f"b{text!r}"
    elif type(value) is list:
        return f"[{', '.join(map(readable, value))}]"
    elif type(value) is tuple:
        return f"({', '.join(map(readable, value))}{',' if len(value) == 1 else ''})"
    return repr(value)


def size_text(size_bytes: int | None) -> str:
    """A size in the largest unit that fits; a dash if it is unknown.

    Examples
    --------
    >>> size_text(900), size_text(3 * 2**29), size_text(None)
    ('900 B', '1.5 GiB', '-')
    """
    if size_bytes is None:
        return "-"
    for power, prefix in reversed(list(enumerate("KMGTPE", 1))):
        if size_bytes >= 1024**power:
            return f"{size_bytes / 1024**power:.1f} {prefix}iB"
    return f"{size_bytes} B"


def duration_text(seconds: float | None) -> str:
    """Return a duration in the largest unit of which it has two.

    Examples
    --------
    >>> [duration_text(seconds) for seconds in (0, 0.25, 90, 7200)]
    ['0 s', '250 ms', '90 s', '2 h']
    """
    if seconds is None:
        return "\N{EN DASH}"
    for unit, length in (("d", 86400), ("h", 3600), ("min", 60)):
        if seconds >= 2 * length:
            return f"{seconds / length:,.0f} {unit}"
    return f"{seconds * 1000:.0f} ms" if 0 < seconds < 1 else f"{seconds:.0f} s"


def text_table(
    columns: Sequence[str], rows: Iterable[Sequence[str]], *, capitals: bool = True
) -> str:
    """A table as text, by default with headings in capitals.

    Examples
    --------
    >>> print(text_table(["topic", "records"], [["payments", "7"]]))
    TOPIC     RECORDS
    payments  7
    """
    headings = [column.upper() for column in columns] if capitals else columns
    return aligned([[*map(printable, row)] for row in (headings, *rows)])


def aligned(rows: Sequence[Sequence[str]], side: str = "left") -> str:
    """Rows of printable cells, which may have colors, in columns."""
    # Importing tabulate would make a command that prints a table take half as long again.
    sizes = [[text_width(_COLOR_CODE.sub("", cell)) for cell in row] for row in rows]
    widths = [max(column) for column in zip(*sizes, strict=True)]

    def padded(cell: str, size: int, width: int) -> str:
        return cell + " " * (width - size) if side == "left" else " " * (width - size) + cell

    lines = (map(padded, row, own, widths) for row, own in zip(rows, sizes, strict=True))
    return "\n".join("  ".join(cells).rstrip() for cells in lines)


def text_width(text: str) -> int:
    """The columns that a text takes in a terminal.

    Examples
    --------
    >>> text_width("Seoul"), text_width("서울")
    (5, 4)
    """
    if text.isascii():
        return len(text)
    return wcwidth.width(text, control_codes="ignore")


def percent(share: float) -> str:
    """A share in whole percent, which is 0% only for none and 100% only for all.

    Examples
    --------
    >>> percent(0), percent(0.001), percent(0.5), percent(0.999)
    ('0%', '<1%', '50%', '>99%')
    """
    rounded = f"{share:.0%}"
    return {"0%": "<1%", "100%": ">99%"}.get(rounded, rounded) if 0 < share < 1 else rounded


@contextmanager
def progress_line(*beside: TextIO) -> Iterator[Callable[[float | None, str], None]]:
    """Yield a function that shows a share, or None, and a text in a terminal or notebook.

    Work that takes only a moment shows nothing. Neither does work that reads or writes a terminal
    among the streams ``beside``, because the line would appear in the middle of them.

    Examples
    --------
    >>> with progress_line() as show:
    ...     show(0.5, "3 of 6 partitions")
    """
    is_notebook = type(sys.stdout).__module__.startswith("ipykernel")
    file = sys.stdout if is_notebook else sys.stderr  # A notebook shows stderr in red.
    is_watched = (is_notebook or file.isatty()) and not any(one.isatty() for one in beside)
    due = monotonic() + _PROGRESS_DELAY
    bar: Any = None

    def show(share: float | None, text: str) -> None:
        nonlocal due, bar
        if is_watched and monotonic() >= due:
            due = monotonic() + _PROGRESS_INTERVAL
            bar = _new_bar(file) if bar is None else bar
            bar.n = min(share or 0, 1)
            bar.bar_format = "{desc}" if share is None else "|{bar:30}| {desc}"
            bar.set_description_str(printable(text))

    try:
        yield show
    finally:
        if bar is not None:
            bar.close()


def _new_bar(file: TextIO) -> Any:
    class Bar(tqdm):  # type: ignore[type-arg]
        """Without tqdm's thread, and without its lock for processes, which may start one."""

        monitor_interval = 0
        _lock = threading.RLock()

    columns = shutil.get_terminal_size((120, 24)).columns or 120
    return Bar(
        total=1, file=file, ncols=columns - 1, nrows=2, position=0, leave=False, bar_format=" "
    )


def legend_below(axes: Axes) -> None:
    """Put the legend below the label of the x axis, where it covers no data."""
    from matplotlib.transforms import offset_copy

    if labels := axes.get_legend_handles_labels()[1]:
        figure: Any = axes.figure
        axes.legend(
            loc="upper center",
            bbox_to_anchor=(0.5, 0),
            bbox_transform=offset_copy(axes.transAxes, figure.figure, y=-30, units="points"),
            ncols=min(len(labels), 4),
            fontsize="small",
            frameon=False,
        )


def plot_axes(ax: Axes | None, *, size: tuple[float, float] = (6, 3)) -> Axes:
    """``ax``, or the axes of a new figure of this size in inches.

    Raises
    ------
    ImportError
        If matplotlib is not installed.
    """
    if ax is not None:
        return ax
    figure = library("matplotlib.pyplot", "matplotlib").figure(figsize=size, layout="constrained")
    axes: Axes = figure.subplots()
    return axes


def without_examples(method: object) -> str:
    """The documentation of a method, without examples that do not await it."""
    return re.split(r"\s+Examples\n", method.__doc__ or "")[0]
