package quorate

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

type keepAliveRPC = grpc.BidiStreamingClient[quoratepb.KeepAliveRequest, quoratepb.KeepAliveResponse]

// errGoneAway ends a stream that still worked. The session continues on another connection, without an interruption.
var errGoneAway = newError(ErrConnectionLost, "the other end has asked for a new connection")

// keepAliveInterval returns the interval of keep-alives. If a server stops replying, the client leaves it after another
// third of the timeout, and the last third remains for the next server.
func (s *Session) keepAliveInterval() time.Duration { return s.timeout / 3 }

// start keeps the session alive in the background. It is known to be alive for its timeout after requestedAt.
func (s *Session) start(requestedAt time.Time) {
	s.life = newLiveness(requestedAt, s.timeout, s.log.With("session", fmt.Sprintf("%#x", s.ID())))
	s.running, s.stop = context.WithCancel(s.closed)
	go s.keepAlive()
	go s.checkTimeout()
}

// checkTimeout reports the loss of the session in time, even if all servers are unreachable.
func (s *Session) checkTimeout() {
	for sleep(s.running, s.life.check()) == nil {
	}
	// If the session ended before its client was closed, the first reason stays.
	s.life.finish(errClientClosed)
}

// keepAlive runs one stream after another, until the session has ended.
func (s *Session) keepAlive() {
	defer s.stop()
	var wait time.Duration
	for failures := 1; s.life.ended() == nil; failures++ {
		if sleep(s.running, wait) != nil {
			return
		}
		replies, err := s.runKeepAlive()
		if replies == 0 || err != errGoneAway {
			s.life.suspend()
		}
		s.log.Debug("keep-alive interrupted", "session", s.ID(), "replies", replies, "error", err)
		// Leaves time for several attempts before the session expires.
		wait = min(retryBackoff.waitAfter(err, failures), s.keepAliveInterval()/4)
		if !err.Retryable() && s.life.remaining() <= 0 {
			wait = refusedBackoff.waitAfter(err, failures)
		}
		if replies > 0 {
			// The next stream follows at once.
			failures, wait = 0, 0
		}
	}
}

// runKeepAlive runs one stream until it breaks or the session has ended. It returns the number of replies.
func (s *Session) runKeepAlive() (replies int, err *Error) {
	stream, err := s.openStream(s.running)
	if err != nil {
		s.life.recordFailure(err)
		return 0, err
	}
	defer stream.close()
	stream.canResume = true
	stream.onFailure = s.life.recordFailure
	stream.timeout = min(stream.timeout, s.keepAliveInterval())
	stream.stalled.reset(s.keepAliveInterval())
	rpc, failure := quoratepb.NewSessionServiceClient(stream.connection.grpc).KeepAlive(stream.ctx)
	if failure != nil {
		return 0, stream.failure(failure)
	}
	unanswered := &unansweredKeepAlives{stalled: stream.stalled, silenceMax: s.keepAliveInterval()}
	k := keepAliveStream{s, stream, rpc, unanswered}
	go k.send()
	for ; ; replies++ {
		reply, failure := rpc.Recv()
		if status.Code(failure) == codes.Canceled && context.Cause(stream.ctx) == errLeft && stream.connection.isBroken() {
			return replies, errGoneAway
		}
		if failure != nil {
			err := stream.failure(failure)
			if err.Reason == ErrSessionExpired || err.Reason == ErrSessionMoved {
				s.life.finish(err)
			}
			// Unavailable: the server has already waited for a leader. Or the server has rejected the keep-alives for a
			// third of the timeout. After the whole timeout, the session may have expired, which is no reason to leave.
			remaining := s.life.remaining()
			isUrgent := remaining > 0 && remaining <= s.keepAliveInterval() && !stream.connection.lacksServer(err)
			if err.Reason == ErrUnavailable || isUrgent {
				stream.leaveServer()
			}
			return replies, err
		}
		stream.record(reply.Header)
		if end := endOfSession(reply.State); end != nil {
			s.life.finish(end)
			return replies, end
		}
		if sentAt, isAwaited := unanswered.answerOldest(); isAwaited {
			s.life.confirm(sentAt)
			untilNext := sentAt.Add(s.keepAliveInterval()).Sub(now())
			stream.link.recordAnsweredKeepAlive(stream.connection, time.Now().Add(untilNext))
		}
	}
}

// keepAliveStream sends the requests of a stream: one in each interval, also while earlier ones are unanswered. Their
// replies can wait behind a slow transfer, while the requests still arrive.
type keepAliveStream struct {
	*Session
	stream     *stream
	rpc        keepAliveRPC
	unanswered *unansweredKeepAlives
}

func (k *keepAliveStream) send() {
	request := &quoratepb.KeepAliveRequest{Session: k.session}
	for token := k.stream.token; ; {
		sentAt := now()
		k.unanswered.add(sentAt)
		if k.rpc.Send(request) != nil {
			return
		}
		interval := k.keepAliveInterval()
		for _, until := range []time.Time{sentAt.Add(interval / 2), sentAt.Add(interval)} {
			if sleepUntil(k.stream.ctx, until, interval/4) != nil {
				return
			}
			if k.unanswered.hasAny() && k.stream.connection.transfers.hasMovedWithin(interval) {
				go k.bypassQueue()
			}
		}
		request = &quoratepb.KeepAliveRequest{}
		if next := k.authorizer.stored(); next != token {
			token, request.Token = next, &next
		}
	}
}

// bypassQueue sends a keep-alive on a second connection, because the reply to the last one may be queued behind a slow
// transfer for longer than the session lasts. The first connection is not disturbed.
func (s *Session) bypassQueue() {
	interval := s.keepAliveInterval()
	spare := s.pool.leaseSpare()
	defer s.pool.free(spare)
	ctx, cancel := context.WithTimeout(s.running, interval)
	defer cancel()
	if err := s.touch(ctx, spare); err != nil {
		s.log.Debug("keep-alive on a second connection failed", "session", s.ID(), "error", err)
		s.life.recordFailure(err)
		if s.life.remaining() <= interval {
			s.life.suspend()
		}
	}
	// The connection stays open for the next keep-alive.
	<-ctx.Done()
}

// touch sends one keep-alive as a unary call, and leaves a server that does not confirm it.
func (s *Session) touch(ctx context.Context, link *link) *Error {
	connection, err := link.acquire(ctx)
	if err != nil {
		return err
	}
	defer link.release(connection)
	token, err := s.authorizer.forServer(ctx, connection.server)
	if err != nil {
		return err
	}
	sentAt := now()
	sessions := quoratepb.NewSessionServiceClient(connection.grpc)
	reply, failure := sessions.Touch(s.authorizer.authorize(ctx, token), &quoratepb.TouchRequest{Session: s.session})
	if failure != nil {
		err := s.failure(ctx, ctx, failure)
		if err.Reason == ErrSessionExpired {
			s.life.finish(err)
		} else if err.Retryable() {
			link.leave(connection)
		}
		return err
	}
	link.record(connection, reply.Header)
	s.life.confirm(sentAt)
	return nil
}

// endOfSession returns the reason why a session in this state has ended; nil if it is alive.
func endOfSession(state quoratepb.SessionState) *Error {
	switch state {
	case quoratepb.SessionState_SESSION_STATE_EXPIRED:
		return newError(ErrSessionExpired, "the session has expired: open a new one")
	case quoratepb.SessionState_SESSION_STATE_CLOSED:
		// Servers other than the leader can report an expired session as closed.
		return newError(ErrSessionExpired, "the session has ended: open a new one")
	case quoratepb.SessionState_SESSION_STATE_MOVED:
		return newError(ErrSessionMoved, "another connection has taken over the session")
	}
	return nil
}
