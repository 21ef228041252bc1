"""Lists the public surface of the installed pabal: sorted lines, one for each promise.

``promised.txt`` has the lines of all releases, and `surface_test.py` compares the installed
package with it. After a release, add its lines to the file::

    cd tests/surface
    PYTHONPATH=.. python -m surface.offered | LC_ALL=C sort -u -o promised.txt - promised.txt

Its ``import`` lines are the internal paths that the first releases promised. No more are added.
"""

from __future__ import annotations

import argparse
import ast
import contextlib
import dataclasses
import importlib.util
import inspect
import re
import subprocess
import sys
import sysconfig
import tempfile
from collections.abc import Iterator
from importlib.metadata import entry_points
from pathlib import Path
from typing import Any
from unittest import mock

import pabal
from pabal import config, settings
from pabal._base import guesses
from pabal.command.cli import main
from pabal.connect import Sink, Source
from pabal.http import HttpSettings
from surface.arguments import accepted
from surface.connect import connect_lines
from surface.exposition import metrics_in
from surface.kafka_connect import kafka_connect_settings
from surface.operations import operations_lines
from surface.registry import registry_lines
from surface.security import security_lines
from surface.streams import streams_lines, streams_objects

# The modules that the documentation names. Their __all__ is public.
MODULES = (
    "pabal",
    "pabal.admin",
    "pabal.aio",
    "pabal.balancing",
    "pabal.cluster",
    "pabal.cluster.timeline",
    "pabal.config",
    "pabal.connect",
    "pabal.console",
    "pabal.data_files",
    "pabal.errors",
    "pabal.explore",
    "pabal.faults",
    "pabal.http",
    "pabal.links",
    "pabal.pytest_plugin",
    "pabal.queues",
    "pabal.records",
    "pabal.registry",
    "pabal.registry_client",
    "pabal.reset",
    "pabal.schemas",
    "pabal.search",
    "pabal.serializers",
    "pabal.settings",
    "pabal.simulation",
    "pabal.streams",
    "pabal.tables",
    # Last, because a class is promised under the first path that exports it.
    "pabal.descriptions",
    "pabal.streams.settings",
    "pabal.backups",
    "pabal.tracing",
)
KAFKA_TOOLS = (
    "kafka-acls",
    "kafka-cluster",
    "kafka-configs",
    "kafka-console-consumer",
    "kafka-console-producer",
    "kafka-console-share-consumer",
    "kafka-consumer-groups",
    "kafka-consumer-perf-test",
    "kafka-delegation-tokens",
    "kafka-delete-records",
    "kafka-dump-log",
    "kafka-features",
    "kafka-get-offsets",
    "kafka-leader-election",
    "kafka-log-dirs",
    "kafka-metadata-quorum",
    "kafka-producer-perf-test",
    "kafka-reassign-partitions",
    "kafka-share-groups",
    "kafka-storage",
    "kafka-streams-application-reset",
    "kafka-streams-groups",
    "kafka-topics",
)
# Classes whose objects come from pabal's own calls: their constructors are internal.
RETURNED = (
    "pabal.Broker",
    "pabal.Clock",
    "pabal.Fault",
    "pabal.Group",
    "pabal.Job",
    "pabal.Link",
    "pabal.PartitionState",
    "pabal.Rack",
    "pabal.Record",
    "pabal.RecordMetadata",
    "pabal.balancing.Plan",
    "pabal.cluster.ConnectedCluster",
    "pabal.cluster.RemoteBroker",
    "pabal.cluster.timeline.Timeline",
    "pabal.explore.Advice",
    "pabal.explore.Controls",
    "pabal.faults.Requests",
    "pabal.search.Found",
    "pabal.simulation.HistoryEvent",
    "pabal.simulation.Progress",
    "pabal.streams.Context",
    "pabal.streams.Drops",
    "pabal.streams.Expr",
    "pabal.streams.Flow",
    "pabal.streams.Grouped",
    "pabal.streams.Running",
    "pabal.streams.Stream",
    "pabal.streams.Table",
    "pabal.streams.TableView",
    "pabal.streams.TestClock",
    "pabal.streams.Windowed",
    "pabal.tables.Row",
    "pabal.tables.RowHeaders",
    "pabal.tables.Rows",
    "pabal.tables.TopicConfig",
)
# Dataclasses and errors that users create, besides connectors.
CREATED = (
    "pabal.Acl",
    "pabal.AclFilter",
    "pabal.connect.ConnectRecord",
    "pabal.connect.Context",
    "pabal.connect.Offset",
    "pabal.connect.Rejected",
    "pabal.connect.SourceBatch",
    "pabal.connect.SourceRecord",
    "pabal.reset.Shift",
)
PUBLIC_BASES = (
    *("KafkaError", "PabalError", "RetriableError", "ValueError", "list", "tuple"),
    *("Connectors", "Expr", "Flow"),
)
# Special methods that users rely on: "with", "for", "await", "in", len() and so on.
OPERATORS = (
    *("__aenter__", "__aiter__", "__anext__", "__await__", "__call__", "__contains__"),
    *("__enter__", "__getitem__", "__iter__", "__len__", "__next__"),
    *("__arrow_c_array__", "__arrow_c_schema__", "__arrow_c_stream__"),
    *("_repr_html_", "_repr_svg_", "__rich__", "__rich_console__"),
)


def offered() -> list[str]:
    """Every line, sorted."""
    lines = {
        *python_names(),
        *results(),
        *commands(),
        *programs(),
        *client_settings(),
        *broker_settings(),
        *metrics(),
        *pytest_words(),
        *services(),
        *kafka_connect_settings(),
    }
    return sorted(lines)


def python_names() -> Iterator[str]:
    """Names that the public modules export."""
    described: dict[Any, str] = {}
    for name in MODULES:
        module = importlib.import_module(name)
        yield f"python {name}"
        for public in module.__all__:
            value = getattr(module, public)
            path = f"{name}.{public}"
            if inspect.ismodule(value) or not callable(value) or name == "pabal.pytest_plugin":
                yield f"python {path}"  # pytest calls fixtures, users do not.
            elif value in described:
                yield f"python {path} is {described[value]}"
            else:
                described[value] = path
                yield from exported(path, value)


def exported(path: str, value: Any) -> Iterator[str]:
    """A function, or a class with its constructor and members."""
    if not inspect.isclass(value):
        yield f"python {path}{signature(value)}"
        yield from accepted(path, value)
        return
    is_returned = path in RETURNED or dataclasses.is_dataclass(value)
    is_created = path in CREATED or issubclass(value, Source | Sink)
    if is_created or not (is_returned or issubclass(value, Exception | dict)):
        yield f"python {path}{signature(value)}"
        if not issubclass(value, Source | Sink):  # Their choices are listed as settings.
            yield from accepted(path, value)
    else:
        yield f"python {path}"
    if not issubclass(value, dict):  # Settings are listed by client_settings().
        yield from members(f"{path}.", value)


def members(path: str, owner: type) -> Iterator[str]:
    """The bases, attributes and methods of a class, inherited ones included."""
    for base in owner.__bases__:
        if base is not object and base is not Exception and base.__name__ in PUBLIC_BASES:
            yield f"python {path.rstrip('. ')} is a {base.__name__}"
    for name in sorted({*dir(owner), *documented_attributes(owner)}):
        member = getattr(owner, name, None)
        builtins = (dict, list, tuple, Exception)
        is_inherited = any(member is getattr(base, name, ...) for base in builtins)
        is_hook = name == "from_kafka_connect"  # A class method that users override.
        makes_another = inspect.ismethod(member) and member.__self__ is owner and not is_hook
        is_private = name.startswith("_") and (name not in OPERATORS or member is None)
        # These operators only raise an error that says what to write instead.
        function = getattr(member, "fget", member)
        is_hint = name in OPERATORS and inspect.getmodule(function) is guesses
        if is_inherited or makes_another or is_private or is_hint:
            continue
        if inspect.isroutine(member) and name not in OPERATORS:
            awaited = "await " if inspect.iscoroutinefunction(member) else ""
            yield f"python {awaited}{path}{name}{signature(member)}"
            yield from accepted(f"{path}{name}", member)
        elif issubclass(owner, Exception) and isinstance(member, bool | int | str):
            yield f"python {path}{name} = {member!r}"
        elif not name.startswith("n_"):  # Such as n_fields, in named tuples from C.
            yield f"python {path}{name}"


def documented_attributes(owner: type) -> list[str]:
    """Attributes that the docstring lists, and the fields of a dataclass."""
    fields = dataclasses.fields(owner) if dataclasses.is_dataclass(owner) else ()
    section = (inspect.getdoc(owner) or "").partition("Attributes\n----------\n")[2]
    named = re.findall(r"^(\w+(?:, \w+)*)(?: : |\n    As in )", section, re.MULTILINE)
    return [field.name for field in fields] + ", ".join(named).split(", ") * bool(named)


def signature(function: Any) -> str:
    """Parameters with their defaults, as in ``(topic, value=None, *, key=None)``."""
    try:
        found = inspect.signature(function)
    except ValueError:
        return ""  # Compiled functions may have none.
    return str(
        found.replace(
            parameters=[
                one.replace(annotation=one.empty, default=literal(one.default))
                for one in found.parameters.values()
                if one.name != "self" and (not one.name.startswith("_") or one.default is one.empty)
            ],
            return_annotation=found.empty,
        )
    )


def literal(default: Any) -> Any:
    """A default that can be written down; other objects are an ellipsis."""
    try:
        ast.literal_eval(repr(default))
    except (ValueError, SyntaxError):
        return default if default is inspect.Parameter.empty else ...
    return default


def results() -> Iterator[str]:
    """Members of returned objects whose class no public module exports."""
    with (
        pabal.Cluster() as cluster,
        cluster.producer(transactional_id="till") as producer,
        cluster.consumer("orders", group="kitchen") as consumer,
    ):
        topic = cluster.create_topic("orders")
        cluster.wait_until(lambda: consumer.poll(0.05) or consumer.assignment())
        with producer.transaction():
            sent = producer.send("orders", b"tea")
            many = producer.send_many("orders", [b"tea"])
        group = cluster.group("kitchen")
        consumer.commit({("orders", 0): 1})
        returned = {
            "Producer.send": sent,
            "Producer.send_many": many,
            "Producer.transaction": producer.transaction(),
            "Cluster.timeline": cluster.timeline(),
            "Group.members": group.members[0],
            "Group.partitions": group.partitions()[0],
            "Topic.partition": topic.partition(0),
            "Cluster.aio": cluster.aio,
        }
        for path, calls in {"Topic.aio": topic.aio, "Group.aio": group.aio}.items():
            yield from (f"python pabal.{path} -> {name}" for name in dir(calls) if name[0] != "_")
    for path, value in returned.items():
        yield from members(f"pabal.{path} -> ", type(value))


def services() -> Iterator[str]:
    """What stream programs, workers, the registry and security offer besides exported names."""
    with pabal.Cluster(config={"group.initial.rebalance.delay.ms": 0}) as cluster:
        for lines in (streams_lines, connect_lines, registry_lines, security_lines):
            yield from lines(cluster)
        yield from operations_lines(cluster)
        for path, value in streams_objects(cluster).items():
            yield from members(f"pabal.{path} -> ", type(value))


def client_settings() -> Iterator[str]:
    """Keyword arguments of the clients, with the defaults from their docstrings."""
    for client, types in {
        "Admin": (settings.AdminSettings,),
        "Consumer": (
            settings.ClientSettings,
            settings.ConsumerSettings,
            settings.ConsumerArguments,
        ),
        "Producer": (
            settings.ClientSettings,
            settings.ProducerSettings,
            settings.ProducerArguments,
        ),
        "Queue": (settings.ClientSettings, settings.QueueSettings, settings.QueueArguments),
        "HTTP": (HttpSettings,),
    }.items():
        text = "\n".join(one.__doc__ or "" for one in (settings.SecuritySettings, *types))
        defaults = dict(re.findall(r"^ *(\w+) : (.+)$", text, re.MULTILINE))
        for name in types[-1].__annotations__:
            default = f" = {defaults[name]}" if name in defaults else ""
            yield f"setting {client} {name}{default}"


class _ParserFound(Exception):
    """Carries the parser of a command line out of its `main`."""


def parser_of(*words: str) -> argparse.ArgumentParser:
    """The parser that the program ``pabal`` reads these words with."""
    (script,) = entry_points(group="console_scripts", name="pabal")
    run = script.load()

    def found(parser: argparse.ArgumentParser, *_: object, **__: object) -> None:
        raise _ParserFound(parser)

    with mock.patch.object(argparse.ArgumentParser, "parse_known_args", found):
        try:
            run(list(words))
        except _ParserFound as one:
            parser: argparse.ArgumentParser = one.args[0]
            return parser
    raise LookupError(f"pabal {' '.join(words)} reads no arguments")


def subcommands(parser: argparse.ArgumentParser) -> dict[str, argparse.ArgumentParser]:
    """The parsers of its commands, by name."""
    found = (one for one in parser._actions if isinstance(one, argparse._SubParsersAction))
    return next(found).choices


def commands() -> Iterator[str]:
    """``pabal`` with its commands, and Kafka's tools."""
    parser = parser_of()
    known = subcommands(parser)
    for name in known:  # A command has its options only in the parser that is made for it.
        known[name] = subcommands(parser_of(name))[name]
    yield from command("pabal", parser)
    for tool in KAFKA_TOOLS:
        yield from command(f"pabal {tool}", parser_of(tool))
    # This one becomes pabal-server, and has its options.
    with mock.patch("os.execv", side_effect=SystemExit) as execute, contextlib.suppress(SystemExit):
        main(["kafka-server-start", "server.properties"])
    if execute.called:
        yield "command pabal kafka-server-start VALUE"


def command(path: str, parser: argparse.ArgumentParser) -> Iterator[str]:
    """One command with its options, and the commands below it."""
    words = []
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            for name, below in action.choices.items():
                yield from command(f"{path} {name}", below)
            continue
        shown = {None: " VALUE", 0: "", "?": " [VALUE]", "*": " [VALUE...]", "+": " VALUE..."}
        values = shown.get(action.nargs, f" {action.nargs} VALUES")
        for option in action.option_strings or [""]:
            if option in ("-h", "--help"):
                continue
            for choice in action.choices or ():
                yield f"command {path}{option and ' '}{option} {choice}"
            if option:
                yield f"command {path} {option}{values}"
                if action.nargs == "?":
                    yield f"command {path} {option} VALUE"
            else:
                words.append(values)
    yield f"command {path}{''.join(words)}"
    if words[-1:] == [" [VALUE]"]:
        yield f"command {path}{''.join(words[:-1])}"


def programs() -> Iterator[str]:
    """The scripts that are installed, and the options of the native ones."""
    for script in entry_points(group="console_scripts"):
        if script.value.startswith("pabal."):
            yield f"command {script.name}"
    if importlib.util.find_spec("pabal.__main__"):
        yield "command python -m pabal"
    for name in ("pabal-server", "pabal-sim"):
        program = Path(sysconfig.get_path("scripts")) / name
        done = subprocess.run(
            [program, "--help"], capture_output=True, text=True, check=False, timeout=60
        )
        for option in re.findall(r"(?<![\w-])--[a-z][\w-]*", done.stdout + done.stderr):
            yield f"command {name} {option}"


def broker_settings() -> Iterator[str]:
    """The settings of topics, brokers and groups, with their defaults and permitted values."""
    for rows in (config.TOPIC, config.BROKER, config.GROUP):
        for row in rows.values():
            yield f"setting {row.scope} {row.name} = {row.default!r}"
            for value in row.allowed:
                yield f"setting {row.scope} {row.name} accepts {value}"


def metrics() -> Iterator[str]:
    """The metrics that a broker serves, with their kinds and labels."""
    with pabal.Cluster() as cluster:
        with cluster.producer() as producer:
            producer.send("orders", b"tea").result(30)
        with contextlib.suppress(pabal.errors.PabalError):
            cluster.topic("missing").describe()
        text = cluster.broker(0).metrics()
    yield from metrics_in(text)


def pytest_words() -> Iterator[str]:
    """The fixtures, markers and options of the pytest plugin."""
    for option, patterns in {
        "--fixtures": {"fixture": r"^(pabal\w*(?: \[\w+ scope\])?)"},
        "--markers": {"marker": r"^@pytest\.mark\.(pabal\w*)"},
        "--help": {"ini": r"^  (pabal\w*) \(", "option": r"^  (--pabal[\w-]*)"},
    }.items():
        with tempfile.TemporaryDirectory() as empty:
            done = subprocess.run(
                [sys.executable, "-m", "pytest", option],
                capture_output=True,
                text=True,
                check=False,
                cwd=empty,
                timeout=60,
            )
        for kind, pattern in patterns.items():
            for found in re.findall(pattern, done.stdout, re.MULTILINE):
                yield f"pytest {kind} {found}"


if __name__ == "__main__":
    print("\n".join(offered()))
