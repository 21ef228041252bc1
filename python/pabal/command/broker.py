"""``pabal broker``: runs the native server in place of this process."""

from __future__ import annotations

import os
import signal
import sys
from argparse import Namespace
from functools import partial

from pabal._base.programs import native_program
from pabal.command.parser import CommandParser

__all__ = ["add_options"]


def add_options(parser: CommandParser) -> None:
    """Add the options of ``pabal broker``."""
    either = parser.add_mutually_exclusive_group()
    either.add_argument("file", nargs="?", metavar="FILE", help="Kafka's server.properties")
    either.add_argument("--config", metavar="FILE", help="the same as FILE")
    source = parser.add_mutually_exclusive_group()
    source.add_argument(
        "--override",
        action="append",
        default=[],
        metavar="NAME=VALUE",
        help="a property that takes precedence over the file; repeatable",
    )
    source.add_argument(
        "--from-environment",
        action="store_true",
        help="read $CLUSTER_ID and the $KAFKA_... variables, as Kafka's container images do; "
        "they take precedence over the file, which becomes optional",
    )
    parser.add_argument(
        "--ready-url-file",
        metavar="FILE",
        help="with --from-environment: serve /ready for a health check, and write its URL here",
    )
    parser.set_defaults(run=partial(_run, parser))


def _run(parser: CommandParser, options: Namespace) -> int:
    file = options.file or options.config
    if options.from_environment:
        # A container's first process loses an unhandled signal. A blocked one reaches the server.
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
        from pabal.command.container.start import become_server

        become_server(file, options.ready_url_file)
    if options.ready_url_file:
        parser.error("--ready-url-file needs --from-environment")
    if file is None:
        parser.error("one of the arguments FILE --config --from-environment is required")
    program = str(native_program("pabal-server"))
    overrides = [word for override in options.override for word in ("--override", override)]
    sys.stdout.flush()
    os.execv(program, [program, "--config", file, *overrides])
