"""The offsets of connectors: those of a source in a topic, those of a sink in its group."""

import json
from dataclasses import dataclass
from typing import Any

from pabal._client.producing.producer import Producer
from pabal.connect._api import ConfigError

# The metadata of a sink's committed offset: a copy of the target's, the only one, or set by a
# person. A space and the topic's id follow the first two.
OFFSET_OF_TARGET = "pabal:target"
OFFSET_OF_GROUP = "pabal:group"
OFFSET_SET = "pabal:set"


def sink_group(name: str) -> str:
    """Return the consumer group of a sink."""
    return f"connect-{name}"


def stored_offset(offset: object) -> object:
    """Return a source offset as a JSON object, the only kind that Kafka Connect has."""
    is_object = isinstance(offset, dict) and offset.keys() != {"value"}
    return offset if is_object or offset is None else {"value": offset}


def source_offset(stored: object) -> Any:
    """Undo `stored_offset`."""
    return stored["value"] if isinstance(stored, dict) and stored.keys() == {"value"} else stored


def compact_json(value: object) -> bytes:
    """Return JSON as Kafka Connect writes it."""
    return json.dumps(value, ensure_ascii=False, separators=(",", ":")).encode()


@dataclass
class OwnedPart:
    """The right to write a part of a source: a producer that is always in a transaction."""

    producer: Producer
    topic: str
    key: bytes
    offset: Any  # The committed one, as JSON returns it.

    def commit(self, offset: object) -> None:
        """Commit the records that were sent together with this offset; None removes it."""
        try:
            value = None if offset is None else compact_json(stored_offset(offset))
        except (TypeError, ValueError) as error:
            raise ConfigError(f"offset {offset!r} cannot be stored: {error}") from None
        self.producer.send(self.topic, value, key=self.key)
        self.producer.commit_transaction()
        self.offset = None if value is None else source_offset(json.loads(value))
        self.producer.begin_transaction()
