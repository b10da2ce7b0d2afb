package quorate

import (
	"fmt"
	"time"
)

// silence tells why no server has confirmed a session. Its times are those of the sessions' clock.
//
// A server cannot tell a paused client from one that is cut off. The client can: it checks its clock at least once in
// each resumeDelayMax, and adds up how late the checks were. A check after 6.9 s shows a pause of 6.8 s.
type silence struct {
	// confirmedAt is the time at which the last confirmed keep-alive was sent.
	confirmedAt time.Time
	checkedAt   time.Time
	// paused is the sum of the delays of the checks since confirmedAt.
	paused time.Duration
	// refusal is the last error with which a server has answered a keep-alive since the last confirmation.
	refusal *Error
	// cause is the explanation at the time when the timeout was found to have passed; empty before.
	cause string
}

func (s *silence) checkClock() {
	checkedAt := now()
	s.paused += max(checkedAt.Sub(s.checkedAt)-resumeDelayMax, 0)
	s.checkedAt = checkedAt
}

// confirm records the reply to a keep-alive. If the reply has waited for the end of a pause, that pause still counts.
func (s *silence) confirm(sentAt time.Time) {
	// The reply to a later keep-alive may have come first, on another connection.
	if !sentAt.After(s.confirmedAt) {
		return
	}
	s.checkClock()
	s.confirmedAt = sentAt
	s.paused = min(s.paused, s.checkedAt.Sub(sentAt))
	s.refusal = nil
	s.cause = ""
}

// recordFailure records the error of a keep-alive.
func (s *silence) recordFailure(err *Error) {
	switch err.Reason {
	case ErrTimeout, ErrConnectionLost, ErrUnreachable, ErrClosed, ErrSessionExpired, ErrSessionMoved:
		return
	case ErrDeadlineExceeded:
		if err.isForeign {
			return
		}
	}
	s.refusal = err
}

// verdict says why the timeout has passed without a confirmation. The answer stays the same until the next one.
func (s *silence) verdict() string {
	if s.cause == "" {
		s.cause = s.explain()
	}
	return s.cause
}

func (s *silence) explain() string {
	// After a pause, the caller may run before the overdue check.
	s.checkClock()
	unconfirmed := s.checkedAt.Sub(s.confirmedAt)
	if 3*s.paused >= unconfirmed {
		return fmt.Sprintf("this process did not run for %.1f s", s.paused.Seconds())
	}
	if s.refusal != nil {
		return fmt.Sprintf("a server refused its keep-alives for %.1f s: %s", unconfirmed.Seconds(), s.refusal.Message)
	}
	return fmt.Sprintf("no server answered for %.1f s", unconfirmed.Seconds())
}
