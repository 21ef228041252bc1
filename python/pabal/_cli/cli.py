"""The command ``pabal``: finds the module of a subcommand and runs it."""

from __future__ import annotations

import gc
import io
import logging
import os
import sys
import warnings
from argparse import Namespace
from collections.abc import Sequence
from importlib import import_module

from pabal._cli.parser import DEFAULT_ADDRESS, CommandParser
from pabal._protocol.java_options import KERBEROS_FILE, java_option
lazy from pabal._base.version import version_line
lazy from pabal._cli.completion import completion
lazy from pabal._cli.kafka.tool import main as kafka_tool
lazy from pabal._cli.terminal import discard_output, print_error
lazy from pabal.errors import PabalError

__all__ = ["main"]

# Each command, the module with its `add_options`, and what it does. Only the module of the given
# command is imported: most of the time that a command takes is the interpreter's start.
_COMMANDS = {
    "demo": ("demo", "send a year of flights through a cluster and read them back"),
    "console": ("console", "show a cluster in the browser until SIGTERM"),
    "lab": ("lab", "open the notebooks in JupyterLab"),
    "broker": ("broker", "run a broker in the foreground until SIGTERM"),
    "run": ("run", "run a command with a temporary cluster in its environment"),
    "topic": ("topics", "create, list, describe, alter, clear and delete topics"),
    "produce": ("produce", "send lines as records"),
    "consume": ("consume", "print the records of topics"),
    "queue": ("queues", "run a command for each job of a topic, and send dead letters back"),
    "group": ("groups", "list, describe, reset and delete consumer groups"),
    "config": ("configs", "read and change the settings of topics, brokers and groups"),
    "user": ("users", "create, list and delete users, and change their passwords"),
    "acl": ("acls", "allow, deny, list and explain what users may do"),
    "quota": ("quotas", "limit users, clients and addresses"),
    "cluster": ("clusters", "inspect a cluster's brokers and disks; start and stop local ones"),
    "balance": ("balance", "spread replicas and leaders evenly, or empty brokers"),
    "link": ("links", "copy topics from another cluster, and fail over to the copies"),
    "backup": ("backups", "back up a cluster; list, verify and prune its backups"),
    "restore": ("restore", "restore topics and groups from a backup, with the same offsets"),
    "fault": ("faults", "disturb the clients of a local cluster, and show their requests"),
    "quorum": ("quorum", "describe the metadata quorum, and add and remove its voters"),
    "feature": ("features", "describe, upgrade and downgrade the feature levels of a cluster"),
    "connect": ("connect", "run and control connectors to databases, files and services"),
    "streams": ("streams", "run, inspect and reset stream processing programs"),
    "registry": ("registry", "run a schema registry until SIGTERM"),
    "perf": ("perf", "measure how fast records are sent and read"),
    "dump": ("dump", "print the contents of a broker's files"),
}


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the command line; returns the exit status.

    Examples
    --------
    >>> main(["--version"])  # doctest: +ELLIPSIS
    pabal ...
    0
    """
    # Names and paths from UTF-8 files must be printable in an ASCII locale too.
    if isinstance(sys.stdout, io.TextIOWrapper) and sys.stdout.encoding == "ascii":
        sys.stdout.reconfigure(encoding="utf-8", errors="surrogateescape")
    if logging.lastResort is not None:  # Prints the warnings of clients, unless a command logs.
        logging.lastResort.setFormatter(logging.Formatter("pabal: %(message)s"))
    with warnings.catch_warnings():
        warnings.simplefilter("default", RuntimeWarning)
        warnings.showwarning = _print_warning
        if arguments is None:
            return _run(sys.argv[1:], owns_process=True)
        return _run(list(arguments))


def _print_warning(message: Warning | str, *_where: object, **_how: object) -> None:
    print(f"pabal: warning: {message}", file=sys.stderr)


def _run(words: list[str], *, owns_process: bool = False) -> int:
    for word in words:
        # A file name may hold bytes that are not UTF-8; nothing else may.
        if any("\ud800" <= letter <= "\udfff" for letter in word) and not os.path.exists(word):
            print(f"pabal: argument {word!a} is not valid UTF-8", file=sys.stderr)
            return 2
    kerberos_file = java_option(KERBEROS_FILE, os.environ)
    # The user's own programs inherit the variable, so a value that it already has must stay.
    if owns_process and kerberos_file and not os.environ.get("KRB5_CONFIG"):
        os.environ["KRB5_CONFIG"] = kerberos_file
    if words and words[0].startswith("kafka-"):
        return kafka_tool(words[0], words[1:])
    command = next((word for word in words if not word.startswith("-")), "")
    # Only the help and the errors of `pabal` itself list the other commands.
    is_alone = command in _COMMANDS and command == words[0]
    if owns_process:
        gc.disable()  # The modules stay until the exit, so the collector need not visit them.
    options = _parser(command, is_alone=is_alone).parse_args(words)
    if owns_process:
        gc.freeze()
        gc.enable()
    if options.version:
        print(version_line())
        return 0
    try:
        status = int(options.run(options))
        sys.stdout.flush()
        return status
    except KeyboardInterrupt:
        return 130
    except BrokenPipeError:
        discard_output()
        return 0
    except Exception as error:
        if not isinstance(error, PabalError | OSError | TimeoutError):
            raise
        print_error(error)
        if f"{DEFAULT_ADDRESS}: connection refused" in str(error):
            print_error("to use another broker, pass -b HOST:PORT")
        return 1


def _parser(command: str | None, *, is_alone: bool = False) -> CommandParser:
    """The parser of the command line, with the options of one command, or of all for None."""
    parser = CommandParser(
        prog="pabal",
        description="A Kafka-compatible distributed event log.",
        epilog="Kafka's own tools work too: pabal kafka-topics --help, likewise kafka-configs, "
        "kafka-console-producer, kafka-console-consumer, kafka-consumer-groups, "
        "kafka-get-offsets, kafka-delete-records, kafka-dump-log, kafka-producer-perf-test, "
        "kafka-consumer-perf-test, kafka-acls, kafka-delegation-tokens, kafka-streams-groups, "
        "kafka-streams-application-reset, kafka-cluster, kafka-features, kafka-leader-election, "
        "kafka-log-dirs, kafka-metadata-quorum, kafka-reassign-partitions, kafka-server-start, "
        "kafka-storage, kafka-share-groups, kafka-console-share-consumer, "
        "kafka-broker-api-versions, kafka-ready.",
    )
    parser.add_argument("--version", action="store_true", help="print the version and the commit")
    for name, (module, text) in _COMMANDS.items():
        if is_alone and name != command:
            continue
        added = parser.add_command(name, text)
        if command in (name, None):
            import_module(f"pabal._cli.{module}").add_options(added)
    completion = parser.add_command("completion", "print a script that completes this command")
    completion.description = (
        "Print a script with which a shell completes this command, e.g. for ~/.bashrc: "
        'eval "$(pabal completion bash)"'
    )
    completion.add_argument(
        "shell", choices=["bash", "zsh", "fish"], metavar="SHELL", help="the name of your shell"
    )
    completion.set_defaults(run=_print_completion)
    return parser


def _print_completion(options: Namespace) -> int:
    print(completion(_parser(None), options.shell), end="")
    return 0
