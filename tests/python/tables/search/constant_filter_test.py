"""A column that is quoted as in SQL is a text. The filter says so, and how to name the field."""

import pytest

from pabal.tables._search.language import parse
from pabal.tables._search.terms import FilterError


@pytest.mark.parametrize(
    "where",
    [
        """"고객 번호" == 'a'""",
        """'a' != "고객 번호\"""",
        """"고객 번호" > 7 and cups > 1""",
        """"고객 번호" in ['a', 'b']""",
        """"고객 번호" is None""",
        """"고객 번호".startswith('a')""",
    ],
)
def test_a_comparison_of_constants_is_refused(where):
    with pytest.raises(FilterError, match=r'write value\["고객 번호"\]'):
        parse(where)


def test_the_advice_finds_the_record(pabal_topic, caplog):
    pabal_topic.write([{"고객 번호": "a"}])
    assert pabal_topic.count("""value["고객 번호"] == 'a' and "a" in value and 1 < 2""") == 1
    assert caplog.messages == []


@pytest.mark.parametrize(
    "where", ["고객 번호 == 'a'", "`unit price` > 1", "a > 1 and unit price > 1"]
)
def test_other_spellings_of_such_a_field_get_the_same_advice(where):
    with pytest.raises(FilterError, match=r'value\["'):
        parse(where)
