package quorate

import (
	"context"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// lockWaitMs is the wait of one call. Servers allow twice as much, but proxies often end a call after 60 s of silence.
const lockWaitMs = 30_000

// TryLock takes the lock of [Session.Lock] if nobody holds it or waits for it, and tells whether it did.
func (s *Session) TryLock(ctx context.Context, path string, options ...LockOption) (*Lock, bool, error) {
	request := &quoratepb.AcquireRequest{Path: path, Mode: quoratepb.LockMode_LOCK_MODE_EXCLUSIVE}
	return s.tryLock(ctx, request, options)
}

// SharedLock waits for a lock that many can hold at once, but none together with a holder of [Session.Lock] on the same
// path. It also waits for exclusive contenders that asked earlier, so these do not starve. A deadline of the context
// limits the wait, but not the time for which the lock is held.
func (s *Session) SharedLock(ctx context.Context, path string, options ...LockOption) (*Lock, error) {
	request := &quoratepb.AcquireRequest{Path: path, Mode: quoratepb.LockMode_LOCK_MODE_READ, KeepPlace: true}
	s.warnIfHeld(path, true)
	return s.acquire(ctx, request, options)
}

// TrySharedLock takes the lock of [Session.SharedLock] if that needs no wait, and tells whether it did.
func (s *Session) TrySharedLock(ctx context.Context, path string, options ...LockOption) (*Lock, bool, error) {
	return s.tryLock(ctx, &quoratepb.AcquireRequest{Path: path, Mode: quoratepb.LockMode_LOCK_MODE_READ}, options)
}

func (s *Session) tryLock(ctx context.Context, request *quoratepb.AcquireRequest,
	options []LockOption) (*Lock, bool, error) {
	ctx, cancel := s.withDeadline(ctx)
	defer cancel()
	lock, err := s.acquire(ctx, request, options)
	return lock, lock != nil, err
}

// acquire waits for the lock if the request keeps its place. Otherwise it returns nil for a lock that is not free.
func (s *Session) acquire(ctx context.Context, request *quoratepb.AcquireRequest, options []LockOption) (*Lock, error) {
	request.Data, request.OwnKeepAlives = holderData(options), true
	waiting, cancel := s.whileAlive(ctx)
	defer cancel()
	a := &lockAttempt{session: s, request: request}
	if err := a.run(waiting); err != nil {
		if a.mayHavePlace {
			go a.release()
		}
		return nil, err
	}
	if a.held == nil {
		return nil, nil
	}
	fence := Fence{a.held.GetCheck().GetPath(), a.held.Token}
	isShared := request.Mode == quoratepb.LockMode_LOCK_MODE_READ
	return newLock(ctx, &contender{session: s, directory: request.Path, fence: fence}, isShared), nil
}

// lockAttempt is a contender whose znode the servers manage. It is named by a request id of its session, by which any
// server finds its place.
type lockAttempt struct {
	session *Session
	request *quoratepb.AcquireRequest
	// held is nil while another contender blocks this one.
	held *quoratepb.AcquireResponse
	// mayHavePlace is set once a call may have joined the queue.
	mayHavePlace bool
}

func (a *lockAttempt) run(ctx context.Context) error {
	s, request := a.session, a.request
	id, err := s.ids.begin(ctx)
	if err != nil {
		return err
	}
	s.options(&request.Options).RequestId = id
	// The first call does not wait, because its unfinished id would fill the window of the session's writes.
	failure := s.callLockService(ctx, request.Path, s.failFast && !request.KeepPlace, nil, a.ask)
	s.ids.finish(id.Sequence)
	request.WaitMs, id.AcknowledgedThrough = lockWaitMs, 0
	for failure == nil {
		if a.held != nil || !request.KeepPlace {
			return nil
		}
		failure = s.callLockService(ctx, request.Path, false, nil, a.ask)
	}
	return failure
}

// ask calls Acquire once. It is no error that another contender blocks this one.
func (a *lockAttempt) ask(stream *stream) *Error {
	stream.stalled.resetAfter(milliseconds(a.request.WaitMs), a.session.stallTimeout)
	held, err := quoratepb.NewLockServiceClient(stream.connection.grpc).Acquire(stream.ctx, a.request)
	if err == nil {
		stream.record(held.Header)
		a.held = held
		return nil
	}
	failure := stream.failure(err)
	switch failure.Reason {
	case ErrUnimplemented, ErrNoAuth, ErrQuotaExceeded, ErrDiskFull:
		// This call has not joined the queue, and a release would keep failing in the same way.
	default:
		a.mayHavePlace = true
	}
	// In the second case, a call whose reply was lost has found the lock held, and has left the queue.
	if failure.Name == "LOCK_HELD" || failure.Name == "LOCK_LOST" && !a.request.KeepPlace {
		return nil
	}
	return failure
}

// release gives the place up, even if no reply has shown it. It retries until the session has ended.
func (a *lockAttempt) release() {
	s := a.session
	hold := &quoratepb.Hold{Path: a.request.Path, Session: s.session, Sequence: a.request.Options.RequestId.Sequence}
	attempt := func(stream *stream) *Error {
		locks := quoratepb.NewLockServiceClient(stream.connection.grpc)
		released, err := locks.Release(stream.ctx, &quoratepb.ReleaseRequest{Hold: hold})
		if err == nil {
			stream.record(released.Header)
			return nil
		}
		failure := stream.failure(err)
		if failure.Reason == ErrUnimplemented {
			// A proxy has lost its route. The proxy at another address may still have one.
			stream.link.leave(stream.connection)
		}
		return failure
	}
	for failures := 0; sleep(s.running, refusedBackoff.randomWait(failures)) == nil; failures++ {
		err := s.callLockService(s.running, hold.Path, false, nil, attempt)
		// A path that the server rejects has no queue.
		if err == nil || err.Reason == ErrInvalidPath || err.Reason == ErrBadArguments || err.Reason == ErrTooLarge {
			return
		}
		s.log.Debug("cannot leave the queue of a lock yet", "path", hold.Path, "error", err)
	}
}
