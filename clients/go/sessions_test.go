// Tests of the calls that Channels lack.

package quorate_test

import (
	"errors"
	"testing"

	quorate "github.com/quorate/quorate/clients/go"
)

func TestSessionsAndSize(t *testing.T) {
	server, ctx := startServer(t), t.Context()
	client := server.Client(t)
	const count = 101 // more than a page
	for range count {
		_, err := openSession(t, client).Create(ctx, "/a/b", nil, quorate.EphemeralSequential, quorate.WithParents())
		check(t, err)
	}
	for _, expected := range []int{count, 0} {
		if sessions, err := client.Sessions(ctx); len(sessions) != expected || err != nil {
			t.Errorf("%d sessions, %v", len(sessions), err)
		}
		if size, err := client.Size(ctx, "/a"); err != nil || int(size.Total.Znodes) != expected+1 {
			t.Errorf("%v, %v", size, err)
		}
		server.EndSessions(t)
	}
	if _, err := client.Size(ctx, "/\xff"); !errors.Is(err, quorate.ErrBadArguments) {
		t.Error(err)
	}
}
