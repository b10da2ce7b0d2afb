package quorate

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// lossLog collects the lines of a log that report the loss of a session.
type lossLog struct {
	mu    sync.Mutex
	lines []string
}

func (l *lossLog) logger() *slog.Logger { return slog.New(slog.NewTextHandler(l, nil)) }

func (l *lossLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, loss, isLoss := strings.Cut(string(line), `level=WARN msg="session lost: `); isLoss {
		l.lines = append(l.lines, loss)
	}
	return len(line), nil
}

func (l *lossLog) expect(t *testing.T, causes ...string) {
	t.Helper()
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	hasCause := func(line, cause string) bool { return line == cause+"\" session=0x1\n" }
	if !slices.EqualFunc(l.lines, causes, hasCause) {
		t.Errorf("logged %q instead of %q", l.lines, causes)
	}
}

func expectLoss(t *testing.T, alive context.Context, reason Reason, message string) {
	t.Helper()
	<-alive.Done()
	loss, isError := errors.AsType[*Error](context.Cause(alive))
	if !isError || loss.Reason != reason || loss.Message != message {
		t.Errorf("%v instead of %s: %s", context.Cause(alive), reason, message)
	}
}

func TestLossSaysWhyNoServerConfirmed(t *testing.T) {
	for name, test := range map[string]struct {
		refusal error
		cause   string
	}{
		"connection lost": {errors.New("no status of a server"), "no server answered for 1.0 s"},
		"no leader": {
			serverError(codes.Unavailable, ErrUnavailable, nil),
			"a server refused its keep-alives for 1.0 s: message",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log := &lossLog{}
				server := &fakeServer{keepAlive: func() (*quoratepb.KeepAliveResponse, error) {
					return nil, test.refusal
				}}
				session := openTestSession(t, connectTo(t, Config{Logger: log.logger()}, server))
				expectLoss(t, session.Context(), ErrSessionExpired, "the session may have expired: "+test.cause)
				time.Sleep(5 * time.Second)
				log.expect(t, test.cause)
			})
		})
	}
}

func TestRefusedTokenCountsWhileTheClientWaitsForAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &lossLog{}
		server := &fakeServer{keepAlive: func() (*quoratepb.KeepAliveResponse, error) { return nil, rejectToken() }}
		token := func(ctx context.Context) (string, error) {
			if server.keepAlives.Load() > 0 {
				<-ctx.Done()
			}
			return "secret", nil
		}
		session := openTestSession(t, connectTo(t, Config{Logger: log.logger(), TokenFunc: token}, server))
		const cause = "a server refused its keep-alives for 1.0 s: message"
		expectLoss(t, session.Context(), ErrSessionExpired, "the session may have expired: "+cause)
		log.expect(t, cause)
	})
}

func TestEachLossHasItsOwnCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &lossLog{}
		var isSilent atomic.Bool
		server := &fakeServer{keepAlive: func() (*quoratepb.KeepAliveResponse, error) {
			if isSilent.Load() {
				<-t.Context().Done()
			}
			return &quoratepb.KeepAliveResponse{Header: header(1)}, nil
		}}
		session := openTestSession(t, connectTo(t, Config{Logger: log.logger()}, server))
		synctest.Wait()
		isSilent.Store(true)
		simulatedSuspension.Add(int64(3 * time.Second))
		// The question itself checks the clock, and the interval of checks does not count as a pause.
		const pause = "this process did not run for 2.9 s"
		expectLoss(t, session.Context(), ErrSessionExpired, "the session may have expired: "+pause)

		isSilent.Store(false)
		time.Sleep(5 * time.Second)
		isSilent.Store(true)
		const silence = "no server answered for 1.0 s"
		expectLoss(t, session.Context(), ErrSessionExpired, "the session may have expired: "+silence)
		log.expect(t, pause, silence)
	})
}

func TestLossSaysThatAServerReportedTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &lossLog{}
		server := &fakeServer{keepAlive: func() (*quoratepb.KeepAliveResponse, error) {
			const expired = quoratepb.SessionState_SESSION_STATE_EXPIRED
			return &quoratepb.KeepAliveResponse{Header: header(1), State: expired}, nil
		}}
		session := openTestSession(t, connectTo(t, Config{Logger: log.logger()}, server))
		time.Sleep(5 * time.Second)
		expectLoss(t, session.Context(), ErrSessionExpired, "the session has expired: open a new one")
		log.expect(t, "a server reported that it has ended")
		if err := session.life.withCause(errDeleted); err != errDeleted {
			t.Errorf("the time after the end is a cause: %v", err)
		}
	})
}

func TestCloseLogsNoLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &lossLog{}
		client := connectTo(t, Config{Logger: log.logger()}, &fakeServer{})
		openTestSession(t, client).Close()
		openTestSession(t, client)
		time.Sleep(5 * time.Second)
		client.Close()
		time.Sleep(5 * time.Second)
		log.expect(t)
	})
}

// No goroutine checks the clock in these tests, so each sleep is a pause.
func TestPauseIsTheCauseWhateverIsNoticedFirst(t *testing.T) {
	const cause = "this process did not run for 9.9 s"
	for name, notice := range map[string]func(*testing.T, *liveness){
		"expiry": func(t *testing.T, life *liveness) {
			life.finish(endOfSession(quoratepb.SessionState_SESSION_STATE_CLOSED))
			expectLoss(t, life.context(), ErrSessionExpired, "the session has expired: "+cause)
		},
		"deletion of a lock's znode": func(t *testing.T, life *liveness) {
			if err := life.withCause(errDeleted); err.Error() != errDeleted.Error()+": "+cause {
				t.Errorf("%v", err)
			}
		},
		"reply from before the pause": func(t *testing.T, life *liveness) {
			life.confirm(now().Add(-10 * time.Second))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log := &lossLog{}
				life := newLiveness(now().Add(-time.Second), 6*time.Second, log.logger().With("session", "0x1"))
				time.Sleep(10 * time.Second)
				notice(t, life)
				life.check()
				life.finish(newError(ErrSessionExpired, ""))
				log.expect(t, cause)
			})
		})
	}
}

func TestReplyThatWaitedForTheEndOfAPauseDoesNotEraseIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		life := newLiveness(now().Add(-2*time.Second), 6*time.Second, discardLog)
		sentAt := now()
		time.Sleep(5 * time.Second)
		life.confirm(sentAt)
		for life.context().Err() == nil {
			time.Sleep(life.check())
		}
		const message = "the session may have expired: this process did not run for 4.9 s"
		expectLoss(t, life.context(), ErrSessionExpired, message)
	})
}
