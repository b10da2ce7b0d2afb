package quorate

import (
	"context"
	"encoding/base64"
	"log/slog"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/metadata"
)

const (
	// tokenAgeMax is the age from which a call first waits for a new token, for at most renewalWaitMax. The first use
	// after half of that age starts a renewal in the background.
	tokenAgeMax = time.Minute

	// renewalWaitMax is the maximum wait for a slow token function while there is an older token, which is probably
	// still valid.
	renewalWaitMax = time.Second

	// tokenBytesMax is the servers' limit.
	tokenBytesMax = 24 << 10
)

// authorizer has what a client sends to authenticate its caller and to choose its tenant, besides its certificate.
type authorizer struct {
	log    *slog.Logger
	tenant string
	// isBasic is set if the token is an encoded name and password (RFC 7617).
	isBasic bool
	// fetch is the token function; nil for a client without one.
	fetch func(context.Context) (string, error)
	// lifetime is canceled when the client is closed.
	lifetime context.Context

	mu sync.Mutex
	// token is empty for a client without tokens, and before the first renewal.
	token string
	// renewedAt is the start time of the last call of fetch that has returned, even with an error.
	renewedAt time.Time
	// renewal is the call of fetch in progress, if any.
	renewal *renewal
}

// renewal is a call of the token function. All calls of the client that need a newer token wait for the same one.
type renewal struct {
	startedAt time.Time
	done      chan struct{}
	// err is set before done is closed.
	err *Error
}

func newAuthorizer(lifetime context.Context, config Config) (*authorizer, error) {
	if !isGraphic(config.Tenant) {
		return nil, newError(ErrBadArguments, "%q is not the name of a tenant", config.Tenant)
	}
	a := &authorizer{log: config.Logger, tenant: config.Tenant, fetch: config.TokenFunc, lifetime: lifetime}
	if config.hasPassword() {
		a.token = base64.StdEncoding.EncodeToString([]byte(config.User + ":" + config.Password))
		a.isBasic, a.fetch = true, nil
	} else if config.Token != "" {
		token, err := parseToken(config.Token)
		if err != nil {
			return nil, err
		}
		a.token, a.fetch = token, nil
	}
	return a, nil
}

// stored returns the present token without waiting; empty if there is none. It renews the token in the background.
func (a *authorizer) stored() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.renewIfOlder(tokenAgeMax / 2)
	return a.token
}

// forNewCall returns the token for a new call or stream; empty for a client without tokens.
func (a *authorizer) forNewCall(ctx context.Context) (string, *Error) {
	a.mu.Lock()
	token := a.token
	renewal := a.renewIfOlder(tokenAgeMax)
	a.mu.Unlock()
	if renewal == nil {
		return a.stored(), nil
	}
	if token != "" {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, renewal.startedAt.Add(renewalWaitMax))
		defer cancel()
	}
	if err := a.await(ctx, renewal); err != nil && token == "" {
		return "", err
	}
	return a.stored(), nil
}

// replacement returns another token if err shows that the server rejected the used one. It returns false if the call
// failed for another reason, or if there is no other token.
func (a *authorizer) replacement(ctx context.Context, used string, err *Error) (string, bool) {
	if a.fetch == nil || err == nil || err.Reason != ErrAuthFailed {
		return "", false
	}
	for rejectedAt := time.Now(); ; {
		a.mu.Lock()
		token, isRenewed := a.token, !a.renewedAt.Before(rejectedAt)
		if token != used || isRenewed {
			a.mu.Unlock()
			return token, token != used
		}
		renewal := a.renewIfOlder(0)
		a.mu.Unlock()
		if a.await(ctx, renewal) != nil {
			return "", false
		}
	}
}

// renewIfOlder calls the token function in the background if there is no token, or if the function's last call began
// at least this long ago. It returns nil
// if the token is newer. The caller has locked the mutex.
func (a *authorizer) renewIfOlder(age time.Duration) *renewal {
	if a.fetch == nil || a.token != "" && time.Since(a.renewedAt) < age {
		return nil
	}
	if a.renewal == nil {
		a.renewal = &renewal{startedAt: time.Now(), done: make(chan struct{})}
		go a.renew(a.renewal)
	}
	return a.renewal
}

// renew calls the token function. If that fails, the last token remains.
func (a *authorizer) renew(r *renewal) {
	ctx, cancel := context.WithTimeout(a.lifetime, tokenAgeMax)
	defer cancel()
	token, err := a.next(ctx)
	a.mu.Lock()
	hasToken := a.token != ""
	if err == nil {
		a.token = token
	} else if !hasToken {
		r.err = err
	}
	a.renewedAt, a.renewal = r.startedAt, nil
	a.mu.Unlock()
	close(r.done)
	if err != nil && hasToken && a.lifetime.Err() == nil {
		a.log.Warn("no new token, keeping the last one", "error", err)
	}
}

func (a *authorizer) next(ctx context.Context) (string, *Error) {
	text, err := a.fetch(ctx)
	if err != nil {
		return "", newError(ErrAuthFailed, "cannot get a token: %v", err)
	}
	return parseToken(text)
}

// await waits until the token function has returned. It fails if there is no token then, or if the wait ends early.
func (a *authorizer) await(ctx context.Context, r *renewal) *Error {
	select {
	case <-r.done:
		return r.err
	case <-a.lifetime.Done():
		return newError(ErrClosed, "the client was closed")
	case <-ctx.Done():
		return contextError(ctx, "the token function has not returned")
	}
}

// forServer returns the token for a new call or stream. It fails if others on the network could read the token.
func (a *authorizer) forServer(ctx context.Context, server address) (string, *Error) {
	token, err := a.forNewCall(ctx)
	if token != "" && server.isExposed() {
		return "", newError(ErrAuthFailed,
			"a password or token is not sent to %v without TLS: write https:// before the address", server)
	}
	return token, err
}

// authorize returns the context for an RPC, with the token and the tenant.
func (a *authorizer) authorize(ctx context.Context, token string) context.Context {
	var pairs []string
	if a.isBasic {
		pairs = append(pairs, "authorization", "Basic "+token)
	} else if token != "" {
		pairs = append(pairs, "authorization", "Bearer "+token)
	}
	if a.tenant != "" {
		pairs = append(pairs, "quorate-tenant", a.tenant)
	}
	return metadata.AppendToOutgoingContext(ctx, pairs...)
}

// parseToken removes white space around a token, and the byte order mark that editors on Windows put before it. Its
// errors do not contain the token.
func parseToken(text string) (string, *Error) {
	token := strings.TrimSpace(strings.TrimPrefix(text, "\ufeff"))
	switch {
	case token == "":
		return "", newError(ErrAuthFailed, "the token is empty")
	case len(token) > tokenBytesMax:
		return "", newError(ErrAuthFailed, "the token is longer than 24 KiB, which servers do not accept")
	case !isGraphic(token):
		return "", newError(ErrAuthFailed, "the token contains a space or another character that no token has: "+
			"give only the token, without Bearer")
	}
	return token, nil
}

// isGraphic tells whether a text has only visible ASCII characters.
func isGraphic(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' })
}
