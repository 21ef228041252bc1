"""`LivePicture`: what `pabal.Topic.live` returns."""

from collections.abc import Iterable
from contextlib import suppress
from itertools import islice
from typing import Any

from pabal import errors
from pabal._base.arguments import GroupName, items, named, text
from pabal._base.libraries import library
from pabal._client import requests
from pabal._client.requests import Client
from pabal._console.live.bench import MOST_GROUPS, Subject
from pabal._console.live.session import Session
from pabal._console.notebook import is_in_kernel
from pabal._host.cells import current_run
from pabal._partitioning.replica_picture import ANSWER_SECONDS

__all__ = ["LivePicture", "group_ids"]


class LivePicture:
    """The live picture of a topic. It starts when a notebook displays it.

    Examples
    --------
    >>> picture = cluster.create_topic("orders").live()
    >>> picture.close()
    """

    def __init__(self, subject: Subject) -> None:
        if subject.partitions == ():
            raise ValueError("partitions is empty; leave it out to draw the fullest partitions")
        self._subject = subject
        self._sessions: list[Session] = []

    def close(self) -> None:
        """Stop the picture and its clients, and bring back the brokers that it killed or cut off.

        The button Close does the same, and so does running the cell again or deleting its output.
        """
        while self._sessions:
            self._sessions.pop().close()

    def _ipython_display_(self) -> None:
        if not is_in_kernel():
            print(
                "A live picture needs a notebook. In a terminal, print topic.plot(replicas=True)."
            )
            return
        self.close()  # Two outputs would compete for the same groups.
        self._sessions.append(session := Session(self._subject))
        _close_before_rerun(session)
        session.display()

    def __repr__(self) -> str:
        return f"<live picture of {self._subject.topic}; display it in a notebook>"


def group_ids(
    client: Client, topic: str, groups: GroupName | Iterable[GroupName] | None, *, can_add: bool
) -> tuple[str, ...]:
    """Return the groups to show: the given ones, or else the first with commits in the topic."""
    if groups is None:
        client = client.without_retries(ANSWER_SECONDS)
        return tuple(islice(_readers(client, topic), MOST_GROUPS)) or ("readers",) * can_add
    given = [groups] if isinstance(named(groups), str) else items(groups, "groups")
    ids = tuple(dict.fromkeys(text(named(group), "a group") for group in given))
    if len(ids) > MOST_GROUPS or "" in ids:
        raise ValueError(f"groups must be at most {MOST_GROUPS} non-empty ids, got {list(ids)}")
    if not can_add:
        for group in ids:  # It would stay empty, so its id is probably misspelled.
            requests.groups.describe(client, group)
    return ids


def _readers(client: Client, topic: str) -> list[str]:
    """Returns the groups that have committed an offset in the topic."""
    with suppress(errors.KafkaError):  # The picture also opens while brokers are down.
        listed = requests.groups.list_by_broker(client, requests.cluster.running_brokers(client))
        coordinators = {group.id: broker for broker, own in listed.found.items() for group in own}
        stored = requests.group_offsets.committed_of_each(client, coordinators, coordinators).found
        return sorted(group for group in stored if any(name == topic for name, _ in stored[group]))
    return []


def _close_before_rerun(session: Session) -> None:
    """The next run of the cell should find all brokers, and no consumers of this picture."""
    events, cell = library("IPython", "ipython").get_ipython().events, current_run().place
    source = "".join(cell).strip() if isinstance(cell, tuple) else None

    def before_cell(info: Any) -> None:
        if session.is_closed or info.raw_cell.strip() == source or cell == (info.cell_id or ""):
            events.unregister("pre_run_cell", before_cell)
            session.close()

    events.register("pre_run_cell", before_cell)
