package quorate

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
)

func TestEachFormOfAddressIsConnectedTo(t *testing.T) {
	certificate, ca := testCertificate()
	for _, test := range []struct {
		listener, address string
		tls               *TLS
	}{
		{"127.0.0.1:0", "127.0.0.1:%s", nil},
		{"127.0.0.1:0", "localhost:%s", nil},
		{"127.0.0.1:0", "http://127.0.0.1:%s/", nil},
		{"127.0.0.1:0", "[::ffff:127.0.0.1]:%s", nil},
		{"127.0.0.1:0", "127.0.0.1:%s", &TLS{CA: ca}},
		{"127.0.0.1:0", "https://localhost:%s", &TLS{CA: ca, ServerName: certifiedName}},
		{"[::1]:0", "[::1]:%s", nil},
		{"[::1]:0", "https://[::1]:%s", &TLS{CA: ca}},
	} {
		t.Run(test.address, func(t *testing.T) {
			listener, err := net.Listen("tcp", test.listener)
			if err != nil {
				t.Skipf("this machine lacks the address: %v", err)
			}
			server := &fakeServer{get: func(ctx context.Context, r *getRequest) (*getResponse, error) {
				authority := metadata.ValueFromIncomingContext(ctx, ":authority")[0]
				if strings.Contains(authority, "::") && !strings.HasPrefix(authority, "[") {
					t.Errorf("the authority is %s", authority)
				}
				return echoPath(ctx, r)
			}}
			var options []grpc.ServerOption
			if test.tls != nil {
				options = append(options, grpc.Creds(credentials.NewServerTLSFromCert(&certificate)))
			}
			server.serve(t, listener, options...)
			_, port, _ := net.SplitHostPort(server.address)
			client := connect(t, Config{Addresses: []string{fmt.Sprintf(test.address, port)}, TLS: test.tls})
			mustGet(t, client.Patient(), "/a")
			WaitUntil(t, func() bool { return server.channels.Load() > 0 })
		})
	}
}

func TestNextAddressIsTriedWhileTheFirstAttemptGoesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := newFakeNetwork()
		network.listen(t, "hangs:1")
		(&fakeServer{get: echoPath}).serve(t, network.listen(t, "near:1"))
		(&fakeServer{get: echoPath}).serve(t, network.listen(t, "far:1"))
		client := network.connect(t, Config{FailFast: true})
		client.pool.dialer.addresses = []address{{hostPort: "hangs:1"}, {hostPort: "near:1"}, {hostPort: "far:1"}}
		client.pool.dialer.network.dial = func(ctx context.Context, kind, address string) (net.Conn, error) {
			if address == "far:1" {
				time.Sleep(time.Second)
			}
			return network.dial(ctx, kind, address)
		}
		// The near server does not overtake the far one after the client has left it.
		for _, expected := range []time.Duration{250 * time.Millisecond, time.Second} {
			took := timeOf(func() { mustGet(t, client, "/a") })
			synctest.Wait()
			if took.Truncate(50*time.Millisecond) != expected || network.open.Load() != 1 {
				t.Errorf("connected after %v, not %v; %d sockets", took, expected, network.open.Load())
			}
			client.pool.calls.leave(client.pool.calls.current)
		}
	})
}

func TestEachIPAddressOfANameHasItsOwnTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, server := newFakeNetwork(), &fakeServer{get: echoPath}
		network.hosts[testHost] = []string{"drops", "refuses", "hangs", "works"}
		network.drop("drops:1")
		network.listen(t, "hangs:1")
		server.serve(t, network.listen(t, "works:1"))
		client := network.connect(t, Config{FailFast: true})
		if took := timeOf(func() { mustGet(t, client, "/a") }); took != 2*nextAddressDelay {
			t.Errorf("connected after %v", took)
		}
		synctest.Wait()
		if server.channels.Load() != 1 || network.open.Load() != 1 {
			t.Errorf("%d Channels, %d sockets", server.channels.Load(), network.open.Load())
		}
	})
}

func TestTenthIPAddressIsReachedAfterTheFirstCallHasEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := newFakeNetwork()
		network.hosts[testHost] = append(slices.Repeat([]string{"hangs"}, 9), "works")
		network.listen(t, "hangs:1")
		(&fakeServer{get: echoPath}).serve(t, network.listen(t, "works:1"))
		client := network.connect(t, Config{FailFast: true})
		took := timeOf(func() {
			short, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if _, err := client.Get(short, "/a"); !errors.Is(err, ErrTimeout) {
				t.Errorf("the first call: %v", err)
			}
			mustGet(t, client, "/a")
		})
		if took > 9*nextAddressDelay {
			t.Errorf("connected after %v", took)
		}
	})
}

func TestIPv6AndIPv4TakeTurns(t *testing.T) {
	for resolved, expected := range map[string]string{
		"::1 ::2 ::3 127.0.0.1 127.0.0.2": "[::1]:1 127.0.0.1:1 [::2]:1 127.0.0.2:1 [::3]:1",
		"127.0.0.1 ::3 ::2 ::1 127.0.0.2": "127.0.0.1:1 [::3]:1 127.0.0.2:1 [::2]:1 [::1]:1",
	} {
		synctest.Test(t, func(t *testing.T) {
			network := newFakeNetwork()
			network.hosts[testHost] = strings.Fields(resolved)
			client := network.connect(t, Config{FailFast: true})
			var dialed []string
			client.pool.dialer.network.dial = func(_ context.Context, _, address string) (net.Conn, error) {
				dialed = append(dialed, address)
				return nil, errors.New("connection refused")
			}
			if _, err := client.Get(t.Context(), "/a"); !errors.Is(err, ErrUnreachable) {
				t.Errorf("%v", err)
			}
			if order := strings.Join(dialed, " "); order != expected {
				t.Errorf("dialed %s, not %s", order, expected)
			}
		})
	}
}
