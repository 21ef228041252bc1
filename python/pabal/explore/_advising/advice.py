"""`advise` and its result. The parts that need NumPy and pyarrow are imported on first use."""

import os
import re
import textwrap
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from pabal._base.arguments import TopicName, flag, topic_name, whole
from pabal._base.display import html_table, text_table
from pabal._base.duration import Duration, seconds
from pabal._base.guesses import guiding
from pabal._base.libraries import library
from pabal._client.producing.partitioners import key_partitioner
from pabal._client.serializing.serializers import Format, Serializer
from pabal._client.settings import Partitioner, PartitionerName
from pabal._partitioning.key_drawing import draw_keys
from pabal._partitioning.key_sources import Key, Weight
from pabal._partitioning.members import AssignorName, assigned
from pabal._partitioning.reports import saved_as
from pabal._partitioning.svg import escaped, in_page
from pabal.cluster._topic import Topic
from pabal.explore._advising.results import Chart, HotKey, Option, Replay, key_name, wait_text
from pabal.explore._controls import Controls
from pabal.explore._live_topics import check_file_options

if TYPE_CHECKING:
    from pabal.explore._advising.inquiry import Inquiry
    from pabal.explore._advising.wording import Report

__all__ = ["Advice", "advise"]

_PERIODS = ("30d", "7d", "1d", "6h", "1h", "10m", "1m", "10s", "1s")
_WORK_FACTORS = (0.1, 0.25, 0.5, 0.75, 1, 1.5, 2, 4, 10)


def advise(
    data: object,
    keys: str | Iterable[str | Sequence[str]] | None = None,
    *,
    key: Key = None,
    weight: Weight = None,
    time: str | Sequence[str] | None = None,
    rate: float | None = None,
    work: Duration = "10ms",
    consumers: int = 0,
    assignor: AssignorName = "range",
    max_wait: Duration | None = None,
    on_time: float = 0.99,
    headroom: float = 0.2,
    bandwidth: float = 10 * 2**20,
    growth: float = 2,
    new_keys: bool = False,
    order: str | Sequence[str] | None = None,
    partitions: int | Iterable[int] | None = None,
    partitioner: PartitionerName | Partitioner | None = None,
    key_serializer: Serializer | Format | None = None,
    topic: TopicName = "events",
    **options: Any,
) -> Advice:
    """Recommend a key and a number of partitions for your data. It needs the extra ``frames``.

    Parameters
    ----------
    data : frame, path, iterable of dict or Topic
        What `pabal.Topic.write` takes, or keys or counts as for `spread`. Those that are not a
        table become the column ``key``. Of a large topic, the newest records are read.
    keys : list, optional
        The columns to compare; a list among them is one key of several columns. By default, the
        plausible columns. The present key of a topic is always tried.
    key : str or list of str, optional
        Instead of ``keys``: the one key to try.
    weight : str or iterable of float, optional
        As for `spread`. A record's work is ``work`` times its weight, relative to the mean.
    time : str or list of str, optional
        The column that tells when each record arrives, or those of a date and a time of day. By
        default, the only column of times, or the timestamps of a topic.
    rate : float, optional
        Instead of ``time``: the records per second, which are drawn from the rows at random.
    work : str, timedelta or float
        How long a consumer takes for one record, on average.
    consumers, assignor
        The group, as for `spread`. By default, each partition has its own consumer.
    max_wait : str, timedelta or float, optional
        The goal for the time from a record's arrival to the end of its work. By default one
        second, or 50 times ``work`` if that is longer.
    on_time, headroom : float
        The share of the records that must be done within ``max_wait``, and the share of its
        capacity that the busiest consumer keeps free.
    bandwidth : float
        The bytes per second that one partition can carry.
    growth : float
        The factor by which the traffic may grow while the goal still holds.
    new_keys : bool
        Whether the growth brings more keys. By default, each key gets busier.
    order : str or list of str, optional
        Records that are equal in these columns must stay in order. They are also tried as a key.
    partitions : int or iterable of int, optional
        The numbers to try; by default twenty from 1 to 240, and up to 960 for heavy traffic.
        With ``consumers``, multiples of that number.
    partitioner : str or callable, optional
        The producers' client or partitioner; by default that of the topic, or else ``"java"``.
        A callable is called for each record with each number of partitions that it can handle.
    key_serializer : str or callable, optional
        The producers', if they encode keys differently from `pabal.Topic.write`.
    topic : str
        The name of the topic to create.
    **options
        `pabal.tables.FileOptions` for a file. For a topic: ``since``, ``until``, ``registry``,
        ``unwrap``, ``value_deserializer``, ``on_error``, ``isolation_level`` and ``timeout``.

    Raises
    ------
    ValueError, TypeError
        If there are no rows, or a named column is unknown or cannot serve as a key or a time.

    Examples
    --------
    >>> orders = [{"shop": f"s{n % 3}", "guest": f"g{n % 500}"} for n in range(5000)]
    >>> advice = advise(orders, order="guest", rate=200, work="20ms")
    >>> advice.key, advice.partitions
    ('guest', 16)
    >>> advice.option("shop", 12).is_enough
    False
    """
    from pabal.explore._advising import arrivals, hashing, inquiry, key_columns, wording

    function = partitioner if callable(partitioner) else None
    name = None if callable(partitioner) else partitioner
    key_partitioner(name or "java")
    if function and new_keys:
        raise ValueError("a function cannot be called with keys that do not exist: drop new_keys")
    if key is not None:
        if keys is not None:
            raise TypeError("give either key, or keys to compare several")
        keys = [key]
    goal = inquiry.goal_of(work, max_wait, growth, flag(new_keys, "new_keys"))._replace(
        on_time=inquiry.bounded(on_time, "on_time, a share of the records,", 0.5, 1),
        headroom=inquiry.bounded(headroom, "headroom, a share of the capacity,", 0, 0.9),
        bandwidth=inquiry.bounded(bandwidth, "bandwidth, in bytes per second,", 1000, 10**12),
        members=whole(consumers, "consumers", 0, 100_000),
        assignor=assignor,
    )
    assigned(assignor, {}, 0)  # Checks its name.
    counts = inquiry.counts_of(partitions)
    rate = None if rate is None else inquiry.bounded(rate, "rate, in records per second,")
    if not isinstance(data, Topic):
        check_file_options(advise, options)
    rows, is_encoded = inquiry.data_of(
        data, options, keys, order, weight, key_serializer, topic_name(topic)
    )
    if is_encoded:
        keys, order, key_serializer = ["key"], order and "key", None
    elif rows.key and keys is None and order is None:
        keys = [rows.key]
    time = None if time is None else key_columns.columns_of(time, rows, "the time")
    name = name or (rows.live.partitioner if rows.live else "java")
    arriving = arrivals.arrivals_of(rows, time, rate)
    writer = hashing.Writer(rows, arriving, topic_name(topic), name, key_serializer, function)
    found = inquiry.inquire(writer, goal, keys, order, counts)
    return Advice(found, wording.report_of(found), wording.code_of(found))


@guiding()
class Advice:
    """The result of `advise`. It prints as a report, to which a notebook adds two drawings.

    The methods take any key and number of partitions, and by default `key` and `partitions`.

    Attributes
    ----------
    key : str, list of str or None
        The recommended key, as `pabal.Topic.write` takes it; None if the data supports no answer.
        Without ``order`` or ``keys``, it is a topic's present key, or else just the cheapest.
    partitions : int or None
        The recommended number. If keys are too busy it misses the goal: see ``option().is_enough``.
    hot_key : HotKey or None
        The most frequent key, if it is hot with so many partitions.
    recommendation, code : str
        The same in words, and the line that creates or enlarges the topic. If only a larger number
        meets the goal, the line has that number.
    assumptions : tuple of str
        What the figures rest on, and what was left out.
    """

    def __init__(self, inquiry: "Inquiry", report: "Report", code: str) -> None:
        self._inquiry, self._report = inquiry, report
        best = None if inquiry.obstacle else inquiry.candidates[0]
        self.key: str | list[str] | None = best.pick.key if best else None
        self.partitions: int | None = best.pick.partitions if best else None
        self.hot_key: HotKey | None = inquiry.hot_key if best else None
        self.recommendation: str = report.recommendation
        self.code: str = code if best else ""
        self.assumptions: tuple[str, ...] = report.assumptions

    @property
    def options(self) -> tuple[Option, ...]:
        """Each key with each number; ``pandas.DataFrame(advice.options)`` makes a frame of them."""
        return tuple(option for one in self._inquiry.candidates for option in one.options)

    @property
    def limit(self) -> int | None:
        """The tried number beyond which the longest wait falls by less than a tenth."""
        return None if self.key is None else self._inquiry.candidates[0].limit

    def option(
        self, key: str | Sequence[str] | None = None, partitions: int | None = None
    ) -> Option:
        """Return the figures of one choice.

        Examples
        --------
        >>> advise([{"guest": "ann"}] * 3, "guest", work="1s").option("guest", 6).longest_wait
        3.0
        """
        candidate, count = self._inquiry.chosen(key, partitions)
        return candidate.option(count)

    def plot(
        self,
        key: str | Sequence[str] | None = None,
        partitions: int | None = None,
        *,
        period: Duration | None = None,
        work: Duration | None = None,
    ) -> Chart:
        """Draw the load and the late records for all keys, and one choice over time.

        ``period``, such as ``"1d"``, shows only that much time around the longest wait.
        ``work`` tries faster or slower consumers, with the same goal.

        Examples
        --------
        >>> advise([{"id": n} for n in range(500)], rate=100).plot(partitions=6, period="2s")
        <pabal.explore.Chart of id in 6 partitions>
        """
        from pabal.explore._advising.chart import chart_of

        length = None if period is None else seconds(period, "period")
        found = self._inquiry if work is None else self._inquiry.with_work(work)
        return chart_of(found, *found.chosen(key, partitions), length)

    def playground(self) -> Controls:
        """Return `plot` with sliders for the key, partitions, work and period, for a notebook.

        Examples
        --------
        >>> playground = advise([{"id": n} for n in range(500)], rate=100).playground()
        >>> playground.sliders["partitions"].value = 12
        >>> playground
        <pabal.explore.Chart of id in 12 partitions>
        """
        from pabal.explore._advising.model import SECOND

        slider = library("ipywidgets", "ipywidgets").SelectionSlider
        candidates, span = self._inquiry.candidates, self._inquiry.model.span / SECOND
        work = self._inquiry.model.goal.work / SECOND
        choices: dict[str, list[Any]] = {
            "key": [(key_name(one.pick.key), one.pick.key) for one in candidates],
            "partitions": list(candidates[0].counts),
            "work": [(wait_text(work * factor), work * factor) for factor in _WORK_FACTORS],
            "period": [("all", 0), *((one, one) for one in _PERIODS if seconds(one, "") < span)],
        }
        sliders = {
            name: slider(options=own, continuous_update=False) for name, own in choices.items()
        }
        sliders["partitions"].value = candidates[0].pick.partitions
        sliders["work"].value = work
        return Controls(sliders, self.plot)

    def replay(
        self,
        key: str | Sequence[str] | None = None,
        partitions: int | None = None,
        *,
        duration: Duration = "4s",
        grown: bool = False,
    ) -> Replay:
        """Send the peak through a temporary cluster and a real group, and measure its waits.

        The peak is the time in which the longest queue builds up. Its arrivals and its work are
        sped up alike, to take at most about ``duration``. ``grown`` multiplies the work by the
        growth, to try the load that has decided the number of partitions.

        Examples
        --------
        >>> replay = advise([{"id": n} for n in range(500)]).replay(partitions=2, duration="0.2s")
        >>> replay.measured.counts == replay.predicted.counts
        True
        """
        from pabal.explore._advising.inquiry import bounded
        from pabal.explore._advising.replay import replay_of

        found, length = self._inquiry, bounded(seconds(duration, "duration"), "duration")
        model = found.model.grown() if flag(grown, "grown") else found.model
        if grown and found.model.goal.key_growth > 1:
            raise ValueError("a replay has only today's keys: leave out grown, or new_keys")
        candidate, count = found.chosen(key, partitions)
        return replay_of(found.writer, model, candidate.keyed_in(count), count, length)

    def save(self, path: str | os.PathLike[str], *more: object) -> Path:
        """Write the report with its drawings to an HTML file, as `Spread.save` does.

        Examples
        --------
        >>> advice = advise([{"id": n} for n in range(500)], rate=100)
        >>> advice.save(cluster.data_dir / "advice.html").name
        'advice.html'
        """
        return saved_as(path, self, *more)

    def _report_html(self) -> str:
        return self._repr_html_() + self.plot().svg

    def __repr__(self) -> str:
        recommendation, code, hot_key, table, assumptions = self._report
        listed = (textwrap.fill(f"- {one}", 100, subsequent_indent="  ") for one in assumptions)
        parts = (
            textwrap.fill(recommendation, 100),
            textwrap.indent(code, "    "),
            textwrap.fill(hot_key, 100),
            text_table(*table) if table[1] else "",
            "\n".join(["Assumptions:", *listed]),
        )
        return "\n\n".join(filter(None, parts))

    def _repr_html_(self) -> str:
        keys = self._keys_chart()
        return _in_column(self._decision_html(), keys.svg if keys else "", self._reasons_html())

    def _ipython_display_(self) -> None:
        # Each drawing is an output of its own, because code hosts remove SVG from stored HTML.
        display = library("IPython.display", "ipython").display
        display(
            {"text/plain": repr(self), "text/html": _in_column(self._decision_html())}, raw=True
        )
        if keys := self._keys_chart():
            display(keys)
        display({"text/plain": "", "text/html": _in_column(self._reasons_html())}, raw=True)
        display(self.plot())

    def _keys_chart(self) -> Chart | None:
        """Draws which keys fill which partition with the recommended option, if there is one."""
        if self.key is None or self.partitions is None:
            return None
        columns = self._inquiry.candidates[0].keyed.columns
        writer = self._inquiry.writer
        filling = writer.filling(columns, self.partitions)._replace(subject=writer.subject(columns))
        name = key_name(self.key)
        return Chart(f"the keys of {name}", draw_keys(f"by {name}", filling))

    def _decision_html(self) -> str:
        recommendation, code, hot_key, *_ = self._report
        parts = (
            f"<p><b>{escaped(recommendation)}</b></p>",
            code and f"<pre>{escaped(code)}</pre>",
            hot_key and f"<p>{escaped(hot_key)}</p>",
        )
        return "".join(parts)

    def _reasons_html(self) -> str:
        *_, table, assumptions = self._report
        # Only the remarks wrap, so that they stay within a narrow page.
        figure = r"<td>(?=[^<]*</td><td)"
        rows = re.sub(figure, '<td style="white-space:nowrap">', html_table("", *table))
        listed = "".join(f"<li>{escaped(one)}</li>" for one in assumptions)
        return f"{rows if table[1] else ''}<p><b>Assumptions</b></p><ul>{listed}</ul>"


def _in_column(*parts: str) -> str:
    return in_page(f'<div style="max-width:1000px">{"".join(parts)}</div>')
