# `tests/run` lints the API's definitions and compares them with those of the previous release.
version: v2
lint:
  use:
    - STANDARD
    - COMMENTS
breaking:
  use:
    - FILE
    - FIELD_NO_DELETE_UNLESS_NUMBER_RESERVED
  # No program is compiled against the messages between servers, so what no supported release sends can go.
  ignore_only:
    FIELD_NO_DELETE: [quorate/peer]
    MESSAGE_NO_DELETE: [quorate/peer]
