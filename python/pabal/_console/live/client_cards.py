"""Draws the producer, and the groups with their consumers."""

from collections.abc import Iterator

from pabal._base.plurals import counted
from pabal._client.producing.partitioners import partition_for
from pabal._console.live import actions
from pabal._console.live.bench import MOST_GROUPS, Bench
from pabal._console.live.broker_cards import PRODUCER
from pabal._console.live.controls import Controls, chip, spot
from pabal._console.live.members import Delivery
from pabal._console.live.scene import GroupState, Scene
from pabal._console.live.sender import ACKS, KEYS, Sent
from pabal._console.markup.elements import Child, Element, tag
from pabal._console.markup.forms import target
from pabal._partitioning.lanes import Replica

__all__ = ["ADDRESS", "CUT_AND_SEND", "FIRST_ADDRESS", "group_cards", "producer_card"]

ADDRESS = "#/live"  # Its parameter is the key that is being typed.
FIRST_ADDRESS = f"{ADDRESS}?key={KEYS[0]}"
CUT_AND_SEND = "Cut off its leader and send"
_MOST_SENT, _MOST_MEMBERS, _MOST_ROWS = 5, 12, 12
_TONES = {"waiting": "warn", "failed": "bad", "lost": "bad"}


def producer_card(bench: Bench, scene: Scene, key: str | None, controls: Controls) -> Element:
    """Return the producer, with its latest records."""
    sender = bench.sender
    rates: dict[object, str] = {rate: f"{rate}/s" if rate else "off" for rate in bench.rates}
    settings = (
        controls.choice("acks", actions.set_acks, "acks", {at: at for at in ACKS}, sender.acks),
        controls.choice("keep sending", actions.set_rate, "rate", rates, sender.rate),
    )
    sent = tag("ol", map(_sent, reversed(scene.sent[-_MOST_SENT:])), class_="sent")
    return tag(
        "section",
        tag("div", tag("h3", "producers" if bench.read_only else "producer"), class_="head"),
        _send_form(scene, key) if controls.are_shown else None,
        settings,
        tag("p", _remark(bench), class_="muted") if _remark(bench) else None,
        None if bench.read_only else sent,
        class_="card producer",
        data_spot=PRODUCER,
    )


def _remark(bench: Bench) -> str:
    playlist = bench.subject.playlist
    if bench.read_only:
        return "This picture only looks." + " It does not send your rows." * bool(playlist)
    if playlist is None:
        return ""
    rows = counted(len(playlist.records), "row", commas=True)
    return f"It sends {'the first' if playlist.is_cut else 'your'} {rows}, again and again."


def _send_form(scene: Scene, key: str | None) -> Element:
    field = tag(
        "input",
        name="key",
        value=key or "",
        placeholder="no key",
        aria_label="key",
        maxlength=200,
        autocomplete="off",
        spellcheck="false",
    )
    goal = "Without a key: any partition."
    if key is not None:
        goal = f"This key goes to partition {partition_for(key, scene.partition_count)}."
    return tag(
        "form",
        tag("div", field, tag("button", "Send", class_="primary", data_repeats=True)),
        tag("p", goal, class_="muted"),
        tag("button", CUT_AND_SEND, name="cuts", value=1) if len(scene.brokers) > 1 else None,
        class_="send",
        data_go=ADDRESS,
        data_live=True,
        **target(actions.send, {}),
    )


def _sent(record: Sent) -> Element:
    where = f"partition {record.partition}, offset {record.offset}" if record.offset >= 0 else None
    state = tag("span", record.state, class_=_TONES.get(record.state, "plain"), title=where)
    is_gone = record.state in ("lost", "failed")
    return tag(
        "li", chip(record.key, "aborted" if is_gone else None), state, data_key=record.number
    )


def group_cards(bench: Bench, scene: Scene, controls: Controls) -> Iterator[Child]:
    """Yield a card for each group."""
    for index, group in enumerate(scene.groups):
        names = list(dict.fromkeys([*group.own, *group.assignments]))
        members = [_member(scene, group, name, controls) for name in names[:_MOST_MEMBERS]]
        taken = {
            index for name in names[:_MOST_MEMBERS] for index in group.assignments.get(name, ())
        }
        others = [partition for partition in scene.spans if partition not in taken]
        heading = f"{len(names) - len(members)} more" if names[_MOST_MEMBERS:] else "no consumer"
        badge = group.trouble and tag("span", "no answer", class_="tag", title=group.trouble)
        name = f"Add a consumer to {group.id}"
        add = controls.button("Add a consumer", name, actions.add_consumer, group=group.id)
        yield tag(
            "section",
            tag("div", tag("h3", f"group {group.id}"), badge, add, class_="head"),
            tag("div", _settings(bench, group, controls), class_="choices"),
            members,
            tag("div", tag("p", heading), _table(scene, group, others), class_="member none")
            if others
            else None,
            class_=f"card group group-{index}",
            data_key=group.id,
        )
    if len(scene.groups) < MOST_GROUPS:
        yield controls.button("Add a group", "Add a group", actions.add_group)
    if not scene.groups:
        yield tag("p", "No group reads this topic.", class_="muted")


def _settings(bench: Bench, group: GroupState, controls: Controls) -> Iterator[Child]:
    team = bench.team(group.id)
    paces: dict[object, str] = {seconds: f"{seconds:g} s" for seconds in bench.paces}
    counts: dict[object, str] = {count: str(count) for count in actions.COMMITS}
    pace, count = team.seconds_per_record, team.records_per_commit
    yield controls.choice("per record", actions.set_pace, "seconds", paces, pace, group=group.id)
    label = "commit every"
    yield controls.choice(label, actions.set_commits, "records", counts, count, group=group.id)


def _member(scene: Scene, group: GroupState, name: str, controls: Controls) -> Element:
    own = [partition for partition in scene.spans if partition in group.assignments.get(name, ())]
    buttons, records = [], None
    if (progress := group.own.get(name)) is not None:
        buttons = [
            controls.button(label, f"{label} {name}", action, group=group.id, name=name)
            for label, action in [
                ("Crash", actions.crash_consumer),
                ("Remove", actions.remove_consumer),
            ]
        ]
        delivered = [_delivered(scene, delivery) for delivery in progress.deliveries]
        nothing = tag("p", "It has got no record yet.", class_="muted")
        records = tag("div", delivered or nothing, class_="delivered")
    idle = "Idle: no partition is left for it."
    if name not in group.assignments or group.is_rebalancing:
        idle = "Waits for the rebalance."
    return tag(
        "div",
        tag("div", tag("h4", name), buttons, class_="head"),
        _table(scene, group, own, has_lines=True) if own else tag("p", idle, class_="muted"),
        records,
        class_="member",
        data_key=name,
    )


def _table(
    scene: Scene, group: GroupState, partitions: list[int], *, has_lines: bool = False
) -> Element:
    """Lists the partitions that are drawn elsewhere, and as many others as fit."""
    drawn = {lane.partition for lane in scene.lanes}
    drawn |= {bar.partition for bar in scene.filling.bars} if scene.filling else set()
    room = max(_MOST_ROWS, len(drawn.intersection(partitions)))
    listed = sorted(sorted(partitions, key=lambda partition: partition not in drawn)[:room])
    headings = (tag("span", text) for text in ("partition", "position", "commit", "lag"))
    rows = [tag("div", headings, class_="headings")]
    for partition in listed:
        position = group.position(partition, scene.spans[partition].start)
        figures = partition, position, group.commits.get(partition), scene.lag(group, partition)
        texts = ("-" if figure is None else f"{figure:,}" for figure in figures)
        cells = (tag("span", text, data_key=f"{at} {text}") for at, text in enumerate(texts))
        leader = _leader(scene, partition)
        is_read = has_lines and leader is not None and leader.end is not None
        line = leader and is_read and spot(leader.broker, partition)
        rows.append(tag("div", cells, data_key=partition, data_line=line))
    if more := len(partitions) - len(listed):
        rows.append(tag("p", f"and {counted(more, 'more partition', commas=True)}", class_="muted"))
    return tag("div", rows, class_="offsets")


def _leader(scene: Scene, partition: int) -> Replica | None:
    lane = scene.lane(partition)
    return lane.leader if lane else None


def _delivered(scene: Scene, delivery: Delivery) -> Element:
    _, key, partition, offset, is_repeated = delivery
    leader = _leader(scene, partition)
    return chip(
        key,
        "again" if is_repeated else None,
        offset=offset,
        title=f"{key} from partition {partition}, offset {offset}" + ", again" * is_repeated,
        data_key=delivery.number,
        data_from=leader and spot(leader.broker, partition, offset),
    )
