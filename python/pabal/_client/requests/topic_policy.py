"""Creates pabal's own topics on brokers whose policy limits the settings of topics (KIP-108)."""

import logging
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import suppress

from pabal import errors

__all__ = ["REPLICAS", "create_as_allowed", "create_replicated"]

Config = Mapping[str, object]

REPLICAS = 3

_SEGMENT = "segment.bytes"
_RECORD = "max.message.bytes"
_DEFAULT_RECORD_BYTES = 1 << 20

_log = logging.getLogger("pabal")


def create_replicated(create: Callable[[int], None]) -> None:
    """Call ``create`` with three replicas, or with one for each broker of a smaller cluster."""
    for replicas in range(REPLICAS, 1, -1):
        with suppress(errors.InvalidReplicationFactorError):
            return create(replicas)
    return create(1)


def create_as_allowed(
    create: Callable[[Config], object], name: str, config: Config, chosen: Collection[str] = ()
) -> None:
    """Call ``create(config)``, and again with less tuning while the brokers refuse it.

    The sizes of segments and records are tuning, unless the user has ``chosen`` them. Any other
    setting is needed. A refusal does not name its setting in any fixed form, so each is tried.
    """
    for attempt in _with_less_tuning(config, chosen):
        try:
            create(attempt)
        except (errors.PolicyViolationError, errors.InvalidConfigError) as error:
            refusal = error
            continue
        for setting, level in ((_SEGMENT, logging.INFO), (_RECORD, logging.WARNING)):
            if attempt.get(setting) != config.get(setting):
                _log.log(
                    level,
                    "the brokers refuse %s=%s, so topic %s has %s",
                    *(setting, config[setting], name, attempt.get(setting, "their default")),
                )
        return
    raise refusal


def _with_less_tuning(config: Config, chosen: Collection[str]) -> Iterator[Config]:
    while True:
        yield config
        if _SEGMENT in config and _SEGMENT not in chosen:
            yield _without(config, _SEGMENT)
        if not isinstance(size := config.get(_RECORD), int) or _RECORD in chosen:
            return
        is_useful = size // 2 > _DEFAULT_RECORD_BYTES
        config = {**config, _RECORD: size // 2} if is_useful else _without(config, _RECORD)


def _without(config: Config, setting: str) -> Config:
    return {name: value for name, value in config.items() if name != setting}
