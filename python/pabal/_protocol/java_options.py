"""The two options in ``$KAFKA_OPTS`` by which Kafka's installations name their files for logins."""

from collections.abc import Mapping

__all__ = ["JAAS_FILE", "KERBEROS_FILE", "java_option"]

JAAS_FILE = "java.security.auth.login.config"
KERBEROS_FILE = "java.security.krb5.conf"


def java_option(name: str, environment: Mapping[str, str]) -> str | None:
    """Return the path that a ``-D`` option in ``$KAFKA_OPTS`` has; None if it is not there.

    Examples
    --------
    >>> java_option(KERBEROS_FILE, {"KAFKA_OPTS": "-Xmx1g -Djava.security.krb5.conf=/etc/k.conf"})
    '/etc/k.conf'
    """
    options = dict(word.partition("=")[::2] for word in environment.get("KAFKA_OPTS", "").split())
    return options.get(f"-D{name}", "").removeprefix("=").removeprefix("file:") or None
