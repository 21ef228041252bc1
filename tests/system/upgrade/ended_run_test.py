"""The state of ``process`` says how far the end of a run has got, in the applications' format 6."""

from dataclasses import dataclass

import pabal
from pabal.streams import Context

# What the changelog has after a crash when the timers of the keys before "b" have fired.
KEY, VALUE = b"e", b"rb"


@dataclass
class Clock:
    def on_record(self, word: str, context: Context) -> None:
        context.call_later(60)

    def on_time(self, context: Context) -> str:
        context.call_later(60)
        return context.key


def test_the_end_goes_on_from_there():
    text = pabal.Streams("text", application_server="off")
    text.stream("words", str).group_by("value").process(Clock, name="clocks").to("ticks")
    with pabal.Cluster() as cluster:
        cluster.create_topic("words").write(["a", "b", "c"])
        text.run(cluster, until="end", close_windows=False)
        with cluster.producer() as producer:
            producer.send("text-clocks-changelog", VALUE, key=KEY)
        for _ in range(2):
            text.run(cluster, until="end")
            assert cluster.topic("ticks").read().values == ["b", "c"]
