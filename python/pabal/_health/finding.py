"""A finding, and the words that findings share."""

from collections.abc import Collection, Iterable, Sequence
from itertools import islice
from typing import Literal, NamedTuple

from pabal._base.plurals import counted
from pabal._health.internal_names import internal_among
from pabal._protocol.partitions import TopicPartition

__all__ = [
    "SCOPE",
    "SEVERITIES",
    "Finding",
    "Severity",
    "named",
    "partitions_text",
    "summed",
    "unchecked",
]

Severity = Literal["problem", "warning", "unchecked", "note"]
Kind = Literal[
    "broker", "topic", "group", "transaction", "link", "connector", "program", "quorum", "cluster"
]

SEVERITIES: tuple[Severity, ...] = ("problem", "warning", "unchecked", "note")
SCOPE = "Only the topics and groups that this user may see were checked."
_NAMED = 3


class Finding(NamedTuple):
    """Something that needs attention, could not be checked, or is worth knowing.

    Attributes
    ----------
    severity : {"problem", "warning", "unchecked", "note"}
        A problem affects clients now; a warning may become one; a note needs no action.
    check : str
        What was checked, for programs: ``"broker-down"``, ``"no-leader"``...
    text, advice : str
        What is wrong, and what to do.
    kind, name : str
        The subject, e.g. ``"topic"`` and ``"orders"``. The name is empty if there are several.
    """

    severity: Severity
    check: str
    text: str
    advice: str
    kind: Kind
    name: str = ""


def named(names: Collection[object]) -> str:
    """The first few names, and how many more there are.

    Examples
    --------
    >>> named([1, 2]), named("abcde")
    ('1 and 2', 'a, b, c and 2 more')
    """
    texts = [str(name) for name in islice(names, _NAMED)]
    if len(names) > _NAMED:
        texts.append(f"{len(names) - _NAMED:,} more")
    return " and ".join(filter(None, (", ".join(texts[:-1]), *texts[-1:])))


def partitions_text(places: Sequence[TopicPartition]) -> tuple[str, str]:
    """The start of a sentence that ends in "has" or "have", and the topic if there is only one.

    Examples
    --------
    >>> partitions_text([TopicPartition("orders", 0), TopicPartition("orders", 2)])
    ('2 partitions of orders have', 'orders')
    """
    # The users' topics say more than the cluster's own.
    names = {topic for topic, _ in places}
    internal = internal_among(names)
    topics = sorted(names, key=lambda name: (name in internal, name))
    only = topics[0] if len(topics) == 1 else ""
    if len(places) == 1:
        return f"Partition {places[0].partition} of {only} has", only
    return f"{len(places):,} partitions of {named(topics)} have", only


def summed(findings: Sequence[Finding], plural: str) -> list[Finding]:
    """A few findings as they are; more as one, in which ``plural`` follows their number."""
    if len(findings) <= _NAMED:
        return list(findings)
    names = dict.fromkeys(one.name for one in findings)
    worst = min(findings, key=lambda one: SEVERITIES.index(one.severity))
    text = f"{len(findings):,} {plural}: {named(names)}."
    return [worst._replace(text=text, name=worst.name if len(names) == 1 else "")]


def unchecked(check: str, what: str, kind: Kind, reasons: Iterable[str]) -> list[Finding]:
    """One finding if there are reasons why ``what`` could not be checked."""
    if not (distinct := list(dict.fromkeys(reason.rstrip(".") for reason in reasons))):
        return []
    more = f" (and {counted(len(distinct) - 1, 'other reason')})" if distinct[1:] else ""
    if "not authorized" in distinct[0]:
        advice = "Check as a user who has this right."
    elif "needs at least Kafka" in distinct[0]:
        advice = "Upgrade the brokers if you need this check."
    else:
        advice = "Check again when the brokers answer."
    text = f"Could not check {what}: {distinct[0]}{more}."
    return [Finding("unchecked", check, text, advice, kind)]
