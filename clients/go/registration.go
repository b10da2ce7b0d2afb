package quorate

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
)

// Registration keeps the znode of an instance of a service. If the znode is deleted or its session has expired, the
// registration creates it again.
type Registration struct {
	client *Client
	path   string
	data   []byte
	health *Health
	cancel context.CancelFunc
	// session is nil until the first one is open.
	session *Session
	// done is closed when the last session is closed.
	done chan struct{}
}

func register(ctx context.Context, client *Client, path string, data []byte) (*Registration, error) {
	running, cancel := joinContexts(context.WithoutCancel(ctx), client.closed)
	health := newHealth(client.log, "registration", path)
	r := &Registration{client: client, path: path, data: data, health: health, cancel: cancel, done: make(chan struct{})}
	listed := make(chan struct{})
	go r.maintain(running, sync.OnceFunc(func() { close(listed) }))
	select {
	case <-listed:
		return r, nil
	case <-r.done:
		cancel()
		return nil, health.Stale().Err
	case <-ctx.Done():
		message := "the instance is not listed yet"
		if stale := health.Stale(); stale != nil {
			message += ": " + stale.Err.Error()
		}
		err := client.pool.calls.contextError(ctx, message)
		r.Close()
		return nil, err
	}
}

// Health is stale while the instance may not be listed.
func (r *Registration) Health() *Health { return r.health }

// Path returns the path of the znode.
func (r *Registration) Path() string { return r.path }

// Close deletes the znode. If no server replies, the znode is deleted when its session expires.
func (r *Registration) Close() error {
	r.health.end(nil)
	r.cancel()
	<-r.done
	return nil
}

func (r *Registration) maintain(ctx context.Context, onListed func()) {
	defer close(r.done)
	// The health keeps the error.
	_ = r.health.keep(ctx, passesSoon, func() error { return r.hold(ctx, onListed) })
	if r.session != nil {
		r.session.Close()
	}
}

// hold keeps the znode. It returns when the session is lost or the ensemble rejects a request. A lost session is kept
// until a server says that it has ended: after an outage, it still has the znode.
func (r *Registration) hold(ctx context.Context, onListed func()) (err error) {
	if r.session == nil || r.session.life.ended() != nil {
		if r.session, err = r.client.OpenSession(ctx, r.client.sessionTimeout); err != nil {
			return err
		}
	}
	if lost := context.Cause(r.session.Context()); lost != nil {
		// A call shows why the keep-alives fail, for example because the token has expired.
		_, err = r.session.Ephemerals(ctx, "")
		return cmp.Or(err, lost)
	}
	ctx, cancel := r.session.whileAlive(ctx)
	defer cancel()
	for {
		if err = r.create(ctx, r.session); err != nil {
			return err
		}
		r.health.confirm()
		onListed()
		if err = r.session.waitUntilGone(ctx, r.path); err != nil {
			return err
		}
	}
}

// create creates the znode. If another session has the znode, for example an earlier one of this process, it waits
// until that znode is deleted.
func (r *Registration) create(ctx context.Context, session *Session) error {
	return repeat(ctx, func() error {
		for {
			_, err := session.createInContainer(ctx, r.path, r.data, Ephemeral)
			if !errors.Is(err, ErrNodeExists) {
				return err
			}
			if r.health.hasWorked {
				// The session may have a znode that it may not read.
				if own, err := session.Ephemerals(ctx, ""); err != nil || slices.Contains(own, r.path) {
					return err
				}
			}
			stat, exists, err := r.readExisting(ctx, session)
			if err != nil || exists && stat.EphemeralOwner == session.ID() {
				return err
			}
			if !exists {
				continue
			}
			r.health.interrupt(newError(ErrNodeExists,
				"another owner has this znode: wait until its session ends, or give each instance its own name"))
			// Only for this znode: a delayed attempt of this session can create the next one.
			if _, err = session.watchUntilGone(ctx, r.path, stat.Czxid, r.path); err != nil {
				return err
			}
		}
	})
}

// readExisting returns the stat of the znode at the path, if it exists. Without the permission to read the znode, it
// waits until the znode is deleted.
func (r *Registration) readExisting(ctx context.Context, session *Session) (Stat, bool, error) {
	for failures := 1; ; failures++ {
		stat, exists, err := session.Exists(ctx, r.path)
		if !errors.Is(err, ErrNoAuth) || sleep(ctx, refusedBackoff.randomWait(failures)) != nil {
			return stat, exists, err
		}
	}
}
