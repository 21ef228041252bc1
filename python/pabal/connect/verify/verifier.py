"""Finds out which sinks copy which tables, and has each pair compared and repaired."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass, field
from typing import Any

from pabal.connect.api import ConfigError, Sink
from pabal.connect.definition import Definition
from pabal.connect.kafka_config import suggestion
from pabal.connect.secrets import Secrets
from pabal.connect.verify.comparing import Findings, compare
from pabal.connect.verify.originals import SOURCES, Original, find_originals
from pabal.connect.verify.pair import Pair
from pabal.connect.verify.pipeline import Control, Pipeline
from pabal.connect.verify.report import Comparison, Difference, Verification
from pabal.connect.verify.scans import COPY_SCANS
from pabal.internal_topics.clients import Clients

_ByName = dict[str, Definition | None]
_KEYS_PER_REQUEST = 500
_MAX_REPAIRED_KEYS = 10_000  # With more, the whole table is sent.


@dataclass(frozen=True)
class _Copy:
    """A table whose topic a sink reads."""

    source: Definition
    original: Original
    sink: Definition


@dataclass
class Verifier:
    """One call of `Connectors.verify`, which describes the fields."""

    connectors: Control
    clients: Clients
    repair: bool
    max_rows: int
    timeout: float
    progress: Callable[[str], None]
    _halted: dict[str, str] = field(default_factory=dict)

    def run(
        self, names: Sequence[str], defined: Mapping[str, Callable[[], Definition]]
    ) -> Verification:
        """Compare the copies that some names select among these connectors and their tables."""
        sources, sinks, failures = self._connectors(defined)
        # Names of the same sort add up, and the sorts narrow each other down.
        named_sources = [name for name in names if name in sources]
        named_sinks = [name for name in names if name in sinks]
        tables = [name for name in names if name not in defined]
        readers = [sink for name in named_sinks or sinks if (sink := sinks[name])]
        with ExitStack() as stack:
            copies = [
                _Copy(source, original, sink)
                for source in filter(None, map(sources.get, named_sources or sources))
                for original in _originals(source, stack, failures)
                for sink in readers
                if re.fullmatch(sink.options.pattern, original.topic)
            ]
            lost = [name for name in tables if not any(_is_named(one, name) for one in copies)]
            if lost and not failures:
                hint = suggestion(lost[0], [*defined, *(one.original.name for one in copies)])
                raise ConfigError(f"there is no connector or copied table {lost[0]}{hint}")
            results = [
                self._verify(copy, copies)
                for copy in copies
                if not tables or any(_is_named(copy, name) for name in tables)
            ]
        gaps = [Comparison(table=name, error="no copy of it was found") for name in lost]
        if not tables and not named_sources:
            gaps += [gap for sink in readers for gap in self._other_topics(sink, copies)]
        # A source that was not named matters only if it may explain a gap.
        concerned = [*(named_sources or (sources if gaps else ())), *(named_sinks or sinks)]
        results += [failures[name] for name in failures if name in concerned or not names] + gaps
        if not results:
            raise ConfigError("nothing to compare: no sink reads the tables of a database source")
        return Verification(results)

    def _connectors(
        self, defined: Mapping[str, Callable[[], Definition]]
    ) -> tuple[_ByName, _ByName, dict[str, Comparison]]:
        """Return the sources, the sinks, and the reasons for those that are None."""
        sources: _ByName = {}
        sinks: _ByName = {}
        failures = {}
        for name, define in defined.items():
            try:
                definition = define()
                (sinks if isinstance(definition.connector, Sink) else sources)[name] = definition
            except ConfigError as error:
                is_sink = self.connectors.status(name).type == "sink"
                (sinks if is_sink else sources)[name] = None
                reason = f"{error}; pass the worker's file with --file, or configs in Python"
                source, sink = (None, name) if is_sink else (name, None)
                failures[name] = Comparison(source, sink, error=reason)
        return sources, sinks, failures

    def _other_topics(self, sink: Definition, copies: Sequence[_Copy]) -> Iterator[Comparison]:
        admin = self.clients.admin
        read = [topic for topic in admin.list_topics() if re.fullmatch(sink.options.pattern, topic)]
        topics = {topic for topic in read if any(admin.list_offsets(topic).values())}
        if others := {*topics, *sink.options.topics} - {one.original.topic for one in copies}:
            error = f"no table of a database source was found for topic {', '.join(sorted(others))}"
            yield Comparison(sink=sink.name, error=error)

    def _verify(self, copy: _Copy, copies: Sequence[_Copy]) -> Comparison:
        source, original, sink = copy.source, copy.original, copy.sink
        result = Comparison(source.name, sink.name, original.name)
        with _noting_errors(result, source.secrets, sink.secrets):
            _refuse_transforms(source)
            _refuse_transforms(sink)
            if not isinstance(sink.connector, tuple(COPY_SCANS)):
                raise ConfigError(f"{type(sink.connector).__name__} keeps no table of a database")
            pipeline = Pipeline(
                self.connectors,
                self.clients,
                source,
                original.topic,
                sink,
                self.timeout,
                self._halted,
            )
            pipeline.catch_up()  # The sink may still have to create or alter its table.
            pair = Pair(original, sink.instance(), self.progress)
            result.copy = pair.copy
            for other in copies:
                is_sibling = other.sink is sink and other is not copy
                if is_sibling and pair.is_copy_of(other.original):
                    raise ConfigError(f"the copy also gets the rows of {other.original.name}")
            findings = compare(pair, pipeline)
            self._describe(result, findings, pair, pipeline)
            while self.repair and result.result == "different":
                self._send_again(copy, pair, findings, pipeline)
                before = sum(result.counts.values())
                pair = Pair(original, sink.instance(), self.progress)
                findings = compare(pair, pipeline)
                self._describe(result, findings, pair, pipeline)
                if (gone := before - sum(result.counts.values())) <= 0:
                    break
                result.repaired += gone
        return result

    def _describe(
        self, result: Comparison, findings: Findings, pair: Pair, pipeline: Pipeline
    ) -> None:
        counts = Counter[Any]()
        for difference in findings.differences:
            counts[difference.kind] += difference.count
        result.rows, result.is_complete = findings.rows, findings.is_complete
        result.counts = dict(sorted(counts.items()))
        result.differences = sorted(findings.differences, key=_order)[: self.max_rows]
        behind = [f"the copy may be behind: {reason}" for reason in pipeline.obstacles()]
        result.notes = pair.gaps() + behind if counts else []

    def _send_again(self, copy: _Copy, pair: Pair, findings: Findings, pipeline: Pipeline) -> None:
        name, table = copy.source.name, copy.original.name
        if not pair.key or set(pair.key) != set(copy.original.key):
            raise ConfigError("not repaired: that needs the same key in the table and its copy")
        differences = findings.differences
        self.progress(f"repairing {table}")
        if len(differences) > _MAX_REPAIRED_KEYS or not findings.is_complete:
            self.connectors.snapshot(name, table)
            pipeline.catch_up()
            # The source knows nothing of rows that only the copy has.
            differences = [one for one in differences if one.kind == "extra"]
        for start in range(0, len(differences), _KEYS_PER_REQUEST):
            keys = [one.key for one in differences[start : start + _KEYS_PER_REQUEST]]
            self.connectors.snapshot(name, table, keys=keys)
            pipeline.catch_up()


def _originals(
    source: Definition, stack: ExitStack, failures: dict[str, Comparison]
) -> list[Original]:
    if not isinstance(source.connector, SOURCES):
        return []
    failure = Comparison(source.name)
    with _noting_errors(failure, source.secrets):
        instance = stack.enter_context(closing(source.instance()))
        instance.open()
        return find_originals(instance)
    failures[source.name] = failure
    return []


def _order(difference: Difference) -> tuple[object, ...]:
    """Sort by key, numbers as such, and put the rows last of which nothing is known."""
    key = [(one, "") if isinstance(one, int) else (0, str(one)) for one in difference.key.values()]
    return difference.kind == "changing", key


def _is_named(copy: _Copy, name: str) -> bool:
    return f".{copy.original.name}".endswith(f".{name}") or name == copy.original.topic


def _refuse_transforms(definition: Definition) -> None:
    if definition.options.transforms:
        raise ConfigError(f"connector {definition.name} has transforms, which may change its rows")


@contextmanager
def _noting_errors(result: Comparison, *secrets: Secrets) -> Iterator[None]:
    try:
        yield
    except Exception as error:
        result.error = secrets[-1].scrub(secrets[0].describe(error))
