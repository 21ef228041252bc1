"""Numbers and headers as other programs write them, and files that are not text at all."""

import bz2
import gzip
import io
import lzma
import random
import re
import zipfile

import pandas as pd
import polars as pl
import pyarrow as pa
import pytest
from pyarrow import orc

from pabal.tables._files.text_lines import LineReader
from support.seed import SEED

pytestmark = pytest.mark.filterwarnings("error::RuntimeWarning")


def as_stata(number):
    return f"{number:.9g}".replace("0.", ".", abs(number) < 1)


def as_java(number):
    if 1e-3 <= abs(number) < 1e7:
        return repr(number)
    digits, _, exponent = f"{number:.8E}".partition("E")
    return f"{float(digits)}E{int(exponent)}"


@pytest.fixture
def path(tmp_path):
    return tmp_path / "data.csv"


@pytest.mark.parametrize("delimiter", [",", "\t", ";"])
def test_numbers_are_those_that_python_reads(topic, path, delimiter):
    generator = random.Random(SEED)
    numbers = [generator.uniform(-1, 1) * 10 ** generator.randrange(-6, 25) for _ in range(200)]
    rows = [("stata", "java"), *((as_stata(number), as_java(number)) for number in numbers)]
    rows += [(".25", "1.0E7"), ("-.5", "-1.5e7"), ("1", ""), (".5e-07", "2")]
    path.write_text("".join(delimiter.join(row) + "\n" for row in rows))
    topic.write(path)
    wanted = [tuple(float(cell) if cell else None for cell in row) for row in rows[1:]]
    assert topic.to_polars(metadata=False).rows() == wanted


def test_a_decimal_comma_may_come_first(topic, path):
    path.write_text("share;total\n,25;1,5E7\n-,5;2\n")
    topic.write(path, decimal=",")
    assert topic.to_polars(metadata=False).rows() == [(0.25, 1.5e7), (-0.5, 2)]


@pytest.mark.parametrize(
    ("cell", "number"), [("3,4", 3.4), ("-2,56", -2.56), ("1.234,50", 1234.5), (",25", 0.25)]
)
def test_a_comma_between_commas_is_a_decimal_mark_only_if_named(topic, path, cell, number):
    path.write_text(f'item,pieces,x\nbolt,"1,200","{cell}"\nnut,950,7000000000\n')
    with pytest.warns(RuntimeWarning) as caught:
        topic.write(path)
    notes = [re.search(r"column (\w+) stays text.*decimal", str(one.message)) for one in caught]
    assert [note[1] for note in notes] == ["pieces", "x"]
    with pytest.warns(RuntimeWarning, match="column pieces stays text"):
        topic.write(path, types={"x": float})
    topic.write(path, decimal=",")
    firsts = [(row["pieces"], row["x"]) for row in topic][::2]
    assert firsts == [("1,200", cell), ("1,200", number), (1.2, number)]


def test_thousands_between_commas_are_numbers(topic, path):
    path.write_text('item,pieces,price,sold\nbolt,"1,200","1,234.50","1,234,567"\n')
    topic.write(path)
    assert topic.to_polars(metadata=False).rows() == [("bolt", 1200, 1234.5, 1234567)]


@pytest.mark.parametrize("cell", ["2E10", "1e16", "5.", "-3.E2"])
def test_what_may_be_a_code_needs_a_declared_type(topic, path, cell):
    path.write_text(f"name,x\na,7\nb,{cell}\n")
    with pytest.warns(RuntimeWarning, match="stays text.*set its type"):
        topic.write(path)
    topic.write(path, types={"x": float})
    assert [row["x"] for row in topic] == ["7", cell, 7, float(cell)]


@pytest.mark.parametrize("cell", [".25", "-.5", "1.0E7", '"1,234"'])
@pytest.mark.parametrize(
    "key", ["x", ["x", "name"], lambda row: row["x"]], ids=["one", "two", "function"]
)
def test_a_key_keeps_its_bytes(topic, path, cell, key):
    path.write_text(f"name,x,share\na,{cell},.5\n")
    with pytest.warns(RuntimeWarning, match="stays text"):
        topic.write(path, key=key)
    (row,), text = topic.read(), cell.strip('"')
    assert row.key == (f'{{"x":"{text}","name":"a"}}' if isinstance(key, list) else text)
    assert row["share"] == (".5" if callable(key) else 0.5)


@pytest.mark.parametrize(
    "text",
    [
        "state,2018\nAL,R+27\nAK,R+15\n",
        "state,2018,2020\nAL,,R+25\nAK,,NA\n",
        "state,2018\nAL,\nAK,1.5\n",
        "2018,2019\nAnn,Bob\n",
    ],
)
def test_a_year_may_name_a_column(topic, path, text):
    path.write_text(text)
    assert topic.write(path) == len(pd.read_csv(path))
    assert topic.to_polars(metadata=False).columns == list(pd.read_csv(path))


def test_another_value_above_text_may_be_a_name(topic, path):
    path.write_text("team,1,2\nAjax,won,lost\n")
    with pytest.raises(ValueError, match="line 1 may be the header or a row, since it has '1'"):
        topic.write(path)
    topic.write(path, header_line=1)
    assert topic.read().values == [{"team": "Ajax", "1": "won", "2": "lost"}]


@pytest.mark.parametrize(
    ("text", "row"),
    [
        ("dose,1.0E7\na,1.5\n", {"dose": "a", "1.0E7": 1.5}),
        ("1.0E7,2018\n30,tea\n", {"1.0E7": 30, "2018": "tea"}),
        ("name,1.0E7,\n0.5,2,\n", {"name": 0.5, "1.0E7": 2}),
    ],
)
def test_a_number_in_javas_notation_may_name_a_column(topic, path, text, row):
    path.write_text(text)
    topic.write(path)
    assert topic.read().values == [row]


def test_such_a_name_above_such_numbers_may_be_a_row(topic, path):
    path.write_text("a,1.0E7\nb,2.5E7\n")
    with pytest.raises(
        ValueError, match=r"line 1 may be the header or a row, since it has '1\.0E7'"
    ):
        topic.write(path)


@pytest.mark.parametrize(
    "text", ["AL,2018\nAK,soon\nAZ,2019\n", "AL,2018\nAK,NA\n", "1,tea,2018\n2,mate,soon\n"]
)
def test_a_first_row_is_not_taken_for_the_header(topic, path, text):
    path.write_text(text)
    with pytest.raises(ValueError, match="line 1 has values"):
        topic.write(path)


def write_zip(frame, path):
    with zipfile.ZipFile(path, "w") as archive:
        archive.writestr("data.csv", frame.write_csv())


def compressed_by(compress):
    return lambda frame, path: path.write_bytes(compress(frame.write_csv().encode()))


@pytest.mark.parametrize(
    ("name", "write"),
    [
        ("Avro", pl.DataFrame.write_avro),
        ("ORC", lambda frame, path: orc.write_table(frame.to_arrow(), path)),
        ("ORC", lambda frame, path: orc.write_table(frame.to_arrow(), path, compression="zlib")),
        ("Arrow", pl.DataFrame.write_ipc),
        ("Arrow", lambda frame, path: frame.to_pandas().to_feather(path)),
        ("Arrow", pl.DataFrame.write_ipc_stream),
        ("Arrow", lambda frame, path: pa.ipc.new_stream(path, frame.to_arrow().schema).close()),
        ("ZIP", write_zip),
        ("xz", compressed_by(lzma.compress)),
        ("bzip2", compressed_by(bz2.compress)),
        ("zstd", compressed_by(lambda data: pa.compress(data, "zstd", asbytes=True))),
    ],
)
def test_a_format_that_is_not_text_is_named(topic, path, name, write):
    write(pl.DataFrame({"id": range(1000)}), path)
    for content in (path.read_bytes(), gzip.compress(path.read_bytes())):
        path.write_bytes(content)
        with pytest.raises(ValueError, match=f"the file is .*{name}"):
            topic.write(path)


def test_a_text_may_start_like_a_format(topic, path):
    path.write_text("ORCID,name\nx,Ann\n")
    assert topic.write(path) == 1


@pytest.mark.parametrize("line", [b"ORCL\x0112.5\x01100", b"Obj\x01name"])
def test_such_a_line_may_have_hives_delimiter(line):
    reader = LineReader(io.BytesIO(line + b"\n"))
    assert [reader.value(each) for each in reader.lines()] == [line]
