"""The topics of a sink that chooses one for each row."""

from collections.abc import Callable, Iterable
from dataclasses import replace

from pabal._base.arguments import TopicName, named, topic_name
from pabal.streams._building.steps import Step
from pabal.tables._expressions.expr import Expr


def listed_topics(choice: Expr, topics: Iterable[TopicName] | None) -> list[str]:
    """Return the topics that ``choice`` may name, or none if only the cluster can tell."""
    if isinstance(topics, TopicName):
        raise TypeError(f"topics must be a list of names, not the str {named(topics)!r}")
    names = _constants(choice) if topics is None else list(topics)
    if topics is not None and not names:
        raise ValueError("topics must name at least one topic")
    return sorted({topic_name(name) for name in names or ()})


def with_existing_topics(
    steps: list[Step], program_id: str, list_topics: Callable[[], Iterable[str]]
) -> list[Step]:
    """Let the sinks without a list write to the topics that exist, except the program's inputs."""
    unlisted = [step for step in steps if step.kind == "sink" and not topics_of(step)]
    if not unlisted:
        return steps
    sources = {step.options["topic"] for step in steps if step.kind == "source"}
    names = sorted(
        name
        for name in set(list_topics()) - sources - {f"{program_id}-program"}
        if not name.startswith("_") and not name.endswith(("-changelog", "-repartition"))
    )
    return [
        replace(step, options={**step.options, "topics": names}) if step in unlisted else step
        for step in steps
    ]


def topics_of(sink: Step) -> list[str]:
    """Return the topics that a sink may write to."""
    return [sink.options["topic"]] if sink.options["topic"] else sink.options["topics"]


def _constants(expression: Expr) -> list[str] | None:
    """Return the texts between which an expression chooses, or None if it computes one."""
    if expression._function == "lit":
        return [expression._value] if isinstance(expression._value, str) else []
    if expression._function != "when":
        return None
    arguments = expression._arguments
    otherwise = arguments[-1:] if len(arguments) % 2 else ()
    branches = [_constants(branch) for branch in (*arguments[1::2], *otherwise)]
    return None if None in branches else [name for names in branches for name in names or ()]
