package quorate

import (
	"container/list"
	"context"
	"math"
	"sync"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/quorate/quorate/clients/go/internal/wire"
	"github.com/quorate/quorate/clients/go/quoratepb"
)

// keptBufferBytesMax is the size of the largest buffer that is used again. Most requests are much smaller.
const keptBufferBytesMax = 16 << 10

// The numbers of the fields that surround a request.
const (
	operationsField protowire.Number = 2 // ChannelRequest.operations
	idField         protowire.Number = 1 // ChannelOperation.id
	timeoutField    protowire.Number = 2 // ChannelOperation.timeout_ms
)

// channelCall is an attempt at a call on a Channel. It is in the queue of its channel, or on its stream, or finished.
type channelCall struct {
	field protowire.Number
	// request is encoded.
	request []byte
	token   string
	// deadline is sent to the server. expiresAt is the end of the attempt, which can be earlier.
	deadline, expiresAt time.Time
	// signal tells the caller that the call is finished, or has to wait on another connection.
	signal chan struct{}

	// The mutex of the channels guards the following fields.

	channel *channel
	// queued is the place in the queue; nil for a call that has left it.
	queued *list.Element
	// id is 0 for a call that was not sent.
	id uint64
	// conn is the connection from which the caller reads while it waits, if any.
	conn       *wire.Conn
	isFinished bool
	// A finished call has a reply or an error. With neither, it has expired.
	reply *quoratepb.ChannelReply
	err   *Error
}

// unusedCalls saves the allocation of a call, its signal and its buffer.
var unusedCalls = sync.Pool{New: func() any { return &channelCall{signal: make(chan struct{}, 1)} }}

// recycle ends the use of a call.
func (c *channelCall) recycle() {
	if cap(c.request) <= keptBufferBytesMax {
		*c = channelCall{request: c.request[:0], signal: c.signal}
		unusedCalls.Put(c)
	}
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
	length := protowire.SizeTag(idField) + protowire.SizeVarint(id) +
		protowire.SizeTag(timeoutField) + protowire.SizeVarint(timeoutMs) +
		protowire.SizeTag(c.field) + protowire.SizeBytes(len(c.request))
	message = protowire.AppendVarint(protowire.AppendTag(message, operationsField, protowire.BytesType), uint64(length))
	message = protowire.AppendVarint(protowire.AppendTag(message, idField, protowire.VarintType), id)
	message = protowire.AppendVarint(protowire.AppendTag(message, timeoutField, protowire.VarintType), timeoutMs)
	return protowire.AppendBytes(protowire.AppendTag(message, c.field, protowire.BytesType), c.request)
}
