package quorate

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

func TestLockIsLostWhileTheTokenFunctionHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &fakeServer{}
		called, stopped := make(chan struct{}), make(chan struct{})
		defer close(stopped)
		signal := sync.OnceFunc(func() { close(called) })
		client := connectTo(t, Config{TokenFunc: func(context.Context) (string, error) {
			signal()
			<-stopped
			return "", errors.New("stopped")
		}}, server)
		session := client.sessionOf(nil, time.Second)
		session.life = newLiveness(now(), time.Second, discardLog)
		session.running, session.stop = context.WithCancel(t.Context())
		defer session.stop()
		lock := &Lock{Fence: Fence{path: "/a"}, contender: &contender{session: session}, forget: func() {}}
		lock.ctx, lock.cancel = context.WithCancelCause(t.Context())
		go lock.watch(lock.ctx)
		<-called
		session.life.finish(newError(ErrSessionExpired, ""))
		synctest.Wait()
		if !errors.Is(context.Cause(lock.ctx), ErrSessionExpired) {
			t.Errorf("%v", context.Cause(lock.ctx))
		}
	})
}

func TestEachWayToAskNoticesAPause(t *testing.T) {
	isDone := func(ctx context.Context) bool {
		select {
		case <-ctx.Done():
			return true
		default:
			return false
		}
	}
	questions := map[string]func(context.Context) bool{
		"Err":   func(ctx context.Context) bool { return ctx.Err() != nil },
		"Cause": func(ctx context.Context) bool { return errors.Is(context.Cause(ctx), ErrSessionExpired) },
		"Done":  isDone,
	}
	for name, isLost := range questions {
		for _, subject := range []string{"session", "lock", "leadership"} {
			synctest.Test(t, func(t *testing.T) {
				server := &fakeServer{watch: func(stream quoratepb.WatchService_WatchServer) error {
					<-stream.Context().Done()
					return nil
				}}
				session := openTestSession(t, connectTo(t, Config{}, server))
				lock := newLock(t.Context(), &contender{session: session, endsWithSession: true}, false)
				leading, cancel := joinContexts(t.Context(), lock.Context())
				defer cancel()
				contexts := map[string]context.Context{
					"session": session.Context(), "lock": lock.Context(), "leadership": leading,
				}
				if contexts["session"] != session.Context() || contexts["lock"] != lock.Context() {
					t.Error("a context has changed")
				}
				synctest.Wait()
				if isLost(contexts[subject]) {
					t.Errorf("%s of the %s: lost before the pause", name, subject)
				}
				simulatedSuspension.Add(int64(2 * session.Timeout()))
				if !isLost(contexts[subject]) {
					t.Errorf("%s of the %s: held after the pause", name, subject)
				}
			})
		}
	}
}
