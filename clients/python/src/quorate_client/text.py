"""Files that people save: tokens, passwords, certificates. They are UTF-8, or UTF-16 with a byte order mark."""

import codecs

from quorate_client.errors import QuorateError

SECRET_BYTES_MAX = 64 * 1024
"""No token is as long, even in UTF-16, so a large file is rejected without filling the memory."""


def to_utf8(content: bytes) -> bytes:
    """Converts what a byte order mark declares as UTF-16, and removes the mark. Other content stays.

    Raises `OSError`, which does not show the content.
    """
    try:
        if content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
            content = content.decode("utf-16").encode()
    except UnicodeError:
        raise OSError("it is damaged UTF-16: save the file as UTF-8") from None
    if b"\0" in content:  # probably UTF-16 without a mark
        raise OSError("it contains a zero byte: save the file as UTF-8")
    return content.removeprefix(codecs.BOM_UTF8)


def read_secret(path: str) -> str:
    """Returns the text of a small file. Raises `OSError`, which does not show the content."""
    with open(path, "rb") as file:
        content = to_utf8(file.read(SECRET_BYTES_MAX))
    try:
        return content.decode()
    except UnicodeError:
        raise OSError("it is not in UTF-8: save the file as UTF-8") from None


def describe(error: OSError | QuorateError) -> str:
    """Says why a file is unusable. Omits its name, which is the secret itself if someone has confused two settings."""
    return error.message if isinstance(error, QuorateError) else error.strerror or str(error)
