package quorate

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// slowAfter is the time for which a message has to be under way to count as a slow transfer. Faster messages delay
	// no other reply for long.
	slowAfter = 100 * time.Millisecond

	// markerInterval is the time between two markers. A proxy can pass one on to the server that hangs.
	markerInterval = time.Second

	// markerGrace is the time by which a reply may follow that to a marker: the server may have got both requests at
	// once, and the marker needs no work.
	markerGrace = time.Second

	// markersMax limits the markers without a reply, so that they do not use up the streams of the connection. With so
	// many, one of them has surely not gone to a server that hangs, and is only queued.
	markersMax = 8

	// recheckInterval is the time after which a postponed wait is checked again.
	recheckInterval = 250 * time.Millisecond

	// historyMax is the age at which a marker is forgotten, with or without a reply.
	historyMax = 2 * time.Minute
)

// transferProgress tells a slow link from a silent server.
//
// A value of 600 kB takes 5 s on a link of 1 Mbit/s, and other replies wait behind it in the link's buffers. Another
// server would be just as slow, so a slow transfer postpones the waits of its connection. But behind a proxy, the
// transfers may come from one server while another one hangs. So when a wait is due, the client sends a marker: a call
// that needs no work. Its reply shows that all that was queued has passed. After that, only the messages that were
// already under way postpone this wait.
type transferProgress struct {
	// sendMarker makes the call, and tells whether it has got any response.
	sendMarker func() bool
	// onNextRead is called once, when bytes arrive or the socket ends.
	onNextRead atomic.Pointer[context.CancelFunc]

	mu sync.Mutex
	// movedAt is the time of the last movement of any slow transfer.
	movedAt time.Time
	// transfers has the incomplete slow replies, and the last slow upload of each stream, whose reply may take a while.
	transfers map[transferID]transfer
	// markers has those with a reply, in the order of the replies.
	markers      []marker
	markerSentAt time.Time
	// unansweredMarkers counts those in progress.
	unansweredMarkers int
}

type transferID struct {
	stream   streamID
	isUpload bool
}

type transfer struct{ began, movedAt time.Time }

type marker struct {
	sentAt, answeredAt time.Time
	// passedAt is the last end of a slow reply that was under way at answeredAt, or else that time.
	passedAt time.Time
}

func newTransferProgress() *transferProgress {
	return &transferProgress{transfers: make(map[transferID]transfer)}
}

// recordMovement records that a message has moved, which has been under way since this time.
func (p *transferProgress) recordMovement(id transferID, since time.Time) {
	if time.Since(since) < slowAfter {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.movedAt = time.Now()
	p.transfers[id] = transfer{began: since, movedAt: p.movedAt}
}

// completeReply records the end of a message from the server.
func (p *transferProgress) completeReply(stream streamID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	id := transferID{stream: stream}
	reply, isSlow := p.transfers[id]
	if !isSlow {
		return
	}
	delete(p.transfers, id)
	for index, m := range p.markers {
		if reply.began.Before(m.answeredAt) {
			p.markers[index].passedAt = time.Now()
		}
	}
}

// forget forgets a transfer whose stream has ended.
func (p *transferProgress) forget(id transferID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.transfers, id)
}

// hasMovedWithin tells whether a slow transfer has moved in this last time.
func (p *transferProgress) hasMovedWithin(duration time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Since(p.movedAt) < duration
}

// dueAfterSending returns when the reply to a request is due, which is sent now. The call may have waited behind a slow
// transfer until now, and that time must not count.
func (p *transferProgress) dueAfterSending(due time.Time, timeout time.Duration) time.Time {
	if !p.hasMovedWithin(timeout) {
		return due
	}
	return later(due, time.Now().Add(timeout))
}

// postpone returns when a wait has to be checked again. If that time has passed, the wait is overdue. Each check needs
// the same due, not the result of the last one. timeout is the time for which a transfer may stand still.
func (p *transferProgress) postpone(due time.Time, timeout time.Duration) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	end := p.movedAt.Add(timeout)
	if !end.After(due) || time.Until(due) > recheckInterval {
		return due
	}
	now := time.Now()
	first, isAnswered := p.firstAnswer(due)
	if !isAnswered {
		return p.awaitAnswer(due, end, now)
	}
	// One of the transfers that were under way can belong to this wait. If it stands still, its next bytes may be
	// queued in turn, so that takes another marker.
	for _, t := range p.transfers {
		if t.began.Before(first.answeredAt) {
			due = later(due, t.movedAt.Add(timeout))
		}
	}
	last, isAnswered := p.firstAnswer(due)
	if !isAnswered {
		return p.awaitAnswer(due, end, now)
	}
	return earlier(end, later(first.passedAt, last.answeredAt).Add(markerGrace))
}

// firstAnswer returns the first answered marker that was sent at this time or later.
func (p *transferProgress) firstAnswer(since time.Time) (first marker, isAnswered bool) {
	index := slices.IndexFunc(p.markers, func(m marker) bool { return !m.sentAt.Before(since) })
	if index < 0 {
		return marker{}, false
	}
	return p.markers[index], true
}

// awaitAnswer sends a marker once a wait is due, unless all transfers have stopped: end has passed then. It returns the
// time of the next check.
func (p *transferProgress) awaitAnswer(due, end, now time.Time) time.Time {
	isNeeded := !now.Before(due) && now.Before(end)
	if isNeeded && now.Sub(p.markerSentAt) >= markerInterval && p.unansweredMarkers < markersMax {
		p.markerSentAt = now
		p.unansweredMarkers++
		go p.runMarker(now)
	}
	return earlier(end, now.Add(recheckInterval))
}

func (p *transferProgress) runMarker(sentAt time.Time) {
	isAnswered := p.sendMarker()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unansweredMarkers--
	if !isAnswered {
		return
	}
	p.markers = slices.DeleteFunc(p.markers, func(m marker) bool { return time.Since(m.answeredAt) > historyMax })
	now := time.Now()
	p.markers = append(p.markers, marker{sentAt: sentAt, answeredAt: now, passedAt: now})
}

func earlier(one, other time.Time) time.Time {
	if other.Before(one) {
		return other
	}
	return one
}

func later(one, other time.Time) time.Time {
	if other.After(one) {
		return other
	}
	return one
}
