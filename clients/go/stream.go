package quorate

import (
	"context"
	"errors"
	"time"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// tokenCheckInterval is the interval in which a stream checks whether there is a newer token to send.
const tokenCheckInterval = tokenAgeMax / 6

// errLeft is the cause of the end of a stream whose server the client has left.
var errLeft = errors.New("the client has left the server, which cannot serve")

// errGivenUp is the cause of the end of a stream whose server has stalled on another stream of a balanced connection.
var errGivenUp = errors.New("the server has stalled on another stream")

// stream is a long-lived RPC: its connection, and its context, which ends when the client leaves the server.
type stream struct {
	core       *core
	link       *link
	connection *connection
	// token is sent at the start of the RPC.
	token string
	// caller is the context of the caller.
	caller context.Context
	ctx    context.Context
	cancel context.CancelCauseFunc
	// unbind removes the callback that ends ctx when the client leaves the server.
	unbind func() bool
	// stalled ends the stream when it fires. It runs while the server owes a message.
	stalled *stallTimer
	// timeout is the stall timeout of the client, or that of this stream if it is shorter.
	timeout time.Duration
	// serverID is that in the last header; 0 before the first.
	serverID uint32
	// canResume is set if the stream ends when the client gives up its server on another stream.
	canResume bool
	// onFailure, if set, gets the RPC's original error, before any wait for a newer token.
	onFailure func(*Error)
}

// openStream leases a connection for a stream, which ends if no message arrives within the stall timeout. The caller
// has to call close.
func (c *core) openStream(ctx context.Context) (*stream, *Error) {
	s := &stream{core: c, link: c.pool.lease(), caller: ctx, timeout: c.stallTimeout}
	if err := s.connect(); err != nil {
		c.pool.free(s.link)
		return nil, err
	}
	return s, nil
}

func (s *stream) connect() *Error {
	connection, err := s.link.acquire(s.caller)
	if err != nil {
		return err
	}
	token, err := s.core.authorizer.forServer(s.caller, connection.server)
	if err != nil {
		s.link.release(connection)
		return err
	}
	s.connection, s.token = connection, token
	s.ctx, s.cancel = context.WithCancelCause(s.core.authorizer.authorize(s.caller, token))
	s.unbind = context.AfterFunc(connection.inUse, func() { s.cancel(errLeft) })
	timeout := s.core.stallTimeout
	due := time.Now().Add(timeout)
	s.stalled = startStallTimer(connection.transfers, due, timeout, func() { s.cancel(errStalled) })
	return nil
}

func (s *stream) close() {
	s.stalled.stop()
	s.unbind()
	s.cancel(nil)
	s.link.forgetStream(s)
	s.link.release(s.connection)
	s.core.pool.free(s.link)
}

// record processes the header of a message.
func (s *stream) record(header *quoratepb.ReplyHeader) {
	s.link.record(s.connection, header)
	if header != nil && header.ServerId != s.serverID {
		s.serverID = header.ServerId
		if s.canResume {
			s.link.trackStream(s)
		}
	}
}

// failure returns the error with which the RPC failed. If the server is the reason, the next stream uses another one.
func (s *stream) failure(err error) *Error {
	failure := s.core.failure(s.caller, s.ctx, err)
	if s.onFailure != nil {
		s.onFailure(failure)
	}
	if _, isReplaced := s.core.authorizer.replacement(s.caller, s.token, failure); isReplaced {
		replaced := newError(ErrConnectionLost, "the token has expired: the next stream starts with a newer one")
		replaced.tokenRejection = failure
		return replaced
	}
	if !s.isGivenUp() {
		s.link.recordFailure(s.connection, failure, s.timeout)
	}
	if context.Cause(s.ctx) == errStalled {
		s.link.endStreamsAt(s.connection, s.serverID)
	}
	return failure
}

// isGivenUp tells whether the client has ended the stream for the stall of another one. That stall has had all its
// consequences.
func (s *stream) isGivenUp() bool { return context.Cause(s.ctx) == errGivenUp }

// leaveServer makes the next stream use another server.
func (s *stream) leaveServer() {
	if !s.isGivenUp() {
		s.link.leaveServer(s.connection, s.timeout)
	}
}

// receive returns the next message of a stream. If the server sends nothing for this time, the stream ends.
func receive[R any](stream *stream, rpc interface{ Recv() (*R, error) }, silenceMax time.Duration) (*R, error) {
	stream.stalled.reset(silenceMax)
	defer stream.stalled.stop()
	return rpc.Recv()
}

// renewToken sends each newer token, so that the stream continues when its first token expires. It returns when the
// stream has ended.
func (s *stream) renewToken(send func(token string) error) {
	if s.core.authorizer.fetch == nil {
		return
	}
	for last := s.token; sleep(s.ctx, tokenCheckInterval) == nil; {
		token := s.core.authorizer.stored()
		if token == last {
			continue
		}
		if send(token) != nil {
			return
		}
		last = token
	}
}
