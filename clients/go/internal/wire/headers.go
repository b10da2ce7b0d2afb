package wire

import (
	"encoding/base64"
	"io"
	"net/url"
	"strconv"
	"strings"

	"golang.org/x/net/http2/hpack"
	statuspb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// headerBytesMax is the maximum size of a received header. Servers keep all headers together below 8 KiB.
const headerBytesMax = 64 << 10

// headerBlock has the fields that matter in the headers or trailers of a response.
type headerBlock struct {
	endsStream, hasServer              bool
	httpStatus, code, message, details string
}

func (b *headerBlock) add(field hpack.HeaderField) {
	switch field.Name {
	case ":status":
		b.httpStatus = field.Value
	case "server":
		b.hasServer = true
	case "grpc-status":
		b.code = field.Value
	case "grpc-message":
		b.message = field.Value
	case "grpc-status-details-bin":
		b.details = field.Value
	}
}

// end returns the error with which the block ends its stream; nil if the stream continues.
func (b *headerBlock) end() error {
	switch {
	case b.endsStream && b.code != "":
		return b.status()
	case b.httpStatus == "404":
		return status.Error(codes.Unimplemented, "HTTP status 404")
	case b.httpStatus != "" && b.httpStatus != "200":
		return status.Error(codes.Unavailable, "HTTP status "+b.httpStatus)
	case b.endsStream:
		return io.ErrUnexpectedEOF
	}
	return nil
}

func (b *headerBlock) status() error {
	code, err := strconv.ParseInt(b.code, 10, 32)
	if err != nil {
		return status.Errorf(codes.Unknown, "gRPC status %q", b.code)
	}
	if codes.Code(code) == codes.OK {
		return io.EOF
	}
	detailed := &statuspb.Status{}
	encoded, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(b.details, "="))
	if err == nil && proto.Unmarshal(encoded, detailed) == nil && detailed.Code == int32(code) {
		return status.ErrorProto(detailed)
	}
	message, err := url.PathUnescape(b.message)
	if err != nil {
		message = b.message
	}
	return status.Error(codes.Code(code), message)
}
