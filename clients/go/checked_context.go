package quorate

import "context"

// checkedContext is a context that is brought up to date whenever somebody asks whether it has ended.
//
// The context of a lock ends when a goroutine notices that the session's timeout has passed. After a pause of the
// process, the holder can run before that goroutine does, and would take the lock for held.
type checkedContext struct {
	context.Context
	// check ends the context if that is overdue.
	check func()
}

func (c *checkedContext) Done() <-chan struct{} {
	c.check()
	return c.Context.Done()
}

func (c *checkedContext) Err() error {
	c.check()
	return c.Context.Err()
}

// alsoEndingWith returns ctx, which asks the other context whenever it is asked itself, and then ends with its cause.
func alsoEndingWith(ctx context.Context, cancel context.CancelCauseFunc, other context.Context) context.Context {
	return &checkedContext{ctx, func() {
		if cause := context.Cause(other); cause != nil {
			cancel(cause)
		}
	}}
}
