package quorate

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// znodes has the operations on znodes, which [Client] and [Session] share.
type znodes struct {
	*core
	ids *requestIDs
	// session is nil for a client.
	session *quoratepb.SessionCredential
}

// read makes a call that changes nothing.
func read[R response](ctx context.Context, z *znodes, request proto.Message) (R, error) {
	options, kind := z.options(request), reads
	canWait := options.Session != nil || options.MinZxid != nil || options.TimelineId != nil
	if options.Consistency == quoratepb.Consistency_CONSISTENCY_LOCAL && !canWait {
		kind = localReads
	}
	return invoke[R](ctx, z.core, &call{request: request, kind: kind, readOptions: options, ownMinZxid: options.MinZxid})
}

// write makes a call that changes znodes, with a request id.
func write[R response](ctx context.Context, z *znodes, request proto.Message) (result R, err error) {
	limited := z.newCallContext(ctx)
	defer limited.release()
	id, err := z.ids.begin(limited)
	if err != nil {
		return result, err
	}
	defer z.ids.finish(id.Sequence)
	options := z.options(request)
	if options.RequestId == nil {
		options.RequestId = id
	}
	// The writes of a session take effect in order, so a write is not sent again once a later one was made.
	canRepeat := func() bool { return z.session == nil || z.ids.last() == id.Sequence }
	reply, err := z.retry(limited, &call{request: request, kind: writes, canRepeat: canRepeat})
	result, _ = reply.(R)
	return result, err
}

// options adds the session to the options of a request, and returns them. All requests of the service have options.
func (z *znodes) options(request proto.Message) *quoratepb.RequestOptions {
	message := request.ProtoReflect()
	field := message.Descriptor().Fields().ByName("options")
	options := message.Mutable(field).Message().Interface().(*quoratepb.RequestOptions)
	options.Session = z.session
	return options
}
