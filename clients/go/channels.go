package quorate

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

const (
	// probeInterval is the minimum time between two probes while calls are unary.
	probeInterval = time.Minute

	// expiryInterval is the minimum time between two searches for expired calls, each of which visits all calls.
	expiryInterval = 5 * time.Millisecond
)

// channelKind chooses the Channel of a call. A Channel answers in order, so calls that can wait for different things
// have different Channels.
type channelKind int

const (
	reads channelKind = iota
	localReads
	writes
	channelKinds
)

// errNoChannel is the result of a call that was not sent, and has to be a unary RPC.
var errNoChannel = newError(ErrConnectionLost, "no Channel is available")

// channels sends the calls of a connection on Channels.
type channels struct {
	log        *slog.Logger
	grpc       *grpc.ClientConn
	authorizer *authorizer
	transfers  *transferProgress
	// record processes the header of a message, and whether one of its replies shows progress.
	record func(header *quoratepb.ReplyHeader, hasProgress bool)

	// mu also guards each channel, with its stream and calls.
	mu       sync.Mutex
	byKind   [channelKinds]channel
	isClosed bool
	// isUnary is set from a failed probe to a successful one. The next probe is due at probeAt.
	isUnary bool
	probeAt time.Time
	// waking counts the finished calls whose callers have not continued yet. Such callers often make their next calls
	// at once, so new calls wait until the last of them has continued, and share one message.
	waking int
	// expiry is the one timer of all calls. It fires at expiresAt, which is zero while the timer is stopped.
	expiry    *time.Timer
	expiresAt time.Time
}

// send sends a call and waits until it is finished, or until the context ends.
func (cs *channels) send(ctx context.Context, kind channelKind, call *channelCall) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	ch := &cs.byKind[kind]
	ch.owner = cs
	if cs.isUnary || cs.isClosed || ch.stream != nil && ch.stream.isProbeLate() {
		cs.probeAgain(ch, call.token)
		call.err = errNoChannel
		return
	}
	if s := ch.stream; s != nil && !s.isRetired && s.isOverdue() {
		// The earlier call has ended before the server could be given up. This one would wait behind it.
		call.due = s.replyDue
	}
	call.channel, call.queued = ch, ch.queue.PushBack(call)
	cs.expireAt(call.expiresAt())
	if cs.waking == 0 {
		ch.advance()
	}
	cs.mu.Unlock()
	select {
	case <-call.finished:
	case <-ctx.Done():
	}
	cs.mu.Lock()
	if !call.isFinished {
		cs.finish(call)
	}
	if call.reply == nil || call.reply.GetError() != nil {
		// The caller decides by this time whether it leaves the server.
		call.updateDue()
	}
	if cs.waking--; cs.waking == 0 {
		cs.advance()
	}
}

// finish takes a call from its channel. Its caller advances all channels when it continues.
func (cs *channels) finish(call *channelCall) {
	if call.queued != nil {
		call.channel.queue.Remove(call.queued)
	} else {
		delete(call.channel.stream.calls, call.id)
	}
	call.stream = call.channel.stream
	call.queued, call.isFinished = nil, true
	close(call.finished)
	cs.waking++
}

// fail finishes a call without a reply.
func (cs *channels) fail(call *channelCall, err *Error) {
	cs.finish(call)
	call.err = err
}

func (cs *channels) advance() {
	for kind := range cs.byKind {
		cs.byKind[kind].advance()
	}
}

// expireAt makes the timer fire at this time or earlier.
func (cs *channels) expireAt(at time.Time) {
	if !cs.expiresAt.IsZero() && !at.Before(cs.expiresAt) {
		return
	}
	cs.expiresAt = at
	if wait := max(time.Until(at), expiryInterval); cs.expiry == nil {
		cs.expiry = time.AfterFunc(wait, cs.expire)
	} else {
		cs.expiry.Reset(wait)
	}
}

// expire finishes the calls whose time is over.
func (cs *channels) expire() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.expiresAt = time.Time{}
	now := time.Now()
	for kind := range cs.byKind {
		for call := range cs.byKind[kind].calls {
			if at := call.expiresAt(); at.After(now) {
				cs.expireAt(at)
			} else {
				cs.fail(call, nil)
			}
		}
	}
}

// isBroken tells whether new streams would fail.
func (cs *channels) isBroken() bool { return cs.grpc.GetState() != connectivity.Ready }

// retireWhenBroken waits until the connection takes no new streams. A server that stops waits for its streams, so they
// end after their last replies.
func (cs *channels) retireWhenBroken() {
	cs.grpc.WaitForStateChange(context.Background(), connectivity.Ready)
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for kind := range cs.byKind {
		if s := cs.byKind[kind].stream; s != nil {
			s.isRetired = true
		}
	}
	cs.advance()
}

// retire retires the stream on which a call was sent, if there is one. It returns the stream's server, or 0.
func (cs *channels) retire(call *channelCall) (serverID uint32) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if call.stream == nil {
		return 0
	}
	call.stream.isRetired = true
	call.channel.advance()
	return call.stream.serverID
}

// retireAt retires the streams whose last header has named this server.
func (cs *channels) retireAt(serverID uint32) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for kind := range cs.byKind {
		if s := cs.byKind[kind].stream; s != nil && s.serverID == serverID {
			s.isRetired = true
		}
	}
	cs.advance()
}

// useUnaryCalls gives up Channels until a probe has its reply. Calls that were sent still get their replies.
func (cs *channels) useUnaryCalls(cause error) {
	cs.log.Debug("no Channel, using unary calls", "error", cause)
	cs.isUnary, cs.probeAt = true, time.Now().Add(probeInterval)
	for kind := range cs.byKind {
		for call := range cs.byKind[kind].queuedCalls {
			cs.fail(call, errNoChannel)
		}
	}
}

// tryChannelsAgain forgets a failed probe. It may have met the server at which a unary call has stalled, and so would
// many further unary calls.
func (cs *channels) tryChannelsAgain() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.isUnary = false
	for kind := range cs.byKind {
		if s := cs.byKind[kind].stream; s != nil && s.isProbeLate() {
			s.isRetired = true
		}
	}
	cs.advance()
}

// probeAgain opens a stream for which no call waits, if the last probe was long enough ago.
func (cs *channels) probeAgain(ch *channel, token string) {
	if cs.isClosed || time.Now().Before(cs.probeAt) || ch.stream != nil && len(ch.stream.calls) > 0 {
		return
	}
	cs.probeAt = time.Now().Add(probeInterval)
	ch.closeStream()
	ch.stream = openChannelStream(ch, token)
}

// close ends all calls and streams.
func (cs *channels) close() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.isClosed = true
	for kind := range cs.byKind {
		ch := &cs.byKind[kind]
		for call := range ch.calls {
			cs.fail(call, newError(ErrConnectionLost, "the connection was closed"))
		}
		ch.closeStream()
	}
	if cs.expiry != nil {
		cs.expiry.Stop()
	}
}
