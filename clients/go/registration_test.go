package quorate

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// If the ensemble rejects the watch of a registration, the registration keeps its session, and tries ever more slowly.
func TestRejectedRegistrationSlowsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var watches atomic.Int32
		server := &fakeServer{
			create: func(_ context.Context, r *quoratepb.CreateRequest) (*quoratepb.CreateResponse, error) {
				return &quoratepb.CreateResponse{Header: header(1), Path: r.Path}, nil
			},
			watch: func(quoratepb.WatchService_WatchServer) error {
				watches.Add(1)
				return serverError(codes.PermissionDenied, ErrNoAuth, nil)
			},
		}
		services := connectTo(t, Config{}, server).Services("/services")
		registration, err := services.Register(t.Context(), "search", "host", nil)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(500 * time.Millisecond)
		registration.Close()
		if sessions := server.sessions.Load(); sessions != 1 || watches.Load() < 2 || watches.Load() > 20 {
			t.Errorf("%d sessions, %d watches", sessions, watches.Load())
		}
	})
}
