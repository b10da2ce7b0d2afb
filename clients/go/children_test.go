package quorate

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

func TestEmptyPageEndsTheList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		server := &fakeServer{}
		server.list = func(context.Context, *quoratepb.ListChildrenRequest) (*quoratepb.ListChildrenResponse, error) {
			calls++
			return &quoratepb.ListChildrenResponse{Header: header(1), More: calls < 3}, nil
		}
		for child, err := range connectTo(t, Config{}, server).Children(t.Context(), "/a") {
			t.Errorf("%v, %v", child, err)
		}
		if calls != 1 {
			t.Errorf("%d calls", calls)
		}
	})
}
