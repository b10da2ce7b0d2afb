package quorate

import (
	"container/list"
	"context"
	"math"
	"sync"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/quorate/quorate/clients/go/internal/wire"
)

// keptBufferBytesMax is the size of the largest buffer that is used again. Most requests are much smaller.
const keptBufferBytesMax = 16 << 10

// channelCall is an attempt at a call on a Channel. It is in the queue of its channel, or on its stream, or finished.
type channelCall struct {
	field protowire.Number
	// request is encoded.
	request []byte
	token   string
	// deadline is sent to the server.
	deadline     time.Time
	stallTimeout time.Duration
	// signal tells the caller that the call is finished, or has to wait on another connection.
	signal chan struct{}

	// The mutex of the channels guards the following fields.

	channel *channel
	// stalledAt is the time at which the server counts as stopped.
	stalledAt time.Time
	// queued is the place in the queue; nil for a call that has left it.
	queued *list.Element
	// id is 0 for a call that was not sent.
	id uint64
	// conn is the connection from which the caller reads while it waits, if any.
	conn       *wire.Conn
	isFinished bool
	// A finished call has a reply or an error. With neither, it has expired.
	hasReply bool
	reply    channelReply
	err      *Error
}

// callPool saves the allocation of a call, its signal and its buffers. Each client has its own, because a signal cannot
// leave a bubble of testing/synctest.
type callPool struct{ unused sync.Pool }

func (p *callPool) get() *channelCall {
	if call, isUnused := p.unused.Get().(*channelCall); isUnused {
		return call
	}
	return &channelCall{signal: make(chan struct{}, 1)}
}

// put ends the use of a call.
func (p *callPool) put(c *channelCall) {
	if max(cap(c.request), cap(c.reply.result)) <= keptBufferBytesMax {
		*c = channelCall{request: c.request[:0], reply: channelReply{result: c.reply.result[:0]}, signal: c.signal}
		p.unused.Put(c)
	}
}

func (c *channelCall) isLarge() bool { return len(c.request) > sharedCallBytesMax }

// postponeStall counts the stall timeout from the channel's last progress, if that is later than the call's start: a
// server that works through a queue has not stopped.
func (c *channelCall) postponeStall() {
	if at := c.channel.progressAt.Add(c.stallTimeout); at.After(c.stalledAt) {
		c.stalledAt = at
	}
}

// expiresAt returns the end of the attempt.
func (c *channelCall) expiresAt() time.Time {
	if c.deadline.Before(c.stalledAt) {
		return c.deadline
	}
	return c.stalledAt
}

// setReply keeps a copy of a reply.
func (c *channelCall) setReply(reply channelReply) {
	reply.result = append(c.reply.result, reply.result...)
	c.reply, c.hasReply = reply, true
}

// await waits for the signal, and reads from the connection if there is one. It returns false if the context has ended.
// A signal can be left over from an earlier call.
func (c *channelCall) await(ctx context.Context, conn *wire.Conn) bool {
	if conn != nil {
		return conn.Await(ctx, c.signal)
	}
	select {
	case <-c.signal:
		return true
	case <-ctx.Done():
		return false
	}
}

// notify sends the signal. That is sufficient only in the goroutine that reads from the call's connection.
func (c *channelCall) notify() {
	select {
	case c.signal <- struct{}{}:
	default:
	}
}

// interrupt sends the signal from any goroutine.
func (c *channelCall) interrupt() {
	c.notify()
	if c.conn != nil {
		c.conn.Interrupt()
	}
}

// appendTo adds the call to an encoded ChannelRequest.
func (c *channelCall) appendTo(message []byte, id uint64, now time.Time) []byte {
	// Rounded up, so that the server does not give up before the caller.
	timeoutMs := uint64(min(max(c.deadline.Sub(now).Milliseconds()+1, 1), math.MaxUint32))
	return appendOperation(message, id, timeoutMs, c.field, c.request)
}
