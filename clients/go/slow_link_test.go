package quorate

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

const (
	// byteTime is the time of one byte on a link of 1 Mbit/s.
	byteTime = 8 * time.Microsecond

	// largeValueBytes take 4.8 s on the link. With three addresses, the stall timeout is 3.3 s.
	largeValueBytes = 600_000
)

// slowLink is a listener whose sockets carry 1 Mbit/s in each direction. Its buffers take all that is written.
type slowLink struct{ net.Listener }

func (l slowLink) Accept() (net.Conn, error) {
	client, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	near, server := net.Pipe()
	go forwardSlowly(client, near)
	go forwardSlowly(near, client)
	return server, nil
}

func forwardSlowly(from, to net.Conn) {
	packets := make(chan []byte, 10_000)
	go func() {
		defer close(packets)
		for {
			packet := make([]byte, 1_500)
			count, err := from.Read(packet)
			if err != nil {
				return
			}
			packets <- packet[:count]
		}
	}()
	defer to.Close()
	for packet := range packets {
		time.Sleep(time.Duration(len(packet)) * byteTime)
		if _, err := to.Write(packet); err != nil {
			return
		}
	}
}

// slowEnsemble is one server with three addresses behind a slowLink.
type slowEnsemble struct {
	server *fakeServer
	hasTLS bool
	// hangs is set for a server that stops in the middle of each large reply.
	hangs bool
}

// run runs a test with the clock of testing/synctest. The HTTP/2 server is that of net/http: like Quorate's, it opens
// the window of a stream bit by bit, while grpc-go opens it for a whole message at once.
func (e slowEnsemble) run(t *testing.T, test func(*testing.T, *Client, *fakeNetwork)) {
	certificate, authority := testCertificate()
	synctest.Test(t, func(t *testing.T) {
		network := newFakeNetwork()
		e.server.serve(t, network.listen(t, "unused:1"))
		server := &http.Server{Handler: e, Protocols: &http.Protocols{}}
		server.Protocols.SetHTTP2(true)
		server.Protocols.SetUnencryptedHTTP2(true)
		server.HTTP2 = &http.HTTP2Config{MaxReceiveBufferPerStream: 256 << 10}
		config := Config{Addresses: []string{"localhost:1", "localhost:2", "localhost:3"}}
		for _, address := range config.Addresses {
			var listener net.Listener = slowLink{network.listen(t, address)}
			if e.hasTLS {
				config.TLS = &TLS{CA: authority, ServerName: certifiedName}
				settings := &tls.Config{Certificates: []tls.Certificate{certificate}, NextProtos: []string{"h2"}}
				listener = tls.NewListener(listener, settings)
			}
			go server.Serve(listener)
		}
		t.Cleanup(func() {
			server.Close()
			// The links drop what they still hold.
			time.Sleep(time.Minute)
		})
		test(t, network.connect(t, config), network)
	})
}

func (e slowEnsemble) ServeHTTP(response http.ResponseWriter, request *http.Request) {
	if e.hangs {
		response = hangingResponse{response, request}
	}
	e.server.grpc.ServeHTTP(response, request)
}

// largeValueServer has a large value at /large, and counts the calls that read it or create a znode.
func largeValueServer(calls *atomic.Int32) *fakeServer {
	server := &fakeServer{}
	server.get = func(ctx context.Context, request *getRequest) (*getResponse, error) {
		if request.Path != "/large" {
			return echoPath(ctx, request)
		}
		calls.Add(1)
		return &getResponse{Header: header(1), Data: make([]byte, largeValueBytes)}, nil
	}
	server.create = func(context.Context, *quoratepb.CreateRequest) (*quoratepb.CreateResponse, error) {
		calls.Add(1)
		return &quoratepb.CreateResponse{Header: header(1)}, nil
	}
	return server
}

func withinAMinute(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func download(ctx context.Context, client *Client) error {
	_, err := client.Get(ctx, "/large")
	return err
}

func upload(ctx context.Context, client *Client) error {
	_, err := client.Create(ctx, "/large", make([]byte, largeValueBytes))
	return err
}

func expectNeverSuspended(t *testing.T, session *Session) {
	t.Helper()
	session.life.mu.Lock()
	defer session.life.mu.Unlock()
	if session.life.state != StateConnected {
		t.Errorf("the session is %v", session.life.state)
	}
}

// The session's next keep-alive is due just after the start of the transfer, and waits behind it.
func TestSlowTransferHappensOnceAndKeepsTheSession(t *testing.T) {
	for name, test := range map[string]struct {
		transfer        func(context.Context, *Client) error
		isUnary, hasTLS bool
	}{
		"download":          {transfer: download},
		"upload":            {transfer: upload},
		"unary download":    {transfer: download, isUnary: true},
		"unary upload":      {transfer: upload, isUnary: true},
		"download with TLS": {transfer: download, hasTLS: true},
		"upload with TLS":   {transfer: upload, hasTLS: true},
	} {
		t.Run(name, func(t *testing.T) {
			var calls atomic.Int32
			ensemble := slowEnsemble{server: largeValueServer(&calls), hasTLS: test.hasTLS}
			ensemble.run(t, func(t *testing.T, client *Client, network *fakeNetwork) {
				session, err := client.OpenSession(t.Context(), 10*time.Second)
				if err != nil {
					t.Fatal(err)
				}
				time.Sleep(3 * time.Second)
				ctx := withinAMinute(t)
				if test.isUnary {
					ctx = metadata.AppendToOutgoingContext(ctx, "trace", "1")
				}
				elapsed := timeOf(func() { err = test.transfer(ctx, client) })
				if err != nil || elapsed > 6*time.Second {
					t.Errorf("%v after %v", err, elapsed)
				}
				time.Sleep(10 * time.Second)
				expectCount(t, "calls", &calls, 1)
				// The second one was for keep-alives.
				expectCount(t, "sockets", &network.dialed, 2)
				expectCount(t, "open sockets", &network.open, 1)
				expectNeverSuspended(t, session)
			})
		})
	}
}

// megabyteServer has a value at each path that takes 8 s on the link.
func megabyteServer() *fakeServer {
	return &fakeServer{get: func(context.Context, *getRequest) (*getResponse, error) {
		return &getResponse{Header: header(1), Data: make([]byte, 1_000_000)}, nil
	}}
}

// The download takes longer than the session's timeout, so the replies to the keep-alives come too late.
func TestKeepAlivesBypassADownload(t *testing.T) {
	server := megabyteServer()
	slowEnsemble{server: server}.run(t, func(t *testing.T, client *Client, network *fakeNetwork) {
		session, err := client.OpenSession(t.Context(), 6*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		go download(withinAMinute(t), client)
		for expected := int32(2); expected <= 7; expected++ {
			time.Sleep(session.keepAliveInterval())
			if count := server.keepAlives.Load(); count != expected {
				t.Fatalf("%d keep-alives instead of %d", count, expected)
			}
		}
		expectNeverSuspended(t, session)
		expectCount(t, "sockets", &network.dialed, 2)
	})
}

// The keep-alives of 4 s and 8 s are sent during a download, which ends at 9 s. Only the earlier one gets a reply.
func TestLateReplyConfirmsTheOldestKeepAliveAndASilentServerIsLeft(t *testing.T) {
	server := megabyteServer()
	server.touch = func() error { return status.Error(codes.Unimplemented, "a proxy has no route") }
	slowEnsemble{server: server}.run(t, func(t *testing.T, client *Client, _ *fakeNetwork) {
		server.keepAlive = func() (*quoratepb.KeepAliveResponse, error) {
			if server.keepAlives.Load() > 2 {
				<-t.Context().Done()
			}
			return &quoratepb.KeepAliveResponse{Header: header(1)}, nil
		}
		session, err := client.OpenSession(t.Context(), 12*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		openedAt := time.Now()
		inUse := client.pool.calls.current.inUse
		time.Sleep(time.Second)
		if err := download(withinAMinute(t), client); err != nil {
			t.Fatal(err)
		}
		silence := timeOf(func() { <-inUse.Done() })
		if (silence - session.keepAliveInterval()).Abs() > 200*time.Millisecond {
			t.Errorf("left after a silence of %v", silence)
		}
		<-session.Context().Done()
		if elapsed := time.Since(openedAt); (elapsed - 16*time.Second).Abs() > 200*time.Millisecond {
			t.Errorf("lost after %v", elapsed)
		}
	})
}

func TestProbeAndShortCallsWaitBehindASlowTransfer(t *testing.T) {
	var calls atomic.Int32
	slowEnsemble{server: largeValueServer(&calls)}.run(t, func(t *testing.T, client *Client, network *fakeNetwork) {
		downloaded := make(chan error, 1)
		go func() { downloaded <- download(withinAMinute(t), client) }()
		time.Sleep(200 * time.Millisecond)
		short, cancel := context.WithTimeout(t.Context(), 4*time.Second)
		defer cancel()
		if _, err := client.Create(short, "/small", nil); !errors.Is(err, ErrTimeout) {
			t.Errorf("%v", err)
		}
		if err := <-downloaded; err != nil {
			t.Error(err)
		}
		// The write has waited for the reply to its probe, and has not become a unary call.
		expectCount(t, "calls", &calls, 1)
		mustGet(t, client, "/small")
		expectCount(t, "sockets", &network.dialed, 1)
	})
}

func TestWatchStaysCurrentDuringASlowEvent(t *testing.T) {
	event := changes(4, 0)
	event.GetEvents().Events[0].Data = make([]byte, 2*largeValueBytes)
	server := &fakeServer{watch: func(stream quoratepb.WatchService_WatchServer) error {
		stream.Send(&quoratepb.WatchResponse{Header: header(3), Items: items{created(3)}})
		return sendAndWait(event)(stream)
	}}
	slowEnsemble{server: server}.run(t, func(t *testing.T, client *Client, network *fakeNetwork) {
		events, health := client.WatchWithHealth(withinAMinute(t), "/a", WithProgress(time.Second))
		time.AfterFunc(9*time.Second, func() {
			if stale := health.Stale(); stale != nil {
				t.Errorf("stale: %v", stale.Err)
			}
		})
		for event, err := range events {
			if err != nil {
				t.Fatal(err)
			}
			if event.Type == EventChanged {
				break
			}
		}
		expectCount(t, "sockets", &network.dialed, 1)
	})
}

// The unread events fill the window of their stream, so they also delay keep-alives.
func TestSlowHandlerOfAWatchKeepsTheConnectionAndTheSession(t *testing.T) {
	const eventCount = 40
	server := &fakeServer{watch: func(stream quoratepb.WatchService_WatchServer) error {
		stream.Send(&quoratepb.WatchResponse{Header: header(3), Items: items{created(3)}})
		for index := range uint32(eventCount) {
			event := changes(4, index)
			event.GetEvents().Events[0].Data = make([]byte, 64<<10)
			stream.Send(&quoratepb.WatchResponse{Header: header(4), Items: items{event}})
		}
		<-stream.Context().Done()
		return nil
	}}
	slowEnsemble{server: server}.run(t, func(t *testing.T, client *Client, network *fakeNetwork) {
		session, err := client.OpenSession(t.Context(), 20*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		events, health := client.WatchWithHealth(ctx, "/a")
		for event, err := range events {
			if err != nil {
				t.Fatal(err)
			}
			if event.Index == 0 {
				time.Sleep(time.Minute)
			}
			if stale := health.Stale(); stale != nil {
				t.Fatalf("stale: %v", stale.Err)
			}
			if event.Index == eventCount-1 {
				break
			}
		}
		expectCount(t, "open sockets", &network.open, 2)
		expectNeverSuspended(t, session)
	})
}

// hangingResponse stops in the middle of a large message, until the client ends the stream.
type hangingResponse struct {
	http.ResponseWriter
	request *http.Request
}

func (r hangingResponse) Write(data []byte) (int, error) {
	// What the link carries in 1 s.
	const sentBytes = 125_000
	if len(data) <= sentBytes {
		return r.ResponseWriter.Write(data)
	}
	r.ResponseWriter.Write(data[:sentBytes])
	r.Flush()
	<-r.request.Context().Done()
	return sentBytes, r.request.Context().Err()
}

func (r hangingResponse) Flush() { r.ResponseWriter.(http.Flusher).Flush() }

func TestServerThatHangsIsLeftAlthoughItAnswersOtherStreams(t *testing.T) {
	for name, test := range map[string]struct {
		transfer func(context.Context, *Client) error
		// movesFor is the time from the start of the call to the last movement of its transfer.
		movesFor time.Duration
	}{
		"before the reply": {transfer: func(ctx context.Context, client *Client) error {
			return client.Delete(ctx, "/a")
		}},
		"within the reply": {transfer: download, movesFor: time.Second},
		"after the upload": {transfer: upload, movesFor: largeValueBytes * byteTime},
	} {
		t.Run(name, func(t *testing.T) {
			server := largeValueServer(new(atomic.Int32))
			server.create = func(ctx context.Context, _ *quoratepb.CreateRequest) (*quoratepb.CreateResponse, error) {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			server.remove = func(ctx context.Context, _ *quoratepb.DeleteRequest) (*quoratepb.DeleteResponse, error) {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			slowEnsemble{server: server, hangs: true}.run(t, func(t *testing.T, client *Client, _ *fakeNetwork) {
				connectWithoutCall(t, client)
				inUse := client.pool.calls.current.inUse
				go test.transfer(withinAMinute(t), client)
				go func() {
					for sleep(inUse, 50*time.Millisecond) == nil {
						client.Get(inUse, "/small", Local)
					}
				}()
				silence := timeOf(func() { <-inUse.Done() }) - test.movesFor
				if (silence - client.stallTimeout).Abs() > 200*time.Millisecond {
					t.Errorf("left after a silence of %v", silence)
				}
			})
		})
	}
}

// Behind a proxy, the reads can come from a healthy server while the writes go to one that hangs.
func TestSlowRepliesOnOtherStreamsHideNoServerThatHangs(t *testing.T) {
	for name, test := range map[string]struct {
		valueBytes      int
		pause, deadline time.Duration
	}{
		"idle moments":    {valueBytes: 30_000, pause: 250 * time.Millisecond, deadline: time.Minute},
		"saturated link":  {valueBytes: 100_000, deadline: time.Minute},
		"short deadlines": {valueBytes: 30_000, pause: 250 * time.Millisecond, deadline: time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			server := &fakeServer{get: func(context.Context, *getRequest) (*getResponse, error) {
				return &getResponse{Header: header(1), Data: make([]byte, test.valueBytes)}, nil
			}}
			server.remove = func(context.Context, *quoratepb.DeleteRequest) (*quoratepb.DeleteResponse, error) {
				time.Sleep(30 * time.Second)
				return nil, errors.New("too late")
			}
			slowEnsemble{server: server}.run(t, func(t *testing.T, client *Client, _ *fakeNetwork) {
				connectWithoutCall(t, client)
				inUse := client.pool.calls.current.inUse
				go func() {
					for sleep(inUse, test.pause) == nil {
						client.Get(inUse, "/medium")
					}
				}()
				go func() {
					for inUse.Err() == nil {
						ctx, cancel := context.WithTimeout(inUse, test.deadline)
						client.Delete(ctx, "/a")
						cancel()
					}
				}()
				if silence := timeOf(func() { <-inUse.Done() }); silence > client.stallTimeout+3*time.Second {
					t.Errorf("left after a silence of %v", silence)
				}
			})
		})
	}
}

// sendManyEvents keeps the link busy for 32 s, with a queue of 8 s.
func sendManyEvents(stream quoratepb.WatchService_WatchServer) error {
	stream.Send(&quoratepb.WatchResponse{Header: header(3), Items: items{created(3)}})
	for index := range uint32(100) {
		event := changes(4, index)
		event.GetEvents().Events[0].Data = make([]byte, 40_000)
		stream.Send(&quoratepb.WatchResponse{Header: header(4), Items: items{event}})
	}
	<-stream.Context().Done()
	return nil
}

func discardEvents(ctx context.Context, client *Client) {
	for range client.Watch(ctx, "/a") {
	}
}

func TestCallWaitsBehindManySlowEvents(t *testing.T) {
	server := &fakeServer{get: echoPath, watch: sendManyEvents}
	slowEnsemble{server: server}.run(t, func(t *testing.T, client *Client, network *fakeNetwork) {
		go discardEvents(withinAMinute(t), client)
		for range 3 {
			time.Sleep(time.Second)
			if _, err := client.Get(withinAMinute(t), "/small"); err != nil {
				t.Error(err)
			}
		}
		expectCount(t, "sockets", &network.dialed, 1)
	})
}

// The upload stands still for 8 s at a time, because the server's window updates are queued behind the events.
func TestUploadFinishesBehindManySlowEvents(t *testing.T) {
	var calls atomic.Int32
	server := largeValueServer(&calls)
	server.watch = sendManyEvents
	slowEnsemble{server: server}.run(t, func(t *testing.T, client *Client, network *fakeNetwork) {
		go discardEvents(withinAMinute(t), client)
		time.Sleep(time.Second)
		if err := upload(withinAMinute(t), client); err != nil {
			t.Error(err)
		}
		expectCount(t, "calls", &calls, 1)
		expectCount(t, "sockets", &network.dialed, 1)
	})
}
