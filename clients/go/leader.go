package quorate

import (
	"bytes"
	"context"
	"iter"
	"log/slog"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// leaderSilenceMax is the time without a message after which the client asks again. A server sends nothing while the
// leader stays, so only a new call shows whether the server still works.
const leaderSilenceMax = defaultProgressInterval

// leaderPatience is the time without a message after which the leader is stale: the new call has no reply either.
const leaderPatience = leaderSilenceMax + 3*time.Second

// Leader is the leader of an election, or the first holder of a lock. Only Path is set if you may not read its znode.
type Leader struct {
	// Path is that of its znode.
	Path string
	// Token is its fencing token.
	Token uint64
	// Data is what it has published with [DescribeHolder], such as its address.
	Data []byte
	// SessionID is its [Session.ID].
	SessionID uint64
}

// Leader returns who leads the election of [Session.Lead] on a path; nil if nobody does.
func (c *Client) Leader(ctx context.Context, path string) (leader *Leader, err error) {
	ctx, cancel := c.withDeadline(ctx)
	defer cancel()
	for leader, err = range c.followLeader(ctx, path, newHealth(slog.New(slog.DiscardHandler), "leader", path)) {
		break
	}
	return leader, err
}

// FollowLeader returns the present leader, then each new one; nil while nobody leads. A leader of only some milliseconds
// may be skipped.
//
// After its first result, the loop outlasts all failures. It ends with an error when the context ends, or the client is
// closed.
func (c *Client) FollowLeader(ctx context.Context, path string) iter.Seq2[*Leader, error] {
	return func(yield func(*Leader, error) bool) {
		leaders, _ := c.FollowLeaderWithHealth(ctx, path)
		leaders(yield)
	}
}

// FollowLeaderWithHealth does the same as [Client.FollowLeader], for one loop. It also tells whether the last result is
// current, while the loop waits for the next one.
func (c *Client) FollowLeaderWithHealth(ctx context.Context, path string) (iter.Seq2[*Leader, error], *Health) {
	health := newHealth(c.log, "leader", path)
	return c.followLeader(ctx, path, health), health
}

func (c *Client) followLeader(ctx context.Context, path string, health *Health) iter.Seq2[*Leader, error] {
	return func(yield func(*Leader, error) bool) {
		o := &leaderObserver{path: path, health: health, yield: yield}
		err := health.keep(ctx, noError, func() error {
			for !o.isStopped {
				if err := c.callLockService(ctx, path, c.failFast && !o.hasStarted, health, o.receiveAll); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			yield(nil, err)
		}
	}
}

// leaderObserver follows an election on one stream after another. Each begins with a linearizable read, so no earlier
// leader comes back.
type leaderObserver struct {
	path   string
	health *Health
	yield  func(*Leader, error) bool
	// last is the holder that the caller knows, if hasStarted is set.
	last       *quoratepb.Holder
	hasStarted bool
	// isStopped is set when the caller has ended the loop.
	isStopped bool
}

// receiveAll returns nil if the stream has worked, and the next one can follow.
func (o *leaderObserver) receiveAll(stream *stream) *Error {
	stream.canResume = true
	locks := quoratepb.NewLockServiceClient(stream.connection.grpc)
	rpc, err := locks.Observe(stream.ctx, &quoratepb.ObserveRequest{Path: o.path})
	if err != nil {
		return stream.failure(err)
	}
	stream.link.recordCall(stream.connection, time.Now())
	message, err := receive(stream, rpc, stream.core.stallTimeout)
	if err != nil {
		return stream.failure(err)
	}
	for ; err == nil; message, err = receive(stream, rpc, leaderSilenceMax) {
		stream.record(message.Header)
		o.health.confirm()
		if o.isStopped = !o.emit(message.Holders); o.isStopped {
			return nil
		}
		o.health.expectMessage(leaderPatience, stream.connection.transfers)
	}
	if context.Cause(stream.ctx) == errStalled {
		return nil
	}
	failure := stream.failure(err)
	if !failure.Retryable() || sleep(stream.caller, retryBackoff.waitAfter(failure, 1)) != nil {
		return failure
	}
	return nil
}

// emit passes a change of the leader to the caller, and tells whether the caller wants more.
func (o *leaderObserver) emit(holders []*quoratepb.Holder) bool {
	var first *quoratepb.Holder
	var leader *Leader
	if len(holders) > 0 {
		first = holders[0]
		leader = &Leader{first.Path, first.Token, bytes.Clone(first.Data), first.SessionId}
	}
	isKnown := o.hasStarted && proto.Equal(first, o.last)
	o.last, o.hasStarted = first, true
	return isKnown || o.yield(leader, nil)
}
