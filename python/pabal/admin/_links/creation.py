"""Creates a link, or changes its source. The brokers try the source before anything is copied."""

import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from pabal import _core
from pabal._base.arguments import GroupName, TopicName, items, text
from pabal._base.notices import log_once
from pabal._base.real_time import monotonic
from pabal._client.client_config import bootstrap_text
from pabal._client.client_security import broker_settings
from pabal._client.dead_letters.topics import with_letters
from pabal._client.requests.kafka_nodes import why_mixed
from pabal.admin._links.broker_status import Survey, survey
from pabal.admin._links.session import Changes, LinkError, Session, listed
from pabal.errors import InvalidRegularExpressionError

__all__ = [
    "Patterns",
    "alternatives",
    "change_link",
    "chooses",
    "either",
    "is_wanted",
    "link_name",
    "new_link",
    "pattern_of",
    "source_settings",
]

Patterns = TopicName | GroupName | Iterable[TopicName | GroupName]

_LONGEST_VALUE = 32_000
# A part of a pattern in which a comma has another meaning, or else a comma.
_LIST_ITEM = re.compile(
    r"(\\Q.*?(?:\\E|$)|\\.|\[\^?\]?(?:\\.|\[:\w+:\]|[^\]])*\]|\{\d+,\d*\})|\s*,\s*"
)
# Files that the brokers get as text, because they may run on other machines.
_TEXT_OF_FILE = {
    "ssl.truststore.location": "ssl.truststore.certificates",
    "ssl.certificate.location": "ssl.keystore.certificate.chain",
    "ssl.key.location": "ssl.keystore.key",
}


def link_name(name: object) -> str:
    """The name, if it is valid.

    Examples
    --------
    >>> link_name("seoul")
    'seoul'
    """
    if not re.fullmatch(r"[A-Za-z0-9_-]{1,249}", given := text(name, "name")):
        raise ValueError(f"a link's name has only letters, digits, '-' and '_', unlike {given!r}")
    return given


def pattern_of(patterns: Patterns, name: str) -> str:
    """One regular expression for all of ``patterns``.

    Examples
    --------
    >>> pattern_of(["orders.*", "(?i)payments"], "topics")
    'orders.*|(?:(?i)payments)'
    >>> pattern_of("orders, payments-[0-9]{1,3}", "topics")
    'orders|payments-[0-9]{1,3}'
    """
    given = [patterns] if isinstance(patterns, TopicName | GroupName) else items(patterns, name)
    parts = [_pattern(part, f"a pattern of {name}") for part in given]
    for part in parts:
        try:
            _core.check_topic_pattern(part)
        except InvalidRegularExpressionError as error:
            reason = str(error).rpartition("expression: ")[2].rstrip(".")
            hint = "; for all, write '.*'" if part.startswith("*") else ""
            raise ValueError(
                f"{name}: {part!r} is not a regular expression: {reason}{hint}"
            ) from None
    if name != "groups":  # No topic has a comma in its name, and MirrorMaker's lists use them.
        parts = [_LIST_ITEM.sub(lambda found: found[1] or "|", part) for part in parts]
    joined = "|".join(f"(?:{part})" if "(?" in part or r"\Q" in part else part for part in parts)
    if len(joined.encode()) > _LONGEST_VALUE:
        raise ValueError(f"the patterns of {name} have more than {_LONGEST_VALUE:,} bytes together")
    return joined


def _pattern(given: object, what: str) -> str:
    """A text is a pattern, but a topic or group stands only for itself."""
    pattern = text(given, what)
    return pattern if isinstance(given, str) else re.escape(pattern)


def alternatives(pattern: str) -> list[str]:
    """The parts of a result of `pattern_of`, where they are easy to tell apart.

    Examples
    --------
    >>> alternatives("orders|eu.*"), alternatives("(a|b)c")
    (['orders', 'eu.*'], ['(a|b)c'])
    """
    may_nest = re.search(r"\(|\\[|Q\]]|\[:|\[\^?\]?[^\]]*\|", pattern)
    return [pattern] if may_nest else pattern.split("|")


def chooses(pattern: str | None, topic: str) -> bool:
    """Whether a pattern of topics applies to a topic, as in cpp/metadata/linked_topics.h."""
    return any(_core.matches_topic_pattern(pattern or "", name) for name in with_letters(topic))


def is_wanted(settings: Changes, topic: str) -> bool:
    """Whether the patterns of a link choose a topic."""
    return chooses(settings.get("topics"), topic) and not chooses(settings.get("exclude"), topic)


def either(one: str | None, other: str | None) -> str:
    """A pattern that matches what either of two results of `pattern_of` does.

    Examples
    --------
    >>> either("orders|eu.*", "orders|.*")
    'orders|eu.*|.*'
    """
    parts = [part for pattern in filter(None, (one, other)) for part in alternatives(pattern)]
    return "|".join(dict.fromkeys(parts))


def source_settings(client: Mapping[str, Any]) -> dict[str, str]:
    """The settings of a link for a source that a client reaches with these keyword arguments."""
    servers = client["bootstrap_servers"]
    settings = broker_settings(servers, client)
    has_identity = settings.keys() & {"sasl.kerberos.keytab", "sasl.jaas.config"}
    if settings.get("sasl.mechanism") == "GSSAPI" and not has_identity:
        log_once(
            "the link has no keytab, so each broker logs in with the ticket that kinit has left "
            "on its own host, until that expires: give sasl_kerberos_keytab or sasl_jaas_config"
        )
    for location in settings.keys() & _TEXT_OF_FILE:
        path = Path(settings[location])
        content = path.read_bytes() if path.is_file() else b""
        if b"-----BEGIN" in content and len(content) <= _LONGEST_VALUE:
            settings[_TEXT_OF_FILE[location]] = content.decode(errors="replace")
            del settings[location]
    return {"bootstrap.servers": bootstrap_text(servers), **settings}


@contextmanager
def new_link(session: Session, name: str, settings: Changes) -> Iterator[Survey]:
    """Create a link that only looks at its source, and yield what the brokers find there.

    It copies once it has a ``cluster.id``. If the block raises, the link is removed again.
    """
    if not survey(session).is_pabal:
        raise LinkError("only a pabal cluster can be the copy of a link; this one has no links")
    if refusal := why_mixed(session.admin, "a link"):
        raise LinkError(refusal)
    if "cluster.id" in (earlier := session.links().get(name, {})):
        raise LinkError(f"the cluster already has a link {name}: choose another name")
    if earlier:  # Of a run that was killed.
        session.alter_link(name, dict.fromkeys(earlier))
    try:
        session.alter_link(name, settings)
        found = _tried(session, name)
        if found.sources(name)[0].text("cluster.id") == session.cluster_id:
            raise LinkError("the source of a link must be another cluster, but it is this one")
        if problems := [str(one) for one in found.findings.get(name, ()) if one.kind == "problem"]:
            raise LinkError(f"cannot copy {listed(problems)}; change the patterns or the topics")
        yield found
    except BaseException:
        session.alter_link(name, dict.fromkeys([*settings, *session.links().get(name, ())]))
        raise


def _tried(session: Session, name: str) -> Survey:
    """Wait until every broker has reached the source."""
    began, found = monotonic(), Survey()

    def missing() -> list[str]:
        nonlocal found
        found = survey(session)
        sources = found.sources(name)
        for source in sources:
            if source.text("problem") and source.is_after("failed", began):
                raise LinkError(f"the brokers cannot use the source: {source.text('problem')}")
        has_all = len(sources) == len(found.brokers) and found.has_checked(name, began)
        is_heard = has_all and all(one.is_after("heard", began) for one in sources)
        return [] if is_heard else ["it does not answer"]

    session.wait("the brokers did not reach the source", missing)
    return found


def change_link(
    session: Session, name: str, changes: Changes, source: Mapping[str, str] | None
) -> None:
    """Change settings of a link. A new way to the source is tried first."""
    current = session.link(name)
    if source is not None:
        # A temporary link tests the new settings, because the old secrets could not be restored.
        trial = f"{name[:200]}-trial"
        with new_link(session, trial, source) as found:
            found_id = found.sources(trial)[0].text("cluster.id")
        session.alter_link(trial, dict.fromkeys(source))
        if found_id != current.get("cluster.id"):
            raise LinkError(
                f"link {name} was made for cluster {current.get('cluster.id')}, not for {found_id}"
            )
        old = [key for key in current if key.startswith(("ssl.", "sasl.", "security."))]
        changes = {**dict.fromkeys(old), **source, **changes}
    session.alter_link(name, changes)
