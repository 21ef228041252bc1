"""The rules of access control lists, and filters that select them.

>>> print(Acl("alice", "read", "topic", "orders-", pattern="prefixed"))
allow User:alice read on topic prefix orders-
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import KW_ONLY, dataclass
lazy from ipaddress import ip_address, ip_network

from pabal._base.arguments import GroupName, TopicName, flag, items, text

__all__ = ["Acl", "AclFilter", "rules"]

CLUSTER_NAME = "kafka-cluster"
# The values of each field, in the order of their numbers in the protocol. These start at 2.
WORDS = {
    "resource_type": ("topic", "group", "cluster", "transactional_id", "delegation_token", "user"),
    "pattern": ("match", "literal", "prefixed"),
    "permission": ("deny", "allow"),
    "operation": (
        *("all", "read", "write", "create", "delete", "alter", "describe", "cluster_action"),
        *("describe_configs", "alter_configs", "idempotent_write", "create_tokens"),
        *("describe_tokens", "two_phase_commit"),
    ),
}
UNKNOWN = "unknown"  # Stands for a value that only a newer broker knows.
_CONFIGS = ("describe_configs", "alter_configs")
# The operations that brokers check on each type of resource.
OPERATIONS = {
    "topic": ("read", "write", "create", "delete", "alter", "describe", *_CONFIGS),
    "group": ("read", "delete", "describe", *_CONFIGS),
    "cluster": ("create", "alter", "describe", "cluster_action", "idempotent_write", *_CONFIGS),
    "transactional_id": ("write", "describe", "two_phase_commit"),
    "delegation_token": ("describe",),
    "user": ("create_tokens", "describe_tokens"),
}
ROLES: dict[str, dict[str, tuple[str, ...]]] = {
    "produce": {
        "topic": ("write", "describe", "create"),
        "transactional_id": ("write", "describe"),
        "cluster": ("idempotent_write",),
    },
    "consume": {"topic": ("read", "describe"), "group": ("read",)},
}

Names = TopicName | GroupName | Iterable[TopicName | GroupName] | None


@dataclass(frozen=True, order=True)
class Acl:
    """A rule that allows or denies an operation on a resource. A denial always wins.

    Attributes
    ----------
    principal : str
        ``"User:alice"``, or ``"User:*"`` for everybody. A name without a colon gets ``User:``.
    operation : str
        One of Kafka's operations, such as ``"read"`` or ``"describe_configs"``, or ``"all"``.
    resource_type : {"topic", "group", "cluster", "transactional_id", "delegation_token", "user"}
        The type of the resource.
    name : str
        The resource's name, or ``"*"`` for all of its type. The cluster needs none.
    pattern : {"literal", "prefixed"}
        Whether ``name`` is a whole name or the start of names.
    permission : {"allow", "deny"}
        What the rule does.
    host : str
        The client's IP address, its subnet (from Kafka 4.4 on, KIP-1276), or ``"*"`` for any.

    Examples
    --------
    >>> print(Acl("bob", "alter", "cluster", permission="deny", host="192.0.2.7"))
    deny User:bob alter on the cluster from 192.0.2.7
    """

    principal: str
    operation: str
    resource_type: str
    name: str = ""
    _: KW_ONLY
    pattern: str = "literal"
    permission: str = "allow"
    host: str = "*"

    def __post_init__(self) -> None:
        _normalize(self, vars(self))
        if self.pattern == "match":
            raise ValueError("the pattern match is for filters; use literal or prefixed")
        if not self.name:
            if self.resource_type != "cluster":
                raise ValueError(f"the name of the {self.resource_type} is missing")
            object.__setattr__(self, "name", CLUSTER_NAME)

    @property
    def resource(self) -> str:
        """The resource in words, such as ``topic orders``."""
        kind = self.resource_type.replace("_", " ")
        if kind == "cluster":
            return "the cluster"
        if self.pattern == "prefixed":
            return f"{kind} prefix {self.name}"
        return f"every {kind}" if self.name == "*" else f"{kind} {self.name}"

    def __str__(self) -> str:
        origin = "" if self.host == "*" else f" from {self.host}"
        return f"{self.permission} {self.principal} {self.operation} on {self.resource}{origin}"


@dataclass(frozen=True)
class AclFilter:
    """A selection of rules, with the attributes of `Acl`. None matches every value.

    ``pattern="match"`` selects all rules that cover ``name``: by that name, a prefix or ``"*"``.

    Examples
    --------
    >>> AclFilter("alice", resource_type="topic").principal
    'User:alice'
    """

    principal: str | None = None
    operation: str | None = None
    resource_type: str | None = None
    name: str | None = None
    _: KW_ONLY
    pattern: str | None = None
    permission: str | None = None
    host: str | None = None

    def __post_init__(self) -> None:
        _normalize(self, [field for field, value in vars(self).items() if value is not None])


def rules(
    permission: str,
    principal: str,
    operations: str | Iterable[str],
    *,
    topic: Names = None,
    group: Names = None,
    transactional_id: Names = None,
    delegation_token: Names = None,
    user: Names = None,
    cluster: bool = False,
    prefixed: bool = False,
    host: str = "*",
) -> list[Acl]:
    """Return a rule for each of the operations on each of the resources that has it.

    The roles ``"produce"`` and ``"consume"`` stand for the operations that such clients need. To
    deny a role denies only writing or reading.

    Raises
    ------
    ValueError
        If an operation, a resource or the host would have no effect.

    Examples
    --------
    >>> for rule in rules("allow", "alice", "consume", topic="orders", group="kitchen"):
    ...     print(rule)
    allow User:alice read on topic orders
    allow User:alice describe on topic orders
    allow User:alice read on group kitchen
    """
    named = {
        "topic": topic,
        "group": group,
        "transactional_id": transactional_id,
        "delegation_token": delegation_token,
        "user": [one if one == "*" else principal_of(one) for one in _texts(user, "user")],
        "cluster": CLUSTER_NAME if flag(cluster, "cluster") else None,
    }
    resources = [(kind, name) for kind, names in named.items() for name in _texts(names, kind)]
    known = (*WORDS["operation"], *ROLES)
    wanted = [word_of(one, "operation", known) for one in _texts(operations, "operations")]
    if not resources or not wanted:
        raise ValueError('a rule needs an operation and a resource, as in "read", topic="orders"')
    permission = word_of(permission, "permission")
    for operation in wanted:
        if not any(_expanded(operation, kind, permission) for kind, _ in resources):
            raise no_such_operation(operation, resources[0][0])
    found = []
    for kind, name in resources:
        expanded = [one for operation in wanted for one in _expanded(operation, kind, permission)]
        if not expanded:
            raise no_such_operation(wanted[0], kind)
        pattern = "prefixed" if flag(prefixed, "prefixed") and kind != "cluster" else "literal"
        shared = {"pattern": pattern, "permission": permission, "host": host_of(host)}
        found += [Acl(principal, operation, kind, name, **shared) for operation in expanded]
    return list(dict.fromkeys(found))


def _expanded(operation: str, kind: str, permission: str) -> tuple[str, ...]:
    if operation not in ROLES:
        return (operation,) if operation in ("all", *OPERATIONS[kind]) else ()
    needed = ROLES[operation].get(kind, ())
    return needed if permission == "allow" else needed[:1]


def no_such_operation(operation: str, resource_type: str) -> ValueError:
    """The error for an operation that brokers never check on this type of resource."""
    known = ", ".join(OPERATIONS[resource_type])
    return ValueError(f"a {resource_type} has no operation {operation}; it has {known}")


def principal_of(name: object) -> str:
    """A principal with its type, which is ``User`` unless ``name`` has one."""
    given = text(name, "a principal")
    if not given:
        raise ValueError('a principal must not be empty; "*" stands for everybody')
    return given if ":" in given else f"User:{given}"


def host_of(host: object) -> str:
    """An IP address or subnet as brokers compare it: an IPv6 address has all eight groups."""
    if (given := text(host, "host")) == "*":
        return given
    try:
        if "/" in given:
            return str(ip_network(given, strict=False))
        address = ip_address(given)
    except ValueError:
        raise ValueError(f'host must be an IP address, a subnet or "*", not {given!r}') from None
    if address.version == 4:
        return given
    return ":".join(group.lstrip("0") or "0" for group in address.exploded.split(":"))


def word_of(value: object, field: str, known: tuple[str, ...] | None = None) -> str:
    """The value of a field in its usual spelling: ``DescribeConfigs`` is ``describe_configs``."""
    known = known or WORDS[field]
    letters = text(value, field).lower().replace("_", "").replace("-", "")
    for word in known:
        if word.replace("_", "") == letters:
            return word
    raise ValueError(f"{field} must be one of {', '.join(known)}, not {value!r}")


def _texts(names: Names, what: str) -> list[str]:
    if names is None:
        return []
    given = [names] if isinstance(names, TopicName | GroupName) else items(names, what)
    return [text(name, what) for name in given]


def _normalize(rule: Acl | AclFilter, fields: Iterable[str]) -> None:
    for field in fields:
        value = text(getattr(rule, field), field)
        if field == "principal":
            value = principal_of(value)
        elif field in WORDS and value != UNKNOWN:
            value = word_of(value, field)
        object.__setattr__(rule, field, value)
