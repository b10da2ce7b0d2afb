package quorate

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/clients/go/internal/wire"
	"github.com/quorate/quorate/clients/go/quoratepb"
)

const (
	// probeTimeout is the time without a reply to the probe after which calls are unary.
	probeTimeout = 500 * time.Millisecond

	// channelIdleMax is the time without a call after which a stream is closed. Streams of a tenant are limited.
	channelIdleMax = 30 * time.Second

	// messageOperationsMax is the servers' limit.
	messageOperationsMax = 4_096

	// messageBytes is the size from which a message gets no further call. Larger messages would hardly save time.
	messageBytes = 256 << 10

	// sharedCallBytesMax is the size of the largest call that shares its stream. A larger one can exceed a limit of the
	// server, which then ends the stream.
	sharedCallBytesMax = 256 << 10

	// proxiedBytesMax is the maximum size of all requests on a stream through a proxy. By default nginx ends a request
	// at 1 MiB.
	proxiedBytesMax = 1_000_000
)

// channelStream is one Channel RPC. It gets calls from the reply to its probe until it is retired. The mutex of the
// channels guards it.
type channelStream struct {
	owner   *channels
	channel *channel
	conn    *wire.Conn
	wire    *wire.Stream
	token   string
	// calls has the sent calls whose callers still wait, by id.
	calls map[uint64]*channelCall
	// lastID is that of the last sent call; 0 before the first.
	lastID uint64
	// repliedID is that of the last call with a reply, also if its caller no longer waits. Replies come in order.
	repliedID   uint64
	isLastLarge bool
	lastSentAt  time.Time
	sentBytes   int
	// buffer is the space for the next message.
	buffer []byte
	// timer ends the wait for the probe's reply, and later the stream if it is idle.
	timer                               *time.Timer
	hasProbeReply, isProxied, isRetired bool
}

// openChannelStream opens a stream and sends its probe. It returns nil if there is no socket for new streams.
func openChannelStream(ch *channel, token string) *channelStream {
	cs := ch.owner
	if cs.conn == nil {
		return nil
	}
	s := &channelStream{owner: cs, channel: ch, conn: cs.conn, token: token, calls: make(map[uint64]*channelCall)}
	var err error
	if s.wire, err = s.conn.Open(quoratepb.SessionService_Channel_FullMethodName, cs.metadata(token), s); err != nil {
		return nil
	}
	s.timer = time.AfterFunc(probeTimeout, s.onTimer)
	s.send(probe, time.Now())
	return s
}

func (s *channelStream) isProbeLate() bool {
	return !s.hasProbeReply && time.Since(s.lastSentAt) >= probeTimeout
}

func (s *channelStream) send(message []byte, now time.Time) {
	s.lastSentAt = now
	s.sentBytes += wire.PrefixBytes + len(message)
	s.wire.Send(message)
}

// mustWait tells whether a call has to wait for replies, because a large call has the stream to itself.
func (s *channelStream) mustWait(call *channelCall) bool {
	return s.repliedID < s.lastID && (s.isLastLarge || call.isLarge())
}

// sendMessage sends queued calls in one message. It retires the stream if the next call needs another one.
func (s *channelStream) sendMessage() {
	message, now, queue := s.buffer[:0], time.Now(), &s.channel.queue
	for count := 0; queue.Len() > 0 && count < messageOperationsMax && len(message) < messageBytes; count++ {
		call := s.channel.first()
		if s.mustWait(call) {
			break
		}
		longer := call.appendTo(message, s.lastID+1, now)
		isFull := s.isProxied && s.sentBytes+wire.PrefixBytes+len(longer) > proxiedBytesMax
		// A new stream takes a call in any case: the next stream would be no better.
		if call.token != s.token || s.lastID > 0 && (isFull || s.conn.IsDraining()) {
			s.isRetired = true
			break
		}
		queue.Remove(call.queued)
		s.lastID++
		s.isLastLarge = call.isLarge()
		message, call.queued, call.id, s.calls[s.lastID] = longer, nil, s.lastID, call
	}
	if len(message) > 0 {
		s.send(message, now)
	}
	if cap(message) <= keptBufferBytesMax {
		s.buffer = message
	}
}

// whileOpen handles an event with the mutex, and advances the channel. It ignores the events of a closed stream.
func (s *channelStream) whileOpen(handle func()) {
	s.owner.mu.Lock()
	defer s.owner.mu.Unlock()
	if s.channel.stream == s {
		handle()
		if s.owner.waking == 0 {
			s.channel.advance()
		}
	}
}

func (s *channelStream) onTimer() {
	s.whileOpen(func() {
		idle := time.Since(s.lastSentAt)
		switch {
		case idle >= channelIdleMax:
			s.isRetired = true
			return
		case !s.hasProbeReply:
			// The stream stays open, because the reply may only be late.
			s.owner.useUnaryCalls(fmt.Errorf("no reply to the probe within %v", probeTimeout))
		}
		s.timer.Reset(channelIdleMax - idle)
	})
}

// OnChange sends the calls that have waited for the server, and does not keep a server waiting that wants to close the
// socket.
func (s *channelStream) OnChange() {
	s.whileOpen(func() {
		isNeeded := s.lastID == 0 && s.channel.queue.Len() > 0
		s.isRetired = s.isRetired || s.conn.IsDraining() && !isNeeded
	})
}

// OnMessage finishes the calls that have a reply in the message.
func (s *channelStream) OnMessage(message []byte) {
	// Space for the replies of most messages, on the stack.
	header, replies, err := parseResponse(message, make([]channelReply, 0, 16))
	if err != nil {
		s.OnEnd(fmt.Errorf("%w: %w", wire.ErrMalformed, err))
		return
	}
	hasProgress := slices.ContainsFunc(replies, channelReply.isProgress)
	// Before the callers continue, so that their next reads require this state.
	if header != nil {
		for _, reply := range replies {
			header.Zxid = max(header.Zxid, reply.zxid)
		}
		s.owner.record(header, hasProgress)
	}
	s.whileOpen(func() {
		if !s.hasProbeReply {
			s.hasProbeReply, s.isProxied, s.owner.isUnary = true, s.wire.HasServerHeader(), false
		}
		for _, reply := range replies {
			s.repliedID = max(s.repliedID, reply.id)
			if call := s.calls[reply.id]; call != nil {
				s.owner.finish(call)
				call.setReply(reply)
				call.notify()
			}
		}
		// Only calls that are left waiting need the time.
		if hasProgress && len(s.calls)+s.channel.queue.Len() > 0 {
			s.channel.progressAt = time.Now()
		}
	})
}

// OnEnd fails the calls that depend on the stream.
func (s *channelStream) OnEnd(cause error) {
	s.whileOpen(func() {
		if s.hasProbeReply {
			s.failSentCalls(cause)
		} else {
			s.failQueuedCalls(cause)
		}
		s.channel.closeStream()
	})
}

// failQueuedCalls handles an end before the reply to the probe.
func (s *channelStream) failQueuedCalls(cause error) {
	refusal, isOfServer := errorOfStatus(cause)
	if !isOfServer || refusal.Reason == ErrQuotaExceeded {
		s.owner.useUnaryCalls(cause)
		return
	}
	for call := range s.channel.queuedCalls {
		if call.token == s.token {
			s.owner.fail(call, new(*refusal))
		}
	}
}

// failSentCalls handles an end after the reply to the probe. Queued calls get the next stream.
func (s *channelStream) failSentCalls(cause error) {
	failure, isOfServer := errorOfStatus(cause)
	switch {
	case errors.Is(cause, wire.ErrBroken):
		failure = newError(ErrConnectionLost, "%v", cause)
	case errors.Is(cause, wire.ErrMalformed):
		failure = newError(ErrProtocol, "%v", cause)
	case !isOfServer:
		// The status of a proxy tells nothing about the calls that it has passed on.
		failure = &Error{Reason: ErrConnectionLost, Message: "the Channel was cut: " + failure.Message, isCut: true}
	}
	for _, call := range s.calls {
		s.owner.fail(call, new(*failure))
	}
}
