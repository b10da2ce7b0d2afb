package quorate

import (
	"context"
	"errors"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

func TestAddresses(t *testing.T) {
	for text, want := range map[string]address{
		"127.0.0.1:7181":      {"127.0.0.1:7181", false},
		"http://localhost:1/": {"localhost:1", false},
		"https://localhost:1": {"localhost:1", true},
		"[::1]:7181":          {"[::1]:7181", false},
	} {
		if parsed, err := parseAddress(text, false); parsed != want || err != nil {
			t.Errorf("%s: %v, %v", text, parsed, err)
		}
	}
	if parsed, _ := parseAddress("a:1", true); !parsed.isTLS {
		t.Error("without a scheme, the TLS settings decide")
	}
	for _, text := range []string{"", "localhost", ":7181", "localhost:x", "https://localhost", "ftp://localhost:1"} {
		if _, err := New(text); !errors.Is(err, ErrBadArguments) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestStoppedServerIsLeftAlthoughCallsHaveNoTimeLimit(t *testing.T) {
	config := Config{Addresses: []string{"a:1", "b:1"}, Timeout: math.MaxInt64}
	if stallTimeout := config.stallTimeout(); stallTimeout != 5*time.Second {
		t.Errorf("%v", stallTimeout)
	}
}

func TestExposedAddresses(t *testing.T) {
	for text, isExposed := range map[string]bool{
		"127.0.0.1:1": false, "127.9.9.9:1": false, "[::1]:1": false, "[::ffff:127.0.0.1]:1": false,
		"LocalHost:1": false, "https://a:1": false,
		"a.example:1": true, "localhost.example:1": true, "10.0.0.1:1": true, "0.0.0.0:1": true,
	} {
		if parsed, err := parseAddress(text, false); parsed.isExposed() != isExposed || err != nil {
			t.Errorf("%s: %v, %v", text, parsed.isExposed(), err)
		}
	}
}

func TestInvalidTokensAreNotShown(t *testing.T) {
	for _, token := range []string{" \n", "Bearer secret", "secret\nsecret", "secrét", strings.Repeat("secret", 5000)} {
		_, err := NewWithConfig(Config{Token: token})
		if !errors.Is(err, ErrAuthFailed) || strings.Contains(err.Error(), "secr") {
			t.Errorf("%.20q: %v", token, err)
		}
	}
}

func TestTokenIsNotSentWithoutTLS(t *testing.T) {
	a, err := newAuthorizer(t.Context(), Config{Token: "secret"}.withDefaults())
	if err != nil {
		t.Fatal(err)
	}
	exposed := address{hostPort: "a.example:7181"}
	if _, err := a.forServer(t.Context(), exposed); err == nil || err.Reason != ErrAuthFailed {
		t.Errorf("%v", err)
	}
	encrypted := address{hostPort: "a.example:7181", isTLS: true}
	if _, err := a.forServer(t.Context(), encrypted); err != nil {
		t.Errorf("%v", err)
	}
}

// If the server rejects a token, and the function returns another one, the call is made once more.
func TestRejectedTokenIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var received []string
		server := &fakeServer{get: func(ctx context.Context, _ *quoratepb.GetRequest) (*quoratepb.GetResponse, error) {
			sent, _ := metadata.FromIncomingContext(ctx)
			received = append(received, sent.Get("authorization")...)
			if len(received) == 1 {
				return nil, rejectToken()
			}
			return &quoratepb.GetResponse{Header: header(1)}, nil
		}}
		tokens := []string{"old", "new", "unused"}
		client := connectTo(t, Config{TokenFunc: func(context.Context) (string, error) {
			next := tokens[0]
			tokens = tokens[1:]
			return next, nil
		}}, server)
		if _, err := client.Get(t.Context(), "/a"); err != nil {
			t.Error(err)
		}
		if strings.Join(received, ", ") != "Bearer old, Bearer new" || len(tokens) != 1 {
			t.Errorf("%v, then %v", received, tokens)
		}
	})
}

func TestTLSErrorsNameTheFile(t *testing.T) {
	for _, settings := range []TLS{
		{CA: "/nonexistent.pem"},
		{Certificate: "/nonexistent.pem"},
		{Certificate: "-----BEGIN X", Key: "/nonexistent.pem"},
	} {
		if _, err := settings.config("a"); err == nil || !strings.Contains(err.Error(), "/nonexistent.pem") {
			t.Errorf("%v", err)
		}
	}
	secret := TLS{Certificate: "-----BEGIN X", Key: "-----BEGIN secret"}
	if _, err := secret.config("a"); err == nil || strings.Contains(err.Error(), "secret") {
		t.Errorf("%v", err)
	}
}

func TestBackoffGrowsToItsLimit(t *testing.T) {
	for failures, bound := range map[int]time.Duration{
		0:  0,
		1:  20 * time.Millisecond,
		7:  1280 * time.Millisecond,
		8:  2 * time.Second,
		99: 2 * time.Second,
	} {
		if dialBackoff.bound(failures) != bound || dialBackoff.randomWait(failures) > bound {
			t.Errorf("%d: %v", failures, dialBackoff.bound(failures))
		}
	}
}
