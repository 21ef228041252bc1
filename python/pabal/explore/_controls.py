"""A drawing that follows its sliders, for notebooks."""

import html
from collections.abc import Callable
from typing import Any

from pabal._base.libraries import library
from pabal._partitioning.svg import in_page

__all__ = ["Controls"]

# Without its kernel, a widget is an error message above the still picture.
_HIDE_DEAD = (
    "<style>.jp-OutputArea-child:has(+ * .pabal-still):not(:has(.pabal-controls))"
    "{display:none}</style>"
)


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
        self._name = f"pabal-{self._drawing.model_id}"
        hiding = widgets.HTML(f"<style>.{self._name}{{display:none}}</style>")
        self._widget = widgets.VBox([controls, self._drawing, hiding]).add_class("pabal-controls")

    def __repr__(self) -> str:
        return repr(self._drawn())

    def _ipython_display_(self) -> None:
        # The still picture is for viewers without widgets, and for the time after the kernel.
        display = library("IPython.display", "ipython").display
        picture = self._drawn()
        view = {"model_id": self._widget.model_id, "version_major": 2, "version_minor": 0}
        display({"application/vnd.jupyter.widget-view+json": view, "text/plain": ""}, raw=True)
        still = f'{_HIDE_DEAD}<div class="pabal-still {self._name}">{in_page(picture.svg)}</div>'
        bundle = {"text/html": still, "image/svg+xml": picture.svg, "text/plain": repr(picture)}
        display(bundle, raw=True)

    def _redraw(self, _: object) -> None:
        try:
            self._drawing.value = self._drawn().svg
        except Exception as error:  # Jupyter would only log it, and keep the outdated picture.
            self._drawing.value = html.escape(f"{type(error).__name__}: {error}")

    def _drawn(self) -> Any:
        return self._draw(**{name: slider.value for name, slider in self.sliders.items()})
