"""What the pages show of a row: its medians and ratios, and the version that was measured."""

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from statistics import median

from benchmarks.report import number
from benchmarks.summary.turns import PABAL, WARM_SHARE, Run, compiler_share

AHEAD, BEHIND, INCONCLUSIVE = "ahead", "behind", "inconclusive"
MARKS = {BEHIND: " ▼", INCONCLUSIVE: " ≈"}
MARGIN = 1.1  # Two runs of the same program differ by about this factor.
# The fields of `Run` that are compared with the peer's. Only in the first is more better.
LABELS = {
    "rate": "throughput",
    "cost": "processor time",
    "p50": "p50",
    "p99": "p99",
    "p999": "p99.9",
    "milliseconds": "time",
    "megabytes": "memory",
}


@dataclass(frozen=True)
class Figure:
    """The median of pabal's runs, and what it is compared with."""

    own: float = 0
    other: float = 0
    ratios: Sequence[float] = ()  # Pabal's figure divided by the other: least, median, greatest.
    verdict: str = ""  # Empty unless the other figure is the peer's.

    @property
    def ratio(self) -> str:
        """The median ratio."""
        return _short(self.ratios[1])

    @property
    def marked(self) -> str:
        """The median ratio with its verdict; empty if there is none."""
        return f"**{self.ratio}**{MARKS.get(self.verdict, '')}" if self.ratios else ""

    @property
    def ranged(self) -> str:
        """The same with the range of the ratios."""
        if not self.ratios:
            return ""
        return f"{self.marked} ({_short(self.ratios[0])} - {_short(self.ratios[2])})"


@dataclass(frozen=True)
class Result:
    """One measurement of a row."""

    name: str
    version: str
    conditions: str  # The machine, and the versions of other programs.
    count: int
    peer: str
    compiler_share: float  # Of the peer's processor time.
    figures: Mapping[str, Figure]  # By the keys of `LABELS` and of `Run.controls`.

    def __getitem__(self, name: str) -> Figure:
        return self.figures.get(name, Figure())

    @property
    def is_cold(self) -> bool:
        """Whether the peer is a JVM that was not warm."""
        return self.compiler_share >= WARM_SHARE

    def line(self) -> str:
        """The row as it is printed while the others are measured."""
        parts = [
            f"{LABELS.get(name, name)} {number(figure.own or figure.other)} {figure.ranged}".strip()
            for name, figure in self.figures.items()
        ]
        parts += [f"compiler {percent(self.compiler_share)}"] * bool(self.compiler_share)
        beside = f", beside {self.peer}" if self.peer else ""
        return f"{self.name}{beside}: {', '.join(parts).replace('**', '')}"


def _short(ratio: float) -> str:
    return f"{ratio:.2f}" if 0.1 <= ratio < 10 else f"{ratio:.3f}" if ratio < 1 else f"{ratio:.0f}"


def percent(share: float) -> str:
    """The compiler's share, with a mark if the JVM was not warm."""
    return f"{share:.1%}" + " †" * (share >= WARM_SHARE)


def _rounded(value: float) -> float:
    return float(f"{value:g}")


def _verdict(gains: Sequence[float]) -> str:
    """All pairs must agree, and the median must be clear."""
    if min(gains) > 1 and median(gains) >= MARGIN:
        return AHEAD
    return BEHIND if max(gains) < 1 and median(gains) <= 1 / MARGIN else INCONCLUSIVE


def _ratios(own: Sequence[float], other: Sequence[float]) -> list[float]:
    ratios = [ours / theirs for ours, theirs in zip(own, other, strict=True)]
    return [_rounded(pick(ratios)) for pick in (min, median, max)]


def _beside_peer(name: str, runs: Sequence[Run], peers: Sequence[Run]) -> Figure:
    own, other = ([getattr(run, name) for run in side] for side in (runs, peers))
    if not other:
        return Figure(_rounded(median(own)))
    ratios = _ratios(own, other)
    verdict = _verdict(ratios if name == "rate" else [1 / ratio for ratio in ratios])
    return Figure(_rounded(median(own)), _rounded(median(other)), ratios, verdict)


def _beside_control(name: str, runs: Sequence[Run]) -> Figure:
    own, other = zip(*(run.controls[name] for run in runs), strict=True)
    ratios = _ratios(own, other) if all(own) else ()
    return Figure(other=_rounded(median(other)), ratios=ratios)


def reduced(
    name: str, sides: Mapping[str, Sequence[Run]], count: int, version: str, conditions: str
) -> Result:
    """Returns the result of these runs. Runs with the same index are a pair."""
    peer = next((side for side in sides if side != PABAL), "")
    runs, peers = sides[PABAL], sides.get(peer, ())
    figures = {one: _beside_peer(one, runs, peers) for one in LABELS if getattr(runs[0], one)}
    figures |= {one: _beside_control(one, runs) for one in runs[0].controls}
    return Result(name, version, conditions, count, peer, _rounded(compiler_share(peers)), figures)


def load(path: Path) -> dict[str, Result]:
    """Returns the results of a file by their names; none if there is no such file."""
    results = {}
    for line in path.read_text(encoding="utf-8").splitlines() if path.exists() else ():
        row = json.loads(line)
        row["figures"] = {name: Figure(**fields) for name, fields in row["figures"].items()}
        results[row["name"]] = Result(**row)
    return results


def save(path: Path, results: Iterable[Result]) -> None:
    """Writes a line of JSON for each result."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text("".join(f"{json.dumps(asdict(one))}\n" for one in results), encoding="utf-8")
