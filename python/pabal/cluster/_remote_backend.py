"""The backend of a `ConnectedCluster`, and of a `Topic` that was made from an address."""

import math
import os
from collections.abc import Callable, Mapping
from contextlib import ExitStack, closing, suppress
from functools import cached_property
from typing import Any

from pabal._base.arguments import INT32, BrokerId, id_of, text, whole
from pabal._base.local_clusters import OWN_CLIENT_ID, Address, located
from pabal._base.real_time import time_until
from pabal._client import requests
from pabal._client.client_config import SECURITY, bootstrap_protocol, bootstrap_text
from pabal._client.client_security import broker_settings, with_defaults
from pabal._client.producing.producer import Producer
from pabal._client.read_only import check_may_change
from pabal._client.requests.patience import with_frozen_last
from pabal._client.requests.remote_cluster import RemoteCluster
from pabal._protocol.descriptions import BrokerNode
from pabal.admin._admin import Admin, client_of
from pabal.cluster._backend import Backend
from pabal.cluster._client_settings import Library, Settings, login_of, settings_for
from pabal.cluster._remote_broker import RemoteBroker
from pabal.cluster._waiting import wait_for_brokers
from pabal.errors import PabalError, TopicAuthorizationFailedError
lazy from pabal.registry._client import RegistryClient, read_only_client

__all__ = ["RemoteBackend"]


class RemoteBackend(Backend):
    """An address with its login, and the clients that were made for it."""

    def __init__(
        self,
        owner: object,
        address: Address,
        settings: Mapping[str, object],
        registry: str | RegistryClient | None,
    ) -> None:
        servers, given = located(address, settings)
        self.is_read_only = bool(given.get("read_only"))
        if self.is_read_only and registry is not None:
            registry = read_only_client(registry)
        super().__init__(owner, registry)
        self.passwords: dict[str, str] = {}  # Of the users that were added through it.
        if protocol := bootstrap_protocol(servers):  # The addresses of single brokers lack it.
            given.setdefault("security_protocol", protocol)
        self._remote = RemoteCluster(servers, given)
        # A producer does not have this setting.
        common = {name: one for name, one in given.items() if "default_api_timeout" not in name}
        self._arguments = {"bootstrap_servers": servers, **common}
        self._seen_brokers: dict[BrokerNode, RemoteBroker] = {}
        self._pid = os.getpid()

    @property
    def bootstrap_servers(self) -> str:
        return bootstrap_text(self._arguments["bootstrap_servers"])

    @cached_property
    def cluster_id(self) -> str:
        return requests.cluster.describe(self.admin()).cluster_id

    def running_brokers(self) -> tuple[RemoteBroker, ...]:
        return tuple(
            self._seen_brokers.setdefault(node, RemoteBroker(node, self._remote.admin))
            for node in requests.cluster.describe(self.admin()).brokers
        )

    def broker(self, broker_id: BrokerId) -> RemoteBroker:
        wanted = whole(id_of(broker_id), "a broker's id", -INT32, INT32)
        brokers = {broker.id: broker for broker in self.running_brokers()}
        if wanted not in brokers:
            known = ", ".join(map(str, brokers))
            raise IndexError(f"the cluster has no running broker {wanted}; its ids are {known}")
        return brokers[wanted]

    def check_open(self) -> None:
        if self.is_closed:
            raise RuntimeError("the cluster is closed")

    def admin(self) -> requests.Client:
        self.check_open()
        return self._remote.admin()

    def new_admin(self, deadline: float, broker: RemoteBroker | None = None) -> Admin:
        """Return a new admin client. Its first request goes to ``broker``."""
        arguments: dict[str, Any] = {"client_id": OWN_CLIENT_ID} | self.client_arguments({})
        arguments["default_api_timeout_ms"] = min(max(1, time_until(deadline) * 1000), INT32)
        if broker is not None:
            arguments["bootstrap_servers"] = broker.address
        return Admin(**arguments)

    def client_settings(
        self, user: str | None = None, library: Library = "pabal", listener: str | None = None
    ) -> dict[str, Any]:
        arguments = self.client_arguments({}, user, listener)
        if library != "pabal":
            check_may_change(arguments, f"handing the login to {library}, which could write,")
        try:
            login = login_of(self.bootstrap_servers, _in_effect(arguments))
        except ValueError:
            if library != "pabal":
                raise
            names = arguments.keys() & {"bootstrap_servers", *SECURITY}
            return Settings({name: arguments[name] for name in sorted(names)})
        settings = settings_for(library, login)
        if self.is_read_only:
            settings["read_only"] = True
        return settings

    def client_arguments(
        self, config: Mapping[str, object], user: str | None = None, listener: str | None = None
    ) -> dict[str, Any]:
        self.check_open()
        if listener is not None:
            raise ValueError(
                f"a connected cluster has one address: connect to that of the listener {listener}"
            )
        if user is not None:
            config = with_defaults(config, self._login_of(text(user, "user")))
        return with_frozen_last(with_defaults(config, self._arguments), self.admin().is_unlisted)

    def _login_of(self, user: str) -> dict[str, str]:
        if user not in self.passwords:
            raise ValueError(
                f"the password of {user} is not known: pass username= and password= instead of "
                "user=, which is for those that add_user() has given a password"
            )
        # Without SASL, the client would keep the rights of the cluster's own login.
        mechanism = _in_effect(self._arguments).get("sasl.mechanism")
        if mechanism is None:
            raise ValueError(f"{user} cannot log in at {self.bootstrap_servers}, which has no SASL")
        login = {"username": user, "password": self.passwords[user]}
        return login | {"sasl_mechanism": "SCRAM-SHA-512"} if mechanism == "GSSAPI" else login

    def await_new_topic(self, name: str, topic_id: str) -> None:
        self._await_topic(name, topic_id)

    def delete_topic(self, name: str, timeout: float) -> None:
        super().delete_topic(name, timeout)
        self._await_topic(name, None)

    def _await_topic(self, name: str, topic_id: str | None) -> None:
        def is_applied(admin: Admin) -> bool:
            described = requests.topics.describe_each(client_of(admin), [name])
            if isinstance(described.errors.get(name), TopicAuthorizationFailedError):
                return True  # The right to create a topic does not include describing it.
            topic = described.found.get(name)
            return (None if topic is None else topic.id) == topic_id

        with suppress(PabalError):  # The change itself has succeeded.
            self.await_change("its topics", is_applied, math.inf, is_brief=True)

    def await_change(
        self,
        what: str,
        is_applied: Callable[[Admin], bool],
        deadline: float,
        *,
        is_brief: bool = False,
    ) -> None:
        def is_applied_by(broker: RemoteBroker, limit: float) -> bool:
            with self.new_admin(limit, broker) as admin:
                return is_applied(admin)

        wait_for_brokers(self.running_brokers(), is_applied_by, what, deadline, is_brief=is_brief)

    def exit_stack(self, *, ends_block: bool) -> ExitStack:
        """Return a stack that closes the services, and closes the clients or ends their blocks."""
        stack = ExitStack()
        if self.is_closed or self._pid != os.getpid():
            return stack
        # The stack runs backwards. Producers end last, because a rebalance listener may send.
        clients = set(self._clients)
        producers = {client for client in clients if isinstance(client, Producer)}
        stack.callback(self._release)
        for client in (*producers, *(clients - producers)):
            stack.push(client if ends_block else closing(client))
        stack.callback(self.close_services)
        return stack

    def _release(self) -> None:
        self.is_closed = True
        self.remove_client_files()
        self._remote.admin().close()


def _in_effect(arguments: Mapping[str, Any]) -> dict[str, str]:
    """The security settings of a client, with those of its file and the environment."""
    return broker_settings(arguments["bootstrap_servers"], arguments)
