"""A call of a cluster's method as a value, which the search can make, print and simplify."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import Any

from pabal.cluster._faults.fault import Fault, call_text

__all__ = ["Step", "step"]

_OF_APPLICATIONS = ("crash", "restart", "add_instance", "allow_restarts", "resume_until_committed")


@dataclass(frozen=True)
class Step:
    """A call of a method of `pabal.Cluster`. The option ``do`` is a step, too.

    The option ``end_after`` stands for a call on the resulting fault, and methods such as ``crash``
    belong to the fixture ``pabal_application``.
    """

    method: str
    arguments: tuple[object, ...]
    options: tuple[tuple[str, Any], ...]

    def option(self, name: str, default: Any = None) -> Any:
        """The value of an option."""
        return dict(self.options).get(name, default)

    @property
    def action(self) -> str:
        """The method that it calls in the end."""
        return str(self.option("do").action) if self.option("do") else self.method

    def changed(self, **options: object) -> Step:
        """The step with other options."""
        return step(self.method, *self.arguments, **{**dict(self.options), **options})

    def apply(self, cluster: object, applications: object, note: Callable[[Step], object]) -> Any:
        """Make the call. ``note`` gets this step, and later its action, just before each begins."""
        note(self)
        options = dict(self.options)
        duration = options.pop("end_after", None)
        if "do" in options:
            options["do"] = partial(options["do"].apply, cluster, applications, note)
        receiver = applications if self.method in _OF_APPLICATIONS else cluster
        result = getattr(receiver, self.method)(*self.arguments, **options)
        if isinstance(result, Fault):
            result._excuse()  # The search notes which of its faults have fired.
        return result if duration is None else result.end_after(duration)

    def text(self, cluster: str) -> str:
        """The call as Python, on the cluster with this name.

        Examples
        --------
        >>> step("before", "Produce", skip=2, do=step("expel", "billing")).text("test")
        "test.before('Produce', skip=2, do=lambda: test.expel('billing'))"
        >>> step("cut_clients", end_after=5).text("test"), step("crash", groups=[]).text("test")
        ('test.cut_clients().end_after(5)', 'pabal_application.crash(groups=[])')
        """
        options = dict(self.options)
        action, duration = options.pop("do", None), options.pop("end_after", None)
        receiver = "pabal_application" if self.method in _OF_APPLICATIONS else cluster
        call = f"{receiver}.{call_text(self.method, *self.arguments, **options)}"
        if action is not None:
            call = f"{call[:-1]}, do=lambda: {action.text(cluster)})"
        return call if duration is None else f"{call}.end_after({duration})"

    def simpler(self) -> Iterator[Step]:
        """The same step, less often or earlier, or the fault that it sets."""
        if self.option("times", 1) > 1:
            yield self.changed(times=1)
        if self.option("skip", 0) > self.least_skip:
            yield self.changed(skip=self.least_skip)
        if (action := self.option("do")) and action.option("do"):
            yield action

    @property
    def least_skip(self) -> int:
        """The smallest ``skip`` that is possible for this step.

        A broker knows that a fetch has records only when it answers. So the first such fetch can be
        neither held nor failed.
        """
        return int(self.method in ("before", "fail") and self.option("from_records", False))


def step(method: str, *arguments: object, **options: object) -> Step:
    """A `Step` with the arguments of its call."""
    given = {**options, "skip": options.get("skip") or None}
    return Step(method, arguments, tuple(one for one in given.items() if one[1] is not None))
