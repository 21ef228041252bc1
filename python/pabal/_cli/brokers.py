"""``pabal cluster describe`` and ``elect-leaders``: a cluster's brokers, and what they lead."""

import warnings
from argparse import Namespace
from collections import Counter
from typing import Any

from pabal._base.arguments import address_text
from pabal._base.plurals import counted
from pabal._cli.connection import connected, nearest_topic
from pabal._cli.parser import CommandParser, node_id, topic_partitions
from pabal._cli.terminal import coloured, confirm, print_error, print_json, print_table, printable
from pabal._client import requests
from pabal._client.requests import Client
from pabal.errors import (
    ClusterAuthorizationFailedError,
    ElectionNotNeededError,
    KafkaError,
    PabalError,
    UnsupportedVersionError,
)

__all__ = ["add_broker_commands"]

_CONTROLLER_SECONDS = 5


def add_broker_commands(parser: CommandParser) -> None:
    """Add these subcommands to ``pabal cluster``."""
    parser.add_request(
        "describe", "print the brokers of any cluster, and their replicas", _describe
    )
    elect = parser.add_request("elect-leaders", "make the preferred replicas the leaders", _elect)
    elect.add_argument(
        "topics",
        nargs="*",
        metavar="TOPIC[:PARTITION,...]",
        help="the partitions that get a new leader; default: all",
    )
    elect.add_argument(
        "--unclean",
        action="store_true",
        help="where there is no leader, elect the most complete replica; records may be lost",
    )
    elect.add_argument(
        "--replica", type=node_id, metavar="BROKER", help="with --unclean, elect this one instead"
    )


def _describe(options: Namespace) -> int:
    with connected(options) as admin:
        cluster = _description(admin)
        _warn_without_controller(admin.within(min(options.timeout, _CONTROLLER_SECONDS)))
    if options.json:
        return print_json(cluster)
    print(coloured(printable(f"cluster {cluster['cluster_id']}"), "bold"))
    rows, colours = [], []
    for broker in cluster["brokers"]:
        names = ("id", "address", "rack", "state", "leaders", "replicas", "out_of_sync")
        rows.append(["-" if broker[name] is None else str(broker[name]) for name in names])
        state = "green" if broker["state"] == "active" else "red"
        colours.append(("", "", "", state, "", "", "yellow" if broker["out_of_sync"] else ""))
    head = ("BROKER", "ADDRESS", "RACK", "STATE", "LEADERS", "REPLICAS", "OUT OF SYNC")
    print_table(head, rows, colours)
    print(
        f"{counted(cluster['partitions'], 'partition')}, {cluster['under_replicated']} "
        f"under-replicated, {cluster['leaderless']} without a leader"
    )
    return 0


def _warn_without_controller(admin: Client) -> None:
    """Only the active controller fences brokers, so without one, dead brokers look active."""
    try:
        requests.quorum.describe(admin)
    except ClusterAuthorizationFailedError, UnsupportedVersionError:
        return
    except KafkaError:
        message = "no active controller answers, so this may be out of date"
        warnings.warn(message, RuntimeWarning, stacklevel=1)


def _description(admin: Client) -> dict[str, Any]:
    """A cluster as ``--json`` prints it."""
    cluster = requests.cluster.describe_registered(admin)
    listed = {
        one.id: (
            address_text(one.host, one.port),
            one.rack,
            "fenced" if one.is_fenced else "active",
        )
        for one in cluster.brokers
    }
    states = [one for topic in requests.topics.describe_all(admin) for one in topic.partitions]
    leaders = Counter(one.leader for one in states)
    held = Counter(broker for one in states for broker in one.replicas)
    behind = [set(one.replicas) - set(one.isr) for one in states]
    out_of_sync = Counter(broker for brokers in behind for broker in brokers)
    brokers = []
    for broker in sorted(listed.keys() | held.keys()):
        address, rack, state = listed.get(broker, (None, None, "absent"))
        brokers.append(
            {
                "id": broker,
                "address": address,
                "rack": rack,
                "state": state,
                "leaders": leaders[broker],
                "replicas": held[broker],
                "out_of_sync": out_of_sync[broker],
            }
        )
    return {
        "cluster_id": cluster.cluster_id,
        "brokers": brokers,
        "partitions": len(states),
        "under_replicated": sum(map(bool, behind)),
        "leaderless": leaders[-1],
    }


def _elect(options: Namespace) -> int:
    if options.replica is not None and not options.unclean:
        raise PabalError("--replica chooses the winner of an unclean election: add --unclean")
    with connected(options) as admin:
        wanted = _partitions(admin, options) if options.topics else None
        if options.unclean:
            message = "an unclean election loses the records that the new leader lacks"
            warnings.warn(message, RuntimeWarning, stacklevel=1)
            confirm()
        outcomes = requests.replicas.elect_leaders(
            admin, wanted, unclean=options.unclean, replica=options.replica
        )
    elected = sorted(one for one, error in outcomes.items() if error is None)
    failed = [
        {"topic": topic, "partition": index, "error": str(error)}
        for (topic, index), error in sorted(outcomes.items())
        if error and not isinstance(error, ElectionNotNeededError)
    ]
    if options.json:
        partitions = [{"topic": topic, "partition": index} for topic, index in elected]
        print_json({"elected": partitions, "failed": failed})
    else:
        for topic, index in elected:
            print(f"{topic}-{index} has a new leader")
        if not elected and not failed:
            print("no election is needed")
    for one in failed:
        print_error(printable(f"{one['topic']}-{one['partition']}: {one['error']}"))
    return 1 if failed else 0


def _partitions(admin: Client, options: Namespace) -> list[tuple[str, int]]:
    found: set[tuple[str, int]] = set()
    for topic, indexes in map(topic_partitions, options.topics):
        with nearest_topic(admin, topic):
            existing = range(len(requests.topics.describe(admin, topic).partitions))
        for index in indexes or existing:
            if index not in existing:
                size = counted(len(existing), "partition")
                raise PabalError(f"there is no partition {topic}-{index}: {topic} has {size}")
            found.add((topic, index))
    return sorted(found)
