package quorate

import (
	"context"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// channelRPC is the RPC of a channelStream. The gRPC library blocks while it sends or receives, so each direction has a
// goroutine, and the methods of a channelRPC never wait.
type channelRPC struct {
	cancel   context.CancelFunc
	outgoing chan *quoratepb.ChannelRequest
	// isBusy is set from send until the library has taken the message. The mutex of the channels guards it.
	isBusy bool
}

// startChannelRPC starts the RPC, which reports its events to the stream.
func startChannelRPC(s *channelStream) *channelRPC {
	ctx, cancel := context.WithCancel(s.owner.authorizer.authorize(context.Background(), s.token))
	r := &channelRPC{cancel: cancel, outgoing: make(chan *quoratepb.ChannelRequest, 1)}
	go func() { s.onEnd(r.run(ctx, s)) }()
	return r
}

// send sends a message. The RPC must not be busy.
func (r *channelRPC) send(message *quoratepb.ChannelRequest) {
	r.isBusy = true
	r.outgoing <- message
}

// run receives messages until the RPC ends, and returns its status; [io.EOF] for OK.
func (r *channelRPC) run(ctx context.Context, s *channelStream) error {
	rpc, err := quoratepb.NewSessionServiceClient(s.owner.grpc).Channel(ctx)
	if err != nil {
		return err
	}
	go r.sendAll(ctx, rpc, s)
	// An error shows in Recv, too.
	headers, _ := rpc.Header()
	for {
		message, err := rpc.Recv()
		if err != nil {
			return err
		}
		s.onMessage(message, len(headers["server"]) > 0)
	}
}

func (r *channelRPC) sendAll(ctx context.Context, rpc quoratepb.SessionService_ChannelClient, s *channelStream) {
	for {
		select {
		case message := <-r.outgoing:
			// After an error, Recv returns the status.
			if rpc.Send(message) != nil {
				return
			}
			s.whileOpen(func() { r.isBusy = false })
		case <-ctx.Done():
			return
		}
	}
}
