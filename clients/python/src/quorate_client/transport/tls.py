"""`Tls`: certificates, and advice when a handshake fails."""

from __future__ import annotations

import os
import ssl
import sys
import tempfile
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import TypeAlias

from quorate_client.address import Address
from quorate_client.text import to_utf8

Pem: TypeAlias = "str | os.PathLike[str] | bytes"
"""The path of a PEM file, or its content."""

ROOTS_VARIABLE = "GRPC_DEFAULT_SSL_ROOTS_FILE_PATH"
"""The environment variable by which gRPC libraries get other CAs than those of the system."""

WRONG_NAME = frozenset({62, 64})
"""OpenSSL's codes for a certificate with another host name or IP address."""


@dataclass(frozen=True)
class Tls:
    """The certificates of a client. Files are read again for each connection, so they can be replaced meanwhile."""

    ca: Pem | None = None
    cert: Pem | None = None
    key: Pem | None = None
    server_name: str | None = None

    def context(self) -> ssl.SSLContext:
        """Raises `OSError` if a file cannot be read or used."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.set_alpn_protocols(["h2"])
        context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # `ca` can be an intermediate certificate
        ca = self.ca if self.ca is not None else os.environ.get(ROOTS_VARIABLE) or None
        try:
            if self.cert is not None and self.key is not None:
                _load_identity(context, _read(self.cert) + b"\n" + _read(self.key))
            if ca is None:
                context.load_default_certs()
            else:
                context.load_verify_locations(cadata=_read(ca).decode("ascii", errors="ignore"))
        except ssl.SSLError as error:
            raise OSError(f"the certificates (`ca`, `cert`, `key`) cannot be used: {error}") from None
        return context

    def name_of(self, address: Address) -> str:
        """Returns the name that the server's certificate must have. Like an address, `server_name` can have a port."""
        name = self.server_name or address.host
        if name.startswith("["):
            return name[1:].partition("]")[0]
        return name.partition(":")[0] if name.count(":") == 1 else name

    def __repr__(self) -> str:
        return "Tls"  # without keys


def _read(pem: Pem) -> bytes:
    content = pem if isinstance(pem, bytes) else Path(pem).read_bytes()
    if not content:
        raise OSError(f"{pem!r} is empty")
    return to_utf8(content)


def _load_identity(context: ssl.SSLContext, certificate_and_key: bytes) -> None:
    """The module `ssl` reads keys only from files. On Linux, this file is only in memory."""
    with ExitStack() as stack:
        if sys.platform == "linux" and hasattr(os, "memfd_create") and Path("/proc/self/fd").exists():
            descriptor = os.memfd_create("quorate-key")
            stack.callback(os.close, descriptor)
            file = Path(f"/proc/self/fd/{descriptor}")
        else:
            file = Path(stack.enter_context(tempfile.TemporaryDirectory()), "identity.pem")  # only for this user
        file.write_bytes(certificate_and_key)
        context.load_cert_chain(file, password="")  # without a password, OpenSSL would ask on the terminal


def explain(error: Exception) -> str:
    """Returns advice for an error of TLS, or the text of another error."""
    if isinstance(error, ssl.SSLCertVerificationError):
        if error.verify_code in WRONG_NAME:
            advice = "use that name in the address, or set it (`server_name`)"
            return f"the server's certificate is for another name: {advice}"
        return f"the server's certificate is not trusted ({error.verify_message}): set the CA of the servers (`ca`)"
    reason = (getattr(error, "reason", None) or "") if isinstance(error, ssl.SSLError) else ""
    if reason in ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE"):
        return "the server does not use TLS: write its address without https://"
    if "ALERT" in reason:
        advice = "it may require a certificate of this client, from a CA that it trusts (`cert`, `key`)"
        return f"the server has rejected the TLS connection ({reason}): {advice}"
    return getattr(error, "strerror", None) or str(error)
