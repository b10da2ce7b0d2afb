package quorate

// Reason is the reason of an [Error]. As an error itself, it is a target for [errors.Is]:
//
//	if errors.Is(err, quorate.ErrBadVersion) {
type Reason string

// Error returns the name of the reason, which is the same in all APIs of the servers.
func (r Reason) Error() string { return string(r) }

// Reasons that concern a request: change the request, or read the present state first.
const (
	// ErrInvalidPath means that the path is not valid.
	ErrInvalidPath Reason = "INVALID_PATH"
	// ErrBadArguments means that another argument is missing, contradictory or out of range.
	ErrBadArguments Reason = "BAD_ARGUMENTS"
	// ErrInvalidACL means that the ACL is empty or an entry is malformed.
	ErrInvalidACL Reason = "INVALID_ACL"
	// ErrNoNode means that the znode does not exist.
	ErrNoNode Reason = "NO_NODE"
	// ErrNoParent means that the parent of the znode does not exist: create it with [WithParents].
	ErrNoParent Reason = "NO_PARENT"
	// ErrNodeExists means that the znode exists already.
	ErrNodeExists Reason = "NODE_EXISTS"
	// ErrBadVersion means that a precondition does not hold: read the znode again, and decide again.
	ErrBadVersion Reason = "BAD_VERSION"
	// ErrNotEmpty means that the znode has children: delete them first, or use [Recursive].
	ErrNotEmpty Reason = "NOT_EMPTY"
	// ErrNoChildrenForEphemerals means that the parent is ephemeral.
	ErrNoChildrenForEphemerals Reason = "NO_CHILDREN_FOR_EPHEMERALS"
	// ErrTooLarge means that the data, the ACL, the transaction or the result is too large.
	ErrTooLarge Reason = "TOO_LARGE"
	// ErrTooMany means that the operation would affect more znodes than the maximum.
	ErrTooMany Reason = "TOO_MANY"
	// ErrNotApplied means that another operation of the same transaction failed.
	ErrNotApplied Reason = "NOT_APPLIED"
	// ErrRequestIDReused means that the request id was used for a different operation.
	ErrRequestIDReused Reason = "REQUEST_ID_REUSED"
	// ErrRequestIDForgotten means that the result of a repeated write is no longer stored: read the znode first.
	ErrRequestIDForgotten Reason = "REQUEST_ID_FORGOTTEN"
	// ErrZxidUnknown means that a zxid belongs to another ensemble or to replaced data, or lies in the future.
	ErrZxidUnknown Reason = "ZXID_UNKNOWN"
	// ErrCompacted means that the history does not reach back to the start of the watch: start with [Initial]. For a
	// tree, it does not reach back to [AtZxid] or [AtTime]: ask for a later state.
	ErrCompacted Reason = "COMPACTED"
	// ErrNoWatcher means that the watch does not exist.
	ErrNoWatcher Reason = "NO_WATCHER"
	// ErrNoServer means that the ensemble has no such server.
	ErrNoServer Reason = "NO_SERVER"
	// ErrUnimplemented means that the server does not support the operation, or that a proxy has no route for it.
	ErrUnimplemented Reason = "UNIMPLEMENTED"
)

// Reasons that concern the caller or its session.
const (
	// ErrNoAuth means that the ACL or the scopes of the caller do not permit the request, or that the znode is outside
	// of the caller's tenant.
	ErrNoAuth Reason = "NO_AUTH"
	// ErrAuthFailed means that the credentials are missing or were rejected: get a new token.
	ErrAuthFailed Reason = "AUTH_FAILED"
	// ErrSessionExpired means that the session has ended or may have ended: open a new one.
	ErrSessionExpired Reason = "SESSION_EXPIRED"
	// ErrSessionMoved means that another connection has taken over the session.
	ErrSessionMoved Reason = "SESSION_MOVED"
	// ErrSessionRequired means that the request needs a session: make the call on a [Session].
	ErrSessionRequired Reason = "SESSION_REQUIRED"
)

// Reasons that concern the ensemble: the same call can succeed later.
const (
	// ErrThrottled means that the server is too busy, or that the tenant exceeds a rate limit.
	ErrThrottled Reason = "THROTTLED"
	// ErrUnavailable means that there is no quorum, or that the server cannot answer yet.
	ErrUnavailable Reason = "UNAVAILABLE"
	// ErrDeadlineExceeded means that the deadline passed on the server.
	ErrDeadlineExceeded Reason = "DEADLINE_EXCEEDED"
	// ErrQuotaExceeded means that a quota, a memory limit or a limit of the tenant is reached: delete data, or raise
	// the limit.
	ErrQuotaExceeded Reason = "QUOTA_EXCEEDED"
	// ErrDiskFull means that the disks of the servers are full. Reads still work.
	ErrDiskFull Reason = "DISK_FULL"
	// ErrLagged means that events or a streamed tree were read too slowly.
	ErrLagged Reason = "LAGGED"
	// ErrDigestMismatch means that the state of the server differs from that of the ensemble.
	ErrDigestMismatch Reason = "DIGEST_MISMATCH"
	// ErrInternal means that the server has failed.
	ErrInternal Reason = "INTERNAL"
	// ErrReconfigInProgress means that another change of the members is in progress.
	ErrReconfigInProgress Reason = "RECONFIG_IN_PROGRESS"
	// ErrServersNotReady means that a required server is not connected or not up to date.
	ErrServersNotReady Reason = "SERVERS_NOT_READY"
	// ErrRestoreInProgress means that a backup is being restored.
	ErrRestoreInProgress Reason = "RESTORE_IN_PROGRESS"
)

// Reasons of this client, which no server sends.
const (
	// ErrUnreachable means that no server accepted a connection: check the addresses.
	ErrUnreachable Reason = "UNREACHABLE"
	// ErrConnectionLost means that the connection broke during the call.
	ErrConnectionLost Reason = "CONNECTION_LOST"
	// ErrTimeout means that the context of the call ended before the reply. The error also matches
	// [context.DeadlineExceeded] or [context.Canceled].
	ErrTimeout Reason = "TIMEOUT"
	// ErrClosed means that the client, the session or the lock was closed.
	ErrClosed Reason = "CLOSED"
	// ErrProtocol means that the reply violates the protocol.
	ErrProtocol Reason = "PROTOCOL"
)

// isRetryable tells whether the same call may succeed later without any other change.
func (r Reason) isRetryable() bool {
	switch r {
	case ErrThrottled, ErrUnavailable, ErrDeadlineExceeded, ErrLagged, ErrUnreachable, ErrConnectionLost, ErrTimeout:
		return true
	}
	return false
}

// leavesWriteInDoubt tells whether a write that was sent and failed for this reason may have taken effect.
func (r Reason) leavesWriteInDoubt() bool {
	switch r {
	case ErrUnavailable, ErrDeadlineExceeded, ErrConnectionLost, ErrTimeout, ErrClosed, ErrRequestIDForgotten,
		ErrInternal, ErrProtocol:
		return true
	}
	return false
}
