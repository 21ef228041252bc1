"""Runs the scripts of ``apis_test.py`` with a separate controller, and at the lowest level."""

from typing import NamedTuple

import pytest

from support.server_processes import Servers, start
from system.conformance.answers import as_json, differing, kept
from system.conformance.apis_test import SCRIPTS, run
from system.conformance.layouts import COMBINED, LOWEST_LEVEL, format_with

# None of the other features depends on metadata.version.
OLDEST = {
    "metadata.version": LOWEST_LEVEL,
    "group.version": 1,
    "share.version": 2,
    "streams.version": 1,
    "transaction.version": 2,
}
LEFT_OUT = {
    # Kafka's stored responses have node 1 as a registered controller.
    "describe_quorum",
    "unregister_controller",
    "share_lock_expiry",  # It would sleep, because a server's clock cannot be advanced.
}


class Layout(NamedTuple):
    is_separate: bool
    is_oldest: bool


@pytest.mark.slow
@pytest.mark.parametrize(
    "layout",
    [
        Layout(is_separate=True, is_oldest=True),
        pytest.param(Layout(is_separate=True, is_oldest=False), marks=pytest.mark.exhaustive),
        pytest.param(Layout(is_separate=False, is_oldest=True), marks=pytest.mark.exhaustive),
    ],
    ids=["separate-oldest", "separate", "oldest"],
)
def test_pabal_responds_as_kafka_does(servers: Servers, layout: Layout) -> None:
    # The scripts expect broker 1.
    if layout.is_separate:
        nodes = servers.cluster("controller", "broker")
    else:
        nodes = servers.cluster("broker", COMBINED)[1:]
    if layout.is_oldest:
        format_with(OLDEST, *nodes)
    start(*nodes)
    found = [
        f"{script.__name__}: {difference}"
        for script in SCRIPTS
        if script.__name__ not in LEFT_OUT
        and (difference := differing(kept(script), as_json(run(script, nodes[-1].process.port))))
    ]
    assert not found, "\n".join(found)
