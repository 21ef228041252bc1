"""Requests that tests on a `Wire` often need."""

import re
import time

from support.wire import Plain, Wire

NOW = 1_700_000_000_000
PASSING_ERRORS = "coordinator_(load_in_progress|not_available)|not_coordinator|unstable_offset"


def create(wire: Wire, name: str, partitions: int = 1, **configs: str) -> dict[str, str]:
    """Creates a topic and returns its id, for `conformance.answers.normal`."""
    answer = wire.ask(
        "create_topics",
        7,
        topics=[
            {
                "name": name,
                "num_partitions": partitions,
                "replication_factor": 1,
                "configs": [{"name": key, "value": value} for key, value in configs.items()],
            }
        ],
        timeout=10_000,
    )
    assert answer["topics"][0]["error_code"] == "none", answer
    identity = answer["topics"][0]["topic_id"]
    wanted = [
        {"partition_index": index, "current_leader_epoch": -1, "timestamp": -1}
        for index in range(partitions)
    ]
    while True:  # Kafka responds before all leaders are ready.
        offsets = wire.ask(
            "list_offsets", 8, replica_id=-1, topics=[{"name": name, "partitions": wanted}]
        )
        if all(each["error_code"] == "none" for each in offsets["topics"][0]["partitions"]):
            break
    return {identity: name}


def settled(wire: Wire, api: str, version: int, **fields: Plain) -> Plain:
    """Returns the response as soon as the coordinator exists and its state is up to date."""
    while True:
        answer = wire.ask(api, version, **fields)
        if re.search(PASSING_ERRORS, str(answer)):
            time.sleep(0.02)
            continue
        return answer


def quota(entity: dict[str, str | None], **rates: float | None) -> Plain:
    return {
        "entity": [{"entity_type": type_, "entity_name": name} for type_, name in entity.items()],
        "ops": [
            {"key": key, "value": rate or 0.0, "remove": rate is None}
            for key, rate in rates.items()
        ],
    }
