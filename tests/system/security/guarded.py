"""Two nodes with an authorizer: node 0 is the controller and has all partitions; 1 forwards."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from functools import partial
from pathlib import Path

from pabal.cluster._process import ServerProcess
from support.clients_world import eventually
from support.kafka import free_ports
from support.logins import log_in_plain
from support.wire import Plain, Wire
from system.security.rights import (
    IDLE,
    JOIN,
    NUMBERED,
    ORDERS_ID,
    SHARE_JOIN,
    STREAMS_JOIN,
    USUAL_FIELDS,
)

OPERATIONS = {
    "all": 2,
    "read": 3,
    "write": 4,
    "create": 5,
    "delete": 6,
    "alter": 7,
    "describe": 8,
    "cluster_action": 9,
    "describe_configs": 10,
    "alter_configs": 11,
    "idempotent_write": 12,
    "create_tokens": 13,
    "describe_tokens": 14,
}
RESOURCES = {"topic": 2, "group": 3, "cluster": 4, "transactional_id": 5, "user": 7}
# The codec leaves the errors of a few fields as numbers.
NUMBERED_ERRORS = {
    29: "topic_authorization_failed",
    31: "cluster_authorization_failed",
    34: "illegal_sasl_state",
}
JAAS = (
    "org.apache.kafka.common.security.plain.PlainLoginModule required "
    'user_ann="secret" user_bob="secret" user_eve="secret";'
)
SETTINGS = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
    "controller.listener.names": "CONTROLLER,OPERATORS",
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,"
    "USERS:SASL_PLAINTEXT,OPERATORS:SASL_PLAINTEXT",
    "sasl.enabled.mechanisms": "PLAIN",
    "listener.name.users.plain.sasl.jaas.config": JAAS,
    "listener.name.operators.plain.sasl.jaas.config": JAAS,
    "delegation.token.secret.key": "secret",
    "offsets.topic.num.partitions": "2",
    "transaction.state.log.num.partitions": "2",
    "group.consumer.session.timeout.ms": "900000",
    "group.consumer.max.session.timeout.ms": "900000",
    "group.share.session.timeout.ms": "900000",
    "group.share.max.session.timeout.ms": "900000",
    "share.coordinator.state.topic.num.partitions": "2",
    "pabal.shards": "2",
}


def acl(text: str) -> Plain:
    """Parses ``[deny] OPERATION RESOURCE [NAME[...]] [FIELD=VALUE]``; three dots mark a prefix."""
    words = text.removeprefix("deny ").split()
    name = "kafka-cluster" if words[1] == "cluster" else words[2]
    return {
        "permission_type": 2 if text.startswith("deny ") else 3,
        "operation": OPERATIONS[words[0]],
        "resource_type": RESOURCES[words[1]],
        "resource_name": name.removesuffix("..."),
        "resource_pattern_type": 4 if name.endswith("...") else 3,
        "principal": "User:ann",
        "host": "*",
    } | dict(word.split("=") for word in words if "=" in word)


def errors(value: Plain, path: str = "") -> Iterator[tuple[str, str]]:
    """The errors of a response, each with the path of its struct."""
    if isinstance(value, list):
        for item in value:
            yield from errors(item, path)
    elif isinstance(value, dict):
        for name, item in value.items():
            yield from errors(item, f"{path}.{name}")
    elif path.endswith("error_code") and value not in ("none", 0):
        error = value if isinstance(value, str) else NUMBERED_ERRORS.get(value, str(value))
        yield path.removesuffix(".error_code")[1:] or ".", error


def with_id(value: Plain, orders_id: str) -> Plain:
    """The fields of a request, with the id of the topic `orders` filled in."""
    if isinstance(value, dict):
        return {name: with_id(item, orders_id) for name, item in value.items()}
    if isinstance(value, list):
        return [with_id(item, orders_id) for item in value]
    return orders_id if value is ORDERS_ID else value


class Guarded:
    """The nodes, with the topic, groups, transaction and token that the requests refer to."""

    def __init__(self, directory: Path, stack: contextlib.ExitStack) -> None:
        names = ["broker", "forwarder", "controller", "nodes", "metrics"]
        self.ports = dict(zip(names, free_ports(len(names)), strict=True))
        self._directory, self._stack = directory, stack
        self.server = self._start(
            0,
            {"USERS": "broker", "CONTROLLER": "nodes", "OPERATORS": "controller"},
            {
                "process.roles": "broker,controller",
                "pabal.metrics.listener": f"127.0.0.1:{self.ports['metrics']}",
                "pabal.metrics.max.group.offsets": "100",  # The metrics then have names.
            },
        )
        self.admin = stack.enter_context(Wire(self.server.port))
        self.orders_id = self.create("orders")
        self._populate()
        self._start(1, {"USERS": "forwarder"}, {"process.roles": "broker"})

    def log_in(self, user: str, at: str = "broker") -> Wire:
        wire = Wire(self.ports[at])
        assert log_in_plain(wire, user, "secret")
        return wire

    def ask(self, wire: Wire, api: str, version: int, **fields: Plain) -> Plain:
        """Sends a request with the usual fields."""
        return wire.ask(api, version, **with_id(USUAL_FIELDS | fields, self.orders_id))

    def create(self, name: str) -> str:
        """Creates a topic unless it exists, and returns its id."""
        topic = {"name": name, "num_partitions": -1, "replication_factor": -1}
        self.admin.ask("create_topics", 7, topics=[topic | {"assignments": [{"broker_ids": [0]}]}])
        return str(self.admin.ask("metadata", 12, topics=[topic])["topics"][0]["topic_id"])

    def add_acls(self, *texts: str) -> None:
        assert not list(errors(self.admin.ask("create_acls", 3, creations=map(acl, texts))))

    def clear_acls(self) -> None:
        fields = ["resource_type_filter", "pattern_type_filter", "operation", "permission_type"]
        assert not list(
            errors(self.admin.ask("delete_acls", 3, filters=[dict.fromkeys(fields, 1)]))
        )

    def _start(self, node: int, listeners: dict[str, str], more: dict[str, str]) -> ServerProcess:
        ports = {"PLAINTEXT": 0} | {name: self.ports[port] for name, port in listeners.items()}
        own = {
            "node.id": str(node),
            "log.dirs": str(self._directory / str(node)),
            "pabal.sync.replicas": "none",  # The tests' requests have no time to wait for a sync.
            "listeners": ",".join(f"{name}://127.0.0.1:{port}" for name, port in ports.items()),
            "controller.quorum.voters": f"0@127.0.0.1:{self.ports['nodes']}",
        }
        server = ServerProcess(SETTINGS | own | more, "Z3VhcmRlZC1jbHVzdGVyIQ")
        self._stack.callback(server.kill)
        server.wait(60)
        return server

    def _populate(self) -> None:
        def succeed(api: str, version: int, **fields: Plain) -> None:
            eventually(lambda: not list(errors(self.ask(self.admin, api, version, **fields))))

        succeed("find_coordinator", 3, key_type=0, key="billing")
        succeed("find_coordinator", 3, key_type=1, key="transfer")
        succeed("offset_commit", 8)
        succeed("consumer_group_heartbeat", 1, **JOIN)
        succeed("streams_group_heartbeat", 1, **STREAMS_JOIN)
        succeed("alter_share_group_offsets", 0, **IDLE)
        share_join = partial(self.admin.ask, "share_group_heartbeat", 1, **SHARE_JOIN)
        eventually(lambda: self.orders_id in str(share_join()))
        succeed("init_producer_id", 4, transaction_timeout=900_000)
        producer = self.ask(self.admin, "init_producer_id", 4, transaction_timeout=900_000)
        transaction = producer | {"transactional_id": "transfer", "topics": NUMBERED}
        succeed("add_partitions_to_txn", 4, transactions=[transaction])
        with self.log_in("bob") as bob:
            assert bob.ask("create_delegation_token", 3)["error_code"] == "none"
