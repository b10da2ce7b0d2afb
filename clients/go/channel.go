package quorate

import (
	"container/list"
	"time"

	"github.com/quorate/quorate/clients/go/internal/wire"
)

// channel carries the calls of one kind, on one stream after another. The mutex of its owner guards it.
type channel struct {
	owner *channels
	// queue has the calls that were not sent yet.
	queue list.List
	// stream is nil before the first call, and between streams.
	stream *channelStream
	// progressAt is the time of the last reply that showed progress while other calls waited.
	progressAt time.Time
}

// advance does all that is possible without a wait: it closes a retired stream, opens the next one, and sends calls.
func (ch *channel) advance() {
	for {
		if s := ch.stream; s != nil && s.isRetired && len(s.calls) == 0 {
			ch.closeStream()
		}
		switch s := ch.stream; {
		case ch.queue.Len() == 0:
			return
		case s == nil:
			if !ch.open(ch.first().token) {
				ch.owner.connect(func() {})
			}
			return
		case !s.hasProbeReply || s.isRetired || s.mustWait(ch.first()) || s.wire.IsBusy():
			return
		default:
			s.sendMessage()
		}
	}
}

// open opens a stream, unless there is one. It returns false if that needs another socket.
func (ch *channel) open(token string) bool {
	if ch.stream != nil {
		return true
	}
	if ch.stream = openChannelStream(ch, token); ch.stream == nil {
		return false
	}
	for call := range ch.queuedCalls {
		if call.conn != ch.stream.conn {
			call.interrupt()
		}
	}
	return true
}

// closeStream closes the stream, if there is one. No call may wait on it.
func (ch *channel) closeStream() {
	if ch.stream != nil {
		ch.stream.timer.Stop()
		ch.stream.wire.Cancel()
		ch.stream = nil
	}
}

// conn returns the socket of the stream; nil without a stream.
func (ch *channel) conn() *wire.Conn {
	if ch.stream == nil {
		return nil
	}
	return ch.stream.conn
}

func (ch *channel) first() *channelCall { return ch.queue.Front().Value.(*channelCall) }

// queuedCalls yields the calls that were not sent. The loop can finish the call that it has got.
func (ch *channel) queuedCalls(yield func(*channelCall) bool) {
	for element := ch.queue.Front(); element != nil; {
		next := element.Next()
		if !yield(element.Value.(*channelCall)) {
			return
		}
		element = next
	}
}

// calls yields all unfinished calls. The loop can finish the call that it has got.
func (ch *channel) calls(yield func(*channelCall) bool) {
	if ch.stream != nil {
		for _, call := range ch.stream.calls {
			if !yield(call) {
				return
			}
		}
	}
	ch.queuedCalls(yield)
}
