package quorate

import (
	"context"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

type channelServer = quoratepb.SessionService_ChannelServer

func (f *fakeServer) Channel(stream channelServer) error {
	f.channels.Add(1)
	f.openChannels.Add(1)
	defer f.openChannels.Add(-1)
	if f.channel != nil {
		return f.channel(stream)
	}
	return f.serveChannel(stream)
}

// serveChannel answers the operations of a Channel in order, with the handlers of the unary RPCs.
func (f *fakeServer) serveChannel(stream channelServer) error {
	for {
		message, err := stream.Recv()
		if err != nil {
			return err
		}
		for _, operation := range message.Operations {
			if err := stream.Send(f.answer(stream.Context(), operation)); err != nil {
				return err
			}
		}
	}
}

// answerProbe answers the first message of a Channel.
func (f *fakeServer) answerProbe(stream channelServer) error {
	message, err := stream.Recv()
	if err != nil {
		return err
	}
	if len(message.Operations) != 1 || message.Operations[0].Operation != nil {
		panic(fmt.Sprintf("%v is no probe", message))
	}
	return stream.Send(f.answer(stream.Context(), message.Operations[0]))
}

// answer returns the message with the reply to an operation.
func (f *fakeServer) answer(ctx context.Context, operation *quoratepb.ChannelOperation) *quoratepb.ChannelResponse {
	reply := &quoratepb.ChannelReply{Id: operation.Id}
	item := &quoratepb.ChannelItem{Item: &quoratepb.ChannelItem_Reply{Reply: reply}}
	message := &quoratepb.ChannelResponse{Items: []*quoratepb.ChannelItem{item}}
	result, err := f.execute(ctx, operation)
	if err != nil {
		failure, _ := errorOfStatus(err)
		message.Header, reply.Zxid = failure.header, failure.Zxid
		reply.Result = &quoratepb.ChannelReply_Error{Error: &quoratepb.Error{
			Reason:       quoratepb.ErrorReason(quoratepb.ErrorReason_value[reasonPrefix+string(failure.Reason)]),
			Message:      failure.Message,
			Path:         &failure.Path,
			Name:         &failure.Name,
			RetryAfterMs: new(uint32(failure.RetryAfter.Milliseconds())),
			MaybeApplied: failure.statedMaybeApplied,
		}}
		return message
	}
	message.Header = result.GetHeader()
	if value := result.ProtoReflect(); value.IsValid() {
		request := operation.ProtoReflect()
		name := request.WhichOneof(request.Descriptor().Oneofs().ByName("operation")).Name()
		field := reply.ProtoReflect().Descriptor().Fields().ByName(name)
		reply.ProtoReflect().Set(field, protoreflect.ValueOfMessage(value))
	}
	return message
}

func (f *fakeServer) execute(ctx context.Context, operation *quoratepb.ChannelOperation) (response, error) {
	switch operation := operation.Operation.(type) {
	case *quoratepb.ChannelOperation_Get:
		return f.get(ctx, operation.Get)
	case *quoratepb.ChannelOperation_Create:
		return f.create(ctx, operation.Create)
	case *quoratepb.ChannelOperation_Delete:
		return f.remove(ctx, operation.Delete)
	case *quoratepb.ChannelOperation_ListChildren:
		return f.list(ctx, operation.ListChildren)
	case *quoratepb.ChannelOperation_Open:
		return f.Open(ctx, operation.Open)
	case *quoratepb.ChannelOperation_Close:
		return f.Close(ctx, operation.Close)
	case *quoratepb.ChannelOperation_KeepAlive:
		return f.answerKeepAlive()
	}
	return nil, serverError(codes.InvalidArgument, ErrBadArguments, nil)
}
