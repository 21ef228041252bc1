"""A sketch with controls, for notebooks."""

from __future__ import annotations

import html
from collections.abc import Iterable
from typing import Any

from pabal._base.libraries import library
from pabal.explore.sketches import partitioner_name, sketch
from pabal.partitioning.key_counts import key_list
from pabal.partitioning.lanes import MOST_LANES
from pabal.partitioning.picture import Picture
from pabal.serializers import Format, Serializer
from pabal.settings import Partitioner, PartitionerName

__all__ = ["Playground"]

_PARTITIONERS: tuple[PartitionerName, ...] = ("java", "librdkafka", "fnv1a", "round_robin")
_MOST_CONSUMERS = 12


class Playground:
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
        keys: Iterable[object],
        partitions: int = 3,
        *,
        partitioner: PartitionerName | Partitioner = "java",
        consumers: int = 2,
        read: int = 0,
        key_serializer: Serializer | Format | None = None,
        topic: str = "topic",
    ) -> None:
        widgets = library("ipywidgets", '"pabal[notebook]"')
        self._keys = key_list(keys, key_serializer)
        self._fixed: dict[str, Any] = {"key_serializer": key_serializer, "topic": topic}
        # This checks the arguments, which a slider would silently move into its range.
        first = self._sketch(partitions, partitioner=partitioner, consumers=consumers, read=read)
        offered: list[PartitionerName | Partitioner] = [*_PARTITIONERS, partitioner]
        choices = {partitioner_name(one): one for one in offered}
        self.sliders: dict[str, Any] = {
            "partitions": widgets.IntSlider(partitions, 1, max(partitions, MOST_LANES)),
            "partitioner": widgets.SelectionSlider(options=[*choices.items()], value=partitioner),
            "consumers": widgets.IntSlider(consumers, 0, max(consumers, _MOST_CONSUMERS)),
            "read": widgets.IntSlider(read, 0, max(read, len(self._keys))),
        }
        for name, slider in self.sliders.items():
            slider.description = "each has read" if name == "read" else name
            slider.style.description_width, slider.layout.width = "100px", "370px"
            slider.observe(self._redraw, "value")
        self._drawing = widgets.HTML(first.svg)
        controls = widgets.Box([*self.sliders.values()], layout={"flex_flow": "row wrap"})
        controls.layout.max_width = "780px"
        self._widget = widgets.VBox([controls, self._drawing])

    @property
    def picture(self) -> Picture:
        """The picture for the present values of the sliders."""
        values = {name: slider.value for name, slider in self.sliders.items()}
        return self._sketch(**(values if values["consumers"] else values | {"read": 0}))

    def __repr__(self) -> str:
        return repr(self.picture)

    def _repr_mimebundle_(self, **_: object) -> dict[str, Any]:
        # A viewer without widgets shows the still picture.
        picture = self.picture
        view = {"model_id": self._widget.model_id, "version_major": 2, "version_minor": 0}
        return {
            "application/vnd.jupyter.widget-view+json": view,
            "image/svg+xml": picture.svg,
            "text/plain": repr(picture),
        }

    def _sketch(self, partitions: int, **values: Any) -> Picture:
        return sketch(self._keys, partitions, **values, **self._fixed)

    def _redraw(self, _: object) -> None:
        try:
            self._drawing.value = self.picture.svg
        except Exception as error:  # Jupyter would only log it, and keep the outdated picture.
            self._drawing.value = html.escape(f"{type(error).__name__}: {error}")
