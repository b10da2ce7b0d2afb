// A candidate that stands again, with a new session for each election.

package quorate

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// candidatePause comes before each further election, so that work that returns at once causes no busy loop.
const candidatePause = time.Second

// Candidate takes part in one election of [Session.Lead] after another. Set its fields before [Candidate.Run].
type Candidate struct {
	// SessionTimeout is the time after which another candidate leads if this process fails. Default: 10 s.
	SessionTimeout time.Duration
	// OnStandAgain is told why the candidate stands again: nil if the work has returned nil while it led. The client
	// also logs the reason.
	OnStandAgain func(reason error)

	client *Client
	path   string
	data   []byte

	hasHadSession atomic.Bool
}

// Candidate returns a candidate for the election on a path.
func (c *Client) Candidate(path string, options ...LockOption) *Candidate {
	return &Candidate{client: c, path: path, data: holderData(options)}
}

// Run calls lead whenever the candidate is elected, and releases leadership after lead has returned. The context of
// lead ends when leadership is lost or may be lost. The candidate stands again 1 s after lead has returned, and after
// it has lost its place in the queue. It outlasts outages, also at the start.
//
// Run returns the error of ctx when that ends, an error that waiting cannot mend, such as [ErrNoAuth] or [ErrClosed],
// or the error that lead has returned while it still led.
func (c *Candidate) Run(ctx context.Context, lead func(context.Context, Leadership) error) error {
	running, cancel := joinContexts(ctx, c.client.closed)
	defer cancel()
	for running.Err() == nil {
		standsAgain, err := c.stand(running, lead)
		switch {
		case running.Err() != nil || c.client.closed.Err() != nil:
			return cmp.Or[error](ctx.Err(), errClientClosed)
		case !standsAgain:
			return err
		case err == nil:
			c.client.log.Info("the work has returned, standing again", "candidate", c.path)
		default:
			c.client.log.Warn("standing again", "candidate", c.path, "error", err)
		}
		if c.OnStandAgain != nil {
			c.OnStandAgain(err)
		}
		_ = sleep(running, candidatePause)
	}
	return cmp.Or[error](ctx.Err(), errClientClosed)
}

// stand takes part in one election. The end of its session releases leadership.
func (c *Candidate) stand(ctx context.Context, lead func(context.Context, Leadership) error) (again bool, err error) {
	// A distant deadline of ctx would hide an outage from the owner.
	opening, cancel := context.WithTimeout(ctx, c.client.timeout)
	defer cancel()
	session, err := c.client.OpenSession(opening, cmp.Or(c.SessionTimeout, c.client.sessionTimeout))
	if err != nil {
		return c.mayPass(err), err
	}
	defer session.Close()
	c.hasHadSession.Store(true)
	place := &contender{session: session, directory: c.path, prefix: newContenderPrefix(), endsWithSession: true}
	lock, err := place.acquire(ctx, c.data)
	if err != nil {
		return c.mayPass(err), err
	}
	leading, cancel := joinContexts(ctx, lock.Context())
	defer cancel()
	err = lead(leading, Leadership{lock.Fence})
	lost := context.Cause(lock.Context())
	if err != nil && lost == nil {
		// The work may have failed at its fence before the news of the loss has arrived.
		lost = repeat(leading, func() error {
			_, err := session.Get(leading, lock.Path(), Linearizable)
			if errors.Is(err, ErrNoAuth) {
				return nil // The znode exists.
			}
			return err
		})
	}
	return lost != nil || err == nil, cmp.Or(lost, err)
}

func (c *Candidate) mayPass(err error) bool {
	// A token that has worked may be renewed late.
	isLate := c.hasHadSession.Load() && errors.Is(err, ErrAuthFailed)
	return isLate || passesSoon(err) || errors.Is(err, ErrNoNode) || errors.Is(err, ErrDiskFull)
}
