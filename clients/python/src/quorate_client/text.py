"""Files that people save: tokens, passwords, certificates. On Windows they may have a byte order mark, or be UTF-16."""

import codecs

from quorate_client.errors import QuorateError

SECRET_BYTES_MAX = 64 * 1024
"""No token is as long, even in UTF-16, so a large file is rejected without filling the memory."""


def to_utf8(content: bytes) -> bytes:
    """Converts UTF-16, and removes the mark. Other content stays. Raises `OSError`, which does not show the content."""
    try:
        # Without a mark, the zero byte in the first character shows UTF-16.
        if content.startswith((codecs.BOM_UTF16_BE, b"\0")):
            content = content.decode("utf-16-be").encode()
        elif content.startswith(codecs.BOM_UTF16_LE) or content[1:2] == b"\0":
            content = content.decode("utf-16-le").encode()
    except UnicodeError:
        raise OSError("it is damaged UTF-16: save the file as UTF-8") from None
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
