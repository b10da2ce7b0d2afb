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

// read makes a call that changes nothing. field is the one of the request's options.
func (z *znodes) read(ctx context.Context, request proto.Message, field **quoratepb.RequestOptions,
	reply response) error {
	options, kind := z.options(field), reads
	z.observed.chooseConsistency(options)
	canWait := options.Session != nil || options.MinZxid != nil || options.TimelineId != nil
	if options.Consistency == quoratepb.Consistency_CONSISTENCY_LOCAL && !canWait {
		kind = localReads
	}
	return z.invoke(ctx,
		&call{request: request, response: reply, kind: kind, readOptions: options, ownMinZxid: options.MinZxid})
}

// write makes a call that changes znodes, with a request id. field is the one of the request's options.
func (z *znodes) write(ctx context.Context, request proto.Message, field **quoratepb.RequestOptions,
	reply response) error {
	limited := z.newCallContext(ctx)
	defer limited.release()
	id, err := z.ids.begin(limited)
	if err != nil {
		return err
	}
	defer z.ids.finish(id.Sequence)
	if options := z.options(field); options.RequestId == nil {
		options.RequestId = id
	}
	// The writes of a session take effect in order, so a write is not sent again once a later one was made.
	canRepeat := func() bool { return z.session == nil || z.ids.last() == id.Sequence }
	return z.retry(limited, &call{request: request, response: reply, kind: writes, canRepeat: canRepeat,
		writeOptions: *field, began: now()})
}

// options adds the session to the options in a field of a request, and returns them.
func (z *znodes) options(field **quoratepb.RequestOptions) *quoratepb.RequestOptions {
	if *field == nil {
		*field = &quoratepb.RequestOptions{}
	}
	(*field).Session = z.session
	return *field
}
