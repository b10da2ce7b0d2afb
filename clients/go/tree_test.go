package quorate

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// treeServer returns a server that sends this number of znodes, and then fails with err, or hangs if err is nil.
func treeServer(znodes int, err error) *fakeServer {
	return &fakeServer{tree: func(stream quoratepb.ZnodeService_StreamTreeServer) error {
		for range znodes {
			nodes := []*quoratepb.TreeNode{{Path: "/a"}}
			stream.Send(&quoratepb.StreamTreeResponse{Header: header(1), Nodes: nodes})
		}
		if err == nil {
			<-stream.Context().Done()
		}
		return err
	}}
}

func TestTreeLeavesSilentServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		busy := serverError(codes.Unavailable, ErrUnavailable, nil)
		for name, test := range map[string]struct {
			servers []*fakeServer
			znodes  int
		}{
			"before the first znode": {[]*fakeServer{treeServer(0, nil), treeServer(2, busy)}, 2},
			"after the first znode":  {[]*fakeServer{treeServer(1, nil), treeServer(2, busy)}, 1},
		} {
			client := connectTo(t, Config{}, test.servers...)
			client.stallTimeout = 100 * time.Millisecond
			startedAt, znodes := time.Now(), 0
			var last error
			for _, err := range client.Tree(t.Context(), "/a") {
				if last = err; err == nil {
					znodes++
					// The time that the caller needs does not count.
					time.Sleep(150 * time.Millisecond)
				}
			}
			if znodes != test.znodes || last == nil || time.Since(startedAt) > 5*time.Second {
				t.Errorf("%s: %d znodes, %v, after %v", name, znodes, last, time.Since(startedAt))
			}
		}
	})
}

func TestTreeIsCancelledDuringRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := treeServer(0, serverError(codes.Unavailable, ErrUnavailable, nil))
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(100*time.Millisecond, cancel)
		var last error
		for _, last = range connectTo(t, Config{}, server).Tree(ctx, "/a") {
		}
		if !errors.Is(last, context.Canceled) {
			t.Errorf("%v", last)
		}
	})
}

func TestTreeWithoutMessageIsAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &fakeServer{tree: func(quoratepb.ZnodeService_StreamTreeServer) error { return nil }}
		client := connectTo(t, Config{Timeout: 100 * time.Millisecond}, server)
		var last error
		for _, last = range client.Tree(t.Context(), "/a") {
		}
		if !errors.Is(last, ErrConnectionLost) {
			t.Errorf("%v", last)
		}
	})
}
