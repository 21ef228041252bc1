"""Korean labels are readable. matplotlib warns of a missing glyph, which fails a test."""

import io

import matplotlib
from matplotlib.figure import Figure

import pabal
from pabal import explore
from pabal._base.display import text_table, text_width

KEYS = ["서울", "부산", "$Zoë$"]


def labels_of_keys() -> list[str]:
    figure = Figure()
    axes = explore.compare(KEYS, 6).plot(figure.subplots())
    figure.savefig(io.BytesIO())
    return [label.get_text() for label in axes.get_yticklabels()]


def test_keys_get_a_font_and_other_charts_keep_theirs() -> None:
    before = list(matplotlib.rcParams["font.family"])
    assert labels_of_keys() == KEYS
    assert matplotlib.rcParams["font.family"] == before


def test_groups_and_members_get_a_font(
    pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic
) -> None:
    with (
        pabal_cluster.timeline() as timeline,
        explore.TrialGroup(pabal_cluster, "배송", pabal_topic.name) as group,
    ):
        group.join("민수")
    figure = Figure()
    upper, lower = figure.subplots(2)
    assert group.plot(upper).get_title("left") == "배송"
    timeline.plot(lower)
    figure.savefig(io.BytesIO())


def test_columns_of_text_line_up() -> None:
    table = text_table(["key", "n"], [[key, "1"] for key in KEYS])
    assert table.splitlines()[1:] == ["서울   1", "부산   1", "$Zoë$  1"]
    lines = str(explore.compare(KEYS, 1)).splitlines()[1:]
    assert len(set(map(text_width, lines))) == 1


def test_a_table_keeps_its_cells_as_they_are() -> None:
    table = text_table(["id", "name"], [["007", " tea"], ["1e3", "a\nb"], ["", "x"]])
    assert table.splitlines() == ["ID   NAME", "007   tea", "1e3  a\\nb", "     x"]
    assert text_table(["id", "name"], []) == "ID  NAME"
