package quorate

import (
	"context"
	"io"
	"iter"
	"time"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// TreeNode is a znode of a tree.
type TreeNode struct {
	Znode
	Mode CreateMode
	// TTL is the time to live of a TTL znode.
	TTL time.Duration
	// ACL is set only with [WithACLs].
	ACL ACL
}

// TreeOption is an option of [Client.Tree]: [Depth], [WithData], [WithACLs], [AtZxid], [AtTime] or a
// [Consistency].
type TreeOption interface {
	applyToTree(*quoratepb.StreamTreeRequest)
}

// Tree returns a znode and its descendants as of one txn: parents first, siblings ordered by the bytes of their names.
// Znodes that the caller may not read are left out, with their descendants. If the call fails, the last item is an
// error. With [AtZxid] or [AtTime], Tree returns the znodes as they were.
func (z *znodes) Tree(ctx context.Context, path string, options ...TreeOption) iter.Seq2[TreeNode, error] {
	return func(yield func(TreeNode, error) bool) {
		request, invalid := treeRequest(path, options)
		if invalid != nil {
			yield(TreeNode{}, invalid)
			return
		}
		hasStarted, isTokenRejected, deadline := false, false, z.deadline(ctx)
		yieldNode := func(node *quoratepb.TreeNode) bool {
			hasStarted = true
			return yield(treeNodeOf(node), nil)
		}
		for failures := 1; ; failures++ {
			err := z.streamTree(ctx, request, yieldNode)
			if err == nil {
				return
			}
			if err.tokenRejection != nil && isTokenRejected {
				err = err.tokenRejection
			}
			isTokenRejected = isTokenRejected || err.tokenRejection != nil
			wait := retryBackoff.waitAfter(err, failures)
			canRetry := !hasStarted && z.canRetry(err, request.Options.GetMinZxid()) && time.Until(deadline) > wait
			if canRetry && sleep(ctx, wait) == nil {
				continue
			}
			// The context can end during the wait for another attempt or for a newer token.
			if ctx.Err() != nil && err.cause == nil {
				err = contextError(ctx, err.Error())
			}
			yield(TreeNode{}, err)
			return
		}
	}
}

func treeRequest(path string, options []TreeOption) (*quoratepb.StreamTreeRequest, *Error) {
	request := &quoratepb.StreamTreeRequest{Path: path}
	for _, option := range options {
		_, isPoint := option.(pointOption)
		if isPoint && request.At != nil {
			return nil, newError(ErrBadArguments, "a tree has one point in the past: pass AtZxid or AtTime, once")
		}
		option.applyToTree(request)
	}
	return request, nil
}

// streamTree returns nil at the end of the tree, and when yield returns false.
func (z *znodes) streamTree(ctx context.Context, request *quoratepb.StreamTreeRequest,
	yield func(*quoratepb.TreeNode) bool) *Error {
	stream, failed := z.openStream(ctx)
	if failed != nil {
		return failed
	}
	defer stream.close()
	options := z.options(&request.Options)
	z.observed.chooseConsistency(options)
	options.MinZxid = z.observed.minZxid(options.Consistency, nil)
	tree, err := quoratepb.NewZnodeServiceClient(stream.connection.grpc).StreamTree(stream.ctx, request)
	if err != nil {
		return stream.failure(err)
	}
	isPast := request.At != nil
	hasRoot := false
	for hasStarted := false; ; hasStarted = true {
		part, err := receive(stream, tree, z.stallTimeout)
		if err == io.EOF && hasStarted {
			// If the root did not exist then, the stream has to end with ErrNoNode.
			if isPast && !hasRoot {
				return newError(ErrProtocol, "the server has sent a tree without its root")
			}
			return nil
		}
		if err != nil {
			return stream.failure(err)
		}
		stream.record(part.Header)
		if !hasStarted {
			stream.connection.unrepeatable.Add(1)
			defer stream.connection.unrepeatable.Add(-1)
		}
		for _, node := range part.Nodes {
			hasRoot = true
			if !yield(node) {
				return nil
			}
		}
	}
}

func treeNodeOf(node *quoratepb.TreeNode) TreeNode {
	return TreeNode{
		Znode: Znode{Path: node.Path, Data: node.Data, Stat: statOf(node.Stat)},
		Mode:  CreateMode(node.Mode),
		TTL:   milliseconds(int64(node.TtlMs)),
		ACL:   aclOf(node.Acl.GetEntries()),
	}
}

type treeOption func(*quoratepb.StreamTreeRequest)

func (o treeOption) applyToTree(r *quoratepb.StreamTreeRequest) { o(r) }

// Depth limits the tree: 0 for the znode itself, 1 for the znode and its children.
func Depth(levels int) TreeOption {
	return treeOption(func(r *quoratepb.StreamTreeRequest) { r.DepthMax = new(uint32(levels)) })
}

// WithACLs includes the ACL of each znode.
func WithACLs() TreeOption {
	return treeOption(func(r *quoratepb.StreamTreeRequest) { r.WithAcl = true })
}

// pointOption names a point in the past. A tree takes at most one.
type pointOption func(*quoratepb.StreamTreeRequest)

func (o pointOption) applyToTree(r *quoratepb.StreamTreeRequest) { o(r) }

// AtZxid reads the tree as it was after all txns up to and including this zxid. You get the znodes that you could read
// then and may read now. It cannot be combined with [AtTime].
//
// The call fails with [ErrNoNode] if the znode did not exist then, and with [ErrCompacted] if the server's history does
// not reach back that far.
func AtZxid(zxid uint64) TreeOption {
	return pointOption(func(r *quoratepb.StreamTreeRequest) {
		r.At = &quoratepb.StreamTreeRequest_AtZxid{AtZxid: zxid}
	})
}

// AtTime is like [AtZxid], for the last txn whose time on the leader's clock is not later than this. The time is
// rounded down to milliseconds.
func AtTime(at time.Time) TreeOption {
	return pointOption(func(r *quoratepb.StreamTreeRequest) {
		r.At = &quoratepb.StreamTreeRequest_AtTimeMs{AtTimeMs: at.UnixMilli()}
	})
}
