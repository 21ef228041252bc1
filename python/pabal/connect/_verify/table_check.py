"""The verification of one copy: its comparison, its repair, and the result."""

from collections import Counter
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass

from pabal._base.real_time import attempts, monotonic
from pabal._rows.json_values import to_json
from pabal.connect._api import ConfigError
from pabal.connect._sources.snapshot_schedule import ALTERED, Postponed
from pabal.connect._verify.comparing import Findings, compare
from pabal.connect._verify.data_path import Flow
from pabal.connect._verify.report import Difference, Kind, TableResult
from pabal.connect._verify.source_tables import Original, find_originals
from pabal.connect._verify.table_pair import Pair

_MAX_REPAIRED_KEYS = 10_000  # With more, the whole table is sent.
_REQUEST_BYTES = 150_000  # Of keys. A longer request would have the whole table sent too.
_PAUSE_SECONDS = 0.1, 5.0  # Between the attempts to read a table: at first, and at most.


@dataclass
class Examination:
    """Fills in ``result``, which keeps what was found so far if an error is raised."""

    original: Original
    flow: Flow
    result: TableResult
    max_rows: int
    progress: Callable[[str], None]

    def run(self, *, repair: bool) -> None:
        """Compare. With ``repair``, have rows sent again for as long as that helps."""
        result = self.result
        with ExitStack() as stack:
            pair, findings = self._compare(stack)
            while repair and result.result == "different":
                before = sum(result.counts.values())
                self._send_again(pair, findings)
                pair, findings = self._compare(stack)
                if (gone := before - sum(result.counts.values())) <= 0:
                    break
                result.repaired += gone

    def _compare(self, stack: ExitStack) -> tuple[Pair, Findings]:
        """Compare, and start over if the table or its copy was altered meanwhile."""
        flow, reason = self.flow, ALTERED
        pair = Pair(self.original, flow.sink.instance(), self.progress)
        for _ in attempts(monotonic() + flow.timeout, *_PAUSE_SECONDS):
            try:
                findings = compare(pair, flow)
            except Postponed as postponed:
                reason = str(postponed)
                self.progress(f"{self.original.name} waits for {reason}")
                pair = self._current_pair(stack)
                continue
            current = self._current_pair(stack) if findings.differences else pair
            if current.has_columns_of(pair):
                self._describe(current, findings)
                return current, findings
            pair = current
        raise TimeoutError(f"it has waited in vain for {reason}")

    def _current_pair(self, stack: ExitStack) -> Pair:
        stack.close()
        originals = {one.name: one for one in find_originals(self.flow.source, stack).tables}
        if self.original.name not in originals:
            raise ConfigError("the table was dropped or renamed meanwhile")
        self.original = originals[self.original.name]
        return Pair(self.original, self.flow.sink.instance(), self.progress)

    def _describe(self, pair: Pair, findings: Findings) -> None:
        result, counts = self.result, Counter[Kind]()
        for difference in findings.differences:
            counts[difference.kind] += difference.count
        result.rows, result.is_complete = findings.rows, findings.is_complete
        result.counts = dict(sorted(counts.items()))
        result.differences = sorted(findings.differences, key=_order)[: self.max_rows]
        result.notes = pair.gaps() + self.flow.obstacles(self.original.name) if counts else []

    def _send_again(self, pair: Pair, findings: Findings) -> None:
        flow, source, table = self.flow, self.flow.source.name, self.original.name
        if not pair.key or set(pair.key) != set(self.original.key):
            raise ConfigError("not repaired: that needs the same key in the table and its copy")
        differences = findings.differences
        self.progress(f"repairing {table}")
        if len(differences) > _MAX_REPAIRED_KEYS or not findings.is_complete:
            flow.send_again(table, None)
            # The source knows nothing of rows that only the copy has.
            differences = [one for one in differences if one.kind == "extra"]
        keys = [one.key for one in differences]
        step = _REQUEST_BYTES // max((len(to_json(key)) + 1 for key in keys), default=1) or 1
        for start in range(0, len(keys), step):
            flow.send_again(table, keys[start : start + step])
        if flow.connectors.status(source).state != "RUNNING":
            raise ConfigError(f"not repaired yet: connector {source} sends the rows when it runs")


def _order(difference: Difference) -> tuple[object, ...]:
    """Sort by key, numbers as such, and put the rows last of which nothing is known."""
    key = [(one, "") if isinstance(one, int) else (0, str(one)) for one in difference.key.values()]
    return difference.kind == "changing", key
