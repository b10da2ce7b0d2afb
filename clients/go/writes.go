package quorate

import (
	"context"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// CreateOption is an option of [Client.Create]: a [CreateMode], [TTL], [TTLSequential], [WithParents] or [WithACL].
type CreateOption interface {
	applyToCreate(*quoratepb.CreateRequest)
}

// SetOption is an option of [Client.Set]: [IfVersion], [IfMzxid], [Upsert] or [WithACL].
type SetOption interface {
	applyToSet(*quoratepb.SetDataRequest)
}

// DeleteOption is an option of [Client.Delete]: [IfVersion], [IfMzxid], [Recursive] or [RecursiveUpTo].
type DeleteOption interface {
	applyToDelete(*quoratepb.DeleteRequest)
}

// Create creates a znode. With a sequential mode, the path in the result ends with the number.
func (z *znodes) Create(ctx context.Context, path string, data []byte, options ...CreateOption) (Znode, error) {
	request, reply := createRequest(path, data, options), &quoratepb.CreateResponse{}
	if err := z.write(ctx, request, &request.Options, reply); err != nil {
		return Znode{}, err
	}
	return Znode{Path: reply.Path, Data: data, Stat: statOf(reply.Stat)}, nil
}

// Set replaces the data of a znode.
func (z *znodes) Set(ctx context.Context, path string, data []byte, options ...SetOption) (Stat, error) {
	request, reply := setRequest(path, data, options), &quoratepb.SetDataResponse{}
	err := z.write(ctx, request, &request.Options, reply)
	return statOf(reply.GetStat()), err
}

// Delete deletes a znode without children; with [Recursive] also its descendants.
func (z *znodes) Delete(ctx context.Context, path string, options ...DeleteOption) error {
	request, reply := deleteRequest(path, options), &quoratepb.DeleteResponse{}
	return z.write(ctx, request, &request.Options, reply)
}

// Upsert creates a missing znode as a persistent one.
func Upsert() SetOption { return upsert{} }

type upsert struct{}

func (upsert) applyToSet(r *quoratepb.SetDataRequest) { r.Upsert = true }

// RecursiveOption is an option of [Client.Delete] and [Client.Watch].
type RecursiveOption struct{}

// Recursive includes all descendants. A recursive delete is one txn, of at most 10,000 znodes.
func Recursive() RecursiveOption { return RecursiveOption{} }

func (RecursiveOption) applyToDelete(r *quoratepb.DeleteRequest) { r.Recursive = true }

// RecursiveUpTo deletes the znode and all its descendants, if they are at most this number of znodes. Otherwise the
// call fails with [ErrTooMany]. 0 stands for the upper limit, 10,000.
func RecursiveUpTo(znodes int) DeleteOption { return recursiveUpTo(znodes) }

type recursiveUpTo uint32

func (max recursiveUpTo) applyToDelete(r *quoratepb.DeleteRequest) {
	r.Recursive, r.RecursiveMax = true, uint32(max)
}

func createRequest(path string, data []byte, options []CreateOption) *quoratepb.CreateRequest {
	request := &quoratepb.CreateRequest{Path: path, Data: data}
	for _, option := range options {
		option.applyToCreate(request)
	}
	return request
}

func setRequest(path string, data []byte, options []SetOption) *quoratepb.SetDataRequest {
	request := &quoratepb.SetDataRequest{Path: path, Data: data}
	for _, option := range options {
		option.applyToSet(request)
	}
	return request
}

func deleteRequest(path string, options []DeleteOption) *quoratepb.DeleteRequest {
	request := &quoratepb.DeleteRequest{Path: path}
	for _, option := range options {
		option.applyToDelete(request)
	}
	return request
}
