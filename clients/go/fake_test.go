package quorate

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// fakeServer replies to calls as a test decides.
type fakeServer struct {
	quoratepb.UnimplementedZnodeServiceServer
	quoratepb.UnimplementedWatchServiceServer
	quoratepb.UnimplementedSessionServiceServer
	address string
	grpc    *grpc.Server
	get     func(context.Context, *quoratepb.GetRequest) (*quoratepb.GetResponse, error)
	create  func(context.Context, *quoratepb.CreateRequest) (*quoratepb.CreateResponse, error)
	remove  func(context.Context, *quoratepb.DeleteRequest) (*quoratepb.DeleteResponse, error)
	list    func(context.Context, *quoratepb.ListChildrenRequest) (*quoratepb.ListChildrenResponse, error)
	tree    func(quoratepb.ZnodeService_StreamTreeServer) error
	watch   func(quoratepb.WatchService_WatchServer) error
	// keepAlive replies to a keep-alive; nil for a server that keeps all sessions alive.
	keepAlive func() (*quoratepb.KeepAliveResponse, error)
	// touch is called for each unary keep-alive, and can refuse it.
	touch func() error
	// channel serves a Channel; nil for serveChannel.
	channel func(channelServer) error
	// locks is nil for a server behind a proxy that has no route for LockService.
	locks quoratepb.LockServiceServer
	// channels counts the Channels, and openChannels those that have not ended.
	channels, openChannels atomic.Int32
	// sessions counts the opened sessions, and keepAlives the requests to keep one alive.
	sessions, keepAlives atomic.Int32
}

// serve starts the server, which ends with the test.
func (f *fakeServer) serve(t *testing.T, listener net.Listener, options ...grpc.ServerOption) {
	f.address, f.grpc = listener.Addr().String(), grpc.NewServer(options...)
	quoratepb.RegisterZnodeServiceServer(f.grpc, f)
	quoratepb.RegisterWatchServiceServer(f.grpc, f)
	quoratepb.RegisterSessionServiceServer(f.grpc, f)
	if f.locks != nil {
		quoratepb.RegisterLockServiceServer(f.grpc, f.locks)
	}
	go f.grpc.Serve(listener)
	t.Cleanup(f.grpc.Stop)
}

func (f *fakeServer) Get(ctx context.Context, r *quoratepb.GetRequest) (*quoratepb.GetResponse, error) {
	return f.get(ctx, r)
}

func (f *fakeServer) Create(ctx context.Context, r *quoratepb.CreateRequest) (*quoratepb.CreateResponse, error) {
	return f.create(ctx, r)
}

func (f *fakeServer) Delete(ctx context.Context, r *quoratepb.DeleteRequest) (*quoratepb.DeleteResponse, error) {
	return f.remove(ctx, r)
}

func (f *fakeServer) ListChildren(ctx context.Context,
	r *quoratepb.ListChildrenRequest) (*quoratepb.ListChildrenResponse, error) {
	return f.list(ctx, r)
}

func (f *fakeServer) StreamTree(_ *quoratepb.StreamTreeRequest, stream quoratepb.ZnodeService_StreamTreeServer) error {
	return f.tree(stream)
}

func (f *fakeServer) Watch(stream quoratepb.WatchService_WatchServer) error { return f.watch(stream) }

func (f *fakeServer) Open(_ context.Context, r *quoratepb.OpenRequest) (*quoratepb.OpenResponse, error) {
	f.sessions.Add(1)
	return &quoratepb.OpenResponse{Header: header(1), SessionId: 1, TimeoutMs: r.TimeoutMs}, nil
}

func (f *fakeServer) KeepAlive(stream quoratepb.SessionService_KeepAliveServer) error {
	for {
		if _, err := stream.Recv(); err != nil {
			return nil
		}
		reply, err := f.answerKeepAlive()
		if err != nil {
			return err
		}
		if err := stream.Send(reply); err != nil {
			return err
		}
	}
}

func (f *fakeServer) Touch(context.Context, *quoratepb.TouchRequest) (*quoratepb.TouchResponse, error) {
	if f.touch != nil {
		if err := f.touch(); err != nil {
			return nil, err
		}
	}
	return &quoratepb.TouchResponse{Header: header(1)}, nil
}

func (f *fakeServer) answerKeepAlive() (*quoratepb.KeepAliveResponse, error) {
	f.keepAlives.Add(1)
	if f.keepAlive != nil {
		return f.keepAlive()
	}
	return &quoratepb.KeepAliveResponse{Header: header(1), State: quoratepb.SessionState_SESSION_STATE_ALIVE}, nil
}

func (f *fakeServer) Close(context.Context, *quoratepb.CloseRequest) (*quoratepb.CloseResponse, error) {
	return &quoratepb.CloseResponse{Header: header(1)}, nil
}

// connect returns a client, which ends with the test.
func connect(t *testing.T, config Config) *Client {
	t.Helper()
	client, err := NewWithConfig(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

// connectTo starts servers in a fakeNetwork, for a test in the time of testing/synctest. It returns a client that uses
// the first server as long as it can.
func connectTo(t *testing.T, config Config, servers ...*fakeServer) *Client {
	t.Helper()
	network := newFakeNetwork()
	var addresses []address
	for i, server := range servers {
		hostPort := fmt.Sprint("localhost:", i+1)
		server.serve(t, network.listen(t, hostPort))
		config.Addresses, addresses = append(config.Addresses, hostPort), append(addresses, address{hostPort: hostPort})
	}
	client := network.connect(t, config)
	client.pool.dialer.addresses = addresses
	return client
}

// openTestSession opens a session with the shortest timeout that servers grant.
func openTestSession(t *testing.T, client *Client) *Session {
	t.Helper()
	session, err := client.OpenSession(t.Context(), time.Second)
	if err != nil {
		t.Fatal(err)
	}
	return session
}

// serverError returns a status as servers send it.
func serverError(code codes.Code, reason Reason, metadata map[string]string) error {
	info := &errdetails.ErrorInfo{Reason: string(reason), Domain: errorDomain, Metadata: metadata}
	withInfo, err := status.New(code, "message").WithDetails(info)
	if err != nil {
		panic(err)
	}
	return withInfo.Err()
}

// rejectToken lets time pass, because a client replaces only a token that it has read before the rejection.
func rejectToken() error {
	time.Sleep(time.Millisecond)
	return serverError(codes.Unauthenticated, ErrAuthFailed, map[string]string{"name": "TOKEN_EXPIRED"})
}

func header(zxid uint64) *quoratepb.ReplyHeader {
	return &quoratepb.ReplyHeader{ClusterId: 1, ServerId: 1, Role: quoratepb.Role_ROLE_LEADING, Zxid: zxid}
}
