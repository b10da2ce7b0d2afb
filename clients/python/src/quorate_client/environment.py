"""The options of a client from the environment variables of the command line: see `Client.from_env`."""

import os
from collections.abc import Callable
from typing import Any

from quorate_client.address import DEFAULT_ADDRESS, Address
from quorate_client.credentials import check_tenant, check_token
from quorate_client.errors import QuorateError
from quorate_client.text import describe, read_secret
from quorate_client.token_file import TokenFile


def complete(addresses: Any = None, **options: Any) -> dict[str, Any]:
    """Adds the options that the caller has not given. A variable that is overruled is not checked."""

    def take(option: str, variable: str, parse: Callable[[str], object]) -> None:
        if option not in options and (value := os.environ.get(variable)):
            try:
                options[option] = parse(value)
            except (OSError, QuorateError) as error:
                raise QuorateError("BAD_ARGUMENTS", f"cannot use {variable}: {describe(error)}") from None

    for option, variable, parse in _CREDENTIALS:
        if options.keys().isdisjoint({"password", "token_file", "token"}):
            take(option, variable, parse)
    take("tenant", "QUORATE_TENANT", check_tenant)
    take("ca", "QUORATE_CA", _existing)
    take("cert", "QUORATE_CERT", _existing)
    take("key", "QUORATE_KEY", _existing)
    take("server_name", "QUORATE_SERVER_NAME", str)
    if (options.get("cert") is None) != (options.get("key") is None):
        raise QuorateError("BAD_ARGUMENTS", "a client certificate needs both QUORATE_CERT and QUORATE_KEY")

    # For the command line, unlike `Client`, the server's name alone turns TLS on. So each address gets its scheme.
    has_tls = any(options.get(option) is not None for option in ("ca", "cert", "server_name"))

    def with_schemes(texts: Any) -> list[str]:
        return [str(each) if each.has_tls else f"http://{each}" for each in Address.parse_all(texts, has_tls)]

    if addresses is None:
        take("addresses", "QUORATE_SERVER", with_schemes)
    return {"addresses": with_schemes(DEFAULT_ADDRESS if addresses is None else addresses), **options}


def _existing(path: str) -> str:
    os.stat(path)
    return path


def _read_password(path: str) -> tuple[str, str]:
    name, separator, password = read_secret(path).rstrip("\r\n").partition(":")
    if not separator:
        raise OSError("the file must contain NAME:PASSWORD")
    return name, password


_CREDENTIALS: tuple[tuple[str, str, Callable[[str], object]], ...] = (
    ("password", "QUORATE_PASSWORD_FILE", _read_password),
    ("token", "QUORATE_TOKEN_FILE", lambda path: TokenFile(path, "QUORATE_TOKEN_FILE")),
    ("token", "QUORATE_TOKEN", check_token),
)
"""In the order of their precedence."""
