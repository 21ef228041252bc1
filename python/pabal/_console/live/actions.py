"""The buttons of a live picture. Those for brokers build on the console's."""

from collections.abc import Collection
from contextlib import suppress
from textwrap import indent

from pabal import errors
from pabal._base.plurals import counted
from pabal._client import requests
from pabal._client.producing.partitioners import partition_for
from pabal._console.actions import faults
from pabal._console.actions.action import Action, Outcome, action
from pabal._console.live.bench import MOST_GROUPS, Bench, OwnCluster
from pabal._console.live.members import Team
from pabal._console.live.sender import ACKS, KEYS, VALUE
from pabal._console.local_cluster import can_join, outages_of
from pabal.tables._playing.records import Outgoing

COMMITS = (1, 5, 10)
MOST_MEMBERS = 6  # In each group.
MOST_BROKERS = 5
_SECONDS = 10.0
_PASTED_SECONDS = 10  # The Python of a click works for at most about so long.
_POLL_SECONDS = 3
_POLL = f"consumer.poll({_POLL_SECONDS}, limit=1)"


@action("")
def send(bench: Bench, key: str | None = None, cuts: int = 0) -> Outcome:
    """Send one record; with ``cuts``, right after its leader is cut off.

    A broker that is cut off gives up leading within seconds, which is too short for two clicks.
    """
    topic, cut, partition = bench.subject.topic, "", None
    if cuts:
        states = requests.topics.describe(_client(bench), topic).partitions
        partition = 0 if key is None else None
        leader = states[0 if key is None else partition_for(key, len(states))].leader
        _whole_cluster(bench, "a leader is not cut off")
        outcome = cut_off.perform(bench, {"broker": str(leader)})
        bench.news.add("plain", f"Cut broker {leader} off. For a few seconds it still leads.")
        if bench.sender.acks == "all":
            bench.news.add("plain", "Without an answer, the producer sends the record again.")
        cut = f"{outcome.python}\n"
    bench.sender.send(Outgoing(key, VALUE), partition)
    where = "" if partition is None else f", partition={partition}"
    sending = f"{cut}producer.send({topic!r}, {VALUE!r}, key={key!r}{where})"
    return Outcome("", _with_producer(bench, sending))


@action("")
def set_acks(bench: Bench, acks: str) -> Outcome:
    """Choose what the producer waits for."""
    bench.sender.acks = _one_of(ACKS, acks)
    waits = {"0": "no answer", "1": "the leader alone", "all": "all in-sync replicas"}[acks]
    python = _with_producer(bench, f"producer.send({bench.subject.topic!r}, {VALUE!r})")
    return Outcome(f"With acks={acks}, the producer waits for {waits}.", python)


@action("")
def set_rate(bench: Bench, rate: int) -> Outcome:
    """Start or stop a steady stream of records."""
    bench.sender.set_rate(_one_of(bench.rates, rate))
    if not rate:
        return Outcome(
            "The producer has stopped sending.", "# A producer ends with its with block."
        )
    if playlist := bench.subject.playlist:
        message = f"The producer sends {rate} of your rows a second."
        return Outcome(message, playlist.python(bench.python()))
    loop = (
        f"for key in {list(KEYS)}:\n"
        f"    producer.send({bench.subject.topic!r}, {VALUE!r}, key=key)\n"
        f"    time.sleep({1 / rate:g})"
    )
    python = f"import time\n{_with_producer(bench, loop)}"
    return Outcome(f"The producer sends {counted(rate, 'record')} a second.", python)


@action("")
def set_key(bench: Bench, column: str) -> Outcome:
    """Choose the column that the user's rows are keyed by from now on."""
    if (playlist := bench.subject.playlist) is None:
        raise ValueError("the picture has no rows: pass them as topic.live(data=...)")
    playlist.choose(_one_of(playlist.columns, column))
    message = f"New records have the key {column}. The old ones stay where they are."
    return Outcome(message, playlist.python(bench.python()))


@action("")
def add_consumer(bench: Bench, group: str) -> Outcome:
    """Start a member of a group."""
    team = bench.team(group)
    if len(team.members) >= MOST_MEMBERS:
        raise ValueError(f"the picture runs at most {MOST_MEMBERS} consumers in a group")
    taken: set[str] = set()
    with suppress(errors.KafkaError):  # Also if the group does not exist yet.
        client = bench.subject.backend.admin().without_retries(1)
        taken = {member.client_id for member in requests.groups.describe(client, group).members}
    member = bench.add_member(team, taken)
    return Outcome(f"{member.name} joins group {group}.", _loop(bench, team))


@action("")
def crash_consumer(bench: Bench, group: str, name: str) -> Outcome:
    """End a member as an exception in its loop would."""
    member = bench.stop_member(bench.team(group), name, commits=False)
    message = f"{name} has crashed. It had committed all that it read, so nothing comes again."
    if count := member.progress.uncommitted_count:
        message = f"{name} has crashed, with {counted(count, 'record')} read but not committed."
    reading = f"{_POLL}  # It ends without consumer.commit()."
    return Outcome(message, _with_consumer(bench, group, reading))


@action("")
def remove_consumer(bench: Bench, group: str, name: str) -> Outcome:
    """End a member cleanly."""
    bench.stop_member(bench.team(group), name, commits=True)
    python = _with_consumer(bench, group, f"if {_POLL}:\n    consumer.commit()")
    return Outcome(f"{name} commits, and leaves group {group}.", python)


@action("")
def set_pace(bench: Bench, group: str, seconds: float) -> Outcome:
    """Choose how long the members of a group work on a record."""
    team = bench.team(group)
    team.seconds_per_record = _one_of(bench.paces, seconds)
    message = f"A consumer of {group} takes {seconds:g} s for each record."
    return Outcome(message, _loop(bench, team))


@action("")
def set_commits(bench: Bench, group: str, records: int) -> Outcome:
    """Choose how often the members of a group commit."""
    team = bench.team(group)
    team.records_per_commit = _one_of(COMMITS, records)
    message = f"A consumer of {group} commits after {counted(records, 'record')}."
    return Outcome(message, _loop(bench, team))


@action("")
def add_group(bench: Bench) -> Outcome:
    """Show a second group."""
    if len(bench.teams) >= MOST_GROUPS:
        raise ValueError(f"the picture shows at most {MOST_GROUPS} groups")
    group = "billing" if "audit" in bench.teams else "audit"
    bench.add_team(group)
    topic = f"{bench.python(is_own=True)}.topic({bench.subject.topic!r})"
    python = f"{topic}.live(groups={list(bench.teams)})"
    return Outcome(f"Group {group} gets every record too, and commits its own offsets.", python)


@action(faults.kill.template, is_fault=True)
def kill(bench: Bench, broker: int) -> Outcome:
    """Kill a broker until the picture is closed."""
    outcome = faults.kill.perform(bench, {"broker": str(broker)})
    bench.killed.add(broker)
    return Outcome("", outcome.python)  # The picture reports it, whoever has killed the broker.


@action(faults.start.template, is_fault=True)
def start(bench: Bench, broker: int) -> Outcome:
    """Start a broker, with all others if it would have no majority alone."""
    cluster, steps = _cluster(bench), []
    down = [other.id for other in cluster.brokers if not other.is_running]
    if not can_join(cluster, broker) and not can_join(cluster, *down):
        steps.append(faults.heal.perform(bench, {}))  # A dead broker has no button Reconnect.
    if can_join(cluster, broker):
        steps.append(Outcome("", faults.start.perform(bench, {"broker": str(broker)}).python))
    else:
        steps.append(faults.start_all.perform(bench, {}))
    bench.forget_started_brokers()
    message = " ".join(step.message for step in steps).strip()
    return Outcome(message, "\n".join(step.python or "" for step in steps))


@action("", is_fault=True)
def cut_off(bench: Bench, broker: int) -> Outcome:
    """Cut a broker off from the others until the picture is closed."""
    cluster = _cluster(bench)
    before = {fault.id for fault in cluster.faults()}
    outcome = faults.cut.perform(bench, {"broker": str(broker)})
    bench.fault_ids |= {fault.id for fault in cluster.faults()} - before
    return outcome


@action("")
def add_partition(bench: Bench) -> Outcome:
    """Give the topic one more partition."""
    topic, client = bench.subject.topic, _client(bench)
    requests.own_topics.guard(client, "add partitions to", [topic], False)
    total = len(requests.topics.describe(client, topic).partitions) + 1
    bench.subject.backend.await_fencing(client)
    requests.topics.add_partitions(client, topic, total)
    message = f"Added partition {total - 1}. Old records stay, but many keys now go elsewhere."
    held = f"{bench.python()}.topic({topic!r})"
    return Outcome(message, f"{held}.add_partitions(\n    total={held}.partitions + 1\n)")


@action("", is_fault=True)
def add_broker(bench: Bench) -> Outcome:
    """Start another broker, and move replicas to it."""
    cluster, topic = _whole_cluster(bench, "no broker is added"), bench.subject.topic
    if len(cluster.brokers) >= MOST_BROKERS:
        raise ValueError(f"the picture adds brokers only up to {MOST_BROKERS}")
    added = cluster.add_broker(rack=None)
    cluster.balance(only=[topic], timeout=_SECONDS)
    name = bench.python(is_own=True)
    python = f"{name}.add_broker()\n{name}.balance(only=[{topic!r}])"
    return Outcome(f"Added broker {added.id}, and spread the replicas evenly.", python)


@action("", is_fault=True)
def set_replicas(bench: Bench, count: int) -> Outcome:
    """Change the topic's replication factor."""
    factors = {bench.subject.topic: count}
    _whole_cluster(bench, "replicas cannot move").balance(
        replication_factors=factors, timeout=_SECONDS
    )
    message = f"Each partition now has {counted(count, 'replica')}."
    return Outcome(message, f"{bench.python(is_own=True)}.balance(replication_factors={factors})")


def _cluster(bench: Bench) -> OwnCluster:
    assert bench.subject.cluster is not None
    return bench.subject.cluster


def _whole_cluster(bench: Bench, refusal: str) -> OwnCluster:
    for broker, outage in outages_of(_cluster(bench)).items():
        raise ValueError(f"{refusal} while broker {broker} is {outage}")
    return _cluster(bench)


def _client(bench: Bench) -> requests.Client:
    return bench.subject.backend.admin().within(_SECONDS / 2)


def _one_of[T](choices: Collection[object], chosen: T) -> T:
    if chosen not in choices:
        raise ValueError(f"expected one of {', '.join(map(str, choices))}, got {chosen!r}")
    return chosen


def _with_producer(bench: Bench, body: str) -> str:
    acks = bench.sender.acks
    producer = f"{bench.python()}.producer(acks={acks if acks.isdigit() else repr(acks)})"
    return f"with {producer} as producer:\n{indent(body, '    ')}"


def _with_consumer(bench: Bench, group: str, body: str) -> str:
    arguments = f"{bench.subject.topic!r}, group={group!r}, enable_auto_commit=False"
    return f"with {bench.python()}.consumer({arguments}) as consumer:\n{indent(body, '    ')}"


def _loop(bench: Bench, team: Team) -> str:
    # Unlike `read`, a poll does not wait for a partition, of which none may be left.
    seconds = team.records_per_commit * team.seconds_per_record
    loop = (
        f"for _ in range({max(1, int(_PASTED_SECONDS / max(seconds, _POLL_SECONDS)))}):\n"
        f"    if records := consumer.poll({_POLL_SECONDS}, limit={team.records_per_commit}):\n"
        f"        time.sleep({team.seconds_per_record:g} * len(records))\n"
        f"        consumer.commit()"
    )
    return f"import time\n{_with_consumer(bench, team.group, loop)}"


ACTIONS = {
    button.name: button
    for button in (*globals().values(), faults.heal, faults.resume_broker)
    if isinstance(button, Action)
}
