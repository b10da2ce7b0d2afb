package quorate

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

var discardLog = slog.New(slog.DiscardHandler)

func TestSessionIsLostAfterItsTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		life := newLiveness(now(), 3*time.Second, discardLog)
		lost := life.context()
		expect := func(state SessionState) {
			t.Helper()
			if life.check(); life.state != state {
				t.Errorf("%s instead of %s", life.state, state)
			}
		}
		expect(StateConnected)
		life.suspend()
		expect(StateSuspended)
		time.Sleep(time.Second)
		life.confirm(now())
		expect(StateReconnected)
		life.suspend()
		time.Sleep(2 * time.Second)
		expect(StateSuspended)
		time.Sleep(time.Second + time.Millisecond)
		expect(StateLost)
		if !errors.Is(context.Cause(lost), ErrSessionExpired) {
			t.Errorf("the context ends with %v", context.Cause(lost))
		}
		life.suspend()
		expect(StateLost)

		// The session turns out to be alive.
		life.confirm(now())
		expect(StateReconnected)
		if life.context().Err() != nil {
			t.Error("the next context has ended")
		}
		life.finish(newError(ErrSessionMoved, ""))
		life.confirm(now())
		expect(StateLost)
	})
}

func TestLostSessionThatEndsIsReportedOnce(t *testing.T) {
	session := &Session{life: newLiveness(now().Add(-2*time.Second), time.Second, discardLog)}
	session.life.check()
	var states []SessionState
	for state := range session.States(t.Context()) {
		states = append(states, state)
		session.life.finish(newError(ErrSessionExpired, ""))
	}
	if !slices.Equal(states, []SessionState{StateLost}) {
		t.Errorf("%v", states)
	}
}
