"""``pabal broker``: runs the native server in place of this process."""

from __future__ import annotations

import os
import signal
import sys
from argparse import Namespace
from functools import partial

from pabal._cli.parser import CommandParser
from pabal._host.programs import native_program
lazy from pabal._cli.container.start import become_server

__all__ = ["add_options"]

# What pabal-server takes besides its properties. It checks these itself.
_SERVER_FLAGS = {
    "--standalone": "with --format: make this controller the only voter",
    "--no-initial-controllers": "let a controller with an empty directory join an existing quorum",
    "--format": "format the empty log directories, and exit; a new cluster needs this once",
    "--recover-quorum": "after the loss of a majority: make this node the only voter, and exit",
    "--yes": "do not ask before --recover-quorum",
}
_SERVER_OPTIONS = {
    "--override NAME=VALUE": "a property that takes precedence over the file; repeatable",
    "--cluster-id ID": "the id with which empty log directories are formatted",
    "--initial-controllers LIST": "with --format: the first voters, as ID@HOST:PORT:DIRECTORY,...",
    "--add-scram USER": "a first user, as SCRAM-SHA-256=[name=NAME,password=PASSWORD]; repeatable",
    "--log-level LEVEL": "debug, info, warning or error",
}


def add_options(parser: CommandParser) -> None:
    """Add the options of ``pabal broker``."""
    either = parser.add_mutually_exclusive_group()
    either.add_argument("file", nargs="?", metavar="FILE", help="Kafka's server.properties")
    either.add_argument("--config", metavar="FILE", help="Kafka's server.properties, as an option")
    parser.add_argument(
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
    for name, text in _SERVER_FLAGS.items():
        parser.add_argument(name, dest="passed", action="append_const", const=name, help=text)
    for usage, text in _SERVER_OPTIONS.items():
        name, metavar = usage.split()
        word = partial("{}={}".format, name)
        parser.add_argument(
            name, dest="passed", action="append", type=word, metavar=metavar, help=text
        )
    parser.set_defaults(run=partial(_run, parser), passed=[])


def _run(parser: CommandParser, options: Namespace) -> int:
    file = options.file or options.config
    if options.from_environment:
        # A container's first process loses an unhandled signal. A blocked one reaches the server.
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
        become_server(file, options.ready_url_file, options.passed)
    if options.ready_url_file:
        parser.error("--ready-url-file needs --from-environment")
    if file is None:
        parser.error("one of the arguments FILE --config --from-environment is required")
    program = str(native_program("pabal-server"))
    sys.stdout.flush()
    os.execv(program, [program, "--config", file, *options.passed])
