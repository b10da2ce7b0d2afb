package quorate

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// SessionState tells whether a [Session] is alive, as far as this client knows.
type SessionState string

const (
	// StateConnected means that the session is alive. [Session.States] returns it only as the first state.
	StateConnected SessionState = "CONNECTED"
	// StateSuspended means that the connection broke. The session is still alive; work that depends on it should pause
	// or proceed with care.
	StateSuspended SessionState = "SUSPENDED"
	// StateReconnected means that the session is alive again, also after a short interruption or after StateLost.
	StateReconnected SessionState = "RECONNECTED"
	// StateLost means that the session has ended, or that no server was reached for its timeout. Stop work that depends
	// on the session: others may have its locks.
	StateLost SessionState = "LOST"
)

// liveness derives the state of a session from the replies to its keep-alives, and from the time.
//
// Invariant: the state becomes [StateLost] before the ensemble can end the session. The client counts the timeout from
// the time at which it sent the last keep-alive with a reply; the leader counts from the time at which it heard of that
// keep-alive. Replies to other calls prove nothing.
type liveness struct {
	timeout time.Duration
	log     *slog.Logger

	mu    sync.Mutex
	state SessionState
	// changes counts the changes of the state.
	changes int
	// changed is closed at the next change, and at the end of the session.
	changed chan struct{}
	silence silence
	// alive ends when the session is lost, with the reason as its cause.
	alive *checkedContext
	lose  context.CancelCauseFunc
	// end is the reason of the end; nil while the session may continue.
	end *Error
}

// newLiveness returns the state of a session that a server has confirmed, in reply to a request from sentAt.
func newLiveness(sentAt time.Time, timeout time.Duration, log *slog.Logger) *liveness {
	l := &liveness{timeout: timeout, log: log, state: StateConnected, changed: make(chan struct{})}
	l.silence = silence{confirmedAt: sentAt, checkedAt: now()}
	l.renewContext()
	return l
}

func (l *liveness) renewContext() {
	alive, lose := context.WithCancelCause(context.Background())
	l.alive, l.lose = &checkedContext{alive, func() { l.check() }}, lose
}

func (l *liveness) set(state SessionState) {
	// A lost session that ends stays lost.
	if l.state != state {
		l.state = state
		l.changes++
	}
	close(l.changed)
	l.changed = make(chan struct{})
}

// confirm records the reply to a keep-alive: the session is alive at least for its timeout after sentAt.
func (l *liveness) confirm(sentAt time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.end != nil || !now().Before(sentAt.Add(l.timeout)) {
		return
	}
	l.silence.confirm(sentAt)
	switch l.state {
	case StateLost:
		l.renewContext()
		l.set(StateReconnected)
	case StateSuspended:
		l.set(StateReconnected)
	}
}

// recordFailure records the error of a keep-alive.
func (l *liveness) recordFailure(err *Error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.silence.recordFailure(err)
}

// suspend records a broken connection.
func (l *liveness) suspend() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.state == StateConnected || l.state == StateReconnected {
		l.set(StateSuspended)
	}
}

// remaining returns the time for which the session is certainly alive.
func (l *liveness) remaining() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.remainingLocked()
}

func (l *liveness) remainingLocked() time.Duration {
	return l.silence.confirmedAt.Add(l.timeout).Sub(now())
}

// check records that the session is lost if its timeout has passed. It returns the time until the next check.
func (l *liveness) check() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.silence.checkClock()
	if remaining := l.remainingLocked(); remaining > 0 {
		return min(remaining, resumeDelayMax)
	}
	if l.state != StateLost {
		cause := l.silence.verdict()
		l.logLoss(cause)
		l.lose(newError(ErrSessionExpired, "the session may have expired: %s", cause))
		l.set(StateLost)
	}
	return resumeDelayMax
}

// logLoss does not wait for the logger: a blocked log must not delay this loss or the next one.
func (l *liveness) logLoss(cause string) {
	go l.log.Warn("session lost: " + cause)
}

// finish records that the session has ended for this reason, which is [ErrClosed] if its owner has ended it.
func (l *liveness) finish(reason *Error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.end != nil {
		return
	}
	if l.state != StateLost {
		if l.remainingLocked() <= 0 {
			l.logLoss(l.silence.verdict())
		} else if reason.Reason != ErrClosed {
			l.logLoss("a server reported that it has ended")
		}
	}
	if reason.Reason != ErrClosed {
		reason = l.withCauseLocked(reason)
	}
	l.end = reason
	l.lose(reason)
	l.set(StateLost)
}

// withCause returns a copy of the error that also says why the session's timeout has passed. If the timeout has not
// passed, or only after the end of the session, it returns the error itself.
func (l *liveness) withCause(err *Error) *Error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.withCauseLocked(err)
}

func (l *liveness) withCauseLocked(err *Error) *Error {
	isOverdue := l.end == nil && l.remainingLocked() <= 0
	if !isOverdue && l.silence.cause == "" {
		return err
	}
	explained := *err
	if err.Reason == ErrSessionExpired {
		explained.Message = "the session has expired"
	}
	explained.Message += ": " + l.silence.verdict()
	return &explained
}

// ended returns the reason of the end; nil while the session may continue.
func (l *liveness) ended() *Error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.end
}

// context returns a context that ends when the session is lost.
func (l *liveness) context() *checkedContext {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.alive
}
