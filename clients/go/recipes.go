package quorate

import (
	"context"
	"errors"
	"log/slog"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// reasonOf returns the reason of an error of this client; empty for other errors.
func reasonOf(err error) Reason {
	if e, isError := errors.AsType[*Error](err); isError {
		return e.Reason
	}
	return ""
}

// repeat makes calls until one succeeds or fails for a permanent reason. Each call has a time limit of its own, so an
// ensemble that is down for long delays a recipe, but does not end it.
func repeat(ctx context.Context, call func() error) error {
	for failures := 1; ; failures++ {
		err := call()
		if err == nil || ctx.Err() != nil || !reasonOf(err).isRetryable() {
			return err
		}
		if sleep(ctx, retryBackoff.waitAfter(err, failures)) != nil {
			return contextError(ctx, err.Error())
		}
	}
}

// createInContainer creates a znode. If the parent is missing, it creates a container, which the ensemble deletes some
// seconds after its last child. It does not repeat a sequential creation that may have taken effect.
func (z *znodes) createInContainer(ctx context.Context, path string, data []byte, mode CreateMode) (Znode, error) {
	for {
		created, err := z.Create(ctx, path, data, mode)
		reason := reasonOf(err)
		if reason != ErrNoParent && reason != ErrNoNode || mode == EphemeralSequential && maybeApplied(err) {
			return created, err
		}
		_, err = z.Create(ctx, parentPath(path), nil, Container, WithParents(), keepValue{})
		if err != nil && !errors.Is(err, ErrNodeExists) {
			return Znode{}, err
		}
	}
}

// keepValue lets a container stay while it has data.
type keepValue struct{}

func (keepValue) applyToCreate(request *quoratepb.CreateRequest) { request.KeepValue = true }

// deleteIfExists deletes a znode, or does nothing if it does not exist.
func (z *znodes) deleteIfExists(ctx context.Context, path string) error {
	err := repeat(ctx, func() error { return z.Delete(ctx, path) })
	if errors.Is(err, ErrNoNode) {
		return nil
	}
	return err
}

// listAll returns all children; none if the znode does not exist. Children that exist during the whole call are
// included.
func (z *znodes) listAll(ctx context.Context, path string, options ...ListOption) (children []Child, err error) {
	err = repeat(ctx, func() error {
		children = nil
		for child, err := range z.Children(ctx, path, options...) {
			if err != nil {
				return err
			}
			children = append(children, child)
		}
		return nil
	})
	if errors.Is(err, ErrNoNode) {
		return nil, nil
	}
	return children, err
}

// waitUntilGone waits until a znode does not exist. The znode may exist again when waitUntilGone returns.
func (z *znodes) waitUntilGone(ctx context.Context, path string) error {
	return repeat(ctx, func() error {
		existed, err := z.watchUntilGone(ctx, path, 0, path)
		if existed || err != nil {
			return err
		}
		// A watch reports nothing about a znode that the caller may not read. But the caller may list its parent.
		if _, _, err = z.Exists(ctx, path); errors.Is(err, ErrNoAuth) {
			_, err = z.watchUntilGone(ctx, path, 0, parentPath(path), ChildrenOnly())
		}
		return err
	})
}

// watchUntilGone waits until a watch shows that the znode at path does not exist. Unless czxid is 0, only the znode
// with this czxid counts. The parameter watched is the path of the watch: the same path, or its parent. The result
// existed tells whether the watch showed the znode before.
func (z *znodes) watchUntilGone(ctx context.Context, path string, czxid uint64, watched string,
	options ...WatchOption) (existed bool, err error) {
	exists, isComplete := false, false
	// The state of the session tells the caller about an outage, so the watch logs nothing.
	health := newHealth(slog.New(slog.DiscardHandler), "watch", watched)
	health.rules.requiresAccess = watched != path
	for event, err := range z.watch(ctx, watchRequest(watched, append(options, Initial())), health) {
		switch {
		case err != nil:
			return existed, err
		case event.Type == EventReset:
			exists, isComplete = false, false
		case event.Type == EventSynced:
			isComplete = true
		case event.Path == path:
			exists = event.Type != EventDeleted && (czxid == 0 || event.Stat.Czxid == czxid)
			existed = existed || exists
		}
		if isComplete && !exists {
			return existed, nil
		}
	}
	return existed, nil
}
