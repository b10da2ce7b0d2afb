package quorate

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health/grpc_health_v1"
)

// backlogPause is the time without a reply that shows that a connection has no backlog.
const backlogPause = 500 * time.Millisecond

// connection is a socket to one server, for calls, sessions, watches and trees.
type connection struct {
	server   address
	socket   net.Conn
	grpc     *grpc.ClientConn
	channels channels
	isProxy  bool
	// route and tls are those of the socket, for the idle check. tls is nil without TLS.
	route route
	tls   *tls.Config
	// unrepeatable counts the trees that have begun to arrive, and the writes of sessions that wait for their reply.
	// They can fail if the connection breaks, so the idle check spares it.
	unrepeatable atomic.Int32
	// transfers postpones the waits for the server.
	transfers *transferProgress
	// inUse ends when the client leaves the server. Streams then continue on another connection.
	inUse context.Context
	leave context.CancelFunc

	// The mutex of the link guards the following fields.

	// unbind removes the callback that closes the connection at the end of the link.
	unbind func() bool
	// users is the number of calls and streams on the connection.
	users int
	// lookingSince is the time at which the server first reported that it has no leader; zero while it has one.
	lookingSince time.Time
	// silentSince is the time of the first call since the last reply; zero without such a call. The errors UNAVAILABLE
	// and DEADLINE_EXCEEDED do not count as replies.
	silentSince time.Time
	// firstServerID is that in the first reply. isBalanced is set once a reply has come from another server.
	firstServerID uint32
	isBalanced    bool
	// servedAt is the time of the last reply of a server that has a leader. busySince is the first such time after the
	// last pause.
	servedAt  time.Time
	busySince time.Time
	// answeredCallSentAt is the latest time at which a call was sent that has its reply.
	answeredCallSentAt time.Time
	// nextKeepAliveAt is when the keep-alive is due that follows the last answered one. Until then, the lack of answers
	// is no sign of a backlog.
	nextKeepAliveAt time.Time
	// resumable has the watches, followed leaders and keep-alive streams, each with the server in its last header.
	resumable map[*stream]uint32
	// lastCallAt is the start of the last call.
	lastCallAt time.Time
}

// isBroken tells whether new streams would fail.
func (c *connection) isBroken() bool { return c.channels.isBroken() }

// lacksServer tells whether a proxy has failed a stream because of the server that it has chosen. It may choose
// another one for the next stream.
func (c *connection) lacksServer(failure *Error) bool {
	return failure.Reason == ErrConnectionLost && failure.isForeign && c.isProxy && !c.isBroken()
}

// recordServer notes which server has replied.
func (c *connection) recordServer(id uint32) {
	c.firstServerID = cmp.Or(c.firstServerID, id)
	c.isBalanced = c.isBalanced || id != 0 && id != c.firstServerID
}

// hasOtherServer tells whether a proxy passes streams to several servers, one of which has served within this time. A
// stream that fails is then replaced alone. A new connection would spread all streams over all servers again, so that
// another one would fail.
func (c *connection) hasOtherServer(within time.Duration) bool {
	return c.isBalanced && c.hasServed(within) && !c.hasBacklog(within) && !c.isBroken()
}

// hasServed tells whether a server has served within this time. A reply at the start of that time does not count: it
// may have left a proxy that has died since.
func (c *connection) hasServed(within time.Duration) bool {
	isAlive := time.Since(c.servedAt) < within/2 || time.Since(c.answeredCallSentAt) < within/8*7
	return time.Since(c.servedAt) < within && isAlive
}

// hasBacklog tells whether more small replies arrive than the link carries, so that no stream can overtake them. Only a
// new connection gets rid of those.
func (c *connection) hasBacklog(within time.Duration) bool {
	isBusy := time.Since(c.servedAt) < backlogPause && time.Since(c.busySince) >= within/2
	return isBusy && time.Since(c.answeredCallSentAt) > within && time.Since(c.nextKeepAliveAt) > within
}

// recordService notes a reply of a server that has a leader.
func (c *connection) recordService() {
	repliedAt := time.Now()
	if repliedAt.Sub(c.servedAt) >= backlogPause {
		c.busySince = repliedAt
	}
	c.servedAt = repliedAt
}

// responds tells whether the other end responds to a call that needs no work, with any status.
func (c *connection) responds(timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	_, err := grpc_health_v1.NewHealthClient(c.grpc).Check(ctx, &grpc_health_v1.HealthCheckRequest{})
	// If the connection takes no new streams, the status may be the gRPC library's own.
	return err == nil || ctx.Err() == nil && !c.isBroken()
}

// close closes the socket, and ends the calls and streams on it.
func (c *connection) close() {
	c.channels.close()
	c.grpc.Close()
}
