"""Elements and tables."""

from pabal._console.markup.elements import html_of, tag
from pabal._console.markup.tables import Column, table
from pabal._console.page_request import Visit, address
from python.console.viewer import rows_of, text_of

COLUMNS = [
    Column("Name", lambda row: f"n{row}"),
    Column("Size", lambda row: row or None, None, True),
]


def shown(**query):
    parameters = {f"things.{name}": value for name, value in query.items()}
    visit = Visit(address("things", **parameters), None, None, 0)
    return tag("div", table(visit, "things", range(120), COLUMNS, if_empty="None.", find=str))


def test_text_and_attributes_cannot_become_markup():
    element = tag("p", "</p><b>&amp;\0", title='"><b>\n')
    assert (
        html_of(element) == '<p title="&quot;&gt;<b&gt;\\n">&lt;/p&gt;&lt;b&gt;&amp;amp;\\x00</p>'
    )


def test_an_element_can_be_used_again():
    kept = tag("b", "kept")
    assert [html_of(tag("p", kept, "!")) for _ in range(2)] == ["<p><b>kept</b>!</p>"] * 2


def test_a_table_sorts_all_rows_and_puts_unknown_values_last():
    assert rows_of(shown(sort="-size"), "things")[0] == ["n119", "119"]
    assert rows_of(shown(sort="size", page=3), "things")[-1][0] == "n0"


def test_a_page_beyond_the_end_is_the_last():
    assert "101 to 120 of 120" in text_of(shown(page=99))


def test_a_filter_without_matches_says_so():
    assert len(rows_of(shown(find="11"), "things")) == 11
    assert "No things match the filter" in text_of(shown(find="x"))
