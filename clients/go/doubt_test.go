package quorate

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

var errInDoubt = serverError(codes.Unavailable, ErrUnavailable, map[string]string{"maybe_applied": "true"})

func TestFailedTransactionStaysInDoubt(t *testing.T) {
	var attempts atomic.Int32
	server := &fakeServer{}
	server.channel = func(stream channelServer) error {
		for err := server.answerProbe(stream); ; {
			var message *quoratepb.ChannelRequest
			if message, err = stream.Recv(); err != nil {
				return err
			}
			if attempts.Add(1) == 1 {
				return errInDoubt
			}
			failed := &quoratepb.Error{Reason: quoratepb.ErrorReason_ERROR_REASON_NODE_EXISTS}
			results := []*quoratepb.MultiResult{{Result: &quoratepb.MultiResult_Error{Error: failed}}}
			result := &quoratepb.ChannelReply_Multi{Multi: &quoratepb.MultiResponse{Results: results}}
			reply := &quoratepb.ChannelReply{Id: message.Operations[0].Id, Result: result}
			items := []*quoratepb.ChannelItem{{Item: &quoratepb.ChannelItem_Reply{Reply: reply}}}
			stream.Send(&quoratepb.ChannelResponse{Header: header(1), Items: items})
		}
	}
	inMemory(t, server, Config{}, func(t *testing.T, client *Client, _ *fakeNetwork) {
		for _, isRepeated := range []bool{true, false} {
			results, err := client.Transaction(t.Context(), Create("/a", nil))
			if !errors.Is(err, ErrNodeExists) || maybeApplied(err) != isRepeated ||
				maybeApplied(results[0].Err) != isRepeated {
				t.Errorf("repeated %v: %+v", isRepeated, err)
			}
		}
	})
}

// refuseAfterDoubt leaves the first creation in doubt, and refuses its repetition. All later creations succeed.
func refuseAfterDoubt(server *fakeServer, reason Reason) (paths *[]string) {
	paths = new([]string)
	server.create = func(_ context.Context, r *quoratepb.CreateRequest) (*quoratepb.CreateResponse, error) {
		switch *paths = append(*paths, r.Path); len(*paths) {
		case 1:
			return nil, errInDoubt
		case 2:
			return nil, serverError(codes.FailedPrecondition, reason, nil)
		}
		return &quoratepb.CreateResponse{Header: header(1), Path: r.Path + "0000000001"}, nil
	}
	return paths
}

func TestUpdateDoesNotRepeatACreationInDoubt(t *testing.T) {
	server := &fakeServer{get: func(context.Context, *getRequest) (*getResponse, error) {
		return nil, serverError(codes.NotFound, ErrNoNode, nil)
	}}
	refuseAfterDoubt(server, ErrNodeExists)
	inMemory(t, server, Config{}, func(t *testing.T, client *Client, _ *fakeNetwork) {
		_, err := client.Update(t.Context(), "/a", func([]byte) ([]byte, error) { return nil, nil })
		if !maybeApplied(err) {
			t.Errorf("%+v", err)
		}
	})
}

func TestContenderSearchesBeforeItRepeatsACreationInDoubt(t *testing.T) {
	server := &fakeServer{}
	paths := refuseAfterDoubt(server, ErrNoParent)
	server.remove = func(context.Context, *quoratepb.DeleteRequest) (*quoratepb.DeleteResponse, error) {
		return &quoratepb.DeleteResponse{Header: header(1)}, nil
	}
	server.list = func(context.Context, *quoratepb.ListChildrenRequest) (*quoratepb.ListChildrenResponse, error) {
		*paths = append(*paths, "search")
		return &quoratepb.ListChildrenResponse{Header: header(1)}, nil
	}
	inMemory(t, server, Config{}, func(t *testing.T, client *Client, _ *fakeNetwork) {
		c := &contender{session: client.sessionOf(nil, time.Minute), directory: "/l", prefix: "a-"}
		err := c.join(t.Context(), nil)
		expected := []string{"/l/a-" + lockMarker, "/l/a-" + lockMarker, "/l/a-", "search", "/l/a-" + lockMarker}
		if err != nil || !slices.Equal(*paths, expected) || !strings.HasSuffix(c.fence.path, "1") {
			t.Errorf("%v after %v", err, *paths)
		}
	})
}

// A delayed attempt of a registration can replace the znode that it waits for, before its watch starts.
func TestWaitEndsIfTheZnodeWasReplaced(t *testing.T) {
	event := &quoratepb.Event{Type: quoratepb.EventType_EVENT_TYPE_CREATED, Path: "/a", Stat: &quoratepb.Stat{Czxid: 2}}
	events := &quoratepb.WatchItem_Events{Events: &quoratepb.WatchEvents{Events: []*quoratepb.Event{event}}}
	server := &fakeServer{watch: sendAndWait(created(2), &quoratepb.WatchItem{Item: events}, synced(2))}
	inMemory(t, server, Config{}, func(t *testing.T, client *Client, _ *fakeNetwork) {
		for czxid, expected := range map[uint64]Reason{1: "", 2: ErrTimeout} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			if _, err := client.watchUntilGone(ctx, "/a", czxid, "/a"); reasonOf(err) != expected {
				t.Errorf("czxid %d: %v", czxid, err)
			}
			cancel()
		}
	})
}
