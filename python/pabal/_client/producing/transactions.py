"""What a producer knows of its transactions.

A signal handler may raise between any two lines here, and the core goes on with a request that
nobody waits for. So a state is set before the request that makes it true, and no state claims more
than is certain.
"""

import weakref
from collections.abc import Callable, MutableMapping
from typing import Literal

from pabal import _core, errors
from pabal._base.real_time import monotonic, time_until
from pabal._client.renewals import Renewals
from pabal._client.turns import TransactionBusyError, Turns
from pabal._host import ending

__all__ = ["TransactionState", "Transactions"]

# A "broken" transaction can only be aborted. One is "unknown" from just before its commit request
# until the answer.
Phase = Literal["open", "broken", "unknown", "committed", "aborted"]
_End = Callable[[float], object]  # Commits or aborts within so many seconds.

_UNKNOWN = "the outcome is unknown, so the transaction may have been committed"


class TransactionState:
    """One transaction, which the thread or task ``owner`` has begun."""

    def __init__(self, owner: object, phase: Phase) -> None:
        self.owner = owner  # None once it has passed its turn on.
        self.phase = phase
        self.has_lost_records = False
        self.is_commit_reported = False  # A call has told the program that it is committed.
        # The partitions whose offsets it has. A consumer that the program has dropped must still
        # leave its group, so the keys are weak.
        self.offsets_sent: MutableMapping[Renewals, list[tuple[str, int]]] = (
            weakref.WeakKeyDictionary()
        )

    @property
    def has_ended(self) -> bool:
        """Whether it is committed or aborted."""
        return self.phase in ("committed", "aborted")

    @property
    def is_committed_unnoticed(self) -> bool:
        """Whether its commit has succeeded in a call that was interrupted."""
        return self.phase == "committed" and not self.is_commit_reported

    def check_unended(self) -> None:
        """Refuse to end it a second time."""
        if self.has_ended:
            last = "; the last one was committed" if self.phase == "committed" else ""
            raise RuntimeError(f"no transaction is open{last}")

    def warn_of_commit(self, error: BaseException | None, action: str) -> None:
        """Warn if it is or may be committed, where the program would expect an abort."""
        if self.phase == "committed":
            self.is_commit_reported = False
            ending.note(error, f"{action}: the transaction is committed; do not send it again")
        elif self.phase == "unknown":
            ending.note(error, f"{action}: {_UNKNOWN}")


class Transactions:
    """The transactions of one producer, one after another."""

    def __init__(self, core: _core.Producer, *, has_id: bool) -> None:
        self.turns = Turns()
        self.current = TransactionState(None, "aborted")
        self._core = core
        self._has_id = has_id
        self._is_initialized = False
        self._last_begun = weakref.WeakKeyDictionary[object, TransactionState]()

    def begin(self, caller: object, limit: float) -> None:
        """Open a transaction for a thread or task that has the turn."""
        if not self._has_id:
            raise ValueError("a transaction needs a producer with a transactional_id")
        if self.current.phase == "unknown":
            raise TransactionBusyError(
                "the outcome of the last transaction is unknown: call commit_transaction() again"
            )
        if self.current.phase == "broken":
            raise TransactionBusyError(
                "the last transaction has failed: call abort_transaction() first; if that raises "
                "ProducerFencedError, create a new producer"
            )
        if not self.current.has_ended:
            raise TransactionBusyError(
                "a transaction is already open: commit or abort it first; tasks that share a "
                "producer need pabal.aio.Producer to take turns"
            )
        if not self._is_initialized:
            self._core.init_transactions(limit)
            self._is_initialized = True
        self._last_begun[caller] = self.current = TransactionState(caller, "open")

    def undo_begin(self, caller: object, earlier: TransactionState) -> bool:
        """Drop the caller's transaction if it is newer than ``earlier``, and return whether it is.

        That needs no request, because brokers learn of a transaction from its first record.
        """
        begun = self.current
        if is_new := begun is not earlier and begun.owner is caller:
            begun.phase, begun.owner = "aborted", None
        return is_new

    def meant_by(self, caller: object) -> TransactionState:
        """Return the transaction that a commit or abort of this thread or task refers to.

        After an interrupted commit, the open transaction may already be that of the next caller.
        """
        own = self._last_begun.get(caller)
        return own if own is not None and own.is_committed_unnoticed else self.current

    def check_send(self) -> None:
        """Refuse a record outside the caller's transaction."""
        self.turns.check_caller()
        if self.current.phase != "open":
            raise RuntimeError(
                "a producer with a transactional_id can only send in a transaction: use "
                "with producer.transaction(): ..."
            )

    def commit(
        self, transaction: TransactionState, flush: Callable[[], object], deadline: float
    ) -> None:
        """Commit, or repeat a commit. The caller sets `is_commit_reported` as its last step."""
        if transaction.is_committed_unnoticed:
            return
        self.turns.check_commit()
        transaction.check_unended()
        if transaction.phase == "broken":
            raise RuntimeError("the transaction failed and can only be aborted")
        if not (is_repeated := transaction.phase == "unknown"):
            try:
                flush()
            except BaseException:
                transaction.phase = "broken"
                raise
        # After a lost record, the core sends no commit, and raises that record's error.
        transaction.phase = "broken" if transaction.has_lost_records else "unknown"
        try:
            self._core.end_transaction(True, time_until(deadline), is_repeated=is_repeated)
        except errors.KafkaError as error:
            may_retry = error.retriable or isinstance(error, errors.BrokerNotAvailableError)
            is_aborted = isinstance(error, errors.InvalidTxnStateError)
            # Refusing a repeated commit, as after fencing, says nothing about the first one.
            if transaction.has_lost_records or is_aborted or not (may_retry or is_repeated):
                transaction.phase = "broken"
                raise
            advice = ": call commit_transaction() again" if may_retry else ""
            raise type(error)(f"{error}; {_UNKNOWN}{advice}") from error
        for renewals, partitions in transaction.offsets_sent.items():
            renewals.note_commit(partitions)
        self._end(transaction, "committed")

    def abort(
        self, transaction: TransactionState, flush: Callable[[], object], deadline: float
    ) -> None:
        """Abort, or raise `InvalidTxnStateError` if an earlier commit has succeeded."""
        if not transaction.is_committed_unnoticed:
            self.turns.check_caller()
            transaction.check_unended()
        if transaction.phase == "unknown":
            self._resolve(transaction, deadline)
        elif not transaction.has_ended:
            transaction.phase = "broken"
            self._core.give_transaction_up()
            flush()
            self._core.end_transaction(False, time_until(deadline))
            self._end(transaction, "aborted")
        if transaction.phase == "committed":
            transaction.is_commit_reported = True
            raise errors.InvalidTxnStateError(
                "the transaction cannot be aborted, because its commit has succeeded after "
                "all: do not send its records again, and begin the next transaction"
            )

    def end_block(
        self, owner: object, error: BaseException | None, limit: float, *, commit: _End, abort: _End
    ) -> None:
        """End the transaction of a ``with`` block, and pass the turn on."""
        transaction = self.current
        was_told = transaction.is_commit_reported  # By a call within the block.

        def leave(raised: BaseException | None) -> None:
            self.turns.exit_block(owner)
            if raised is not None and transaction.phase == "committed" and not was_told:
                transaction.warn_of_commit(raised, "leaving the with block")

        try:
            if error is None:
                self._commit_or_abort(transaction, limit, commit, abort)
            else:
                self._abort_after(transaction, error, limit, abort)
            leave(error)
        except BaseException as failure:
            leave(failure)
            raise

    def _commit_or_abort(
        self, transaction: TransactionState, limit: float, commit: _End, abort: _End
    ) -> None:
        try:
            commit(limit)
        except BaseException as failure:
            is_unanswered = transaction.phase == "unknown"
            self._abort_after(transaction, failure, limit, abort)
            if not (is_unanswered and isinstance(failure, errors.KafkaError)):
                raise
            if transaction.phase == "aborted" and failure.__cause__ is not None:
                raise failure.__cause__ from None  # The outcome is known now.
            if transaction.phase != "committed":
                raise
            transaction.is_commit_reported = True

    def _abort_after(
        self, transaction: TransactionState, reason: BaseException, limit: float, abort: _End
    ) -> None:
        if isinstance(reason, TimeoutError) or not isinstance(reason, Exception):
            limit = min(limit, ending.limit_after(reason))
        with ending.noted_in(reason, "aborting the transaction"):
            if transaction.phase == "unknown":
                self._resolve(transaction, monotonic() + limit)
            elif not transaction.has_ended:
                abort(limit)

    def _resolve(self, transaction: TransactionState, deadline: float) -> None:
        """Abort a transaction whose outcome is unknown, unless its commit has succeeded."""
        try:
            self._core.end_transaction(False, time_until(deadline), is_repeated=True)
        except errors.InvalidTxnStateError, errors.ProducerFencedError:
            self.commit(transaction, bool, deadline)  # Succeeds only if the first one has.
        except errors.KafkaError as error:
            raise type(error)(f"{error}; {_UNKNOWN}") from error
        else:
            self._end(transaction, "aborted")

    def _end(self, transaction: TransactionState, outcome: Phase) -> None:
        owner = transaction.owner
        try:
            transaction.phase, transaction.owner = outcome, None
            self.turns.end(owner)
        except BaseException:  # Other threads must not wait for a transaction that has ended.
            if transaction.has_ended:
                self.turns.end(owner)
            raise
