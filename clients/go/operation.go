package quorate

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// response is the result of an operation. It has a header only after a unary RPC.
type response interface {
	proto.Message
	GetHeader() *quoratepb.ReplyHeader
}

// operation tells how requests of one type travel: on a Channel, and as a unary RPC.
type operation struct {
	// result is the field of the result in ChannelReply. The request has the same number in ChannelOperation.
	// It is nil if Channels lack the operation.
	result protoreflect.FieldDescriptor
	// method is the full name of the RPC.
	method string
}

// operations has the operation for each type of request that has an RPC.
var operations = describeOperations()

func describeOperations() map[protoreflect.MessageDescriptor]operation {
	described := make(map[protoreflect.MessageDescriptor]operation)
	for _, service := range []protoreflect.ServiceDescriptor{
		quoratepb.File_quorate_v1_znode_proto.Services().ByName("ZnodeService"),
		quoratepb.File_quorate_v1_session_proto.Services().ByName("SessionService"),
	} {
		for i := range service.Methods().Len() {
			method := service.Methods().Get(i)
			described[method.Input()] = operation{method: fmt.Sprintf("/%s/%s", service.FullName(), method.Name())}
		}
	}
	requests := new(quoratepb.ChannelOperation).ProtoReflect().Descriptor().Fields()
	results := new(quoratepb.ChannelReply).ProtoReflect().Descriptor().Fields()
	for i := range requests.Len() {
		field := requests.Get(i)
		if unary, hasRPC := described[field.Message()]; hasRPC {
			described[field.Message()] = operation{results.ByNumber(field.Number()), unary.method}
		}
	}
	return described
}

func operationOf(request proto.Message) operation {
	return operations[request.ProtoReflect().Descriptor()]
}

// encode returns a request as a field of ChannelOperation, or by itself if there is no such field.
func (o operation) encode(request proto.Message) ([]byte, error) {
	if o.result == nil {
		return proto.Marshal(request)
	}
	size := proto.Size(request)
	field := make([]byte, 0, overheadBytesMax+size)
	field = protowire.AppendVarint(protowire.AppendTag(field, o.result.Number(), protowire.BytesType), uint64(size))
	return proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(field, request)
}

// readResult copies the result in a reply to the response, or returns the error in its place.
func (o operation) readResult(reply *quoratepb.ChannelReply, response response) *Error {
	if failed := reply.GetError(); failed != nil {
		return errorOfReply(failed, reply.Zxid)
	}
	result := reply.ProtoReflect().Get(o.result).Message()
	if !result.IsValid() {
		return newError(ErrProtocol, "cannot read the server's result: it has an unexpected type")
	}
	proto.Reset(response)
	proto.Merge(response, result.Interface())
	return nil
}
