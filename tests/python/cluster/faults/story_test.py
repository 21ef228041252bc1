"""The lines under "What happened" lead to the cause."""

from pabal import errors
from pabal.cluster._faults.requests import TracedRequest
from pabal.cluster._faults.story import story_of


def story(*rows):
    """Each row has a process, a request, an offset in orders-0, and perhaps an error."""
    requests = []
    for time, (process, name, offset, *error) in enumerate(rows):
        subjects = (("orders",), (), None, {("orders", 0): offset})
        request = TracedRequest(
            name, 0, time, 0, 0, "", *subjects, 1, False, *error or [None], None
        )
        request.process, request.delivered = process, ("orders",) * (name == "Fetch")
        requests.append(request)
    text = story_of(requests, [], "", {1: "billing.py", 2: "shipping.py"})
    return [line[10:] for line in text.splitlines()[1:-1]]


def test_each_application_has_its_name_and_its_offsets():
    assert story((1, "Fetch", 0), (2, "Fetch", 7), (1, "OffsetCommit", 3), (1, "Fetch", 3)) == [
        "billing.py fetched orders-0 at offsets 0 to 2",
        "shipping.py fetched orders-0 from offset 7",
        "billing.py committed orders-0 at offset 3",
        "billing.py fetched orders-0 from offset 3",
    ]


def test_retries_take_one_line_even_if_they_alternate():
    retries = [(process, "Produce", None, errors.NotEnoughReplicasError) for process in (1, 2)]
    refused = "a write of 1 record to orders by {} was answered with NotEnoughReplicas"
    assert story(*retries * 20, (1, "Produce", 0), retries[0]) == [
        f"{refused.format('billing.py')} (20 times in 38.0 s)",
        f"{refused.format('shipping.py')} (20 times in 38.0 s)",
        "billing.py wrote 1 record to orders-0 at offset 0",
        refused.format("billing.py"),
    ]
