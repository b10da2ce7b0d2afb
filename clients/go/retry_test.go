package quorate

import (
	"context"
	"errors"
	"regexp"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

func TestWriteIsRepeatedWithItsRequestID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ids []*quoratepb.RequestId
		server := &fakeServer{}
		server.create = func(_ context.Context, r *quoratepb.CreateRequest) (*quoratepb.CreateResponse, error) {
			if ids = append(ids, r.Options.RequestId); len(ids) < 3 {
				return nil, serverError(codes.Unavailable, ErrUnavailable, map[string]string{"maybe_applied": "true"})
			}
			return &quoratepb.CreateResponse{Header: header(1), Path: r.Path}, nil
		}
		created, err := connectTo(t, Config{}, server).Create(t.Context(), "/a", nil)
		if err != nil || created.Path != "/a" {
			t.Errorf("%v, %v", created, err)
		}
		for _, id := range ids {
			if id.Sequence != 1 || string(id.ClientId) != string(ids[0].ClientId) || len(id.ClientId) != 16 {
				t.Errorf("request id %v after %v", id, ids[0])
			}
		}
	})
}

func TestDoubtIsMeasuredByTheClockOfSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer simulatedSuspension.Store(0)
		var inDoubtMs uint64
		server := &fakeServer{}
		server.create = func(_ context.Context, r *quoratepb.CreateRequest) (*quoratepb.CreateResponse, error) {
			if inDoubtMs = r.Options.InDoubtMs; inDoubtMs == 0 {
				simulatedSuspension.Add(int64(time.Minute))
				return nil, serverError(codes.Unavailable, ErrUnavailable, map[string]string{"maybe_applied": "true"})
			}
			return &quoratepb.CreateResponse{Header: header(1), Path: r.Path}, nil
		}
		if _, err := connectTo(t, Config{}, server).Create(t.Context(), "/a", nil); err != nil || inDoubtMs < 60_000 {
			t.Errorf("%d ms, %v", inDoubtMs, err)
		}
	})
}

func TestPermanentErrorIsReturned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		server := &fakeServer{get: func(context.Context, *quoratepb.GetRequest) (*quoratepb.GetResponse, error) {
			calls++
			return nil, serverError(codes.NotFound, ErrNoNode, map[string]string{"path": "/a", "zxid": "0x10"})
		}}
		_, err := connectTo(t, Config{}, server).Get(t.Context(), "/a")
		e, _ := errors.AsType[*Error](err)
		if calls != 1 || !errors.Is(err, ErrNoNode) || errors.Is(err, ErrNoParent) || e.Path != "/a" || e.Zxid != 16 {
			t.Errorf("%d calls: %+v", calls, e)
		}
	})
}

func TestLastErrorIsReturnedBeforeTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &fakeServer{}
		server.create = func(context.Context, *quoratepb.CreateRequest) (*quoratepb.CreateResponse, error) {
			return nil, errInDoubt
		}
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		_, err := connectTo(t, Config{}, server).Create(ctx, "/a", nil)
		if e, _ := errors.AsType[*Error](err); !errors.Is(err, ErrUnavailable) || !e.MaybeApplied {
			t.Errorf("%+v", err)
		}
		if ctx.Err() != nil {
			t.Error("no time is left to learn the outcome of the last attempt")
		}
	})
}

func TestWriteInDoubtHasNoRetryDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for maybeApplied, expected := range map[string]time.Duration{"true": 0, "false": time.Hour} {
			server := &fakeServer{}
			server.create = func(context.Context, *quoratepb.CreateRequest) (*quoratepb.CreateResponse, error) {
				metadata := map[string]string{"maybe_applied": maybeApplied}
				failed := status.Convert(serverError(codes.Unavailable, ErrUnavailable, metadata))
				withDelay, err := failed.WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(time.Hour)})
				if err != nil {
					t.Error(err)
				}
				return nil, withDelay.Err()
			}
			_, err := connectTo(t, Config{}, server).Create(t.Context(), "/a", nil)
			if e, _ := errors.AsType[*Error](err); !errors.Is(err, ErrUnavailable) || e.RetryAfter != expected {
				t.Errorf("maybe_applied %v: %+v", maybeApplied, err)
			}
		}
	})
}

func TestRejectedRepetitionLeavesWriteInDoubt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for reason, code := range map[Reason]codes.Code{
			ErrNoAuth:     codes.PermissionDenied,
			ErrDiskFull:   codes.ResourceExhausted,
			ErrNodeExists: codes.AlreadyExists,
			ErrNoParent:   codes.NotFound,
		} {
			calls := 0
			server := &fakeServer{}
			server.create = func(context.Context, *quoratepb.CreateRequest) (*quoratepb.CreateResponse, error) {
				if calls++; calls == 1 {
					return nil, serverError(codes.Unavailable, ErrUnavailable, nil)
				}
				return nil, serverError(code, reason, nil)
			}
			client := connectTo(t, Config{}, server)
			for _, isRepeated := range []bool{true, false} {
				_, err := client.Create(t.Context(), "/a", nil)
				if e, _ := errors.AsType[*Error](err); !errors.Is(err, reason) || e.MaybeApplied != isRepeated {
					t.Errorf("repeated %v: %+v", isRepeated, err)
				}
			}
		}
	})
}

// If a server accepts calls and sends nothing, the client leaves it in time for the other server.
func TestSilentServerIsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stopped := make(chan struct{})
		defer close(stopped)
		silent := &fakeServer{get: func(context.Context, *quoratepb.GetRequest) (*quoratepb.GetResponse, error) {
			<-stopped
			return nil, nil
		}}
		var minZxid *quoratepb.ZxidBound
		working := &fakeServer{get: func(_ context.Context, r *quoratepb.GetRequest) (*quoratepb.GetResponse, error) {
			minZxid = r.Options.MinZxid
			return &quoratepb.GetResponse{Header: header(7)}, nil
		}}
		client := connectTo(t, Config{Timeout: 2 * time.Second}, silent, working)
		for range 2 {
			if _, err := client.Get(t.Context(), "/a"); err != nil {
				t.Fatal(err)
			}
		}
		if minZxid.GetZxid() != 7 {
			t.Errorf("min_zxid %v after a reply with the zxid 7", minZxid)
		}
	})
}

func TestCallsFailWithoutReachableServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// A port that closes each connection.
		network := newFakeNetwork()
		listener := network.listen(t, testAddress)
		go func() {
			for connection, err := listener.Accept(); err == nil; connection, err = listener.Accept() {
				connection.Close()
			}
		}()
		_, err := network.connect(t, Config{FailFast: true}).Get(t.Context(), "/a")
		if !errors.Is(err, ErrUnreachable) {
			t.Errorf("%v", err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		client := network.connect(t, Config{})
		_, err = client.Get(ctx, "/a")
		if !errors.Is(err, ErrUnreachable) {
			t.Errorf("%v", err)
		}
		for _, err = range client.Watch(ctx, "/a") {
			if !errors.Is(err, ErrUnreachable) || !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("watch: %v", err)
			}
		}
		if _, err = client.CacheTree(ctx, "/a"); !errors.Is(err, ErrUnreachable) {
			t.Errorf("cache: %v", err)
		}
	})
}

func TestClosedClientEndsCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		called := make(chan struct{})
		server := &fakeServer{get: func(ctx context.Context, _ *quoratepb.GetRequest) (*quoratepb.GetResponse, error) {
			close(called)
			<-ctx.Done()
			return nil, ctx.Err()
		}}
		client := connectTo(t, Config{}, server)
		go func() {
			<-called
			client.Close()
		}()
		for range 2 {
			if _, err := client.Get(t.Context(), "/a"); !errors.Is(err, ErrClosed) {
				t.Errorf("%v", err)
			}
		}
	})
}

func TestCancelledWriteIsNotSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &fakeServer{}
		client := connectTo(t, Config{}, server)
		openTestSession(t, client) // connects
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		for range 10 {
			_, err := client.Create(ctx, "/a", nil)
			if e, _ := errors.AsType[*Error](err); !errors.Is(err, context.Canceled) || e.MaybeApplied {
				t.Errorf("%+v", err)
			}
		}
	})
}

func TestCancelledWriteMayHaveBeenApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		server := &fakeServer{}
		server.create = func(ctx context.Context, _ *quoratepb.CreateRequest) (*quoratepb.CreateResponse, error) {
			cancel()
			<-ctx.Done()
			return nil, ctx.Err()
		}
		_, err := connectTo(t, Config{}, server).Create(ctx, "/a", nil)
		if e, _ := errors.AsType[*Error](err); !errors.Is(err, context.Canceled) || !e.MaybeApplied {
			t.Errorf("%+v", err)
		}
	})
}

// Calls with short deadlines leave a silent server, too.
func TestShortCallsLeaveSilentServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stopped := make(chan struct{})
		defer close(stopped)
		silent := &fakeServer{get: func(context.Context, *quoratepb.GetRequest) (*quoratepb.GetResponse, error) {
			<-stopped
			return nil, nil
		}}
		working := &fakeServer{get: func(context.Context, *quoratepb.GetRequest) (*quoratepb.GetResponse, error) {
			return &quoratepb.GetResponse{Header: header(7)}, nil
		}}
		client := connectTo(t, Config{}, silent, working)
		client.stallTimeout = 400 * time.Millisecond
		failures := 0
		for ; failures < 10; failures++ {
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			_, err := client.Get(ctx, "/a")
			cancel()
			if err == nil {
				break
			}
		}
		if failures < 2 || failures > 5 {
			t.Errorf("%d failed calls", failures)
		}
	})
}

func TestClosedClientEndsCallsOnTheServerThatItLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		called, result := make(chan *connection), make(chan error)
		var client *Client
		server := &fakeServer{get: func(ctx context.Context, _ *quoratepb.GetRequest) (*quoratepb.GetResponse, error) {
			called <- client.pool.calls.current
			<-ctx.Done()
			return nil, ctx.Err()
		}}
		client = connectTo(t, Config{}, server)
		go func() {
			_, err := client.Get(t.Context(), "/a")
			result <- err
		}()
		client.pool.calls.leave(<-called)
		client.Close()
		var err error
		if took := timeOf(func() { err = <-result }); !errors.Is(err, ErrClosed) || took > 0 {
			t.Errorf("%v after %v", err, took)
		}
	})
}

// The context of a lock or a session tells why a call has ended, but not whether its write has taken effect.
func TestLostLockEndsRetriesOfWriteInDoubt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, lose := context.WithCancelCause(t.Context())
		var client *Client
		server := &fakeServer{}
		server.create = func(context.Context, *quoratepb.CreateRequest) (*quoratepb.CreateResponse, error) {
			// The next attempt finds no connection, and a round of connection attempts that does not end.
			link := client.pool.calls
			link.leave(link.current)
			link.mu.Lock()
			defer link.mu.Unlock()
			link.dialing, link.lastFailure = &dialRound{done: make(chan struct{})}, errors.New("refused")
			time.AfterFunc(200*time.Millisecond, func() { lose(errDeleted) })
			return nil, serverError(codes.Unavailable, ErrUnavailable, map[string]string{"maybe_applied": "true"})
		}
		client = connectTo(t, Config{FailFast: true}, server)
		_, err := client.Create(ctx, "/a", nil)
		if e, _ := errors.AsType[*Error](err); !errors.Is(err, ErrNoNode) || !e.MaybeApplied {
			t.Errorf("%+v", err)
		}
	})
}

func TestClosedClientLeavesNothingBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &fakeServer{watch: sendAndWait(created(3), synced(3))}
		client := connectTo(t, Config{}, server)
		openTestSession(t, client)
		// More streams than one connection has.
		for range streamsMax + 1 {
			if _, err := client.CacheTree(t.Context(), "/a"); err != nil {
				t.Fatal(err)
			}
		}
		goroutines := regexp.MustCompile(`go\.\(\*(Session|keepAliveStream|CachedZnodes)\)\.\w+|NewHTTP2Client|channelRPC|retireWhenBroken`)
		running := func() []string {
			stacks := make([]byte, 4<<20)
			return goroutines.FindAllString(string(stacks[:runtime.Stack(stacks, true)]), -1)
		}
		if len(running()) < streamsMax {
			t.Errorf("only %v before the end", running())
		}
		client.Close()
		if synctest.Wait(); len(running()) > 0 {
			t.Errorf("still %v", running())
		}
	})
}
