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

// TreeOption is an option of [Client.Tree]: [Depth], [WithData], [WithACLs] or a [Consistency].
type TreeOption interface {
	applyToTree(*quoratepb.StreamTreeRequest)
}

// Tree returns a znode and its descendants as of one txn: parents first, siblings ordered by the bytes of their names.
// Znodes that the caller may not read are left out, with their descendants. If the call fails, the last item is an
// error.
func (z *znodes) Tree(ctx context.Context, path string, options ...TreeOption) iter.Seq2[TreeNode, error] {
	return func(yield func(TreeNode, error) bool) {
		request := &quoratepb.StreamTreeRequest{Path: path}
		for _, option := range options {
			option.applyToTree(request)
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

// streamTree returns nil at the end of the tree, and when yield returns false.
func (z *znodes) streamTree(ctx context.Context, request *quoratepb.StreamTreeRequest,
	yield func(*quoratepb.TreeNode) bool) *Error {
	stream, failed := z.openStream(ctx)
	if failed != nil {
		return failed
	}
	defer stream.close()
	options := z.options(&request.Options)
	options.MinZxid = z.observed.minZxid(options.Consistency, nil)
	tree, err := quoratepb.NewZnodeServiceClient(stream.connection.grpc).StreamTree(stream.ctx, request)
	if err != nil {
		return stream.failure(err)
	}
	for hasStarted := false; ; hasStarted = true {
		part, err := receive(stream, tree, z.stallTimeout)
		if err == io.EOF && hasStarted {
			return nil
		}
		if err != nil {
			return stream.failure(err)
		}
		stream.link.record(stream.connection, part.Header)
		for _, node := range part.Nodes {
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
