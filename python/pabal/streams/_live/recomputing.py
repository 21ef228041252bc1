"""Computes the changed tables of an edited program again, before the program starts.

The changed branches lose their positions and their state, and the program runs to the end of its
sources. Then the rows of their outputs that were not written again are deleted. The program's topic
records each step, so that a start that is killed is finished by the next one. See
docs/decisions/0054-an-edited-report-starts-over.md.
"""

import contextlib
import itertools
import logging
import math
import uuid
from collections.abc import Callable, Generator
from typing import Protocol

from pabal import errors
from pabal._base.display import progress_line
from pabal._base.notices import log_once
from pabal._base.plurals import counted
from pabal._base.real_time import attempts, monotonic, since_1970
from pabal._protocol.partitions import TopicPartition
from pabal.streams._building.changes import IncompatibleProgramError, require_compatible
from pabal.streams._live.clients import Clients
from pabal.streams._live.edits import Branch, Defined, Edit
from pabal.streams._live.program_topic import Output, ProgramTopic
from pabal.streams._live.reset import delete_topics
from pabal.streams._live.stale_rows import stale_rows, write_deletions
from pabal.streams._live.state_folders import discard_saved_state, remove_killed_instances
from pabal.streams._live.topics import Preparation

__all__ = ["Recomputation"]

_log = logging.getLogger("pabal.streams")
_CLAIM_SECONDS = 20.0  # For this long, other instances wait for one that shows no sign of life.
_LOOK_SECONDS = 0.5
_PROGRESS_SECONDS = 2.0  # Each look at the progress costs two requests for each topic.


class _Run(Protocol):
    def wait(self, timeout: float) -> None: ...
    def lag(self) -> dict[TopicPartition, int]: ...


# Starts an instance that ends at the end of its sources.
RunToEnd = Callable[[], contextlib.AbstractContextManager[_Run]]


class Recomputation:
    """Brings the results of a program in line with its steps.

    Attributes
    ----------
    stores : set of str
        The stores that were computed again.
    """

    def __init__(self, clients: Clients, defined: Defined) -> None:
        self._clients = clients
        self._defined = defined
        self._id = defined.plan.id
        self._claim = uuid.uuid4().hex
        self._claimed_at = -math.inf
        self._is_put_off = False
        self.stores: set[str] = set()
        self._look()

    def carry_out(self, stop_earlier: Callable[[], None], run_to_end: RunToEnd) -> None:
        """Compute the changed branches again, or raise an `IncompatibleProgramError`."""
        is_due = self._is_due() or self._live_claims()
        if is_due or self._edit.with_outdated([]):
            # Nothing is deleted for a program that cannot start.
            preparation = Preparation(self._clients, self._defined.plan, self._edit.stores)
            require_compatible(self._edit.with_outdated(preparation.changes))
        if not is_due:
            return
        stop_earlier()
        with self._alone():
            if not self._is_due():
                return
            remove_killed_instances(self._clients, self._id)
            if members := self._clients.member_count(self._id):
                if self._edit.outdated:  # Otherwise only its topics have changed.
                    self._refuse(
                        f"{self._id} cannot compute its tables again beside "
                        f"{counted(members, 'other instance')}. Stop all instances first"
                    )
                self._is_put_off = True
                return
            self._empty_rekeyed_outputs()
            self._forget()  # Invariant: report-equal-or-said.
            self._compute(run_to_end)
            self._delete_stale_rows()

    def first_outputs(self) -> dict[str, Output]:
        """Return the outputs of tables that the program has not listed yet, before it writes."""
        listed = self._listing.outputs
        return {
            topic: Output(not any(self._ends(topic)), key=key)
            for branch in self._edit.branches
            for topic, key in branch.outputs.items()
            if topic not in listed
        }

    def record(self, outputs: dict[str, Output]) -> None:
        """List the version that has started."""
        if names := self._edit.without_source:
            log_once(
                f"{self._id} cannot find the source of {', '.join(sorted(names))}, and takes that "
                "code to be unchanged. After an edit of it, reset the program."
            )
        self._listing.set_inferred(self._defined.inferred)
        self._listing.set_followed(self._defined.spellings, self._defined.partitioners)
        self._listing.set_version(self._edit.version(is_recomputed=not self._is_put_off), outputs)

    def _refuse(self, message: str) -> None:
        if not self._clients.settings["keep_results"]:
            raise IncompatibleProgramError(
                f"{message}, or start with keep_results=True to go on with the results so far"
            )

    def _look(self) -> None:
        self._listing = ProgramTopic(self._clients, self._id, {*self._clients.admin.list_topics()})
        self._edit = Edit(self._clients, self._defined, self._listing)

    def _is_due(self) -> bool:
        return bool(self._edit.recomputed or self._unswept())

    def _unswept(self) -> dict[str, Output]:
        written = {topic for one in self._edit.branches for topic in one.outputs}
        outputs = self._listing.outputs.items()
        return {topic: one for topic, one in outputs if one.stale_before and topic in written}

    @contextlib.contextmanager
    def _alone(self) -> Generator[None]:
        """Wait until the earliest claim that is still renewed is this one."""
        try:
            for _ in attempts(math.inf, 0.05, _LOOK_SECONDS):
                self._renew_claim()
                self._look()
                if self._live_claims()[:1] == [self._claim]:
                    break
            yield
        finally:
            with contextlib.suppress(errors.PabalError, TimeoutError):
                self._listing.set_claim(self._claim, None)

    def _live_claims(self) -> list[str]:
        claims = self._listing.claims.items()
        return [name for name, at in claims if since_1970() < at + _CLAIM_SECONDS]

    def _renew_claim(self) -> None:
        if monotonic() >= self._claimed_at + _CLAIM_SECONDS / 4:
            self._claimed_at = monotonic()
            self._listing.set_claim(self._claim, since_1970())

    def _empty_rekeyed_outputs(self) -> None:
        """Delete rows first where the key changes, as a reader cannot hold rows with two keys."""
        for branch in self._edit.recomputed:
            for topic, key in branch.outputs.items():
                output = self._listing.outputs.get(topic)
                if output is None or output.key == key:
                    continue
                if output.key is not None:
                    # If the start is killed and the edit is undone, the rows have to come back.
                    self._listing.set_version(self._edit.version(is_recomputed=False), {})
                    self._sweep_or_refuse(topic, output._replace(stale_before=self._ends(topic)))
                self._listing.set_version(None, {topic: output._replace(key=key)})

    def _forget(self) -> None:
        branches, listed = self._edit.recomputed, self._listing.outputs
        outputs = listed | self.first_outputs()
        for topic in (topic for one in branches for topic in one.outputs if topic in outputs):
            ends = self._ends(topic)
            outputs[topic] = outputs[topic]._replace(stale_before=ends if any(ends) else [])
        self._listing.set_version(self._edit.version(is_recomputed=False), outputs)
        for branch in branches:
            self._renew_claim()
            self._forget_branch(branch)
        self.stores = self._edit.stores
        if all(store.name in self.stores for store in self._defined.plan.stores):
            # Deleted keys would stay in RocksDB's files, and each merge would read them.
            discard_saved_state(self._clients, self._id)
        self._listing.set_version(self._edit.version(is_recomputed=True), outputs)

    def _forget_branch(self, branch: Branch) -> None:
        # The positions are set, since a start after a fail-over would restore deleted ones.
        self._clients.admin.reset_group_offsets(self._id, *branch.sources, to="earliest")
        delete_topics(self._clients, [*branch.changelogs, *branch.repartitions])
        self._listing.remove_stores(branch.stores)

    def _compute(self, run_to_end: RunToEnd) -> None:
        _log.info("%s has changed, and computes its tables again", self._id)
        most = 1
        with run_to_end() as run, progress_line() as show:
            while not _ends_soon(run):
                self._renew_claim()
                with contextlib.suppress(errors.PabalError):  # It has just ended.
                    left = sum(run.lag().values())
                    most = max(most, left)
                    show(1 - left / most, f"computing the tables of {self._id} again")

    def _delete_stale_rows(self) -> None:
        for topic, output in self._unswept().items():
            self._sweep_or_refuse(topic, output)
            self._listing.set_version(None, {topic: output._replace(stale_before=())})

    def _sweep_or_refuse(self, topic: str, output: Output) -> None:
        try:
            self._sweep(topic, output)
        except errors.TopicAuthorizationFailedError:
            self._refuse(
                f"{self._id} has to read {topic} to delete the rows that it no longer computes. "
                "Allow that"
            )

    def _sweep(self, topic: str, output: Output) -> None:
        with progress_line() as show:

            def report(share: float) -> None:
                self._renew_claim()
                show(share, f"looking for rows of {topic} that are gone")

            stale = stale_rows(self._clients, topic, output.stale_before, report)
            with contextlib.closing(stale):
                if not (first := next(stale, None)):
                    return
                if output.is_own and not self._is_shared(topic):
                    count = write_deletions(self._clients, itertools.chain([first], stale))
                    _log.info(
                        "%s has deleted %s from %s",
                        self._id,
                        counted(count, "row", commas=True),
                        topic,
                    )
                    return
        self._refuse(
            f"{topic} has rows that {self._id} does not compute, such as the key "
            f"{first[0].keys[0]!r}, and another writer may have written them. To remove them, run "
            f"`pabal topic clear {topic}` and `pabal streams reset`"
        )

    def _is_shared(self, topic: str) -> bool:
        existing = {*self._clients.admin.list_topics()}
        others = {name.removesuffix("-program") for name in existing if name.endswith("-program")}
        for other in others - {self._id}:
            try:
                if topic in ProgramTopic(self._clients, other, existing).outputs:
                    return True
            except errors.TopicAuthorizationFailedError:
                return True
            except errors.PabalError:
                continue  # Any topic may have such a name.
        return False

    def _ends(self, topic: str) -> list[int]:
        if topic not in self._clients.admin.list_topics():
            return []
        return [end or 0 for _, end in sorted(self._clients.admin.list_offsets(topic).items())]


def _ends_soon(run: _Run) -> bool:
    try:
        run.wait(_PROGRESS_SECONDS)
    except TimeoutError:
        return False
    return True
