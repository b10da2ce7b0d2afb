package quorate

import (
	"context"
	"math"
	"strconv"
	"strings"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// errorDomain is the domain of the servers' reasons in google.rpc.ErrorInfo.
const errorDomain = "quorate"

const reasonPrefix = "ERROR_REASON_"

// retryAfterMax is the range of retry_after_ms in the API. A longer delay is malformed, and would stop a watch forever.
const retryAfterMax = math.MaxUint32 * time.Millisecond

// statusReasons has two reasons for each status code: foreign if a proxy or the gRPC library sent the status, and
// unknown if a server of Quorate sent a reason that is newer than this client.
var statusReasons = map[codes.Code]struct{ foreign, unknown Reason }{
	codes.InvalidArgument:    {ErrBadArguments, ErrBadArguments},
	codes.NotFound:           {ErrProtocol, ErrNoNode},
	codes.AlreadyExists:      {ErrProtocol, ErrNodeExists},
	codes.PermissionDenied:   {ErrNoAuth, ErrNoAuth},
	codes.Unauthenticated:    {ErrAuthFailed, ErrAuthFailed},
	codes.ResourceExhausted:  {ErrThrottled, ErrQuotaExceeded},
	codes.FailedPrecondition: {ErrProtocol, ErrServersNotReady},
	codes.Aborted:            {ErrConnectionLost, ErrBadVersion},
	codes.OutOfRange:         {ErrTooLarge, ErrZxidUnknown},
	codes.Unimplemented:      {ErrUnimplemented, ErrUnimplemented},
	codes.DeadlineExceeded:   {ErrDeadlineExceeded, ErrDeadlineExceeded},
	codes.Unavailable:        {ErrConnectionLost, ErrUnavailable},
	codes.DataLoss:           {ErrProtocol, ErrDigestMismatch},
	codes.Internal:           {ErrConnectionLost, ErrInternal},
	codes.Unknown:            {ErrConnectionLost, ErrInternal},
	codes.Canceled:           {ErrDeadlineExceeded, ErrProtocol},
}

// errorOfStatus returns the error for the status of a call, and whether a server of Quorate sent the status.
func errorOfStatus(err error) (e *Error, isOfServer bool) {
	received := status.Convert(err)
	e = &Error{Message: received.Message()}
	if received.Code() == codes.DeadlineExceeded {
		e.cause = context.DeadlineExceeded
	}
	var info *errdetails.ErrorInfo
	for _, detail := range received.Details() {
		switch detail := detail.(type) {
		case *errdetails.ErrorInfo:
			if detail.GetDomain() == errorDomain {
				info = detail
			}
		case *errdetails.RetryInfo:
			if delay := detail.GetRetryDelay().AsDuration(); 0 <= delay && delay <= retryAfterMax {
				e.RetryAfter = delay
			}
		}
	}
	reasons, isDefined := statusReasons[received.Code()]
	if !isDefined {
		// The gRPC library passes any number on.
		reasons = statusReasons[codes.Unknown]
	}
	if info == nil {
		e.Reason = reasons.foreign
		if isResetWithCancel(received) {
			e.Reason = ErrConnectionLost
		}
		if e.Reason == ErrThrottled {
			// A busy server states that it did not apply the write. A busy proxy may have forwarded it.
			e.statedMaybeApplied = new(true)
		}
		return e, false
	}
	e.Reason, e.Name = Reason(info.GetReason()), info.GetMetadata()["name"]
	if _, isKnown := quoratepb.ErrorReason_value[reasonPrefix+info.GetReason()]; !isKnown {
		e.Reason, e.Name = reasons.unknown, info.GetReason()
	}
	e.Path = info.GetMetadata()["path"]
	e.Zxid = numberIn(info, "zxid")
	if clusterID := numberIn(info, "cluster_id"); clusterID != 0 {
		e.header = &quoratepb.ReplyHeader{ClusterId: clusterID, TimelineId: numberIn(info, "timeline_id"), Zxid: e.Zxid}
	}
	if stated, isStated := info.GetMetadata()["maybe_applied"]; isStated {
		e.statedMaybeApplied = new(stated == "true")
	}
	return e, true
}

// isResetWithCancel tells whether the peer has cut the response with RST_STREAM(CANCEL). The gRPC library reports that
// as Canceled, which otherwise counts as an exceeded deadline. Only the message tells the two apart.
func isResetWithCancel(received *status.Status) bool {
	return received.Code() == codes.Canceled && strings.Contains(received.Message(), "RST_STREAM")
}

// numberIn returns a number in the metadata; 0 if it is missing.
func numberIn(info *errdetails.ErrorInfo, key string) uint64 {
	number, _ := strconv.ParseUint(info.GetMetadata()[key], 0, 64)
	return number
}

// errorOfMessage returns the error for a failed operation of a transaction, or for the end of a watch.
func errorOfMessage(message *quoratepb.Error) *Error {
	return &Error{
		Reason:             reasonOfNumber(message.GetReason()),
		Name:               message.GetName(),
		Message:            message.GetMessage(),
		Path:               message.GetPath(),
		RetryAfter:         milliseconds(message.GetRetryAfterMs()),
		statedMaybeApplied: message.MaybeApplied,
	}
}

// errorOfReply returns the error for a failed call on a Channel.
func errorOfReply(message *quoratepb.Error, zxid uint64) *Error {
	e := errorOfMessage(message)
	e.Zxid = zxid
	if e.Reason == ErrDeadlineExceeded {
		e.cause = context.DeadlineExceeded
	}
	return e
}

func reasonOfNumber(number quoratepb.ErrorReason) Reason {
	name, isKnown := quoratepb.ErrorReason_name[int32(number)]
	if !isKnown || number == quoratepb.ErrorReason_ERROR_REASON_UNSPECIFIED {
		return ErrProtocol
	}
	return Reason(name[len(reasonPrefix):])
}
