package quorate

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"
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
		lock := &Lock{Fence: Fence{path: "/a"}, contender: &contender{session: session}}
		lock.ctx, lock.cancel = context.WithCancelCause(t.Context())
		go lock.watch()
		<-called
		session.life.finish(newError(ErrSessionExpired, ""))
		synctest.Wait()
		if !errors.Is(context.Cause(lock.ctx), ErrSessionExpired) {
			t.Errorf("%v", context.Cause(lock.ctx))
		}
	})
}
