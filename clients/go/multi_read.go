package quorate

import (
	"context"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// Read is one of the reads of [Client.MultiRead].
type Read struct {
	message *quoratepb.ReadOperation
}

// Get reads a znode.
func Get(path string) Read {
	get := &quoratepb.ReadOperation_Get{Get: &quoratepb.GetRequest{Path: path}}
	return Read{&quoratepb.ReadOperation{Operation: get}}
}

// Exists checks whether a znode exists.
func Exists(path string) Read {
	exists := &quoratepb.ReadOperation_Exists{Exists: &quoratepb.ExistsRequest{Path: path}}
	return Read{&quoratepb.ReadOperation{Operation: exists}}
}

// List reads a page of the children of a znode.
func List(path string, options ...ListOption) Read {
	list := &quoratepb.ReadOperation_ListChildren{ListChildren: listRequest(path, options)}
	return Read{&quoratepb.ReadOperation{Operation: list}}
}

// GetACL reads the ACL of a znode.
func GetACL(path string) Read {
	get := &quoratepb.ReadOperation_GetAcl{GetAcl: &quoratepb.GetAclRequest{Path: path}}
	return Read{&quoratepb.ReadOperation{Operation: get}}
}

// MultiRead reads several znodes from one state. Each read succeeds or fails by itself: see [Result.Err].
func (z *znodes) MultiRead(ctx context.Context, reads ...Read) ([]Result, error) {
	request := &quoratepb.MultiReadRequest{}
	for _, read := range reads {
		request.Operations = append(request.Operations, read.message)
	}
	reply := &quoratepb.MultiReadResponse{}
	err := z.read(ctx, request, &request.Options, reply)
	if err != nil {
		return nil, err
	}
	results := make([]Result, len(reply.Results))
	for i, result := range reply.Results {
		results[i] = resultOf(result)
		// The reply to Get has no path, so the request's path is used. For other reads, GetPath returns "".
		if results[i].Exists {
			results[i].Path = reads[i].message.GetGet().GetPath()
		}
	}
	return results, nil
}
