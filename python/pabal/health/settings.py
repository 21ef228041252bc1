"""The few settings of topics and brokers that findings depend on, and the problems of links."""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING

from pabal import real_time
from pabal.admin_batches import Brokers
from pabal.admin_requests import Message
from pabal.balancing.throttles import LISTS, RATES
from pabal.errors import KafkaError, UnknownTopicOrPartitionError
from pabal.health.layout import Layout, brokers_of
from pabal.links.lag import partition_lags, problems_of
from pabal.links.survey import COPY_STATES, Survey, survey_of
from pabal.properties import CONFIG_RESOURCES

if TYPE_CHECKING:
    from pabal.admin import Admin

__all__ = ["TOPIC_SETTINGS", "Settings", "read_settings"]

TOPIC_SETTINGS = ("cleanup.policy", "retention.ms", "retention.bytes", "min.insync.replicas")
_LINK_STATUS = "pabal.link.status"
_RIGHT = "DESCRIBE_CONFIGS"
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
    links : dict of str to tuple of str
        The problems of each link that copies to this cluster.
    unknown_topics : dict of str to str
        The reason for each topic that is missing.
    unknown_brokers : dict of int to str
        The reason for each running broker whose throttles and links are missing.
    """

    topics: dict[str, dict[str, str]]
    throttles: dict[int, int]
    links: dict[str, tuple[str, ...]]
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
    >>> from pabal.health.layout import read_layout
    >>> admin.create_topic("orders")
    >>> read_settings(admin, read_layout(admin, 5), 5).topics["orders"]["cleanup.policy"]
    'delete'
    """
    brokers = brokers_of(admin, timeout)
    began = real_time.monotonic()
    requests = {
        one: {
            "resources": [
                _resource("broker", str(one), RATES),
                _resource("broker", str(one), (_LINK_STATUS,)),
            ]
        }
        for one in layout.running
    }
    throttles, statuses, unknown = {}, [], {}
    if refusal := brokers.refusal("the cluster", _RIGHT):
        requests, unknown = {}, dict.fromkeys(requests, str(refusal))
    for broker, answer in brokers.ask_each("DescribeConfigs", requests):
        if isinstance(answer, KafkaError):
            unknown[broker] = str(answer)
        elif error := brokers.error_of(answer["results"][0], "the cluster", _RIGHT):
            unknown[broker] = str(error)
        else:
            values = {
                key: value for one in answer["results"] for key, value in _values(one).items()
            }
            rates = [values.pop(name, _NO_LIMIT) for name in RATES]
            if limits := [int(rate) for rate in rates if rate.isdecimal() and rate != _NO_LIMIT]:
                throttles[broker] = min(limits)
            statuses.append((values, began))
    keys = (*TOPIC_SETTINGS, *LISTS) if throttles else TOPIC_SETTINGS
    topics, unknown_topics = _of_topics(brokers, layout, keys)
    return Settings(topics, throttles, _links(survey_of(statuses), began), unknown_topics, unknown)


def _of_topics(
    brokers: Brokers, layout: Layout, keys: tuple[str, ...]
) -> tuple[dict[str, dict[str, str]], dict[str, str]]:
    answering = [one for one in layout.running if one not in brokers.silent]
    unknown = {
        name: str(refusal)
        for name in layout.topics
        if (refusal := brokers.refusal(f"topic {name}", _RIGHT))
    }
    wanted = [name for name in layout.topics if name not in unknown]
    if not wanted or not answering:
        return {}, unknown | dict.fromkeys(wanted, "no broker answers")
    request = {"resources": [_resource("topic", name, keys) for name in wanted]}
    ((_, answer),) = brokers.ask_each("DescribeConfigs", {answering[0]: request})
    if isinstance(answer, KafkaError):
        return {}, unknown | dict.fromkeys(wanted, str(answer))
    topics = {}
    for result in answer["results"]:
        name = result["resourceName"]
        if not (error := brokers.error_of(result, f"topic {name}", _RIGHT)):
            topics[name] = _values(result)
        elif not isinstance(error, UnknownTopicOrPartitionError):  # It was just created or deleted.
            unknown[name] = str(error)
    return topics, unknown


def _resource(kind: str, name: str, keys: tuple[str, ...]) -> Message:
    return {"resourceType": CONFIG_RESOURCES[kind], "resourceName": name, "configurationKeys": keys}


def _values(result: Message) -> dict[str, str]:
    return {one["name"]: one["value"] for one in result["configs"] if one["value"] is not None}


def _links(found: Survey, began: float) -> dict[str, tuple[str, ...]]:
    links = {}
    for link in sorted({name for sources in found.brokers for name in sources}):
        copies = found.topics_of(link, COPY_STATES)
        has_failed_over = not copies and bool(found.topics_of(link, ("failed-over",)))
        lags = partition_lags(found, link, copies, began)
        links[link] = () if has_failed_over else tuple(problems_of(found, link, lags))
    return links
