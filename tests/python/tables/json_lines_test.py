"""A file of JSON lines gives the same records through the core as through Python's parser."""

from random import Random
from unittest.mock import patch

import pytest

from pabal import _core
from pabal.tables._files import text_files
from pabal.tables._files.file_rows import JsonRows
from pabal.tables._writing.chunks import Recipe
from support.seed import SEED

SCALARS = [
    *("0", "-0", "-7", "9.50", "7.0", "-0.0", "1e-7", "1E+22", "1e-400", "12345678901234567890"),
    *("true", "false", "null", '""', '"tea"', '"녹차 "', r'"\u00e9\/\n\"\u001F\ud83d\ude00"'),
    r'"\ufffd"',
]
ODD_VALUES = ["1e400", "9" * 400, "NaN", "-Infinity", r'"\ud83d"', "01", "1.", '"\t"', "tru", "\r1"]
NAMES = ['"a"', '"b"', '"값"', r'"\"q"', '""', *(f'"c{number}"' for number in range(6))]
ODD_NAMES = [r'"\u0061"', '"a"', '"id"']
ODD_LINES = ["", "  ", "[1]", "7", "{}", '{"id": 1} {}', '{"id": 1,', "\x1a", "\0"]


def random_file(random):
    oddity, spaces = random.choice([0, 0, 0.02]), random.choice([[""], ["", " ", "\t "]])

    def pick(usual, odd):
        return random.choice(odd if random.random() < oddity else usual)

    def spaced(text):
        return random.choice(spaces) + text + random.choice(spaces)

    def members(depth):
        names = random.sample(NAMES, random.choice([0, 1, 2, 3, 11]))
        return [f"{spaced(pick([name], ODD_NAMES))}:{value(depth)}" for name in names]

    def value(depth):
        if depth == 0 or random.random() < 0.7:
            return spaced(pick(scalars, ODD_VALUES))
        if random.random() < 0.5:
            return f"[{spaced(','.join(value(depth - 1) for _ in range(random.randint(0, 3))))}]"
        return f"{{{spaced(','.join(members(depth - 1)))}}}"

    def line():
        moment = pick(["1700000000000", '"2026-01-31T09:00:00Z"'], ["null", '"soon"'])
        own = [f'"id":{value(key_depth)}', f'"no":{value(0)}', f'"at":{moment}', *members(2)]
        return pick([spaced(f"{{{','.join(random.sample(own, len(own)))}}}")], ODD_LINES)

    scalars, key_depth = random.sample(SCALARS, random.choice([1, 2, 9])), random.choice([0, 0, 1])
    return random.choice(["\n", "\r\n", "\n\n"]).join(line() for _ in range(random.randint(1, 9)))


def outcome(path, arguments, encoding):
    try:
        chunks = text_files.chunks_of_file(path, Recipe("t", *arguments), {"encoding": encoding})
        return [
            (value, chunk.keys and chunk.keys[at], chunk.timestamps and chunk.timestamps[at])
            for chunk in chunks
            for at, value in enumerate(chunk.values)
        ]
    except (TypeError, ValueError) as error:
        return type(error), str(error)


@pytest.mark.filterwarnings("ignore:.*has no values")
def test_the_core_gives_the_records_of_python(tmp_path):
    path, irregular_count = tmp_path / "orders.jsonl", 0
    for seed in range(SEED, SEED + 500):
        random = Random(seed)
        encoding = random.choice(["utf-8", "utf-8-sig", "utf-16"])
        path.write_text(random_file(random), encoding=encoding, newline="")
        arguments = random.choice([None, "id", ["no", "id"], str]), random.choice([None, "at"])
        with patch.object(_core, "json_objects", return_value=None):
            wanted = outcome(path, arguments, encoding)
        with (
            patch("pabal.tables._files.text_lines._TEXT_BYTES", 101),
            patch.object(text_files, "JsonRows", wraps=JsonRows) as by_rows,
        ):
            assert outcome(path, arguments, encoding) == wanted, f"seed {seed}"
        irregular_count += by_rows.called
    assert 0 < irregular_count < 200


def test_a_late_row_without_its_key_writes_nothing(topic, tmp_path):
    (path := tmp_path / "orders.jsonl").write_text('{"id": 1}\n' * 20_000 + '{"no": {"id": 2}}\n')
    with pytest.raises(ValueError, match=r"index 20000 .*there is no field 'id'"):
        topic.write(path, key="id")
    assert len(topic) == 0
