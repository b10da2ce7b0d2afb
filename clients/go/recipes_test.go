package quorate_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	quorate "github.com/quorate/quorate/clients/go"
)

func TestRecipes(t *testing.T) {
	server := startServer(t)
	for name, test := range map[string]func(*testing.T, *quorate.Client){
		"sessions hold the lock one after another": testLockOrder,
		"cancelled wait leaves the queue":          testCancelledWait,
		"lock is lost with its znode":              testDeletedLock,
		"lock is lost with its session":            testClosedSession,
		"one leader works at a time":               testElection,
		"lost leadership cancels the work":         testLostLeadership,
		"instance is registered again":             testServices,
		"instance waits for an unreadable znode":   testUnreadableInstance,
		"cached value stays valid":                 testCachedValue,
		"cached tree follows changes":              testCachedTree,
		"no update is lost":                        testUpdate,
		"session reports its states":               testSessionStates,
	} {
		t.Run(name, func(t *testing.T) { test(t, server.Client(t)) })
	}
}

func openSession(t *testing.T, client *quorate.Client) *quorate.Session {
	t.Helper()
	session, err := client.OpenSession(t.Context(), quorate.LongSession)
	check(t, err)
	t.Cleanup(func() { session.Close() })
	return session
}

func testLockOrder(t *testing.T, client *quorate.Client) {
	ctx := patiently(t)
	var holders sync.WaitGroup
	var tokens []uint64 // guarded by the lock
	for range 5 {
		session := openSession(t, client)
		holders.Go(func() {
			for range 4 {
				lock, err := session.Lock(ctx, "/locks/order", quorate.DescribeHolder("test"))
				if err != nil {
					t.Error(err)
					return
				}
				tokens = append(tokens, lock.Token())
				if err := lock.Unlock(ctx); err != nil {
					t.Error(err)
				}
			}
		})
	}
	holders.Wait()
	if len(tokens) != 20 || !slices.IsSorted(tokens) {
		t.Errorf("tokens %v", tokens)
	}
}

func testCancelledWait(t *testing.T, client *quorate.Client) {
	ctx := patiently(t)
	lock, err := openSession(t, client).Lock(ctx, "/locks/cancel")
	check(t, err)
	_, err = openSession(t, client).Lock(within(t, 100*time.Millisecond), "/locks/cancel")
	if !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, quorate.ErrTimeout) {
		t.Errorf("%v", err)
	}
	check(t, lock.Unlock(ctx))
	// The cancelled contender deletes its znode in the background.
	lock, err = openSession(t, client).Lock(ctx, "/locks/cancel")
	check(t, err)
	check(t, lock.Unlock(ctx))
}

func testDeletedLock(t *testing.T, client *quorate.Client) {
	ctx := patiently(t)
	lock, err := openSession(t, client).Lock(ctx, "/locks/deleted")
	check(t, err)
	check(t, client.Delete(ctx, lock.Path()))
	receive(t, lock.Context().Done())
	if cause := context.Cause(lock.Context()); !errors.Is(cause, quorate.ErrNoNode) {
		t.Errorf("%v", cause)
	}
	_, err = client.Transaction(ctx, lock.Check(), quorate.Create("/guarded", nil))
	if !errors.Is(err, quorate.ErrNoNode) {
		t.Errorf("%v", err)
	}
	_, err = client.Get(lock.Context(), "/")
	if !errors.Is(err, quorate.ErrNoNode) || !errors.Is(err, context.Canceled) {
		t.Errorf("a call with the context of the lock returns %v", err)
	}
}

func testClosedSession(t *testing.T, client *quorate.Client) {
	session := openSession(t, client)
	lock, err := session.Lock(t.Context(), "/locks/closed")
	check(t, err)
	check(t, session.ClosePatiently())
	receive(t, lock.Context().Done())
	if cause := context.Cause(lock.Context()); !errors.Is(cause, quorate.ErrClosed) {
		t.Errorf("%v", cause)
	}
}

func testElection(t *testing.T, client *quorate.Client) {
	ctx := patiently(t)
	var candidates sync.WaitGroup
	leaders := 0 // guarded by the election
	for range 3 {
		session := openSession(t, client)
		candidates.Go(func() {
			err := session.Lead(ctx, "/leaders/one", func(ctx context.Context, leadership quorate.Leadership) error {
				_, err := client.Transaction(ctx, leadership.Check(), quorate.Create("/leading", nil))
				leaders++
				return errors.Join(err, client.Delete(ctx, "/leading"))
			})
			if err != nil {
				t.Error(err)
			}
		})
	}
	candidates.Wait()
	if leaders != 3 {
		t.Errorf("%d leaders", leaders)
	}
}

func testLostLeadership(t *testing.T, client *quorate.Client) {
	session := openSession(t, client)
	err := session.Lead(patiently(t), "/leaders/lost",
		func(ctx context.Context, leadership quorate.Leadership) error {
			check(t, client.Delete(t.Context(), leadership.Path()))
			<-ctx.Done()
			return ctx.Err()
		})
	if !errors.Is(err, quorate.ErrNoNode) {
		t.Errorf("%v", err)
	}
}

func testServices(t *testing.T, client *quorate.Client) {
	ctx := patiently(t)
	services := client.Services("/services")
	search, err := services.Follow(ctx, "search")
	check(t, err)
	defer search.Close()
	if _, ok := search.Pick(); ok {
		t.Error("an instance before the first registration")
	}
	for i := range 2 {
		registration, err := services.Register(ctx, "search", fmt.Sprint("host-", i), []byte("address"))
		check(t, err)
		defer registration.Close()
		if i == 0 {
			check(t, client.Delete(ctx, registration.Path()))
		}
	}
	awaitChange(t, search, func() bool { return len(search.All()) == 2 })
	first, _ := search.Pick()
	second, _ := search.Pick()
	if first.Name == second.Name || first.Address() != "address" {
		t.Errorf("%v, then %v", first, second)
	}
	names, err := services.Names(ctx)
	if err != nil || !slices.Equal(names, []string{"search"}) {
		t.Errorf("%v, %v", names, err)
	}
}

func testUnreadableInstance(t *testing.T, client *quorate.Client) {
	ctx := patiently(t)
	unreadable := quorate.WithACL(quorate.World(quorate.PermAll &^ quorate.PermRead))
	existing, err := client.Create(ctx, "/hidden/search/host", nil, quorate.WithParents(), unreadable)
	check(t, err)
	time.AfterFunc(300*time.Millisecond, func() { client.Delete(ctx, existing.Path) })
	registration, err := client.Services("/hidden").Register(ctx, "search", "host", nil)
	check(t, err)
	registration.Close()
}

// awaitChange returns when a condition on a copy of znodes holds.
func awaitChange(t *testing.T, copied interface{ Changed() <-chan struct{} }, holds func() bool) {
	t.Helper()
	for changed := copied.Changed(); !holds(); changed = copied.Changed() {
		receive(t, changed)
	}
}

func testCachedValue(t *testing.T, client *quorate.Client) {
	ctx := patiently(t)
	if _, err := quorate.Cache(ctx, client, "/limit", strconv.Atoi); !errors.Is(err, quorate.ErrNoNode) {
		t.Errorf("%v", err)
	}
	_, err := client.Create(ctx, "/limit", []byte("1"))
	check(t, err)
	limit, err := quorate.Cache(ctx, client, "/limit", strconv.Atoi)
	check(t, err)
	defer limit.Close()
	for _, data := range []string{"2", "invalid"} {
		_, err = client.Set(ctx, "/limit", []byte(data))
		check(t, err)
	}
	awaitChange(t, limit, func() bool { return errors.Is(limit.Err(), quorate.ErrBadArguments) })
	if limit.Value() != 2 {
		t.Errorf("value %d", limit.Value())
	}
	_, err = client.Create(ctx, "/unreadable", []byte("1"), quorate.WithACL(quorate.World(quorate.PermCreate)))
	check(t, err)
	if _, err := quorate.Cache(ctx, client, "/unreadable", strconv.Atoi); !errors.Is(err, quorate.ErrNoAuth) {
		t.Errorf("%v", err)
	}
}

func testCachedTree(t *testing.T, client *quorate.Client) {
	ctx := patiently(t)
	tree, err := client.CacheTree(ctx, "/tree")
	check(t, err)
	defer tree.Close()
	_, err = client.Create(ctx, "/tree/a/b", []byte("1"), quorate.WithParents())
	check(t, err)
	awaitChange(t, tree, func() bool { return len(tree.All()) > 0 })
	if all := tree.All(); len(all) != 3 || all[2].Path != "/tree/a/b" || string(all[2].Data) != "1" {
		t.Errorf("a part of a txn: %v", all)
	}
	check(t, client.Delete(ctx, "/tree/a/b"))
	awaitChange(t, tree, func() bool { _, exists := tree.Get("/tree/a/b"); return !exists })
}

func testUpdate(t *testing.T, client *quorate.Client) {
	ctx := patiently(t)
	increment := func(old []byte) ([]byte, error) {
		count, _ := strconv.Atoi(string(old))
		return []byte(strconv.Itoa(count + 1)), nil
	}
	var writers sync.WaitGroup
	for range 5 {
		writers.Go(func() {
			for range 5 {
				if _, err := client.Update(ctx, "/counters/updates", increment); err != nil {
					t.Error(err)
				}
			}
		})
	}
	writers.Wait()
	counter, err := client.Get(ctx, "/counters/updates")
	if err != nil || string(counter.Data) != "25" {
		t.Errorf("%s, %v", counter.Data, err)
	}
	// The root exists, and has the mzxid 0 until its first change.
	if root, err := client.Update(ctx, "/", increment); err != nil || string(root.Data) != "1" {
		t.Errorf("%s, %v", root.Data, err)
	}
}

func testSessionStates(t *testing.T, client *quorate.Client) {
	session := openSession(t, client)
	_, err := session.Create(t.Context(), "/ephemeral", nil, quorate.Ephemeral)
	check(t, err)
	paths, err := session.Ephemerals(t.Context(), "/")
	if err != nil || !slices.Equal(paths, []string{"/ephemeral"}) {
		t.Errorf("%v, %v", paths, err)
	}
	var states []quorate.SessionState
	for state := range session.States(t.Context()) {
		states = append(states, state)
		check(t, session.ClosePatiently())
	}
	if !slices.Equal(states, []quorate.SessionState{quorate.StateConnected, quorate.StateLost}) {
		t.Errorf("%v", states)
	}
	if _, exists, err := client.Exists(t.Context(), "/ephemeral"); exists || err != nil {
		t.Errorf("exists: %v, %v", exists, err)
	}
}
