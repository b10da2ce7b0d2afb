package quorate

import (
	"context"
	"fmt"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// Operation is a change or a condition in a [Client.Transaction].
type Operation struct {
	message *quoratepb.MultiOperation
}

// Create creates a znode in a transaction: see [Client.Create]. [WithParents] is not possible there.
func Create(path string, data []byte, options ...CreateOption) Operation {
	create := &quoratepb.MultiOperation_Create{Create: createRequest(path, data, options)}
	return Operation{&quoratepb.MultiOperation{Operation: create}}
}

// Set replaces the data of a znode in a transaction: see [Client.Set].
func Set(path string, data []byte, options ...SetOption) Operation {
	set := &quoratepb.MultiOperation_SetData{SetData: setRequest(path, data, options)}
	return Operation{&quoratepb.MultiOperation{Operation: set}}
}

// Delete deletes a znode in a transaction: see [Client.Delete]. [Recursive] is not possible there.
func Delete(path string, options ...DeleteOption) Operation {
	remove := &quoratepb.MultiOperation_Delete{Delete: deleteRequest(path, options)}
	return Operation{&quoratepb.MultiOperation{Operation: remove}}
}

// SetACL replaces the ACL of a znode in a transaction: see [Client.SetACL].
func SetACL(path string, acl ACL, options ...SetACLOption) Operation {
	set := &quoratepb.MultiOperation_SetAcl{SetAcl: setACLRequest(path, acl, options)}
	return Operation{&quoratepb.MultiOperation{Operation: set}}
}

// CheckOption is an option of [Check]: [IfVersion], [IfMzxid] or [IfMissing].
type CheckOption interface {
	applyToCheck(*quoratepb.CheckRequest)
}

// Check makes a transaction fail unless the condition holds. Default: the znode exists.
func Check(path string, options ...CheckOption) Operation {
	request := &quoratepb.CheckRequest{Path: path}
	for _, option := range options {
		option.applyToCheck(request)
	}
	return Operation{&quoratepb.MultiOperation{Operation: &quoratepb.MultiOperation_Check{Check: request}}}
}

// Result is the result of one operation of a [Client.Transaction] or [Client.MultiRead]. Only the fields that belong to
// the operation are set.
type Result struct {
	// Znode has the metadata; after [Create] also the path, and after [Get] also the path and the data.
	Znode
	// Exists is set if [Exists] or [Get] has found the znode.
	Exists bool
	// Page is the result of [List].
	Page Page
	// ACL is the result of [GetACL].
	ACL ACL
	// Err is the reason why the operation failed. In a failed transaction, all other operations have [ErrNotApplied].
	Err error
}

// Transaction applies all operations atomically, or none. Later operations see the effects of earlier ones. If an
// operation fails, its error is returned, and the results tell the error of each operation.
func (z *znodes) Transaction(ctx context.Context, operations ...Operation) ([]Result, error) {
	return z.transaction(ctx, &quoratepb.MultiRequest{}, operations)
}

func (z *znodes) transaction(ctx context.Context, request *quoratepb.MultiRequest,
	operations []Operation) ([]Result, error) {
	for _, operation := range operations {
		request.Operations = append(request.Operations, operation.message)
	}
	reply := &quoratepb.MultiResponse{}
	err := z.write(ctx, request, &request.Options, reply)
	if err != nil {
		return nil, err
	}
	results := make([]Result, len(reply.Results))
	for i, result := range reply.Results {
		results[i] = resultOf(result)
		if failed := result.GetError(); failed != nil && reasonOfNumber(failed.Reason) != ErrNotApplied {
			e := errorOfOperation(failed)
			e.Message = fmt.Sprintf("operation %d: %s", i+1, e.Message)
			err = e
		}
	}
	return results, err
}

func resultOf(result *quoratepb.MultiResult) Result {
	switch result := result.Result.(type) {
	case *quoratepb.MultiResult_Create:
		return Result{Znode: Znode{Path: result.Create.Path, Stat: statOf(result.Create.Stat)}}
	case *quoratepb.MultiResult_SetData:
		return Result{Znode: Znode{Stat: statOf(result.SetData.Stat)}}
	case *quoratepb.MultiResult_SetAcl:
		return Result{Znode: Znode{Stat: statOf(result.SetAcl.Stat)}}
	case *quoratepb.MultiResult_Delete, *quoratepb.MultiResult_Check:
		return Result{}
	case *quoratepb.MultiResult_Get:
		return Result{Znode: Znode{Data: result.Get.Data, Stat: statOf(result.Get.Stat)}, Exists: true}
	case *quoratepb.MultiResult_Exists:
		return Result{Znode: Znode{Stat: statOf(result.Exists.Stat)}, Exists: result.Exists.Stat != nil}
	case *quoratepb.MultiResult_ListChildren:
		return Result{Page: pageOf(result.ListChildren)}
	case *quoratepb.MultiResult_GetAcl:
		return Result{Znode: Znode{Stat: statOf(result.GetAcl.Stat)}, ACL: aclOf(result.GetAcl.Acl.GetEntries())}
	case *quoratepb.MultiResult_Error:
		return Result{Err: errorOfOperation(result.Error)}
	}
	return Result{Err: newError(ErrProtocol, "the server sent a result of an unexpected type")}
}

func errorOfOperation(message *quoratepb.Error) *Error {
	e := errorOfMessage(message)
	e.MaybeApplied = message.GetMaybeApplied()
	return e
}
