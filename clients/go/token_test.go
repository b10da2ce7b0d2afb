package quorate

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// The token function needs 10 s. It delays no call that has a token, except after a long pause, and then only briefly.
func TestSlowTokenFunctionDelaysNoCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		a, err := newAuthorizer(t.Context(), Config{TokenFunc: func(context.Context) (string, error) {
			calls++
			time.Sleep(10 * time.Second)
			return strconv.Itoa(calls), nil
		}}.withDefaults())
		if err != nil {
			t.Fatal(err)
		}
		for _, test := range []struct {
			pause time.Duration
			token string
			delay time.Duration
		}{
			{0, "1", 10 * time.Second},
			{30 * time.Second, "1", 0},
			{15 * time.Second, "2", 0},
			{time.Hour, "2", renewalWaitMax},
			{10 * time.Second, "3", 0},
		} {
			time.Sleep(test.pause)
			calledAt := time.Now()
			token, err := a.forNewCall(t.Context())
			if delay := time.Since(calledAt); token != test.token || err != nil || delay != test.delay {
				t.Errorf("after %v: %s, %v, after a delay of %v", test.pause, token, err, delay)
			}
			if latest := a.stored(); latest != test.token {
				t.Errorf("after %v: %s", test.pause, latest)
			}
		}
		time.Sleep(10 * time.Second)
	})
}

func TestTokenFileCanHaveByteOrderMark(t *testing.T) {
	if token, err := parseToken("\ufeffabc\r\n"); token != "abc" || err != nil {
		t.Errorf("%q, %v", token, err)
	}
}

// A session stays alive while a call waits for a token that replaces a rejected one.
func TestSessionOutlivesWaitForToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &fakeServer{get: func(context.Context, *quoratepb.GetRequest) (*quoratepb.GetResponse, error) {
			return nil, rejectToken()
		}}
		var calls atomic.Int32
		waiting := make(chan struct{})
		token := func(ctx context.Context) (string, error) {
			if calls.Add(1) > 1 {
				close(waiting)
				<-ctx.Done()
			}
			return "token", ctx.Err()
		}
		client := connectTo(t, Config{TokenFunc: token}, server)
		session := openTestSession(t, client)
		go client.Get(t.Context(), "/a")
		<-waiting
		time.Sleep(session.Timeout() + 200*time.Millisecond)
		if err := session.Context().Err(); err != nil || server.keepAlives.Load() < 3 {
			t.Errorf("%v after %d keep-alives", err, server.keepAlives.Load())
		}
	})
}

func TestCallIsCancelledDuringWaitForToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &fakeServer{get: func(context.Context, *quoratepb.GetRequest) (*quoratepb.GetResponse, error) {
			return nil, rejectToken()
		}}
		ctx, cancel := context.WithCancel(t.Context())
		calls := 0
		token := func(running context.Context) (string, error) {
			if calls++; calls > 1 {
				cancel()
				<-running.Done()
			}
			return "token", running.Err()
		}
		_, err := connectTo(t, Config{TokenFunc: token}, server).Get(ctx, "/a")
		if !errors.Is(err, context.Canceled) {
			t.Errorf("%v", err)
		}
	})
}

func TestLastTokenStaysWhileItsFileIsEmptyOrMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "token")
		a, _ := newAuthorizer(t.Context(), Config{TokenFile: path}.withDefaults())
		for _, step := range [][2]string{{"a", "a"}, {"", "a"}, {"missing", "a"}, {"b", "b"}} {
			if os.WriteFile(path, []byte(step[0]), 0o600); step[0] == "missing" {
				os.Remove(path)
			}
			time.Sleep(tokenAgeMax)
			if token, err := a.forNewCall(t.Context()); token != step[1] || err != nil {
				t.Errorf("%q: %q, %v", step[0], token, err)
			}
		}
	})
}
