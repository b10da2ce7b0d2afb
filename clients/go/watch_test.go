package quorate

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"

	"google.golang.org/protobuf/proto"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// items are the items of a watch stream.
type items []*quoratepb.WatchItem

// sendAndWait returns a handler that sends the items in one response, and waits until the client has left.
func sendAndWait(sent ...*quoratepb.WatchItem) func(quoratepb.WatchService_WatchServer) error {
	return func(stream quoratepb.WatchService_WatchServer) error {
		stream.Send(&quoratepb.WatchResponse{Header: header(3), Items: sent})
		<-stream.Context().Done()
		return nil
	}
}

func created(zxid uint64) *quoratepb.WatchItem {
	return &quoratepb.WatchItem{Item: &quoratepb.WatchItem_Created{Created: &quoratepb.WatchCreated{Zxid: zxid}}}
}

func changes(zxid uint64, indexes ...uint32) *quoratepb.WatchItem {
	events := &quoratepb.WatchEvents{}
	for _, index := range indexes {
		event := &quoratepb.Event{Zxid: zxid, Index: index, Type: quoratepb.EventType_EVENT_TYPE_CHANGED}
		events.Events = append(events.Events, event)
	}
	return &quoratepb.WatchItem{Item: &quoratepb.WatchItem_Events{Events: events}}
}

func synced(zxid uint64) *quoratepb.WatchItem {
	return &quoratepb.WatchItem{Item: &quoratepb.WatchItem_Synced{Synced: &quoratepb.WatchSynced{Zxid: zxid}}}
}

func progress(zxid uint64) *quoratepb.WatchItem {
	return &quoratepb.WatchItem{Item: &quoratepb.WatchItem_Progress{Progress: &quoratepb.WatchProgress{Zxid: zxid}}}
}

func canceled(reason quoratepb.ErrorReason, resumeZxid uint64) *quoratepb.WatchItem {
	end := &quoratepb.WatchCanceled{Error: &quoratepb.Error{Reason: reason}, ResumeZxid: resumeZxid}
	return &quoratepb.WatchItem{Item: &quoratepb.WatchItem_Canceled{Canceled: end}}
}

// receiveItems returns the types of the events for these items, and the error that ended the watch on this stream.
func (s *watchState) receiveItems(items ...*quoratepb.WatchItem) (types []EventType, err *Error) {
	for _, item := range items {
		events, err := s.process(item)
		for _, event := range events {
			types = append(types, event.Type)
		}
		if err != nil {
			return types, err
		}
	}
	return types, nil
}

var errBroken = newError(ErrConnectionLost, "broken")

func TestWatchResumesAfterTheLastEvent(t *testing.T) {
	observed := &observedState{log: slog.Default()}
	observed.record(header(5))
	for name, test := range map[string]struct {
		items items
		zxid  uint64
		index *uint32
	}{
		"after the start":       {items{created(3)}, 3, nil},
		"within a txn":          {items{created(3), changes(7, 0, 1)}, 7, new(uint32(1))},
		"after progress":        {items{created(3), changes(7, 0), progress(9)}, 9, nil},
		"after lagging":         {items{created(3), canceled(quoratepb.ErrorReason_ERROR_REASON_LAGGED, 8)}, 8, nil},
		"after obsolete events": {items{created(3), changes(7, 0), changes(6, 0)}, 7, new(uint32(0))},
	} {
		state := &watchState{request: &quoratepb.WatchCreate{Path: "/a"}, timelineID: 2}
		_, err := state.receiveItems(test.items...)
		if err == nil {
			err = errBroken
		}
		if events, canContinue := state.interrupt(err); len(events) > 0 || !canContinue {
			t.Errorf("%s: %v, %v", name, events, canContinue)
		}
		request := state.nextRequest(observed)
		minZxid := &quoratepb.ZxidBound{ClusterId: 1, Zxid: max(5, test.zxid)}
		want := &quoratepb.WatchCreate{Path: "/a", StartZxid: &test.zxid, StartIndex: test.index,
			Access:  &quoratepb.WatchAccess{},
			Options: &quoratepb.RequestOptions{MinZxid: minZxid, TimelineId: new(uint64(2))}}
		if !proto.Equal(request, want) {
			t.Errorf("%s: the watch continues with %v, want %v", name, request, want)
		}
	}
}

func TestWatchDropsRepeatedEvents(t *testing.T) {
	state := &watchState{request: &quoratepb.WatchCreate{}}
	state.receiveItems(created(3), changes(7, 0, 1))
	state.interrupt(errBroken)
	events, _ := state.process(created(7))
	if len(events) > 0 {
		t.Errorf("the watch has started twice: %v", events)
	}
	events, _ = state.process(changes(7, 1, 2))
	if len(events) != 1 || events[0].Index != 2 {
		t.Errorf("%v", events)
	}
}

func TestWatchLeavesOutChangesOfUnknownTypes(t *testing.T) {
	state := &watchState{request: &quoratepb.WatchCreate{}}
	state.receiveItems(created(3))
	item := changes(7, 0, 1)
	item.GetEvents().Events[0].Type = 99
	events, _ := state.process(item)
	if len(events) != 1 || events[0].Index != 1 {
		t.Errorf("%v", events)
	}
}

func TestWatchRepeatsItsInitialState(t *testing.T) {
	state := &watchState{request: &quoratepb.WatchCreate{SendInitial: true}}
	state.receiveItems(created(3))
	if events, canContinue := state.interrupt(errBroken); len(events) > 0 || !canContinue {
		t.Errorf("before the first event: %v, %v", events, canContinue)
	}
	state.receiveItems(created(3), changes(3, 0))
	events, canContinue := state.interrupt(errBroken)
	if len(events) != 1 || events[0].Type != EventReset || !canContinue {
		t.Errorf("within the initial state: %v, %v", events, canContinue)
	}
	types, _ := state.receiveItems(created(4), changes(4, 0), synced(4), changes(5, 0))
	if !slices.Equal(types, []EventType{EventChanged, EventSynced, EventChanged}) {
		t.Errorf("%v", types)
	}
	_, err := state.receiveItems(canceled(quoratepb.ErrorReason_ERROR_REASON_COMPACTED, 0))
	if events, canContinue := state.interrupt(err); len(events) != 1 || events[0].Type != EventReset || !canContinue {
		t.Errorf("after %v: %v, %v", err, events, canContinue)
	}
	if request := state.nextRequest(&observedState{}); !request.SendInitial || request.StartZxid != nil {
		t.Errorf("%v", request)
	}
}

func TestWatchRestartsWithinItsInitialState(t *testing.T) {
	state := &watchState{request: &quoratepb.WatchCreate{SendInitial: true}}
	if _, canContinue := state.interrupt(newError(ErrCompacted, "")); canContinue {
		t.Error("the watch continues although no server has started it")
	}
	state.receiveItems(created(3))
	if events, canContinue := state.interrupt(newError(ErrCompacted, "")); len(events) != 1 || !canContinue {
		t.Errorf("%v, %v", events, canContinue)
	}
}

func TestWatchRestartsUntilTheServersAcceptItsStart(t *testing.T) {
	unknown := newError(ErrZxidUnknown, "")
	state := &watchState{request: &quoratepb.WatchCreate{SendInitial: true}}
	if _, canContinue := state.interrupt(unknown); canContinue {
		t.Error("the watch continues although no server has started it")
	}
	state.receiveItems(created(3), synced(3))
	for _, expected := range []int{1, 0, 0} {
		if events, canContinue := state.interrupt(unknown); len(events) != expected || !canContinue {
			t.Errorf("%v, %v", events, canContinue)
		}
	}
	types, _ := state.receiveItems(created(2), changes(2, 0), synced(2))
	if !slices.Equal(types, []EventType{EventChanged, EventSynced}) {
		t.Errorf("%v", types)
	}
}

func TestWatchEndsWithPermanentErrors(t *testing.T) {
	for _, reason := range []Reason{ErrCompacted, ErrZxidUnknown, ErrNoAuth, ErrBadArguments} {
		state := &watchState{request: &quoratepb.WatchCreate{}}
		state.receiveItems(created(3))
		if _, canContinue := state.interrupt(newError(reason, "")); canContinue {
			t.Errorf("the watch continues after %s", reason)
		}
	}
}

func TestWatchContinuesOnTheNextStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		streams := 0
		server := &fakeServer{watch: func(stream quoratepb.WatchService_WatchServer) error {
			request, err := stream.Recv()
			if err != nil {
				return err
			}
			streams++
			zxid := max(request.GetCreate().GetStartZxid(), 3)
			// Each stream ends after one event.
			return stream.Send(&quoratepb.WatchResponse{Header: header(zxid),
				Items: items{created(zxid), changes(zxid+1, 0)}})
		}}
		next := uint64(4)
		for event, err := range connectTo(t, Config{}, server).Watch(t.Context(), "/a") {
			if err != nil || event.Zxid != next {
				t.Fatalf("%v, %v", event, err)
			}
			if next++; next == 7 {
				break
			}
		}
		if streams != 3 {
			t.Errorf("%d streams", streams)
		}
	})
}

func TestWatchEndsWithTheClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &fakeServer{watch: sendAndWait(created(3), changes(4, 0))}
		client := connectTo(t, Config{}, server)
		var last error
		for _, last = range client.Watch(t.Context(), "/a") {
			client.Close()
		}
		if !errors.Is(last, ErrClosed) {
			t.Errorf("%v", last)
		}
	})
}

// The end of a watch has no effect on the sessions and watches that use the same connection.
func TestCancelledWatchKeepsTheConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &fakeServer{watch: sendAndWait(created(3), changes(4, 0))}
		client := connectTo(t, Config{}, server)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var last error
		for _, last = range client.Watch(ctx, "/a") {
			cancel()
		}
		if !errors.Is(last, context.Canceled) || client.ServerInUse() == "" {
			t.Errorf("%v, then the client uses %q", last, client.ServerInUse())
		}
	})
}

// A watch whose token has expired continues on the same connection.
func TestExpiredTokenKeepsTheConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var client *Client
		var connections []any
		server := &fakeServer{watch: func(stream quoratepb.WatchService_WatchServer) error {
			connections = append(connections, client.Connection())
			if len(connections) == 1 {
				return rejectToken()
			}
			return stream.Send(&quoratepb.WatchResponse{Header: header(3), Items: items{created(3), changes(4, 0)}})
		}}
		tokens := 0
		client = connectTo(t, Config{TokenFunc: func(context.Context) (string, error) {
			tokens++
			return strconv.Itoa(tokens), nil
		}}, server)
		for _, err := range client.Watch(t.Context(), "/a") {
			if err != nil {
				t.Error(err)
			}
			break
		}
		if len(connections) != 2 || connections[0] != connections[1] {
			t.Errorf("%v", connections)
		}
	})
}

// If the server rejects the next token, too, the watch or tree ends, although the function always returns another one.
func TestRejectedTokensEndStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		streams := 0
		reject := func() error { streams++; return rejectToken() }
		server := &fakeServer{
			watch: func(quoratepb.WatchService_WatchServer) error { return reject() },
			tree:  func(quoratepb.ZnodeService_StreamTreeServer) error { return reject() },
		}
		tokens := 0
		client := connectTo(t, Config{TokenFunc: func(context.Context) (string, error) {
			tokens++
			return strconv.Itoa(tokens), nil
		}}, server)
		ctx, cancel := context.WithTimeout(t.Context(), WaitMax)
		defer cancel()
		for _, err := range client.Watch(ctx, "/a") {
			if !errors.Is(err, ErrAuthFailed) || streams != 2 {
				t.Errorf("watch: %v after %d streams", err, streams)
			}
		}
		streams = 0
		for _, err := range client.Tree(ctx, "/a") {
			if !errors.Is(err, ErrAuthFailed) || streams != 2 {
				t.Errorf("tree: %v after %d streams", err, streams)
			}
		}
	})
}

func TestClosedCacheReportsItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &fakeServer{watch: sendAndWait(created(3), synced(3))}
		tree, err := connectTo(t, Config{}, server).CacheTree(t.Context(), "/a")
		if err != nil {
			t.Fatal(err)
		}
		closed := tree.Changed()
		tree.Close()
		<-closed
		if !errors.Is(tree.Err(), ErrClosed) {
			t.Errorf("%v", tree.Err())
		}
	})
}

// A reader takes the channel, and then reads the cached value. If onChange has not replaced the value yet, the channel
// has to tell the reader of that change.
func TestReaderOfCacheMissesNoChange(t *testing.T) {
	copied := &CachedZnodes{changed: make(chan struct{}), health: newHealth(slog.Default(), "cache", "/a")}
	var changed <-chan struct{}
	copied.onChange = func() { changed = copied.Changed() }
	copied.update(func() {})
	select {
	case <-changed:
	default:
		t.Error("the channel is still open after the change")
	}
}
