"""What an exception in a round proves, by its classes and those of its causes."""

import dis
import queue
import sys
from collections.abc import Iterator, Sequence
from enum import Flag, auto

import pytest

lazy from pabal.cluster._faults.application import StillRunningError

__all__ = ["Evidence", "evidence_of"]

# Looked up among the loaded modules, because none of these packages has to be installed.
_STOPS = {
    "aiokafka.errors": "KafkaError",
    "confluent_kafka": "KafkaException",
    "kafka.errors": "KafkaError",
    "pabal.errors": "PabalError",
    "pabal.cluster._faults.supervisor": "ApplicationError",
}
# What a test raises when it uses a record that is not there, as in `consumer.poll(10).value()`.
_OF_ABSENCE = (AttributeError, IndexError, KeyError, StopIteration, TypeError, queue.Empty)


class Evidence(Flag):
    """The kinds of errors that have occurred in a round."""

    NONE = 0
    CHECK = auto()  # A check has failed.
    DELIBERATE = auto()  # By `pytest.fail`, which no program calls.
    STOP = auto()  # An error of a client, a declared one, or the end of a child.
    DECLARED = auto()  # In ``may_raise``.
    TIMEOUT = auto()
    STILL_RUNNING = auto()  # A child has not ended in time.
    DISCONNECTED = auto()


def evidence_of(error: BaseException, may_raise: Sequence[type[BaseException]]) -> Evidence:
    """The kinds of an exception and of its causes."""
    stops = [getattr(sys.modules.get(module), name, ()) for module, name in _STOPS.items()]
    classes: dict[Evidence, Sequence[type | tuple[()]]] = {
        Evidence.CHECK: [AssertionError, pytest.fail.Exception],
        Evidence.DELIBERATE: [pytest.fail.Exception],
        Evidence.STOP: [*stops, *may_raise],
        Evidence.DECLARED: may_raise,
        Evidence.TIMEOUT: [TimeoutError],
        Evidence.STILL_RUNNING: [StillRunningError],
        Evidence.DISCONNECTED: [ConnectionError],
    }
    found, chain = Evidence.NONE, list(_chain(error, set()))
    for kind, members in classes.items():
        if any(isinstance(link, tuple(members)) for link in chain):
            found |= kind
    # A failed check outweighs may_raise. It does not hide a client's error, because aiokafka and
    # kafka-python raise an AssertionError when a producer is used after a fatal one.
    is_of_client = any(isinstance(link, tuple(stops)) for link in chain)
    if Evidence.DELIBERATE in found or (Evidence.CHECK in found and not is_of_client):
        return found & ~(Evidence.STOP | Evidence.DECLARED)
    if Evidence.STOP not in found and any(map(_misses_record, chain)):
        found |= Evidence.CHECK
    return found


def _chain(error: BaseException | None, seen: set[int]) -> Iterator[BaseException]:
    if error is None or id(error) in seen:
        return
    seen.add(id(error))
    yield error
    members = getattr(error, "exceptions", ())  # Of an exception group.
    # A wait names its last attempt as the cause, which was no error of the program.
    if not (isinstance(error, AssertionError) and error.__cause__):
        yield from _chain(error.__cause__ or error.__context__, seen)
    for member in members if isinstance(members, tuple) else ():
        yield from _chain(member, seen)


def _misses_record(error: BaseException) -> bool:
    """Also true for a failed unpacking, as in ``(bill,) = records``."""
    if type(error) is not ValueError or not (last := error.__traceback__):
        return type(error) in _OF_ABSENCE
    while last.tb_next:
        last = last.tb_next
    code = last.tb_frame.f_code.co_code[last.tb_lasti :]  # Empty for a frame of an extension.
    return bool(code) and dis.opname[code[0]].startswith("UNPACK")
