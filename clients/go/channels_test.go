package quorate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// getTransport is a handler of a fakeServer: each znode has the name of the RPC as data.
func getTransport(ctx context.Context, _ *getRequest) (*getResponse, error) {
	method, _ := grpc.Method(ctx)
	return &getResponse{Header: header(1), Data: []byte(method[strings.LastIndex(method, "/")+1:])}, nil
}

// expectGet checks the RPC and the duration of a read from getTransport.
func expectGet(t *testing.T, client *Client, method string, duration time.Duration) {
	t.Helper()
	startedAt := time.Now()
	znode, err := client.Get(t.Context(), "/a")
	if took := time.Since(startedAt); err != nil || string(znode.Data) != method || took != duration {
		t.Errorf("%s after %v, not %s after %v: %v", znode.Data, took, method, duration, err)
	}
}

func expectCount(t *testing.T, what string, counter *atomic.Int32, expected int32) {
	t.Helper()
	synctest.Wait()
	if count := counter.Load(); count != expected {
		t.Errorf("%d %s, not %d", count, what, expected)
	}
}

func expectError(t *testing.T, err error, reason Reason, maybeApplied bool) {
	t.Helper()
	if e, _ := errors.AsType[*Error](err); e == nil || e.Reason != reason || e.MaybeApplied != maybeApplied {
		t.Errorf("%#v, not %s with MaybeApplied %v", err, reason, maybeApplied)
	}
}

func createAtOnce(_ context.Context, r *quoratepb.CreateRequest) (*quoratepb.CreateResponse, error) {
	return &quoratepb.CreateResponse{Header: header(1), Path: r.Path}, nil
}

func forbidCreation(context.Context, *quoratepb.CreateRequest) (*quoratepb.CreateResponse, error) {
	return nil, serverError(codes.PermissionDenied, ErrNoAuth, nil)
}

// errorAt returns an error whose reply has a header with this zxid.
func errorAt(reason Reason, zxid uint64) error {
	return serverError(codes.Unknown, reason, map[string]string{"cluster_id": "1", "zxid": fmt.Sprint(zxid)})
}

// endAfterOperations makes the first Channel of a server end with an error, when it has received some calls.
func (f *fakeServer) endAfterOperations(count int, end func() error) {
	f.channel = func(stream channelServer) error {
		if f.channels.Load() > 1 {
			return f.serveChannel(stream)
		}
		err := f.answerProbe(stream)
		for received := 0; err == nil && received < count; {
			var message *quoratepb.ChannelRequest
			message, err = stream.Recv()
			received += len(message.GetOperations())
		}
		return end()
	}
}

func TestEachOperationHasTheSameFieldAsItsResult(t *testing.T) {
	for request, operation := range operations {
		if operation.result == nil {
			continue // only a unary RPC
		}
		name := string(operation.result.Message().Name())
		if strings.TrimSuffix(name, "Response") != strings.TrimSuffix(string(request.Name()), "Request") {
			t.Errorf("%s: %s", request.Name(), name)
		}
	}
}

func TestSlowCallsDelayNoCallsOfOtherKinds(t *testing.T) {
	server := &fakeServer{
		create: func(ctx context.Context, r *quoratepb.CreateRequest) (*quoratepb.CreateResponse, error) {
			time.Sleep(2 * time.Second)
			return createAtOnce(ctx, r)
		},
		get: func(ctx context.Context, r *getRequest) (*getResponse, error) {
			if r.Path == "/slow" {
				time.Sleep(time.Second)
			}
			return echoPath(ctx, r)
		},
	}
	inMemory(t, server, Config{}, func(t *testing.T, client *Client, network *fakeNetwork) {
		var slow sync.WaitGroup
		defer slow.Wait()
		slow.Go(func() { client.Create(t.Context(), "/a", nil) })
		synctest.Wait()
		if took := timeOf(func() { mustGet(t, client, "/a") }); took != 0 {
			t.Errorf("a read waited for %v", took)
		}
		slow.Go(func() { mustGet(t, client, "/slow") })
		// A local read of a session can wait for the session.
		slow.Go(func() { client.sessionOf(&quoratepb.SessionCredential{}, 0).Get(t.Context(), "/slow", Local) })
		synctest.Wait()
		if took := timeOf(func() { mustGet(t, client, "/a", Local) }); took != 0 {
			t.Errorf("a local read waited for %v", took)
		}
		expectCount(t, "Channels", &server.channels, 3)
		expectCount(t, "sockets", &network.dialed, 1)
	})
}

func TestWaitingCallsShareMessagesOfLimitedSize(t *testing.T) {
	for _, test := range []struct {
		calls, pathBytes int
		messages         []int
	}{
		{5, 6_000, []int{2, 2, 1}},
		{2, 20_000, []int{1, 1}},
	} {
		var messages []int
		server := &fakeServer{get: echoPath}
		server.channel = func(stream channelServer) error {
			time.Sleep(100 * time.Millisecond)
			for server.answerProbe(stream); ; {
				message, err := stream.Recv()
				if err != nil {
					return err
				}
				messages = append(messages, len(message.Operations))
				replies := &quoratepb.ChannelResponse{}
				for _, operation := range message.Operations {
					if operation.TimeoutMs != 9_901 {
						t.Errorf("timeout_ms is %d", operation.TimeoutMs)
					}
					proto.Merge(replies, server.answer(stream.Context(), operation))
				}
				stream.Send(replies)
			}
		}
		inMemory(t, server, Config{}, func(t *testing.T, client *Client, _ *fakeNetwork) {
			var calls sync.WaitGroup
			for i := range test.calls {
				calls.Go(func() { mustGet(t, client, fmt.Sprint(i, strings.Repeat("x", test.pathBytes))) })
			}
			calls.Wait()
		})
		if !slices.Equal(messages, test.messages) {
			t.Errorf("messages of %v calls", messages)
		}
	}
}

func TestLateReplyIsDropped(t *testing.T) {
	server := &fakeServer{get: func(ctx context.Context, r *getRequest) (*getResponse, error) {
		time.Sleep(time.Second)
		return echoPath(ctx, r)
	}}
	inMemory(t, server, Config{}, func(t *testing.T, client *Client, _ *fakeNetwork) {
		mustGet(t, client, "/first")
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(10*time.Millisecond, cancel)
		var err error
		took := timeOf(func() { _, err = client.Get(ctx, "/late") })
		if !errors.Is(err, context.Canceled) || took != 10*time.Millisecond {
			t.Errorf("%v after %v", err, took)
		}
		mustGet(t, client, "/next")
		expectCount(t, "Channels", &server.channels, 1)
	})
}

func TestServerThatOnlyAnswersTheProbeIsLeft(t *testing.T) {
	server := &fakeServer{}
	server.endAfterOperations(2, func() error { return nil })
	inMemory(t, server, Config{}, func(t *testing.T, client *Client, network *fakeNetwork) {
		var err error
		if took := timeOf(func() { _, err = client.Create(t.Context(), "/a", nil) }); took != defaultTimeout {
			t.Errorf("the call took %v", took)
		}
		expectError(t, err, ErrTimeout, true)
		expectCount(t, "sockets", &network.open, 0)
	})
}

func TestZxidOfAReplyIsRequiredByReadsOnOtherChannels(t *testing.T) {
	server := &fakeServer{get: func(_ context.Context, r *getRequest) (*getResponse, error) {
		return &getResponse{Data: fmt.Append(nil, r.Options.MinZxid.GetZxid())}, nil
	}}
	server.channel = func(stream channelServer) error {
		if server.channels.Load() > 1 {
			return server.serveChannel(stream)
		}
		server.answerProbe(stream)
		message, _ := stream.Recv()
		reply := server.answer(stream.Context(), message.Operations[0])
		reply.Items[0].GetReply().Zxid = 9
		stream.Send(reply)
		return server.serveChannel(stream)
	}
	server.create = createAtOnce
	inMemory(t, server, Config{}, func(t *testing.T, client *Client, _ *fakeNetwork) {
		client.Create(t.Context(), "/a", nil)
		if znode, err := client.Get(t.Context(), "/a"); string(znode.Data) != "9" {
			t.Errorf("min_zxid %s, %v", znode.Data, err)
		}
	})
}

func TestResultOfAnotherTypeViolatesTheProtocol(t *testing.T) {
	server := &fakeServer{get: echoPath}
	server.channel = func(stream channelServer) error {
		server.answerProbe(stream)
		message, _ := stream.Recv()
		message.Operations[0].Operation = &quoratepb.ChannelOperation_Get{Get: &getRequest{}}
		return stream.Send(server.answer(stream.Context(), message.Operations[0]))
	}
	inMemory(t, server, Config{}, func(t *testing.T, client *Client, _ *fakeNetwork) {
		_, err := client.Create(t.Context(), "/a", nil)
		expectError(t, err, ErrProtocol, true)
	})
}

func TestMalformedResponseViolatesTheProtocol(t *testing.T) {
	server := &fakeServer{}
	server.channel = func(stream channelServer) error {
		server.answerProbe(stream)
		stream.Recv()
		malformed := &quoratepb.ChannelResponse{}
		malformed.ProtoReflect().SetUnknown([]byte{0xff})
		stream.Send(malformed)
		return server.serveChannel(stream)
	}
	inMemory(t, server, Config{}, func(t *testing.T, client *Client, _ *fakeNetwork) {
		_, err := client.Create(t.Context(), "/a", nil)
		expectError(t, err, ErrProtocol, true)
	})
}

func TestIdleChannelIsClosed(t *testing.T) {
	server := &fakeServer{get: getTransport}
	inMemory(t, server, Config{}, func(t *testing.T, client *Client, network *fakeNetwork) {
		for range 2 {
			expectGet(t, client, "Channel", 0)
			time.Sleep(channelIdleMax - time.Second)
			expectCount(t, "open Channels", &server.openChannels, 1)
		}
		time.Sleep(time.Second)
		expectCount(t, "open Channels", &server.openChannels, 0)
		expectGet(t, client, "Channel", 0)
		expectCount(t, "Channels", &server.channels, 2)
		expectCount(t, "sockets", &network.dialed, 1)
	})
}

func TestNewTokenWaitsForTheRepliesOnTheOldChannel(t *testing.T) {
	server := &fakeServer{get: func(ctx context.Context, _ *getRequest) (*getResponse, error) {
		time.Sleep(time.Second)
		return &getResponse{Data: []byte(metadata.ValueFromIncomingContext(ctx, "authorization")[0])}, nil
	}}
	config := Config{Addresses: []string{"localhost:1"}, Token: "old"}
	inMemory(t, server, config, func(t *testing.T, client *Client, network *fakeNetwork) {
		network.hosts["localhost"] = []string{testHost}
		go mustGet(t, client, "Bearer old")
		synctest.Wait()
		client.authorizer.token = "new"
		if took := timeOf(func() { mustGet(t, client, "Bearer new") }); took != 2*time.Second {
			t.Errorf("the call took %v", took)
		}
		expectCount(t, "open Channels", &server.openChannels, 1)
	})
}

func TestWriteStaysInDoubtAfterItsTokenHasExpired(t *testing.T) {
	server := &fakeServer{create: forbidCreation}
	server.endAfterOperations(1, func() error {
		time.Sleep(time.Second)
		return serverError(codes.Unauthenticated, ErrAuthFailed, map[string]string{"maybe_applied": "true"})
	})
	tokens := 0
	config := Config{Addresses: []string{"localhost:1"}, TokenFunc: func(context.Context) (string, error) {
		tokens++
		return fmt.Sprint(tokens), nil
	}}
	inMemory(t, server, config, func(t *testing.T, client *Client, network *fakeNetwork) {
		network.hosts["localhost"] = []string{testHost}
		_, err := client.Create(t.Context(), "/a", nil)
		expectError(t, err, ErrNoAuth, true)
	})
}

func TestRefusedChannelFailsCallsAsNeverSent(t *testing.T) {
	server := &fakeServer{channel: func(channelServer) error { return serverError(codes.Internal, ErrInternal, nil) }}
	inMemory(t, server, Config{}, func(t *testing.T, client *Client, _ *fakeNetwork) {
		_, err := client.Create(t.Context(), "/a", nil)
		expectError(t, err, ErrInternal, false)
	})
}

func TestLargeCallHasItsChannelToItself(t *testing.T) {
	for _, test := range []struct {
		name    string
		timeout time.Duration
		// end is the server's reaction to the large call; nil for a reply.
		end      error
		expected error
	}{
		{"accepted", time.Minute, nil, nil},
		{"rejected", time.Minute, serverError(codes.InvalidArgument, ErrTooLarge, nil), ErrTooLarge},
		{"accepted late", 1500 * time.Millisecond, nil, ErrTimeout},
		{"rejected late", 1500 * time.Millisecond, serverError(codes.InvalidArgument, ErrTooLarge, nil), ErrTimeout},
	} {
		t.Run(test.name, func(t *testing.T) {
			arrivals := make(chan time.Time, 16)
			server := &fakeServer{create: createAtOnce}
			// Receives at once, and reacts to each call after a second.
			server.channel = func(stream channelServer) error {
				server.answerProbe(stream)
				received := make(chan *quoratepb.ChannelOperation, 16)
				go func() {
					defer close(received)
					for message, err := stream.Recv(); err == nil; message, err = stream.Recv() {
						for _, operation := range message.Operations {
							arrivals <- time.Now()
							received <- operation
						}
					}
				}()
				for operation := range received {
					time.Sleep(time.Second)
					if operation.GetCreate().Path == "/large" && test.end != nil {
						return test.end
					}
					stream.Send(server.answer(stream.Context(), operation))
				}
				return nil
			}
			inMemory(t, server, Config{}, func(t *testing.T, client *Client, _ *fakeNetwork) {
				var calls sync.WaitGroup
				create := func(path string, size int, timeout time.Duration, expected error) {
					calls.Go(func() {
						ctx, cancel := context.WithTimeout(t.Context(), timeout)
						defer cancel()
						if _, err := client.Create(ctx, path, make([]byte, size)); !errors.Is(err, expected) {
							t.Errorf("%s: %v", path, err)
						}
					})
					synctest.Wait()
				}
				startedAt := time.Now()
				create("/before", 1, time.Minute, nil)
				create("/large", sharedCallBytesMax, test.timeout, test.expected)
				create("/after", 1, time.Minute, nil)
				calls.Wait()
				var sentAfter []time.Duration
				for len(arrivals) > 0 {
					sentAfter = append(sentAfter, (<-arrivals).Sub(startedAt))
				}
				if !slices.Equal(sentAfter, []time.Duration{0, time.Second, 2 * time.Second}) {
					t.Errorf("calls were sent after %v", sentAfter)
				}
			})
		})
	}
}

func TestStallTimeoutCountsFromTheLastProgress(t *testing.T) {
	for _, test := range []struct {
		// reason is that of the replies to three earlier calls, one each second. The last call gets no reply.
		reason  Reason
		timeout time.Duration
		// leftAfter is 0 if the client stays with the server.
		leftAfter time.Duration
	}{
		{"", time.Minute, 4500 * time.Millisecond},
		{"", 3500 * time.Millisecond, 0},
		{ErrNoNode, time.Minute, 4500 * time.Millisecond},
		{ErrUnavailable, time.Minute, 1500 * time.Millisecond},
		{ErrDeadlineExceeded, time.Minute, 1500 * time.Millisecond},
	} {
		server := &fakeServer{get: func(ctx context.Context, r *getRequest) (*getResponse, error) {
			if r.Path == "/last" {
				<-ctx.Done()
			} else if sleep(ctx, time.Second); test.reason != "" {
				return nil, errorAt(test.reason, 1)
			}
			return echoPath(ctx, r)
		}}
		inMemory(t, server, Config{}, func(t *testing.T, client *Client, _ *fakeNetwork) {
			client.stallTimeout = 1500 * time.Millisecond
			connectWithoutCall(t, client)
			inUse := client.pool.calls.current.inUse
			ctx, cancel := context.WithTimeout(t.Context(), test.timeout)
			defer cancel()
			for _, path := range []string{"/a", "/b", "/c", "/last"} {
				go client.Get(ctx, path)
				synctest.Wait()
			}
			var leftAfter time.Duration
			if took := timeOf(func() { sleep(inUse, 10*time.Second) }); inUse.Err() != nil {
				leftAfter = took
			}
			if leftAfter != test.leftAfter {
				t.Errorf("%v: left after %v", test, leftAfter)
			}
		})
	}
}

func TestServerThatRepliesUnavailableIsLeft(t *testing.T) {
	for _, endsChannels := range []bool{false, true} {
		unavailable := &fakeServer{get: func(context.Context, *getRequest) (*getResponse, error) {
			return nil, errorAt(ErrUnavailable, 9)
		}}
		if endsChannels {
			unavailable.channel = func(stream channelServer) error {
				probe, _ := stream.Recv()
				reply := unavailable.answer(stream.Context(), probe.Operations[0])
				reply.Header = header(1)
				stream.Send(reply)
				stream.Recv()
				return errorAt(ErrUnavailable, 9)
			}
		}
		working := &fakeServer{get: func(_ context.Context, r *getRequest) (*getResponse, error) {
			return &getResponse{Data: fmt.Append(nil, r.Options.MinZxid.GetZxid())}, nil
		}}
		inMemory(t, unavailable, Config{}, func(t *testing.T, client *Client, network *fakeNetwork) {
			working.serve(t, network.listen(t, testHost+":2"))
			client.pool.dialer.addresses = []address{{hostPort: testAddress}, {hostPort: testHost + ":2"}}
			if took := timeOf(func() { mustGet(t, client, "9") }); took <= lookingMax || took > 3*lookingMax {
				t.Errorf("the call took %v", took)
			}
		})
	}
}

func TestClientWaitsForAnElectionOnlyAtTheFirstServerOfARound(t *testing.T) {
	server := &fakeServer{get: func(context.Context, *getRequest) (*getResponse, error) {
		return nil, errorAt(ErrUnavailable, 9)
	}}
	config := Config{Addresses: []string{testAddress, testAddress, testAddress}}
	inMemory(t, server, config, func(t *testing.T, client *Client, _ *fakeNetwork) {
		link, refusal := client.pool.calls, &Error{Reason: ErrUnavailable}
		for number, waits := range []bool{true, false, false, true, true} {
			connection, _ := link.acquire(t.Context())
			link.recordFailure(connection, refusal, time.Minute)
			if stays := connection.inUse.Err() == nil; stays != waits {
				t.Errorf("server %d: the client stays: %v", number, stays)
			}
			time.Sleep(2 * lookingMax)
			link.recordFailure(connection, refusal, time.Minute)
			link.release(connection)
		}
	})
}

func TestOnlyALargeWriteGetsMoreTimeWhenItIsRepeated(t *testing.T) {
	create := func(ctx context.Context, _ *quoratepb.CreateRequest) (*quoratepb.CreateResponse, error) {
		return &quoratepb.CreateResponse{Header: header(1)}, sleep(ctx, 4*time.Second)
	}
	for size, succeeds := range map[int]bool{1_000: false, 1_000_000: true} {
		config := Config{Addresses: []string{testAddress, testAddress, testAddress}}
		inMemory(t, &fakeServer{create: create}, config, func(t *testing.T, client *Client, _ *fakeNetwork) {
			if _, err := client.Create(t.Context(), "/a", make([]byte, size)); (err == nil) != succeeds {
				t.Errorf("%d bytes: %v", size, err)
			}
		})
	}
}

func TestShortCallsLeaveServerThatRepliesDeadlineExceeded(t *testing.T) {
	server := &fakeServer{get: func(context.Context, *getRequest) (*getResponse, error) {
		time.Sleep(time.Second)
		return nil, errorAt(ErrDeadlineExceeded, 1)
	}}
	inMemory(t, server, Config{Timeout: 3 * time.Second}, func(t *testing.T, client *Client, network *fakeNetwork) {
		for _, sockets := range []int32{1, 1, 0} {
			_, err := client.Get(t.Context(), "/a")
			expectError(t, err, ErrDeadlineExceeded, false)
			expectCount(t, "sockets", &network.open, sockets)
		}
	})
}

func TestCallsAreUnaryUntilAProbeHasItsReply(t *testing.T) {
	noStreamLeft := serverError(codes.ResourceExhausted, ErrQuotaExceeded, nil)
	for name, test := range map[string]struct {
		channel func(channelServer) error
		wait    time.Duration
	}{
		"buffered": {func(stream channelServer) error { <-stream.Context().Done(); return nil }, probeTimeout},
		"unknown":  {func(channelServer) error { return status.Error(codes.Unimplemented, "a proxy") }, 0},
		"ended":    {func(channelServer) error { return nil }, 0},
		"quota":    {func(channelServer) error { return noStreamLeft }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			server := &fakeServer{get: getTransport, create: createAtOnce}
			server.channel = func(stream channelServer) error {
				if server.channels.Load() <= 2 {
					return test.channel(stream)
				}
				time.Sleep(time.Millisecond)
				return server.serveChannel(stream)
			}
			inMemory(t, server, Config{}, func(t *testing.T, client *Client, network *fakeNetwork) {
				expectGet(t, client, "Get", test.wait)
				for probes := range int32(2) {
					time.Sleep(probeInterval - time.Second)
					client.Create(t.Context(), "/a", nil)
					expectCount(t, "probes", &server.channels, probes+1)
					time.Sleep(2 * time.Second)
					expectGet(t, client, "Get", 0)
					expectCount(t, "probes", &server.channels, probes+2)
				}
				time.Sleep(time.Second)
				expectGet(t, client, "Channel", 0)
				expectCount(t, "sockets", &network.dialed, 1)
			})
		})
	}
}

func TestLateReplyToTheProbeEndsUnaryCalls(t *testing.T) {
	server := &fakeServer{get: getTransport}
	server.channel = func(stream channelServer) error {
		time.Sleep(2 * probeTimeout)
		return server.serveChannel(stream)
	}
	inMemory(t, server, Config{}, func(t *testing.T, client *Client, _ *fakeNetwork) {
		expectGet(t, client, "Get", probeTimeout)
		time.Sleep(2 * probeTimeout)
		expectGet(t, client, "Channel", 0)
	})
}

func TestCallWithMetadataIsUnary(t *testing.T) {
	inMemory(t, &fakeServer{get: getTransport}, Config{}, func(t *testing.T, client *Client, _ *fakeNetwork) {
		znode, err := client.Get(metadata.AppendToOutgoingContext(t.Context(), "a", "b"), "/a")
		if string(znode.Data) != "Get" {
			t.Errorf("%s, %v", znode.Data, err)
		}
	})
}

func TestChannelThroughAProxyCarriesLessThanAMegabyte(t *testing.T) {
	for responseHeader, channels := range map[string]int32{"server": 4, "other": 1} {
		server := &fakeServer{get: echoPath}
		server.channel = func(stream channelServer) error {
			stream.SetHeader(metadata.Pairs(responseHeader, "nginx"))
			return server.serveChannel(stream)
		}
		inMemory(t, server, Config{}, func(t *testing.T, client *Client, network *fakeNetwork) {
			for _, bytes := range []int{499_000, 499_000, 2_000, 2_000_000, 1} {
				mustGet(t, client, strings.Repeat("x", bytes))
			}
			expectCount(t, "Channels", &server.channels, channels)
			expectCount(t, "open Channels", &server.openChannels, 1)
			expectCount(t, "sockets", &network.dialed, 1)
		})
	}
}

func TestCutChannelIsReplacedOnTheSameConnection(t *testing.T) {
	for _, end := range []error{nil, status.Error(codes.Unavailable, "cut"), status.Error(codes.OutOfRange, "cut")} {
		server := &fakeServer{create: forbidCreation}
		server.endAfterOperations(1, func() error { return end })
		inMemory(t, server, Config{}, func(t *testing.T, client *Client, network *fakeNetwork) {
			_, err := client.Create(t.Context(), "/a", nil)
			expectError(t, err, ErrNoAuth, true)
			expectCount(t, "Channels", &server.channels, 2)
			expectCount(t, "sockets", &network.dialed, 1)
		})
	}
}

func TestSessionAndCallsShareTheNextSocket(t *testing.T) {
	server := &fakeServer{}
	inMemory(t, server, Config{}, func(t *testing.T, client *Client, network *fakeNetwork) {
		session := openTestSession(t, client)
		defer session.Close()
		server.get = func(ctx context.Context, r *getRequest) (*getResponse, error) {
			if network.dialed.Load() == 1 {
				network.breakNewest()
			}
			return echoPath(ctx, r)
		}
		mustGet(t, client, "/a")
		time.Sleep(time.Second)
		expectCount(t, "sockets", &network.dialed, 2)
		expectCount(t, "open sockets", &network.open, 1)
	})
}

func TestServerThatStopsGracefullyWaitsOnlyForSentCalls(t *testing.T) {
	server := &fakeServer{create: createAtOnce, get: func(ctx context.Context, r *getRequest) (*getResponse, error) {
		time.Sleep(time.Second)
		return echoPath(ctx, r)
	}}
	inMemory(t, server, Config{}, func(t *testing.T, client *Client, _ *fakeNetwork) {
		client.Create(t.Context(), "/a", nil)
		var call sync.WaitGroup
		defer call.Wait()
		call.Go(func() { mustGet(t, client, "/a") })
		synctest.Wait()
		if took := timeOf(server.grpc.GracefulStop); took > 3*time.Second {
			t.Errorf("the server waited for %v", took)
		}
	})
}
