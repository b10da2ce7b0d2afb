package quorate

import (
	"context"
	"iter"
	"time"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

const (
	// defaultProgressInterval is the interval in which a server sends news about a watch without events.
	defaultProgressInterval = 10 * time.Second

	// missedIntervalsMax is the number of intervals without a message after which the client leaves the server.
	missedIntervalsMax = 3
)

var (
	errDenied   = newError(ErrNoAuth, "the ACL does not let you read the watched znode")
	errMayBeOld = newError(ErrUnavailable, "it has started from a state that may be old")
)

// startRules say with what the next watch of a consumer may start.
type startRules struct{ allowsStale, requiresAccess bool }

// Watch returns the changes of a znode, each exactly once and in order. It starts with the loop:
//
//	for event, err := range client.Watch(ctx, "/config", quorate.Recursive()) {
//		if err != nil {
//			return err
//		}
//		log.Print(event.Type, " ", event.Path)
//	}
//
// When a connection breaks, the watch continues on another one, after the last event. It ends with an error: when it
// cannot continue, or when the context ends. Unread events stay on the server.
func (z *znodes) Watch(ctx context.Context, path string, options ...WatchOption) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		events, _ := z.WatchWithHealth(ctx, path, options...)
		events(yield)
	}
}

// WatchWithHealth does the same as [Client.Watch], for one loop. It also tells whether the watch is current.
func (z *znodes) WatchWithHealth(ctx context.Context, path string,
	options ...WatchOption) (iter.Seq2[Event, error], *Health) {
	health := newHealth(z.log, "watch", path)
	return z.watch(ctx, watchRequest(path, options), health), health
}

func (z *znodes) watch(ctx context.Context, request *quoratepb.WatchCreate, health *Health) iter.Seq2[Event, error] {
	hasProgress := request.ProgressIntervalMs != 0
	return func(yield func(Event, error) bool) {
		defer health.end(nil)
		health.expect(startPatience)
		for txn, err := range z.watchTxns(ctx, request, health) {
			if err != nil {
				health.end(err)
				yield(Event{}, err)
				return
			}
			if txn[0].Type != EventReset {
				health.confirm()
			}
			for _, event := range txn {
				isProgress := event.Type == EventStarted || event.Type == EventProgress
				if (hasProgress || !isProgress) && !yield(event, nil) {
					return
				}
			}
		}
	}
}

func watchRequest(path string, options []WatchOption) *quoratepb.WatchCreate {
	request := &quoratepb.WatchCreate{WatchId: 1, Path: path}
	for _, option := range options {
		option.applyToWatch(request)
	}
	return request
}

// watchTxns returns the events of a watch: all changes of a txn together, a part of the initial state, or one event of
// another type. The caller has to confirm the health when it has applied an initial state.
func (z *znodes) watchTxns(ctx context.Context, request *quoratepb.WatchCreate,
	health *Health) iter.Seq2[[]Event, error] {
	return func(yield func([]Event, error) bool) {
		w := &watcher{core: z.core, state: watchState{request: request}, health: health, yield: yield}
		for !w.isStopped {
			err := w.runStream(ctx)
			if err == nil || w.awaitNextStream(ctx, err) {
				continue
			}
			if ctx.Err() != nil {
				err = w.pool.calls.contextError(ctx, "the watch has ended")
			}
			yield(nil, err)
			return
		}
	}
}

// watcher runs a watch on one stream after another.
type watcher struct {
	*core
	state  watchState
	health *Health
	yield  func([]Event, error) bool
	// isStopped is set when the caller has ended the loop.
	isStopped bool
	// failures counts the streams that broke since the last received item.
	failures int
	// isTokenRejected is set when the server has rejected a token since the last received item. The next token is the
	// last attempt.
	isTokenRejected bool
}

// emit passes events to the caller, and tells whether the caller wants more.
func (w *watcher) emit(events []Event) bool {
	if len(events) > 0 && !w.isStopped {
		w.isStopped = !w.yield(events, nil)
	}
	return !w.isStopped
}

// awaitNextStream handles the end of a stream. It returns when the next stream can start, or false if the watch has
// ended.
func (w *watcher) awaitNextStream(ctx context.Context, err *Error) bool {
	if ctx.Err() != nil || w.closed.Err() != nil || err.Reason == ErrUnreachable && w.failFast && !w.state.hasStarted {
		return false
	}
	backoff := retryBackoff
	if err.Reason == ErrUnimplemented && w.state.hasStarted {
		backoff = refusedBackoff
		err = newError(ErrConnectionLost, "a proxy has no route to the servers: %s", err.Message)
	}
	events, canContinue := w.state.interrupt(err)
	if !canContinue {
		return false
	}
	w.log.Debug("watch interrupted", "error", err)
	w.health.interrupt(err)
	w.failures++
	if !w.emit(events) {
		// The caller has ended the loop, which is not an error. No stream follows.
		return true
	}
	return sleep(ctx, backoff.waitAfter(err, w.failures)) == nil
}

// runStream runs the watch on one stream, until the stream ends or the caller wants no more events.
func (w *watcher) runStream(ctx context.Context) *Error {
	stream, err := w.openStream(ctx)
	if err != nil {
		return err
	}
	defer stream.close()
	stream.canResume = true
	err = w.receiveAll(stream)
	switch {
	case err == nil || ctx.Err() != nil:
	case err.tokenRejection != nil && w.isTokenRejected:
		return err.tokenRejection
	case err.tokenRejection != nil:
		w.isTokenRejected = true
	case w.mustLeave(err) && !stream.connection.lacksServer(err):
		stream.leaveServer()
	}
	return err
}

// mustLeave tells whether the next stream has to use another server. The client tries a busy server again, but leaves
// an unavailable server at once, because such a server has already waited for a leader.
func (w *watcher) mustLeave(err *Error) bool {
	return err.Reason == ErrUnavailable || err.Reason.isRetryable() && w.failures > 0
}

func (w *watcher) receiveAll(stream *stream) *Error {
	watch, err := quoratepb.NewWatchServiceClient(stream.connection.grpc).Watch(stream.ctx)
	if err != nil {
		return stream.failure(err)
	}
	create := &quoratepb.WatchRequest_Create{Create: w.state.nextRequest(w.observed)}
	create.Create.Access.Required = w.health.rules.requiresAccess
	create.Create.Access.WasDenied = w.health.doubt == errDenied
	if w.health.rules.allowsStale {
		// A linearizable start would wait for a quorum.
		create.Create.Options.Consistency = quoratepb.Consistency_CONSISTENCY_SESSION
	}
	isLocal := w.health.rules.allowsStale && !w.health.hasWorked && w.failures > 0
	if isLocal {
		create.Create.Options = &quoratepb.RequestOptions{Consistency: quoratepb.Consistency_CONSISTENCY_LOCAL}
	}
	// A failed Send is followed by a failed Recv, which has the reason.
	_ = watch.Send(&quoratepb.WatchRequest{Action: create})
	go stream.renewToken(func(token string) error {
		return watch.Send(&quoratepb.WatchRequest{Action: &quoratepb.WatchRequest_Token{Token: token}})
	})
	silenceMax := w.stallTimeout
	for !isLocal || !w.health.hasWorked {
		w.health.expectMessage(max(w.silenceMax()*3/4, grace), stream.connection.transfers)
		message, err := receive(stream, watch, silenceMax)
		if err != nil {
			return stream.failure(err)
		}
		silenceMax = w.silenceMax()
		stream.record(message.Header)
		for _, item := range message.Items {
			// If a server cancels the watch because it has another timeline, the position keeps its own.
			if item.GetCanceled() == nil {
				w.state.timelineID = message.Header.GetTimelineId()
			}
			if created := item.GetCreated(); created != nil {
				w.onCreated(created, message.Header.GetZxid(), isLocal)
			}
			wasLive := w.state.phase == watchLive
			events, err := w.state.process(item)
			if err != nil {
				return err
			}
			w.failures, w.isTokenRejected = 0, false
			if wasLive {
				w.health.confirm()
			}
			if !w.emit(events) {
				return nil
			}
			w.confirmIfCaughtUp(item)
		}
	}
	return errMayBeOld
}

// confirmIfCaughtUp is called when the caller has applied an item. A server ends the replay of missed changes with a
// progress report.
func (w *watcher) confirmIfCaughtUp(item *quoratepb.WatchItem) {
	if w.health.catchUpZxid != 0 && (item.GetProgress() != nil || w.state.zxid >= w.health.catchUpZxid) {
		w.health.catchUpZxid = 0
		w.health.confirm()
	}
}

func (w *watcher) onCreated(created *quoratepb.WatchCreated, serverZxid uint64, isLocal bool) {
	w.health.catchUpZxid = 0
	if w.health.keepsCopy && w.state.phase == watchLive && w.health.Stale() != nil {
		w.health.catchUpZxid = serverZxid
	}
	if w.health.doubt = nil; isLocal {
		w.health.doubt = errMayBeOld
	}
	if created.Denied {
		w.health.doubt = errDenied
	} else if created.CallerId != 0 {
		// From now on, an empty state must not replace what the consumer shows.
		w.health.rules.requiresAccess = true
	}
}

// silenceMax returns the time without a message after which the client leaves the server.
func (w *watcher) silenceMax() time.Duration {
	interval := defaultProgressInterval
	if w.state.request.ProgressIntervalMs != 0 {
		interval = milliseconds(w.state.request.ProgressIntervalMs)
	}
	return missedIntervalsMax * interval
}
