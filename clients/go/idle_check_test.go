package quorate

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

func TestIdleConnectionIsReplacedOnlyIfItWasDropped(t *testing.T) {
	for name, call := range map[string]func(*testing.T, *Client){
		"on a Channel": func(t *testing.T, client *Client) { mustGet(t, client, "/a") },
		// The probe of a new Channel has no reply either.
		"unary": func(t *testing.T, client *Client) { mustGet(t, client, "/a", Local) },
		"large": func(t *testing.T, client *Client) {
			if err := upload(t.Context(), client); err != nil {
				t.Error(err)
			}
		},
		"after a short call": func(t *testing.T, client *Client) {
			ctx, cancel := context.WithTimeout(t.Context(), idleCheckDelay/10)
			defer cancel()
			_, _ = client.Get(ctx, "/a")
			mustGet(t, client, "/a")
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { checkIdleConnection(t, call) })
		})
	}
}

func checkIdleConnection(t *testing.T, call func(*testing.T, *Client)) {
	var isDropped, isSlow atomic.Bool
	server := largeValueServer(new(atomic.Int32))
	server.get = func(ctx context.Context, request *getRequest) (*getResponse, error) {
		if isSlow.Load() {
			time.Sleep(5 * time.Second)
		}
		return echoPath(ctx, request)
	}
	network := newFakeNetwork()
	server.serve(t, network.listen(t, testAddress))
	client := network.connect(t, Config{})
	client.pool.dialer.network.dial = func(ctx context.Context, kind, address string) (net.Conn, error) {
		socket, err := network.dial(ctx, kind, address)
		if isDropped.Load() {
			return socket, err
		}
		return droppingSocket{socket, &isDropped}, err
	}
	mustGet(t, client, "/a")

	time.Sleep(idleAfter)
	isSlow.Store(true)
	mustGet(t, client, "/a")
	expectCount(t, "sockets", &network.dialed, 1)

	time.Sleep(idleAfter)
	isSlow.Store(false)
	isDropped.Store(true)
	if elapsed := timeOf(func() { call(t, client) }); elapsed > idleCheckTimeout+550*time.Millisecond {
		t.Errorf("the call has taken %v", elapsed)
	}
	expectCount(t, "open sockets", &network.open, 1)
}

// droppingSocket discards what is written while isDropped is set.
type droppingSocket struct {
	net.Conn
	isDropped *atomic.Bool
}

func (s droppingSocket) Write(data []byte) (int, error) {
	if s.isDropped.Load() {
		return len(data), nil
	}
	return s.Conn.Write(data)
}

func TestIdleConnectionSurvivesAPauseOfTheServer(t *testing.T) {
	for name, pauses := range map[string]struct{ old, second time.Duration }{
		"shorter than a dial":            {4 * time.Second, 4 * time.Second},
		"longer than a dial":             {8 * time.Second, 8 * time.Second},
		"new connection is served first": {4200 * time.Millisecond, 4 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inMemory(t, &fakeServer{get: echoPath}, Config{}, func(t *testing.T, client *Client, network *fakeNetwork) {
				pausedAt := time.Now().Add(idleAfter)
				client.pool.dialer.network.dial = func(ctx context.Context, kind, address string) (net.Conn, error) {
					pause := pauses.second
					if network.dialed.Load() == 0 {
						pause = pauses.old
					}
					socket, err := network.dial(ctx, kind, address)
					return pausingSocket{socket, pausedAt, pausedAt.Add(pause)}, err
				}
				mustGet(t, client, "/a")
				used := client.Connection()
				time.Sleep(idleAfter)
				mustGet(t, client, "/a")
				time.Sleep(idleAfter)
				if client.Connection() != used || used.(*connection).isBroken() {
					t.Error("the connection was closed")
				}
				expectCount(t, "sockets", &network.dialed, 2)
				expectCount(t, "open sockets", &network.open, 1)
			})
		})
	}
}

// behindBalancer runs a test whose first connection pauses for 5 s after idleAfter. Later ones reach another server.
func behindBalancer(t *testing.T, test func(*testing.T, *Client)) {
	server := largeValueServer(new(atomic.Int32))
	server.tree = func(stream quoratepb.ZnodeService_StreamTreeServer) error {
		stream.Send(&quoratepb.StreamTreeResponse{Header: header(1), Nodes: []*quoratepb.TreeNode{{Path: "/"}}})
		select {
		case <-time.After(idleAfter + time.Second):
		case <-stream.Context().Done():
		}
		return nil
	}
	inMemory(t, server, Config{}, func(t *testing.T, client *Client, network *fakeNetwork) {
		pausedAt := time.Now().Add(idleAfter)
		client.pool.dialer.network.dial = func(ctx context.Context, kind, address string) (net.Conn, error) {
			socket, err := network.dial(ctx, kind, address)
			if network.dialed.Load() > 1 {
				return socket, err
			}
			return pausingSocket{socket, pausedAt, pausedAt.Add(5 * time.Second)}, err
		}
		test(t, client)
	})
}

func TestIdleCheckSparesAWriteOfASession(t *testing.T) {
	for _, first := range []string{"write", "read"} {
		t.Run(first+" first", func(t *testing.T) {
			behindBalancer(t, func(t *testing.T, client *Client) {
				session, err := client.OpenSession(t.Context(), time.Minute)
				if err != nil {
					t.Fatal(err)
				}
				used := client.Connection()
				time.Sleep(idleAfter)
				if first == "read" {
					go client.Get(t.Context(), "/a")
					time.Sleep(idleCheckTimeout + idleCheckGrace/2)
				}
				if _, err := session.Create(t.Context(), "/a", nil); err != nil {
					t.Error(err)
				}
				if client.Connection() != used {
					t.Error("the connection was closed")
				}
			})
		})
	}
}

func TestIdleCheckSparesATreeInProgress(t *testing.T) {
	behindBalancer(t, func(t *testing.T, client *Client) {
		for _, err := range client.Tree(t.Context(), "/") {
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(idleAfter)
			mustGet(t, client, "/a")
		}
	})
}

func TestIdleCheckSparesNeitherFinishedWorkNorTheOpeningOfASession(t *testing.T) {
	behindBalancer(t, func(t *testing.T, client *Client) {
		session, err := client.OpenSession(t.Context(), time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := session.Create(t.Context(), "/a", nil); err != nil {
			t.Fatal(err)
		}
		for range client.Tree(t.Context(), "/") {
			break
		}
		used := client.Connection()
		time.Sleep(idleAfter)
		openTestSession(t, client)
		if client.Connection() == used {
			t.Error("the connection was kept")
		}
	})
}

func TestThrowawayConnectionEndsEarly(t *testing.T) {
	for _, cause := range []string{"a byte arrives", "the client closes"} {
		t.Run(cause, func(t *testing.T) {
			inMemory(t, &fakeServer{get: echoPath}, Config{}, func(t *testing.T, client *Client, network *fakeNetwork) {
				pausedAt := time.Now().Add(idleAfter)
				var isDropped atomic.Bool
				client.pool.dialer.network.dial = func(ctx context.Context, kind, address string) (net.Conn, error) {
					socket, err := network.dial(ctx, kind, address)
					if isDropped.Swap(true) {
						return droppingSocket{socket, &isDropped}, err
					}
					return pausingSocket{socket, pausedAt, pausedAt.Add(4 * time.Second)}, err
				}
				mustGet(t, client, "/a")
				time.Sleep(idleAfter)
				go client.Get(t.Context(), "/a")
				time.Sleep(3500 * time.Millisecond)
				expectCount(t, "open sockets", &network.open, 2)
				remaining := int32(1)
				if cause == "the client closes" {
					go client.Close()
					remaining = 0
				}
				time.Sleep(time.Second)
				expectCount(t, "open sockets", &network.open, remaining)
			})
		})
	}
}

// pausingSocket holds back what arrives between two times.
type pausingSocket struct {
	net.Conn
	from, until time.Time
}

func (s pausingSocket) Read(buffer []byte) (int, error) {
	count, err := s.Conn.Read(buffer)
	if err == nil && !time.Now().Before(s.from) {
		time.Sleep(time.Until(s.until))
	}
	return count, err
}

// The server opens its window only for the whole request, so nothing shows that the upload moves.
func TestIdleConnectionSurvivesASlowUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int32
		network := newFakeNetwork()
		server := largeValueServer(&calls)
		server.serve(t, slowLink{network.listen(t, testAddress)},
			grpc.StaticStreamWindowSize(4<<20), grpc.StaticConnWindowSize(4<<20))
		client := network.connect(t, Config{})
		mustGet(t, client, "/a")
		time.Sleep(idleAfter)
		if err := upload(t.Context(), client); err != nil {
			t.Error(err)
		}
		expectCount(t, "sockets", &network.dialed, 1)
		client.Close()
		time.Sleep(time.Minute)
	})
}

// The window updates for an earlier upload can be further apart than the check waits.
func TestConnectionWithASlowTransferIsNotIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var isSilent atomic.Bool
		network := newFakeNetwork()
		(&fakeServer{get: echoPath}).serve(t, network.listen(t, testAddress))
		client := network.connect(t, Config{})
		client.pool.dialer.network.dial = func(ctx context.Context, kind, address string) (net.Conn, error) {
			socket, err := network.dial(ctx, kind, address)
			return droppingSocket{socket, &isSilent}, err
		}
		mustGet(t, client, "/a")
		used := client.Connection().(*connection)
		time.Sleep(idleAfter / 2)
		used.transfers.recordMovement(transferID{isUpload: true}, time.Now().Add(-idleAfter/2))
		time.Sleep(idleAfter / 2)
		isSilent.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), idleCheckTimeout+time.Second)
		defer cancel()
		_, _ = client.Get(ctx, "/a")
		if used.isBroken() {
			t.Error("the connection was closed")
		}
	})
}
