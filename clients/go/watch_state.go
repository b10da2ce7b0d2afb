package quorate

import (
	"google.golang.org/protobuf/proto"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// watchState is the position of a watch, and decides how it resumes after a broken stream.
//
// Invariant: each change is returned exactly once, in order. A watch cannot resume within its initial state, because
// the events of the initial state have no order. If the stream breaks there, the watch returns [EventReset], and then
// the whole initial state again.
type watchState struct {
	// request is the one of the caller.
	request *quoratepb.WatchCreate
	phase   watchPhase
	// hasReturnedPart is set when a part of the initial state was returned.
	hasReturnedPart bool
	// hasStarted is set when EventStarted was returned.
	hasStarted bool
	// zxid and index are the position in the phase watchLive: all changes up to it were returned.
	zxid  uint64
	index uint32
	// timelineID is that of the position; 0 if the server sent none.
	timelineID uint64
	// callerID stands for the names and roles with which the watch has started.
	callerID uint64
}

type watchPhase int

const (
	// watchNew means that the watch has no position, and no server is sending its initial state.
	watchNew watchPhase = iota
	watchInitial
	watchLive
)

// nextRequest returns the request that starts or resumes the watch.
func (s *watchState) nextRequest(observed *observedState) *quoratepb.WatchCreate {
	request := proto.CloneOf(s.request)
	if request.Options == nil {
		request.Options = &quoratepb.RequestOptions{}
	}
	// Only a watch that can start again does so for a token with other roles.
	if request.Access = new(quoratepb.WatchAccess); request.SendInitial {
		request.Access.CallerId = s.callerID
	}
	if s.phase == watchLive {
		request.SendInitial = false
		request.StartZxid, request.StartIndex = &s.zxid, startIndex(s.index)
		if s.timelineID != 0 {
			request.Options.TimelineId = &s.timelineID
		}
	} else {
		observed.chooseConsistency(request.Options)
	}
	request.Options.MinZxid = observed.minZxidAt(s.zxid)
	return request
}

// process handles an item from the server. It returns the events for the caller, which belong to one txn, and the error
// that ended the watch on this stream.
func (s *watchState) process(item *quoratepb.WatchItem) ([]Event, *Error) {
	switch item := item.Item.(type) {
	case *quoratepb.WatchItem_Created:
		s.callerID = item.Created.CallerId
		return s.start(item.Created.Zxid), nil
	case *quoratepb.WatchItem_Events:
		return s.changes(item.Events.Events), nil
	case *quoratepb.WatchItem_Synced:
		return s.advance(EventSynced, watchInitial, item.Synced.Zxid), nil
	case *quoratepb.WatchItem_Progress:
		return s.advance(EventProgress, watchLive, item.Progress.Zxid), nil
	case *quoratepb.WatchItem_Canceled:
		return nil, s.cancel(item.Canceled)
	}
	return nil, nil
}

func (s *watchState) start(zxid uint64) []Event {
	if s.phase == watchNew {
		switch {
		case s.request.SendInitial:
			s.phase = watchInitial
		case s.request.StartZxid != nil:
			s.phase, s.zxid, s.index = watchLive, *s.request.StartZxid, wholeTxn
			if s.request.StartIndex != nil {
				s.index = *s.request.StartIndex
			}
		default:
			s.phase, s.zxid, s.index = watchLive, zxid, wholeTxn
		}
	}
	if s.hasStarted {
		return nil
	}
	s.hasStarted = true
	return []Event{{Type: EventStarted, Zxid: zxid, Index: wholeTxn}}
}

func (s *watchState) changes(changes []*quoratepb.Event) []Event {
	var events []Event
	for _, change := range changes {
		switch {
		case s.phase == watchInitial:
			s.hasReturnedPart = true
		case s.isReturned(change.Zxid, change.Index):
			// After the watch has resumed, the server may repeat changes.
			continue
		default:
			s.zxid, s.index = change.Zxid, change.Index
		}
		// Changes of a type that is newer than this client are left out.
		if _, isKnown := eventTypes[change.Type]; isKnown {
			events = append(events, eventOf(change))
		}
	}
	return events
}

// advance moves the position to the end of a txn, if the watch is in this phase.
func (s *watchState) advance(eventType EventType, phase watchPhase, zxid uint64) []Event {
	if s.phase != phase || phase == watchLive && s.isReturned(zxid, wholeTxn) {
		return nil
	}
	s.phase, s.zxid, s.index = watchLive, zxid, wholeTxn
	return []Event{{Type: eventType, Zxid: zxid, Index: wholeTxn}}
}

func (s *watchState) isReturned(zxid uint64, index uint32) bool {
	return zxid < s.zxid || zxid == s.zxid && index <= s.index
}

// cancel handles the end of the watch at the server, and returns the reason.
func (s *watchState) cancel(canceled *quoratepb.WatchCanceled) *Error {
	if canceled.Error == nil {
		return newError(ErrProtocol, "the server ended the watch without a reason")
	}
	err := errorOfMessage(canceled.Error)
	err.Zxid = canceled.GetCompactedZxid()
	if err.Reason == ErrLagged && s.phase == watchLive {
		s.advance(EventProgress, watchLive, canceled.ResumeZxid)
	}
	return err
}

// interrupt handles the end of a stream. It returns the events for the caller, and whether the watch can continue.
func (s *watchState) interrupt(err *Error) (events []Event, canContinue bool) {
	hasNoHistory := err.Reason == ErrCompacted || err.Reason == ErrZxidUnknown
	switch {
	case hasNoHistory && s.hasStarted && s.request.SendInitial:
		// After a new ensemble has replaced the data, restarts fail until observedState gives up the old state. The
		// caller gets EventReset only for the first failure.
		if s.phase != watchNew {
			events = []Event{{Type: EventReset}}
		}
	case !err.Reason.isRetryable():
		return nil, false
	case s.phase != watchInitial:
		return nil, true
	case s.hasReturnedPart:
		events = []Event{{Type: EventReset}}
	}
	// The next stream begins with the initial state.
	*s = watchState{request: s.request, hasStarted: s.hasStarted}
	return events, true
}
