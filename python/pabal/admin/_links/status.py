"""Sums up what the brokers know about a link."""

from typing import NamedTuple

from pabal._client.requests import Client
from pabal.admin._links.broker_status import COPY_STATES, MOVED_STATES, Survey
from pabal.admin._links.coverage import Coverage
from pabal.admin._links.inventory import read_inventory
from pabal.admin._links.lag import fresh_survey, partition_lags, problems_of
from pabal.admin._links.reports import Lag, LinkStatus
from pabal.admin._links.session import Changes, Session, link_settings
from pabal.admin._links.switch import Note, Problem, texts_of
from pabal.errors import KafkaError

__all__ = ["Concerns", "concerns_of", "status_of"]


def status_of(session: Session, link: str, patience: float) -> LinkStatus:
    """The status, after waiting at most ``patience`` seconds for an answer of the source."""
    settings = session.link(link)
    found, began = fresh_survey(session, link, patience)
    is_heard = found.has_heard(link, began)
    # A source that has just answered gets more time, because its inventory may be long.
    inventory = read_inventory(session.admin, link, 5 * patience if is_heard else 0)
    coverage = Coverage(session.admin, link, settings, found, inventory)
    remarks = coverage.remarks()
    left_behind = texts_of(remarks, Problem)

    copies, moved = ({*found.topics_of(link, states)} for states in (COPY_STATES, MOVED_STATES))
    partitions = tuple(partition_lags(found, link, sorted(copies | moved), began))
    lag = Lag.total(one.lag for one in partitions if one.topic in copies)
    problems = coverage.stranded_records()
    if not _has_ended(found, link, settings):
        problems += problems_of(found, link, partitions)
    if moved and not copies:
        state = "failed-over"
    else:
        if any(one.state == "stopped" for one in partitions):
            state = "stopped"
        elif not is_heard:
            state, problems = "disconnected", problems or ["the source does not answer"]
        elif settings.get("paused") == "true":
            state = "paused"
        else:
            state = "incomplete" if problems or left_behind else "copying"
        if found.lacks_topics(link) or not is_heard:
            lag = lag._replace(is_exact=False)
    notes = tuple(
        str(one)
        for one in found.findings.get(link, ())
        if one.kind != "problem" and not (one.subject == "topic" and one.name in moved)
    )
    return LinkStatus(
        link,
        settings.get("bootstrap.servers") or "",
        state,
        settings.get("topics") or "",
        settings.get("groups") or "",
        lag,
        partitions,
        tuple(problems),
        notes + texts_of(remarks, Note),
        left_behind,
    )


def _has_ended(found: Survey, link: str, settings: Changes) -> bool:
    """Whether all topics have moved and no more are expected, so that the source may be gone."""
    has_moved = found.topics_of(link, MOVED_STATES) and not found.topics_of(link, COPY_STATES)
    return bool(has_moved) and settings.get("paused") == "true"


class Concerns(NamedTuple):
    """What a health check says about a link. ``unknown`` is why it could not look further."""

    problems: tuple[str, ...]
    left_behind: tuple[str, ...] = ()
    unknown: str = ""


def concerns_of(
    client: Client, found: Survey, began: float, patience: float
) -> dict[str, Concerns]:
    """The concerns of each link in a survey that was taken at ``began``."""
    links = sorted({name for sources in found.brokers for name in sources})
    return {link: _concerns(client, link, found, began, patience) for link in links}


def _concerns(client: Client, link: str, found: Survey, began: float, patience: float) -> Concerns:
    copies = found.topics_of(link, COPY_STATES)
    has_moved = not copies and bool(found.topics_of(link, MOVED_STATES))
    lags = partition_lags(found, link, copies, began)
    problems = () if has_moved else tuple(problems_of(found, link, lags))
    is_away = any(one.text("problem") for one in found.sources(link))
    try:
        settings = link_settings(client).get(link, {})
        inventory = read_inventory(client, link, 0 if is_away else patience)
        coverage = Coverage(client, link, settings, found, inventory)
        left_behind = texts_of(coverage.remarks(), Problem)
    except (KafkaError, TimeoutError) as error:
        return Concerns(problems, unknown=str(error))
    if copies and settings.get("paused") == "true":
        left_behind = ("it is paused", *left_behind)
    return Concerns((*coverage.stranded_records(), *problems), left_behind)
