package quorate

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/health/grpc_health_v1"
)

// A NAT can forget an idle connection, or that of a frozen process, without telling either end. With one address, the
// stall timeout would then take the whole time of a call. So the client checks the connection of the first call after
// a pause.
const (
	// idleAfter is the time without a call, and without a slow transfer that moves, after which a connection is idle.
	idleAfter = 10 * time.Second

	// idleCheckDelay is the time after which the client asks for a sign of life. Most calls have their reply by then.
	idleCheckDelay = time.Second

	// idleCheckTimeout is the time of silence after which the client tries a throwaway connection.
	idleCheckTimeout = 3 * time.Second

	// idleCheckGrace is the time that the idle connection gets after a response on the throwaway one. A server that
	// continues after a pause may serve them in either order.
	idleCheckGrace = 250 * time.Millisecond
)

// closeIfDropped is called before a request is sent on an idle connection. It breaks the connection if nothing arrives
// although the other end responds, so that its calls are retried on another one. Silence alone is not enough: a server
// that has only paused would still answer these calls. Behind a TCP balancer, the response may come from another
// server, so the connection also stays while it carries what cannot be repeated. The check ends with ctx.
func (c *connection) closeIfDropped(ctx context.Context, requestBytes int) {
	silence, end := context.WithCancel(ctx)
	if endEarlier := c.transfers.onNextRead.Swap(&end); endEarlier != nil {
		(*endEarlier)()
	}
	if requestBytes > batchBytesMax {
		// Later, it would be queued behind the request.
		c.sendHealthCheck(silence)
	} else {
		go func() {
			if sleep(silence, idleCheckDelay) == nil {
				c.sendHealthCheck(silence)
			}
		}()
	}
	go func() {
		defer end()
		if sleep(silence, idleCheckTimeout) != nil || !c.respondsAnew(silence) {
			return
		}
		if sleep(silence, idleCheckGrace) == nil && c.unrepeatable.Load() == 0 {
			c.socket.Close()
		}
	}()
}

// sendHealthCheck makes the other end send something. It does not wait for that.
func (c *connection) sendHealthCheck(ctx context.Context) {
	if rpc, err := c.grpc.NewStream(ctx, &grpc.StreamDesc{}, grpc_health_v1.Health_Check_FullMethodName); err == nil {
		_ = rpc.SendMsg(&grpc_health_v1.HealthCheckRequest{})
	}
}

// respondsAnew tells whether the other end responds on a throwaway connection, with any status.
func (c *connection) respondsAnew(ctx context.Context) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// Not a deadline: a proxy would receive it, and respond that it has passed.
	defer time.AfterFunc(connectTimeout, cancel).Stop()
	socket, err := c.route(ctx)
	if err != nil {
		return false
	}
	defer socket.Close()
	client, err := newGRPCClient(socket, c.tls, c.server.authority(c.tls), newTransferProgress())
	if err != nil {
		return false
	}
	defer client.Close()
	_, err = grpc_health_v1.NewHealthClient(client).Check(ctx, &grpc_health_v1.HealthCheckRequest{})
	// Without a working connection, the status is the gRPC library's own.
	client.WaitForStateChange(ctx, connectivity.Connecting)
	return err == nil || ctx.Err() == nil && client.GetState() == connectivity.Ready
}
