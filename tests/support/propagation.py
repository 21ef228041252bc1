"""Waits for changes of the metadata, which brokers apply after the controller has responded."""

from contextlib import ExitStack

from support.clients_world import eventually
from support.wire import Wire
from support.wire_requests import quota


def await_applied(*brokers: Wire) -> None:
    """Waits until these brokers, of Kafka or pabal, have applied every change committed so far."""
    # The first marker may become visible while its update is still being applied.
    for rate in (1, None):
        _pass_marker(brokers, rate)


def await_applied_at(*ports: int) -> None:
    """Does the same for the brokers at these ports."""
    with ExitStack() as stack:
        await_applied(*(stack.enter_context(Wire(port)) for port in ports))


def _pass_marker(brokers: tuple[Wire, ...], rate: int | None) -> None:
    marker = quota({"user": "marker"}, producer_byte_rate=rate)

    def is_stored() -> bool:
        response = brokers[0].ask("alter_client_quotas", 1, entries=[marker])
        return bool(response["entries"][0]["error_code"] == "none")

    def is_applied() -> bool:
        responses = (broker.ask("describe_client_quotas", 1) for broker in brokers)
        return all(("marker" in str(response)) == bool(rate) for response in responses)

    eventually(is_stored, "the controller does not accept changes")
    eventually(is_applied, "a broker does not apply changes")
