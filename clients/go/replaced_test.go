package quorate

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// A client that only reads learns from errors that a server has lost its data.
func TestFirstReadAfterALossOfDataSucceeds(t *testing.T) {
	for name, test := range map[string]struct {
		clusterID, timelineID string
		waitMin, waitMax      time.Duration
		reason                Reason
	}{
		"another ensemble": {"0x2", "0x2", 0, time.Second, ""},
		"another timeline": {"0x1", "0x2", oldTimelineMax, oldTimelineMax + 2*time.Second, ""},
		"the same data":    {"0x1", "0x1", 0, 0, ErrZxidUnknown},
	} {
		state := map[string]string{"cluster_id": test.clusterID, "timeline_id": test.timelineID, "zxid": "0x3"}
		rejection := serverError(codes.OutOfRange, ErrZxidUnknown, state)
		for transport, channel := range map[string]func(channelServer) error{
			"Channel": nil,
			"unary":   func(channelServer) error { return nil },
		} {
			server := &fakeServer{channel: channel, get: func(_ context.Context, r *getRequest) (*getResponse, error) {
				if r.Options.MinZxid.GetZxid() > 3 {
					return nil, rejection
				}
				return &getResponse{}, nil
			}}
			inMemory(t, server, Config{}, func(t *testing.T, client *Client, _ *fakeNetwork) {
				client.observed.record(&quoratepb.ReplyHeader{ClusterId: 1, TimelineId: 1, Zxid: 7})
				var err error
				took := timeOf(func() { _, err = client.Get(t.Context(), "/a") })
				if reasonOf(err) != test.reason || took < test.waitMin || took > test.waitMax {
					t.Errorf("%s, %s: %v after %v", name, transport, err, took)
				}
			})
		}
	}
}
