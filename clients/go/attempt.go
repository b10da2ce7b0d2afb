package quorate

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
)

// errStalled is the cause of an attempt that ends because the server does not reply.
var errStalled = errors.New("the server stopped replying")

// largeWritePatience multiplies the stall timeout of a large write that is sent again. The links between the servers
// may be thin, and each attempt at another server would begin anew.
const largeWritePatience = 4

// attempt sends a call once, or twice if the server rejects the token and there is a newer one.
func (c *core) attempt(ctx *callContext, call *call) *Error {
	link := c.pool.calls
	connection, err := link.acquire(ctx)
	if err != nil {
		return err
	}
	defer link.release(connection)
	token, err := c.authorizer.forServer(ctx, connection.server)
	if err != nil {
		return err
	}
	if ctx.Err() != nil {
		return contextError(ctx, "the call was not sent")
	}
	err = c.send(ctx, connection, token, call)
	newer, isReplaced := c.authorizer.replacement(ctx, token, err)
	if isReplaced && (!call.isWrite() || call.canRepeat()) {
		// A Channel ends when its token expires, also while it has writes in progress.
		call.recordFailure(err)
		err = c.send(ctx, connection, newer, call)
	}
	return err
}

// send sends a call on a Channel if it can, or else as a unary RPC. It gives up when the server has not replied for the
// stall timeout.
func (c *core) send(ctx *callContext, connection *connection, token string, call *call) *Error {
	link, startedAt := c.pool.calls, time.Now()
	// The window updates for an earlier upload can be further apart than the check waits.
	isIdle := link.recordCall(connection, startedAt) >= idleAfter && !connection.transfers.hasMovedWithin(idleAfter)
	if call.isWriteOfSession() {
		connection.unrepeatable.Add(1)
		defer connection.unrepeatable.Add(-1)
	} else if isIdle && c.stallTimeout > idleCheckTimeout {
		connection.closeIfDropped(c.closed, proto.Size(call.request))
	}
	call.requireObservedState(c.observed)
	call.stateDoubt()
	stallTimeout := c.stallTimeout
	if call.isInDoubt && proto.Size(call.request) > sharedCallBytesMax {
		stallTimeout *= largeWritePatience
	}
	stalledAt := startedAt.Add(stallTimeout)
	isSent, err := c.sendOnChannel(ctx, connection, token, call, &stalledAt, stallTimeout)
	isUnary := err == errNoChannel
	if isUnary {
		stalledAt = connection.transfers.dueAfterSending(stalledAt, stallTimeout)
		isSent, err = c.sendUnary(ctx, connection, token, call, stalledAt, stallTimeout)
	}
	if err == nil || isSent && err.cause == nil && err.Reason != ErrConnectionLost {
		link.recordAnsweredCall(connection, startedAt)
	}
	if err == nil {
		return nil
	}
	if isSent && call.isWrite() {
		err.recordDoubt()
	}
	if err.cause != nil && time.Until(connection.transfers.postpone(stalledAt, stallTimeout)) <= deadlineSlack {
		if hasLeft := link.leaveServer(connection, c.stallTimeout); isUnary && !hasLeft {
			connection.channels.tryChannelsAgain()
		}
	}
	link.recordFailure(connection, err, c.stallTimeout)
	return err
}

// sendOnChannel moves stalledAt to the time at which the Channel counts as stalled.
func (c *core) sendOnChannel(ctx *callContext, connection *connection, token string, call *call,
	stalledAt *time.Time, stallTimeout time.Duration) (isSent bool, err *Error) {
	operation := operationOf(call.request)
	request, invalid := operation.encode(call.request)
	if invalid != nil {
		return false, newError(ErrBadArguments, "the request cannot be encoded: %v", invalid)
	}
	if _, hasMetadata := metadata.FromOutgoingContext(ctx); hasMetadata || operation.result == nil {
		// Only a unary RPC has metadata of its own.
		return false, errNoChannel
	}
	pending := &channelCall{request: request, token: token, deadline: ctx.deadline, stallTimeout: stallTimeout,
		due: *stalledAt, finished: make(chan struct{})}
	// The channels keep the time, so the context needs no timer.
	connection.channels.send(ctx.Context, call.kind, pending)
	*stalledAt = pending.due
	switch err = pending.err; {
	case pending.reply != nil:
		err = operation.readResult(pending.reply, call.response)
	case err == nil:
		err = c.unanswered(ctx, newError(ErrConnectionLost, "%v", errStalled))
	case err.header != nil:
		c.observed.record(err.header)
	case err != errNoChannel && err.Reason == ErrConnectionLost:
		err = c.unanswered(ctx, err)
	}
	if err != nil && c.pool.calls.isBalanced(connection) && (err.Reason == ErrUnavailable || pending.hasStalled()) {
		// The next Channel can reach another server.
		serverID := connection.channels.retire(pending)
		if pending.reply == nil && pending.hasStalled() {
			c.pool.calls.endStreamsAt(connection, serverID)
		}
	}
	return pending.id != 0, err
}

func (c *core) sendUnary(ctx *callContext, connection *connection, token string, call *call,
	stalledAt time.Time, stallTimeout time.Duration) (isSent bool, err *Error) {
	if connection.isBroken() || ctx.Err() != nil {
		return false, c.unanswered(ctx, newError(ErrConnectionLost, "the connection broke"))
	}
	attempt, cancel := context.WithCancelCause(c.authorizer.authorize(ctx, token))
	defer cancel(nil)
	// Not a deadline: the server would receive it, and reply that it has passed.
	stalled := startStallTimer(connection.transfers, stalledAt, stallTimeout, func() { cancel(errStalled) })
	defer stalled.stop()
	method := operationOf(call.request).method
	if err := connection.grpc.Invoke(attempt, method, call.request, call.response); err != nil {
		return true, c.failure(ctx, attempt, err)
	}
	c.pool.calls.record(connection, call.response.GetHeader())
	return true, nil
}

// failure returns the error of a failed RPC. ctx is the context of the caller. attempt is that of the RPC, which the
// client can end earlier.
func (c *core) failure(ctx, attempt context.Context, err error) *Error {
	failure, isOfServer := errorOfStatus(err)
	if failure.header != nil {
		c.observed.record(failure.header)
	}
	if isOfServer {
		return failure
	}
	failure.isForeign = true
	if attempt.Err() != nil {
		failure = newError(ErrConnectionLost, "%v", context.Cause(attempt))
	}
	return c.unanswered(ctx, failure)
}

// unanswered returns the error of a call or stream that no server has answered: the end of the client or of the
// context, or else the given failure.
func (c *core) unanswered(ctx context.Context, failure *Error) *Error {
	switch {
	case c.closed.Err() != nil:
		return newError(ErrClosed, "the client was closed")
	case ctx.Err() != nil:
		failure = contextError(ctx, "no reply")
		// For a write: it may have taken effect, also if the reason is a lost session.
		failure.statedMaybeApplied = new(true)
	}
	return failure
}
