"""The values of the option ``like_kafka``: True, False, or the release of Kafka to imitate."""

import re

lazy from pabal.config import BROKER

__all__ = ["RELEASE_SETTING", "checked_like_kafka", "is_release_word", "like_kafka_of", "within"]


RELEASE_SETTING = "pabal.like.kafka"

_NUMBER = re.compile(r"v?(\d+)(?:\.(\d+|x)(?:\.(?:\d+|x))?)?", re.ASCII)
_TRUTH_VALUES = {
    **dict.fromkeys(("true", "yes", "on", "t", "y", "1"), True),
    **dict.fromkeys(("false", "no", "off", "f", "n", "0"), False),
}


def checked_like_kafka(value: object) -> bool | str:
    """Return ``value`` if the option can have it.

    Raises
    ------
    TypeError
        If it is neither a truth value nor a string with a number.
    ValueError
        If that release is not imitated.

    Examples
    --------
    >>> checked_like_kafka("3.7")
    '3.7'
    >>> checked_like_kafka("3.7.1")
    Traceback (most recent call last):
        ...
    ValueError: like_kafka must be a minor release, got '3.7.1': write "3.7"
    """
    if isinstance(value, bool):
        return value
    if isinstance(value, float):  # As a number, 3.10 would be 3.1.
        raise TypeError(f'like_kafka must be a string to name a release: write "{value}"')
    if isinstance(value, str) and "," in value and is_release_word(value):
        raise ValueError(f"like_kafka must be one release, got {value!r}: make a run for each")
    if not isinstance(value, str) or not (number := _NUMBER.fullmatch(value)):
        raise TypeError(
            f"like_kafka must be True or False, got {value!r}; to imitate a release of Kafka, "
            'give its number, such as "3.7"'
        )
    releases = BROKER[RELEASE_SETTING].allowed
    if value in releases:
        return value
    if (minor := f"{number[1]}.{number[2]}") in releases:
        raise ValueError(f'like_kafka must be a minor release, got {value!r}: write "{minor}"')
    message = f"like_kafka must be one of the releases {', '.join(releases)}, got {value!r}"
    if (of_confluent := f"{int(number[1]) - 4}.{number[2]}") in releases:
        message += f"; Confluent Platform {minor} has Kafka {of_confluent}"
    raise ValueError(message)


def within[T](outer: T, inner: T) -> T:
    """Return the value that holds if ``inner`` overrides ``outer``: True keeps an outer release.

    Examples
    --------
    >>> within("3.7", True), within("3.7", False), within(False, True)
    ('3.7', False, True)
    """
    return (outer or inner) if inner is True else inner


def like_kafka_of(word: str) -> bool | str:
    """Return the value that a command line or an ini file spells as ``word``.

    Examples
    --------
    >>> like_kafka_of("true"), like_kafka_of('"4.0"')
    (True, '4.0')
    """
    word = word.strip().strip("\"'")  # An ini file keeps the quotes that TOML needs.
    return checked_like_kafka(_TRUTH_VALUES.get(word.lower(), word))


def is_release_word(word: str) -> bool:
    """Return whether the word behind the option is its value, and not a path or a command.

    Examples
    --------
    >>> is_release_word("3.10"), is_release_word("tests")
    (True, False)
    """
    return word[:1].isdigit() and "." in word and all(map(_NUMBER.fullmatch, word.split(",")))
