package quorate

import (
	"context"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"net"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

const (
	testHost    = "quorate.test"
	testAddress = testHost + ":1"
	// certifiedName is the name in testCertificate, besides 127.0.0.1 and ::1.
	certifiedName = "example.com"
)

type (
	getRequest  = quoratepb.GetRequest
	getResponse = quoratepb.GetResponse
)

// fakeNetwork connects clients and servers in memory, so that tests can use the clock of testing/synctest.
type fakeNetwork struct {
	// hosts has the IP addresses of names. Any other name is its own address.
	hosts map[string][]string
	// dialed counts the sockets of clients, and open those that they have not closed.
	dialed, open atomic.Int32

	mu sync.Mutex
	// listeners has nil for an address that drops packets.
	listeners map[string]*fakeListener
	// newest is the server's end of the newest socket.
	newest net.Conn
}

func newFakeNetwork() *fakeNetwork {
	return &fakeNetwork{hosts: make(map[string][]string), listeners: make(map[string]*fakeListener)}
}

// inMemory runs a test with the clock of testing/synctest, and a client of the server. The test fails if a goroutine
// remains after the client is closed.
func inMemory(t *testing.T, server *fakeServer, config Config, test func(*testing.T, *Client, *fakeNetwork),
	options ...grpc.ServerOption) {
	synctest.Test(t, func(t *testing.T) {
		network := newFakeNetwork()
		server.serve(t, network.listen(t, testAddress), options...)
		test(t, network.connect(t, config), network)
	})
}

// connect returns a client in this network, by default for testAddress.
func (n *fakeNetwork) connect(t *testing.T, config Config) *Client {
	if config.Addresses == nil {
		config.Addresses = []string{testAddress}
	}
	client := connect(t, config)
	client.pool.dialer.network = network{lookUp: n.lookUp, dial: n.dial}
	return client
}

func (n *fakeNetwork) lookUp(_ context.Context, host string) ([]string, error) {
	if ips, isName := n.hosts[host]; isName {
		return ips, nil
	}
	return []string{host}, nil
}

func (n *fakeNetwork) dial(ctx context.Context, _, address string) (net.Conn, error) {
	n.mu.Lock()
	listener, isKnown := n.listeners[address]
	n.mu.Unlock()
	if !isKnown {
		return nil, errors.New("connection refused")
	}
	if listener == nil {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	client, server := net.Pipe()
	n.mu.Lock()
	n.newest = server
	n.mu.Unlock()
	n.dialed.Add(1)
	n.open.Add(1)
	listener.backlog <- server
	return fakeSocket{client, sync.OnceFunc(func() { n.open.Add(-1) })}, nil
}

// drop makes an address drop all packets.
func (n *fakeNetwork) drop(address string) { n.listeners[address] = nil }

// listen returns the listener that gets further sockets to an address.
func (n *fakeNetwork) listen(t *testing.T, address string) net.Listener {
	n.mu.Lock()
	defer n.mu.Unlock()
	listener := &fakeListener{backlog: make(chan net.Conn, 16)}
	listener.open, listener.close = context.WithCancel(context.Background())
	t.Cleanup(listener.close)
	n.listeners[address] = listener
	return listener
}

// breakNewest breaks the newest socket.
func (n *fakeNetwork) breakNewest() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.newest.Close()
}

type fakeSocket struct {
	net.Conn
	onClose func()
}

func (s fakeSocket) Close() error {
	s.onClose()
	return s.Conn.Close()
}

type fakeListener struct {
	backlog chan net.Conn
	open    context.Context
	close   context.CancelFunc
}

func (l *fakeListener) Accept() (net.Conn, error) {
	select {
	case socket := <-l.backlog:
		return socket, nil
	case <-l.open.Done():
		return nil, net.ErrClosed
	}
}

func (l *fakeListener) Close() error {
	l.close()
	return nil
}

func (l *fakeListener) Addr() net.Addr { return &net.TCPAddr{} }

// testCertificate returns a certificate for servers, and the PEM text that makes clients trust it.
var testCertificate = sync.OnceValues(func() (tls.Certificate, string) {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	block := &pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}
	return server.TLS.Certificates[0], string(pem.EncodeToMemory(block))
})

// connectWithoutCall opens a connection.
func connectWithoutCall(t *testing.T, client *Client) {
	t.Helper()
	connection, err := client.pool.calls.acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	client.pool.calls.release(connection)
}

// echoPath is a handler of a fakeServer: each znode has its path as data.
func echoPath(_ context.Context, r *getRequest) (*getResponse, error) {
	return &getResponse{Header: header(1), Data: []byte(r.Path)}, nil
}

// mustGet reads a znode of echoPath.
func mustGet(t *testing.T, client *Client, path string, options ...ReadOption) {
	t.Helper()
	if znode, err := client.Get(t.Context(), path, options...); err != nil || string(znode.Data) != path {
		t.Errorf("%.20s: %.20s, %v", path, znode.Data, err)
	}
}

func timeOf(action func()) time.Duration {
	startedAt := time.Now()
	action()
	return time.Since(startedAt)
}
