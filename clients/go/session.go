package quorate

import (
	"context"
	"errors"
	"iter"
	"math"
	"time"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// defaultSessionTimeout is for the sessions that the library opens by itself.
const defaultSessionTimeout = 10 * time.Second

// closeTimeout is the time limit for closing a session. A healthy ensemble replies much sooner, and without a reply the
// session expires.
const closeTimeout = 2 * time.Second

// errClientClosed ends the sessions that are still open when their client is closed. The ensemble keeps such a session
// until it expires.
var errClientClosed = newError(ErrClosed, "the client was closed")

// Session is a client with ephemeral znodes, which exist as long as the session. It keeps itself alive, across
// connections and servers, until it is closed.
//
// Its calls take effect in the order in which they are made, if the caller waits for each of them.
type Session struct {
	znodes
	timeout   time.Duration
	life      *liveness
	heldLocks heldLocks
	// running is a context that ends with the session. stop cancels it.
	running context.Context
	stop    context.CancelFunc
}

// OpenSession opens a session. It expires when the ensemble receives nothing from this client for the timeout. The
// ensemble grants a timeout of 1 s to 300 s: see [Session.Timeout].
func (c *Client) OpenSession(ctx context.Context, timeout time.Duration) (*Session, error) {
	ctx, cancel := c.withDeadline(ctx)
	defer cancel()
	for {
		requestedAt := now()
		s, err := c.openSession(ctx, timeout)
		if err != nil {
			return nil, err
		}
		if now().Sub(requestedAt) >= s.keepAliveInterval() {
			// The call took long, so the session may be about to expire.
			requestedAt = now()
			_, err = s.keepAliveOnce(ctx)
			if errors.Is(err, ErrSessionExpired) || err == nil && now().Sub(requestedAt) >= s.timeout {
				continue
			}
			if err != nil {
				return nil, err
			}
		}
		s.start(requestedAt)
		return s, nil
	}
}

// ID identifies the session: see [Stat.EphemeralOwner].
func (s *Session) ID() uint64 { return s.session.SessionId }

// Timeout returns the granted timeout.
func (s *Session) Timeout() time.Duration { return s.timeout }

// Context returns a context that ends when the session is lost, with the reason as its [context.Cause]. If the session
// turns out to be alive, call Context again.
func (s *Session) Context() context.Context {
	s.life.check()
	return s.life.context()
}

// States returns the present state, then each new one, until the session or the context has ended. A slow reader gets
// only the latest state.
func (s *Session) States(ctx context.Context) iter.Seq[SessionState] {
	return func(yield func(SessionState) bool) {
		for seen := -1; ; {
			s.life.check()
			s.life.mu.Lock()
			state, changes, changed, hasEnded := s.life.state, s.life.changes, s.life.changed, s.life.end != nil
			s.life.mu.Unlock()
			if seen < 0 && state == StateReconnected {
				state = StateConnected
			}
			if changes != seen && !yield(state) || hasEnded {
				return
			}
			seen = changes
			select {
			case <-changed:
			case <-ctx.Done():
				return
			}
		}
	}
}

// Ephemerals returns the paths of the session's ephemeral znodes that begin with a prefix.
func (s *Session) Ephemerals(ctx context.Context, prefix string) ([]string, error) {
	return s.ephemerals(ctx, prefix)
}

// Close closes the session and deletes its ephemeral znodes. If it returns an error, the session expires later.
func (s *Session) Close() error {
	defer s.stop()
	if end := s.life.ended(); end != nil {
		if end.Reason == ErrSessionMoved || end == errClientClosed {
			return end
		}
		return nil
	}
	// The work under its locks has to stop before others can have them.
	s.life.finish(newError(ErrClosed, "the session was closed"))
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	err := s.closeSession(ctx)
	if errors.Is(err, ErrSessionExpired) {
		return nil
	}
	return err
}

// whileAlive returns a context that also ends when the session is lost.
func (s *Session) whileAlive(ctx context.Context) (context.Context, context.CancelFunc) {
	return joinContexts(ctx, s.life.context().Context)
}

// joinContexts returns a copy of ctx that also ends when the other context ends, with the same cause.
func joinContexts(ctx, other context.Context) (context.Context, context.CancelFunc) {
	joined, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(other, func() { cancel(context.Cause(other)) })
	return alsoEndingWith(joined, cancel, other), func() {
		stop()
		cancel(nil)
	}
}

// always permits repeated attempts to open or close a session: a second session that nothing keeps alive expires, and
// closing a session twice has no effect.
func always() bool { return true }

// openSession opens a session without keeping it alive.
func (c *Client) openSession(ctx context.Context, timeout time.Duration) (*Session, error) {
	request := &quoratepb.OpenRequest{TimeoutMs: uint32(min(timeout.Milliseconds(), math.MaxUint32))}
	reply := &quoratepb.OpenResponse{}
	if err := c.invoke(ctx, &call{request: request, response: reply, kind: writes, canRepeat: always}); err != nil {
		return nil, err
	}
	credential := &quoratepb.SessionCredential{SessionId: reply.SessionId, Secret: reply.Secret}
	return c.sessionOf(credential, milliseconds(reply.TimeoutMs)), nil
}

func (c *Client) sessionOf(credential *quoratepb.SessionCredential, timeout time.Duration) *Session {
	return &Session{znodes: znodes{core: c.core, ids: newSessionRequestIDs(), session: credential}, timeout: timeout}
}

// keepAliveOnce restarts the timeout of the session.
func (s *Session) keepAliveOnce(ctx context.Context) (*quoratepb.KeepAliveResponse, error) {
	request, reply := &quoratepb.KeepAliveRequest{Session: s.session}, &quoratepb.KeepAliveResponse{}
	if err := s.invoke(ctx, &call{request: request, response: reply, kind: reads}); err != nil {
		return nil, err
	}
	if end := endOfSession(reply.State); end != nil {
		return nil, end
	}
	return reply, nil
}

// closeSession closes the session on the server. It fails with [ErrSessionExpired] if the session has ended.
func (s *Session) closeSession(ctx context.Context) error {
	request, reply := &quoratepb.CloseRequest{Session: s.session}, &quoratepb.CloseResponse{}
	return s.invoke(ctx, &call{request: request, response: reply, kind: writes, canRepeat: always})
}
