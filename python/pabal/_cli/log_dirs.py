"""``pabal cluster log-dirs``: the log directories of a cluster's brokers, and what fills them."""

import warnings
from argparse import Namespace
from collections.abc import Collection, Sequence
from operator import itemgetter
from typing import Any

from pabal._cli.connection import connected
from pabal._cli.parser import CommandParser, did_you_mean, node_id
from pabal._cli.terminal import print_json, print_table, size_text
from pabal._client import requests
from pabal._client.requests import Client
from pabal.errors import PabalError
lazy from pabal._protocol.descriptions import LogDir, ReplicaLog

__all__ = ["add_log_dirs_command"]


def add_log_dirs_command(parser: CommandParser) -> None:
    """Add this subcommand to ``pabal cluster``."""
    show = parser.add_request("log-dirs", "print the state and size of log directories", _show)
    show.add_argument(
        "topics", nargs="*", metavar="TOPIC", help="list the replicas of these topics"
    )
    show.add_argument(
        "--replicas", action="store_true", help="list all replicas, the largest first"
    )
    show.add_argument(
        "--offsets", action="store_true", help="list the offsets and the damage of each replica"
    )
    show.add_argument(
        "--broker", type=node_id, action="append", metavar="ID", help="only this broker; repeatable"
    )


def _show(options: Namespace) -> int:
    with connected(options) as admin:
        _check_topics(admin, options.topics)
        brokers = options.broker and sorted(set(options.broker))
        found = requests.replicas.log_dirs(admin, brokers, with_logs=options.offsets)
        if options.offsets:
            requests.replicas.require_logs(found, "--offsets")
        if not options.broker:
            _warn_of_fenced(admin)
    directories = [
        _document(broker, directory, set(options.topics))
        for broker in sorted(found)
        for directory in sorted(found[broker], key=lambda one: one.path)
    ]
    if options.json:
        return print_json(directories)
    if options.offsets:
        _print_offsets(_replicas(directories))
    elif options.replicas or options.topics:
        _print_sizes(_replicas(directories))
    else:
        _print_directories(directories)
    return 0


def _check_topics(admin: Client, topics: Sequence[str]) -> None:
    known = admin.topic_ids(internal=True) if topics else ()
    for topic in topics:
        if topic not in known:
            raise PabalError(f"there is no topic {topic}{did_you_mean(topic, known)}")


def _warn_of_fenced(admin: Client) -> None:
    for broker in requests.cluster.describe_registered(admin).brokers:
        if broker.is_fenced:
            _warn(f"broker {broker.id} is fenced, so its log directories are not listed")


def _document(broker: int, directory: LogDir, topics: Collection[str]) -> dict[str, Any]:
    """A log directory as ``--json`` prints it."""
    replicas = [
        {
            **partition._asdict(),
            "size_bytes": replica.size,
            "offset_lag": replica.offset_lag,
            "is_future": replica.is_future,
            **_log_fields(directory.logs.get(partition)),
        }
        for partition, replica in sorted(directory.replicas.items())
        if not topics or partition.topic in topics
    ]
    return {
        "broker": broker,
        "path": directory.path,
        "error": directory.error and str(directory.error),
        "size_bytes": sum(replica.size for replica in directory.replicas.values()),
        "total_bytes": directory.total_bytes,
        "usable_bytes": directory.usable_bytes,
        "replicas": replicas,
    }


def _log_fields(log: ReplicaLog | None) -> dict[str, Any]:
    if log is None:
        return {}
    return vars(log) | {"damage": list(map(vars, log.damage)), "faults": log.faults}


def _print_directories(directories: Sequence[dict[str, Any]]) -> None:
    rows, colours = [], []
    for one in directories:
        if one["error"] is None:
            sizes = (size_text(one[name]) for name in ("size_bytes", "usable_bytes", "total_bytes"))
            state = ("online", str(len(one["replicas"])), *sizes)
        else:
            state = ("failed", "-", "-", "-", "-")
        rows.append((str(one["broker"]), one["path"], *state))
        colours.append(("", "", "green" if one["error"] is None else "red", "", "", "", ""))
    head = ("BROKER", "DIRECTORY", "STATE", "REPLICAS", "SIZE", "FREE", "VOLUME")
    print_table(head, rows, colours)


def _replicas(directories: Sequence[dict[str, Any]]) -> list[dict[str, Any]]:
    for one in directories:
        if one["error"] is not None:
            _warn(
                f"{one['path']} of broker {one['broker']} has failed: its replicas are not listed"
            )
    return [one | replica for one in directories for replica in one["replicas"]]


def _print_offsets(replicas: Sequence[dict[str, Any]]) -> None:
    numbers = ("broker", "start_offset", "end_offset", "high_watermark", "last_epoch")
    rows = [
        (
            f"{replica['topic']}-{replica['partition']}",
            *(str(replica[name]) for name in numbers),
            ", ".join(replica["faults"]) or "-",
        )
        for replica in sorted(replicas, key=itemgetter("topic", "partition"))
        if "faults" in replica  # The copy of a moving replica has no log yet.
    ]
    print_table(("PARTITION", "BROKER", "START", "END", "COMMITTED", "LAST EPOCH", "FAULTS"), rows)


def _print_sizes(replicas: Sequence[dict[str, Any]]) -> None:
    rows = [
        (
            f"{one['topic']}-{one['partition']}",
            str(one["broker"]),
            size_text(one["size_bytes"]),
            str(one["offset_lag"]),
            one["path"] + (" (future)" if one["is_future"] else ""),
        )
        for one in sorted(replicas, key=lambda one: -one["size_bytes"])
    ]
    print_table(("PARTITION", "BROKER", "SIZE", "LAG", "DIRECTORY"), rows)


def _warn(message: str) -> None:
    warnings.warn(message, RuntimeWarning, stacklevel=2)
