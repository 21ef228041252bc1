"""Finds out which sinks copy which tables, and has each copy examined."""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field

from pabal._base.real_time import monotonic
from pabal.admin._internal_topics.clients import Clients
from pabal.connect._api import ConfigError, Sink
from pabal.connect._config.definition import Definition
from pabal.connect._config.kafka_config import suggestion
from pabal.connect._config.secrets import Secrets
from pabal.connect._verify.data_path import Control, Flow
from pabal.connect._verify.report import TableResult, Verification
from pabal.connect._verify.source_tables import Original, find_originals
from pabal.connect._verify.table_check import Examination
from pabal.connect._verify.table_pair import Pair

_ByName = dict[str, Definition | None]
_START_SECONDS = 2.0  # For a worker to take up connectors that were just created.


@dataclass(frozen=True)
class _Copy:
    """A table whose topic a sink reads."""

    source: Definition
    original: Original
    sink: Definition

    def is_named(self, name: str) -> bool:
        return _is_named(self.original.name, name) or name == self.original.topic


@dataclass
class Verifier:
    """One call of `Connectors.verify`, which describes the fields."""

    connectors: Control
    clients: Clients
    repair: bool
    max_rows: int
    timeout: float
    progress: Callable[[str], None]
    _awaited: set[tuple[str, str]] = field(default_factory=set)  # Sources with their sinks.
    _start_deadline: float = field(default_factory=lambda: monotonic() + _START_SECONDS)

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
        copies: list[_Copy] = []
        left_out: list[TableResult] = []
        with ExitStack() as stack:
            for source in filter(None, map(sources.get, named_sources or sources)):
                with _noting_errors(failure := TableResult(source.name), source.secrets):
                    originals, problems = find_originals(source, stack)
                    copies += _copies(source, originals, readers)
                    left_out += [
                        TableResult(source.name, table=table, error=source.secrets.scrub(reason))
                        for table, reason in problems.items()
                        if any(_is_named(table, name) for name in tables)
                        or not (tables or named_sinks)
                    ]
                if failure.error:
                    failures[source.name] = failure
            lost = [
                name
                for name in tables
                if not any(one.is_named(name) for one in copies)
                and not any(_is_named(str(one.table), name) for one in left_out)
            ]
            if lost and not failures:
                hint = suggestion(lost[0], [*defined, *(one.original.name for one in copies)])
                raise ConfigError(f"there is no connector or copied table {lost[0]}{hint}")
            chosen = [copy for copy in copies if not tables or any(map(copy.is_named, tables))]
            results = [self._verify(copy, copies) for copy in chosen]
        if self.repair:
            self._end_doubts(chosen, results, sinks)
        gaps = [TableResult(table=name, error="no copy of it was found") for name in lost]
        if not tables and not named_sources:
            gaps += [gap for sink in readers for gap in self._other_topics(sink, copies)]
        # A source that was not named matters only if it may explain a gap.
        concerned = [*(named_sources or (sources if gaps else ())), *(named_sinks or sinks)]
        results += [failures[name] for name in failures if name in concerned or not names]
        results += left_out + gaps
        if not results:
            raise ConfigError("nothing to compare: no sink reads the tables of a database source")
        return Verification(results)

    def _connectors(
        self, defined: Mapping[str, Callable[[], Definition]]
    ) -> tuple[_ByName, _ByName, dict[str, TableResult]]:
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
                failures[name] = TableResult(source, sink, error=reason)
        return sources, sinks, failures

    def _other_topics(self, sink: Definition, copies: Sequence[_Copy]) -> Iterator[TableResult]:
        admin = self.clients.admin
        read = [topic for topic in admin.list_topics() if _reads(sink, topic)]
        topics = {topic for topic in read if any(admin.list_offsets(topic).values())}
        if others := {*topics, *sink.options.topics} - {one.original.topic for one in copies}:
            error = f"no table of a database source was found for topic {', '.join(sorted(others))}"
            yield TableResult(sink=sink.name, error=error)

    def _verify(self, copy: _Copy, copies: Sequence[_Copy]) -> TableResult:
        source, original, sink = copy.source, copy.original, copy.sink
        result = TableResult(source.name, sink.name, original.name)
        with _noting_errors(result, source.secrets, sink.secrets):
            _refuse_transforms(source)
            _refuse_transforms(sink)
            pair = Pair(original, sink.instance(), self.progress)
            result.copy = pair.copy
            for other in copies:
                is_sibling = other.sink is sink and other is not copy
                if is_sibling and pair.shares_copy_with(other.original):
                    raise ConfigError(f"the copy also gets the rows of {other.original.name}")
            flow = self._flow(copy)
            if (source.name, sink.name) not in self._awaited:
                flow.catch_up()
                self._awaited.add((source.name, sink.name))
            examination = Examination(original, flow, result, self.max_rows, self.progress)
            examination.run(repair=self.repair)
        return result

    def _flow(self, copy: _Copy) -> Flow:
        way = copy.source, copy.original.topic, copy.sink
        return Flow(self.connectors, self.clients, *way, self.timeout, self._start_deadline)

    def _end_doubts(
        self, copies: Sequence[_Copy], results: Sequence[TableResult], sinks: _ByName
    ) -> None:
        """Tell sources that have a problem with a table if all of its copies are equal."""
        equal = {(one.source, one.table, one.sink) for one in results if one.result == "equal"}
        by_table = {(one.source.name, one.original.name): one for one in copies}
        for (source, table), copy in by_table.items():
            topic = copy.original.topic
            readers = [name for name, sink in sinks.items() if not sink or _reads(sink, topic)]
            is_equal = all((source, table, name) in equal for name in readers)
            if is_equal and table in self.connectors.status(source).problems:
                self._flow(copy).send_again(table, [])


def _reads(sink: Definition, topic: str) -> bool:
    return re.fullmatch(sink.options.pattern, topic) is not None


def _copies(
    source: Definition, originals: Sequence[Original], sinks: Sequence[Definition]
) -> list[_Copy]:
    return [
        _Copy(source, original, sink)
        for original in originals
        for sink in sinks
        if _reads(sink, original.topic)
    ]


def _is_named(table: str, name: str) -> bool:
    return f".{table}".endswith(f".{name}")


def _refuse_transforms(definition: Definition) -> None:
    if definition.options.transforms:
        raise ConfigError(f"connector {definition.name} has transforms, which may change its rows")


@contextmanager
def _noting_errors(result: TableResult, *secrets: Secrets) -> Iterator[None]:
    try:
        yield
    except Exception as error:
        result.error = secrets[-1].scrub(secrets[0].describe(error))
