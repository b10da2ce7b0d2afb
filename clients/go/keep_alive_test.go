package quorate

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// An idle session moves to another server in time, whether its server is killed, hangs or fails.
func TestIdleSessionMovesToAnotherServer(t *testing.T) {
	var stopped <-chan struct{}
	for name, fail := range map[string]func(server *fakeServer) (*quoratepb.KeepAliveResponse, error){
		"killed": func(server *fakeServer) (*quoratepb.KeepAliveResponse, error) {
			server.grpc.Stop()
			return nil, nil
		},
		"hangs": func(*fakeServer) (*quoratepb.KeepAliveResponse, error) {
			<-stopped
			return nil, nil
		},
		"rejects each keep-alive": func(*fakeServer) (*quoratepb.KeepAliveResponse, error) {
			return nil, serverError(codes.Internal, ErrInternal, nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				stopped = t.Context().Done()
				first, second := &fakeServer{}, &fakeServer{}
				first.keepAlive = func() (*quoratepb.KeepAliveResponse, error) {
					if first.keepAlives.Load() == 1 {
						return &quoratepb.KeepAliveResponse{Header: header(1)}, nil
					}
					return fail(first)
				}
				session := openTestSession(t, connectTo(t, Config{}, first, second))
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second/2)
				defer cancel()
				states := slices.Collect(session.States(ctx))
				if !slices.Equal(states, []SessionState{StateConnected, StateSuspended, StateReconnected}) {
					t.Errorf("%v", states)
				}
				if second.keepAlives.Load() < 4 {
					t.Errorf("%d keep-alives on the second server", second.keepAlives.Load())
				}
			})
		})
	}
}

func TestServerThatCannotConfirmAKeepAliveIsLeftAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first := &fakeServer{keepAlive: func() (*quoratepb.KeepAliveResponse, error) {
			return nil, serverError(codes.Unavailable, ErrUnavailable, nil)
		}}
		moved := make(chan struct{})
		second := &fakeServer{keepAlive: func() (*quoratepb.KeepAliveResponse, error) {
			close(moved)
			return &quoratepb.KeepAliveResponse{Header: header(1)}, nil
		}}
		if _, err := connectTo(t, Config{}, first, second).OpenSession(t.Context(), time.Minute); err != nil {
			t.Fatal(err)
		}
		<-moved
		if count := first.keepAlives.Load(); count != 1 {
			t.Errorf("%d keep-alives on the first server", count)
		}
	})
}

// The server is slow, and then confirms no more keep-alives. It still answers reads.
func TestTimeoutCountsFromTheSendingOfTheLastConfirmedKeepAlive(t *testing.T) {
	server := &fakeServer{get: echoPath}
	inMemory(t, server, Config{}, func(t *testing.T, client *Client, _ *fakeNetwork) {
		var arrivedAt time.Time
		server.keepAlive = func() (*quoratepb.KeepAliveResponse, error) {
			if server.keepAlives.Load() > 2 {
				return nil, serverError(codes.Internal, ErrInternal, nil)
			}
			arrivedAt = time.Now()
			time.Sleep(time.Second)
			return &quoratepb.KeepAliveResponse{Header: header(1)}, nil
		}
		session, err := client.OpenSession(t.Context(), 6*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		for alive := session.Context(); sleep(alive, 100*time.Millisecond) == nil; {
			session.Get(alive, "/a")
		}
		if elapsed := time.Since(arrivedAt); (elapsed - session.Timeout()).Abs() > 200*time.Millisecond {
			t.Errorf("lost after %v", elapsed)
		}
	})
}

// simulatedSuspension is the time for which the machine seems to have been suspended. It replaces the
// measured time, which would bring the stalls of a busy machine into the time of testing/synctest.
var simulatedSuspension atomic.Int64

func init() {
	suspension = func() time.Duration { return time.Duration(simulatedSuspension.Load()) }
}

func TestKeepAliveFollowsSoonAfterASuspension(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &fakeServer{}
		client := connectTo(t, Config{}, server)
		if _, err := client.OpenSession(t.Context(), 12*time.Second); err != nil {
			t.Fatal(err)
		}
		expectCount(t, "keep-alives", &server.keepAlives, 1)
		// Without a suspension, the next one follows 4 s after the first.
		simulatedSuspension.Add(int64(6 * time.Second))
		time.Sleep(time.Second)
		expectCount(t, "keep-alives", &server.keepAlives, 2)
	})
}

// Servers other than the leader can report an expired session as closed.
func TestClosedSessionHasExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &fakeServer{keepAlive: func() (*quoratepb.KeepAliveResponse, error) {
			const closed = quoratepb.SessionState_SESSION_STATE_CLOSED
			return &quoratepb.KeepAliveResponse{Header: header(1), State: closed}, nil
		}}
		session := openTestSession(t, connectTo(t, Config{}, server))
		<-session.Context().Done()
		if cause := context.Cause(session.Context()); !errors.Is(cause, ErrSessionExpired) {
			t.Errorf("%v", cause)
		}
	})
}

func TestSessionCannotBeClosedAfterItsClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &fakeServer{}
		client := connectTo(t, Config{}, server)
		closed, open := openTestSession(t, client), openTestSession(t, client)
		if err := closed.Close(); err != nil {
			t.Errorf("before the end of the client: %v", err)
		}
		client.Close()
		<-open.Context().Done()
		if err := open.Close(); !errors.Is(err, ErrClosed) {
			t.Errorf("%v", err)
		}
		if err := closed.Close(); err != nil {
			t.Errorf("closed twice: %v", err)
		}
	})
}
