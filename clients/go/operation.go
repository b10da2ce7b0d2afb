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
	// field is the number of the request in ChannelOperation, and of its result in ChannelReply.
	field protowire.Number
	// method is the full name of the RPC.
	method string
}

// operations has the operation for each type of request that has both a field in ChannelOperation and an RPC.
// resultFields has the fields of these operations.
var operations, resultFields = describeOperations()

func describeOperations() (map[protoreflect.MessageDescriptor]operation, map[protowire.Number]bool) {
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
	described, fields := make(map[protoreflect.MessageDescriptor]operation), make(map[protowire.Number]bool)
	for i := range requests.Len() {
		field := requests.Get(i)
		if method, hasRPC := methods[field.Message()]; hasRPC {
			described[field.Message()] = operation{field.Number(), method}
			fields[field.Number()] = true
		}
	}
	return described, fields
}

func operationOf(request proto.Message) operation {
	return operations[request.ProtoReflect().Descriptor()]
}
