package quorate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// Error is a failed call. It matches its [Reason] in [errors.Is].
type Error struct {
	Reason Reason
	// Name is the server's name for the reason if that is more specific: TOKEN_EXPIRED, TENANT_SUSPENDED, ...
	Name string
	// Message tells people what failed and what to do.
	Message string
	// Path is the znode that the error is about, if any.
	Path string
	// Zxid is the state in which the server found the failure, if known. For [ErrCompacted] of a watch it is the
	// oldest zxid from which a watch can start.
	Zxid uint64
	// RetryAfter is the time to wait before a retry, if the server sent one. It is 0 if MaybeApplied is true: another
	// call could apply the write twice.
	RetryAfter time.Duration
	// MaybeApplied tells whether a write may have taken effect although the call failed, or may still do so. It can be
	// true with any reason, also with [ErrNodeExists]: an earlier attempt may be delayed on another server.
	MaybeApplied bool

	// header has only the cluster id, the timeline id and the zxid of the server; nil if the error came without them.
	header *quoratepb.ReplyHeader
	// statedMaybeApplied is the server's own statement whether it may have applied the write.
	statedMaybeApplied *bool
	// cause is the error of the context that ended the call.
	cause error
	// isCut is set if only the call's Channel has ended, while the connection is open.
	isCut bool
	// isForeign is set for a status that no server has sent: it is that of a proxy, or of a broken connection.
	isForeign bool
	// tokenRejection is the server's error if it rejected a stream's token, and the next stream can use a newer token.
	tokenRejection *Error
}

func newError(reason Reason, format string, values ...any) *Error {
	return &Error{Reason: reason, Message: fmt.Sprintf(format, values...)}
}

func (e *Error) Error() string {
	name := e.Name
	if name == "" {
		name = string(e.Reason)
	}
	if e.Path != "" {
		name += " " + e.Path
	}
	return name + ": " + e.Message
}

// Is tells whether target is the reason of the error.
func (e *Error) Is(target error) bool { return target == error(e.Reason) }

// Unwrap returns the error of the context that ended the call, if any.
func (e *Error) Unwrap() error { return e.cause }

// Retryable tells whether the same call may succeed a short time later: the servers are busy, unreachable
// or without a quorum. Whether a write has taken effect is a different question: see MaybeApplied.
func (e *Error) Retryable() bool { return e.Reason.isRetryable() }

// contextError returns the error of a call whose context has ended. If the reason is a lost session or lock, the error
// has that reason.
func contextError(ctx context.Context, message string) *Error {
	e := newError(ErrTimeout, "%s: %v", message, ctx.Err())
	if lost, isLost := context.Cause(ctx).(*Error); isLost {
		e.Reason, e.Message = lost.Reason, lost.Message
	}
	e.cause = ctx.Err()
	return e
}

// recordDoubt sets MaybeApplied for a write that was sent.
func (e *Error) recordDoubt() {
	e.MaybeApplied = e.Reason.leavesWriteInDoubt()
	if e.statedMaybeApplied != nil {
		e.MaybeApplied = *e.statedMaybeApplied
	}
}

// maybeApplied tells whether err is that of a write that may have taken effect.
func maybeApplied(err error) bool {
	e, isError := errors.AsType[*Error](err)
	return isError && e.MaybeApplied
}
