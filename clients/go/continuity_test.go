// Tests that users notice nothing when a server ends their streams.

package quorate_test

import (
	"context"
	"strconv"
	"testing"

	quorate "github.com/quorate/quorate/clients/go"
)

// expectNoInterruption writes under a lock until shortly after isOver, while a watch and a cache follow.
func expectNoInterruption(t *testing.T, holder, watcher *quorate.Client, isOver func() bool) {
	ctx, session := patiently(t), openSession(t, holder)
	lock, err := session.Lock(ctx, "/lock")
	check(t, err)
	cache, err := watcher.CacheTree(ctx, "/counter")
	check(t, err)
	defer cache.Close()
	last, writes, remaining := "", 0, 20
	for event, err := range watcher.Watch(ctx, "/counter", quorate.Initial(), quorate.WithData()) {
		if stale := cache.Health().Stale(); err != nil || string(event.Data) != last || stale != nil {
			t.Fatalf("after write %s: %v, %v, %v", last, event, err, stale)
		}
		if isOver() {
			if remaining--; remaining == 0 {
				break
			}
		}
		last, writes = strconv.Itoa(writes), writes+1
		_, err = session.Transaction(ctx, lock.Check(), quorate.Set("/counter", []byte(last), quorate.Upsert()))
		check(t, err)
	}
	waitUntil(t, func() bool { return len(cache.All()) == 1 && string(cache.All()[0].Data) == last })
	check(t, context.Cause(lock.Context()))
}

// The watcher has its own client, because a server keeps the watches that share a connection with a session.
func TestWatchAndLockOutliveTheAgeOfStreams(t *testing.T) {
	t.Parallel()
	server := startServer(t, "--watch-age-max-ms", "1000")
	holder, watcher, connections := server.Client(t), server.Client(t), map[any]bool{nil: true}
	expectNoInterruption(t, holder, watcher, func() bool {
		connections[watcher.Connection()] = true
		return len(connections) > 3
	})
}
