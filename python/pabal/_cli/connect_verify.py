"""``pabal connect verify``: its options, its output and its exit status."""

import dataclasses
from argparse import Namespace
from collections.abc import Mapping
from typing import Any

from pabal._base.display import progress_line
from pabal._cli.parser import CommandParser, many_seconds, whole
from pabal._cli.terminal import print_error, print_json, printable
from pabal.connect._control import Connectors
from pabal.errors import PabalError

_EXIT_STATUS = {"equal": 0, "different": 1, "unknown": 2}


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
    with progress_line() as show:
        found = connectors.verify(
            *options.names,
            repair=options.repair,
            configs=configs,
            limit=options.limit,
            timeout=options.wait,
            progress=lambda text: show(None, text),
        )
    if options.json:
        tables = [{"result": one.result, **dataclasses.asdict(one)} for one in found.tables]
        print_json({"result": found.result, "tables": tables})
    else:
        print(*map(printable, str(found).split("\n")), sep="\n")
    return _EXIT_STATUS[found.result]
