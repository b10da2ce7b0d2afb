# `tests/run` lints the API's definitions and compares them with the released ones in `tests/released/proto`.
version: v2
lint:
  use:
    - STANDARD
    - COMMENTS
breaking:
  use:
    - FILE
  except:
    # The released files have no `go_package`. Adding it changes nothing on the wire.
    - FILE_SAME_GO_PACKAGE
