"""`Address`: where a server listens, and whether others can read the connection."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable
from dataclasses import dataclass
from functools import cached_property

from quorate_client.errors import QuorateError

DEFAULT_ADDRESS = "127.0.0.1:7181"


@dataclass(frozen=True)
class Address:
    """The address of a server: `host:port`."""

    text: str
    has_tls: bool

    @classmethod
    def parse(cls, text: str, *, default_tls: bool = False) -> Address:
        """Parses `host:port`, `http://host:port` or `https://host:port`. `default_tls` is for the first form."""
        scheme, separator, rest = text.strip().rpartition("://")
        if scheme not in ("http", "https") and separator:
            raise QuorateError(
                "BAD_ARGUMENTS", f"{text}: unknown scheme: write host:port, or https://host:port for TLS"
            )
        host_and_port = rest.rstrip("/")
        host, _, port = host_and_port.rpartition(":")
        if not host or not port.isascii() or not port.isdecimal() or len(port) > 5 or int(port) > 65_535:
            advice = "write host:port, for example 127.0.0.1:7181"
            raise QuorateError("BAD_ARGUMENTS", f"{text!r} is not an address: {advice}")
        return cls(host_and_port, scheme == "https" if separator else default_tls)

    @classmethod
    def parse_all(cls, addresses: str | Iterable[str], default_tls: bool) -> list[Address]:
        """Parses a list, or text with commas between the addresses."""
        texts = addresses.split(",") if isinstance(addresses, str) else addresses
        return [cls.parse(text, default_tls=default_tls) for text in texts]

    @property
    def host(self) -> str:
        """The name or IP address, without brackets."""
        return self.text.rpartition(":")[0].removeprefix("[").removesuffix("]")

    @property
    def port(self) -> int:
        return int(self.text.rpartition(":")[2])

    @property
    def authority(self) -> str:
        """Host and port as in a URL."""
        return f"[{self.host.partition('%')[0]}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    @cached_property
    def is_private(self) -> bool:
        """Whether no other host can read the connection."""
        return self.has_tls or self._is_loopback

    @property
    def _is_loopback(self) -> bool:
        try:
            address = ipaddress.ip_address(self.host)
        except ValueError:
            return self.host.lower() == "localhost"
        mapped = address.ipv4_mapped if isinstance(address, ipaddress.IPv6Address) else None
        return (mapped or address).is_loopback

    def __str__(self) -> str:
        return f"https://{self.text}" if self.has_tls else self.text
