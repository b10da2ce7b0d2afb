package quorate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// fakeQueue is a server with the znodes of one lock. The reply to the first creation is lost.
type fakeQueue struct {
	fakeServer
	znodes []string
	// acknowledged is the last acknowledged_through.
	acknowledged uint64
	creations    int
}

func newQueue() *fakeQueue {
	q := &fakeQueue{}
	q.create = func(_ context.Context, r *quoratepb.CreateRequest) (*quoratepb.CreateResponse, error) {
		q.acknowledged = r.Options.RequestId.AcknowledgedThrough
		path := r.Path
		if r.Mode == quoratepb.CreateMode_CREATE_MODE_EPHEMERAL_SEQUENTIAL {
			path += fmt.Sprintf("%010d", q.creations)
		}
		q.creations++
		q.znodes = append(q.znodes, path)
		if q.creations == 1 {
			metadata := map[string]string{"maybe_applied": "true"}
			return nil, serverError(codes.DeadlineExceeded, ErrDeadlineExceeded, metadata)
		}
		return &quoratepb.CreateResponse{Header: header(9), Path: path, Stat: &quoratepb.Stat{Czxid: 9}}, nil
	}
	q.remove = func(_ context.Context, r *quoratepb.DeleteRequest) (*quoratepb.DeleteResponse, error) {
		q.znodes = slices.DeleteFunc(q.znodes, func(path string) bool { return path == r.Path })
		return &quoratepb.DeleteResponse{Header: header(9)}, nil
	}
	q.list = func(context.Context, *quoratepb.ListChildrenRequest) (*quoratepb.ListChildrenResponse, error) {
		reply := &quoratepb.ListChildrenResponse{Header: header(9)}
		for _, path := range q.znodes {
			name := strings.TrimPrefix(path, "/lock/")
			reply.Children = append(reply.Children, &quoratepb.Child{Name: name, Stat: &quoratepb.Stat{Czxid: 7}})
		}
		return reply, nil
	}
	return q
}

func (q *fakeQueue) contender(t *testing.T) *contender {
	client := connectTo(t, Config{}, &q.fakeServer)
	session := client.sessionOf(&quoratepb.SessionCredential{SessionId: 1}, 0)
	return &contender{session: session, directory: "/lock", prefix: newContenderPrefix()}
}

func TestContenderFindsItsZnode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue()
		c := q.contender(t)
		if err := c.join(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		if len(q.znodes) != 1 || c.fence != (Fence{q.znodes[0], 7}) {
			t.Errorf("%v, but the queue has %v", c.fence, q.znodes)
		}
		if q.acknowledged != 1 {
			t.Error("the search does not mark the creation as finished, so a delayed copy could take effect")
		}
		if blocker, err := c.blocker(t.Context()); blocker != "" || err != nil {
			t.Errorf("%s, %v", blocker, err)
		}
	})
}

func TestContenderLeavesWithoutKnowingItsZnode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue()
		c := q.contender(t)
		_, err := c.session.Create(t.Context(), "/lock/"+c.prefix+lockMarker, nil, EphemeralSequential)
		if reasonOf(err) != ErrDeadlineExceeded || len(q.znodes) != 1 {
			t.Fatalf("%v, %v", err, q.znodes)
		}
		if err := c.leave(t.Context()); err != nil || len(q.znodes) != 0 {
			t.Errorf("%v, and the queue has %v", err, q.znodes)
		}
	})
}

// Without a znode, there is nothing to delete in the background.
func TestRejectedContenderSendsNoFurtherRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var creations atomic.Int32
		server := &fakeServer{}
		server.create = func(ctx context.Context, r *quoratepb.CreateRequest) (*quoratepb.CreateResponse, error) {
			creations.Add(1)
			return forbidCreation(ctx, r)
		}
		session := openTestSession(t, connectTo(t, Config{}, server))
		if _, err := session.Lock(t.Context(), "/lock"); !errors.Is(err, ErrNoAuth) {
			t.Errorf("%v", err)
		}
		time.Sleep(time.Minute)
		if creations.Load() != 1 {
			t.Errorf("%d creations", creations.Load())
		}
	})
}

// Without a server, the lock is released in the background.
func TestUnlockReturnsWithoutServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue()
		c := q.contender(t)
		c.session.core.timeout = 100 * time.Millisecond
		c.session.running, c.session.stop = context.WithCancel(t.Context())
		defer c.session.stop()
		c.fence = Fence{"/lock/a", 7}
		lock := &Lock{Fence: c.fence, contender: c, forget: func() {}}
		lock.ctx, lock.cancel = context.WithCancelCause(t.Context())
		q.grpc.Stop()
		var err error
		if took := timeOf(func() { err = lock.Unlock(t.Context()) }); err == nil || took > c.session.core.timeout {
			t.Errorf("%v after %v", err, took)
		}
	})
}
