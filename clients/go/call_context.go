package quorate

import (
	"context"
	"time"
)

// callContext is the context of a call: that of the caller, with a deadline. It starts a timer only when Done is
// called, which most calls never need. Until then, only the goroutine of the call can use it.
type callContext struct {
	// Context is that of the caller; after the first call of Done, one with the deadline.
	context.Context
	deadline time.Time
	// cancel is nil before the first call of Done.
	cancel context.CancelFunc
}

// newCallContext returns the context for a call. The caller has to call release.
func (c *core) newCallContext(ctx context.Context) *callContext {
	return &callContext{Context: ctx, deadline: c.deadline(ctx)}
}

func (c *callContext) Deadline() (time.Time, bool) { return c.deadline, true }

func (c *callContext) Done() <-chan struct{} {
	if c.cancel == nil {
		c.Context, c.cancel = context.WithDeadline(c.Context, c.deadline)
	}
	return c.Context.Done()
}

func (c *callContext) Err() error {
	if time.Until(c.deadline) <= 0 {
		<-c.Done()
	}
	return c.Context.Err()
}

func (c *callContext) release() {
	if c.cancel != nil {
		c.cancel()
	}
}
