"""``pabal topic``: creates, lists, describes, alters, clears and deletes topics."""

from __future__ import annotations

from argparse import Namespace
from typing import Any

from pabal._base.plurals import counted
from pabal._cli.connection import (
    connected,
    nearest_topic,
    security_settings,
    servers_of,
    user_errors,
)
from pabal._cli.deleted_topics import add_undelete_command, list_deleted
from pabal._cli.parser import CommandParser, partition_count, replication_factor, settings_in
from pabal._cli.text_serializers import add_registry_option, registry_of
from pabal._client import requests
from pabal._client.requests import Client
from pabal.errors import (
    InvalidConfigError,
    LeaderNotAvailableError,
    TopicAlreadyExistsError,
)
lazy from pabal._cli.configs import with_nearest_setting
lazy from pabal._cli.terminal import coloured, print_descriptions, print_json, print_table
lazy from pabal._partitioning.backlogs import TO_THE_END
lazy from pabal._partitioning.examination import LIMIT, examination_of
lazy from pabal._protocol.partitions import TopicPartition
lazy from pabal._protocol.properties import property_texts, with_retention
lazy from pabal.tables._clearing import clear
lazy from pabal.tables._reading.scan import Scan

__all__ = ["add_options"]


def add_options(parser: CommandParser) -> None:
    """Add the subcommands of ``pabal topic``."""
    create = parser.add_request("create", "create a topic", _create)
    create.add_argument("name", metavar="TOPIC")
    create.add_argument(
        "-p",
        "--partitions",
        type=partition_count,
        default=-1,
        metavar="COUNT",
        help="the number of partitions; default: the brokers' num.partitions",
    )
    create.add_argument(
        "-r",
        "--replication-factor",
        type=replication_factor,
        default=-1,
        metavar="COUNT",
        help="the replicas of each partition; default: the brokers' default.replication.factor",
    )
    create.add_argument(
        "-c",
        "--config",
        action="append",
        default=[],
        metavar="NAME=VALUE",
        help="a setting of the topic, e.g. retention.ms=-1; repeatable",
    )
    _add_retention(create)
    create.add_argument(
        "--if-not-exists",
        action="store_true",
        help="accept an existing topic, unless it keeps less than you ask for",
    )

    listing = parser.add_request("list", "print the names of all topics", _list)
    listing.add_argument(
        "--deleted", action="store_true", help="list the deleted topics that can be undeleted"
    )

    describe = parser.add_request(
        "describe", "print the partitions of topics, and the settings made on them", _describe
    )
    describe.add_argument("names", nargs="+", metavar="TOPIC")

    keys = parser.add_request(
        "keys", "print the partitioner of a topic, and the keys in several partitions", _keys
    )
    keys.add_argument("name", metavar="TOPIC")
    keys.add_argument(
        "-p",
        "--partitions",
        type=partition_count,
        metavar="COUNT",
        help="a planned number of partitions; also print the groups that have unread records "
        "whose keys would then move",
    )
    keys.add_argument(
        "--partitioner",
        metavar="NAME",
        help="the producers' partitioner; default: the one that matches the records",
    )
    keys.add_argument(
        "--limit",
        type=int,
        metavar="COUNT",
        help="the most records to read; a larger topic is sampled; default: a million",
    )
    add_registry_option(keys, "to compare keys by their values")

    alter: CommandParser = parser.add_request(
        "alter", "add partitions, or change the retention", lambda options: _alter(alter, options)
    )
    alter.add_argument("name", metavar="TOPIC")
    alter.add_argument(
        "-p",
        "--partitions",
        type=partition_count,
        metavar="COUNT",
        help="the new total; adding partitions moves keys",
    )
    _add_retention(alter)

    clear = parser.add_request("clear", "delete all records of topics, even compacted ones", _clear)
    clear.add_argument("names", nargs="+", metavar="TOPIC")

    delete = parser.add_request("delete", "delete topics and their records", _delete)
    delete.add_argument("names", nargs="+", metavar="TOPIC")
    for command in (alter, clear, delete):
        command.add_argument(
            "--force",
            action="store_true",
            help="also if the brokers or a service keep their state in the topic",
        )
    add_undelete_command(parser)


def _add_retention(parser: CommandParser) -> None:
    parser.add_argument("--retention", metavar="AGE", help="how long records are kept, e.g. 7d")


def _create(options: Namespace) -> int:
    configs = property_texts(settings_in(options.config), "--config")
    if options.retention is not None:
        configs = _with_retention(configs, options.retention, None)
    with connected(options) as admin:
        if options.retention is not None:
            with user_errors():
                requests.existing_topics.check_retention(
                    admin, options.name, configs, exist_ok=options.if_not_exists
                )
        try:
            requests.topics.create(
                admin, options.name, options.partitions, options.replication_factor, configs
            )
        except TopicAlreadyExistsError as error:
            if not options.if_not_exists:
                raise TopicAlreadyExistsError(
                    f"topic {options.name} already exists; use --if-not-exists to ignore this"
                ) from error
            existing = requests.topics.describe(admin, options.name)
            requests.existing_topics.check_keeps(
                admin, existing, options.replication_factor, configs
            )
        except InvalidConfigError as error:
            raise with_nearest_setting(error, "topic", configs) from error
        topic = requests.topics.describe(admin, options.name)
    partitions = len(topic.partitions)
    if options.json:
        return print_json({"name": options.name, "id": topic.id, "partitions": partitions})
    print(f"{options.name} has {counted(partitions, 'partition')}")
    return 0


def _list(options: Namespace) -> int:
    if options.deleted:
        return list_deleted(options)
    with connected(options) as admin:
        topics = admin.topic_ids().items()
    if options.json:
        return print_json([{"name": name, "id": topic_id} for name, topic_id in topics])
    for name, _ in topics:
        print(name)
    return 0


def _describe(options: Namespace) -> int:
    with connected(options) as admin:
        described = [_description(admin, name) for name in options.names]
    return print_descriptions(described, _print_description, as_json=options.json)


def _description(admin: Client, name: str) -> dict[str, Any]:
    """A topic as ``--json`` prints it."""
    with nearest_topic(admin, name):
        topic = requests.topics.describe(admin, name)
    partitions = [TopicPartition(name, one.index) for one in topic.partitions]
    spans = requests.offsets.spans(admin, partitions).all(LeaderNotAvailableError)
    starts = {index: span.start for (_, index), span in spans.items()}
    ends = {index: span.end for (_, index), span in spans.items()}
    configs = requests.configs.describe(admin, "topic", name)
    return {
        "name": name,
        "id": topic.id,
        "config": {key: one.value for key, one in configs.items() if one.source == "topic"},
        "partitions": [
            {
                "partition": one.index,
                "leader": one.leader,
                "leader_epoch": one.leader_epoch,
                "replicas": one.replicas,
                "isr": one.isr,
                "log_start_offset": starts.get(one.index),
                "log_end_offset": ends.get(one.index),
            }
            for one in topic.partitions
        ],
    }


def _print_description(topic: dict[str, Any]) -> None:
    print(coloured(f"{topic['name']}  {topic['id']}", "bold"))
    for key, value in topic["config"].items():
        print(f"  {key}={value}")
    rows, colours = [], []
    for partition in topic["partitions"]:
        has_leader = partition["leader"] >= 0
        is_in_sync = len(partition["isr"]) == len(partition["replicas"])
        offsets = (partition["log_start_offset"], partition["log_end_offset"])
        rows.append(
            (
                str(partition["partition"]),
                str(partition["leader"]) if has_leader else "none",
                ",".join(map(str, partition["replicas"])),
                ",".join(map(str, partition["isr"])),
                *("–" if offset is None else str(offset) for offset in offsets),
            )
        )
        colours.append(
            ("", "" if has_leader else "red", "", "" if is_in_sync else "yellow", "", "")
        )
    head = ("PARTITION", "LEADER", "REPLICAS", "IN SYNC", "LOG START", "LOG END")
    print_table(head, rows, colours)


def _keys(options: Namespace) -> int:
    login = {"bootstrap_servers": servers_of(options), **security_settings(options)}
    reading = TO_THE_END | {"timeout": options.timeout, "registry": registry_of(options)}
    limit = LIMIT if options.limit is None else options.limit
    with connected(options) as admin, nearest_topic(admin, options.name), user_errors():
        scan = Scan(options.name, login, None, reading, lambda: admin)
        found = examination_of(admin, scan, options.partitions, options.partitioner, limit)
    if not options.json:
        print(found)
        return 0
    keys = {
        name: {key.decode(errors="backslashreplace"): at for key, at in vars(found)[name].items()}
        for name in ("split_keys", "hot_keys")
    }
    backlogs = [backlog._asdict() for backlog in found.backlogs]
    return print_json(vars(found) | keys | {"backlogs": backlogs})


def _with_retention(configs: dict[str, str], retention: str, policy: str | None) -> dict[str, str]:
    with user_errors():
        return property_texts(with_retention(configs, retention, policy), "--config")


def _alter(parser: CommandParser, options: Namespace) -> int:
    given = {"partitions": options.partitions, "retention": options.retention}
    if not (changes := {name: value for name, value in given.items() if value is not None}):
        parser.error("one of --partitions and --retention is required")
    with connected(options) as admin, nearest_topic(admin, options.name):
        if "partitions" in changes:
            requests.own_topics.guard(admin, "add partitions to", [options.name], options.force)
        if "retention" in changes:
            policy = requests.configs.describe(admin, "topic", options.name)["cleanup.policy"]
            configs = _with_retention({}, options.retention, policy.value)
            requests.configs.alter(admin, "topic", options.name, configs)
        if "partitions" in changes:
            requests.topics.add_partitions(admin, options.name, options.partitions)
    if options.json:
        return print_json({"name": options.name, **changes})
    if "retention" in changes:
        print(f"{options.name} keeps records for {options.retention}")
    if "partitions" in changes:
        print(f"{options.name} has {counted(options.partitions, 'partition')}")
    return 0


def _clear(options: Namespace) -> int:
    with connected(options) as admin:
        requests.own_topics.guard(admin, "clear", options.names, options.force)
        for name in options.names:  # With a misspelled name, no topic is cleared.
            with nearest_topic(admin, name):
                requests.topics.describe(admin, name)
        for name in options.names:
            clear(admin, name, options.timeout, force=options.force)
            if not options.json:
                print(f"cleared {name}")
    return print_json({"cleared": options.names}) if options.json else 0


def _delete(options: Namespace) -> int:
    with connected(options) as admin:
        requests.own_topics.guard(admin, "delete", options.names, options.force)
        for name in options.names:
            with nearest_topic(admin, name):
                requests.topics.delete(admin, name)
            if not options.json:
                print(f"deleted {name}")
    return print_json({"deleted": options.names}) if options.json else 0
