package quorate

import (
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/quorate/quorate/clients/go/internal/serverlog"
)

var conformanceAddress = flag.String("conformance", "", "run operations from stdin on the server at this address")

// TestMain runs the tests, or the program `conformance`, which is a part of the tests because it uses internal options.
func TestMain(m *testing.M) {
	flag.Parse()
	if *conformanceAddress == "" {
		serverlog.IsChecked = true
		os.Exit(m.Run())
	}
	if err := runConformance(*conformanceAddress, os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
