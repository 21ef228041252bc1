"""One operation's connection to one of the two clusters of a link."""

from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from pabal._base.arguments import mapping_of
from pabal._base.local_clusters import ClusterHandle
from pabal._base.real_time import attempts, monotonic, time_until
from pabal._client import requests as _requests
from pabal._client.client_config import SECURITY, bootstrap_protocol, bootstrap_text, resolve
from pabal._client.client_security import ClientSecurity
from pabal._client.requests import Client
from pabal._protocol.properties import ConfigOperation
from pabal.errors import PabalError
lazy from pabal._client.consuming.consumer import Consumer

__all__ = ["Changes", "LinkError", "Session", "Site", "link_settings", "listed", "named"]

Changes = Mapping[str, str | None]  # None deletes a setting.

_SHOWN = 5
_MOST_RECORDS = 5000  # In one request to the controller, which takes twice as many.


class LinkError(PabalError):
    """A link cannot do what was asked. The message says why, and what to do."""

    __module__ = "pabal.admin"


def listed(texts: Collection[str], separator: str = "; ") -> str:
    """The first few texts, and how many more there are.

    Examples
    --------
    >>> listed("abcdefg", ", ")
    'a, b, c, d, e, and 2 more'
    """
    more = [f"and {len(texts) - _SHOWN} more"] if len(texts) > _SHOWN else []
    return separator.join([*[*texts][:_SHOWN], *more])


def named(noun: str, names: Collection[str]) -> str:
    """The first few names after their noun.

    Examples
    --------
    >>> named("group", ["billing"]), named("topic", ["orders", "payments"])
    ('group billing', 'topics orders, payments')
    """
    return f"{noun}{'' if len(names) == 1 else 's'} {listed(sorted(names), ', ')}"


def link_settings(client: Client) -> dict[str, dict[str, str | None]]:
    """The settings of each link of a cluster, without their prefix. Secrets are None."""
    links: dict[str, dict[str, str | None]] = {}
    for name, entry in _requests.configs.describe(client, "broker", "").items():
        if name.startswith("pabal.link."):
            link, _, key = name.removeprefix("pabal.link.").partition(".")
            links.setdefault(link, {})[key] = entry.value
    return links


@dataclass(frozen=True)
class Site:
    """How to reach a cluster.

    Attributes
    ----------
    settings : callable
        Returns the keyword arguments of a client in this process, with ``bootstrap_servers``.
    link_settings : callable
        The same for the brokers of another cluster.
    disturb : callable, optional
        Cuts (delay None) or delays the connections of its brokers to some ports, and returns what
        ends that. Only a `pabal.Cluster` has it.
    is_read_only : bool
        Whether its sessions are read-only, whatever the settings say.
    """

    settings: Callable[[], Mapping[str, Any]]
    link_settings: Callable[[], Mapping[str, Any]]
    disturb: Callable[[str, Collection[int], float | None], Callable[[], None]] | None = None
    is_read_only: bool = False

    @classmethod
    def of_source(
        cls, servers: object, config: Mapping[str, Any] | None, *, is_read_only: bool = False
    ) -> Site:
        """A source at these addresses, with a client's security settings."""
        if isinstance(servers, ClusterHandle):
            is_read_only |= "read_only" in servers.client_settings()
            config = servers.client_settings() if config is None else config
            servers = servers.bootstrap_servers
        given = {} if config is None else {**mapping_of(config, "source_config")}
        given.pop("bootstrap_servers", None)
        resolve("source_config", SECURITY, given)
        is_read_only |= given.pop("read_only", False)
        if not given and not bootstrap_protocol(servers):
            given["security_protocol"] = "PLAINTEXT"  # The environment's login is not for it.
        given["bootstrap_servers"] = servers
        return cls(lambda: given, lambda: given, is_read_only=is_read_only)

    @contextmanager
    def session(self, timeout: float) -> Iterator[Session]:
        """Connect for an operation that may take ``timeout`` seconds."""
        restriction = {"read_only": True} if self.is_read_only else {}
        with ExitStack() as stack:
            yield Session({**self.settings(), **restriction}, timeout, stack)


class Session:
    """The requests that the operations of links share, within one time limit."""

    def __init__(self, settings: Mapping[str, Any], timeout: float, stack: ExitStack) -> None:
        self._stack = stack
        self.timeout = timeout
        self.deadline = monotonic() + timeout
        self._settings = {
            name: value
            for name, value in settings.items()
            if name in SECURITY or name in {"bootstrap_servers", "client_id"}
        }
        servers = settings["bootstrap_servers"]
        security = stack.enter_context(closing(ClientSecurity(servers, settings)))
        client_id = self._settings.get("client_id", "pabal-admin")
        client = Client(bootstrap_text(servers), client_id, credentials=security.credentials)
        self._client = stack.enter_context(closing(client))

    @property
    def admin(self) -> Client:
        """The admin client, with the time for one request."""
        return self._client.within(self.left)

    @cached_property
    def consumer(self) -> Consumer:
        """A consumer of committed records, without a group."""
        return self._consumer("read_committed")

    @cached_property
    def consumer_of_all(self) -> Consumer:
        """One that also reads open and aborted transactions."""
        return self._consumer("read_uncommitted")

    def _consumer(self, isolation_level: str) -> Consumer:
        # A fetch that waits at the end of one partition would hold up that of the next.
        settings = {"isolation_level": isolation_level, "fetch_max_wait_ms": 1, **self._settings}
        # It must not bring back a topic that was deleted to be copied anew.
        settings["allow_auto_create_topics"] = False
        return self._stack.enter_context(Consumer(auto_offset_reset="earliest", **settings))

    @cached_property
    def cluster_id(self) -> str:
        """The id of the cluster."""
        return _requests.cluster.describe(self.admin).cluster_id

    @property
    def left(self) -> float:
        """The time for one request: what is left, but enough to undo something."""
        return max(time_until(self.deadline), 5.0)

    def wait(self, what: str, missing: Callable[[], Collection[str]]) -> None:
        """Return when ``missing`` names nothing any more."""
        reasons: Collection[str] = ()
        for _ in attempts(self.deadline, 0.002, 0.1):
            if not (reasons := missing()):
                return
        raise TimeoutError(f"{what} within {self.timeout:g} s: {listed(reasons)}")

    def links(self) -> dict[str, dict[str, str | None]]:
        """The `link_settings` of the cluster."""
        return link_settings(self.admin)

    def link(self, name: str) -> dict[str, str | None]:
        """The settings of a link that must exist."""
        links = self.links()
        if name not in links:
            others = f", only {', '.join(links)}" if links else ""
            raise LinkError(f"the cluster has no link {name}{others}")
        return links[name]

    def topic_settings(self, topic: str) -> dict[str, str]:
        """The settings of a topic, including the defaults."""
        return _requests.configs.values(self.admin, "topic", [topic]).one()

    def alter_link(self, name: str, changes: Changes) -> None:
        """Change settings of a link, all or none."""
        altered = [
            ConfigOperation.change(f"pabal.link.{name}.{key}", changes[key]) for key in changes
        ]
        _requests.configs.alter(self.admin, "broker", "", altered)

    def alter_topics(self, changes: Mapping[str, Changes], sizes: Mapping[str, int]) -> None:
        """Change the settings of topics with these numbers of partitions, in few requests."""
        requests: list[dict[str, Changes]] = []
        room = 0
        for topic, settings in changes.items():
            needed = sizes.get(topic, 0) + 10
            if needed > room:
                requests.append({})
                room = _MOST_RECORDS
            room -= needed
            requests[-1][topic] = settings
        for request in requests:
            _requests.configs.alter_each(self.admin, "topic", request).all()
