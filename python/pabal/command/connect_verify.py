"""``pabal connect verify``: its options, its output and its exit status."""

from __future__ import annotations

import dataclasses
import shutil
import sys
from argparse import Namespace
from collections.abc import Mapping
from typing import Any

from pabal._base.real_time import monotonic
from pabal.command.parser import CommandParser, many_seconds, whole
from pabal.command.terminal import print_error, print_json, printable
from pabal.connect.control import Connectors
from pabal.errors import PabalError

_EXIT_STATUS = {"equal": 0, "different": 1, "unknown": 2}
_PROGRESS_SECONDS = 0.2


def add_verify_options(command: CommandParser) -> None:
    """Add the options, and keep the exit status 1 for copies that differ."""
    command.epilog = "exit status: 0 if equal, 1 if different, 2 if something was not compared"
    add = command.add_argument
    add("names", nargs="*", metavar="NAME", help="sources, sinks or tables; default: all")
    add("--repair", action="store_true", help="have the rows that differ sent again")
    add(
        "--limit",
        type=whole(0, 10**9),
        default=20,
        metavar="N",
        help="how many rows to name for each table; default: 20",
    )
    add(
        "--wait",
        type=many_seconds,
        default=600,
        metavar="DURATION",
        help="how long a connector may take to catch up; default: 10m",
    )
    run = command.get_default("run")

    def run_without_failing(options: Namespace) -> int:
        try:
            return int(run(options))
        except (PabalError, OSError) as error:
            print_error(error)
            return _EXIT_STATUS["unknown"]

    command.set_defaults(run=run_without_failing)


def verify(connectors: Connectors, options: Namespace, configs: Mapping[str, Any]) -> int:
    """Compare, print the result, and return the exit status."""
    line = _ProgressLine()
    try:
        found = connectors.verify(
            *options.names,
            repair=options.repair,
            configs=configs,
            limit=options.limit,
            timeout=options.wait,
            progress=line.update,
        )
    finally:
        line.show("")
    if options.json:
        tables = [{"result": one.result, **dataclasses.asdict(one)} for one in found.tables]
        print_json({"result": found.result, "tables": tables})
    else:
        print(*map(printable, str(found).split("\n")), sep="\n")
    return _EXIT_STATUS[found.result]


class _ProgressLine:
    """One line on a terminal, which each text replaces."""

    def __init__(self) -> None:
        self._due = 0.0

    def update(self, text: str) -> None:
        if monotonic() >= self._due:
            self._due = monotonic() + _PROGRESS_SECONDS
            self.show(text)

    def show(self, text: str) -> None:
        if sys.stderr.isatty():
            text = printable(text)[: shutil.get_terminal_size().columns - 1]
            print(f"\r\x1b[K{text}", end="", file=sys.stderr, flush=True)
