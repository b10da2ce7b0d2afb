package quorate

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

var errReplyLost = status.Error(codes.Unavailable, "the connection broke")

// fakeLocks fails Acquire with each of its errors, and then grants the lock.
type fakeLocks struct {
	quoratepb.UnimplementedLockServiceServer
	errors                       []error
	acquires, releases, observes atomic.Int32
}

func (f *fakeLocks) Acquire(context.Context, *quoratepb.AcquireRequest) (*quoratepb.AcquireResponse, error) {
	if count := int(f.acquires.Add(1)); count <= len(f.errors) {
		return nil, f.errors[count-1]
	}
	return &quoratepb.AcquireResponse{Header: header(500)}, nil
}

func (f *fakeLocks) Release(context.Context, *quoratepb.ReleaseRequest) (*quoratepb.ReleaseResponse, error) {
	f.releases.Add(1)
	return &quoratepb.ReleaseResponse{Header: header(1)}, nil
}

// Observe has the leader 1 in its first two calls, hangs in the third, and then has the leader 2.
func (f *fakeLocks) Observe(_ *quoratepb.ObserveRequest, stream quoratepb.LockService_ObserveServer) error {
	if count := f.observes.Add(1); count != 3 {
		holders := []*quoratepb.Holder{{Token: uint64(1 + count/3)}}
		stream.Send(&quoratepb.ObserveResponse{Header: header(1), Holders: holders})
	}
	<-stream.Context().Done()
	return nil
}

func TestFollowerAsksASilentServerAgain(t *testing.T) {
	inMemory(t, &fakeServer{locks: &fakeLocks{}}, Config{}, func(t *testing.T, client *Client, _ *fakeNetwork) {
		expected := uint64(1)
		for leader, err := range client.FollowLeader(t.Context(), "/lock") {
			if err != nil || leader.Token != expected {
				t.Fatal(leader, err)
			}
			if expected++; expected > 2 {
				break
			}
		}
	})
}

func TestWaitIsRepeatedAndItsStateIsRecorded(t *testing.T) {
	held := serverError(codes.AlreadyExists, ErrNodeExists, map[string]string{"name": "LOCK_HELD"})
	server := &fakeServer{locks: &fakeLocks{errors: []error{held, held, errReplyLost, held}}}
	inMemory(t, server, Config{}, func(t *testing.T, client *Client, _ *fakeNetwork) {
		a := &lockAttempt{session: client.sessionOf(nil, time.Minute), request: &quoratepb.AcquireRequest{KeepPlace: true}}
		if err := a.run(t.Context()); err != nil || client.observed.minZxidAt(0).GetZxid() != 500 {
			t.Error(err, client.observed.minZxidAt(0))
		}
	})
}

func TestTryWhoseEarlierCallGaveUpFindsTheLockHeld(t *testing.T) {
	lost := serverError(codes.NotFound, ErrNoNode, map[string]string{"name": "LOCK_LOST"})
	server := &fakeServer{locks: &fakeLocks{errors: []error{errReplyLost, lost}}}
	inMemory(t, server, Config{}, func(t *testing.T, client *Client, _ *fakeNetwork) {
		if _, isHeld, err := openTestSession(t, client).TryLock(t.Context(), "/lock"); isHeld || err != nil {
			t.Error(isHeld, err)
		}
	})
}

func TestProxyWithoutRouteIsReportedAndAnotherAddressReleases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks := &fakeLocks{errors: []error{errReplyLost}}
		routed, unrouted := &fakeServer{locks: locks}, &fakeServer{}
		session, err := connectTo(t, Config{}, routed, unrouted).OpenSession(t.Context(), time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		_, err = session.SharedLock(t.Context(), "/lock")
		if !errors.Is(err, ErrUnimplemented) || !strings.Contains(err.Error(), "pass quorate.v1.LockService on") {
			t.Fatal(err)
		}
		WaitUntil(t, func() bool { return locks.releases.Load() == 1 })
	})
}
