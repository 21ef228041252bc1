"""Writing CSV, JSON and Parquet files to a topic."""

import gzip
from datetime import date
from pathlib import Path

import polars as pl
import pytest
from polars.testing import assert_frame_equal

from pabal import Topic

FRAME = pl.DataFrame(
    {"zip": ["00501"], "도시": ["서울"], "price": [1.5], "day": [date(2026, 1, 31)]}
)
CSV = FRAME.write_csv()


@pytest.mark.parametrize(
    "content",
    [
        CSV.replace("\n", "\r\n").encode("utf-8-sig"),
        CSV.replace(",", "\t").encode("utf-16"),
        "sep=;\nzip;도시;price;day\n00501;서울;1,50;31.01.2026\n;;;\n".encode(),
        gzip.compress(CSV.encode(), mtime=0),
    ],
    ids=["Windows", "Unicode text", "German", "gzip"],
)
@pytest.mark.filterwarnings("ignore:.*which is read as")
def test_csv_as_spreadsheets_save_it(topic: Topic, tmp_path: Path, content: bytes) -> None:
    (path := tmp_path / "orders.csv").write_bytes(content)
    assert topic.write(str(path), key="zip", types={"zip": "text"}) == 1
    assert_frame_equal(topic.to_polars(metadata=False, key="00501"), FRAME)


def test_an_empty_file_and_whole_floats(topic: Topic, tmp_path: Path) -> None:
    (path := tmp_path / "prices.csv").touch()
    with pytest.warns(RuntimeWarning, match="has no values"):
        assert topic.write(path) == 0
    path.write_text("item,price\ntea,1\nmate,2\n")
    topic.write(path, types={"price": "float64"})
    assert topic.to_polars()["price"].dtype == pl.Float64


def test_a_directory_is_refused(topic: Topic, tmp_path: Path) -> None:
    with pytest.raises(IsADirectoryError, match="each file"):
        topic.write(tmp_path)


def test_a_guess_is_a_warning(topic: Topic, tmp_path: Path) -> None:
    (path := tmp_path / "orders.csv").write_text(f"주문\n\n{CSV}", encoding="cp949")
    with pytest.warns(RuntimeWarning, match=r"orders\.csv: .*line"):
        topic.write(path, encoding="cp949", types={"zip": "text"})
    assert_frame_equal(topic.to_polars(metadata=False), FRAME)


@pytest.mark.parametrize("form", ["ndjson", "json", "parquet"])
def test_other_formats(topic: Topic, tmp_path: Path, form: str) -> None:
    getattr(FRAME, f"write_{form}")(path := tmp_path / f"orders.{form}")
    topic.write(path)
    assert_frame_equal(topic.to_polars(metadata=False, schema={"day": date}), FRAME)


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (b"a,b\n1,2\n3,4\n5,6,7\n", "line 4"),
        (b'{"a": 1}\n{"a": \n', "line 2"),
        (b"PK\3\4 and more", "save it as CSV"),
    ],
)
def test_a_bad_file_writes_nothing(
    topic: Topic, tmp_path: Path, content: bytes, message: str
) -> None:
    (path := tmp_path / "orders").write_bytes(content)
    with pytest.raises(ValueError, match=f"orders: .*{message}"):
        topic.write(path)
    assert len(topic) == 0
