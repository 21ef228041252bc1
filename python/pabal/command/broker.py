"""``pabal broker``: runs the native server in place of this process."""

from __future__ import annotations

import os
import sys
from argparse import Namespace

from pabal._base.programs import native_program
from pabal.command.parser import CommandParser

__all__ = ["add_options"]


def add_options(parser: CommandParser) -> None:
    """Add the options of ``pabal broker``."""
    either = parser.add_mutually_exclusive_group(required=True)
    either.add_argument("file", nargs="?", metavar="FILE", help="Kafka's server.properties")
    either.add_argument("--config", metavar="FILE", help="the same as FILE")
    parser.add_argument(
        "--override",
        action="append",
        default=[],
        metavar="NAME=VALUE",
        help="a property that takes precedence over the file; repeatable",
    )
    parser.set_defaults(run=_run)


def _run(options: Namespace) -> int:
    program = str(native_program("pabal-server"))
    overrides = [word for override in options.override for word in ("--override", override)]
    sys.stdout.flush()
    os.execv(program, [program, "--config", options.file or options.config, *overrides])
