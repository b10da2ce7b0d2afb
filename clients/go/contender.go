package quorate

import (
	"context"
	"errors"
	"strings"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// contender is an ephemeral sequential znode in the queue of a lock. It waits only for the nearest of the earlier
// znodes.
//
// Invariant: the znode is deleted soon after the contender has given up, even if the reply to its creation was lost; at
// the latest with the session.
type contender struct {
	session   *Session
	directory string
	// prefix begins the names of the contender's znodes.
	prefix string
	// fence is empty until the reply to the creation has arrived. The znode can exist before that.
	fence Fence
	// mayExist is set while the znode exists, or the outcome of its creation is unknown.
	mayExist bool
	// endsWithSession is set if the owner closes the session when its work has stopped. The znode stays until then.
	endsWithSession bool
}

// join creates the znode, at the end of the queue.
func (c *contender) join(ctx context.Context, data []byte) error {
	path := childPath(c.directory, c.prefix+lockMarker)
	return repeat(ctx, func() error {
		for {
			c.mayExist = true
			created, err := c.session.createInContainer(ctx, path, data, EphemeralSequential)
			if err == nil {
				c.fence = Fence{created.Path, created.Stat.Czxid}
				return nil
			}
			if c.mayExist = maybeApplied(err); !c.mayExist || ctx.Err() != nil {
				return err
			}
			// The znode may exist. Another attempt would then create a second one, which waits for the first.
			if findErr := c.find(ctx); findErr != nil || c.fence.path != "" {
				return findErr
			}
			// The search has created a missing directory.
			if c.mayExist = false; !errors.Is(err, ErrNoParent) {
				return err
			}
		}
	})
}

// find searches for the znode after a creation without a reply.
func (c *contender) find(ctx context.Context) error {
	if err := c.session.settle(ctx, childPath(c.directory, c.prefix)); err != nil {
		return err
	}
	children, err := c.session.listAll(ctx, c.directory, WithStat())
	for _, child := range children {
		if strings.HasPrefix(child.Name, c.prefix) {
			c.fence = Fence{childPath(c.directory, child.Name), child.Stat.Czxid}
		}
	}
	return err
}

// wait returns when the znode is the first one in the queue.
func (c *contender) wait(ctx context.Context) error {
	for {
		blocker, err := c.blocker(ctx)
		if err != nil || blocker == "" {
			return err
		}
		if err = c.session.waitUntilGone(ctx, blocker); err != nil {
			return err
		}
	}
}

// outlastLostRoute repeats a wait of a contender that has its znode. Every server has the calls that it still needs, so
// ErrUnimplemented means that a proxy has lost its route.
func (c *contender) outlastLostRoute(ctx context.Context, wait func() error) error {
	for failures := 1; ; failures++ {
		err := wait()
		if reasonOf(err) != ErrUnimplemented {
			return err
		}
		if failures == 1 {
			c.session.log.Warn("a proxy has no route to the servers, retrying", "lock", c.directory, "error", err)
		}
		if sleep(ctx, refusedBackoff.randomWait(failures)) != nil {
			return contextError(ctx, err.Error())
		}
	}
}

// blocker returns the path of the znode before this one; empty if this one is the first.
func (c *contender) blocker(ctx context.Context) (string, error) {
	name := c.fence.path[strings.LastIndexByte(c.fence.path, '/')+1:]
	nearby := listOption(func(request *quoratepb.ListChildrenRequest) { request.Contender = name })
	children, err := c.session.listAll(ctx, c.directory, nearby)
	if err != nil {
		return "", err
	}
	own, _ := contenderNumber(c.fence.path)
	exists, nearest, blocker := false, uint64(0), ""
	for _, child := range children {
		number, isContender := contenderNumber(child.Name)
		switch {
		case !isContender || number > own:
		case number == own:
			exists = true
		case blocker == "" || number > nearest:
			nearest, blocker = number, childPath(c.directory, child.Name)
		}
	}
	if !exists {
		return "", errDeleted
	}
	return blocker, nil
}

// leave deletes the znode.
func (c *contender) leave(ctx context.Context) error {
	if c.fence.path == "" {
		if err := c.find(ctx); err != nil || c.fence.path == "" {
			return err
		}
	}
	return c.session.deleteIfExists(ctx, c.fence.path)
}

// abandon deletes the znode in the background, because it blocks all later contenders.
func (c *contender) abandon() {
	if c.endsWithSession {
		return
	}
	go func() {
		for failures := 1; ; failures++ {
			err := c.leave(c.session.running)
			if err == nil || c.session.running.Err() != nil {
				return
			}
			c.session.log.Debug("cannot leave the queue of a lock yet", "path", c.directory, "error", err)
			if sleep(c.session.running, refusedBackoff.randomWait(failures)) != nil {
				return
			}
		}
	}()
}

// settle returns when the outcome of all earlier writes of the session is final. For this, it creates a znode at the
// path, and deletes it: the request id of the deletion marks the earlier writes as finished, and the ensemble then
// rejects delayed copies of them.
func (s *Session) settle(ctx context.Context, path string) error {
	last := s.ids.last()
	err := repeat(ctx, func() error {
		_, err := s.createInContainer(ctx, path, nil, Ephemeral)
		return err
	})
	if err != nil && !errors.Is(err, ErrNodeExists) {
		return err
	}
	for failures := 1; !s.ids.hasFinished(last); failures++ {
		if err = sleep(ctx, retryBackoff.randomWait(failures)); err != nil {
			return contextError(ctx, "earlier writes are unfinished")
		}
	}
	return s.deleteIfExists(ctx, path)
}
