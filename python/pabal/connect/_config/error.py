"""The error for wrong settings, which `api` offers to connectors."""


class ConfigError(ValueError):
    """An error that needs a person: wrong settings, or a source that has lost changes.

    It is the only error that ends a task. The worker retries after all others.
    """

    __module__ = "pabal.connect"


class TopicRefused(ConfigError):
    """The records of one topic cannot be written. A database source goes on with its others."""
