"""`advise` and its result. The parts that need NumPy and pyarrow are imported on first use."""

from __future__ import annotations

import textwrap
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, Any

from pabal._base.arguments import TopicName, flag, text, topic_name
from pabal._base.duration import Duration, seconds
from pabal._base.guesses import guiding
from pabal._base.libraries import library
from pabal._client.partitioners import key_partitioner
from pabal.display import html_table, text_table
from pabal.explore.advising.results import Chart, HotKey, Option, Replay, key_name
from pabal.explore.controls import Controls
from pabal.partitioning.svg import escaped, in_page
from pabal.serializers import Format, Serializer
from pabal.settings import PartitionerName

if TYPE_CHECKING:
    from pabal.explore.advising.inquiry import Inquiry
    from pabal.explore.advising.wording import Report

__all__ = ["Advice", "advise"]

_PERIODS = ("30d", "7d", "1d", "6h", "1h", "10m", "1m", "10s", "1s")
_LEGEND = (
    "Busy, at peak and backlog count the consumers that work side by side: overall, in the busiest "
    "time, and on old records. Wait is the longest; grown is the same after the growth, with ✗ if "
    "no number of partitions meets the goal."
)


def advise(
    data: object,
    keys: str | Iterable[str | Sequence[str]] | None = None,
    *,
    time: str | None = None,
    rate: float | None = None,
    work: Duration = "10ms",
    max_wait: Duration | None = None,
    growth: float = 2,
    order: str | Sequence[str] | None = None,
    partitions: int | Iterable[int] | None = None,
    partitioner: PartitionerName | None = None,
    key_serializer: Serializer | Format | None = None,
    topic: TopicName = "events",
    **options: Any,
) -> Advice:
    """Recommend a key and a number of partitions for your data. It needs the extra ``frames``.

    Parameters
    ----------
    data : frame, path, iterable of dict or Topic
        What `pabal.Topic.write` takes. Of a large topic, the newest records are read.
    keys : list, optional
        The columns to compare; a list among them is one key of several columns. By default, the
        plausible columns. The present key of a topic is always tried.
    time : str, optional
        The column that tells when each record arrives. By default, the only column of times,
        or the timestamps of a topic.
    rate : float, optional
        Instead of ``time``: the records per second, at random moments in the order of the rows.
    work : str, timedelta or float
        How long a consumer takes for one record.
    max_wait : str, timedelta or float, optional
        The goal for the time from a record's arrival to the end of its work. By default one
        second, or 50 times ``work`` if that is longer.
    growth : float
        The factor by which the traffic may grow while the goal still holds.
    order : str or list of str, optional
        Records that are equal in these columns must stay in order. They are also tried as a key.
    partitions : int or iterable of int, optional
        The numbers to try; by default twenty from 1 to 240.
    partitioner : str, optional
        The producers' client or partitioner; by default that of the topic, or else ``"java"``.
    key_serializer : str or callable, optional
        The producers', if they encode keys differently from `pabal.Topic.write`.
    topic : str
        The name of the topic to create.
    **options
        `pabal.tables.FileOptions` for a file. For a topic: ``since``, ``until``, ``registry``,
        ``value_deserializer``, ``on_error``, ``isolation_level`` and ``timeout``.

    Raises
    ------
    ValueError, TypeError
        If there are no rows, or a named column is unknown or cannot serve as a key or a time.

    Examples
    --------
    >>> orders = [{"shop": f"s{n % 3}", "guest": f"g{n % 500}"} for n in range(5000)]
    >>> advice = advise(orders, rate=200, work="20ms")
    >>> advice.key, advice.partitions
    ('guest', 10)
    >>> advice.option("shop", 12).is_enough
    False
    """
    from pabal.explore.advising import arrivals, hashing, inquiry, wording

    if callable(partitioner):
        raise TypeError("advise() takes the name of a partitioner; try a function with spread()")
    key_partitioner(partitioner or "java")
    goal, counts = inquiry.goal_of(work, max_wait, growth), inquiry.counts_of(partitions)
    time = None if time is None else text(time, "time, the name of a column,")
    rate = None if rate is None else inquiry.positive(rate, "rate, in records per second,")
    rows = inquiry.data_of(data, options)
    partitioner = partitioner or (rows.live.partitioner if rows.live else "java")
    writer = hashing.Writer(
        rows, arrivals.arrivals_of(rows, time, rate), topic_name(topic), partitioner, key_serializer
    )
    found = inquiry.inquire(writer, goal, keys, order, counts)
    return Advice(found, wording.report_of(found))


@guiding()
class Advice:
    """The result of `advise`. It prints as a report, to which a notebook adds the chart.

    The methods take any key and number of partitions, and by default those of the first row.

    Attributes
    ----------
    key : str, list of str or None
        The recommended key, as `pabal.Topic.write` takes it; None if the data supports no answer.
    partitions : int or None
        The recommended number. With a `hot_key` it may miss the goal: see ``option().is_enough``.
    limit : int or None
        The tried number beyond which the longest wait falls by less than a tenth.
    hot_key : HotKey or None
        The key that sets this limit, if there is one.
    recommendation, code : str
        The same in two sentences, and the line that creates or enlarges the topic.
    assumptions : tuple of str
        What the figures rest on, and what was left out.
    options : tuple of Option
        Each key with each number; ``pandas.DataFrame(advice.options)`` makes a frame of them.
    """

    def __init__(self, inquiry: Inquiry, report: Report) -> None:
        self._inquiry, self._report = inquiry, report
        best = None if inquiry.obstacle else inquiry.candidates[0]
        self.key: str | list[str] | None = best.pick.key if best else None
        self.partitions: int | None = best.pick.partitions if best else None
        self.limit: int | None = best.limit.partitions if best else None
        self.hot_key: HotKey | None = inquiry.hot_key if best else None
        self.recommendation: str = report.recommendation
        self.code: str = report.code
        self.assumptions: tuple[str, ...] = report.assumptions
        self.options: tuple[Option, ...] = tuple(
            option for candidate in inquiry.candidates for option in candidate.options
        )

    def option(
        self, key: str | Sequence[str] | None = None, partitions: int | None = None
    ) -> Option:
        """Return the figures of one choice.

        Examples
        --------
        >>> advise([{"guest": "ann"}] * 3, "guest", work="1s").option("guest", 6).longest_wait
        3.0
        """
        return self._inquiry.model.option(*self._inquiry.chosen(key, partitions))

    def plot(
        self,
        key: str | Sequence[str] | None = None,
        partitions: int | None = None,
        *,
        period: Duration | None = None,
    ) -> Chart:
        """Draw busy consumers and waits for all keys, and the load and lag of one choice.

        ``period``, such as ``"1d"``, shows only that much time around the longest wait.

        Examples
        --------
        >>> advise([{"id": n} for n in range(500)], rate=100).plot(partitions=6, period="2s")
        <pabal.explore.Chart of id in 6 partitions>
        """
        from pabal.explore.advising.chart import chart_of

        length = None if period is None else seconds(period, "period")
        return chart_of(self._inquiry, *self._inquiry.chosen(key, partitions), length)

    def playground(self) -> Controls:
        """Return `plot` with sliders for the key, the partitions and the period, for a notebook.

        Examples
        --------
        >>> playground = advise([{"id": n} for n in range(500)], rate=100).playground()
        >>> playground.sliders["partitions"].value = 12
        >>> playground
        <pabal.explore.Chart of id in 12 partitions>
        """
        from pabal.explore.advising.model import SECOND

        slider = library("ipywidgets", '"pabal[notebook]"').SelectionSlider
        candidates, span = self._inquiry.candidates, self._inquiry.model.span / SECOND
        choices: dict[str, list[Any]] = {
            "key": [(key_name(one.pick.key), one.pick.key) for one in candidates],
            "partitions": [option.partitions for option in candidates[0].options],
            "period": [("all", 0), *((one, one) for one in _PERIODS if seconds(one, "") < span)],
        }
        sliders = {
            name: slider(options=own, continuous_update=False) for name, own in choices.items()
        }
        sliders["partitions"].value = candidates[0].pick.partitions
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
        from pabal.explore.advising.inquiry import positive
        from pabal.explore.advising.replay import replay_of

        found, length = self._inquiry, positive(seconds(duration, "duration"), "duration")
        model = found.model.grown() if flag(grown, "grown") else found.model
        return replay_of(found.writer, model, *found.chosen(key, partitions), length)

    def __repr__(self) -> str:
        recommendation, code, hot_key, table, assumptions = self._report
        listed = (textwrap.fill(f"- {one}", 100, subsequent_indent="  ") for one in assumptions)
        parts = (
            textwrap.fill(recommendation, 100),
            textwrap.indent(code, "    "),
            textwrap.fill(hot_key, 100),
            text_table(*table),
            textwrap.fill(_LEGEND, 100),
            "\n".join(["Assumptions:", *listed]),
        )
        return "\n\n".join(filter(None, parts))

    def _repr_html_(self) -> str:
        recommendation, code, hot_key, table, assumptions = self._report
        listed = "".join(f"<li>{escaped(one)}</li>" for one in assumptions)
        parts = (
            f"<p><b>{escaped(recommendation)}</b></p>",
            code and f"<pre>{escaped(code)}</pre>",
            hot_key and f"<p>{escaped(hot_key)}</p>",
            html_table("", *table).replace("<td>", '<td style="white-space:nowrap">'),
            f"<p><small>{_LEGEND}</small></p>{self.plot().svg}",
            f"<p><b>Assumptions</b></p><ul>{listed}</ul>",
        )
        return in_page(f'<div style="max-width:1000px">{"".join(parts)}</div>')
