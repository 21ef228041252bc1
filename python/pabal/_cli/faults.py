"""``pabal fault``: sets and ends faults on a local cluster that was started with ``--faults``."""

import os
import socket
from argparse import Namespace
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext
from functools import cached_property
from typing import Any

from pabal._base.plurals import counted
from pabal._cli.background import BackgroundCluster, locked
from pabal._cli.fault_socket import VARIABLE, RunTarget
from pabal._cli.parser import CommandParser, count, node_id, offset, partition, seconds
from pabal._cli.terminal import print_json, print_table
from pabal._client.requests import Client
from pabal.cluster._faults import Fault, Request, on_coordinators, on_disks, on_network, on_requests
from pabal.cluster._faults.catalog import short_name
from pabal.cluster._faults.requests import select_requests
from pabal.cluster._faults.table import FaultTable
from pabal.cluster._faults.target import FaultTarget
from pabal.errors import PabalError

__all__ = ["add_options"]


class _Target:
    """A cluster in the background, as a `FaultTarget`."""

    has_chosen_id = False

    def __init__(self, name: str) -> None:
        try:
            self._cluster = BackgroundCluster.load(name)
        except PabalError as error:
            raise PabalError(f"{error}; under pabal run, write pabal run --faults") from None
        self.brokers = self._cluster.brokers
        if not self._cluster.accepts_faults:
            raise PabalError(
                f"cluster {name} was not started to accept faults: run pabal cluster down {name}, "
                f"and then pabal cluster up {name} --faults"
            )
        if not any(broker.is_running for broker in self.brokers):
            raise PabalError(
                f"cluster {name} is down: start it with pabal cluster up {name} --faults"
            )
        with self._cluster.fault_file.open("r+b") as opened:
            self.fault_table = FaultTable(opened, lambda: self.brokers, self._wake_brokers)

    def _wake_brokers(self) -> None:
        for broker in self.brokers:
            broker.apply_faults()

    @cached_property
    def _admin(self) -> Client:
        return self._cluster.connect()

    def admin(self) -> Client:
        return self._admin

    def connect_to(self, broker_id: int) -> Client:
        return self._cluster.connect(self._cluster.broker(broker_id))


@contextmanager
def _opened(name: str | None, *, writes: bool) -> Iterator[FaultTarget]:
    if name is None and (path := os.environ.get(VARIABLE)):
        with socket.socket(socket.AF_UNIX) as connection:
            yield RunTarget(connection, path)
    else:
        # The table has one writer at a time, and no broker may be starting when it gets a signal.
        with locked() if writes else nullcontext():
            yield _Target(name or "default")


def _fault(cluster: FaultTarget, number: int) -> Fault:
    faults = {fault.id: fault for fault in cluster.fault_table.active()}
    if number not in faults:
        known = f", only {', '.join(map(str, faults))}" if faults else ""
        raise PabalError(f"the cluster has no fault {number}{known}")
    return faults[number]


def _brokers(text: str) -> list[int]:
    return [node_id(word) for word in text.split(",")]


def _error(text: str) -> str | int:
    return int(text) if text.removeprefix("-").isdecimal() else text


# The options of the methods' arguments, and the arguments of each method. A name with dashes is an
# option, any other is positional.
_OPTIONS: dict[str, dict[str, Any]] = {
    "request": {"metavar": "REQUEST", "help": "such as Produce, Fetch or OffsetCommit"},
    "error": {"metavar": "ERROR", "type": _error, "help": "such as NotEnoughReplicas, or its code"},
    "duration": {"metavar": "DURATION", "type": seconds},
    "group": {"metavar": "GROUP", "help": "a group; NAME* selects all that begin with NAME"},
    "topic": {"metavar": "TOPIC", "help": "a topic; NAME* selects all that begin with NAME"},
    "transactional_id": {"metavar": "ID", "help": "a producer's transactional.id, or NAME*"},
    "client_id": {"metavar": "ID", "help": "a client.id, or NAME*"},
    "partition": {"metavar": "NUMBER", "type": partition, "help": "a partition's number"},
    "broker": {"metavar": "ID", "type": node_id, "help": "a broker's id"},
    "times": {"metavar": "COUNT", "type": count, "help": "affect only this many requests"},
    "records": {
        "metavar": "RECORDS",
        "type": count,
        "help": "the most records of a partition in a response",
    },
    "skip": {"metavar": "COUNT", "type": offset, "help": "let this many requests pass first"},
    "carried_out": {
        "action": "store_const",
        "const": True,
        "help": "let the request take effect despite the error",
    },
    "one": {"metavar": "ID,…", "type": _brokers, "help": "the ids of the brokers on one side"},
    "other": {
        "metavar": "ID,…",
        "type": _brokers,
        "help": "the ids of the brokers on the other side",
    },
    "one_way": {"action": "store_true", "help": "affect only traffic from the first side"},
}
_CLIENTS = "--client_id --broker"
_REQUESTS = f"--topic --partition --group --transactional_id {_CLIENTS} --times --skip"
_METHODS = {
    "fail": (f"request error {_REQUESTS} --carried_out", "answer requests with an error"),
    "lose_response": (f"request {_REQUESTS}", "carry a request out, and close its connection"),
    "delay_response": (f"request duration {_REQUESTS}", "carry requests out, and answer late"),
    "shorten_fetches": (
        f"records --topic --partition {_CLIENTS} --times --skip",
        "answer each fetch with few records",
    ),
    "fill_disk": ("--broker", "refuse records and commits, as with a full disk"),
    "stall_disk": ("--broker", "let the syncs of a disk hang"),
    "delay_disk": ("duration --broker", "slow the syncs of a disk"),
    "disconnect": (_CLIENTS, "reset the connections of clients"),
    "cut_clients": (_CLIENTS, "cut the network between clients and brokers"),
    "delay_clients": (f"duration {_CLIENTS}", "slow the network between clients and brokers"),
    "partition": ("one other --one_way", "cut the network between brokers"),
    "delay": ("duration --one --other --one_way", "slow the network between brokers"),
    "rebalance": ("group", "start a rebalance of a group"),
    "expel": ("group --client_id", "throw members out of a group"),
    "move_coordinator": ("--group --transactional_id", "move a coordinator to another broker"),
    "move_leader": ("topic partition", "move a partition's leader to another broker"),
    "fence": ("transactional_id", "fence a transactional producer"),
    "time_out_transaction": ("transactional_id", "abort a transaction as after its time-out"),
}
# What the number means that a method returns, in JSON and in words.
_RESULTS: dict[str, tuple[str, Callable[[int], str]]] = {
    "disconnect": ("connections", lambda number: f"{counted(number, 'connection')} reset"),
    "expel": ("members", lambda number: f"{counted(number, 'member')} thrown out"),
    "move_coordinator": ("broker", "moved to broker {}".format),
    "move_leader": ("broker", "moved to broker {}".format),
}
_WAITING = (*_RESULTS, "rebalance", "fence", "time_out_transaction")


def add_options(parser: CommandParser) -> None:
    """Add the subcommands of ``pabal fault``."""

    def add(name: str, text: str, arguments: str, run: Callable[..., int]) -> CommandParser:
        command = parser.add_command(name.replace("_", "-"), text)
        command.add_result_options(lambda options: _run(run, name, options))
        command.add_argument(
            "--cluster",
            metavar="CLUSTER",
            help="a background cluster's name; default: the cluster of pabal run --faults, "
            "or else the one named default",
        )
        for word in arguments.split():
            spelled = word.replace("_", "-") if word.startswith("--") else word
            command.add_argument(spelled, **_OPTIONS[word.removeprefix("--")])
        return command

    for method, (arguments, text) in _METHODS.items():
        add(method, text, arguments, _call)
    add("list", "print the faults that are set, and how often each has fired", "", _list)
    end = add("end", "end faults; the exit status is 1 if one has never fired", "", _end)
    end.add_argument(
        "ids",
        nargs="+",
        type=count,
        metavar="ID",
        help="the faults' ids, as pabal fault list shows them",
    )
    add("heal", "end all faults", "", _heal)
    filters = f"--topic --group --transactional_id {_CLIENTS}"
    requests = add("requests", "print the requests of applications", filters, _print_requests)
    requests.add_argument(
        "names",
        nargs="*",
        metavar="REQUEST",
        help="the kinds of requests, such as Produce; default: all",
    )
    requests.add_argument("--clear", action="store_true", help="clear the list after printing it")


def _run(run: Callable[..., int], name: str, options: Namespace) -> int:
    given = {key: one for key, one in vars(options).items() if key in _OPTIONS and one is not None}
    with _opened(options.cluster, writes=name not in ("list", "requests")) as cluster:
        try:
            return run(cluster, name, options, given)
        except (ValueError, TypeError, IndexError, RuntimeError) as error:
            raise PabalError(str(error)) from error


def _call(cluster: FaultTarget, method: str, options: Namespace, given: dict[str, Any]) -> int:
    limit = {"timeout": options.timeout} if method in _WAITING else {}
    module = next(
        one for one in (on_requests, on_network, on_disks, on_coordinators) if method in one.__all__
    )
    result = getattr(module, method)(cluster, **given, **limit)
    if isinstance(result, Fault):
        document, text = _document(result), f"fault {result.id} is set: {result.text}"
    elif method in _RESULTS:
        key, words = _RESULTS[method]
        document, text = {key: result}, words(result)
    else:
        document, text = {}, "done"
    if options.json:
        return print_json(document)
    print(text)
    return 0


def _document(fault: Fault) -> dict[str, Any]:
    return {"id": fault.id, "fault": fault.text, "fired": fault.fired}


def _print(faults: list[Fault], options: Namespace) -> None:
    if options.json:
        print_json([_document(fault) for fault in faults])
    elif faults:
        rows = [
            (str(one.id), "-" if one.fired is None else str(one.fired), one.text) for one in faults
        ]
        print_table(("ID", "FIRED", "FAULT"), rows)


def _list(cluster: FaultTarget, _name: str, options: Namespace, _given: object) -> int:
    _print(cluster.fault_table.active(), options)
    return 0


def _end(cluster: FaultTarget, _name: str, options: Namespace, _given: object) -> int:
    faults = [_fault(cluster, number) for number in options.ids]
    for fault in faults:
        fault.end()
    _print(faults, options)
    if idle := [str(fault.id) for fault in faults if fault.fired == 0]:
        raise PabalError(f"fault {', '.join(idle)} has ended, but never fired")
    return 0


def _heal(cluster: FaultTarget, _name: str, options: Namespace, _given: object) -> int:
    faults = cluster.fault_table.active()
    cluster.fault_table.end_all()
    _print(faults, options)
    return 0


def _print_requests(
    cluster: FaultTarget, _name: str, options: Namespace, given: dict[str, Any]
) -> int:
    requests = select_requests(cluster, options.names, **given)
    if options.clear:
        cluster.fault_table.file.start_log()
    if options.json:
        return print_json([_request_document(request) for request in requests])
    print(requests)
    return 0


def _request_document(request: Request) -> dict[str, Any]:
    return {
        **request._asdict(),
        "offsets": [
            {"topic": topic, "partition": index, "offset": at}
            for (topic, index), at in request.offsets.items()
        ],
        "error": request.error and short_name(request.error),
        "outcome": request.outcome,
    }
