// Files that people save: tokens, passwords and certificates.

package quorate

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf16"
)

// textBytesMax keeps a wrong file from filling the memory. A system's bundle of CA certificates is much smaller.
const textBytesMax = 16 << 20

// readText reads a file in UTF-8 or UTF-16, with or without a byte order mark, as programs on Windows save it.
func readText(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, textBytesMax))
	text := string(data)
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		// Without a mark, the zero byte in the first character shows UTF-16.
		if len(data) >= 2 && (order.Uint16(data) == 0xfeff || order.Uint16(data) < 0x80) {
			units := make([]uint16, len(data)/2)
			for i := range units {
				units[i] = order.Uint16(data[2*i:])
			}
			text = string(utf16.Decode(units))
		}
	}
	return strings.TrimPrefix(text, "\ufeff"), err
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
