"""A link between two clusters, as seen from the one that holds the copies."""

import logging
import os
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import AbstractContextManager, ExitStack, contextmanager
from dataclasses import replace
from itertools import chain
from typing import Any

from pabal._base.arguments import Connected, TopicName, flag, items, text, whole
from pabal._base.duration import Duration, seconds
from pabal._base.guesses import guiding
from pabal._base.local_clusters import Address
from pabal._base.notices import warn
from pabal._base.real_time import monotonic
from pabal._client import requests
from pabal._client.dead_letters.topics import with_letters
from pabal._client.requests.kafka_nodes import why_mixed
from pabal.admin._links import memos, switching
from pabal.admin._links.access import FOLLOWS_ACLS, copy_acls
from pabal.admin._links.broker_status import (
    COPY_STATES,
    MOVED_STATES,
    STATE,
    Survey,
    await_state,
    name_of,
    survey,
)
from pabal.admin._links.coverage import Coverage
from pabal.admin._links.creation import (
    Patterns,
    change_link,
    link_name,
    new_link,
    pattern_of,
    source_settings,
)
from pabal.admin._links.drill import undo_fail_over
from pabal.admin._links.failback import WayBack
from pabal.admin._links.inventory import read_inventory
from pabal.admin._links.lag import await_sync, why_stopped
from pabal.admin._links.reports import FailOver, LinkStatus, LostRecords, Verification
from pabal.admin._links.resumption import Allowed, copy_again, end_stops, finish_renewal
from pabal.admin._links.session import LinkError, Session, Site, listed, named
from pabal.admin._links.status import status_of
from pabal.admin._links.switch import Problem, texts_of
from pabal.admin._links.truncation import save, settle
from pabal.admin._links.verification import verify
from pabal.errors import PabalError
lazy from pabal._protocol.records import Record

__all__ = ["Link", "create_link", "list_links"]

Topics = TopicName | Iterable[TopicName] | None
Folder = str | os.PathLike[str] | None

_TIMEOUT = 30.0
_PATIENCE = 1.0
_PROBE_SECONDS = 3.0

_log = logging.getLogger("pabal")
# Whether this process made a link from a read-only connection, by its cluster's id and its name.
_has_read_only_source: dict[tuple[str, str], bool] = {}


def create_link(
    home: Site,
    source: Site,
    name: str,
    topics: Patterns,
    groups: Patterns,
    throttle: int | None,
    timeout: float,
    *,
    exclude: Patterns = (),
    acls: bool | None = None,
) -> Link:
    """Create a link once the brokers have tried its source."""
    settings = {"topics": pattern_of(topics, "topics"), "groups": pattern_of(groups, "groups")}
    if not settings["topics"]:
        raise ValueError("topics must have a pattern; for all, write '.*'")
    if excluded := pattern_of(exclude, "exclude"):
        settings["exclude"] = excluded
    if throttle is not None:
        settings["bytes.per.second"] = str(whole(throttle, "throttle", 1))
    settings[memos.MINIMUM] = "true"
    settings |= source_settings(source.link_settings())
    with home.session(timeout) as session, new_link(session, link_name(name), settings) as found:
        if acls is not None:
            _choose_acls(session, name, follows=flag(acls, "acls"))
        session.alter_link(name, {"cluster.id": found.sources(name)[0].text("cluster.id")})
        _has_read_only_source[session.cluster_id, name] = source.is_read_only
    return Link(name, home, source)


def _choose_acls(session: Session, link: str, *, follows: bool) -> None:
    """Copy the source's ACLs now and at each switch, or leave this cluster its own."""
    if follows:
        inventory = read_inventory(session.admin, link, session.left)
        if not inventory.is_fresh:
            raise LinkError("cannot read the ACLs of the source: it does not answer")
        coverage = Coverage(session.admin, link, session.link(link), survey(session), inventory)
        for problem in texts_of(copy_acls(session, link, coverage.access()), Problem):
            _log.warning("link %s: %s", link, problem)
    session.alter_link(link, {FOLLOWS_ACLS: str(follows).lower()})


def list_links(home: Site, timeout: float) -> dict[str, Link]:
    """The links of a cluster by name."""
    with home.session(timeout) as session:
        return {name: Link(name, home, None) for name in sorted(session.links())}


@guiding()
class Link(Connected):
    """Copies topics from a source cluster: the same bytes at the same offsets.

    The brokers do the work, so a link goes on when this object is gone. Methods that take
    ``topics`` act on these topics only, given by name; by default on the whole link.

    Attributes
    ----------
    name : str
    lost : LostRecords
        What `reverse` has cut off, on the link that it returns.

    Examples
    --------
    >>> import pabal
    >>> _ = producer.send("orders", b"tea").result()
    >>> with pabal.Cluster() as tokyo:
    ...     link = tokyo.link(cluster, topics="orders")
    ...     link.wait_until_in_sync()
    ...     print(link.promote().missing)
    none
    """

    def __init__(self, name: str, home: Site, source: Site | None = None) -> None:
        if not isinstance(home, Site):
            raise TypeError(
                "a link is created by the cluster that gets the copies; write "
                'tokyo.link(seoul), or admin.create_link("seoul", "seoul:9092")'
            )
        self.name = name
        self.lost = LostRecords()
        self._home = home
        self._source = source
        self._line_faults: list[Callable[[], None]] = []
        self._warned: set[str] = set()

    def status(self, *, patience: Duration = _PATIENCE, timeout: Duration = _TIMEOUT) -> LinkStatus:
        """The state, the lag, the problems and what is left behind.

        Parameters
        ----------
        patience : timedelta or float
            How long to wait for news from the source. After that, the lag is a lower bound.
        """
        with self._session(timeout) as session:
            return status_of(session, self.name, seconds(patience, "patience"))

    def wait_until_in_sync(
        self, topics: Topics = None, *, strict: bool = False, timeout: Duration = _TIMEOUT
    ) -> None:
        """Return when this cluster has the topics, records and group offsets of the call's moment.

        Parameters
        ----------
        strict : bool
            Raise an error if something is `LinkStatus.left_behind`, and not only log a warning.

        Raises
        ------
        LinkError
            If that needs you: a partition has stopped, the link is paused or has failed over, a
            name is taken.
        TimeoutError
            If it takes too long. The message says what is behind.
        """
        strict, began = flag(strict, "strict"), monotonic()
        with self._session(timeout) as session:
            settings = session.link(self.name)
            if settings.get("paused") == "true" and topics is None:
                raise LinkError(f"link {self.name} is paused or has failed over: resume it first")
            names = None if topics is None else _names(topics)
            read_inventory(session.admin, self.name, 0)  # The brokers read it meanwhile.
            found = await_sync(session, self.name, names)
            copies = found.topics_of(self.name, COPY_STATES)
            self._check_among(names or (), copies, "copy")
            if not copies and found.topics_of(self.name, MOVED_STATES):
                raise LinkError(
                    f"link {self.name} copies nothing, because its topics have failed over: "
                    "reverse it, or undo the fail-over by resuming with truncate"
                )
            inventory = read_inventory(session.admin, self.name, session.left, began)
            coverage = Coverage(session.admin, self.name, settings, found, inventory, names)
            left = [*coverage.stranded_records(), *texts_of(coverage.remarks(), Problem)]
        if left and strict:
            raise LinkError(
                "\n".join([f"link {self.name} has caught up, but leaves behind:", *left])
            )
        for news in (one for one in left if one not in self._warned):
            _log.warning("link %s is incomplete: %s", self.name, news)
        self._warned = {*left}

    def alter(
        self,
        *,
        topics: Patterns | None = None,
        exclude: Patterns | None = None,
        groups: Patterns | None = None,
        throttle: int | None = None,
        acls: bool | None = None,
        source: Address | None = None,
        source_config: Mapping[str, Any] | None = None,
        timeout: Duration = _TIMEOUT,
    ) -> None:
        """Change what is given. Copies go on even if the patterns no longer choose them.

        Parameters
        ----------
        topics, exclude, groups : str or list of str, optional
            Patterns that replace the earlier ones; an empty list matches nothing.
        throttle : int, optional
            Bytes per second for each broker; 0 for no limit.
        acls : bool, optional
            As in `pabal.Admin.create_link`. True also brings the ACLs up to date.
        source, source_config : optional
            New addresses or a new login of the same cluster, which replace all earlier security
            settings. The brokers try them first.
        """
        changes: dict[str, str | None] = {}
        for key, patterns in (("topics", topics), ("exclude", exclude), ("groups", groups)):
            if patterns is not None:
                changes[key] = pattern_of(patterns, key)
        if throttle is not None:
            changes["bytes.per.second"] = str(throttle) if whole(throttle, "throttle") else None
        with self._session(timeout) as session:
            site = None
            if source is not None or source_config is not None:
                servers = source or session.link(self.name)["bootstrap.servers"]
                site = self._site_at(session, servers, source_config)
            elif not changes and acls is None:
                raise TypeError("alter() needs something to change")
            way = None if site is None else source_settings(site.link_settings())
            if changes or way:
                change_link(session, self.name, changes, way)
            if acls is not None:
                _choose_acls(session, self.name, follows=flag(acls, "acls"))
        if site is not None and (self._source is None or self._source.disturb is None):
            self._source = site

    def pause(self, topics: Topics = None, *, timeout: Duration = _TIMEOUT) -> None:
        """Stop copying until `resume`. The copies stay readable, and the lag is still measured."""
        with self._session(timeout) as session:
            names = self._chosen(session, topics, COPY_STATES)
            if topics is None:
                session.alter_link(self.name, {"paused": "true"})
            session.alter_topics({topic: {STATE: "paused"} for topic in names}, {})
            await_state(session, names, "paused", is_idle=False)

    def resume(
        self,
        topics: Topics = None,
        *,
        truncate: bool = False,
        skip: bool = False,
        save_to: Folder = None,
        discard: bool = False,
        timeout: Duration = _TIMEOUT,
    ) -> LostRecords:
        """Go on copying, and return what was cut off for that.

        A copy that was deleted here is created anew if ``topics`` names it.

        Parameters
        ----------
        truncate : bool
            Cut off the records that the source no longer has. A compacted topic that has such
            records, or may have missed deletions, is copied again. This also ends a drill: topics
            that have failed over become copies again. They must be named, unless the whole link has
            failed over. If they were written to here, that needs ``save_to`` or ``discard``.
        skip : bool
            Go on although the source has deleted records or tombstones that the copy lacks.
        save_to : path, optional
            A folder for the records that ``truncate`` cuts off.
        discard : bool
            Let ``truncate`` remove what was written here since a fail-over, without saving it.

        Raises
        ------
        LinkError
            If a partition is known to have stopped, and needs ``truncate`` or ``skip``; or if
            undoing a fail-over would lose records without ``save_to`` or ``discard``.
        """
        truncate, skip = flag(truncate, "truncate"), flag(skip, "skip")
        may_lose = _may_lose(save_to, discard=discard)
        if discard and not truncate:
            raise TypeError("discard has no effect without truncate")
        with self._session(timeout) as session:
            settings = session.link(self.name)
            given, before = [] if topics is None else _names(topics), survey(session)
            deleted = [topic for topic in given if f"deleted.{topic}" in settings]
            moved = before.topics_of(self.name, ["failed-over"])
            given = _with_receipts(given, moved if truncate else ())
            drilled = self._drilled(before, None if topics is None else given) if truncate else []
            others = None if topics is None else sorted({*given} - {*deleted, *drilled})
            names = self._chosen(session, others, COPY_STATES)
            lost = LostRecords()
            if drilled:
                lost = undo_fail_over(
                    session,
                    self.name,
                    drilled,
                    save_to,
                    is_all=topics is None,
                    skip=skip,
                    may_lose=may_lose,
                )
            elif topics is None and moved:
                lost = LostRecords(notes=(f"{named('topic', moved)}: failed over, and not copied",))
            if deleted:
                copy_again(session, self.name, deleted)
            if topics is None:
                session.alter_link(self.name, {"paused": None})
            found = survey(session)
            session.alter_topics({topic: {STATE: "copying"} for topic in names}, {})
            finish_renewal(session, self.name)
            if not truncate and not skip:
                if stops := [
                    f"{name_of(one)} has stopped: {why}"
                    for one, entry in found.of(names)
                    if entry and (why := why_stopped(entry))
                ]:
                    raise LinkError(listed(stops))
                return lost
            allowed = Allowed(
                cutting=truncate, copying_again=truncate, skipping=skip, keeping_deleted_keys=skip
            )
            return lost + end_stops(
                session, self.name, settle(session, names, {}), names, allowed, save_to
            )

    def _drilled(self, found: Survey, names: Collection[str] | None) -> list[str]:
        """The topics whose fail-over `resume` undoes. An interrupted run has left some sealed."""
        if names is not None:
            moved = found.topics_of(self.name, MOVED_STATES)
            return [one for one in moved if one in names and not found.topics[one].successor]
        # If the link still has copies, the caller probably wants to truncate one of those, and
        # the topics that have failed over are meant to stay writable.
        has_copies = bool(found.topics_of(self.name, COPY_STATES))
        return [] if has_copies else found.topics_of(self.name, ["failed-over"])

    def fail_over(
        self, topics: Topics = None, *, dry_run: bool = False, timeout: Duration = _TIMEOUT
    ) -> FailOver:
        """Accept writes here at once, because the source is lost. Open transactions are aborted.

        Parameters
        ----------
        dry_run : bool
            Only report what would be missing.

        Examples
        --------
        >>> import pabal
        >>> _ = producer.send("orders", b"tea").result()
        >>> with pabal.Cluster() as tokyo:
        ...     link = tokyo.link(cluster, topics="orders")
        ...     link.wait_until_in_sync()
        ...     link.fail_over().topics
        ('orders',)
        """
        with self._session(timeout) as session:
            names = self._copies(session, topics)
            if flag(dry_run, "dry_run"):
                return switching.preview(
                    session, None, self.name, names, is_all=topics is None, is_planned=False
                )
            return switching.fail_over(session, self.name, names, is_all=topics is None)

    def promote(
        self,
        topics: Topics = None,
        *,
        writers_stopped: bool = False,
        source_config: Mapping[str, Any] | None = None,
        dry_run: bool = False,
        force: bool = False,
        timeout: Duration = _TIMEOUT,
    ) -> FailOver:
        """Move the writes here and lose nothing: seal the source, copy the rest, accept writes.

        If that fails before the last step, the source accepts writes again.

        Parameters
        ----------
        writers_stopped : bool
            Your word that nothing writes to the source any more, which is then not sealed. Apache
            Kafka cannot be. The promotion is refused if the source grows within a second.
        source_config : mapping, optional
            A client's security settings for the source, if this object was not created with them.
        dry_run : bool
            Only check that the source can be sealed or stands still, and report the lag.
        force : bool
            Go on although topics or the offsets of groups are left behind.

        Raises
        ------
        LinkError
            If topics or offsets are left behind. Nothing has changed then.
        """
        dry_run, force, is_all = flag(dry_run, "dry_run"), flag(force, "force"), topics is None
        stopped = flag(writers_stopped, "writers_stopped")
        with self._session(timeout) as session, ExitStack() as stack:
            names = self._copies(session, topics) if dry_run or not is_all else []
            if stopped:
                source = self._source_if_reachable(session, source_config, stack)
            else:
                source = stack.enter_context(self._source_session(session, source_config))
                if not survey(source).is_pabal:
                    raise LinkError(
                        "the source is not a pabal cluster and cannot be sealed: stop its writers, "
                        "and say so with writers_stopped"
                    )
                if refusal := why_mixed(source.admin, "sealing the source"):
                    raise LinkError(f"{refusal}, or stop the writers and pass writers_stopped")
            if dry_run:
                if stopped:
                    before = await_sync(session, self.name, names)
                    switching.check_quiet(session, self.name, names, before)
                return switching.preview(
                    session, source, self.name, names, is_all=is_all, is_planned=True
                )
            if is_all and session.link(self.name).get("paused") == "true":
                raise LinkError(f"link {self.name} is paused or has failed over: resume it first")
            return switching.promote(
                session,
                source,
                self.name,
                names,
                is_all=is_all,
                writers_stopped=stopped,
                force=force,
            )

    def verify(
        self,
        topics: Topics = None,
        *,
        source_config: Mapping[str, Any] | None = None,
        timeout: Duration = _TIMEOUT,
    ) -> Verification:
        """Read both clusters, and compare their records, settings, groups and access rules.

        The source may go on writing. A topic that has failed over is compared up to that place.

        Parameters
        ----------
        source_config : mapping, optional
            As in `promote`.
        timeout : timedelta or float
            How long to wait for the link to be in sync, and then for each step of the reading.

        Examples
        --------
        >>> import pabal
        >>> _ = producer.send("orders", b"tea").result()
        >>> with pabal.Cluster() as tokyo:
        ...     tokyo.link(cluster, topics="orders").verify().differences
        ()
        """
        with self._session(timeout) as session:
            states = (*COPY_STATES, "failed-over")
            names = None if topics is None else self._chosen(session, topics, states)
            with self._source_session(session, source_config) as source:
                return verify(session, source, self.name, names)

    def lost_records(
        self,
        topics: Topics = None,
        *,
        source_config: Mapping[str, Any] | None = None,
        timeout: Duration = _TIMEOUT,
    ) -> list[Record]:
        """After `fail_over`, with the old source running again: the records that only it has."""
        with self._way_back(topics, source_config, timeout) as way:
            for note in way.notes():
                warn(note)
            return list(chain.from_iterable(way.lost_records().values()))

    def count_lost(
        self,
        topics: Topics = None,
        *,
        save_to: Folder = None,
        source_config: Mapping[str, Any] | None = None,
        timeout: Duration = _TIMEOUT,
    ) -> LostRecords:
        """Count the `lost_records`, and save them if asked, without holding them in memory."""
        with self._way_back(topics, source_config, timeout) as way:
            return replace(save(way.lost_records(), save_to), notes=way.notes())

    def reverse(
        self,
        topics: Topics = None,
        *,
        save_to: Folder = None,
        discard: bool = False,
        name: str | None = None,
        source_config: Mapping[str, Any] | None = None,
        timeout: Duration = _TIMEOUT,
    ) -> Link:
        """Make the old source the copy of this cluster, and return its link.

        The old source's logs are cut where they differ, and the offsets of its groups are set back
        to there. A topic that compaction or retention may have changed before that place is copied
        anew. The new link logs in here as this object does.

        Parameters
        ----------
        save_to : path, optional
            A folder for the records that only the old source has, one file of JSON lines for each
            partition.
        discard : bool
            Remove them without saving.
        name : str, optional
            Of the new link. By default that of the old source's link to this cluster, if it has
            one, and otherwise this link's name with ``-back``.

        Raises
        ------
        LinkError
            If records would be lost without ``save_to`` or ``discard``, or groups with members
            still read them. Nothing has changed then.
        """
        may_lose = _may_lose(save_to, discard=discard)
        chosen = None if name is None else link_name(name)
        home = source_settings(self._home.link_settings())
        with self._way_back(topics, source_config, timeout) as way:
            found, lost = way.take(chosen, home, save_to, may_lose=may_lose)
            back = Link(found, self._source_site(way.home, source_config), self._home)
        back.lost = lost
        return back

    def delete(self, *, timeout: Duration = _TIMEOUT) -> None:
        """Remove the link. Its topics stay.

        Raises
        ------
        pabal.errors.PolicyViolationError
            If it still has copies: promote them, fail over or delete them first.
        """
        with self._session(timeout) as session:
            session.alter_link(self.name, dict.fromkeys(session.link(self.name)))
        self.heal()

    def cut(self) -> None:
        """Cut the line to the source until `heal`, if the copy is a `pabal.Cluster`.

        Clients still reach both clusters.
        """
        self._disturb("cut", None)

    def delay(self, duration: Duration) -> None:
        """Add this many seconds to each round trip to the source; as `cut`."""
        self._disturb("delay", seconds(duration, "duration"))

    def heal(self) -> None:
        """End `cut` and `delay`."""
        while self._line_faults:
            self._line_faults.pop()()

    def _disturb(self, verb: str, delay: float | None) -> None:
        if self._home.disturb is None:
            raise LinkError(f"{verb}() needs a link of a pabal.Cluster")
        with self._session(_TIMEOUT) as session:
            addresses = (session.link(self.name)["bootstrap.servers"] or "").split(",")
            for source in survey(session).sources(self.name):
                addresses += source.below("broker.").values()
        ports = {int(address.rpartition(":")[2]) for address in addresses}
        call = f"links[{self.name!r}].{verb}({'' if delay is None else delay})"
        self._line_faults.append(self._home.disturb(call, ports, delay))

    def _session(self, timeout: Duration) -> AbstractContextManager[Session]:
        return self._home.session(seconds(timeout, "timeout"))

    def _source_site(self, session: Session, config: Mapping[str, Any] | None) -> Site:
        if self._source is not None and config is None:
            return self._source
        settings = session.link(self.name)
        if config is None and settings.get("security.protocol", "PLAINTEXT") != "PLAINTEXT":
            raise LinkError(
                "the source is secured: give a client's settings for it as source_config"
            )
        return self._site_at(session, settings["bootstrap.servers"], config)

    def _site_at(self, session: Session, servers: object, config: Mapping[str, Any] | None) -> Site:
        """Another login does not lift ``read_only``, whichever of the two clusters has it."""
        was_read_only = self._source is not None and self._source.is_read_only
        was_read_only |= _has_read_only_source.get((session.cluster_id, self.name), False)
        is_read_only = was_read_only or session.admin.is_read_only
        return Site.of_source(servers, config, is_read_only=is_read_only)

    @contextmanager
    def _source_session(
        self, session: Session, config: Mapping[str, Any] | None
    ) -> Iterator[Session]:
        with self._source_site(session, config).session(session.timeout) as source:
            found, made_for = (
                source.cluster_id,
                session.link(self.name).get("cluster.id"),
            )
            if found != made_for:
                raise LinkError(
                    f"the source is another cluster now: it has the id {found}, the link was made "
                    f"for {made_for}"
                )
            yield source

    def _source_if_reachable(
        self, session: Session, config: Mapping[str, Any] | None, stack: ExitStack
    ) -> Session | None:
        """A session at the source, which the brokers may reach although this process does not."""
        if config is not None:
            return stack.enter_context(self._source_session(session, config))
        try:
            source = stack.enter_context(self._source_site(session, None).session(session.timeout))
            found = requests.cluster.describe(source.admin.within(_PROBE_SECONDS)).cluster_id
        except PabalError, TimeoutError:
            return None
        return source if found == session.link(self.name).get("cluster.id") else None

    @contextmanager
    def _way_back(
        self, topics: Topics, config: Mapping[str, Any] | None, timeout: Duration
    ) -> Iterator[WayBack]:
        with self._session(timeout) as session:
            if not (names := self._chosen(session, topics, ["failed-over"])):
                raise LinkError(f"no topic of link {self.name} has failed over or been promoted")
            with self._source_session(session, config) as source:
                yield WayBack(session, source, self.name, names, is_all=topics is None)

    def _copies(self, session: Session, topics: Topics) -> list[str]:
        if not (names := self._chosen(session, topics, COPY_STATES)):
            raise LinkError(
                f"link {self.name} has no copies: none was made, or all have failed over"
            )
        return names

    def _chosen(self, session: Session, topics: Topics, states: Collection[str]) -> list[str]:
        session.link(self.name)
        known = survey(session).topics_of(self.name, states)
        if topics is None:
            return known
        names = _names(topics)
        self._check_among(names, known, "copy" if "copying" in states else "failed-over topic")
        return _with_receipts(names, known)

    def _check_among(self, names: Collection[str], known: Collection[str], what: str) -> None:
        if unknown := sorted({*names} - {*known}):
            others = f", only {listed(known, ', ')}" if known else ""
            raise LinkError(f"link {self.name} has no {what} {unknown[0]}{others}")

    def __repr__(self) -> str:
        return f"<pabal.Link {self.name}>"

    def __str__(self) -> str:
        return str(self.status())

    def _repr_html_(self) -> str | None:
        try:
            return self.status(timeout=_PATIENCE)._repr_html_()
        except PabalError, RuntimeError:
            return None


def _may_lose(save_to: Folder, *, discard: bool) -> bool:
    """Whether the caller has said what becomes of records that only one cluster has."""
    if flag(discard, "discard") and save_to is not None:
        raise TypeError("give either save_to or discard")
    return discard or save_to is not None


def _with_receipts(names: Collection[str], known: Iterable[str]) -> list[str]:
    """These topics, and those of the ``known`` ones that hold the receipts of their letters."""
    return sorted({*names, *(one for one in known if not with_letters(one).isdisjoint(names))})


def _names(topics: TopicName | Iterable[TopicName]) -> list[str]:
    given = [topics] if isinstance(topics, TopicName) else items(topics, "topics")
    return sorted({text(topic, "a topic") for topic in given})
