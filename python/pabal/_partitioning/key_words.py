"""The words in the drawing of keys: their names, their shares, and why a partition is full."""

import json
import re
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress

from pabal._base.display import percent, printable
from pabal._base.plurals import counted
from pabal._partitioning.filling import Bar, Filling, KeyPart, RankedKey
from pabal._partitioning.key_counts import key_text
from pabal._partitioning.labels import distinct_labels
from pabal._partitioning.ranking import ranking_of_bars
from pabal._partitioning.skew import HOT, is_hot_key

__all__ = ["NAME_COLUMNS", "KeyWords", "key_label", "others_text", "share_text"]

NAME_COLUMNS, _LISTED_COLUMNS = 32, 24
_LONGEST_READ = 2000  # The letters of a key that its label depends on, at each end.
_EVEN = 1.25  # Up to this skew, no key is worth blaming.
# A busy key has these fractions of the even share, and of its partition's largest key.
_BUSY, _COLLIDING = 0.15, 0.3
_MOST_LISTED = 4
_SMALL_SAMPLE = 100  # Records.


class KeyWords:
    """Names the keys of one filling, so that different keys have different names."""

    def __init__(self, filling: Filling) -> None:
        self._filling, self._total = filling, filling.records
        self._ranking = filling.ranking or ranking_of_bars(filling.bars, filling.counts)
        parts = [one.part for one in self._ranking.keys[:1]]
        parts += [*filling.scattered, *(part for bar in filling.bars for part in bar.keys)]
        labels = {part.serialized: _label_of(part) for part in parts}
        uses = Counter(labels.values())
        self._labels = {
            key: key_text(key) if uses[text] > 1 else text for key, text in labels.items()
        }
        self._names: dict[int, dict[str, str]] = {}  # By their width.
        self.whole = "the load" if filling.unit else "all records"
        self._of_all = "of the load" if filling.unit else "of the records"

    def name(self, part: KeyPart, columns: int = NAME_COLUMNS) -> str:
        """Return a key's label. It is wider than asked if only a number would tell it apart."""
        if columns not in self._names:
            self._names[columns] = distinct_labels(self._labels.values(), columns)
        whole = self._labels[part.serialized]
        name = self._names[columns][whole]
        is_numbered = name != whole and re.search(r"#\d+$", name)
        return self.name(part, columns + 2) if is_numbered and columns < NAME_COLUMNS else name

    @property
    def emptiness(self) -> str:
        """What to call a partition without records. It may still get scattered ones."""
        return "no key goes here" if self._filling.scattered_count else "empty"

    def share(self, records: int, bar: Bar) -> str:
        """Return the share that some records of a bar have of all records."""
        return self._share(records, is_estimated=bar.key_count is None and bar.is_read)

    def _share(self, records: int, *, is_estimated: bool) -> str:
        share = records / self._total
        if not is_estimated:
            return share_text(share)
        return f"≈{share:.{0 if share >= 0.0095 else 1}%}" if share >= 0.001 else "<0.1%"

    def is_busy(self, part: KeyPart, bar: Bar) -> bool:
        """Return whether a key is large, both for a partition and beside its bar's largest key."""
        return part.records >= max(2, _BUSY * self._even_share, _COLLIDING * bar.keys[0].records)

    def verdict(self) -> tuple[str, str]:
        """Return why the fullest partition is full, and a sentence with the figures."""
        finding, figures = self._verdict()
        if 0 < self._filling.sample_count < _SMALL_SAMPLE:
            size = counted(self._filling.sample_count, "record")
            figures = f"That is uncertain: the sample has only {size}. {figures}"
        return finding, figures

    def _verdict(self) -> tuple[str, str]:
        filling = self._filling
        bar = max(filling.bars, key=lambda bar: bar.records, default=None)
        if not self._total:
            return "There are no records", ""
        if 2 * filling.scattered_count > self._total:
            share = share_text(filling.scattered_count / self._total)
            return f"For {share} {self._of_all}, no key chooses the partition", self._other_hot(())
        if bar is None or bar.records < max(filling.counts):
            if filling.skew <= HOT:
                return self._evenness(), ""
            fullest = filling.counts.index(max(filling.counts))
            return f"Partition {fullest} is the fullest, but is not drawn", ""
        if len(filling.counts) == 1:
            return f"One partition has {self.whole}", self._largest()
        has_hot_key = bool(bar.keys) and bar.keys[0].records > 1.1 * self._even_share
        if (filling.skew > _EVEN or has_hot_key) and (cause := self._cause(bar)):
            return cause
        if filling.skew > HOT:
            share = share_text(bar.records / self._total)
            is_mixed = bar.is_read and all(2 * part.records < bar.records for part in bar.keys)
            reason = ", but no single key fills it" if is_mixed else ""
            return f"Partition {bar.partition} has {share} {self._of_all}{reason}", self._largest()
        return self._evenness(), self._largest()

    def _evenness(self) -> str:
        subject = "The load is" if self._filling.unit else "The records are"
        return f"{subject} spread {'fairly ' * (self._filling.skew > _EVEN)}evenly"

    @property
    def _even_share(self) -> float:
        return self._total / len(self._filling.counts)

    def _cause(self, bar: Bar) -> tuple[str, str] | None:
        """Returns the verdict if one key or a few explain why the partition is full."""
        largest = max((part.records for part in bar.keys), default=0)
        busy = [part for part in bar.keys if self.is_busy(part, bar)]
        if 2 * sum(part.records for part in busy) < bar.records and largest < self._even_share:
            return None
        if not busy:
            return None
        where, other = f"partition {bar.partition}", self._other_hot(busy)
        # More partitions would separate the keys, but leave the hottest one's partition too full.
        is_hottest = all(
            one.part.records <= largest or _is_same(one.part, busy[0]) for one in self._ranking.keys
        )
        if busy[1:] and not (is_hottest and largest > max(self._even_share, 2.5 * busy[1].records)):
            texts = [
                self._with_share(part, self.share(part.records, bar))
                for part in busy[:_MOST_LISTED]
            ]
            texts += [f"{len(busy) - _MOST_LISTED} more"] * (len(busy) > _MOST_LISTED)
            listed = f"{', '.join(texts[:-1])} and {texts[-1]}"
            return f"{len(busy)} busy keys collide in {where}", f"They are {listed}. {other}"
        part, share = busy[0], self.share(largest, bar)
        if part.serialized is None:
            return f"Records without a key fill {where}", f"They are {share} of all. {other}"
        if self._is_split(part):
            of_all = self._of_all if self._filling.unit else "of all"
            figures = (
                f"Its records there are {share} {of_all}, and it lies in other partitions too."
            )
        else:
            figures = (
                f"It has {share} of {self.whole}. {other or 'More partitions cannot divide a key.'}"
            )
        return f"The {'hot ' * self._is_hot(part)}key {self.name(part)} fills {where}", figures

    def _largest(self) -> str:
        for key in self._ranking.keys[:1]:
            if key.partitions[1:]:
                return f"The key {self.name(key.part)} lies in several partitions."
            if key.part.records > max(1, self._ranking.unread):
                return f"The largest key is {self._located(key)}."
        return ""

    def _other_hot(self, named: Sequence[KeyPart]) -> str:
        """Mentions the hot keys besides those that the verdict has named."""
        ranked, known = self._ranking.keys, {part.serialized for part in named}
        hot = [one for one in ranked if self._is_hot(one.part) and one.part.serialized not in known]
        if not hot:
            return ""
        unread = self._ranking.unread
        if hot[0] == ranked[0] and not hot[0].partitions[1:] and hot[0].part.records > unread:
            return f"The hottest key is {self._located(hot[0])}."
        bound = "At least " * is_hot_key(unread, self._total, len(self._filling.counts))
        return f"{bound}{counted(len(hot), 'other key is', 'other keys are')} hot."

    def _is_split(self, part: KeyPart) -> bool:
        homes = {
            at for one in self._ranking.keys if _is_same(one.part, part) for at in one.partitions
        }
        homes |= {
            bar.partition for bar in self._filling.bars for one in bar.keys if _is_same(one, part)
        }
        return len(homes) > 1

    def _is_hot(self, part: KeyPart) -> bool:
        return is_hot_key(part.records, self._total, len(self._filling.counts))

    def _located(self, key: RankedKey) -> str:
        (partition,) = key.partitions
        share = self._share(key.part.records, is_estimated=partition in self._ranking.estimated)
        where = f", in partition {partition}" * (len(self._filling.counts) > 1)
        return f"{self._with_share(key.part, share)}{where}"

    def _with_share(self, part: KeyPart, share: str) -> str:
        name = self.name(part, _LISTED_COLUMNS)
        name = f"“{name}”" if "," in name else name
        return f"{name} ({share})"


def _is_same(one: KeyPart, other: KeyPart) -> bool:
    return one.serialized == other.serialized


def others_text(bar: Bar, named_count: int) -> str:
    """Return the name of the keys that a bar does not name."""
    if bar.partition < 0:
        return "scattered"
    if not bar.is_read:
        return "keys not read"
    if bar.key_count is None:
        return "others" if named_count else "various keys"
    return counted(bar.key_count - named_count, "other" if named_count else "key", commas=True)


def share_text(share: float) -> str:
    """Return a share with two digits.

    Examples
    --------
    >>> [share_text(share) for share in (0.564, 0.083, 0.0017, 0.00001, 0.999)]
    ['56%', '8.3%', '0.17%', '<0.01%', '>99%']
    """
    if share >= 0.0995 or not share:
        return percent(share)
    return "<0.01%" if share < 0.0001 else f"{share:.{1 if share >= 0.00995 else 2}%}"


def key_label(key: bytes | str | None) -> str:
    r"""Return a key as a person would write it.

    Examples
    --------
    >>> key_label(b'{"from":"JFK","to":"LAX"}'), key_label('{"id":7}'), key_label("tea ")
    ('JFK · LAX', 'id 7', '"tea "')
    >>> key_label(b"\0\0\0\7"), key_label(b"\0\0\0\0\1\x0eguest-7")
    ('0x00000007', '…guest-7')
    """
    if not key:
        return key_text(key)
    data = key.encode(errors="backslashreplace") if isinstance(key, str) else key
    try:
        text = data.decode()
    except UnicodeDecodeError:
        return _binary_label(data)
    if re.search(r"[\x00-\x08\x0e-\x1f]", text):
        return _binary_label(data)
    if text[0] in "[{":
        with suppress(ValueError, RecursionError):
            text = _composite_label(json.loads(text, parse_float=str, parse_int=str)) or text
    if len(text) > 2 * _LONGEST_READ:
        text = text[:_LONGEST_READ] + text[-_LONGEST_READ:]
    return printable(text if text == text.strip() else f'"{text}"')


def _label_of(part: KeyPart) -> str:
    # A serializer's bytes say less than the text or the number that it was given.
    return key_label(str(part.key) if type(part.key) in (str, int) else part.serialized)


def _composite_label(key: dict[str, object] | list[object]) -> str:
    if isinstance(key, dict) and key.keys() == {"schema", "payload"}:  # As Kafka Connect writes it.
        key = key["payload"] if isinstance(key["payload"], dict) else [key["payload"]]
    values = key.values() if isinstance(key, dict) else key
    if any(isinstance(item, dict | list) for item in values):
        return ""
    texts = [item if isinstance(item, str) else json.dumps(item) for item in values]
    return (
        " ".join([*key, *texts]) if isinstance(key, dict) and len(key) == 1 else " · ".join(texts)
    )


def _binary_label(data: bytes) -> str:
    """Returns the text within a format such as Avro, or else hexadecimal digits."""
    data = data[:_LONGEST_READ]
    words = re.findall(rb"[\w .:@/-]{4,}", data)
    if words and 2 * sum(map(len, words)) > len(data) - 5:  # A registry's frame has five bytes.
        return "".join(f"…{word.decode()}" for word in words)
    return f"0x{data.hex()}"
