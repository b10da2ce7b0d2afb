package quorate

import "github.com/quorate/quorate/clients/go/quoratepb"

// Consistency is the required freshness of the state that a read sees.
//
// The default is [Linearizable] until a write or a linearizable read of the client has succeeded, and
// [SessionConsistency] from then on.
type Consistency int32

const (
	// Local accepts the server's state, however old it is. The server replies even while it has no leader.
	Local = Consistency(quoratepb.Consistency_CONSISTENCY_LOCAL)
	// SessionConsistency requires all writes that this client knows of, and all writes that were acknowledged to any
	// client more than 5 s ago.
	SessionConsistency = Consistency(quoratepb.Consistency_CONSISTENCY_SESSION)
	// Linearizable requires all writes that were acknowledged to any client before the read was sent.
	Linearizable = Consistency(quoratepb.Consistency_CONSISTENCY_LINEARIZABLE)
)

// ReadOption is an option of reads: a [Consistency].
type ReadOption interface {
	applyToRead(*quoratepb.RequestOptions)
}

func readOptions(options []ReadOption) *quoratepb.RequestOptions {
	applied := &quoratepb.RequestOptions{}
	for _, option := range options {
		option.applyToRead(applied)
	}
	return applied
}

func (c Consistency) applyToRead(o *quoratepb.RequestOptions) {
	o.Consistency = quoratepb.Consistency(c)
}

func (c Consistency) applyToList(r *quoratepb.ListChildrenRequest) {
	r.Options = readOptions([]ReadOption{c})
}

func (c Consistency) applyToTree(r *quoratepb.StreamTreeRequest) {
	r.Options = readOptions([]ReadOption{c})
}
