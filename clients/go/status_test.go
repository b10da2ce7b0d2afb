package quorate

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	statuspb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
)

// malformedRefusal ends each RPC with PermissionDenied, and then replaces one field of this status.
type malformedRefusal struct {
	field, value string
	usesTrailers bool
}

func (r malformedRefusal) ServeHTTP(response http.ResponseWriter, _ *http.Request) {
	response.Header().Set("content-type", "application/grpc")
	prefix := ""
	if r.usesTrailers {
		response.(http.Flusher).Flush()
		prefix = http.TrailerPrefix
	}
	response.Header().Set(prefix+"grpc-status", "7")
	response.Header().Set(prefix+"grpc-message", "not today")
	response.Header().Set(prefix+r.field, r.value)
}

func (r malformedRefusal) check(t *testing.T, expected Reason) {
	network := newFakeNetwork()
	server := &http.Server{Handler: r, Protocols: &http.Protocols{}}
	server.Protocols.SetUnencryptedHTTP2(true)
	go server.Serve(network.listen(t, testAddress))
	t.Cleanup(func() { server.Close() })
	client := network.connect(t, Config{})

	// Too short for another attempt at a write.
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	_, err := client.Create(ctx, "/a", nil)
	if !errors.Is(err, expected) || maybeApplied(err) != (expected == ErrConnectionLost) {
		t.Errorf("write: %#v", err)
	}

	// A watch tries again after a lost connection, until its context ends.
	for _, err := range client.Watch(withinAMinute(t), "/a") {
		if !errors.Is(err, expected) && !(expected == ErrConnectionLost && errors.Is(err, ErrTimeout)) {
			t.Errorf("watch: %#v", err)
		}
	}
}

// malformedDetail returns the details of a status, in which one message cannot be decoded.
func malformedDetail(t *testing.T, name string) string {
	detail := &anypb.Any{TypeUrl: "type.googleapis.com/google.rpc." + name, Value: []byte{0xff}}
	encoded, err := proto.Marshal(&statuspb.Status{Code: int32(codes.PermissionDenied), Details: []*anypb.Any{detail}})
	if err != nil {
		t.Fatal(err)
	}
	return base64.RawStdEncoding.EncodeToString(encoded)
}

func TestMalformedStatusIsAnOrdinaryError(t *testing.T) {
	const details = "grpc-status-details-bin"
	cases := []struct {
		field, value string
		expected     Reason
	}{
		// grpc-go replaces this status with Internal.
		{details, "!", ErrConnectionLost},
		{details, "////", ErrNoAuth},
		{details, malformedDetail(t, "ErrorInfo"), ErrNoAuth},
		{details, malformedDetail(t, "RetryInfo"), ErrNoAuth},
		{"grpc-message", "%zz %ff 100%", ErrNoAuth},
		{"grpc-status", "7x", ErrConnectionLost},
		{"grpc-status", "-1", ErrConnectionLost},
		{"grpc-status", "99", ErrConnectionLost},
	}
	for _, c := range cases {
		for _, usesTrailers := range []bool{false, true} {
			refusal := malformedRefusal{c.field, c.value, usesTrailers}
			t.Run(fmt.Sprint(refusal), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { refusal.check(t, c.expected) })
			})
		}
	}
}

func TestDelayOutOfRangeIsIgnored(t *testing.T) {
	for seconds, expected := range map[int64]time.Duration{2: 2 * time.Second, -1: 0, math.MaxInt64: 0} {
		info := &errdetails.RetryInfo{RetryDelay: &durationpb.Duration{Seconds: seconds}}
		sent, err := status.New(codes.Unavailable, "message").WithDetails(info)
		if err != nil {
			t.Fatal(err)
		}
		if e, _ := errorOfStatus(sent.Err()); e.RetryAfter != expected {
			t.Errorf("%d s: %v", seconds, e.RetryAfter)
		}
	}
}
