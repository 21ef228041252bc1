"""Asks the brokers what a link's source has besides the records that they copy.

The brokers hold the login for the source, so they look there on the operator's behalf. They keep
their last reading while the source is away (cpp/links/inventory.cc).
"""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import NamedTuple

from pabal._base.real_time import attempts, monotonic
from pabal._client import requests
from pabal._client.requests import Client
from pabal._protocol.acls import Acl
from pabal._protocol.descriptions import Quota
from pabal.admin._links.broker_status import STATE, Entry, answers_to, date_of
from pabal.errors import KafkaError, SecurityDisabledError

__all__ = ["ANY_TEXT", "Access", "Inventory", "SourceTopic", "read_access", "read_inventory"]


ANY_TEXT = "0-pabal-probe"

_NOT_READ = "the brokers have not read them from the source"


class SourceTopic(NamedTuple):
    """What the source has of a topic that has failed over. ``state`` is empty without a link."""

    state: str
    partitions: int
    is_compacted: bool
    leader_epoch: int  # The highest.
    starts: dict[int, int]
    ends: dict[int, int]

    @property
    def accepts_writes(self) -> bool:
        """Whether the topic is neither sealed nor a copy."""
        return self.state in {"", "failed-over"}


@dataclass(frozen=True)
class Access:
    """Who may do what in a cluster.

    Attributes
    ----------
    acls : frozenset of Acl, or None
        None if the cluster has no authorizer, or if they are ``unknown``.
    users : frozenset of str
        Those with SCRAM passwords. Brokers do not list other users.
    unknown : mapping
        Why ``ACLs``, ``users`` or ``quotas`` could not be read.
    """

    acls: frozenset[Acl] | None = None
    users: frozenset[str] = frozenset()
    quotas: tuple[Quota, ...] = ()
    unknown: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class Inventory:
    """One reading of a source.

    Attributes
    ----------
    as_of : datetime or None
        None if the brokers have no reading.
    is_fresh : bool
        Whether the reading was taken for this request.
    topics : list of str
        The topics that the link did not copy at that time.
    moved : dict
        Those of them that have failed over.
    groups : dict
        The link's topics in which each group has offsets.
    unknown_groups : str
        Why some groups may be missing.
    hidden : list of str
        Names that the link's pattern matches, and that its user may not describe. In them,
        `ANY_TEXT` stands for any text.
    """

    as_of: datetime | None = None
    is_fresh: bool = False
    topics: list[str] = field(default_factory=list)
    moved: dict[str, SourceTopic] = field(default_factory=dict)
    groups: dict[str, set[str]] = field(default_factory=dict)
    unknown_groups: str = ""
    access: Access = field(
        default_factory=lambda: Access(
            unknown=dict.fromkeys(("ACLs", "users", "quotas"), _NOT_READ)
        )
    )
    hidden: list[str] = field(default_factory=list)


def read_inventory(
    client: Client, link: str, patience: float, since: float | None = None
) -> Inventory:
    """Wait at most ``patience`` seconds for a new reading, and otherwise return the last one.

    A reading is new if it began after ``since``, by default after this call.
    """
    began, name = monotonic() if since is None else since, f"inventory/{link}"
    entries: Mapping[str, Entry] = {}
    request_seconds = client.left
    for _ in attempts(monotonic() + patience, 0.002, 0.1):
        answers = answers_to(client.within(request_seconds), requests.configs.LINK_INVENTORY)
        entries = next((one for one in answers if name in one), {})
        if not entries or entries[name].is_after("checked", began):
            break
    if not entries or (time := entries[name].time("checked")) is None:
        return Inventory()

    def each(kind: str) -> list[Entry]:
        return [one for key, one in entries.items() if key.startswith(f"{kind}/{link}/")]

    summary = entries[name]
    is_open = summary.number("ACLs.error") == SecurityDisabledError.code
    unknown = {part: why for part in ("ACLs", "users", "quotas") if (why := _error(summary, part))}
    groups: dict[str, set[str]] = {}
    for one in each("offsets"):
        groups.setdefault(one.text("group"), set()).add(one.text("topic"))
    return Inventory(
        date_of(time),
        time >= began,
        [one.text("name") for one in each("topic")],
        _moved(each("topic"), each("start"), each("end")),
        groups,
        _error(summary, "groups"),
        Access(
            None if is_open or "ACLs" in unknown else frozenset(map(_acl, each("acl"))),
            frozenset(one.text("name") for one in each("user")),
            tuple(map(_quota, each("quota"))),
            unknown,
        ),
        [one.text("name") for one in each("hidden")],
    )


def _error(summary: Entry, part: str) -> str:
    is_disabled = summary.number(f"{part}.error") == SecurityDisabledError.code
    return "" if is_disabled else summary.text(f"{part}.message")


def _moved(
    topics: Iterable[Entry], starts: Iterable[Entry], ends: Iterable[Entry]
) -> dict[str, SourceTopic]:
    moved = {
        one.text("name"): SourceTopic(
            one.text(STATE),
            one["partitions"],
            "compact" in one.text("cleanup.policy"),
            one["epoch"],
            starts={},
            ends={},
        )
        for one in topics
        if STATE in one.values
    }
    for one in starts:
        if topic := moved.get(one.text("topic")):
            topic.starts[one["partition"]] = one["offset"]
    for one in ends:
        if topic := moved.get(one.text("topic")):
            topic.ends[one["partition"]] = one["offset"]
    return moved


def _acl(entry: Entry) -> Acl:
    numbers = {key: entry[key] for key in ("resourceType", "patternType", "operation")}
    return requests.security.acl_of(
        {**entry.values, **numbers, "permissionType": entry["permissionType"]}
    )


def _quota(entry: Entry) -> Quota:
    entity: dict[str, str | None] = {
        **entry.below("name."),
        **dict.fromkeys(entry.below("default.")),
    }
    return Quota(entity, {key: float(limit) for key, limit in entry.below("limit.").items()})


def read_access(client: Client) -> Access:
    """Read the ACLs, users and quotas of a cluster, as far as this client may."""
    unknown: dict[str, str] = {}

    def read[T](part: str, request: Callable[[Client, None], T]) -> T | None:
        try:
            return request(client, None)
        except SecurityDisabledError:
            return None
        except (KafkaError, TimeoutError) as error:
            unknown[part] = str(error)
            return None

    acls = read("ACLs", requests.security.describe_acls)
    users = read("users", requests.security.describe_users)
    quotas = read("quotas", requests.security.describe_quotas)
    return Access(
        None if acls is None else frozenset(acls),
        frozenset(users or ()),
        tuple(quotas or ()),
        unknown,
    )
