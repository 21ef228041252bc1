"""Draws which keys fill which partition, with the buttons that choose another key."""

from xml.etree.ElementTree import fromstring

from pabal._console.live import actions
from pabal._console.live.bench import Bench
from pabal._console.live.controls import Controls
from pabal._console.live.scene import GroupState, Scene
from pabal._console.markup.elements import Child, Element, tag
from pabal._partitioning.filling import Bar, Filling
from pabal._partitioning.key_drawing import KeyBars, summary_of
from pabal._partitioning.sheet import Sheet

__all__ = ["key_card"]

_WIDTH = 548  # Pixels. The style sheet scales the drawing to its card.


def key_card(bench: Bench, scene: Scene, controls: Controls) -> Child:
    """Return the card, or nothing while the logs show all records."""
    if (filling := scene.filling) is None:
        return None
    for group in scene.groups[:1]:
        if group.commits or group.assignments:
            bars = tuple(_with_reader(bar, scene, group) for bar in filling.bars)
            filling = filling._replace(bars=bars)
    since = ", since the key was chosen" * scene.has_new_key
    summary = tag("span", summary_of(filling), since, class_="muted")
    return tag(
        "section",
        tag("div", tag("h3", "keys"), summary, class_="head"),
        _columns(bench, controls),
        _drawing(filling),
        class_="card keys",
        data_key="keys",
    )


def _columns(bench: Bench, controls: Controls) -> Child:
    if (playlist := bench.subject.playlist) is None or not playlist.columns:
        return None
    columns: dict[object, str] = {name: name for name in playlist.columns}
    return controls.choice("key column", actions.set_key, "column", columns, playlist.key_name)


def _with_reader(bar: Bar, scene: Scene, group: GroupState) -> Bar:
    names = [name for name, own in group.assignments.items() if bar.partition in own]
    lag = scene.lag(group, bar.partition)
    progress = "" if lag is None else f"lag {lag:,}"
    return bar._replace(reader=", ".join(names) or "no consumer", progress=progress, lag=lag or 0)


def _drawing(filling: Filling) -> Element:
    bars = KeyBars(sheet := Sheet("", "Which keys fill which partition", _WIDTH), filling)
    bars.add_verdict(is_steady=True)
    bars.add_rows()
    drawing = fromstring(sheet.finished(bars.legend()))
    for element in drawing.iter():  # HTML has no namespaces.
        element.tag = element.tag.rpartition("}")[2]
    del drawing[0]  # The colors for a file, which has no page to take them from.
    del drawing.attrib["style"]
    return drawing
