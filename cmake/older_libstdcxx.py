"""Lets a library that GCC 12 has compiled run with the libstdc++ of GCC 11, as on RHEL 9.

GCC 12 added a second version of ``std::condition_variable::wait``, which differs only for threads
that are cancelled while they wait. RocksDB cancels no threads. It comes compiled
from the system, so the request for that version is changed in the finished file.
"""

import io
import struct
from pathlib import Path

from elftools.elf.elffile import ELFFile
from elftools.elf.hash import ELFHashTable

WAIT = "_ZNSt18condition_variable4waitERSt11unique_lockISt5mutexE"
NEWER, OLDER = "GLIBCXX_3.4.30", "GLIBCXX_3.4.11"


def ask_for_older_wait(path: Path) -> None:
    """Change an ELF file that needs the newer libstdc++ for this one symbol; leave any other."""
    content = bytearray(path.read_bytes())
    if not content.startswith(b"\x7fELF") or NEWER.encode() not in content:
        return
    elf = ELFFile(io.BytesIO(content))
    needs, versions, symbols, names = map(
        elf.get_section_by_name, (".gnu.version_r", ".gnu.version", ".dynsym", ".dynstr")
    )
    need = next(one for _, own in needs.iter_versions() for one in own if one.name == NEWER)
    numbers = [number for (number,) in struct.iter_unpack("=H", versions.data())]
    users = [symbols.get_symbol(at) for at, one in enumerate(numbers) if one == need["vna_other"]]
    if [symbol.name for symbol in users] != [WAIT]:
        return
    hash_at = content.index(struct.pack("=I", need["vna_hash"]), needs["sh_offset"])
    struct.pack_into("=I", content, hash_at, ELFHashTable.elf_hash(OLDER))
    name_at = names["sh_offset"] + need["vna_name"]
    content[name_at : name_at + len(NEWER)] = OLDER.encode()
    path.write_bytes(content)
