"""Output of the command line: tables, JSON, colours and errors."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Sequence
from typing import Any, TextIO
lazy import json

lazy from termcolor import colored

from pabal._base.display import aligned, printable, size_text
from pabal.errors import KafkaError, PabalError

__all__ = [
    "coloured",
    "confirm",
    "confirmed",
    "discard_output",
    "print_descriptions",
    "print_error",
    "print_json",
    "print_table",
    "printable",
    "size_text",
]

_ATTRIBUTES = {"bold": "bold", "dim": "dark"}


def coloured(text: str, colour: str) -> str:
    """``text`` in a colour, or bold or dim, on a terminal and as ``NO_COLOR`` allows.

    Examples
    --------
    >>> coloured("orders", "bold")
    'orders'
    """
    if not (text and colour):
        return text
    if colour in _ATTRIBUTES:
        return colored(text, attrs=[_ATTRIBUTES[colour]])
    return colored(text, colour)


def confirmed(question: str, stream: TextIO) -> bool:
    """Print a question, and return whether the next line of the standard input says yes."""
    print(f"{question} (y/n)", file=stream, flush=True)
    return sys.stdin.readline().strip().lower() in ("y", "yes")


def confirm() -> None:
    """On a terminal, end the command unless the user wants to go on after a warning."""
    if sys.stdin.isatty() and not confirmed("Continue?", sys.stderr):
        raise PabalError("nothing was changed")


def print_error(error: object) -> None:
    """Print an error message on the standard error."""
    # A broker's message may repeat a name that somebody else chose.
    message = printable(error) if isinstance(error, KafkaError) else error
    print(coloured("pabal:", "red" if sys.stderr.isatty() else ""), message, file=sys.stderr)


def discard_output() -> None:
    """Discard what is printed from now on: the reader of the pipe, e.g. ``head``, has ended."""
    os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())


def print_table(
    head: Sequence[str],
    rows: Sequence[Sequence[str]],
    colours: Sequence[Sequence[str]] | None = None,
) -> None:
    """Print rows in columns; ``colours`` has one for each cell, empty for none.

    Examples
    --------
    >>> print_table(("TOPIC", "RECORDS"), [("orders", "12"), ("payments", "7")])
    TOPIC     RECORDS
    orders    12
    payments  7
    """
    lines = [[coloured(cell, "dim") for cell in head]]
    for row, shades in zip(rows, colours or [[""] * len(head)] * len(rows), strict=True):
        lines.append([*map(coloured, map(printable, row), shades)])
    print(aligned(lines))


def print_json(document: object) -> int:
    """Print ``document`` as JSON; returns 0, the exit status.

    Examples
    --------
    >>> print_json([{"name": "orders"}])
    [
      {
        "name": "orders"
      }
    ]
    0
    """
    print(json.dumps(document, indent=2))
    return 0


def print_descriptions(
    documents: Sequence[dict[str, Any]],
    print_one: Callable[[dict[str, Any]], None],
    *,
    as_json: bool,
) -> int:
    """Print documents as JSON, or each with ``print_one`` and an empty line between them."""
    if as_json:
        return print_json(documents)
    for number, document in enumerate(documents):
        if number:
            print()
        print_one(document)
    return 0
