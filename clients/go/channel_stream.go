package quorate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

const (
	// probeTimeout is the time without a reply to the probe after which calls are unary.
	probeTimeout = 500 * time.Millisecond

	// channelIdleMax is the time without a call after which a stream is closed. Streams of a tenant are limited.
	channelIdleMax = 30 * time.Second

	// batchBytesMax is the maximum size of a message with several calls: a longer one can wait for the server's memory.
	// It also keeps a message below the servers' limit of 4,096 operations.
	batchBytesMax = 16 << 10

	// sharedCallBytesMax is the size of the largest call that shares its stream. A larger one can exceed a limit of the
	// server, which then ends the stream.
	sharedCallBytesMax = 256 << 10

	// proxiedBytesMax is the maximum size of all requests on a stream through a proxy. By default nginx ends a request
	// at 1 MiB.
	proxiedBytesMax = 1_000_000

	// overheadBytesMax is an upper bound of what a call adds to a stream besides its request: its id, its time limit,
	// and the prefix of a message.
	overheadBytesMax = 32
)

// channelStream is one Channel RPC. It gets calls from the reply to its probe until it is retired. The mutex of the
// channels guards it.
type channelStream struct {
	owner   *channels
	channel *channel
	rpc     *channelRPC
	token   string
	// serverID is that in the last header; 0 before the first.
	serverID uint32
	// calls has the sent calls whose callers still wait, by id.
	calls map[uint64]*channelCall
	// lastID is that of the last sent call; 0 before the first.
	lastID uint64
	// repliedID is that of the last call with a reply, also if its caller no longer waits. Replies come in order.
	repliedID   uint64
	isLastLarge bool
	// replyDue is the time by which the next reply has to come, while a call has none. stallTimeout is that of the last
	// sent call.
	replyDue     time.Time
	stallTimeout time.Duration
	lastSentAt   time.Time
	sentBytes    int
	// timer ends the wait for the probe's reply, and later the stream if it is idle.
	timer                               *time.Timer
	hasProbeReply, isProxied, isRetired bool
	// isProbeGivenUp is set once no call waits for the reply to the probe. A later transfer does not change that.
	isProbeGivenUp bool
}

// openChannelStream opens a stream and sends its probe: an operation without content, which each server rejects at once.
func openChannelStream(ch *channel, token string) *channelStream {
	s := &channelStream{owner: ch.owner, channel: ch, token: token, calls: make(map[uint64]*channelCall)}
	s.rpc, s.timer = startChannelRPC(s), time.AfterFunc(probeTimeout, s.onTimer)
	s.send([]*quoratepb.ChannelOperation{{}}, time.Now())
	return s
}

// probeDue returns the time limit for the reply to the probe.
func (s *channelStream) probeDue() time.Time {
	return s.owner.transfers.postpone(s.lastSentAt.Add(probeTimeout), probeTimeout)
}

func (s *channelStream) isProbeLate() bool {
	return !s.hasProbeReply && (s.isProbeGivenUp || time.Until(s.probeDue()) <= 0)
}

// isOverdue tells whether the server has owed a reply for the stall timeout, even if no caller waits for it any more.
func (s *channelStream) isOverdue() bool {
	return s.repliedID < s.lastID && time.Until(s.replyDue) <= deadlineSlack
}

func (s *channelStream) send(operations []*quoratepb.ChannelOperation, now time.Time) {
	s.lastSentAt = now
	s.rpc.send(&quoratepb.ChannelRequest{Operations: operations})
}

// mustWait tells whether a call has to wait for replies, because a large call has the stream to itself.
func (s *channelStream) mustWait(call *channelCall) bool {
	return s.repliedID < s.lastID && (s.isLastLarge || call.isLarge())
}

// sendMessage sends queued calls in one message. It retires the stream if the next call needs another one.
func (s *channelStream) sendMessage() {
	var operations []*quoratepb.ChannelOperation
	now, queue, sentBefore := time.Now(), &s.channel.queue, s.sentBytes
	for queue.Len() > 0 {
		call := s.channel.first()
		sentBytes := s.sentBytes + overheadBytesMax + len(call.request)
		if s.mustWait(call) || len(operations) > 0 && sentBytes-sentBefore > batchBytesMax {
			break
		}
		// A new stream takes a call of any size: the next stream would be no better.
		if call.token != s.token || s.lastID > 0 && s.isProxied && sentBytes > proxiedBytesMax {
			s.isRetired = true
			break
		}
		queue.Remove(call.queued)
		wasOverdue := s.isOverdue()
		if s.repliedID == s.lastID {
			s.replyDue = now.Add(call.stallTimeout)
		}
		s.stallTimeout = call.stallTimeout
		s.lastID++
		s.isLastLarge, s.sentBytes = call.isLarge(), sentBytes
		if !wasOverdue {
			call.due = s.owner.transfers.dueAfterSending(call.due, call.stallTimeout)
		}
		call.queued, call.id, s.calls[s.lastID] = nil, s.lastID, call
		operations = append(operations, call.operation(now))
	}
	if len(operations) > 0 {
		s.send(operations, now)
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
		case !s.hasProbeReply && !s.isProbeLate():
			s.timer.Reset(time.Until(s.probeDue()))
			return
		case !s.hasProbeReply && !s.isProbeGivenUp:
			// The stream stays open, because the reply may only be late.
			s.isProbeGivenUp = true
			s.owner.useUnaryCalls(fmt.Errorf("no reply to the probe within %v", probeTimeout))
		case idle >= channelIdleMax:
			s.isRetired = true
			return
		}
		s.timer.Reset(channelIdleMax - idle)
	})
}

// onMessage finishes the calls that have a reply in the message.
func (s *channelStream) onMessage(message *quoratepb.ChannelResponse, isProxied bool) {
	hasProgress := slices.ContainsFunc(message.Items, func(item *quoratepb.ChannelItem) bool {
		return showsProgress(item.GetReply())
	})
	// Before the callers continue, so that their next reads require this state.
	if header := message.Header; header != nil {
		for _, item := range message.Items {
			header.Zxid = max(header.Zxid, item.GetReply().GetZxid())
		}
		s.owner.record(header, hasProgress)
	}
	s.whileOpen(func() {
		s.serverID = cmp.Or(message.Header.GetServerId(), s.serverID)
		if !s.hasProbeReply {
			s.hasProbeReply, s.isProxied, s.owner.isUnary = true, isProxied, false
		}
		for _, item := range message.Items {
			reply := item.GetReply()
			s.repliedID = max(s.repliedID, reply.GetId())
			if call := s.calls[reply.GetId()]; call != nil {
				call.reply = reply
				s.owner.finish(call)
			}
		}
		// Only calls that are left waiting need the time.
		if s.repliedID < s.lastID {
			s.replyDue = time.Now().Add(s.stallTimeout)
		}
		if hasProgress && len(s.calls)+s.channel.queue.Len() > 0 {
			s.channel.progressAt = time.Now()
		}
	})
}

// showsProgress tells whether a reply shows that the server can serve. A server that cannot still rejects the probe, and
// replies UNAVAILABLE or DEADLINE_EXCEEDED.
func showsProgress(reply *quoratepb.ChannelReply) bool {
	reason := reply.GetError().GetReason()
	return reply.GetId() != 0 && reason != quoratepb.ErrorReason_ERROR_REASON_UNAVAILABLE &&
		reason != quoratepb.ErrorReason_ERROR_REASON_DEADLINE_EXCEEDED
}

// onEnd fails the calls that depend on the stream.
func (s *channelStream) onEnd(cause error) {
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
	case isOfServer:
	case s.owner.isBroken():
		failure = newError(ErrConnectionLost, "the connection broke: %s", failure.Message)
	case strings.HasPrefix(failure.Message, "grpc: failed to unmarshal"),
		strings.HasPrefix(failure.Message, "grpc: received message larger"):
		failure = newError(ErrProtocol, "%s", failure.Message)
	default:
		// The status of a proxy tells nothing about the calls that it has passed on.
		failure = &Error{Reason: ErrConnectionLost, Message: "the Channel was cut: " + failure.Message, isCut: true}
	}
	for _, call := range s.calls {
		s.owner.fail(call, new(*failure))
	}
}
