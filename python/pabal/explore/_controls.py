"""A drawing that follows its sliders, for notebooks."""

from __future__ import annotations

import html
from collections.abc import Callable
from typing import Any

from pabal._base.libraries import library

__all__ = ["Controls"]


class Controls:
    """Sliders above a drawing. ``draw`` gets their values, and returns something with ``svg``.

    Attributes
    ----------
    sliders : dict
        The widgets, by their names.
    """

    def __init__(self, sliders: dict[str, Any], draw: Callable[..., Any]) -> None:
        widgets = library("ipywidgets", "ipywidgets")
        self.sliders: dict[str, Any] = sliders
        self._draw = draw
        for name, slider in self.sliders.items():
            slider.description = name
            slider.style.description_width, slider.layout.width = "100px", "370px"
            slider.observe(self._redraw, "value")
        self._drawing = widgets.HTML(self._drawn().svg)
        controls = widgets.Box([*self.sliders.values()], layout={"flex_flow": "row wrap"})
        controls.layout.max_width = "780px"
        self._widget = widgets.VBox([controls, self._drawing])

    def __repr__(self) -> str:
        return repr(self._drawn())

    def _repr_mimebundle_(self, **_: object) -> dict[str, Any]:
        # A viewer without widgets shows the still picture.
        picture = self._drawn()
        view = {"model_id": self._widget.model_id, "version_major": 2, "version_minor": 0}
        return {
            "application/vnd.jupyter.widget-view+json": view,
            "image/svg+xml": picture.svg,
            "text/plain": repr(picture),
        }

    def _redraw(self, _: object) -> None:
        try:
            self._drawing.value = self._drawn().svg
        except Exception as error:  # Jupyter would only log it, and keep the outdated picture.
            self._drawing.value = html.escape(f"{type(error).__name__}: {error}")

    def _drawn(self) -> Any:
        return self._draw(**{name: slider.value for name, slider in self.sliders.items()})
