package quorate

import (
	"context"
	"errors"
	"sync/atomic"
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

// pastResponse returns a response of a server at zxid 100 for the tree at this zxid.
func pastResponse(zxid uint64, paths ...string) *quoratepb.StreamTreeResponse {
	response := &quoratepb.StreamTreeResponse{Header: header(100), Zxid: zxid}
	for _, path := range paths {
		response.Nodes = append(response.Nodes, &quoratepb.TreeNode{Path: path})
	}
	return response
}

// readTree returns the number of znodes below and at /a, and the error that has ended them.
func readTree(t *testing.T, client *Client, options ...TreeOption) (int, error) {
	znodes := 0
	for _, err := range client.Tree(t.Context(), "/a", options...) {
		if err != nil {
			return znodes, err
		}
		znodes++
	}
	return znodes, nil
}

func TestErrorsOfPastTree(t *testing.T) {
	type attempt struct {
		// emptyResponses is the number of responses without znodes before the end.
		emptyResponses int
		err            error
	}
	noNode := serverError(codes.NotFound, ErrNoNode, nil)
	busy := serverError(codes.Unavailable, ErrUnavailable, nil)
	compacted := serverError(codes.OutOfRange, ErrCompacted, nil)
	for name, test := range map[string]struct {
		attempts []attempt
		expected Reason
	}{
		"missing then":           {[]attempt{{1, noNode}}, ErrNoNode},
		"missing after progress": {[]attempt{{3, noNode}}, ErrNoNode},
		"missing at the retry":   {[]attempt{{1, busy}, {1, noNode}}, ErrNoNode},
		"compacted":              {[]attempt{{0, compacted}}, ErrCompacted},
		"no root and no error":   {[]attempt{{1, nil}}, ErrProtocol},
	} {
		synctest.Test(t, func(t *testing.T) {
			var started atomic.Int32
			server := &fakeServer{tree: func(stream quoratepb.ZnodeService_StreamTreeServer) error {
				index := min(int(started.Add(1)), len(test.attempts)) - 1
				for range test.attempts[index].emptyResponses {
					stream.Send(pastResponse(5))
				}
				return test.attempts[index].err
			}}
			_, err := readTree(t, connectTo(t, Config{}, server), AtZxid(5))
			if !errors.Is(err, test.expected) || int(started.Load()) != len(test.attempts) {
				t.Errorf("%s: %v after %d attempts", name, err, started.Load())
			}
		})
	}
}

func TestPastTreeKeepsTheNewestZxid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &fakeServer{tree: func(stream quoratepb.ZnodeService_StreamTreeServer) error {
			return stream.Send(pastResponse(0, "/a"))
		}}
		client := connectTo(t, Config{}, server)
		if znodes, err := readTree(t, client, AtZxid(0)); znodes != 1 || err != nil {
			t.Fatalf("%d znodes, %v", znodes, err)
		}
		if bound := client.observed.minZxidAt(0); bound.GetZxid() != 100 {
			t.Errorf("%v", bound)
		}
	})
}

func TestTreeRejectsTwoPoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := connectTo(t, Config{}, treeServer(1, nil))
		if _, err := readTree(t, client, AtZxid(0), AtTime(time.Now())); !errors.Is(err, ErrBadArguments) {
			t.Errorf("%v", err)
		}
	})
}
