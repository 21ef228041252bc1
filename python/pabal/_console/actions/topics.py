"""Creates, enlarges, empties and deletes topics."""

from pabal import _core
from pabal._base.arguments import topic_name, whole
from pabal._base.plurals import counted
from pabal._console.actions.action import Outcome, action, check_confirmed, on_topic
from pabal._console.actions.settings import idle_retention
from pabal._console.page_request import address
from pabal._console.readings.rights import Right
from pabal._console.readings.searches import Searches
from pabal._console.source import TIMEOUT, Source
from pabal.admin._admin import client_of
from pabal.errors import TopicAlreadyExistsError
from pabal.tables._clearing import clear

__all__ = ["add_partitions", "clear_topic", "create_topic", "delete_topic"]


@action(
    "{cluster}.admin().create_topic({name}, {partitions}, {replication}, config={settings})",
    needs=lambda: Right("create", "any topic"),
)
def create_topic(
    source: Source,
    name: str,
    partitions: int | None = None,
    replication: int | None = None,
    settings: str = "",
) -> Outcome:
    """Create a topic. ``settings`` are the lines of a properties file."""
    config = _core.parse_properties(settings.encode())
    try:
        with source.admin() as admin:
            admin.create_topic(
                topic_name(name), partitions, replication, config=config, timeout=TIMEOUT
            )
    except TopicAlreadyExistsError:  # Its text names the arguments of the call.
        raise ValueError(f"topic {name} already exists; choose another name") from None
    given = {"name": name, "partitions": partitions, "replication": replication, "settings": config}
    return Outcome(
        f"Created topic {name}.{idle_retention(source, name, config)}",
        create_topic.python(given, source),
        address("topics", name),
    )


@action("{cluster}.admin().create_partitions({topic}, {total})", needs=on_topic("alter"))
def add_partitions(source: Source, topic: str, total: int) -> str:
    """Give a topic more partitions."""
    with source.admin() as admin:
        admin.create_partitions(topic, whole(total, "total", 1), timeout=TIMEOUT)
    return f"Topic {topic} now has {counted(total, 'partition', commas=True)}."


@action("{cluster}.topic({topic}).clear()", is_dangerous=True, needs=on_topic("delete"))
def clear_topic(source: Source, topic: str, confirm: str) -> str:
    """Delete the records of a topic."""
    check_confirmed(topic, confirm)
    with source.admin() as admin:
        clear(client_of(admin), topic, TIMEOUT)
    source.kept(Searches).change_count += 1
    return f"Deleted all records of {topic}."


@action("{cluster}.admin().delete_topic({topic})", is_dangerous=True, needs=on_topic("delete"))
def delete_topic(source: Source, topic: str, confirm: str) -> Outcome:
    """Delete a topic with its records."""
    check_confirmed(topic, confirm)
    with source.admin() as admin:
        admin.delete_topic(topic, timeout=TIMEOUT)
    return Outcome(f"Deleted topic {topic}.", go=address("topics"))
