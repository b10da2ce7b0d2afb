package quorate_test

import (
	"context"
	"errors"
	"iter"
	"reflect"
	"slices"
	"syscall"
	"testing"
	"time"

	quorate "github.com/quorate/quorate/clients/go"
)

func TestLockService(t *testing.T) {
	server := startServer(t)
	for name, test := range map[string]func(*testing.T, *quorate.Client){
		"try takes only a free lock":        testTryLock,
		"readers share and do not overtake": testSharedLock,
		"waits delay no other call":         testManyWaits,
		"wait that ends leaves the queue":   testEndedWait,
		"refusal has its reason":            testRefusedLock,
		"leaders are followed":              testFollowLeader,
	} {
		t.Run(name, func(t *testing.T) { test(t, server.Client(t)) })
	}
}

type lockFunc func(context.Context, string, ...quorate.LockOption) (*quorate.Lock, error)

// contend waits for a lock in the background. The returned function waits for the result.
func contend(ctx context.Context, acquire lockFunc, path string) func() (*quorate.Lock, error) {
	var lock *quorate.Lock
	var err error
	done := make(chan struct{})
	go func() {
		lock, err = acquire(ctx, path)
		close(done)
	}()
	return func() (*quorate.Lock, error) {
		<-done
		return lock, err
	}
}

func awaitContenders(t *testing.T, client *quorate.Client, path string, expected int) {
	t.Helper()
	waitUntil(t, func() bool {
		count, err := client.Count(t.Context(), path)
		check(t, err)
		return count == expected
	})
}

func testTryLock(t *testing.T, client *quorate.Client) {
	ctx, session := t.Context(), openSession(t, client)
	lock, isHeld, err := session.TryLock(ctx, "/try")
	if !isHeld {
		t.Fatal("the lock was free: ", err)
	}
	if _, isHeld, err = session.TryLock(ctx, "/try"); isHeld || err != nil {
		t.Fatal(isHeld, err)
	}
	awaitContenders(t, client, "/try", 1)
	_, err = session.Transaction(lock.Context(), lock.Check())
	check(t, err)
	check(t, client.Delete(ctx, lock.Path()))
	receive(t, lock.Context().Done())
}

func testSharedLock(t *testing.T, client *quorate.Client) {
	ctx, session := patiently(t), openSession(t, client)
	first, err := session.SharedLock(ctx, "/shared")
	check(t, err)
	second, isHeld, err := session.TrySharedLock(ctx, "/shared")
	if !isHeld {
		t.Fatal("only a reader had the lock: ", err)
	}
	blocked := openSession(t, client)
	if _, err = blocked.Lock(within(t, 200*time.Millisecond), "/shared"); err == nil {
		t.Fatal("a writer has the lock together with readers")
	}
	check(t, blocked.ClosePatiently())
	writer := contend(ctx, session.Lock, "/shared")
	awaitContenders(t, client, "/shared", 3)
	if _, isHeld, err = session.TrySharedLock(ctx, "/shared"); isHeld || err != nil {
		t.Fatal(isHeld, err)
	}
	check(t, errors.Join(first.Unlock(ctx), second.Unlock(ctx)))
	_, err = writer()
	check(t, err)
}

// testManyWaits has more waits than a session has unfinished writes, and than a connection has streams.
func testManyWaits(t *testing.T, client *quorate.Client) {
	ctx, session := patiently(t), openSession(t, client)
	lock, err := session.Lock(ctx, "/many")
	check(t, err)
	var readers []func() (*quorate.Lock, error)
	for range 260 {
		readers = append(readers, contend(ctx, session.SharedLock, "/many"))
	}
	awaitContenders(t, client, "/many", 1+len(readers))
	check(t, lock.Unlock(ctx))
	for _, reader := range readers {
		_, err = reader()
		check(t, err)
	}
}

func testEndedWait(t *testing.T, client *quorate.Client) {
	ctx, session := patiently(t), openSession(t, client)
	_, err := openSession(t, client).Lock(ctx, "/ended")
	check(t, err)
	for _, limit := range []time.Duration{0, time.Millisecond, 5 * time.Millisecond, 300 * time.Millisecond} {
		if _, err = session.SharedLock(within(t, limit), "/ended"); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatal(limit, err)
		}
	}
	awaitContenders(t, client, "/ended", 1)
	reader := contend(ctx, session.SharedLock, "/ended")
	awaitContenders(t, client, "/ended", 2)
	check(t, session.ClosePatiently())
	if _, err = reader(); !errors.Is(err, quorate.ErrClosed) {
		t.Error(err)
	}
}

func testRefusedLock(t *testing.T, client *quorate.Client) {
	ctx, session := patiently(t), openSession(t, client)
	_, err := client.Create(ctx, "/denied", nil, quorate.WithACL(quorate.World(quorate.PermRead)))
	check(t, err)
	for path, reason := range map[string]quorate.Reason{
		"/denied": quorate.ErrNoAuth, "relative": quorate.ErrInvalidPath, "/\xff": quorate.ErrBadArguments,
	} {
		if _, _, err = session.TryLock(ctx, path); !errors.Is(err, reason) {
			t.Errorf("%q: %v", path, err)
		}
	}
}

func testFollowLeader(t *testing.T, client *quorate.Client) {
	ctx, session := patiently(t), openSession(t, client)
	next, stop := iter.Pull2(client.FollowLeader(ctx, "/elected"))
	defer stop()
	expect := func(expected *quorate.Leader) {
		t.Helper()
		followed, err, _ := next()
		check(t, err)
		asked, err := client.Leader(ctx, "/elected")
		check(t, err)
		if !reflect.DeepEqual(followed, expected) || !reflect.DeepEqual(asked, expected) {
			t.Fatalf("followed %v, asked %v, expected %v", followed, asked, expected)
		}
	}
	expect(nil)
	check(t, session.Lead(ctx, "/elected", func(_ context.Context, l quorate.Leadership) error {
		expect(&quorate.Leader{Path: l.Path(), Token: l.Token(), Data: []byte("a"), SessionID: session.ID()})
		return nil
	}, quorate.DescribeHolder("a")))
	expect(nil)
	lock, _, err := session.TryLock(ctx, "/elected", quorate.DescribeHolder("b"))
	check(t, err)
	expect(&quorate.Leader{Path: lock.Path(), Token: lock.Token(), Data: []byte("b"), SessionID: session.ID()})
	client.Close()
	if _, err, _ = next(); !errors.Is(err, quorate.ErrClosed) {
		t.Error(err)
	}
}

func TestWaitingAndFollowingMoveToAnotherServer(t *testing.T) {
	for name, signal := range map[string]syscall.Signal{"dies": syscall.SIGKILL, "hangs": syscall.SIGSTOP} {
		t.Run(name, func(t *testing.T) {
			servers, ctx := startEnsemble(t, 3, impatient), patiently(t)
			failing, client := servers.connectToLeader(t)
			other := slices.DeleteFunc(servers, func(s server) bool { return s == failing }).connect(t)
			holder, err := other.OpenSession(ctx, quorate.LongSession)
			check(t, err)
			lock, err := holder.Lock(ctx, "/lock")
			check(t, err)
			next, stop := iter.Pull2(client.FollowLeader(ctx, "/lock"))
			defer stop()
			next()
			session, err := client.OpenSession(ctx, quorate.LongSession)
			check(t, err)
			reader := contend(ctx, session.SharedLock, "/lock")
			awaitContenders(t, other, "/lock", 2)

			failing.signal(t, signal)
			if signal == syscall.SIGSTOP {
				defer failing.signal(t, syscall.SIGKILL)
				// This call finds the server silent sooner than a keep-alive of the long session.
				check(t, client.Sync(ctx))
			}
			check(t, lock.Unlock(ctx))
			shared, err := reader()
			check(t, err)
			if leader, err, _ := next(); leader == nil || leader.Token != shared.Token() {
				t.Errorf("%v, %v", leader, err)
			}
			awaitContenders(t, other, "/lock", 1)
		})
	}
}
