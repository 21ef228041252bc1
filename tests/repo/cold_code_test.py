"""Checks in the linked core that no record passes through code that is optimized lightly.

See docs/decisions/0030-cold-code-is-named-and-linked-last.md.
"""

import re
import subprocess
from bisect import bisect_right
from functools import cache
from pathlib import Path

import pytest

from support.built import BUILD, needs_build

pytestmark = needs_build

MESSAGES = Path(__file__).parents[2] / "cpp" / "schema" / "messages"
CORE = BUILD / "cpp" / "embedded" / "pabal.map"
EXTENSION = BUILD / "cpp" / "bindings" / "_core.map"

# The functions that handle records, besides the handlers of the APIs that carry some.
HOT = re.compile(
    r"pabal::(columns::|log::(?!LogCopy)|record::|replication::|streams::\w*(Task|Stage|State)::"
    r"|broker::(Access|Connection|Dispatch::run_row|Usage)\b|runtime::(Fetcher|Partition)::"
    r"|client::(Consumer|FetchedRecords|Producer|RecordAccumulator)::|application::Worker::"
    r"|broker::shard_of_|wire::(de|en)code\(.*(Produce|Fetch)Re)"
)
# The cold functions that these may call, each for something else than a record.
ALLOWED = re.compile(
    r"pabal::(security::(JsonObject|Settings|TlsContext::make|path_in|unsecured_token)"  # Logins.
    r"|security::(ClientRenewal::refresh|expiry_of)"  # The same, for their files and tokens.
    r"|kerberos::"  # The same, with Kerberos.
    r"|broker::Security::want_new_keys"  # A login with an unknown key.
    r"|broker::Imitation::"  # A cluster for tests answers as an older Kafka.
    r"|client::(list_brokers|lists_address)"  # A client checks on a broker that is silent.
    r"|controller::Electable::"  # A follower joins the in-sync replicas.
    r"|group::check_share_member_id"  # A share session begins.
    r"|group::ShareGroup::time_to_reconnect"  # A connection ends.
    # The coordinator's upkeep of its groups. g++ resolves these virtual calls.
    r"|group::(Share|Streams)Group::(abandon|deadline|elapsed|memory_bytes|metadata_changed"
    r"|snapshot|state|subscribes)\("
    r"|log::SegmentRewrite::|runtime::set_aside"  # Repairs, and unclean elections.
    r"|runtime::answer_repair"  # Another replica asks for a range that it has lost.
    r"|metadata::TopicLink::refusal"  # The error for a write to a copy.
    r"|runtime::ControllerLink::catch_up"  # Before a request to the controller.
    r"|runtime::Quorum::fetch)"  # A Fetch of the metadata log.
    r"|void std::__detail::__to_chars_10_impl"  # Within the C++ library, for a huge float.
)


class Binary:
    """A linked file, and the object that each of its functions came from."""

    def __init__(self, link_map):
        assert link_map.exists(), f"{link_map} is missing; `make build` writes it"
        text = link_map.read_text(encoding="utf-8")
        self.path = BUILD / re.search(r"^OUTPUT\((\S+) ", text, re.MULTILINE)[1]
        self.objects = re.findall(r"^LOAD (\S+\.dir/\S+\.o)$", text, re.MULTILINE)
        linked = text.partition("Linker script and memory map")[2]
        found = re.findall(r"^ \.text\S*\s+0x(\w+) +0x\w*[1-9a-f]\w* (\S+)$", linked, re.MULTILINE)
        self._sections = sorted((int(start, 16), is_cold(source)) for start, source in found)

    def is_cold_at(self, address):
        return self._sections[bisect_right(self._sections, (address, True)) - 1][1]


binary_of = cache(Binary)


def is_cold(source):
    return "_cold.dir/" in source


def output(*command):
    return subprocess.check_output(command, text=True)


def functions(path, kinds="TtW", *options):
    """Pairs of address and name."""
    lines = (line.split(" ", 2) for line in output("nm", *options, path).splitlines())
    return [(int(words[0], 16), words[2]) for words in lines if words[0] and words[1] in kinds]


def disassembled(path):
    """The instructions of each function, by its address."""
    code = output("objdump", "--disassemble", "--no-show-raw-insn", "--section=.text", path)
    parts = (part.partition(">:\n") for part in code.split("\n\n"))
    return {int(label.split()[0], 16): body for label, is_function, body in parts if is_function}


def callees(instructions):
    """The addresses that a function calls, jumps to or passes on."""
    targets = (line.split()[-2:] for line in instructions.splitlines() if line.endswith(">"))
    return {int(address, 16) for address, name in targets if "+" not in name}


def handlers_with_records():
    """Returns the handlers of the clients' APIs whose messages have a field of records."""
    tables = {path.stem: path.read_text(encoding="utf-8") for path in MESSAGES.glob("[0-9]*.api")}
    return tuple(
        f"pabal::broker::handle_{name.partition('_')[2]}("
        for name, table in tables.items()
        if re.search(r"^ +\w+ +records\??(\s|$)", table, re.MULTILINE)
        and "listeners controller " not in table
    )


@pytest.mark.parametrize("link_map", [CORE, EXTENSION], ids=["core", "extension"])
def test_no_inline_function_of_hot_code_comes_from_a_cold_object(link_map):
    binary = binary_of(link_map)
    hot = [BUILD / source for source in binary.objects if not is_cold(source)]
    assert 0 < len(hot) < len(binary.objects)
    inline = {name for source in hot for _, name in functions(source, "W")}
    linked = [(address, name) for address, name in functions(binary.path) if name in inline]
    assert linked
    assert [name for address, name in linked if binary.is_cold_at(address)] == []


def test_records_reach_no_cold_function():
    binary = binary_of(CORE)
    names = dict(functions(binary.path, "TtW", "-C"))
    handlers = handlers_with_records()
    assert {"pabal::broker::handle_produce(", "pabal::broker::handle_fetch("} <= set(handlers)
    # Not the inline functions of these classes: some of them are used by cold code alone.
    own = {name for path in binary.objects for _, name in functions(BUILD / path, "T", "-C")}
    roots = {name for name in own if name.startswith(handlers) or HOT.match(name)}
    callers = {address: "a record" for address, name in names.items() if name in roots}
    code, waiting, leaks = disassembled(binary.path), list(callers), []
    while waiting:
        address = waiting.pop()
        name = names[address]
        if binary.is_cold_at(address):
            leaks += [] if ALLOWED.match(name) else [f"{callers[address]} -> {name}"]
            continue
        for callee in callees(code.get(address, "")):
            if callee in code and callee not in callers:
                callers[callee] = name
                waiting.append(callee)
    assert len(callers) > len(roots), "no call was found in the output of objdump"
    assert not leaks, "\n".join(leaks)


def test_the_messages_of_running_clients_are_not_cold():
    binary = binary_of(CORE)
    codecs = (
        re.match(r"pabal::wire::(?:de|en)code\(.*::(\w+)Re(?:quest|sponse)\b", name)
        for address, name in functions(binary.path, "Tt", "-C")
        if binary.is_cold_at(address)
    )
    cold_apis = {codec[1] for codec in codecs if codec}
    assert "CreateTopics" in cold_apis
    frequent = re.compile("Acknowledge|Commit|Fetch|Heartbeat|InitProducerId|Metadata|Produce$|Txn")
    assert list(filter(frequent.search, cold_apis)) == []


def test_no_function_has_grown_huge_by_inlining():
    """One such function takes minutes to compile."""
    listing = output("nm", "-S", "-C", binary_of(CORE).path, binary_of(EXTENSION).path)
    sizes = re.findall(r"^\w+ (\w+) [TtW] (.+)", listing, re.MULTILINE)
    assert sizes
    assert [name for size, name in sizes if int(size, 16) > 100_000] == []


def test_only_the_simulator_can_switch_the_probes_on():
    def can_begin(path):
        return "pabal::probe::begin(" in output("nm", "--demangle", path)

    assert can_begin(BUILD / "bin" / "pabal-sim")
    installed = (binary_of(CORE).path, binary_of(EXTENSION).path, BUILD / "bin" / "pabal-server")
    assert [path for path in installed if can_begin(path)] == []
