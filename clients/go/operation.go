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
	// request is the field in ChannelOperation, and result the field in ChannelReply.
	request protowire.Number
	result  protoreflect.FieldDescriptor
	// method is the full name of the RPC.
	method string
}

// operations has the operation for each type of request that has both a field in ChannelOperation and an RPC.
var operations = describeOperations()

func describeOperations() map[protoreflect.MessageDescriptor]*operation {
	methods := make(map[protoreflect.MessageDescriptor]string)
	for _, service := range []protoreflect.ServiceDescriptor{
		quoratepb.File_quorate_v1_znode_proto.Services().ByName("ZnodeService"),
		quoratepb.File_quorate_v1_session_proto.Services().ByName("SessionService"),
	} {
		for i := range service.Methods().Len() {
			method := service.Methods().Get(i)
			methods[method.Input()] = fmt.Sprintf("/%s/%s", service.FullName(), method.Name())
		}
	}
	requests := new(quoratepb.ChannelOperation).ProtoReflect().Descriptor().Fields()
	results := new(quoratepb.ChannelReply).ProtoReflect().Descriptor().Fields()
	described := make(map[protoreflect.MessageDescriptor]*operation)
	for i := range requests.Len() {
		field := requests.Get(i)
		if method, hasRPC := methods[field.Message()]; hasRPC {
			described[field.Message()] = &operation{field.Number(), results.ByName(field.Name()), method}
		}
	}
	return described
}

func operationOf(request proto.Message) *operation {
	return operations[request.ProtoReflect().Descriptor()]
}

// newResponse returns an empty result.
func (o *operation) newResponse() response {
	return new(quoratepb.ChannelReply).ProtoReflect().NewField(o.result).Message().Interface().(response)
}

// responseIn returns the result or the error in a reply on a Channel.
func (o *operation) responseIn(reply *quoratepb.ChannelReply) (response, *Error) {
	if failed := reply.GetError(); failed != nil {
		return nil, errorOfReply(failed, reply.Zxid)
	}
	result := reply.ProtoReflect().Get(o.result).Message()
	if !result.IsValid() {
		return nil, newError(ErrProtocol, "the server sent a result of an unexpected type")
	}
	return result.Interface().(response), nil
}
