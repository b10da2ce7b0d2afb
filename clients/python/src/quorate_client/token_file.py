"""`TokenFile`: a file with a token, which another program replaces before the token expires."""

import os
import stat

from quorate_client.credentials import check_token
from quorate_client.errors import QuorateError
from quorate_client.text import describe, read_secret


class TokenFile:
    """A token function. `Credentials` decides when to call it, and keeps the last token if it fails."""

    def __init__(self, path: str | os.PathLike[str], setting: str) -> None:
        """`setting` is the option or variable that errors name."""
        self._path = os.fspath(path)
        self._setting = setting
        self._piped: str | None = None  # opening a pipe again, such as that of `<(command)`, could block for ever

    def __call__(self) -> str:
        try:
            text = read_secret(self._path) if self._piped is None else self._piped
            if stat.S_ISFIFO(os.stat(self._path).st_mode):
                self._piped = text
            return check_token(text)
        except (OSError, QuorateError) as error:
            raise QuorateError("AUTH_FAILED", f"cannot use the file in {self._setting}: {describe(error)}") from None
