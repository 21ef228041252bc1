"""Warns if the state of ``process`` or ``fold`` would not come back from JSON as it was left."""

from __future__ import annotations

import contextlib
import copy
import logging
import math
import threading
from collections import Counter
from collections.abc import Callable, Iterable, Iterator

from pabal.rows.round_trips import Cause, Comparison, Difference, Path
from pabal.rows.value_types import FieldError
from pabal.streams.functions.keyed_runner import Slot
from pabal.streams.functions.state_forms import Scope, form_of, ignore_excess
from pabal.streams.functions.state_remedies import Declared, remedy

__all__ = ["StateCheck"]

_log = logging.getLogger("pabal.streams")

# A comparison costs as much as five records and runs the user's constructor, so the form decides
# which states need one. A run also compares its first states and a sample.
FIRST_STATES = 20
SAMPLE_INTERVAL = 500
# A larger state is checked when its batch ends. That costs about as much as reading it again.
SMALL_BYTES = 1000
_EARLY_ALARMS = 20  # After them, the states that the form doubts wait for the batch's end too.
_VAIN_BYTES = 1000 * SMALL_BYTES  # If as many were compared in vain there, the sample must do.


class StateCheck:
    """Restores and checks the states of one step during one run. Several threads may use it.

    Each field gets at most one warning. ``decode`` returns the user's object without restoring it.
    """

    def __init__(
        self,
        label: str,
        state: Declared,
        decode: Callable[[bytes], object],
        *,
        is_test: bool,
    ) -> None:
        # A test hands the function every copy that differs at all, so that the test can show it.
        scope = Scope(state.name, is_exact=is_test)
        self._label = label
        self._state = state
        self._form = form = form_of(state.annotation, state.default, scope)
        self._watched = form  # Except in a test, without the fields that had their warning.
        self._shared = scope.shared
        self._shared_ids = [*{id(each) for each in scope.shared}]
        self._class_variables = [
            (name, value, copy.copy(value)) for name, value in scope.class_variables.items()
        ]
        self._decode = decode
        self._is_test = is_test
        self._state_count = self._alarm_count = 0
        self._has_code = bool(scope.with_code)  # The form cannot see what that code does.
        self._first_states = math.inf if is_test and self._has_code else FIRST_STATES
        self._vain_bytes: Counter[bool] = Counter()  # By whether the form kept the state.
        self._is_initial_checked = False
        self._lock = threading.Lock()
        self._warned: set[str] = set()

    def restored(self, slots: list[Slot]) -> list[Slot]:
        """Give decoded states the containers that their class declares."""
        for slot in slots if self._form.needs_restoring else ():
            slot.value = self._form.restore(slot.value, self._warn_of_excess)
        return slots

    def first_total(self, decoded: object) -> object:
        """Restore the copy of a fold's initial value with which a key starts."""
        initial, total = self._state.default, self._form.restore(decoded, ignore_excess)
        # It is usual to write 0 for a float and [] for a set; the annotation then decides.
        if not self._is_initial_checked and type(initial) is type(total):
            self._is_initial_checked = True
            with contextlib.suppress(Exception):  # The check must not fail the row.
                self._warn(self._differences(initial, total))
        return total

    def needs_copy(self, slot: Slot, data: bytes) -> bool:
        """Warn if a state comes back changed from ``data``. A test then goes on with the copy."""
        self._state_count = count = self._state_count + 1
        is_small = len(data) <= SMALL_BYTES
        if count % SAMPLE_INTERVAL and not (is_small and count <= self._first_states):
            if not (is_small or self._is_test):
                slot.needs_check = True
                return False
            if self._keeps(slot.value):
                slot.needs_check = self._has_code and self._vain_bytes[True] < _VAIN_BYTES
                return False
            self._alarm_count += 1
            if self._alarm_count > _EARLY_ALARMS and not self._is_test:
                slot.needs_check = True
                return False
        slot.needs_check = False
        return self._differs(slot.value, data) and self._is_test

    def end_batch(self, states: Iterable[tuple[object, bytes]]) -> None:
        """Check the last states of a batch that `needs_copy` has put off, and their class."""
        for value, data in states:
            is_kept = self._keeps(value)
            is_doubted = self._has_code or not is_kept
            if is_doubted and self._vain_bytes[is_kept] < _VAIN_BYTES:
                warning_count = len(self._warned)
                self._differs(value, data)
                if len(self._warned) == warning_count:
                    self._vain_bytes[is_kept] += max(len(data), SMALL_BYTES)
        self._warn(self._changed_class_variables())

    def _keeps(self, value: object) -> bool:
        ids = [*self._shared_ids]
        try:
            return self._watched.keeps(value, ids) and len(ids) == len(set(ids))
        except Exception:  # The comparison decides.
            return False

    def _differs(self, value: object, data: bytes) -> bool:
        """Return whether a state differs from its copy; warn unless only equal numbers do."""
        try:
            restored = self._form.restore(self._decode(data), ignore_excess)
            differences = self._differences(value, restored)
        except Exception as error:  # The row was handled, so it must not fail.
            differences = [self._unreadable(value, error)]
        self._warn(differences)
        return bool(differences)

    def _changed_class_variables(self) -> Iterator[Difference]:
        for name, value, before in self._class_variables:
            if _has_changed(value, before):
                text = f"{name} is a class variable, so all keys share it and it is not stored"
                yield Difference(Path(name, name.partition(".")[2]), "attribute", text)

    def _differences(self, value: object, restored: object) -> list[Difference]:
        path = Path(self._state.name, last_value=value)
        return list(Comparison(self._shared).differences(value, restored, path))

    def _unreadable(self, value: object, error: Exception) -> Difference:
        path, reason = Path(self._state.name, last_value=value), str(error)
        if isinstance(error, FieldError):
            reason = error.reason
            if hasattr(value, name := error.field.partition(".")[0]):
                path = path.of_attribute(value, name)
        cause: Cause = "type" if isinstance(error, FieldError) and error.field else "value"
        return Difference(path, cause, f"{path.text} cannot be read back ({reason})")

    def _warn(self, differences: Iterable[Difference]) -> None:
        for difference in differences:
            name = difference.path.first_field or ""
            if difference.cause != "number" and self._is_new(name):
                _log.warning(
                    "%s: %s. The state is stored as JSON between batches, so results can depend on "
                    "where a batch ends. To mend this, %s",
                    self._label,
                    difference.text,
                    remedy(difference, self._state),
                )
                if not self._is_test:
                    with self._lock:
                        self._watched = self._watched.ignoring(name)

    def _warn_of_excess(self, field: str, limit: int) -> None:
        if self._is_new(f"the length of {field}"):
            _log.warning(
                "%s: %s was stored with more items than the %d that its default holds, so it comes "
                "back without a limit; shorten it in the function, or change the default",
                self._label,
                field,
                limit,
            )

    def _is_new(self, subject: str) -> bool:
        with self._lock:
            is_new = subject not in self._warned
            self._warned.add(subject)
        return is_new


def _has_changed(value: object, before: object) -> bool:
    try:
        return value != before
    except Exception:  # An item was replaced by one without a truth value.
        return True
