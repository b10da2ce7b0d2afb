package quorate

import (
	"context"
	"log/slog"
	"time"
)

// Client gives access to an ensemble. It connects on first use, to any server that it can reach, and connects to
// another one when a connection breaks. Its methods can be called concurrently.
//
// Concurrent calls take effect in any order. Where the order matters, wait for each call, or use [Client.Transaction].
type Client struct {
	znodes
	// sessionTimeout is that of the sessions of registrations and candidates.
	sessionTimeout time.Duration
}

// New creates a client for the servers at these addresses: see [Config]. It returns an error if an address is
// malformed.
func New(addresses ...string) (*Client, error) {
	return NewWithConfig(Config{Addresses: addresses})
}

// NewWithConfig creates a client.
func NewWithConfig(config Config) (*Client, error) {
	config = config.withDefaults()
	closed, cancel := context.WithCancel(context.Background())
	authorizer, err := newAuthorizer(closed, config)
	if err != nil {
		cancel()
		return nil, err
	}
	dialer, err := newDialer(config, authorizer)
	if err != nil {
		cancel()
		return nil, newError(ErrBadArguments, "%v", err)
	}
	observed := &observedState{log: config.Logger}
	core := &core{
		log:          config.Logger,
		authorizer:   authorizer,
		observed:     observed,
		pool:         newPool(closed, dialer, observed, config.stallTimeout()),
		timeout:      config.Timeout,
		stallTimeout: config.stallTimeout(),
		failFast:     config.FailFast,
		cacheStart:   startRules{config.AllowStaleStart, config.RequireAccess || !config.WaitForAccess},
		closed:       closed,
		cancel:       cancel,
	}
	return &Client{znodes{core: core, ids: newClientRequestIDs()}, defaultSessionTimeout}, nil
}

// Close closes all connections. Calls and watches in progress fail with [ErrClosed]. Close sessions first: otherwise
// they expire later.
func (c *Client) Close() error {
	c.cancel()
	c.pool.close()
	return nil
}

// core is the state that a client shares with its sessions.
type core struct {
	log        *slog.Logger
	authorizer *authorizer
	observed   *observedState
	pool       *pool
	// timeout is the time limit of calls whose context has no deadline.
	timeout time.Duration
	// stallTimeout is the time without a reply after which the client leaves a server.
	stallTimeout time.Duration
	failFast     bool
	cacheStart   startRules
	// closed ends when the client is closed.
	closed context.Context
	cancel context.CancelFunc
}

// deadline returns the deadline of a call: that of its context, or else the end of the client's timeout.
func (c *core) deadline(ctx context.Context) time.Time {
	if deadline, hasDeadline := ctx.Deadline(); hasDeadline {
		return deadline
	}
	return time.Now().Add(c.timeout)
}

// withDeadline returns a context for a call.
func (c *core) withDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithDeadline(ctx, c.deadline(ctx))
}
