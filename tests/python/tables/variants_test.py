"""A column of the type VARIANT is never stored as its inner encoding."""

import json

import duckdb
import pyarrow as pa
import pytest

DETAILS = "{'cups': 2}::variant"
NESTED = [f"[{DETAILS}]", f"{{'inner': {DETAILS}}}", f"map {{'inner': {DETAILS}}}"]


@pytest.mark.parametrize("value", [DETAILS, *NESTED])
@pytest.mark.parametrize("convert", [lambda query: query, pa.table, lambda query: query.pl()])
@pytest.mark.parametrize("options", [{}, {"value_serializer": lambda row: repr(row).encode()}])
def test_a_variant_is_refused(topic, value, convert, options):
    with pytest.raises(TypeError, match=r"column details: .* cast it to JSON"):
        topic.write(convert(duckdb.sql(f"select 1 as id, {value} as details")), **options)
    assert not topic.read()


def test_a_variant_in_a_parquet_file_is_refused(topic, tmp_path):
    duckdb.sql(f"copy (select {DETAILS} as details) to '{tmp_path}/orders.parquet'")
    with pytest.raises(TypeError, match=r"column details: .* cast it to JSON"):
        topic.write(tmp_path / "orders.parquet")


def test_the_cast_is_written_and_so_is_a_structure_with_the_same_fields(topic):
    similar = "{'metadata': 'a'::blob, 'value': 'b'::blob}"
    topic.write(duckdb.sql(f"select {DETAILS}::json as details, {similar} as similar_one"))
    assert json.loads(topic.read().values[0]["details"]) == {"cups": 2}
