"""Samples of the offsets that the sources of CSV and JSON lines have stored in format 8."""

import pytest

from pabal.connect import CsvSource, JsonLinesSource
from python.connect.reading import Reader

CSV = 'id,a,b\n1,Käse,\n2,"x, y",9.50\nbad\n3,z,1'
JSON_LINES = '{"id":1,"a":"Käse"}\n{"id": 2, "b": [9.50]}\nbad\n{"id":3}'
OF_CSV = {
    "inode": 1,
    "place": [39, 5, 2282888927],
    "count": 4,
    "digest": 1483771773,
    "first": 3755197389,
    "stamp": [1, 39, 1799179778370744945, 1799179778370744945],
    "earlier": [34, 4, 3063696934, 3, 2447156276],
}
OF_JSON_LINES = {
    "inode": 1,
    "place": [56, 4, 3090139839],
    "count": 4,
    "digest": 3957127536,
    "first": 1621920894,
    "stamp": [1, 56, 1799179778385631299, 1799179778385631299],
    "earlier": [48, 3, 1369611509, 3, 2183217918],
}
SAMPLES = {
    "csv": (CsvSource, CSV, OF_CSV, "\n{},w,2\n"),
    "jsonl": (JsonLinesSource, JSON_LINES, OF_JSON_LINES, '\n{{"id":{}}}\n'),
}


def resumed(path, source, stored):
    """Return a function that saves the file, and gives the ids that the source sends then."""
    reader = Reader(source(path, "orders", settle_seconds=0))
    reader.offset = {"files": {path.name: stored}, "columns": {"id": "int64", "a": "text"}}

    def save(text, line_end):
        path.write_text(text, "utf-8", newline=line_end)
        ids = [record.value["id"] for record in reader.read()]
        return reader.status.get("problems") or ids

    return save


@pytest.mark.parametrize("line_ends", [("\n", "\r\n", "\n"), ("\r\n", "\r\n", "\n")])
@pytest.mark.parametrize("kind", SAMPLES)
def test_a_file_gives_only_its_new_rows_however_it_is_saved(tmp_path, kind, line_ends):
    source, text, stored, row = SAMPLES[kind]
    save = resumed(tmp_path / "orders", source, stored)
    for number, line_end in enumerate(line_ends, 4):
        assert save(text := text + row.format(number), line_end) == [number]


@pytest.mark.parametrize("kind", SAMPLES)
def test_an_edit_of_a_sent_row_is_noticed(tmp_path, kind):
    source, text, stored, _ = SAMPLES[kind]
    problems = resumed(tmp_path / "orders", source, stored)(text.replace("9.50", "8.50"), "\n")
    assert "rows that were sent have changed" in problems["orders"]


def test_a_last_row_that_goes_on_is_sent_again(tmp_path):
    save = resumed(tmp_path / "orders", CsvSource, OF_CSV)
    assert save(CSV + "0\n", "\n") == [3]
    assert save(CSV + "0\n4,w,2\n", "\r\n") == [4]
