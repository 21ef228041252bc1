"""Draws the brokers, each with the logs of its replicas."""

from collections.abc import Iterator

from pabal._console.actions import faults
from pabal._console.live import actions
from pabal._console.live.controls import Controls, chip, spot
from pabal._console.live.scene import Scene
from pabal._console.local_cluster import CUT_OFF
from pabal._console.markup.elements import Child, Element, tag
from pabal._partitioning.lanes import Lane, Replica, by_broker
from pabal._partitioning.legend import MEANINGS

__all__ = ["PRODUCER", "broker_cards"]

PRODUCER = "producer"  # Its spot.
_SURELY_VISIBLE = 6  # The newest offsets that fit into a narrow picture.


def broker_cards(scene: Scene, controls: Controls) -> Iterator[Element]:
    """Yield a card for each broker."""
    hosted = by_broker(scene.lanes)
    for broker, outage in scene.brokers.items():
        state = outage and tag("span", "no answer" if outage == "silent" else outage, class_="tag")
        buttons = _buttons(controls, broker, outage, has_others=len(scene.brokers) > 1)
        logs = [_replica(scene, lane, replica) for lane, replica in hosted.get(broker, ())]
        yield tag(
            "section",
            tag("div", tag("h3", f"broker {broker}"), state, buttons, class_="head"),
            logs or tag("p", "No replica of these partitions.", class_="muted"),
            class_=f"card host {outage.replace(' ', '-')}".strip(),
            data_key=f"broker {broker}",
        )


def _buttons(controls: Controls, broker: int, outage: str, *, has_others: bool) -> Iterator[Child]:
    if outage == "down":
        yield controls.button("Start", f"Start broker {broker}", actions.start, broker=broker)
        return
    if outage == "paused":
        name = f"Resume broker {broker}"
        yield controls.button("Resume", name, faults.resume_broker, broker=broker)
    elif outage == CUT_OFF:
        yield controls.button("Reconnect", f"Reconnect broker {broker}", faults.heal)
    elif has_others:
        yield controls.button("Cut off", f"Cut off broker {broker}", actions.cut_off, broker=broker)
    yield controls.button("Kill", f"Kill broker {broker}", actions.kill, broker=broker)


def _replica(scene: Scene, lane: Lane, replica: Replica) -> Element:
    leads = replica.is_leader and replica.end is not None
    role = "leader" if leads else "follower" if replica.is_in_sync else "not in sync"
    if replica.end is None or lane.leader is None:
        role = "offline"
    name = tag("b", f"partition {lane.partition}"), tag("span", role)
    missing = scene.offsets(lane).stop - (scene.last_seen[replica.broker, lane.partition].end or 0)
    behind = tag("span", f"{missing:,} offsets behind", class_="behind")
    is_out_of_sight = missing > _SURELY_VISIBLE and role in ("offline", "not in sync")
    shortage = leads and scene.shortage(lane)
    return tag(
        "div",
        tag("div", name, class_="role", title=lane.state_text(replica)),
        behind if is_out_of_sight else tag("div", _slots(scene, lane, replica), class_="log"),
        tag("span", shortage, class_="tag bad", title="min.insync.replicas") if shortage else None,
        class_=f"replica {role.replace(' ', '-')}",
        data_key=lane.partition,
        data_spot=spot(replica.broker, lane.partition),
        data_line=leads and PRODUCER,
    )


def _slots(scene: Scene, lane: Lane, replica: Replica) -> Iterator[Element]:
    log, offsets = scene.last_seen[replica.broker, lane.partition], scene.offsets(lane)
    end = offsets.stop
    held = range(log.start or 0, log.end or 0)
    is_comparable = replica.end is not None and "diverged" not in log.marks.values()
    for offset in (*offsets, end):
        is_watermark = is_comparable and offset == lane.high_watermark
        yield tag(
            "div",
            _record(lane, log, offset) if offset in held else None,
            _progress(scene, lane, offset if replica.is_leader and offset < end else None),
            class_=" ".join(["slot", *["last"] * (offset == end), *["watermark"] * is_watermark]),
            data_key=offset,
        )


def _record(lane: Lane, log: Replica, offset: int) -> Element:
    key, mark = log.keys.get(offset), log.marks.get(offset)
    if key is None:
        if not mark and lane.high_watermark is not None and offset >= lane.high_watermark:
            mark = "uncommitted"  # Apache Kafka does not hand out such a record.
        meaning = MEANINGS[mark] if mark else "compacted, or not readable"
        parts = tag("b", "◆" if mark == "marker" else ""), tag("small", offset)
        return tag("span", parts, class_=f"chip {mark or 'gap'}", title=meaning)
    is_copy = not log.is_leader and mark != "diverged"
    return chip(
        key,
        mark,
        offset=offset,
        title=f"{key} at offset {offset}" + (f": {MEANINGS[mark]}" if mark else ""),
        data_key=log.timestamps[offset],
        data_spot=spot(log.broker, lane.partition, offset),
        data_from=spot(lane.leader.broker, lane.partition, offset)
        if is_copy and lane.leader
        else PRODUCER,
    )


def _progress(scene: Scene, lane: Lane, offset: int | None) -> Iterator[Element]:
    """Draws a piece of each group's bar. Without an offset it is blank, but keeps its room."""
    for index, group in enumerate(scene.groups):
        state, position = "", group.position(lane.partition, scene.spans[lane.partition].start)
        if offset is not None and offset < group.commits.get(lane.partition, 0):
            state = "committed"
        elif offset is not None and offset < (position or 0):
            state = "read"
        yield tag("i", class_=f"bar group-{index} {state}".strip())
