"""The options for `HttpSettings`. Secrets have none, because ``ps`` would show them."""

from argparse import ArgumentParser, Namespace

from pabal._http.settings import HTTP

__all__ = ["add_http_options", "http_options"]

_HELP = {
    "http_token_file": "a file with a bearer token on each line",
    "http_password_file": "a file with lines USER=PASSWORD",
    "http_certificate_file": "this program's certificate, as PEM; turns on TLS in a server",
    "http_key_file": "the certificate's private key, unless it is in the same file",
    "http_ca_file": "the authorities that the other side's certificate must come from",
    "http_client_auth": "whether a server demands a certificate of its clients",
    "http_min_tls_version": "the oldest version of TLS to accept; default: TLSv1.2",
}


def add_http_options(parser: ArgumentParser, *, client_of: str | None = None) -> None:
    """Add the options to a command that serves HTTP or sends requests.

    ``client_of`` names a foreign server, which does not get the secrets of the environment.
    """
    variables = (
        "Also read from $PABAL_HTTP_TOKEN_FILE and so on, as are $PABAL_HTTP_TOKEN, "
        "$PABAL_HTTP_USERNAME, $PABAL_HTTP_PASSWORD and $PABAL_HTTP_KEY_PASSWORD."
    )
    title = f"login and TLS for {client_of or 'HTTP'}"
    group = parser.add_argument_group(title, None if client_of else variables)
    for name, text in _HELP.items():
        if client_of and name == "http_client_auth":
            continue
        option, choices = f"--{name.replace('_', '-')}", HTTP[name].choices or None
        group.add_argument(option, choices=choices, metavar=None if choices else "FILE", help=text)
    if not client_of:
        group.add_argument(
            "--http-open",
            action="store_const",
            const=True,
            help="let a server's port be open to all who reach it, where it would need a login",
        )


def http_options(options: Namespace) -> dict[str, str | bool]:
    """Return the settings that the command line gives."""
    return {name: value for name in HTTP if (value := getattr(options, name, None)) is not None}
