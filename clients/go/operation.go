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
	result protoreflect.FieldDescriptor
	// method is the full name of the RPC.
	method string
}

// operations has the operation for each type of request that has both a field in ChannelOperation and an RPC.
var operations = describeOperations()

func describeOperations() map[protoreflect.MessageDescriptor]operation {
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
	described := make(map[protoreflect.MessageDescriptor]operation)
	for i := range requests.Len() {
		field := requests.Get(i)
		if method, hasRPC := methods[field.Message()]; hasRPC {
			described[field.Message()] = operation{results.ByNumber(field.Number()), method}
		}
	}
	return described
}

func operationOf(request proto.Message) operation {
	return operations[request.ProtoReflect().Descriptor()]
}

// encode returns a request as a field of ChannelOperation.
func (o operation) encode(request proto.Message) ([]byte, error) {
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
