"""Draws a scene: what has happened, and below it the path of a record from left to right."""

from collections.abc import Iterator

from pabal._base.plurals import counted
from pabal._console.live import actions
from pabal._console.live.bench import Bench
from pabal._console.live.broker_cards import broker_cards
from pabal._console.live.client_cards import CUT_AND_SEND, group_cards, producer_card
from pabal._console.live.controls import Controls
from pabal._console.live.key_card import key_card
from pabal._console.live.scene import Scene
from pabal._console.markup.elements import Child, Element, tag
from pabal._partitioning.lanes import Lane
from pabal._partitioning.legend import MEANINGS

__all__ = ["CLOSE", "drawn"]

CLOSE = "close"  # The action that ends the picture.
_EXPERIMENTS = {
    "A rebalance": "Add a consumer, and then another one.",
    "A redelivery": "Add a consumer, and send a record. Crash the consumer while its position is "
    "ahead of its commit, and add another one.",
    "A failover": "Kill a broker that leads a partition. Start it again, and watch it catch up.",
    "A lost record": f"Choose acks 1, and click “{CUT_AND_SEND}”. Reconnect the broker once "
    "another one leads. Then try the same with acks all.",
}


def drawn(bench: Bench, scene: Scene, python: str, key: str | None, *, is_live: bool) -> Element:
    """Return the page. ``python`` is that of the last click, and ``key`` is being typed."""
    controls = Controls(bench, are_shown=is_live and not bench.read_only)
    stage = (
        producer_card(bench, scene, key, controls),
        key_card(bench, scene, controls),
        tag("div", broker_cards(scene, controls), class_="brokers", data_key="brokers"),
        tag("div", group_cards(bench, scene, controls), class_="groups", data_key="groups"),
    )
    return tag(
        "div",
        _heading(bench, scene, controls, is_live=is_live),
        _news(bench, python, controls) if is_live or bench.news.latest else None,
        tag("p", scene.trouble, class_="alarm", role="alert"),
        tag("div", stage, class_="stage"),
        tag("ul", _legend(scene), class_="legend", aria_label="Legend"),
        _experiments(bench) if controls.are_shown else None,
        class_="topic-live",
    )


def _heading(bench: Bench, scene: Scene, controls: Controls, *, is_live: bool) -> Element:
    summary = counted(scene.partition_count, "partition", commas=True)
    if len(scene.lanes) < scene.partition_count:
        summary = f"the brokers show {len(scene.lanes)} of {summary}"
    factor = min(len(lane.replicas) for lane in scene.lanes)
    factors: dict[object, str] = {count + 1: str(count + 1) for count in range(len(scene.brokers))}
    has_room = len(scene.brokers) < actions.MOST_BROKERS
    close = tag("form", tag("button", "Close"), class_="press", data_action=CLOSE)
    return tag(
        "div",
        tag("h2", bench.subject.topic, " ", tag("span", summary, class_="muted")),
        controls.choice("replicas", actions.set_replicas, "count", factors, factor),
        controls.button("Add a partition", "Add a partition", actions.add_partition),
        controls.button("Add a broker", "Add a broker", actions.add_broker) if has_room else None,
        close if is_live else None,
        class_="head top",
    )


def _news(bench: Bench, python: str, controls: Controls) -> Element:
    events = [
        tag("li", event.text, class_=event.tone, data_key=event.number)
        for event in bench.news.latest
    ]
    hint = "Send a record, or add a consumer." if controls.are_shown else "Changes appear here."
    if controls.are_shown and bench.subject.playlist:
        hint = f"To play your rows: {_hot_key_steps(bench)}"
    listed = tag("ol", events or tag("li", hint, class_="plain"))
    code = tag("pre", python or "# The Python for each click appears here.", tabindex=0)
    return tag(
        "div",
        tag("div", listed, role="log", aria_label="What has happened", tabindex=0),
        code if controls.are_shown else None,
        class_="news",
    )


def _legend(scene: Scene) -> Iterator[Child]:
    def entry(sample: str, meaning: str) -> Element:
        return tag("li", tag("span", "◆" * ("marker" in sample), class_=sample), meaning)

    logs = scene.last_seen.values()
    marks = {"uncommitted", *(mark for log in logs for mark in log.marks.values())}
    yield entry("chip", "a record, with its key and offset")
    yield from (entry(f"chip {mark}", MEANINGS[mark]) for mark in MEANINGS if mark in marks)
    if any(_has_gap(scene, lane) for lane in scene.lanes):
        yield entry("chip gap", "compacted, or not readable")
    yield entry("slot last watermark", "high watermark: consumers read up to here")
    if scene.groups:
        yield entry("bar group-0 committed", "committed by the group")
    if own := [progress for group in scene.groups for progress in group.own.values()]:
        yield entry("bar group-0 read", "read, but not committed")
    if any(delivery.is_repeated for progress in own for delivery in progress.deliveries):
        yield entry("chip again", "delivered again")


def _has_gap(scene: Scene, lane: Lane) -> bool:
    logs = [scene.last_seen[replica.broker, lane.partition] for replica in lane.replicas]
    return any(
        (log.start or 0) <= offset < (log.end or 0) and offset not in log.keys | log.marks
        for log in logs
        for offset in scene.offsets(lane)
        if lane.high_watermark is None or offset < lane.high_watermark
    )


def _experiments(bench: Bench) -> Element:
    own = {"A hot key": _hot_key_steps(bench)} if bench.subject.playlist else {}
    steps = (tag("li", tag("b", name), ": ", text) for name, text in (own | _EXPERIMENTS).items())
    return tag("details", tag("summary", "Things to try"), tag("ul", steps))


def _hot_key_steps(bench: Bench) -> str:
    """Each partition's consumer takes eight records a second, so these rates suit an even key."""
    rate = bench.rates[-1 if bench.sender.partition_count > 3 else -2]
    return (
        f"Keep sending {rate}/s, and add consumers. If one key fills a partition, its lag grows "
        "however many you add. Then choose a key column with more values."
    )
