package quorate_test

import (
	"bytes"
	"errors"
	"sync"
	"testing"

	quorate "github.com/quorate/quorate/clients/go"
)

func TestLargeCallsPassAndATooLargeOneFailsAlone(t *testing.T) {
	client, ctx := startServer(t).Client(t), patiently(t)
	data := bytes.Repeat([]byte("large"), 200_000)
	var writes sync.WaitGroup
	writes.Go(func() {
		if _, err := client.Create(ctx, "/huge", make([]byte, 9<<20)); !errors.Is(err, quorate.ErrTooLarge) {
			t.Errorf("%v", err)
		}
	})
	for _, path := range []string{"/a", "/b", "/c"} {
		writes.Go(func() {
			if _, err := client.Create(ctx, path, data); err != nil {
				t.Error(err)
			}
			if znode, err := client.Get(ctx, path); !bytes.Equal(znode.Data, data) {
				t.Errorf("%s has %d bytes: %v", path, len(znode.Data), err)
			}
		})
	}
	writes.Wait()
}
