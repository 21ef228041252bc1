"""A CSV file gives the same records in blocks as row by row."""

import csv
import warnings
from decimal import Decimal
from pathlib import Path
from random import Random
from typing import Any
from unittest.mock import patch

import pandas as pd
import pytest

from pabal._core import CsvBlock
from pabal._rows.json_values import from_json
from pabal.tables._files import csv_blocks, text_files
from pabal.tables._writing.chunks import Recipe
from support.seed import SEED

# Each # is a random digit. A column has a few patterns of one group, and rarely an odd cell.
EXPONENTS = ["#e-0#", "#.###e-#", "-#.#E+1#", "1.000000000000000#e-2#", "1.#e#", "1e+30#"]
GROUPS = {
    "int64": ["#", "-1#", "1###", "9" + "#" * 15, "922337203685477580#", "-922337203685477580#"],
    "float64": ["#", "#.###", "1#.#0", "-0.#", "0.1000000000000000#", "1." + "#" * 15, *EXPONENTS],
    "decimal(8,2)": ["#", "#,##", "1.###", "1.###,#", "1,###.#", "#.##"],
    "boolean": ["true", "False", "TRUE", "WAHR"],
    "date": ["20##-01-1#", "19##-02-2#", "2024-1#-0#", "1#.01.20##", "1/1#/20##", "000#-01-01"],
    "timestamp": [
        "20##-12-31 1#:5#",
        "20##-01-01T0#:00:5#.##0",
        "20##-01-01",
        "2024-01-01 2#:00:00",
    ],
    "timestamptz": [
        *("20##-12-31T23:5#:00Z", "20##-01-01 0#:00+0#:30", "19##-12-31 23:00:00.######-0#"),
        *("20##-03-01T00:00:00+1#00", "20##-03-01 00:00:0#+00:00"),
    ],
    "text": ["tea#", 'a "#" b', "x\r\ny#", "서울,#;", "\\\t#\x7f", "00#", "", "NA"],
}
ODD = [
    *("", "", " ", "NA", "NA", "null", "-0", " 7", "+1", "1.", ".5", "Total", "c0", "kg", '="007"'),
    *("2024-01-01 00:00:60", "2024-01-01 00:00:00.1234567", "\N{NO-BREAK SPACE}"),
]
ODD_LINES = ["", "a remark", ",,,,,,,x", 'a"b,1', '"a"b,1', '"open', "\x1a"]


def write_file(path: Path, random: Random) -> dict[str, Any]:
    """Writes a random file, and returns options for it."""
    kinds = {f"c{at}": random.choice(list(GROUPS)) for at in range(random.randint(1, 4))}
    patterns = [random.sample(GROUPS[kind], random.randint(1, 2)) for kind in kinds.values()]
    oddity, end = random.choice([0, 0.02, 0.1]), random.choice(["\n", "\r\n"])
    encoding = random.choice(["utf-8", "utf-8", "utf-8-sig", "utf-16"])
    with path.open("w", newline="", encoding=encoding) as file:
        quoting = random.choice([csv.QUOTE_MINIMAL, csv.QUOTE_ALL])
        out = csv.writer(
            file, delimiter=random.choice(",,;\t"), quoting=quoting, lineterminator=end
        )
        out.writerow(kinds)
        for _ in range(random.choice([1, 5, 15, 15, 200])):
            cells = [random.choice(ODD if random.random() < oddity else own) for own in patterns]
            out.writerow(
                "".join(random.choice("0123456789") if c == "#" else c for c in cell)
                for cell in cells
            )
        if random.random() < 0.15:
            out.writerow(random.choice([kinds, ["Total", *"123"][: len(kinds)], [""] * len(kinds)]))
        if random.random() < 0.1:
            file.write(random.choice(ODD_LINES) + end)
    options = {"types": kinds, "null_values": ["NA", "9"], "decimal": ",", "date_order": "dmy"}
    options = {name: value for name, value in options.items() if random.random() < 0.2}
    return {**options, "encoding": encoding, "totals": random.choice([None, "skip", "keep"])}


def outcome(path: Path, options: dict[str, Any]) -> object:
    """Returns the records and the warnings, or the error."""
    recipe = Recipe("orders", key="c0")
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", RuntimeWarning)
        try:
            chunks = list(text_files.chunks_of_file(path, recipe, options))
        except ValueError as error:
            return str(error)
    for chunk in chunks:
        for key, value in zip(chunk.keys, chunk.values, strict=True):
            # The key of a time is spelled as in a frame.
            plain = recipe.key_of(from_json(value))
            assert key == plain or pd.Timestamp(key.decode()) == pd.Timestamp(plain.decode())
    # Why a column is text is judged by a sample of its cells, which depends on the batches.
    notes = [str(w.message) for w in caught if "stays text, because" not in str(w.message)]
    return [(value, chunk.headers) for chunk in chunks for value in chunk.values], notes


@pytest.mark.parametrize("count", [100, pytest.param(1500, marks=pytest.mark.exhaustive)])
def test_blocks_give_the_records_of_rows(tmp_path: Path, count: int) -> None:
    path, irregular_count = tmp_path / "orders.csv", 0
    for seed in range(SEED, SEED + count):
        options = write_file(path, Random(seed))
        with patch.object(csv_blocks, "observe_blocks", side_effect=ValueError):
            wanted = outcome(path, options)
        with (
            patch("pabal.tables._files.text_lines._TEXT_BYTES", 200),
            patch("pabal.tables._files.text_lines._BLOCK_BYTES", 256),
            patch.object(csv_blocks, "_observe_rows", wraps=csv_blocks._observe_rows) as by_rows,
        ):
            assert outcome(path, options) == wanted, f"seed {seed}, {options}"
        irregular_count += by_rows.called
    assert 0 < irregular_count < count / 2


def test_the_samples_show_each_number_that_a_float_would_change():
    random, changed_count = Random(SEED), 0
    for _ in range(20_000):
        decimals, exponent = random.randint(14, 18), f"e{random.randint(-16, 20):+03}"
        digits = Decimal(random.randrange(11 * 10**17, 9 * 10**18)).scaleb(-18)
        number = f"{digits:.{decimals}f}{exponent}"
        printed = Decimal(repr(float(number))), Decimal(f"{float(number):.{decimals}e}")
        significant = len(Decimal(number).normalize().as_tuple().digits)
        is_kept = Decimal(number) in (*printed, Decimal(f"{float(number):.{significant - 1}e}"))
        cells = [f"{1:.{decimals}f}{exponent}", number, f"{9.5:.{decimals}f}{exponent}"]
        [samples] = CsvBlock.split("\n".join(cells).encode(), ",", 1, False, []).samples([0])
        assert (number not in samples) == is_kept, number
        changed_count += not is_kept
    assert 2000 < changed_count < 18_000
