"""The compacted topic in which a program lists its stores, its internal topics and its instances.

A key is ``store/NAME``, ``topic/NAME`` or ``instance/HOST:FOLDER``, and a value is a JSON object.
Stores and topics of earlier versions stay listed, so that a reset finds them. The keys ``version``,
``output/TOPIC`` and ``claim/ID`` serve `recomputing`, and ``rows/TOPIC`` has the columns that were
inferred for a source. ``format`` is that of the first start, ``spelling/TOPIC`` and
``partitioner/TOPIC`` serve `output_keys`, and ``caller/DIGEST`` serves `callers`. ``failure`` has
the error with which an instance has ended, until one starts. All this is in the first partition;
the second one is the program's `commit_log`. Its `LISTED` has these keys, since links need them
too.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from contextlib import closing
from typing import Any, NamedTuple

from pabal import _core
from pabal._keys.spelling import Spelling
from pabal._rows.arrow_names import spelling_of, type_spelled
from pabal.admin._internal_topics.table import Table
from pabal.admin._links.commit_log import LISTED, kind_of
from pabal.errors import PabalError
from pabal.streams._building.changes import FieldHistory, StoreDescription
from pabal.streams._building.sources import Inferred
from pabal.streams._live.clients import Clients

# Small segments, because the active one is not compacted and every start reads it.
TOPIC_CONFIG = {"cleanup.policy": "compact", "segment.bytes": 1 << 20}
PARTITIONS = 2
_LONGEST_ERROR = 4_000  # Characters.
FORMAT = 9  # Of the programs that this release starts anew; see docs/internals/formats.md.

Entries = Mapping[str, dict[str, Any] | None]


class Version(NamedTuple):
    """The version of a program that ran last."""

    results: list[str]  # The digests of its tables and aggregates.
    sources: list[str]
    outlines: list[str] | None = None  # The digests of its `Outline`s. Format 8 has none.
    python: str = ""  # The version of Python, on which syntax trees depend.
    # By digest, the `Outline.code` of the outlines that have it. Format 9 has none.
    code: dict[str, list[list[str | None]]] | None = None


class Output(NamedTuple):
    """A topic to which a program writes a table."""

    is_own: bool  # It had no records before the program wrote to it.
    # By partition, the offset before which rows may be those of an earlier version.
    stale_before: Sequence[int] = ()
    key: str | None = None  # The columns and types of its rows' keys, if they are listed.


class ProgramTopic:
    """The entries of that topic, as they were when this object was created."""

    def __init__(self, clients: Clients, program_id: str, existing: set[str]) -> None:
        self.name = f"{program_id}-program"
        self._clients = clients
        self._entries: Entries = {}
        if self.name in existing:
            table = Table[Entries](clients, self.name, {}, self._replay, partition_count=1)
            with closing(table):
                self._entries = table.read(clients.timeout)

    @property
    def format(self) -> int:
        """The format of the program's first start, whose columns it keeps until a reset."""
        if entry := self._entries.get("format"):
            return int(entry["number"])
        if not self._entries:
            return FORMAT
        # Format 8 listed the joins that it had taken over from the formats before it.
        return 8 if self._entries.get("joins") == {"by_key": []} else 7

    @property
    def stores(self) -> list[StoreDescription]:
        """The stores of all earlier versions, each as it was used last."""
        return [_description(name, entry) for name, entry in self._listed("store").items()]

    @property
    def topics(self) -> list[str]:
        """The internal topics of all earlier versions."""
        return list(self._listed("topic"))

    @property
    def urls(self) -> list[str]:
        """The addresses of the instances, including those that were killed."""
        return sorted({entry["url"] for entry in self._listed("instance").values()})

    @property
    def callers(self) -> dict[str, str]:
        """By the digest of a token, the address of the instance that is to admit it."""
        return {digest: entry["url"] for digest, entry in self._listed("caller").items()}

    @property
    def version(self) -> Version | None:
        """The version that ran last, unless its release did not list it."""
        if (entry := self._entries.get("version")) is None:
            return None
        return Version(**{name: entry[name] for name in entry.keys() & Version._fields})

    @property
    def sources(self) -> list[str]:
        """The topics that this version has read."""
        return self.version.sources if self.version else []

    @property
    def is_new(self) -> bool:
        """Whether no start has been completed."""
        return self.version is None and self.format == FORMAT

    @property
    def is_unchecked(self) -> bool:
        """Whether it began before format 9, and has yet to pass `earlier_formats`."""
        return self.format < FORMAT and (self.version is None or self.version.code is None)

    @property
    def spellings(self) -> dict[str, Spelling]:
        """See `output_keys`."""
        return {topic: Spelling.restored(one) for topic, one in self._listed("spelling").items()}

    @property
    def partitioners(self) -> dict[str, str]:
        """See `output_keys`."""
        return {topic: one["name"] for topic, one in self._listed("partitioner").items()}

    @property
    def outputs(self) -> dict[str, Output]:
        """The topics to which any version has written a table."""
        listed = self._listed("output").items()
        return {
            name: Output(entry["is_own"], entry["stale_before"], entry.get("key"))
            for name, entry in listed
        }

    @property
    def claims(self) -> dict[str, float]:
        """When each claim to recompute was last renewed, in the order in which they were made."""
        return {name: entry["at"] for name, entry in self._listed("claim").items()}

    @property
    def inferred(self) -> dict[str, Inferred]:
        """The rows that earlier starts have inferred, by topic."""
        return {
            topic: Inferred(entry["topic_id"], type_spelled(entry["type"]), tuple(entry["key"]))
            for topic, entry in self._listed("rows").items()
        }

    def set_inferred(self, inferred: Mapping[str, Inferred]) -> None:
        """List the rows of some topics, since the next start may sample other records."""
        entries = {
            f"rows/{topic}": {"topic_id": topic_id, "type": spelling_of(kind), "key": list(key)}
            for topic, (topic_id, kind, key) in inferred.items()
        }
        self._write(entries, self._clients.timeout)

    def set_followed(self, spellings: Mapping[str, Spelling], hashes: Mapping[str, str]) -> None:
        """List the spellings of keys and the partitioners that some outputs follow."""
        entries = {f"spelling/{topic}": one.stored() for topic, one in spellings.items()}
        entries |= {f"partitioner/{topic}": {"name": name} for topic, name in hashes.items()}
        self._write(entries, self._clients.timeout)

    def set_version(self, version: Version | None, outputs: Mapping[str, Output]) -> None:
        """List some outputs, and then a version unless it is None."""
        entries: dict[str, dict[str, Any]] = {
            f"output/{name}": one._asdict() | {"stale_before": list(one.stale_before)}
            for name, one in outputs.items()
        }
        entries |= {"version": version._asdict()} if version else {}
        self._write(entries, self._clients.timeout)

    def set_claim(self, name: str, at: float | None) -> None:
        """Make or renew a claim, or with None withdraw it."""
        self._write({f"claim/{name}": None if at is None else {"at": at}}, self._clients.timeout)

    def remove_stores(self, names: Iterable[str]) -> None:
        """Forget stores whose changelogs are deleted."""
        self._write({f"store/{name}": None for name in names}, self._clients.timeout)

    def add_plan(self, plan: _core.Plan, described: Sequence[StoreDescription]) -> None:
        """List the stores and the internal topics of a plan."""
        stores = {f"store/{store.name}": _entry(store) for store in described}
        topics = {f"topic/{one.name}": {"kind": one.kind} for one in internal_topics(plan)}
        self._write({**stores, **topics}, self._clients.timeout)

    def set_instance(self, name: str, url: str | None, timeout: float) -> None:
        """List an instance, or with None remove it."""
        self._write({f"instance/{name}": None if url is None else {"url": url}}, timeout)

    def set_failure(self, error: str | None, timeout: float) -> None:
        """List the error with which an instance has ended, or with None remove it."""
        entry = None if error is None else {"error": error[:_LONGEST_ERROR]}
        self._write({"failure": entry}, timeout)

    def set_caller(self, digest: str, url: str | None) -> None:
        """List the digest of a token for the instance at ``url``, or with None remove it."""
        entry = None if url is None else {"url": url}
        self._write({f"caller/{digest}": entry}, self._clients.timeout)

    def _listed(self, kind: str) -> dict[str, dict[str, Any]]:
        return {
            key.partition("/")[2]: entry
            for key, entry in self._entries.items()
            if entry is not None and key.startswith(f"{kind}/")
        }

    def _write(self, entries: Entries, timeout: float) -> None:
        entries = {"format": {"number": self.format}, **entries}
        changed = {key: entry for key, entry in entries.items() if entry != self._entries.get(key)}
        assert LISTED.keys() >= set(map(kind_of, changed))
        if not changed:
            return
        settings = {"enable_idempotence": False, "linger_ms": 0, "max_block_ms": timeout * 1000}
        with self._clients.producer(**settings) as producer:
            for key, entry in changed.items():
                value = None if entry is None else json.dumps(entry).encode()
                producer.send(self.name, value, key=key.encode(), partition=0)
            producer.flush(timeout)
        self._entries = {**self._entries, **changed}

    def _replay(self, entries: Entries, records: Sequence[_core.Record]) -> Entries:
        return {**entries, **dict(map(self._parsed, records))}

    def _parsed(self, record: _core.Record) -> tuple[str, dict[str, Any] | None]:
        try:
            key = record.key.decode()
            entry = None if record.value is None else json.loads(record.value)
            if entry is None or entry.keys() >= LISTED.get(kind_of(key), set()):
                return key, entry
        except (AttributeError, ValueError):
            pass
        raise PabalError(
            f"the topic {self.name} has a record at offset {record.offset} that describes no "
            "program: delete the topic, or give the program another id"
        )


def _entry(store: StoreDescription) -> dict[str, Any]:
    return {
        "definition": store.definition,
        "fields": store.fields,
        "key_spellings": store.key_spellings,
        "history": {
            name: {"is_added": one.is_added, "definitions": list(one.definitions)}
            for name, one in store.history.items()
        },
    }


def _description(name: str, entry: Mapping[str, Any]) -> StoreDescription:
    history = {
        field: FieldHistory(one["is_added"], tuple(one["definitions"]))
        for field, one in entry.get("history", {}).items()
    }
    spellings = entry.get("key_spellings")
    return StoreDescription(name, entry["definition"], entry["fields"], spellings, history)


def internal_topics(plan: _core.Plan) -> list[_core.PlanTopic]:
    """Return the topics that only this program reads and writes."""
    return [topic for topic in plan.topics if topic.kind in ("repartition", "changelog")]
