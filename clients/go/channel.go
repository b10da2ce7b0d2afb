package quorate

import (
	"container/list"
	"time"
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
			ch.stream = openChannelStream(ch, ch.first().token)
			return
		case !s.hasProbeReply || s.isRetired || s.mustWait(ch.first()) || s.rpc.isBusy:
			return
		default:
			s.sendMessage()
		}
	}
}

// closeStream closes the stream, if there is one. No call may wait on it.
func (ch *channel) closeStream() {
	if ch.stream != nil {
		ch.stream.timer.Stop()
		ch.stream.rpc.cancel()
		ch.stream = nil
	}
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
