package wire

import (
	"context"

	"google.golang.org/protobuf/proto"
)

// Invoke makes an RPC with one request, and returns with the first message of the response.
func (c *Conn) Invoke(ctx context.Context, method string, request, reply proto.Message) error {
	message, err := proto.Marshal(request)
	if err != nil {
		return err
	}
	result := &firstEvent{arrived: make(chan struct{})}
	stream, err := c.Open(method, nil, result)
	if err != nil {
		return err
	}
	defer stream.Cancel()
	stream.send(message, true)
	if !c.Await(ctx, result.arrived) {
		return ctx.Err()
	}
	if result.err != nil {
		return result.err
	}
	return proto.Unmarshal(result.message, reply)
}

// firstEvent keeps the first message of a stream, or else its end.
type firstEvent struct {
	// arrived is closed when the other fields are set.
	arrived chan struct{}
	message []byte
	err     error
}

func (f *firstEvent) OnMessage(message []byte) { f.keep(message, nil) }
func (f *firstEvent) OnChange()                {}
func (f *firstEvent) OnEnd(err error)          { f.keep(nil, err) }

func (f *firstEvent) keep(message []byte, err error) {
	select {
	case <-f.arrived:
	default:
		f.message, f.err = append(f.message, message...), err
		close(f.arrived)
	}
}
