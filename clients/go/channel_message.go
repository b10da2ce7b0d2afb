package quorate

import (
	"errors"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// The fields that surround requests and results on a Channel. The client encodes and decodes them itself: the generated
// code uses reflection for each oneof, which takes a fifth of a call's processor time.
const (
	operationsField protowire.Number = 2  // of ChannelRequest
	idField         protowire.Number = 1  // of ChannelOperation and ChannelReply
	timeoutField    protowire.Number = 2  // of ChannelOperation
	headerField     protowire.Number = 1  // of ChannelResponse
	itemsField      protowire.Number = 2  // of ChannelResponse
	replyField      protowire.Number = 1  // of ChannelItem
	zxidField       protowire.Number = 2  // of ChannelReply
	errorField      protowire.Number = 31 // of ChannelReply
	reasonField     protowire.Number = 1  // of Error
)

// probe is a ChannelRequest with one operation without content, whose id is 0. Each server rejects it at once.
var probe = protowire.AppendBytes(protowire.AppendTag(nil, operationsField, protowire.BytesType), nil)

// appendOperation adds an encoded request to an encoded ChannelRequest. field is its number in ChannelOperation.
func appendOperation(message []byte, id, timeoutMs uint64, field protowire.Number, request []byte) []byte {
	length := protowire.SizeTag(idField) + protowire.SizeVarint(id) +
		protowire.SizeTag(timeoutField) + protowire.SizeVarint(timeoutMs) +
		protowire.SizeTag(field) + protowire.SizeBytes(len(request))
	message = protowire.AppendVarint(protowire.AppendTag(message, operationsField, protowire.BytesType), uint64(length))
	message = protowire.AppendVarint(protowire.AppendTag(message, idField, protowire.VarintType), id)
	message = protowire.AppendVarint(protowire.AppendTag(message, timeoutField, protowire.VarintType), timeoutMs)
	return protowire.AppendBytes(protowire.AppendTag(message, field, protowire.BytesType), request)
}

// channelReply is a ChannelReply whose result is still encoded.
type channelReply struct {
	id, zxid uint64
	// field is the number of the result in ChannelReply.
	field  protowire.Number
	result []byte
}

// parseResponse splits a ChannelResponse. It appends the replies to a slice; their results are parts of the message.
func parseResponse(message []byte, replies []channelReply) (*quoratepb.ReplyHeader, []channelReply, error) {
	var header *quoratepb.ReplyHeader
	var err error
	for part := (fieldScanner{rest: message}); part.next(&err); {
		switch part.number {
		case headerField:
			header = &quoratepb.ReplyHeader{}
			err = proto.Unmarshal(part.bytes, header)
		case itemsField:
			for item := (fieldScanner{rest: part.bytes}); item.next(&err); {
				if item.number == replyField {
					var reply channelReply
					reply, err = parseReply(item.bytes)
					replies = append(replies, reply)
				}
			}
		}
	}
	return header, replies, err
}

func parseReply(message []byte) (reply channelReply, err error) {
	for part := (fieldScanner{rest: message}); part.next(&err); {
		switch {
		case part.number == idField:
			reply.id = part.varint
		case part.number == zxidField:
			reply.zxid = part.varint
		case part.number == errorField || resultFields[part.number]:
			reply.field, reply.result = part.number, part.bytes
		}
	}
	return reply, err
}

// isProgress tells whether a reply shows that the server can serve. A server that cannot still rejects the probe, and
// replies UNAVAILABLE or DEADLINE_EXCEEDED.
func (r channelReply) isProgress() bool {
	if r.field != errorField {
		return true
	}
	var reason quoratepb.ErrorReason
	var err error
	for part := (fieldScanner{rest: r.result}); part.next(&err); {
		if part.number == reasonField {
			reason = quoratepb.ErrorReason(part.varint)
		}
	}
	return r.id != 0 && reason != quoratepb.ErrorReason_ERROR_REASON_UNAVAILABLE &&
		reason != quoratepb.ErrorReason_ERROR_REASON_DEADLINE_EXCEEDED
}

// decode decodes the result of an operation into a response, or returns the error in its place.
func (r *channelReply) decode(operation operation, response response) *Error {
	var err error
	switch r.field {
	case operation.field:
		if err = proto.Unmarshal(r.result, response); err == nil {
			return nil
		}
	case errorField:
		failed := &quoratepb.Error{}
		if err = proto.Unmarshal(r.result, failed); err == nil {
			return errorOfReply(failed, r.zxid)
		}
	default:
		err = errors.New("it has an unexpected type")
	}
	return newError(ErrProtocol, "cannot read the server's result: %v", err)
}

// fieldScanner visits the fields of an encoded message.
type fieldScanner struct {
	rest   []byte
	number protowire.Number
	// The type of the field determines which of these is set.
	varint uint64
	bytes  []byte
}

// next moves to the next field. It returns false after the last one, or if there is an error, which it can also set.
func (s *fieldScanner) next(err *error) bool {
	if *err != nil || len(s.rest) == 0 {
		return false
	}
	number, kind, length := protowire.ConsumeTag(s.rest)
	if length >= 0 {
		*s = fieldScanner{rest: s.rest[length:], number: number}
		switch kind {
		case protowire.VarintType:
			s.varint, length = protowire.ConsumeVarint(s.rest)
		case protowire.BytesType:
			s.bytes, length = protowire.ConsumeBytes(s.rest)
		default:
			length = protowire.ConsumeFieldValue(number, kind, s.rest)
		}
	}
	if length < 0 {
		*err = protowire.ParseError(length)
		return false
	}
	s.rest = s.rest[length:]
	return true
}
