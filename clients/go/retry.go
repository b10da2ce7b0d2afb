package quorate

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// lastAttemptMin is the minimum remaining time for another attempt at a write. With less, the reply may arrive too
// late, and the outcome of a write that was certainly not applied would become unknown.
const lastAttemptMin = 200 * time.Millisecond

// call is a request with the rules for its attempts. Each call can be repeated: it is a read, a write with a request
// id, or a harmless operation on a session.
type call struct {
	request proto.Message
	// response gets the result.
	response response
	kind     channelKind
	// canRepeat tells whether a write may be sent again; nil for other calls.
	canRepeat func() bool
	// readOptions are those in the request of a read; nil for other calls. ownMinZxid is the bound of its caller.
	readOptions *quoratepb.RequestOptions
	ownMinZxid  *quoratepb.ZxidBound
	// isInDoubt is set when an attempt at a write may have taken effect. No later error ends the doubt: servers do not
	// store refusals, so a delayed attempt can take effect after another one was refused.
	isInDoubt bool
	// writeOptions are those in the request of a write; nil for other calls. began is the start of the write by the
	// clock of sessions.
	writeOptions *quoratepb.RequestOptions
	began        time.Time
}

// stateDoubt tells the server for how long a write without a session may have been applied.
func (c *call) stateDoubt() {
	if c.isInDoubt && c.writeOptions != nil && c.writeOptions.Session == nil {
		c.writeOptions.InDoubtMs = uint64(max(now().Sub(c.began).Milliseconds(), 1))
	}
}

// recordFailure records the error of an attempt, and sets its MaybeApplied if the call is in doubt.
func (c *call) recordFailure(err *Error) {
	if c.isInDoubt {
		err.MaybeApplied = true
	}
	c.isInDoubt = err.MaybeApplied
}

// markResults passes the doubt on to the errors in the reply to a transaction.
func (c *call) markResults() {
	if reply, isTransaction := c.response.(*quoratepb.MultiResponse); isTransaction && c.isInDoubt {
		for _, result := range reply.Results {
			if failed := result.GetError(); failed != nil {
				failed.MaybeApplied = new(true)
			}
		}
	}
}

func (c *call) isWrite() bool { return c.kind == writes }

// syncs tells whether the reply has a state with all writes that were acknowledged before the call.
func (c *call) syncs() bool {
	return c.isWrite() || c.readOptions.GetConsistency() == quoratepb.Consistency_CONSISTENCY_LINEARIZABLE
}

// isWriteOfSession is false for opening and closing a session.
func (c *call) isWriteOfSession() bool { return c.writeOptions.GetSession() != nil }

// requireObservedState sets the min_zxid of a read for its next attempt.
func (c *call) requireObservedState(observed *observedState) {
	if c.readOptions != nil {
		c.readOptions.MinZxid = observed.minZxid(c.readOptions.Consistency, c.ownMinZxid)
	}
}

// addedMinZxid returns the min_zxid of the last attempt if the client has added it; otherwise nil.
func (c *call) addedMinZxid() *quoratepb.ZxidBound {
	if sent := c.readOptions.GetMinZxid(); sent != c.ownMinZxid {
		return sent
	}
	return nil
}

// invoke makes a call.
func (c *core) invoke(ctx context.Context, call *call) error {
	limited := c.newCallContext(ctx)
	defer limited.release()
	return c.retry(limited, call)
}

// retry makes attempts until one succeeds, fails for a permanent reason, or the context ends.
func (c *core) retry(ctx *callContext, call *call) error {
	for failures := 1; ; failures++ {
		err := c.attempt(ctx, call)
		if err == nil {
			call.markResults()
			if call.syncs() {
				c.observed.isSynced.Store(true)
			}
			return nil
		}
		call.recordFailure(err)
		wait := retryBackoff.waitAfter(err, failures)
		if err.MaybeApplied {
			// A delay would invite the caller to call again. Another call has another request id, and could apply the
			// write twice.
			err.RetryAfter = 0
		}
		// If the caller cancelled the wait for another token, the sleep below ends with the context's error.
		hasEnded := err.Reason == ErrAuthFailed && ctx.Err() != nil
		if !hasEnded && !c.canRetry(err, call.addedMinZxid()) {
			return err
		}
		if time.Until(ctx.deadline)-minRemaining(call.isWrite()) <= wait {
			return err
		}
		c.log.Debug("retrying call", "error", err, "wait", wait)
		if sleep(ctx, wait) != nil {
			ended := contextError(ctx, err.Error())
			ended.MaybeApplied = call.isInDoubt
			return ended
		}
		if call.isWrite() && !call.canRepeat() {
			return err
		}
	}
}

// canRetry tells whether another attempt follows an error. addedMinZxid is the bound that the client has added to a
// read, if any.
func (c *core) canRetry(err *Error, addedMinZxid *quoratepb.ZxidBound) bool {
	switch err.Reason {
	case ErrThrottled, ErrUnavailable, ErrConnectionLost:
		return true
	case ErrUnreachable:
		return !c.failFast
	case ErrZxidUnknown:
		return addedMinZxid != nil && c.observed.isReplaced(addedMinZxid)
	}
	return false
}

func minRemaining(isWrite bool) time.Duration {
	if isWrite {
		return lastAttemptMin
	}
	return 0
}
