package quorate

import (
	"context"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// Get returns a znode.
func (z *znodes) Get(ctx context.Context, path string, options ...ReadOption) (Znode, error) {
	request := &quoratepb.GetRequest{Path: path, Options: readOptions(options)}
	reply := &quoratepb.GetResponse{}
	if err := z.read(ctx, request, &request.Options, reply); err != nil {
		return Znode{}, err
	}
	return Znode{Path: path, Data: reply.Data, Stat: statOf(reply.Stat)}, nil
}

// Exists returns the metadata of a znode, and whether it exists.
func (z *znodes) Exists(ctx context.Context, path string, options ...ReadOption) (Stat, bool, error) {
	request := &quoratepb.ExistsRequest{Path: path, Options: readOptions(options)}
	reply := &quoratepb.ExistsResponse{}
	err := z.read(ctx, request, &request.Options, reply)
	return statOf(reply.GetStat()), reply.GetStat() != nil, err
}

// Count returns the number of descendants of a znode.
func (z *znodes) Count(ctx context.Context, path string, options ...ReadOption) (int, error) {
	request := &quoratepb.CountDescendantsRequest{Path: path, Options: readOptions(options)}
	reply := &quoratepb.CountDescendantsResponse{}
	err := z.read(ctx, request, &request.Options, reply)
	return int(reply.GetCount()), err
}

// Size measures a subtree, and lists the 20 children whose subtrees are the biggest.
func (z *znodes) Size(ctx context.Context, path string, options ...ReadOption) (*quoratepb.GetSizeResponse, error) {
	request := &quoratepb.GetSizeRequest{Path: path, Options: readOptions(options)}
	reply := &quoratepb.GetSizeResponse{}
	return reply, z.read(ctx, request, &request.Options, reply)
}

// Sync waits until the server has applied all txns that were committed before the call.
func (z *znodes) Sync(ctx context.Context) error {
	request, reply := &quoratepb.SyncRequest{}, &quoratepb.SyncResponse{}
	return z.read(ctx, request, &request.Options, reply)
}

func (z *znodes) ephemerals(ctx context.Context, prefix string) ([]string, error) {
	request := &quoratepb.GetEphemeralsRequest{Prefix: prefix}
	reply := &quoratepb.GetEphemeralsResponse{}
	err := z.read(ctx, request, &request.Options, reply)
	return reply.GetPaths(), err
}
