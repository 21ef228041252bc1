"""``pabal produce``: sends the lines of a file, or of the standard input, as records."""

from __future__ import annotations

import shutil
import sys
from argparse import ArgumentTypeError, Namespace
from codecs import BOM_UTF8
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import ExitStack, suppress
from io import BufferedReader
from itertools import chain, compress, groupby, islice, repeat
from typing import Any, cast
lazy import tempfile

from pabal import _core
from pabal._base.display import progress_line
from pabal._base.plurals import counted
from pabal._cli.connection import connected, security_settings, servers_of, user_errors
from pabal._cli.line_sender import Lines, LineSender, runs_of
from pabal._cli.parser import CommandParser, partition
from pabal._cli.producers import add_producer_options, open_producer
from pabal._cli.text_serializers import (
    add_registry_option,
    add_serializer_options,
    registry_of,
    serializers_of,
)
from pabal._client.producing.producer import Producer, core_of
from pabal._client.requests import Client
from pabal._client.serializing.serializers import Serializer, serialized
from pabal._rows.registry_formats import PARTS
from pabal.errors import KafkaError, PabalError
from pabal.tables._files.json_documents import opens_document
from pabal.tables._files.text_lines import READ_ERRORS, LineReader, check_encoding, unpacked
lazy from pabal._cli.produced_keys import ProducedKeys
lazy from pabal._cli.records import record_of
lazy from pabal._cli.terminal import print_json
lazy from pabal._keys.fields import column_of
lazy from pabal._rows import changes
lazy from pabal._rows.column_types import type_named
lazy from pabal._rows.json_values import from_json
lazy from pabal.tables import TopicConfig
lazy from pabal.tables._files.csv_blocks import read_csv
lazy from pabal.tables._files.csv_rows import CsvFormat
lazy from pabal.tables._files.file_rows import BadRowError
lazy from pabal.tables._files.text_files import csv_keys, keys_of
lazy from pabal.tables._search.schema_use import names_a_schema
lazy from pabal.tables._writing.exports import refuse_export
lazy from pabal.tables._writing.record_times import TimeCheck
lazy from pabal.tables._writing.topic_schemas import TopicSchemas

__all__ = ["add_options"]

_RANGES_SHOWN = 10


class _BadLineError(Exception):
    """Ends the input. Its arguments are the number of a line, and why it cannot be sent."""


def _header(given: str) -> tuple[str, bytes]:
    name, equals, text = given.partition("=")
    if not name or not equals:
        raise ArgumentTypeError(f"invalid header {given[:40]!r}: expected NAME=VALUE")
    return name, text.encode()


def add_options(parser: CommandParser) -> None:
    """Add the options of ``pabal produce``."""
    parser.add_request_options(_produce)
    parser.add_argument("topic", metavar="TOPIC")
    parser.add_argument(
        "file", nargs="?", metavar="FILE", help="the file to send; default: the standard input"
    )
    parser.add_argument(
        "-f",
        "--format",
        choices=["lines", "json", "csv"],
        help="lines (the default): a line is a value; json: an object as consume --json prints it; "
        "csv: a row becomes a JSON object",
    )
    parser.add_argument(
        "--encoding",
        metavar="NAME",
        help="the input's encoding, from which it is converted to UTF-8",
    )
    parser.add_argument(
        "--delimiter", metavar="CHARACTER", help="csv: the character between the cells"
    )
    parser.add_argument(
        "--header-line",
        type=int,
        metavar="NUMBER",
        help="csv: the number of the line with the column names",
    )
    parser.add_argument(
        "--columns", metavar="NAME,...", help="csv: the column names, for a file without a header"
    )
    parser.add_argument(
        "--type", action="append", default=[], metavar="NAME=TYPE", help="csv: a column's type"
    )
    parser.add_argument(
        "--decimal", choices=[".", ","], metavar="MARK", help="csv: the decimal mark of numbers"
    )
    parser.add_argument(
        "--date-order",
        choices=["dmy", "mdy"],
        help="csv: whether the day or the month is first in 01/02/2026",
    )
    parser.add_argument(
        "--null-value", action="append", metavar="TEXT", help="csv: a cell that is null, e.g. NA"
    )
    parser.add_argument(
        "--totals", choices=["skip", "keep"], help="csv: what to do with a row such as Total,45"
    )
    parser.add_argument(
        "--key",
        metavar="NAME,...",
        help="the fields of JSON lines, or CSV columns, with the key; "
        "a nested field is e.g. data.id",
    )
    parser.add_argument(
        "--key-like", metavar="EXAMPLE", help='spell the keys like this one, e.g. {"id":1}'
    )
    parser.add_argument(
        "-K", "--key-separator", metavar="TEXT", help="a line is a key, this text, and a value"
    )
    parser.add_argument(
        "-H",
        "--header",
        action="append",
        type=_header,
        default=[],
        metavar="NAME=VALUE",
        help="a header of every record; repeatable",
    )
    parser.add_argument(
        "--partition", type=partition, metavar="NUMBER", help="send all records to this partition"
    )
    parser.add_argument(
        "--no-check-times",
        dest="check_times",
        action="store_false",
        help="json: also send timestamps that the topic's retention has passed, or that look like "
        "another unit than milliseconds",
    )
    add_registry_option(parser, "to write JSON by the topic's schema")
    add_serializer_options(parser, "serializer")
    add_producer_options(parser)


def _produce(options: Namespace) -> int:
    if options.key_separator == "":
        raise PabalError("--key-separator must not be empty")
    if options.key_separator is not None and options.format == "json":
        raise PabalError('--key-separator is for plain lines; in JSON the key is the field "key"')
    if options.key_separator is not None and options.format == "csv":
        raise PabalError("--key-separator is for plain lines, not for CSV")
    if options.key is not None and options.key_separator is not None:
        raise PabalError("use either --key, for JSON lines or CSV, or --key-separator")
    if options.key is not None and options.format == "json":
        raise PabalError(
            'with --format json, the key is the field "key"; to send each line as a value, with '
            f"the key in its field {options.key}, leave out --format json"
        )
    if options.key_like is not None and options.key_serializer:
        raise PabalError("use either --key-like or --key-serializer")
    form = _csv_format(options)
    with ExitStack() as stack:
        file = cast(BufferedReader, sys.stdin.buffer)
        if options.file not in (None, "-"):
            try:
                file = stack.enter_context(open(options.file, "rb"))
            except FileNotFoundError as error:
                raise PabalError(
                    f"{error}; to send a text as a record, pipe it in, as in: "
                    f"echo hello | pabal produce {options.topic}"
                ) from None
        if options.format == "csv" and not file.seekable():  # CSV is read twice.
            copy = stack.enter_context(tempfile.TemporaryFile())
            shutil.copyfileobj(file, copy)
            copy.seek(0)
            file = cast(BufferedReader, copy)
        serializers = serializers_of(options) | _registered_serializers(options)
        keys = None
        if options.format == "json" or options.key is not None or options.key_separator is not None:
            keys = ProducedKeys(options, has_serializer="key" in serializers)
            serializers |= keys.serializers()
        producer = stack.enter_context(open_producer(options, "pabal-produce"))
        name = "the input" if options.file in (None, "-") else options.file
        try:
            reader = LineReader(unpacked(file), options.encoding)
            if form:
                batches, line_numbers = _csv_batches(name, reader, form, options, keys)
            else:
                batches, line_numbers = _text_batches(reader, options, keys), list
            if keys:
                batches = keys.checked(batches)
            if options.format == "json" and options.check_times:
                admin = stack.enter_context(connected(options))
                batches = _checking_times(batches, admin, options.topic, core_of(producer).now())
            for part, serializer in serializers.items():
                batches = _serialized(batches, part, serializer, options.topic)
            count = _send_lines(batches, line_numbers, producer, options)
        except (KafkaError, TimeoutError, ConnectionError):
            raise
        except READ_ERRORS as error:
            raise PabalError(f"{name}: {error}") from None
    if options.json:
        return print_json({"topic": options.topic, "records": count})
    print(counted(count, "record"))
    return 0


def _registered_serializers(options: Namespace) -> dict[str, Serializer]:
    """The serializers for the topic's schemas, where the user has chosen none."""
    chosen = list(serializers_of(options))
    login = {"bootstrap_servers": servers_of(options), **security_settings(options)}
    with user_errors():
        if registry := registry_of(options):
            schemas = TopicSchemas(options.topic, registry, chosen, login)
            return {part: one for part in PARTS if (one := schemas.serializer(part))}
        is_text = options.format != "json" and "value" not in chosen
        if is_text and names_a_schema(options.topic, login):
            raise PabalError(
                f"the records of {options.topic} have a schema: pass --registry URL to use it, or "
                "--value-serializer bytes to send the input as it is"
            )
    return {}


def _refuse_export(options: Namespace, names: Collection[str]) -> None:
    if not options.value_serializer:
        refuse_export(options.topic, names, "--value-serializer json")


def _refuse_document(options: Namespace, line: bytes) -> None:
    if options.format is None and opens_document(line.decode(errors="replace")):
        raise ValueError(
            "the input is a JSON document of several lines: put each record on one line, as "
            "`jq -c .` does, or pass --format lines to send each line as a record"
        )


def _refuse_dump(options: Namespace, line: bytes) -> None:
    """Refuse a whole record as ``consume --json`` prints it."""
    if line.startswith(b"{") and b'offset"' in line:
        try:
            names = from_json(line)
        except ValueError:
            names = ()
        _refuse_export(options, names)


def _converted(lines: Lines, part: str, results: Iterable[Any]) -> Iterator[Lines]:
    """The lines with these as their keys or values, up to the first for which that fails."""
    found: Any = []
    try:
        found += results
    except (KafkaError, TimeoutError, ValueError) as error:
        if found:
            yield lines.cut(slice(len(found)))._replace(**{part: found})
        raise _BadLineError(lines.numbers[len(found)], error) from None
    yield lines._replace(**{part: found})


def _serialized(
    batches: Iterable[Lines], part: str, serializer: Serializer, topic: str
) -> Iterator[Lines]:
    for lines in batches:
        given = getattr(lines, f"{part}s") or [None] * len(lines.values)
        stored = (serialized(serializer, one, topic, part) for one in given)
        yield from _converted(lines, f"{part}s", stored)


def _checking_times(
    batches: Iterable[Lines], admin: Client, topic: str, now: int
) -> Iterator[Lines]:
    """The lines up to the first whose timestamp is refused."""
    check = TimeCheck(topic, TopicConfig(lambda: admin, topic), now, "--no-check-times")
    allowed = range(0)

    def checked(time: int) -> int:
        nonlocal allowed
        if time not in allowed:
            allowed = check.allowed_around(time, is_number=True)
        return time

    for lines in batches:
        times = lines.timestamps
        yield from _converted(lines, "timestamps", map(checked, times)) if times else [lines]


def _csv_format(options: Namespace) -> CsvFormat | None:
    given = {
        "delimiter": "\t" if options.delimiter in ("\\t", "tab") else options.delimiter,
        "header_line": options.header_line,
        "columns": options.columns.split(",") if options.columns else (),
        "decimal": options.decimal,
        "date_order": options.date_order,
        "null_values": options.null_value,
        "totals": options.totals,
        "types": {name: kind for name, _, kind in (one.rpartition("=") for one in options.type)},
    }
    with user_errors():
        check_encoding(options.encoding)
        if options.format == "csv":
            (form := CsvFormat(**given)).check_format()
            return form
    if any(one not in (None, (), {}) for one in given.values()):
        raise PabalError("the options for CSV need --format csv")
    return None


def _text_batches(
    reader: LineReader, options: Namespace, keys: ProducedKeys | None
) -> Iterator[Lines]:
    """The records of plain lines or of JSON, up to the first line that is not understood."""
    batches = _read(reader, options)
    if options.format == "json":
        return _of_dump(batches)
    if keys and options.key is not None:
        return _keyed_json(batches, keys)
    return batches if options.key_separator is None else _split(batches, options.key_separator)


def _read(reader: LineReader, options: Namespace) -> Iterator[Lines]:
    is_unchecked = options.format != "json"
    try:
        for values in reader.values():
            numbers: Sequence[int] = range(reader.line - len(values) + 1, reader.line + 1)
            if options.format == "json" or options.key is not None:
                filled = list(map(bytes.strip, values))
                numbers, values = list(compress(numbers, filled)), list(compress(values, filled))
            if is_unchecked and (first := next(filter(bytes.strip, values), None)):
                is_unchecked = False
                _refuse_dump(options, first)
                _refuse_document(options, first)
            if values:
                yield Lines(numbers, values)
    except READ_ERRORS as error:
        raise _BadLineError(reader.line + 1, error) from None
    except ValueError as error:
        raise _BadLineError(numbers[0], error) from None


def _split(batches: Iterable[Lines], separator: str) -> Iterator[Lines]:
    separators = repeat(separator.encode())
    for lines in batches:
        parts = list(chain.from_iterable(map(bytes.partition, lines.values, separators)))
        keys, found, values = parts[0::3], parts[1::3], parts[2::3]
        count = len(found) if all(found) else found.index(b"")
        if count:
            yield Lines(lines.numbers, values, keys).cut(slice(count))
        if count < len(found):
            error = ValueError(f"no key separator {separator!r}: expected KEY{separator}VALUE")
            raise _BadLineError(lines.numbers[count], error)


def _of_dump(batches: Iterable[Lines]) -> Iterator[Lines]:
    for lines in batches:
        for parsed in _converted(lines, "values", map(record_of, lines.values)):
            yield from runs_of(parsed.numbers, parsed.values)


def _keyed_json(batches: Iterable[Lines], produced: ProducedKeys) -> Iterator[Lines]:
    """Each JSON line as it is, with the key from its fields."""
    recipe = None

    def key_of(line: bytes) -> bytes | None:
        nonlocal recipe
        if not line.lstrip().startswith(b"{"):
            raise ValueError(
                "--key needs a JSON object on each line, or --format csv; for lines such as "
                "ann:tea, use --key-separator"
            )
        row = from_json(line, "the line")
        recipe = recipe or produced.recipe_for(row)
        if missing := [name for name in recipe.key_fields if column_of(name, row) not in row]:
            raise ValueError(f"--key: there is no field {missing[0]!r}")
        return recipe.key_of(row)

    for lines in batches:
        keys: Iterable[bytes | None] = map(key_of, lines.values)
        with suppress(ValueError):  # Then `keys` names the line.
            key_of(lines.values[0])
            assert recipe
            text = b"\n".join(lines.values)
            objects = _core.json_objects(text, recipe.key_fields)
            if objects and b"\n" + BOM_UTF8 not in text:  # That would stay in the value.
                keys = keys_of(objects, recipe)
        yield from _converted(lines, "keys", keys)


def _csv_batches(
    name: str, reader: LineReader, form: CsvFormat, options: Namespace, keyed: ProducedKeys | None
) -> tuple[Iterator[Lines], Callable[[Sequence[int]], list[int]]]:
    """The rows of a CSV file, numbered from 1, and what finds the lines of such numbers.

    If a row is bad, none is sent.
    """
    key_fields = [] if options.key is None else [options.key, *options.key.split(",")]
    try:
        table, kinds, texts = read_csv(reader, form, key_fields)
    except BadRowError as error:
        raise PabalError(f"{error}; nothing was sent") from None
    for note in table.notes():
        print(f"warning: {name}: {note}", file=sys.stderr)
    with user_errors():
        _refuse_export(options, kinds)
    types = {column: type_named(kind) for column, kind in kinds.items()}
    headers = [(changes.COLUMNS, changes.encode_columns(kinds))]
    recipe = keyed.recipe_for(kinds) if keyed else None
    if recipe:
        recipe.note_padded(name for name, column in table.columns.items() if column.is_padded_key)

    def batches(count: int = 0) -> Iterator[Lines]:
        for values in texts:
            numbers = range(count + 1, (count := count + len(values)) + 1)
            keys = csv_keys(values, types, recipe) if recipe else None
            yield Lines(numbers, values, keys, headers=headers)

    def line_numbers(rows: Sequence[int]) -> list[int]:
        lines = [0, *(reader.line for _ in islice(table.all_rows(reader), max(rows)))]
        return [lines[row] for row in rows]

    return batches(), line_numbers


def _send_lines(
    batches: Iterable[Lines],
    line_numbers: Callable[[Sequence[int]], list[int]],
    producer: Producer,
    options: Namespace,
) -> int:
    """Send lines until one fails; returns the number of records."""
    failures: dict[int, Exception] = {}
    sender = LineSender(producer, options.topic, failures.__setitem__)
    beside = [sys.stdin] if options.file in (None, "-") else []
    with progress_line(*beside) as show:
        try:
            for lines in batches:
                chosen = lines.partition if options.partition is None else options.partition
                headers = [*options.header, *lines.headers]
                sender.send(lines._replace(partition=chosen, headers=headers))
                if failures:
                    break
                show(None, f"{counted(sender.last_number, 'record')} sent")
        except _BadLineError as error:
            failures.update([error.args])
        last = max([sender.last_number, *failures])
        # If the last line timed out, the time to wait for the cluster is used up.
        sender.flush(0 if isinstance(failures.get(last), TimeoutError) else options.timeout)
    if not failures:
        return sender.delivered_count
    # The first failure, and what a user needs to know to send the remaining lines.
    first, *others, last = line_numbers([*sorted(failures), last])
    also = f"; also failed: {_ranges(others)}" if others else ""
    raise PabalError(
        f"line {first}: {failures[min(failures)]}{also}; stopped after line {last} with "
        f"{counted(sender.delivered_count, 'record')} delivered"
    )


def _ranges(numbers: Sequence[int]) -> str:
    """Sorted line numbers in short form.

    Examples
    --------
    >>> _ranges([2, 3, 4, 9])
    'lines 2-4, 9'
    """
    ranges = []
    for _, run in groupby(enumerate(numbers), lambda pair: pair[1] - pair[0]):
        first, *rest = (number for _, number in run)
        ranges.append(f"{first}-{rest[-1]}" if rest else str(first))
    more = f", ... ({len(numbers)} in all)" if len(ranges) > _RANGES_SHOWN else ""
    return f"line{'s' if len(numbers) > 1 else ''} {', '.join(ranges[:_RANGES_SHOWN])}{more}"
