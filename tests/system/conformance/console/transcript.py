"""Runs the commands of a transcript, and writes the transcript again with their results.

The first word of a line says what it is. Data is written with the escapes of Python's bytes.

======================  =====================================================================
``# TEXT``              a comment
``file NAME DATA``      a file for later commands
``stdin DATA``          the input of the next command
``login [USER]``        the user of later commands; by default the super user
``token USER``          creates a delegation token, which later commands name as ``{hmac}``
``$ COMMAND``           a command, perhaps followed by ``| grep PATTERN`` or ``| sort``
``> 'DATA'``            result: a line of its standard output
``sent RECORD``         result: key, value and headers of a record in the topic ``sent``
``exit STATUS``         result: its exit status, unless that is 0
======================  =====================================================================
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable, Iterator
from pathlib import Path

import pabal
from support.clients_world import read

# From the words of a command and its input to its exit status and output.
Tool = Callable[[list[str], bytes], tuple[int, bytes]]

# What differs from run to run: ids of topics and members, tokens, ports, and the current time.
VARYING = re.compile(
    rb"(?:(?<=TopicId: )|(?<=topicId\":\"))[\w-]{22}"
    rb"|[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}(?=\")"
    rb"|(?<=127\.0\.0\.1:)\d+|(?<=:)[12]\d{12}\b"
    rb"|(?<=tokenId : )[\w-]{22}|(?:[\w-]{22} )?[\w+/]{86}==|(?<= )20\d\d-\d\d-\d\dT\d\d:\d\d(?!:)"
)
# The same for values whose length differs too: the metadata log's progress, directories and ids.
STATE_OF_NODES = re.compile(
    rb"(?:(?<=  Epoch: )|(?<=Epoch: {12})|(?<=LeaderId: {15})|(?<=HighWatermark: {10}))\d+"
    rb"|(?<=\"logDir\":\")[^\"]*(?=/broker-)|(?<=Cluster ID: )\S+|(?<=ClusterId: {14})\S+"
    rb"|(?<=roducerId\":)\d+"
    rb"|(?<=\"directoryId\": \")[\w-]{22}|(?<=127\.0\.0\.1 )\d+ *"
)


def replayed(transcript: str, tool: Tool, cluster: pabal.Cluster, folder: Path) -> Iterator[str]:
    """The lines of the transcript, with the results that ``tool`` gives."""
    with cluster.admin() as admin:
        names = {f"id_of_{name}": admin.describe_topic(name).id for name in admin.list_topics()}
    names["folder"] = str(folder)
    given, login = b"", []
    for line in transcript.splitlines():
        kind, _, rest = line.partition(" ")
        if kind in (">", "sent", "exit"):
            continue
        yield line
        if kind == "file":
            name, _, data = rest.partition(" ")
            (folder / name).write_bytes(unescaped(data))
        elif kind == "stdin":
            given = unescaped(rest)
        elif kind == "login":
            login = ["--command-config", str(cluster.client_properties(*rest.split()))]
        elif kind == "token":
            with cluster.admin() as admin:
                names["hmac"] = admin.create_delegation_token(owner=rest).password
        elif kind == "$":
            yield from results(rest.format_map(names), login, given, tool, cluster)
            given = b""


def results(
    line: str, login: list[str], given: bytes, tool: Tool, cluster: pabal.Cluster
) -> Iterator[str]:
    command, *filters = line.split(" | ")
    name, *words = shlex.split(command) + login
    address = ["--bootstrap-server", cluster.bootstrap_servers]
    # kafka-cluster takes the address after its subcommand, the other tools before it.
    words = words + address if name == "kafka-cluster" else address + words
    status, output = tool([name, *words], given)
    output = STATE_OF_NODES.sub(b"*", output)
    if "--describe" in words and name == "kafka-consumer-groups":
        output = without_member_ids(output, cluster)
    lines = VARYING.sub(lambda found: b"*" * len(found[0]), output).splitlines(keepends=True)
    for step in filters:
        if step == "sort":
            lines.sort()
        else:
            lines = [one for one in lines if re.search(shlex.split(step)[1].encode(), one)]
    yield from (f"> {repr(one).removeprefix('b')}" for one in lines)
    if name == "kafka-console-producer":
        yield from (f"sent {one.key!r} {one.value!r} {one.headers}" for one in take_sent(cluster))
    if status:
        yield f"exit {status}"


def without_member_ids(output: bytes, cluster: pabal.Cluster) -> bytes:
    for group in cluster.groups().values():
        for member in group.members:
            output = output.replace(member.id.encode(), b"*" * len(member.id))
    return output


def take_sent(cluster: pabal.Cluster) -> list[pabal.Record]:
    with cluster.admin() as admin, cluster.consumer("sent", auto_offset_reset="earliest") as reader:
        (start,), (end,) = reader.beginning_offsets().values(), reader.end_offsets().values()
        records = read(reader, end - start)
        admin.delete_records({("sent", 0): end})
    return records


def unescaped(text: str) -> bytes:
    return text.encode().decode("unicode_escape").encode("latin-1")
