"""Decides which spelling and hash a new file source or program takes over from its topic.

Such a writer has to replace and delete its own records later, whatever others write meanwhile. So
it looks at the topic once, and records the result. It refuses a topic whose keys disagree.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace

from pabal._client.settings import PartitionerName
from pabal._keys.look import Look, patient_look
from pabal._keys.placement import CLEAR_SHARE, HASHES
from pabal._keys.spelling import Spelling
from pabal.admin._admin import client_of
from pabal.admin._internal_topics.clients import Clients
from pabal.errors import UnknownTopicOrPartitionError


def first_look(clients: Clients, topic: str) -> Look:
    """Return the look at a topic, which may not exist yet."""
    try:
        described = clients.admin.describe_topic(topic)
    except UnknownTopicOrPartitionError:
        return Look()
    return patient_look(client_of(clients.admin), clients.consumer, described, clients.timeout)


def followed_spelling(
    look: Look,
    topic: str,
    names: Sequence[str],
    is_own: Callable[[Spelling], bool],
    argument: Callable[[Spelling], str],
) -> Spelling | None:
    """Return the spelling of the keys with these fields, unless it is the writer's own.

    If they have several, raise a `ValueError` with the ``argument`` that chooses each.
    """
    families = [family for family in look.families if family.spelling.fits(names)]
    found = [replace(one.spelling, names=one.spelling.names or tuple(names)) for one in families]
    own_count = sum(one.key_count for one, it in zip(families, found, strict=True) if is_own(it))
    if own_count >= CLEAR_SHARE * sum(family.key_count for family in families):
        return None  # Nothing is taken over, so a few other keys decide nothing.
    if len(found) > 1:
        raise ValueError(
            f"the keys of {topic} have several spellings, so new records might not replace the "
            f"earlier ones of their keys: choose {argument(found[0])}, as most of them have, or "
            f"{argument(found[1])}"
        )
    return found[0]


def followed_partitioner(look: Look, topic: str) -> PartitionerName | None:
    """Return the keys' partitioner unless it is Java's, or raise a `ValueError` for several."""
    rules, is_certain, growth, prevailing = look.placement
    if prevailing == "java":
        return None  # Nothing is taken over, so a few other keys decide nothing.
    if prevailing and growth and growth.is_certain:
        return prevailing
    shown = [rule.partitioner for rule in rules if is_certain and rule.partition_count > 1]
    if foreign := next((name for name in (prevailing, *shown) if name not in (None, "java")), None):
        raise ValueError(
            f"some keys of {topic} are placed by {HASHES[foreign][0]} and others are not, so "
            f"new records might not replace the earlier ones of their keys: choose "
            f'partitioner="{foreign}" or partitioner="java"'
        )
    return None
