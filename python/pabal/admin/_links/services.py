"""Says what a switch means for schema registries and for the sources of workers."""

import json
import re
from collections.abc import Iterator
from contextlib import suppress

from pabal.admin._links.inventory import read_inventory
from pabal.admin._links.session import listed
from pabal.admin._links.switch import Note, Problem, Remark, Switch
from pabal.admin._links.truncation import Cut, read

__all__ = ["check_services", "name_sources"]

_SCHEMAS = "_schemas"
_SOURCE_OFFSETS = re.compile(r"connect-(.+-)?offsets")


def check_services(switch: Switch) -> Iterator[Remark]:
    """Say what a registry may lose, and which topics of registries and workers stay behind."""
    if _SCHEMAS in switch.topics and not switch.is_planned:
        yield Note(
            "a registry here never reuses the id of a lost schema, but it does reuse version "
            "numbers: a client or a reference that names a lost version may get another schema"
        )
    if switch.source:
        topics = list(switch.source.admin.topic_ids())
    else:
        topics = read_inventory(switch.here.admin, switch.link, 0.0).topics
    for topic in sorted(topics):
        if topic in switch.found.topics:
            continue
        if topic == _SCHEMAS:
            yield Problem(
                f"topic {topic} is not copied, so a registry here would give the schema ids in the "
                "records to other schemas"
            )
        elif _SOURCE_OFFSETS.fullmatch(topic):
            yield Note(
                f"topic {topic} is not copied, so sources that move here would start from the "
                "beginning"
            )


def name_sources(switch: Switch) -> Iterator[Remark]:
    """Name the sources whose offsets a fail-over may have cut elsewhere than their records."""
    topics = [] if switch.is_planned else [*filter(_SOURCE_OFFSETS.fullmatch, switch.topics)]
    names: set[str] = set()
    for partition, entry in switch.found.of(topics):
        for record in read(switch.here, partition, Cut(0, entry["end"] if entry else 0)):
            with suppress(ValueError, LookupError, TypeError):  # Workers skip such keys, too.
                names.add(str(json.loads(record.key)[0]))
    # A worker keeps its own notes about a connector under NAME/SUBJECT.
    if sources := sorted(name for name in names if "/" not in name):
        yield Note(
            "these sources go on from their copied offsets, and may repeat or lack the records of "
            f"their last commits: {listed(sources, ', ')}"
        )
