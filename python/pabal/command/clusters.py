"""``pabal cluster``: starts, shows and stops clusters in the background.

Its subcommands for any cluster, which take an address instead of a name, have modules of their own.
"""

from __future__ import annotations

from argparse import Namespace
from typing import Any

from pabal._base.properties import broker_properties
from pabal.command.background import BackgroundCluster, clusters, locked
from pabal.command.brokers import add_broker_commands
from pabal.command.check import add_check_command
from pabal.command.log_dirs import add_log_dirs_command
from pabal.command.parser import CommandParser, broker_count, name_value_pairs, port
from pabal.command.terminal import print_json, print_table
from pabal.errors import PabalError

__all__ = ["add_options"]

_PORT = 9092  # Where clients connect by default.


def add_options(parser: CommandParser) -> None:
    """Add the subcommands of ``pabal cluster``."""
    up = parser.add_command("up", "start a cluster, or its stopped brokers, in the background")
    up.add_result_options(_up)
    up.add_argument(
        "name", nargs="?", default="default", metavar="CLUSTER", help="default: default"
    )
    up.add_argument("-n", "--brokers", type=broker_count, metavar="COUNT", help="default: 1")
    up.add_argument("--racks", metavar="NAME,…", help="racks, which the brokers take in turn")
    up.add_argument(
        "-p",
        "--port",
        type=port,
        help="port of the first broker, the others use the next ones; default: 9092; "
        "0 chooses free ports",
    )
    up.add_argument(
        "--data-dir",
        metavar="DIRECTORY",
        help="directory of the brokers' logs; default: in $XDG_STATE_HOME/pabal",
    )
    up.add_argument(
        "-c",
        "--config",
        action="append",
        default=[],
        metavar="NAME=VALUE",
        help="a property of the brokers, e.g. num.partitions=3; repeatable",
    )
    up.add_argument(
        "--faults", action="store_true", help="accept pabal fault, until the cluster is shut down"
    )

    status = parser.add_command(
        "status", "print which background brokers are running; the exit status is 1 if one is not"
    )
    status.add_result_options(_status)
    status.add_argument("cluster_names", nargs="*", metavar="CLUSTER", help="default: all")
    status.add_argument("--names", action="store_true", help="print only the clusters' names")

    down = parser.add_command("down", "shut a cluster down and keep its data")
    down.add_result_options(_down)
    down.add_argument(
        "name", nargs="?", default="default", metavar="CLUSTER", help="default: default"
    )
    down.add_argument("--delete", action="store_true", help="delete its data")

    add_broker_commands(parser)
    add_check_command(parser)
    add_log_dirs_command(parser)


def _up(options: Namespace) -> int:
    config = broker_properties(dict(name_value_pairs(options.config)))
    with locked():
        is_new = options.name not in clusters()
        if is_new:
            cluster = BackgroundCluster.create(
                options.name,
                1 if options.brokers is None else options.brokers,
                _PORT if options.port is None else options.port,
                options.data_dir,
                config,
            )
            if options.racks is not None:
                _assign_racks(cluster, options.racks)
        else:
            cluster = BackgroundCluster.load(options.name)
            _reconfigure(cluster, options, config)
        if not any(broker.is_running for broker in cluster.brokers):
            cluster.accept_faults(options.faults)
        elif options.faults and not cluster.accepts_faults:
            raise PabalError(
                f"cluster {cluster.name} is running without --faults: first run "
                f"pabal cluster down {cluster.name}"
            )
        try:
            cluster.start(options.timeout)
        except BaseException:
            if is_new:
                cluster.forget()
            raise
    if options.json:
        return print_json(_document(cluster))
    print(f"{options.name} runs: {cluster.bootstrap_servers}")
    return 0


def _assign_racks(cluster: BackgroundCluster, names: str) -> None:
    from pabal.cluster.racks import rack_names

    try:
        racks = rack_names([name.strip() for name in names.split(",")], len(cluster.brokers))
    except ValueError as error:
        raise PabalError(str(error)) from error
    for broker, rack in zip(cluster.brokers, racks, strict=True):
        broker.rack = rack


def _reconfigure(cluster: BackgroundCluster, options: Namespace, config: dict[str, str]) -> None:
    """Apply the options of ``up`` to a cluster that exists, as far as that is possible."""
    name, brokers = cluster.name, len(cluster.brokers)
    if options.brokers not in (None, brokers):
        raise PabalError(
            f"cluster {name} exists with --brokers {brokers}: to create it anew, first run "
            f"pabal cluster down {name} --delete"
        )
    if options.port is not None or options.data_dir is not None:
        raise PabalError(
            f"cluster {name} exists: --port and --data-dir can only be set for a new cluster"
        )
    if options.racks is not None:
        raise PabalError(f"cluster {name} exists: --racks can only be set for a new cluster")
    if config.items() - cluster.config.items():
        if any(broker.is_running for broker in cluster.brokers):
            raise PabalError(
                f"cluster {name} is running with other settings: to change them, first run "
                f"pabal cluster down {name}"
            )
        cluster.config.update(config)


def _status(options: Namespace) -> int:
    found = [BackgroundCluster.load(name) for name in options.cluster_names or clusters()]
    if options.names:
        for cluster in found:
            print(cluster.name)
    elif options.json:
        print_json([_document(cluster) for cluster in found])
    elif found:
        _print_status(found)
    return 0 if all(cluster.is_running for cluster in found) else 1


def _print_status(found: list[BackgroundCluster]) -> None:
    rows, colours = [], []
    for cluster in found:
        for broker in cluster.brokers:
            state = ("runs", str(broker.pid)) if broker.is_running else ("down", "–")
            rows.append((cluster.name, str(broker.id), broker.address, *state, broker.directory))
            colours.append(("", "", "", "green" if state[0] == "runs" else "red", "", ""))
    print_table(("CLUSTER", "BROKER", "ADDRESS", "STATE", "PID", "DIRECTORY"), rows, colours)


def _down(options: Namespace) -> int:
    with locked():
        cluster = BackgroundCluster.load(options.name)
        stopped = cluster.stop(options.timeout)
        if options.delete:
            cluster.delete()
    if options.json:
        return print_json({"name": options.name, "ended": [broker.id for broker in stopped]})
    state = "is down" if stopped else "was down"
    print(f"{options.name} {state}{', its data are deleted' if options.delete else ''}")
    return 0


def _document(cluster: BackgroundCluster) -> dict[str, Any]:
    """A cluster as ``--json`` prints it."""
    return {
        "name": cluster.name,
        "cluster_id": cluster.cluster_id,
        "bootstrap_servers": cluster.bootstrap_servers,
        "brokers": [
            {
                "id": broker.id,
                "address": broker.address,
                "running": broker.is_running,
                "pid": broker.pid if broker.is_running else None,
                "directory": broker.directory,
                "log": str(cluster.log(broker)),
            }
            for broker in cluster.brokers
        ],
    }
