"""Users, the rules of the access control lists, and quotas."""

from typing import NamedTuple

from pabal import errors
from pabal._console.markup.elements import Child, tag
from pabal._console.markup.parts import badge, empty, muted
from pabal._console.markup.tables import Column, table
from pabal._console.page_request import Visit
from pabal._console.pages.frame import Page
from pabal._console.pages.topic_parts import footnote
from pabal._console.source import TIMEOUT
from pabal._console.watch import Reading, subject
from pabal._protocol.acls import Acl
from pabal._protocol.descriptions import Quota

__all__ = ["ROUTES"]

_LIMITS = {
    "producer_byte_rate": ("Produce", "B/s"),
    "consumer_byte_rate": ("Consume", "B/s"),
    "request_percentage": ("Request time", "%"),
    "controller_mutation_rate": ("Partition changes", "per s"),
    "connection_creation_rate": ("New connections", "per s"),
}
_ENTITIES = {"user": "user", "client-id": "client id", "ip": "address"}


class _Rule(NamedTuple):
    """The ACLs that differ only in their operation."""

    principal: str
    permission: str
    resource: str
    host: str
    operations: str


@subject(every=5.0)
def _users(reading: Reading) -> dict[str, dict[str, int]]:
    return reading.answering_admin().describe_users(timeout=TIMEOUT)


@subject(every=5.0)
def _rules(reading: Reading) -> tuple[_Rule, ...] | None:
    """None without an authorizer."""
    try:
        acls = reading.answering_admin().describe_acls(timeout=TIMEOUT)
    except errors.SecurityDisabledError:
        return None
    alike: dict[tuple[str, ...], list[Acl]] = {}
    for acl in acls:
        key = acl.principal, acl.resource_type, acl.name, acl.pattern, acl.permission, acl.host
        alike.setdefault(key, []).append(acl)
    return tuple(_rule(alike[key]) for key in sorted(alike))


def _rule(acls: list[Acl]) -> _Rule:
    first, operations = acls[0], ", ".join(acl.operation for acl in acls)
    return _Rule(first.principal, first.permission, first.resource, first.host, operations)


@subject(every=5.0)
def _quotas(reading: Reading) -> tuple[Quota, ...]:
    return tuple(reading.answering_admin().describe_quotas(timeout=TIMEOUT))


def security(visit: Visit) -> Page:
    """Return the page of rules, users and quotas."""
    return Page(
        "Security",
        [
            visit.panel("Access control lists", lambda: _rule_table(visit), kind="service"),
            visit.panel("SCRAM users", lambda: _user_table(visit), kind="half"),
            visit.panel("Quotas", lambda: _quota_table(visit), kind="half"),
        ],
    )


def _rule_table(visit: Visit) -> Child:
    rules = visit.get(_rules)
    if rules is None:
        return empty(
            "This cluster has no authorizer, so every client that can connect may do everything. ",
            ("The broker setting ", tag("code", "authorizer.class.name"), " turns one on."),
        )
    columns: list[Column[_Rule]] = [
        Column("Principal", lambda rule: rule.principal),
        Column(
            "Permission",
            lambda rule: rule.permission,
            lambda rule: badge("good" if rule.permission == "allow" else "bad", rule.permission),
        ),
        Column("Resource", lambda rule: rule.resource),
        Column("Operations", lambda rule: rule.operations),
        Column(
            "From",
            lambda rule: rule.host,
            lambda rule: muted("anywhere") if rule.host == "*" else rule.host,
        ),
    ]
    none = "There are no rules. Add one with ", tag("code", "pabal acl allow"), "."
    return [
        table(visit, "rules", rules, columns, if_empty=none, find=" ".join),
        footnote(
            "A denial always wins, and super users need no rules. ",
            (tag("code", "pabal acl explain"), " says what a user may do."),
        )
        if rules
        else None,
    ]


def _user_table(visit: Visit) -> Child:
    users = visit.get(_users)
    columns: list[Column[str]] = [
        Column("User", lambda name: name),
        Column("Mechanisms", lambda name: ", ".join(users[name])),
        Column(
            "Iterations",
            lambda name: min(users[name].values(), default=None),
            lambda name: " / ".join(f"{count:,}" for count in dict.fromkeys(users[name].values())),
            is_number=True,
        ),
    ]
    none = (
        ("No user has a SCRAM password. Add one with ", tag("code", "pabal user create"), ". "),
        "Brokers do not list the users of other kinds of login.",
    )
    return table(visit, "users", users, columns, if_empty=none, find=str, find_from=10)


def _quota_table(visit: Visit) -> Child:
    rows = [
        (_entity_text(quota), *_LIMITS.get(key, (key, "")), value)
        for quota in visit.get(_quotas)
        for key, value in quota.limits.items()
    ]
    columns: list[Column[tuple[str, str, str, float]]] = [
        Column("Applies to", lambda row: row[0]),
        Column("Limit", lambda row: row[1]),
        Column(
            "On each broker",
            lambda row: row[3],
            lambda row: [f"{row[3]:,}".removesuffix(".0"), " ", muted(row[2])],
            is_number=True,
        ),
    ]
    none = "No client is limited. Set a quota with ", tag("code", "pabal quota set"), "."
    return table(
        visit, "quotas", rows, columns, if_empty=none, find=lambda row: row[0], find_from=10
    )


def _entity_text(quota: Quota) -> str:
    parts = ((_ENTITIES.get(kind, kind), name) for kind, name in quota.entity.items())
    return ", ".join(
        f"each {kind} (default)" if name is None else f"{kind} {name}" for kind, name in parts
    )


ROUTES = {"security": security}
