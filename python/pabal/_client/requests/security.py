"""Manages ACLs, users, quotas and delegation tokens. `pabal.Admin` describes the arguments."""

import os
from collections.abc import Iterable, Mapping
from contextlib import suppress
from datetime import UTC, datetime, timedelta
lazy from hashlib import pbkdf2_hmac

from pabal._base.arguments import INT64, flag, items, mapping_of, secret, text, whole
from pabal._base.duration import Duration, seconds
from pabal._client.requests.client import Client
from pabal._client.requests.results import Message
from pabal._client.requests.sending import Api, send
from pabal._protocol.acls import UNKNOWN, WORDS, Acl, AclFilter, principal_of
from pabal._protocol.descriptions import DelegationToken, Quota
from pabal.errors import KafkaError, ResourceNotFoundError, SecurityDisabledError

# The number of each mechanism in the protocol, and its hash function.
MECHANISMS = {"SCRAM-SHA-256": (1, "sha256"), "SCRAM-SHA-512": (2, "sha512")}
MIN_ITERATIONS = 4096
MAX_ITERATIONS = 16384
ENTITY_TYPES = ("user", "client-id", "ip")
_SALT_BYTES = 32
_ANY, _FIRST_WORD = 1, 2  # Numbers in the fields of ACLs.
_EXACT_NAME, _DEFAULT_NAME = 0, 1  # How a filter of quotas matches.
_LAST_TIME_MS = 253_402_214_400_000  # The last day that a datetime can hold.

_DESCRIBE_ACLS = Api("DescribeAcls", "ACLs", "2.0")
_CREATE_ACLS = Api("CreateAcls", "ACLs", "2.0", "ALTER")
_DELETE_ACLS = Api("DeleteAcls", "ACLs", "2.0", "ALTER")
_WITH_USERS = "2.7 with ZooKeeper, or 3.5 with KRaft"
_DESCRIBE_USERS = Api("DescribeUserScramCredentials", "managing users", _WITH_USERS)
_ALTER_USERS = Api("AlterUserScramCredentials", "managing users", _WITH_USERS, "ALTER")
_DESCRIBE_QUOTAS = Api("DescribeClientQuotas", "managing quotas", "2.6", "DESCRIBE_CONFIGS")
_ALTER_QUOTAS = Api("AlterClientQuotas", "managing quotas", "2.6", "ALTER_CONFIGS")
_CREATE_TOKEN = Api("CreateDelegationToken", "delegation tokens", "3.6", right="")
_RENEW_TOKEN = _CREATE_TOKEN._replace(name="RenewDelegationToken")
_EXPIRE_TOKEN = _CREATE_TOKEN._replace(name="ExpireDelegationToken")
_DESCRIBE_TOKENS = _CREATE_TOKEN._replace(name="DescribeDelegationToken")
# Older versions lack the owner, and would create a token for the requester (KIP-373).
_CREATE_TOKEN_FOR = Api(
    "CreateDelegationToken",
    "tokens for other users",
    "3.3 with ZooKeeper, or 3.6 with KRaft",
    "CREATE_TOKENS",
    lowest_version=3,
)


def create_acls(client: Client, acls: Acl | Iterable[Acl]) -> None:
    """Add rules to the access control lists. A rule that exists already is no error."""
    creations = []
    for acl in [acls] if isinstance(acls, Acl) else items(acls, "acls"):
        if not isinstance(acl, Acl):
            raise TypeError(f"expected a pabal.Acl, not {type(acl).__name__}")
        for field in WORDS:
            _number(acl, field)  # Refuses a value that only a newer broker knows.
        creations.append(acl_fields(acl))
    if creations:
        send(client, _CREATE_ACLS, {"creations": creations})


def describe_acls(client: Client, matching: Acl | AclFilter | None) -> list[Acl]:
    """Return the rules that match a filter, or all, sorted by principal."""
    request = _acl_filter(AclFilter() if matching is None else matching)
    resources = send(client, _DESCRIBE_ACLS, request)["resources"]
    return sorted(acl_of(resource | one) for resource in resources for one in resource["acls"])


def may_hide(client: Client) -> bool:
    """Return whether lists may lack topics and groups: an authorizer omits them without a word."""
    try:
        describe_acls(client, AclFilter(resource_type="cluster"))
    except KafkaError as error:
        return not isinstance(error, SecurityDisabledError)
    return True


def delete_acls(client: Client, matching: Acl | AclFilter | Iterable[Acl | AclFilter]) -> list[Acl]:
    """Delete these rules, or those that match these filters, and return the deleted ones."""
    given = [matching] if isinstance(matching, Acl | AclFilter) else items(matching, "matching")
    if not given:
        return []
    response = send(client, _DELETE_ACLS, {"filters": [_acl_filter(one) for one in given]})
    results = response["filterResults"]
    return sorted({acl_of(one) for result in results for one in result["matchingAcls"]})


def set_user(
    client: Client, name: str, password: str, mechanisms: Iterable[str] | None, iterations: int
) -> None:
    """Create a SCRAM user, or change the user's password (KIP-554)."""
    user = _user_name(name)
    encoded = secret(password, "the password").encode()  # As in Kafka, without SASLprep.
    if not encoded:
        raise ValueError("the password must not be empty")
    rounds = whole(iterations, "iterations", MIN_ITERATIONS, MAX_ITERATIONS)
    # Brokers refuse a request that names a user twice.
    for number, digest in map(MECHANISMS.__getitem__, _mechanisms(mechanisms)):
        salt = os.urandom(_SALT_BYTES)
        credential = {
            "name": user,
            "mechanism": number,
            "iterations": rounds,
            "salt": salt,
            "saltedPassword": pbkdf2_hmac(digest, encoded, salt, rounds),
        }
        send(client, _ALTER_USERS, {"upsertions": [credential]})


def delete_user(client: Client, name: str, mechanisms: Iterable[str] | None) -> None:
    """Delete a user's SCRAM passwords, for these mechanisms or for all."""
    wanted = _mechanisms(mechanisms)
    found = False
    for mechanism in wanted:
        deletion = {"name": _user_name(name), "mechanism": MECHANISMS[mechanism][0]}
        with suppress(ResourceNotFoundError):
            send(client, _ALTER_USERS, {"deletions": [deletion]})
            found = True
    if not found:
        raise ResourceNotFoundError(f"there is no user {name!r} with {' or '.join(wanted)}")


def describe_users(client: Client, names: Iterable[str] | None) -> dict[str, dict[str, int]]:
    """Return the SCRAM users among ``names``, or all, with the iterations of each mechanism."""
    wanted = None if names is None else set(map(_user_name, items(names, "names")))
    # An empty list stands for all. So does null, but Kafka disconnects when it refuses that.
    results = send(client, _DESCRIBE_USERS, {"users": []})["results"]
    known = {number: mechanism for mechanism, (number, _) in MECHANISMS.items()}
    return {
        result["user"]: {
            known.get(one["mechanism"], UNKNOWN): one["iterations"]
            for one in sorted(result["credentialInfos"], key=lambda one: one["mechanism"])
        }
        for result in sorted(results, key=lambda result: result["user"])
        if wanted is None or result["user"] in wanted
    }


def alter_quotas(
    client: Client,
    entity: Mapping[str, str | None],
    limits: Mapping[str, float | None],
    validate_only: bool,
) -> None:
    """Change some limits of an entity, and leave the others as they are (KIP-546)."""
    entry = {
        "entity": [{"entityType": kind, "entityName": name} for kind, name in _entity(entity)],
        "ops": [_quota_change(*one) for one in mapping_of(limits, "limits by name").items()],
    }
    only = flag(validate_only, "dry_run")
    send(client, _ALTER_QUOTAS, {"entries": [entry], "validateOnly": only})


def describe_quotas(client: Client, entity: Mapping[str, str | None] | None) -> list[Quota]:
    """Return the quotas whose entities include ``entity``, or all."""
    components = [
        {
            "entityType": kind,
            "matchType": _DEFAULT_NAME if name is None else _EXACT_NAME,
            "match": name,
        }
        for kind, name in ([] if entity is None else _entity(entity))
    ]
    entries = send(client, _DESCRIBE_QUOTAS, {"components": components})["entries"]
    return sorted(map(_quota, entries or ()), key=lambda quota: str(quota.entity))


def create_token(
    client: Client, owner: str | None, renewers: Iterable[str], max_lifetime: Duration | None
) -> DelegationToken:
    """Create a token with which clients can log in as its owner (KIP-48)."""
    request: Message = {
        "renewers": _principals(renewers, "renewers"),
        "maxLifetimeMs": _period_ms(max_lifetime, "max_lifetime"),
    }
    if owner is not None:
        kind, _, name = principal_of(owner).partition(":")
        request |= {"ownerPrincipalType": kind, "ownerPrincipalName": name}
        response = send(client, _CREATE_TOKEN_FOR, request, f"{kind}:{name}")
    else:
        response = send(client, _CREATE_TOKEN, request)
    return _token(request | {key.removesuffix("Ms"): one for key, one in response.items()})


def renew_token(client: Client, hmac: bytes, period: Duration | None) -> datetime:
    """Keep a token valid for ``period`` from now, and return when it expires."""
    request = {"hmac": _hmac(hmac), "renewPeriodMs": _period_ms(period, "period")}
    return _time(send(client, _RENEW_TOKEN, request)["expiryTimestampMs"])


def expire_token(client: Client, hmac: bytes, period: Duration | None) -> datetime:
    """Let a token expire after ``period``, or at once, and return that time."""
    request = {"hmac": _hmac(hmac), "expiryTimePeriodMs": _period_ms(period, "period")}
    return _time(send(client, _EXPIRE_TOKEN, request)["expiryTimestampMs"])


def describe_tokens(client: Client, owners: Iterable[str] | None) -> list[DelegationToken]:
    """Return the tokens that this client may see, of these owners or renewers, or of all."""
    wanted = None if owners is None else _principals(owners, "owners")
    tokens = send(client, _DESCRIBE_TOKENS, {"owners": wanted})["tokens"]
    return sorted(map(_token, tokens), key=lambda token: (token.issued, token.id))


def _number(rule: Acl | AclFilter, field: str) -> int:
    word = getattr(rule, field)
    if word == UNKNOWN:
        raise ValueError(f"{field} must be one of {', '.join(WORDS[field])}, not {word!r}")
    return _ANY if word is None else _FIRST_WORD + WORDS[field].index(word)


def acl_fields(acl: Acl) -> Message:
    """Return a rule as CreateAcls has it, with 0 for a value that only a newer broker knows.

    Examples
    --------
    >>> acl_fields(Acl("alice", "read", "topic", "orders"))["operation"]
    3
    """
    numbers = {one: 0 if getattr(acl, one) == UNKNOWN else _number(acl, one) for one in WORDS}
    return {
        "resourceType": numbers["resource_type"],
        "resourceName": acl.name,
        "resourcePatternType": numbers["pattern"],
        "principal": acl.principal,
        "host": acl.host,
        "operation": numbers["operation"],
        "permissionType": numbers["permission"],
    }


def _word(number: int, field: str) -> str:
    words, index = WORDS[field], number - _FIRST_WORD
    return words[index] if 0 <= index < len(words) else UNKNOWN


def _acl_filter(rule: object) -> Message:
    if not isinstance(rule, Acl | AclFilter):
        raise TypeError(f"expected a pabal.Acl or pabal.AclFilter, not {type(rule).__name__}")
    return {
        "resourceTypeFilter": _number(rule, "resource_type"),
        "resourceNameFilter": rule.name,
        "patternTypeFilter": _number(rule, "pattern"),
        "principalFilter": rule.principal,
        "hostFilter": rule.host,
        "operation": _number(rule, "operation"),
        "permissionType": _number(rule, "permission"),
    }


def acl_of(fields: Message) -> Acl:
    """Return the rule that has these fields in DescribeAcls."""
    return Acl(
        fields["principal"],
        _word(fields["operation"], "operation"),
        _word(fields["resourceType"], "resource_type"),
        fields["resourceName"],
        pattern=_word(fields["patternType"], "pattern"),
        permission=_word(fields["permissionType"], "permission"),
        host=fields["host"],
    )


def _user_name(name: object) -> str:
    if not (checked := text(name, "a user's name")):
        raise ValueError("a user's name must not be empty")
    return checked


def _mechanisms(given: Iterable[str] | None) -> list[str]:
    names = items(MECHANISMS if given is None else given, "mechanisms")
    if not names or any(text(name, "a mechanism") not in MECHANISMS for name in names):
        raise ValueError(f"mechanisms must be among {', '.join(MECHANISMS)}, not {names!r}")
    return names


def _entity(entity: Mapping[str, str | None]) -> list[tuple[str, str | None]]:
    if not mapping_of(entity, "names by entity type") or entity.keys() - ENTITY_TYPES:
        raise ValueError(f"entity needs keys among {', '.join(ENTITY_TYPES)}, not {list(entity)}")
    return [(kind, None if name is None else text(name, kind)) for kind, name in entity.items()]


def _quota_change(key: str, value: object) -> Message:
    name = text(key, "a limit's name")
    if value is None:
        return {"key": name, "remove": True}
    if isinstance(value, bool) or not isinstance(value, int | float):
        raise TypeError(f"{name} must be a number or None, not {type(value).__name__}")
    if not 0 < value <= float(INT64):
        raise ValueError(f"{name} must be above 0 and at most {INT64}, not {value}")
    return {"key": name, "value": value}


def _quota(entry: Message) -> Quota:
    names = sorted(entry["entity"], key=lambda one: one["entityType"] != "user")
    return Quota(
        {one["entityType"]: one["entityName"] for one in names},
        dict(sorted((one["key"], one["value"]) for one in entry["values"])),
    )


def _principals(names: Iterable[str], what: str) -> list[Message]:
    parts = (principal_of(name).partition(":") for name in items(names, what))
    return [{"principalType": kind, "principalName": name} for kind, _, name in parts]


def _hmac(hmac: object) -> bytes:
    if not isinstance(hmac, bytes):
        raise TypeError(f"hmac must be bytes, as in token.hmac, not {type(hmac).__name__}")
    return hmac


def _period_ms(period: Duration | None, name: str) -> int:
    if period is None:
        return -1
    # Brokers would take 0 for their default, which is days.
    return max(1, round(min(seconds(period, name) * 1000, _LAST_TIME_MS)))


def _time(milliseconds: int) -> datetime:
    since = timedelta(milliseconds=min(max(milliseconds, 0), _LAST_TIME_MS))
    return datetime.fromtimestamp(0, UTC) + since


def _token(fields: Message) -> DelegationToken:
    principal = "{principalType}:{principalName}".format_map
    requester = "{tokenRequesterPrincipalType}:{tokenRequesterPrincipalName}".format_map
    return DelegationToken(
        fields["tokenId"],
        fields["hmac"],
        principal(fields),
        requester(fields) if "tokenRequesterPrincipalName" in fields else principal(fields),
        tuple(map(principal, fields["renewers"])),
        _time(fields["issueTimestamp"]),
        _time(fields["expiryTimestamp"]),
        _time(fields["maxTimestamp"]),
    )
