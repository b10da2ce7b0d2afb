package quorate

import (
	"context"
	"errors"
	"time"
)

// registrationTimeout is the timeout of the sessions that own the znodes of instances.
const registrationTimeout = 10 * time.Second

// Registration keeps the znode of an instance of a service. If the znode is deleted or its session is lost, the
// registration creates it again.
type Registration struct {
	client *Client
	path   string
	data   []byte
	ctx    context.Context
	cancel context.CancelFunc
	// done is closed when the last session is closed.
	done chan struct{}
}

func register(ctx context.Context, client *Client, path string, data []byte) (*Registration, error) {
	r := &Registration{client: client, path: path, data: data, done: make(chan struct{})}
	session, err := r.open(ctx)
	if err != nil {
		return nil, err
	}
	r.ctx, r.cancel = context.WithCancel(client.closed)
	go r.maintain(session)
	return r, nil
}

// Path returns the path of the znode.
func (r *Registration) Path() string { return r.path }

// Close deletes the znode. If no server replies, the znode is deleted when its session expires.
func (r *Registration) Close() error {
	r.cancel()
	<-r.done
	return nil
}

// maintain keeps the znode in one session after another.
func (r *Registration) maintain(session *Session) {
	defer close(r.done)
	var err error
	for failures := 0; ; failures++ {
		if err == nil {
			startedAt := time.Now()
			err = r.hold(session)
			session.Close()
			if time.Since(startedAt) > registrationTimeout {
				failures = 0
			}
		}
		if r.ctx.Err() != nil {
			return
		}
		r.client.log.Warn("instance of a service not registered, retrying", "path", r.path, "error", err)
		if sleep(r.ctx, refusedBackoff.waitAfter(err, failures)) != nil {
			return
		}
		session, err = r.open(r.ctx)
	}
}

// hold keeps the znode. It returns when the session is lost or the ensemble rejects a request.
func (r *Registration) hold(session *Session) error {
	ctx, cancel := session.whileAlive(r.ctx)
	defer cancel()
	for {
		if err := session.waitUntilGone(ctx, r.path); err != nil {
			return err
		}
		if err := r.create(ctx, session); err != nil {
			return err
		}
	}
}

// open creates the znode in a new session.
func (r *Registration) open(ctx context.Context) (*Session, error) {
	var session *Session
	err := repeat(ctx, func() (err error) {
		session, err = r.client.OpenSession(ctx, registrationTimeout)
		return err
	})
	if err != nil {
		return nil, err
	}
	alive, cancel := session.whileAlive(ctx)
	defer cancel()
	if err = r.create(alive, session); err != nil {
		session.Close()
		return nil, err
	}
	return session, nil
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
			stat, exists, err := r.readExisting(ctx, session)
			if err != nil || exists && stat.EphemeralOwner == session.ID() {
				return err
			}
			if !exists {
				continue
			}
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
