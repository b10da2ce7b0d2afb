package quorate

import "context"

// errDeleted is the reason for the loss of a lock whose znode was deleted by another client.
var errDeleted = newError(ErrNoNode, "the znode that holds or waits for the lock was deleted")

// errReleased ends the context of a lock that its holder has released.
var errReleased = newError(ErrClosed, "the lock was released")

// Fence identifies one holder of a lock or of leadership. It lets other systems reject late requests of earlier
// holders: a process that was suspended may still act as the holder although another one has the lock by now.
type Fence struct {
	path string
	// token is the czxid of the znode. It is also the mzxid, because the data never changes.
	token uint64
}

// Token returns a number that is greater than those of all earlier holders. Send it with each change to another system,
// which has to reject tokens that are smaller than the greatest so far.
func (f Fence) Token() uint64 { return f.token }

// Path returns the path of the holder's znode.
func (f Fence) Path() string { return f.path }

// Check makes a [Client.Transaction] fail unless the lock is held.
func (f Fence) Check() Operation { return Check(f.path, IfMzxid(f.token)) }

// Lock is a held lock. It is lost when its session is lost, or when its znode is deleted.
type Lock struct {
	Fence
	contender *contender
	ctx       context.Context
	cancel    context.CancelCauseFunc
	// forget removes the lock from those that its session holds.
	forget func()
}

// Lock waits for an exclusive lock. The sessions that use the same path get it in the order of their requests. The
// lock is not reentrant. A deadline of the context limits the wait, but not the time for which the lock is held.
//
// The path becomes a container. The lock also excludes the command "quorate lock", Curator's InterProcessMutex, and
// kazoo's Lock with extra_lock_patterns=["-lock-"].
func (s *Session) Lock(ctx context.Context, path string, options ...LockOption) (*Lock, error) {
	c := &contender{session: s, directory: path, prefix: newContenderPrefix()}
	return c.acquire(ctx, holderData(options))
}

// acquire joins the queue, and waits for the lock.
func (c *contender) acquire(ctx context.Context, data []byte) (*Lock, error) {
	c.session.warnIfHeld(c.directory, false)
	waiting, cancel := c.session.whileAlive(ctx)
	defer cancel()
	err := c.join(waiting, data)
	if err == nil {
		err = c.outlastLostRoute(waiting, func() error { return c.wait(waiting) })
	}
	if err != nil {
		if c.mayExist {
			c.abandon()
		}
		return nil, err
	}
	return newLock(ctx, c, false), nil
}

// newLock returns the lock that a contender holds. Its context has the values of ctx.
func newLock(ctx context.Context, c *contender, isShared bool) *Lock {
	l := &Lock{Fence: c.fence, contender: c, forget: c.session.heldLocks.add(c.directory, isShared)}
	held, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	l.ctx, l.cancel = alsoEndingWith(held, cancel, c.session.Context()), cancel
	go l.watch(held)
	return l
}

// LockOption is an option of [Session.Lock], its variants, [Session.Lead] and [Client.Candidate].
type LockOption struct{ data []byte }

func holderData(options []LockOption) (data []byte) {
	for _, option := range options {
		data = option.data
	}
	return data
}

// DescribeHolder sets the data of the holder's znode, which others can read with [Client.Leader]. Default: none.
func DescribeHolder(text string) LockOption { return LockOption{[]byte(text)} }

// Context returns a context that ends when the lock is lost or released, with the reason as its [context.Cause]. Use it
// for all work that needs the lock.
func (l *Lock) Context() context.Context { return l.ctx }

// Unlock releases the lock: when it returns without an error, others can have it. After an error, the lock is released
// in the background, or with the session.
func (l *Lock) Unlock(ctx context.Context) error {
	l.cancel(errReleased)
	l.forget()
	ctx, cancel := l.contender.session.withDeadline(ctx)
	defer cancel()
	err := l.contender.leave(ctx)
	if err != nil {
		l.contender.abandon()
	}
	return err
}

// watch ends the context of the lock when the lock is lost.
func (l *Lock) watch(ctx context.Context) {
	held, cancel := l.contender.session.whileAlive(ctx)
	defer cancel()
	err := l.contender.outlastLostRoute(held, func() error {
		err := l.contender.session.waitUntilGone(held, l.path)
		if reasonOf(err) == ErrUnimplemented {
			// A proxy may lack the route for watches alone, while the session lives on.
			if _, exists, failure := l.contender.session.Exists(held, l.path); failure == nil && !exists {
				return nil
			}
		}
		return err
	})
	if context.Cause(ctx) == errReleased {
		return
	}
	if err == nil {
		// After a pause, the deletion can be noticed before the loss of the session that has caused it.
		err = l.contender.session.life.withCause(errDeleted)
	}
	l.forget()
	l.cancel(err)
	// If the session turns out to be alive, the znode would block all later contenders.
	l.contender.abandon()
}
