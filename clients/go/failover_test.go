package quorate_test

import (
	"context"
	"strconv"
	"syscall"
	"testing"
	"time"

	quorate "github.com/quorate/quorate/clients/go"
)

// No write fails while the leader is killed, and a watch returns each write once, in order.
func TestStrictWritesAndWatchOutliveTheLeader(t *testing.T) {
	const writes = 400
	servers := startEnsemble(t, 3, patient)
	client, ctx := servers.connect(t), patiently(t)
	_, err := client.Create(ctx, "/counter", []byte("0"))
	check(t, err)
	session, err := client.OpenSession(ctx, strictly(t, 4*time.Second, quorate.LongSession))
	check(t, err)
	lock, err := session.Lock(ctx, "/lock")
	check(t, err)

	go func() {
		for i := 1; i <= writes; i++ {
			if i == writes/4 {
				servers.leader(t).signal(t, syscall.SIGKILL)
			}
			_, err := session.Transaction(ctx, lock.Check(), quorate.Set("/counter", []byte(strconv.Itoa(i))))
			if err != nil {
				t.Errorf("write %d: %v", i, err)
				return
			}
		}
	}()
	next := 0
	for event, err := range client.Watch(ctx, "/counter", quorate.Initial(), quorate.WithData()) {
		check(t, err)
		if event.Type == quorate.EventSynced {
			continue
		}
		value, err := strconv.Atoi(string(event.Data))
		check(t, err)
		if next == 0 {
			next = value
		}
		if value != next {
			t.Fatalf("event %d after %d", value, next-1)
		}
		if next++; value == writes {
			break
		}
	}
	if lock.Context().Err() != nil {
		t.Error("the lock is lost")
	}
	check(t, lock.Unlock(ctx))
	check(t, session.ClosePatiently())
}

// The process of a stopped server still accepts connections, but sends nothing.
func TestStrictCallsOutliveStoppedServer(t *testing.T) {
	leader, client := startEnsemble(t, 3, impatient).connectToLeader(t)
	_, err := client.Create(t.Context(), "/a", []byte("1"))
	check(t, err)
	leader.signal(t, syscall.SIGSTOP)
	defer leader.signal(t, syscall.SIGCONT)
	for range 20 {
		ctx := within(t, strictly(t, 10*time.Second, quorate.WaitMax)) // the default timeout of calls
		_, err := client.Set(ctx, "/a", []byte("2"))
		check(t, err)
		_, err = client.Get(ctx, "/a", quorate.Linearizable)
		check(t, err)
	}
}

// The session makes no calls while its server is killed.
func TestStrictIdleSessionOutlivesItsServer(t *testing.T) {
	ctx := patiently(t)
	leader, client := startEnsemble(t, 3, patient).connectToLeader(t)
	session, err := client.OpenSession(ctx, strictly(t, 3*time.Second, quorate.LongSession))
	check(t, err)
	_, err = session.Create(ctx, "/idle", nil, quorate.Ephemeral)
	check(t, err)
	alive := session.Context()
	for state := range session.States(ctx) {
		if state == quorate.StateConnected {
			leader.signal(t, syscall.SIGKILL)
		} else if state == quorate.StateReconnected {
			break
		}
	}
	time.Sleep(strictly(t, 2*session.Timeout(), 0))
	check(t, context.Cause(alive))
	if _, exists, err := client.Exists(ctx, "/idle"); !exists || err != nil {
		t.Errorf("exists: %v, %v", exists, err)
	}
}
