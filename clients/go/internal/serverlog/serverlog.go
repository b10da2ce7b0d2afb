// Package serverlog lets the tests of this module fail if a server logs what must never happen.
package serverlog

import (
	"regexp"
	"testing"
)

// IsChecked is set by the tests of this module. The tests of programs that use quoratetest are not checked.
var IsChecked bool

// forbidden matches each line that reports a panic or an internal error.
var forbidden = regexp.MustCompile(`.*(panicked at|ERROR.*(internal error|code="?INTERNAL)).*`)

// Check fails the test for each forbidden line in the standard error of a process.
func Check(t testing.TB, log string) {
	t.Helper()
	if !IsChecked {
		return
	}
	for _, line := range forbidden.FindAllString(log, -1) {
		t.Errorf("a server has logged what must never happen: %s", line)
	}
}
