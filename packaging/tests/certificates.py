"""Certificates for tests, in files with the names that cert-manager gives them."""

import subprocess
from collections.abc import Iterable
from pathlib import Path


def create_certificates(directory: Path, hosts: Iterable[str]) -> Path:
    """Creates a CA, and one certificate for all the hosts."""
    directory.mkdir()
    names = ",".join(f"DNS:{host}" for host in hosts)
    new_key = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
    authority = ["-subj", "/CN=authority", "-keyout", "ca.key", "-out", "ca.crt"]
    authority += ["-addext", "keyUsage=critical,keyCertSign"]
    server = ["-subj", "/CN=server", "-keyout", "tls.key", "-out", "tls.crt", "-CA", "ca.crt", "-CAkey", "ca.key"]
    extensions = ["-addext", f"subjectAltName={names}", "-addext", "basicConstraints=critical,CA:FALSE"]
    for arguments in authority, server + extensions:
        subprocess.run([*new_key, *arguments], cwd=directory, check=True, capture_output=True)
    return directory
