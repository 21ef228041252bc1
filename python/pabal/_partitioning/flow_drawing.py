"""Continues the drawing of keys: a bar for each member and each broker, divided into partitions."""

from collections.abc import Collection, Iterable, Iterator, Sequence

from pabal._base.display import WARNING_COLOR, percent, size_text
from pabal._base.plurals import counted
from pabal._partitioning.capacity import Layout
from pabal._partitioning.filling import Bar, Filling, amount_text
from pabal._partitioning.flow_words import (
    cluster_findings,
    cluster_verdict,
    group_findings,
    group_verdict,
    rate_text,
)
from pabal._partitioning.key_counts import key_text
from pabal._partitioning.key_row import BAR_HEIGHT, OTHERS_OPACITY, TEXT_SIZE, hatching
from pabal._partitioning.key_words import KeyWords, share_text
from pabal._partitioning.labels import distinct_labels
from pabal._partitioning.members import GroupPlan
from pabal._partitioning.sheet import MARGIN, SMALL, Sheet
from pabal._partitioning.svg import BLUE, INK, box, caption, escaped, key_color, label, line, pixels

__all__ = ["FlowBars"]

# Lengths are in pixels.
_LEFT, _MIDDLE, _ROW_HEIGHT, _GAP = 108, 20, BAR_HEIGHT + 6, 10
_SHARE_WIDTH, _TRAFFIC_WIDTH, _DISK_WIDTH = 50, 108, 72
_USAGE_WIDTH, _RACK_COLUMNS = 76, 15
_MOST_ROWS = 16
_DOMINANT = 1 / 3  # A key with this much of a partition gives it its name and color.


class FlowBars:
    """Adds members and brokers to a sheet that has the bars of this filling."""

    def __init__(self, sheet: Sheet, filling: Filling) -> None:
        self._sheet, self._edge, words = sheet, sheet.width - MARGIN, KeyWords(filling)
        self._keys = {
            bar.partition: (_name(bar, words), key_text(bar.keys[0].serialized))
            for bar in filling.bars
            if bar.keys and bar.keys[0].records >= _DOMINANT * bar.records > 0
        }
        self.legend: list[str] = []

    def add_members(self, group: GroupPlan, loads: Sequence[float]) -> None:
        """Add the busiest members, each with its partitions."""
        self._add_verdict(*group_verdict(group))
        sheet, total = self._sheet, sum(loads) or 1
        shares = [load / total for load in loads]
        members, behind = sorted(group.members, key=lambda one: -one.load), group.lag_growth
        pace = group.pace if group.pace and group.pace.rate else None
        usage = _USAGE_WIDTH * bool(pace)
        scale = (self._edge - usage - _SHARE_WIDTH - _LEFT) / (members[0].share or 1)
        even = _LEFT + scale / len(members) if members[1:] and members[0].load else None
        headings = [caption(MARGIN, 11, "member", SMALL), self._heading(usage, "load")]
        sheet.add(18, *headings, self._heading(0, "busy") if pace else "")
        for member in members[:_MOST_ROWS]:
            parts = list(self._partitions(member.partitions, shares, scale, group.joining.moved))
            if not member.load:
                why = "its partitions are empty" if member.partitions else "it has no partition"
                parts = [label(_LEFT, _MIDDLE, f"idle: {why}", TEXT_SIZE, fill=WARNING_COLOR)]
            if even:
                ends = (even, BAR_HEIGHT - 2), (even, _ROW_HEIGHT + 2)
                parts.append(line(ends, INK, stroke_opacity=0.65))
            if pace:
                busy, growth = pace.usage(member.share), behind.get(member.name)
                parts.append(self._figure(0, 14 if growth else _MIDDLE, percent(busy)))
                if growth:
                    width = scale * member.share
                    parts += self._excess(_LEFT + width / busy, _LEFT + width, growth)
            name = label(MARGIN, _MIDDLE, member.name, TEXT_SIZE, font_weight=600)
            share = self._figure(usage, _MIDDLE, share_text(member.share))
            sheet.add(_ROW_HEIGHT, '<g class="member">', name, *parts, share, "</g>")
        self._add_rest([one.share for one in members[_MOST_ROWS:]], "member")
        self._add_findings(group_findings(group))
        self.legend.append(
            "The parts of a member's bar are its partitions, some with their largest key and the "
            "number of their other keys. A tick marks the even share. "
            f"Hatched partitions move if {group.joining.member} joins."
        )
        if behind:
            self.legend.append("The orange line below a bar is the work that its member cannot do.")

    def _excess(self, left: float, right: float, growth: float) -> Iterator[str]:
        yield box(left, BAR_HEIGHT, max(1.5, right - left - 1), 3.5, WARNING_COLOR, 1, rx=1)
        text = f"lag +{amount_text(growth)}/s"
        yield label(self._edge, 27, text, SMALL, text_anchor="end", fill=WARNING_COLOR)

    def add_brokers(self, layout: Layout) -> None:
        """Add the busiest brokers by rack, each with the partitions that it leads and follows."""
        self._add_verdict(*cluster_verdict(layout))
        sheet, ranked = self._sheet, sorted(layout.brokers, key=lambda one: -one.share)
        disk = _DISK_WIDTH * (layout.retention is not None)
        traffic = _TRAFFIC_WIDTH * (layout.bytes_per_second is not None)
        held = {one.broker: layout.share_of([*one.leads, *one.follows]) for one in ranked}
        room = self._edge - disk - traffic - _SHARE_WIDTH - _LEFT
        scale = room / (max(held.values(), default=0) or 1)
        racks = distinct_labels([one.rack for one in ranked if one.rack], _RACK_COLUMNS)
        headings = [caption(MARGIN, 11, "broker, rack" if racks else "broker", SMALL)]
        headings.append(self._heading(disk + traffic, "leads"))
        headings += [self._heading(disk, "traffic")] if traffic else []
        sheet.add(18, *headings, self._heading(0, "disk") if disk else "")
        for one in sorted(ranked[:_MOST_ROWS], key=lambda one: (one.rack or "", one.broker)):
            name, y = f"broker {one.broker}", 14 if one.rack else _MIDDLE
            parts = [label(MARGIN, y, name, TEXT_SIZE, font_weight=600)]
            if one.rack:
                parts.append(caption(MARGIN, 27, racks[one.rack], SMALL))
            parts += self._partitions(one.leads, layout.shares, scale)
            x, width = _LEFT + scale * one.share, scale * (held[one.broker] - one.share)
            parts += _followed(x, width, len(one.follows))
            parts.append(self._figure(disk + traffic, _MIDDLE, share_text(one.share)))
            if one.incoming is not None and one.outgoing is not None:
                parts.append(self._figure(disk, 14, f"in {rate_text(one.incoming)}", SMALL))
                parts.append(self._figure(disk, 27, f"out {rate_text(one.outgoing)}", SMALL))
            if one.disk is not None:
                parts.append(self._figure(0, _MIDDLE, size_text(round(one.disk))))
            sheet.add(_ROW_HEIGHT, '<g class="broker">', *parts, "</g>")
        self._add_rest([one.share for one in ranked[_MOST_ROWS:]], "broker")
        self._add_findings(cluster_findings(layout))
        self.legend.append(
            "A broker's bar has the partitions that it leads, and in gray those that it follows."
        )
        if traffic:
            self.legend.append(
                "Traffic and disk are before compression. “Out” is for followers and one group."
            )

    def _add_verdict(self, finding: str, figures: str) -> None:
        self._sheet.add(16, line([(MARGIN, 4), (self._edge, 4)], INK, stroke_opacity=0.2))
        self._sheet.add_text(finding, 14, font_weight=600)
        self._sheet.add_text(figures, TEXT_SIZE)
        self._sheet.add(8)

    def _add_rest(self, shares: list[float], noun: str) -> None:
        if shares:
            rest = counted(len(shares), f"other {noun} has", f"other {noun}s have", commas=True)
            self._sheet.add_text(f"{rest} {share_text(shares[0])} at most.", TEXT_SIZE)

    def _add_findings(self, findings: Iterable[str]) -> None:
        self._sheet.add(4)
        for finding in findings:
            self._sheet.add_text(finding, TEXT_SIZE)
            self._sheet.add(4)
        self._sheet.add(4)

    def _heading(self, inset: float, text: str) -> str:
        return caption(self._edge - inset, 11, text, SMALL, text_anchor="end")

    def _figure(self, inset: float, y: float, text: str, size: int = TEXT_SIZE) -> str:
        return label(self._edge - inset, y, text, size, text_anchor="end")

    def _partitions(
        self,
        partitions: Iterable[int],
        shares: Sequence[float],
        scale: float,
        moving: Collection[int] = (),
    ) -> Iterator[str]:
        """Draws partitions side by side, the busiest first. Very thin ones are drawn as one."""
        x, thin = float(_LEFT), 0.0
        for index in sorted(partitions, key=lambda index: -shares[index]):
            if (width := scale * shares[index]) < 2:
                thin += width
                continue
            name, key = self._keys.get(index, ("", ""))
            color, opacity = (key_color(key), 0.35) if key else (BLUE, 0.14)
            title = escaped(f"partition {index}: {share_text(shares[index])}")
            yield f"<g><title>{title}</title>"
            style = {"stroke": color, "stroke_opacity": 1 if key else 0.4, "rx": 3}
            yield box(x + 0.5, 0.5, max(width - 2, 0.5), BAR_HEIGHT - 1, color, opacity, **style)
            yield (hatching(x, width - 1) if index in moving else "") + "</g>"
            has_name = name and pixels(name, SMALL) + _GAP <= width
            if pixels(str(index), SMALL) * 1.1 + 6 <= width:
                yield label(x + 3, 14 if has_name else _MIDDLE, index, SMALL, font_weight=600)
                yield label(x + 3, 27, name, SMALL) if has_name else ""
            x += width
        if thin:
            yield box(x, 0, max(thin, 1), BAR_HEIGHT, BLUE, 0.3, rx=1)


def _name(bar: Bar, words: KeyWords) -> str:
    """Returns the largest key of a partition, with the number of its others."""
    others = (bar.key_count or 1) - 1
    return words.name(bar.keys[0], 14) + (f" +{others:,}" if others else "")


def _followed(x: float, width: float, count: int) -> Iterator[str]:
    if width >= 1:
        yield box(x, 0, width - 1, BAR_HEIGHT, INK, OTHERS_OPACITY, rx=3)
        if pixels(text := f"follows {count:,} more", SMALL) + _GAP <= width:
            yield caption(x + 5, _MIDDLE, text, SMALL)
