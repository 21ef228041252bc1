"""The blocks that the core reads for file sources give what reading row by row gives."""

import gzip
import random

import pytest

from pabal import _core
from pabal._rows.json_values import from_json
from pabal.connect import CsvSource, JsonLinesSource
from pabal.connect._sources import row_batches
from pabal.tables._files.file_rows import JsonRows
from python.connect.reading import Reader
from support.seed import SEED

CELLS = [
    ["1", "-20", "300", "", "NA"],
    ["1", "9.50", "1e-05", "0.30000000000000004"],
    ["2026-01-31", "2026-02-01", ""],
    ["2026-01-31 12:00", "2026-02-01T01:02:03.5"],
    ["tea", "차 🍵", '""', '"a,""b"""', '"a\r\nb\n"', "null", "\\ \x01\x7f\u2028"],
    ["true", "false", ""],
    [""],
]
ODD_CELLS = ["007", '="007"', 'a"b', "x,y", " 5 ", "Total", "id", "99999"]
VALUES = [
    "1",
    "9.50",
    "1E5",
    "-0",
    "9007199254740993",
    "null",
    '"\\u00e9\\/"',
    '"차"',
    '[1, {"a":2}]',
]
ODD_VALUES = ["NaN", '"\\ud800"', '1,"id":1', "", '"\\ud83c\\udf75"']


def csv_lines(rng, count):
    pools = rng.choices(CELLS, k=3)
    yield "id,a,b,c"
    for number in range(count):
        cells = [str(number), *map(rng.choice, pools)]
        if rng.random() < 0.01:
            cells[rng.randrange(4)] = rng.choice([*ODD_CELLS, ""])
        yield ",".join(cells) if rng.random() < 0.97 else ""


def json_lines(rng, count):
    pools = {name: rng.sample(VALUES, 2) for name in "abc"}
    for number in range(count):
        fields = {name: rng.choice(pool) for name, pool in pools.items() if rng.random() < 0.9}
        fields["id"] = number
        if rng.random() < 0.02:
            fields[rng.choice(["id", "a"])] = rng.choice([*ODD_VALUES, "null"])
        members = ", ".join(f'"{name}": {value}' for name, value in fields.items())
        yield f"{{{members}}}" if rng.random() < 0.97 else ""


def outcome(folder, source, lines_of, seed):
    """Read two files, each in two steps, and then saved with another line end."""
    rng = random.Random(seed)
    settings = {"key": rng.choice([[], ["id"], ["id", "a"]]), "pattern": "*"}
    settings["encoding"] = encoding = rng.choice(["utf-8", "utf-8", "utf-16-le"])
    if source is CsvSource:
        settings |= rng.choice([{}, {}, {"null_values": ["tea", "1"]}, {"types": {"id": "int16"}}])
    folder.mkdir()
    reader, seen = Reader(source(folder, "orders", settle_seconds=0, **settings)), []
    for name in "ab":
        lines, pack = list(lines_of(rng, 60)), rng.choice([bytes, bytes, gzip.compress])
        for count, end in (40, "\n"), (50, "\n"), (None, rng.choice(["\r\n", "\r"])):
            text = "".join(line + end for line in lines[:count])
            (folder / name).write_bytes(pack(text.encode(encoding)))
            records = [(one.raw_key, one.raw_value, one.headers) for one in reader.read()]
            progress = reader.offset and reader.offset["files"].get(name)
            place = progress and [progress[field] for field in ("place", "count", "digest")]
            seen.append((records, place, reader.status.get("problems")))
    return seen, reader.rejected


@pytest.mark.parametrize("seed", range(12))
@pytest.mark.parametrize(
    ("source", "lines_of"), [(CsvSource, csv_lines), (JsonLinesSource, json_lines)]
)
def test_blocks_and_rows_agree(tmp_path, monkeypatch, source, lines_of, seed):
    monkeypatch.setattr("pabal.tables._files.text_lines._BLOCK_BYTES", 100)
    monkeypatch.setattr(row_batches, "_BATCH_BYTES", 200)
    in_blocks = outcome(tmp_path / "blocks", source, lines_of, seed)
    monkeypatch.setattr(row_batches, "_blocks", lambda *_: iter(()))
    assert in_blocks == outcome(tmp_path / "rows", source, lines_of, seed)


@pytest.mark.parametrize(
    ("source", "text"),
    [
        (CsvSource, 'Orders\n\nid,a\n1,"x\r\ny"\n\n2,차\n'),
        (JsonLinesSource, '{"id":1}\n\n{"id":2}\n'),
    ],
)
def test_a_regular_file_is_not_read_row_by_row(tmp_path, monkeypatch, source, text):
    monkeypatch.setattr(row_batches, "written", None)
    (path := tmp_path / "orders").write_bytes(text.encode())
    records = Reader(source(path, "orders", key=["id"], settle_seconds=0)).read()
    assert [record.key for record in records] == [{"id": 1}, {"id": 2}]


def test_a_refused_row_of_a_block_is_named_by_its_line(tmp_path):
    (path := tmp_path / "orders.csv").write_text('a,id\n"x\ny",1\n\nz,\nw,2\n')
    reader = Reader(CsvSource(path, "orders", key=["id"], settle_seconds=0))
    assert [record.key for record in reader.read()] == [{"id": 1}, {"id": 2}]
    assert reader.rejected == ["orders.csv, line 5: the key's column id is empty"]


def test_a_row_of_many_short_lines_has_a_limit_too(tmp_path):
    (path := tmp_path / "orders.csv").write_text('id,a\n1,x\n2,y\n3,"' + "tea\n" * 50 + '"\n')
    reader = Reader(CsvSource(path, "orders", settle_seconds=0, max_line_bytes=100))
    assert [record.value["id"] for record in reader.read()] == [1, 2]
    assert "max_line_bytes" in reader.status["problems"][path.name]


def test_a_row_with_very_many_nulls_is_recognized_in_a_file_that_is_saved_again(tmp_path):
    row = '{"id":1,"a":[' + "null," * 150_000 + "0]}"
    (path := tmp_path / "orders").write_text(row + "\n")
    reader = Reader(JsonLinesSource(path, "orders", settle_seconds=0))
    assert len(reader.read()) == 1
    path.write_bytes(row.encode() + b'\r\n{"id":2}\r\n')
    assert [record.value for record in reader.read()] == [{"id": 2}]


def random_number(rng):
    digits = "".join(rng.choices("0123456789", k=rng.choice([1, 14, 15, 16, 17, 18, 19, 30])))
    real = rng.random() * 10.0 ** rng.randint(-120, 90)
    integer = rng.choice([2**53, 2**60, 2**63, 10**18]) + rng.randint(-1, 1)
    fractions = [repr(real), f"{real:.17g}", f"{real:.25e}", f"0.{digits}", f"1.{digits}E-7"]
    return rng.choice(["", "-"]) + rng.choice([*fractions, "1e-400", str(integer), f"1{digits}"])


def test_the_examples_of_a_block_show_the_types_of_all_its_rows():
    rng = random.Random(SEED)
    for _ in range(3000):
        values = [random_number(rng) if rng.random() < 0.9 else rng.choice(VALUES) for _ in "abc"]
        lines = [f'{{"{rng.choice("aab")}":{rng.choice(values)}}}' for _ in range(8)]
        count, examples = _core.json_examples("\n".join(lines).encode())
        of_all, of_examples = JsonRows({}), JsonRows({})
        of_all.observe(list(map(from_json, lines)))
        of_examples.observe(list(map(from_json, examples)))
        assert (count, [*of_examples.kinds().items()]) == (8, [*of_all.kinds().items()]), lines


def test_rows_of_the_same_kinds_have_one_example():
    lines = b'{"a": 1, "b": "x"}\n{"b":"y","a":2}\n\n{"a":0.5}\n{"a":0.30000000000000004}\n'
    assert _core.json_examples(lines) == (4, ['{"a":1,"b":"x"}', '{"a":0.5}'])
