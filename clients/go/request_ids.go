package quorate

import (
	"context"
	"crypto/rand"
	"sync"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// windowMax is the maximum number of writes in the window, which reaches from the oldest unfinished write to the newest
// write. The ensemble stores this number of results for each client or session, so it still has the result of each
// write that can be sent again.
const windowMax = 256

// requestIDs generates the request ids of a client's or a session's writes, so that a write that is sent twice takes
// effect once.
type requestIDs struct {
	// clientID is random; empty in a session.
	clientID []byte
	// slots has an element for each write in the window. A write frees its slot when it and all earlier ones are
	// finished.
	slots chan struct{}

	mu sync.Mutex
	// finishedThrough is the sequence up to which all writes are finished.
	finishedThrough uint64
	// isFinished[i] belongs to the sequence finishedThrough+1+i. The first one is unfinished.
	isFinished []bool
}

func newClientRequestIDs() *requestIDs {
	ids := newSessionRequestIDs()
	ids.clientID = make([]byte, 16)
	rand.Read(ids.clientID)
	return ids
}

func newSessionRequestIDs() *requestIDs {
	return &requestIDs{slots: make(chan struct{}, windowMax)}
}

// begin returns the id of the next write, when the window has space. The caller has to call finish with its sequence.
func (r *requestIDs) begin(ctx context.Context) (*quoratepb.RequestId, error) {
	if !r.takeSlot(ctx) {
		return nil, contextError(ctx, "the write was not sent, because the oldest of the last 256 writes is unfinished")
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.isFinished = append(r.isFinished, false)
	return &quoratepb.RequestId{
		ClientId:            r.clientID,
		Sequence:            r.finishedThrough + uint64(len(r.isFinished)),
		AcknowledgedThrough: r.finishedThrough,
	}, nil
}

// takeSlot returns false if the context ends first. It asks the context only if it has to wait: see [callContext].
func (r *requestIDs) takeSlot(ctx context.Context) bool {
	select {
	case r.slots <- struct{}{}:
		return true
	default:
	}
	select {
	case r.slots <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// finish records that no further attempt at a write will be made.
func (r *requestIDs) finish(sequence uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.isFinished[sequence-r.finishedThrough-1] = true
	for len(r.isFinished) > 0 && r.isFinished[0] {
		r.isFinished = r.isFinished[1:]
		r.finishedThrough++
		<-r.slots
	}
}

// last returns the sequence of the newest write; 0 before the first one.
func (r *requestIDs) last() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.finishedThrough + uint64(len(r.isFinished))
}

// hasFinished tells whether all writes up to this sequence are finished.
func (r *requestIDs) hasFinished(sequence uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.finishedThrough >= sequence
}
