"""The few settings of topics and brokers that findings depend on, and the problems of links."""

from dataclasses import dataclass
from functools import cached_property

from pabal._base import real_time
from pabal._client.requests import Client, configs
from pabal._health.layout import Layout, monitor
from pabal.admin._balancing.throttles import LISTS, RATES
from pabal.admin._links.broker_status import survey_of
from pabal.admin._links.status import Concerns, concerns_of
from pabal.errors import UnknownTopicOrPartitionError
lazy from pabal.admin._admin import Admin

__all__ = ["TOPIC_SETTINGS", "Settings", "read_settings"]

TOPIC_SETTINGS = ("cleanup.policy", "retention.ms", "retention.bytes", "min.insync.replicas")
_NO_LIMIT = str(2**63 - 1)


@dataclass(frozen=True)
class Settings:
    """Some settings of a cluster.

    Attributes
    ----------
    topics : dict of str to dict of str to str
        The `TOPIC_SETTINGS` of each topic that this user may see them of; if a broker has a
        rate, also the lists of throttled replicas.
    throttles : dict of int to int
        The lower replication rate of each broker that has one, in bytes per second.
    links : dict of str to Concerns
        What needs attention in each link that copies to this cluster.
    unknown_topics : dict of str to str
        The reason for each topic that is missing.
    unknown_brokers : dict of int to str
        The reason for each running broker whose throttles and links are missing.
    """

    topics: dict[str, dict[str, str]]
    throttles: dict[int, int]
    links: dict[str, Concerns]
    unknown_topics: dict[str, str]
    unknown_brokers: dict[int, str]

    @cached_property
    def retention(self) -> dict[str, tuple[int, int]]:
        """The limits in milliseconds and bytes of each topic that deletes records; -1 for none."""
        return {
            name: (int(own.get("retention.ms", -1)), int(own.get("retention.bytes", -1)))
            for name, own in self.topics.items()
            if "delete" in own.get("cleanup.policy", "")
        }


def read_settings(admin: Admin, layout: Layout, timeout: float) -> Settings:
    """Ask all running brokers, and wait ``timeout`` seconds for one that is silent.

    Examples
    --------
    >>> from pabal._health.layout import read_layout
    >>> admin.create_topic("orders")
    >>> read_settings(admin, read_layout(admin, 5), 5).topics["orders"]["cleanup.policy"]
    'delete'
    """
    client = monitor(admin, timeout)
    began = real_time.monotonic()
    rates = configs.values(client, "broker", list(map(str, layout.running)), RATES)
    statuses = configs.values(client, "broker", rates.found, [configs.LINK_STATUS])
    unknown = {int(name): str(error) for name, error in (rates.errors | statuses.errors).items()}
    throttles = {
        int(name): min(limits)
        for name, own in rates.found.items()
        if (limits := [int(one) for one in own.values() if one.isdecimal() and one != _NO_LIMIT])
    }
    keys = (*TOPIC_SETTINGS, *LISTS) if throttles else TOPIC_SETTINGS
    topics, unknown_topics = _of_topics(client, layout, keys)
    survey = survey_of([(one, began) for one in statuses.found.values()])
    links = concerns_of(client, survey, began, timeout)
    return Settings(topics, throttles, links, unknown_topics, unknown)


def _of_topics(
    client: Client, layout: Layout, keys: tuple[str, ...]
) -> tuple[dict[str, dict[str, str]], dict[str, str]]:
    answering = [one for one in layout.running if one not in (client.silent or ())]
    if not answering:
        return {}, dict.fromkeys(layout.topics, "no broker answers")
    results = configs.values(client, "topic", layout.topics, keys, broker=answering[0])
    return results.found, {
        name: str(error)
        for name, error in results.errors.items()
        if not isinstance(error, UnknownTopicOrPartitionError)  # It was just created or deleted.
    }
