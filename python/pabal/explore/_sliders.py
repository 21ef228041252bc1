"""A sketch with controls, for notebooks."""

from typing import Any, Unpack

from pabal._base.arguments import TopicName
from pabal._base.libraries import library
from pabal._client.serializing.serializers import Format, Serializer
from pabal._client.settings import Partitioner, PartitionerName
from pabal._partitioning.key_sources import Key, Weight, tally_of
from pabal._partitioning.lanes import MOST_LANES
from pabal._partitioning.members import AssignorName
from pabal._partitioning.picture import Picture
from pabal._partitioning.placing import partitioner_name
from pabal.explore._controls import Controls
from pabal.explore._live_topics import check_file_options, readable
from pabal.explore._sketches import sketch_of
from pabal.tables._options import FileOptions

__all__ = ["Playground"]

_PARTITIONERS: tuple[PartitionerName, ...] = (
    "java",
    "librdkafka",
    "sarama",
    "sticky",
    "round_robin",
)
_MOST_CONSUMERS = 12


class Playground(Controls):
    """A `sketch` with sliders for partitions, partitioner, consumers and their progress.

    The arguments are those of `sketch`, and set where the sliders start. It needs ipywidgets.

    Attributes
    ----------
    sliders : dict
        The widgets ``"partitions"``, ``"partitioner"``, ``"consumers"`` and ``"read"``.

    Examples
    --------
    >>> playground = Playground(["AA", "DL", "AA", "UA"], partitions=2)
    >>> playground.sliders["partitions"].value = 1
    >>> playground.picture.counts
    (4,)
    """

    def __init__(
        self,
        keys: object,
        partitions: int = 3,
        *,
        key: Key = None,
        weight: Weight = None,
        partitioner: PartitionerName | Partitioner = "java",
        consumers: int = 2,
        assignor: AssignorName = "range",
        read: int = 0,
        key_serializer: Serializer | Format | None = None,
        topic: TopicName = "topic",
        **options: Unpack[FileOptions],
    ) -> None:
        check_file_options(Playground, options)
        widgets = library("ipywidgets", "ipywidgets")
        self._keys = tally_of(readable(keys), key, weight, key_serializer, topic, options=options)
        self._assignor = assignor
        # This checks the arguments, which a slider would silently move into its range.
        self._sketch(partitions, partitioner=partitioner, consumers=consumers, read=read)
        offered: list[PartitionerName | Partitioner] = [*_PARTITIONERS, partitioner]
        choices = {partitioner_name(one): one for one in offered}
        self.sliders: dict[str, Any] = {
            "partitions": widgets.IntSlider(partitions, 1, max(partitions, MOST_LANES)),
            "partitioner": widgets.SelectionSlider(options=[*choices.items()], value=partitioner),
            "consumers": widgets.IntSlider(consumers, 0, max(consumers, _MOST_CONSUMERS)),
            "read": widgets.IntSlider(read, 0, max(read, sum(self._keys.counts))),
        }
        super().__init__(self.sliders, lambda **_: self.picture)
        self.sliders["read"].description = "each has read"

    @property
    def picture(self) -> Picture:
        """The picture for the present values of the sliders."""
        values = {name: slider.value for name, slider in self.sliders.items()}
        return self._sketch(**(values if values["consumers"] else values | {"read": 0}))

    def _sketch(self, partitions: int, **values: Any) -> Picture:
        return sketch_of(self._keys, partitions, assignor=self._assignor, **values)
