// Files that people save: tokens, passwords and certificates.

package quorate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// textBytesMax keeps a wrong file from filling the memory. A system's bundle of CA certificates is much smaller.
const textBytesMax = 16 << 20

// readText reads a file in UTF-8, or in the encoding of its byte order mark: programs on Windows also save UTF-16.
func readText(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	data, err := io.ReadAll(transform.NewReader(io.LimitReader(file, textBytesMax), unicode.BOMOverride(transform.Nop)))
	if err != nil {
		return "", err
	}
	if bytes.Contains(data, []byte{0}) {
		return "", errors.New("it contains a zero byte: save the file as UTF-8")
	}
	return string(data), nil
}

// withoutPath is for files with secrets, because the secret itself may stand in the place of the path.
func withoutPath(err error) error {
	if failure, ok := err.(*os.PathError); ok {
		return failure.Err
	}
	return err
}

// isPipe tells whether a file can be read only once, as that of `<(command)` in a shell.
func isPipe(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&os.ModeNamedPipe != 0
}

// tokenFromFile returns a token function. The authorizer keeps the last token while the function fails.
func tokenFromFile(path string) func(context.Context) (string, error) {
	var last string
	return func(context.Context) (string, error) {
		if last != "" && isPipe(path) {
			return last, nil
		}
		text, err := readText(path)
		if err != nil {
			return "", fmt.Errorf("cannot read the token file: %w", withoutPath(err))
		}
		token, invalid := parseToken(text)
		if invalid != nil {
			return "", fmt.Errorf("cannot use the token file %s: %s", path, invalid.Message)
		}
		last = token
		return token, nil
	}
}
