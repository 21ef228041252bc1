"""``pabal cluster``: starts, shows and stops clusters in the background.

Its subcommands for any cluster, which take an address instead of a name, have modules of their own.
"""

from __future__ import annotations

import shlex
import sys
from argparse import Namespace
from contextlib import closing
from typing import Any

from pabal._base.real_time import attempts, monotonic
from pabal._cli.background import (
    BackgroundBroker,
    BackgroundCluster,
    clusters,
    locked,
    with_absolute_paths,
)
from pabal._cli.background_registry import BackgroundRegistry
from pabal._cli.brokers import add_broker_commands
from pabal._cli.check import add_check_command
from pabal._cli.equipment import (
    add_equipment_options,
    add_variable_option,
    create_topics,
    passwords_of,
    variables_for,
)
from pabal._cli.give_up import add_give_up_command
from pabal._cli.log_dirs import add_log_dirs_command
from pabal._cli.parser import CommandParser, broker_count, node_id, port, settings_in
from pabal._cli.terminal import print_json, print_table
from pabal._protocol.like_kafka import RELEASE_SETTING
from pabal._protocol.properties import broker_properties
from pabal.errors import PabalError
lazy from pabal.admin._admin import Admin
lazy from pabal.cluster._client_settings import settings_for
lazy from pabal.cluster._defaults import operating_client_id
lazy from pabal.cluster._limits import updated
lazy from pabal.cluster._racks import rack_names

__all__ = ["add_options"]

_PORT = 9092  # Where clients connect by default.
_REGISTRY_PORT = 8081
_STOP_SECONDS = 30.0  # After a failed start, which may have used up --timeout.


def add_options(parser: CommandParser) -> None:
    """Add the subcommands of ``pabal cluster``."""
    up = parser.add_command("up", "start a cluster, or its stopped brokers, in the background")
    up.add_result_options(_up)
    _add_name(up)
    up.add_argument(
        "-n",
        "--brokers",
        type=broker_count,
        metavar="COUNT",
        help="the number of brokers; default: 1",
    )
    up.add_argument(
        "--racks",
        metavar="NAME,…",
        help="the names of racks, which are given to the brokers in turn",
    )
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
    add_equipment_options(up)
    up.add_argument(
        "--registry-port",
        type=port,
        metavar="PORT",
        help="the schema registry's port; default: 8081 if the first broker has port 9092, "
        "otherwise a free one",
    )
    up.add_argument(
        "--faults", action="store_true", help="accept pabal fault, until the cluster is shut down"
    )

    status = parser.add_command(
        "status", "print which background brokers are running; the exit status is 1 if one is not"
    )
    status.add_result_options(_status)
    status.add_argument(
        "cluster_names",
        nargs="*",
        metavar="CLUSTER",
        help="the background clusters' names; default: all",
    )
    status.add_argument("--names", action="store_true", help="print only the clusters' names")

    down = parser.add_command("down", "shut a cluster down and keep its data")
    down.add_result_options(_down)
    _add_name(down)
    down.add_argument("--delete", action="store_true", help="delete its data")

    env = parser.add_command("env", "print a background cluster's address and login for a shell")
    env.add_result_options(_env)
    _add_name(env)
    env.add_argument(
        "--user", metavar="NAME", help="the user whose login is printed; default: the first"
    )
    add_variable_option(env)

    for name, text, run in (
        ("kill", "end one background broker by SIGKILL, as in a crash", _kill),
        ("start", "start one background broker again", _start),
    ):
        command = parser.add_command(name, text)
        command.add_result_options(run)
        _add_name(command)
        command.add_argument("broker", type=node_id, metavar="BROKER", help="the broker's id")

    add_broker_commands(parser)
    add_check_command(parser)
    add_give_up_command(parser)
    add_log_dirs_command(parser)


def _add_name(parser: CommandParser) -> None:
    parser.add_argument(
        "name",
        nargs="?",
        default="default",
        metavar="CLUSTER",
        help="the background cluster's name; without one, the cluster named default",
    )


def _up(options: Namespace) -> int:
    config = with_absolute_paths(broker_properties(settings_in(options.config)))
    with locked():
        is_new = options.name not in clusters()
        if is_new:
            cluster = BackgroundCluster.create(
                options.name,
                1 if options.brokers is None else options.brokers,
                _PORT if options.port is None else options.port,
                options.data_dir,
                config,
                tls=options.tls,
                passwords=passwords_of(options, {}),
                like_kafka=options.like_kafka,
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
            if is_new and cluster.passwords:
                _add_users(cluster, options.timeout)
            if options.topic:
                with closing(cluster.connect()) as client:
                    create_topics(client.within(options.timeout), options.topic)
            if cluster.registry or options.registry or options.registry_port is not None:
                _start_registry(cluster, options.registry_port, options.timeout)
        except BaseException:
            if is_new:
                cluster.stop(_STOP_SECONDS)
                cluster.forget()
            raise
    if options.json:
        return print_json(_document(cluster))
    print(f"{options.name} runs: {cluster.bootstrap_servers}")
    if cluster.registry is not None:
        print(f"schema registry at {cluster.registry.url}")
    if cluster.tls or cluster.passwords:
        print(f'to connect, run: eval "$(pabal cluster env {options.name})"')
    return 0


def _add_users(cluster: BackgroundCluster, timeout: float) -> None:
    """Return when every broker knows the users."""
    def connect(*brokers: BackgroundBroker) -> Admin:
        login = settings_for("pabal", cluster.own_login(*brokers))
        return Admin(**login, client_id=operating_client_id(cluster.config))

    deadline = monotonic() + timeout
    with connect() as admin:
        for user, password in cluster.passwords.items():
            admin.set_user(user, password, timeout=timeout)

    def has_users(admin: Admin) -> bool:
        found = admin.describe_users(timeout=timeout)  # Each has two SCRAM mechanisms.
        return all(len(found.get(user, ())) == 2 for user in cluster.passwords)

    for broker in cluster.brokers:
        with connect(broker) as admin:
            if not any(has_users(admin) for _ in attempts(deadline)):
                raise TimeoutError(f"broker {broker.id} did not update its users in time")


def _start_registry(cluster: BackgroundCluster, wanted_port: int | None, timeout: float) -> None:
    usual_port = _REGISTRY_PORT if cluster.brokers[0].port == _PORT else 0
    registry = cluster.registry or BackgroundRegistry(usual_port)
    if not registry.is_running:
        registry.port = registry.port if wanted_port is None else wanted_port
        has_users = bool(cluster.passwords)
        registry.start(cluster.folder, cluster.own_login(), timeout, has_users=has_users)
        cluster.registry = registry
        cluster.save()
    elif wanted_port not in (None, 0, registry.port):
        raise PabalError(
            f"the registry is running at {registry.url}: to change its port, first run "
            f"pabal cluster down {cluster.name}"
        )


def _assign_racks(cluster: BackgroundCluster, names: str) -> None:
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
    if options.like_kafka and not cluster.is_like_kafka:
        raise PabalError(f"cluster {name} exists: --like-kafka can only be set for a new cluster")
    if isinstance(options.like_kafka, str):  # Like any setting, it can change while all are down.
        config = {RELEASE_SETTING: options.like_kafka} | config
    passwords = passwords_of(options, cluster.passwords)
    if (options.tls and not cluster.tls) or passwords.items() - cluster.passwords.items():
        raise PabalError(
            f"cluster {name} exists with other users or without TLS: --user and --tls can only "
            "be set for a new cluster"
        )
    if (config := updated(cluster.config, config)) != cluster.config:
        if any(broker.is_running for broker in cluster.brokers):
            raise PabalError(
                f"cluster {name} is running with other settings: to change them, first run "
                f"pabal cluster down {name}"
            )
        cluster.config = config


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
        processes = [
            (str(one.id), one.address, one.is_running, one.pid, one.directory)
            for one in cluster.brokers
        ]
        if registry := cluster.registry:
            processes.append(("registry", registry.url, registry.is_running, registry.pid, ""))
        for name, address, is_running, pid, directory in processes:
            state = ("runs", str(pid)) if is_running else ("down", "–")
            rows.append((cluster.name, name, address, *state, directory))
            colours.append(("", "", "", "green" if state[0] == "runs" else "red", "", ""))
    print_table(("CLUSTER", "BROKER", "ADDRESS", "STATE", "PID", "DIRECTORY"), rows, colours)


def _down(options: Namespace) -> int:
    with locked():
        cluster = BackgroundCluster.load(options.name)
        stopped = cluster.stop(options.timeout)
        kept = cluster.delete() if options.delete else []
    for folder in kept:
        print(f"{folder} stays, because another cluster has its data there", file=sys.stderr)
    if options.json:
        return print_json({"name": options.name, "ended": [broker.id for broker in stopped]})
    state = "is down" if stopped else "was down"
    outcome = ", and forgotten" if kept else ", its data are deleted" if options.delete else ""
    print(f"{options.name} {state}{outcome}")
    return 0


def _env(options: Namespace) -> int:
    cluster = BackgroundCluster.load(options.name)
    settings = settings_for("librdkafka", cluster.login(options.user))
    registry_url = cluster.registry.url_with_login if cluster.registry else None
    variables = variables_for(options, settings, registry_url)
    if options.json:
        return print_json(variables)
    for name, value in variables.items():
        print(f"export {name}={shlex.quote(value)}")
    return 0


def _kill(options: Namespace) -> int:
    with locked():
        cluster = BackgroundCluster.load(options.name)
        cluster.broker(options.broker).kill(options.timeout)
    return _print_change(options, cluster, "is down")


def _start(options: Namespace) -> int:
    with locked():
        cluster = BackgroundCluster.load(options.name)
        started = cluster.start(options.timeout, cluster.broker(options.broker))
    return _print_change(options, cluster, "runs" if started else "was running")


def _print_change(options: Namespace, cluster: BackgroundCluster, state: str) -> int:
    if options.json:
        return print_json(_document(cluster))
    note = "" if cluster.has_majority else "; the cluster needs more than half of its brokers"
    print(f"broker {options.broker} of {cluster.name} {state}{note}")
    return 0


def _document(cluster: BackgroundCluster) -> dict[str, Any]:
    """A cluster as ``--json`` prints it."""
    return {
        "name": cluster.name,
        "cluster_id": cluster.cluster_id,
        "bootstrap_servers": cluster.bootstrap_servers,
        **({"registry_url": cluster.registry.url} if cluster.registry else {}),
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
