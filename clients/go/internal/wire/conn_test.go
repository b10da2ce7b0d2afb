package wire

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

func windowSetting(bytes uint32) http2.Setting {
	return http2.Setting{ID: http2.SettingInitialWindowSize, Val: bytes}
}

func TestDataStaysWithinTheWindows(t *testing.T) {
	conn, p := connectToPeer(t, windowSetting(10))
	expect := func(expected map[uint32]int) {
		t.Helper()
		if received := p.dataBytes(); !maps.Equal(received, expected) {
			t.Fatalf("%v, not %v", received, expected)
		}
	}
	large, small := open(t, conn), open(t, conn)
	large.Send(make([]byte, 70_000-PrefixBytes))
	small.Send(nil)
	expect(map[uint32]int{large.id: 10, small.id: PrefixBytes})
	// The window becomes negative.
	p.WriteSettings(windowSetting(4))
	p.WriteWindowUpdate(large.id, 7)
	expect(map[uint32]int{large.id: 1})
	p.WriteSettings(windowSetting(100_000))
	const sent = 11 + PrefixBytes
	expect(map[uint32]int{large.id: initialWindowBytes - sent})
	if !large.IsBusy() || small.IsBusy() {
		t.Error("only the large message waits")
	}
	p.WriteWindowUpdate(0, 100_000)
	expect(map[uint32]int{large.id: 70_000 - (initialWindowBytes - PrefixBytes)})
}

// The messages exceed the windows of both sides, and the buffers of the socket.
func TestLargeMessagesPassBothWaysWithTLS(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		buffer := make([]byte, 100_000)
		for length, err := 0, error(nil); err == nil; http.NewResponseController(response).Flush() {
			length, err = request.Body.Read(buffer)
			response.Write(buffer[:length])
		}
	}))
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()
	socket, err := net.Dial("tcp", server.Listener.Addr().String())
	check(t, err)
	roots := server.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs
	conn, err := Connect(t.Context(), socket, &tls.Config{RootCAs: roots, ServerName: "127.0.0.1"}, "quorate.test")
	check(t, err)
	defer conn.Close()
	stream, message := open(t, conn), make([]byte, receiveWindowBytes/2+1)
	for range 2 {
		rand.Read(message)
		stream.Send(message)
		conn.Interrupt()
		stream.expectMessage(string(message))
	}
	if conn.mu.Lock(); stream.unsent.Cap() > bufferBytes {
		t.Errorf("a buffer of %d bytes remains", stream.unsent.Cap())
	}
	conn.mu.Unlock()
}

func TestDataOfCancelledStreamsRestoresTheWindow(t *testing.T) {
	conn, p := connectToPeer(t)
	stream := open(t, conn)
	stream.Cancel()
	next[*http2.RSTStreamFrame](p)
	for range receiveWindowBytes / 4 / frameBytesMax {
		p.WriteData(stream.id, false, make([]byte, frameBytesMax))
	}
	if update := next[*http2.WindowUpdateFrame](p); update.StreamID != 0 || update.Increment != receiveWindowBytes/4 {
		t.Errorf("%v", update)
	}
}

func TestMessagesAreIndependentOfFrames(t *testing.T) {
	conn, p := connectToPeer(t)
	stream := open(t, conn)
	data := bytes.Join([][]byte{prefixed("one"), prefixed(""), prefixed("three")}, nil)
	for split := range data {
		p.WriteData(stream.id, false, data[:split])
		p.WriteDataPadded(stream.id, false, data[split:], make([]byte, 3))
		for _, message := range []string{"one", "", "three"} {
			stream.expectMessage(message)
		}
	}
}

func TestReadingContinuesAfterAWaitHasEndedWithinAFrame(t *testing.T) {
	conn, p := connectToPeer(t)
	stream := open(t, conn)
	var frame bytes.Buffer
	http2.NewFramer(&frame, nil).WriteData(stream.id, false, prefixed("late"))
	for frame.Len() > 0 {
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		if conn.Await(ctx, stream.signal) {
			t.Fatal(<-stream.events)
		}
		cancel()
		p.socket.Write(frame.Next(1))
	}
	stream.expectMessage("late")
}

func TestPingsAreAnsweredWithoutACaller(t *testing.T) {
	conn, p := connectToPeer(t)
	stream := open(t, conn)
	for i := range byte(3) {
		p.WritePing(false, [8]byte{i})
		if answer := next[*http2.PingFrame](p); !answer.IsAck() || answer.Data != [8]byte{i} {
			t.Fatalf("%v", answer)
		}
		p.WriteData(stream.id, false, prefixed("reply"))
		stream.expectMessage("reply")
	}
}

func TestGoAwayEndsOnlyLaterStreams(t *testing.T) {
	conn, p := connectToPeer(t)
	accepted, refused := open(t, conn), open(t, conn)
	p.WriteGoAway(accepted.id, http2.ErrCodeNo, nil)
	if err := refused.awaitEnd(); !errors.Is(err, ErrBroken) {
		t.Error(err)
	}
	if _, err := conn.Open("/test/Echo", nil, refused); err == nil || !conn.IsDraining() {
		t.Error("the connection opens further streams")
	}
	p.WriteData(accepted.id, false, prefixed("reply"))
	accepted.expectMessage("reply")
	accepted.Cancel()
	// Returns when the client has closed the socket.
	_, err := io.Copy(io.Discard, p.socket)
	check(t, err)
}

func TestLargeMetadataIsSplitAndTokensAreNotIndexed(t *testing.T) {
	conn, p := connectToPeer(t)
	token := strings.Repeat("~", 2*frameBytesMax)
	open(t, conn, "authorization", token)
	fields := next[*http2.MetaHeadersFrame](p).Fields
	if last := fields[len(fields)-1]; last.Value != token || !last.Sensitive {
		t.Errorf("%.80v", last)
	}
}

func TestTrailersCanReferToThoseOfACancelledStream(t *testing.T) {
	conn, p := connectToPeer(t)
	cancelled, stream := open(t, conn), open(t, conn)
	cancelled.Cancel()
	sent, err := status.New(codes.NotFound, "no znode").WithDetails(status.New(codes.OK, "detail").Proto())
	check(t, err)
	details, err := proto.Marshal(sent.Proto())
	check(t, err)
	encoded := base64.StdEncoding.EncodeToString(details)
	for _, id := range []uint32{cancelled.id, stream.id} {
		p.writeHeaders(id, true, "grpc-status", "5", "grpc-status-details-bin", encoded)
	}
	if received := status.Convert(stream.awaitEnd()); !proto.Equal(received.Proto(), sent.Proto()) {
		t.Errorf("%v", received)
	}
}

func TestEndsOfAStreamKeepTheConnection(t *testing.T) {
	conn, p := connectToPeer(t)
	for expected, end := range map[string]func(id uint32){
		"EOF":                  func(id uint32) { p.writeHeaders(id, true, "grpc-status", "0") },
		`gRPC status "x"`:      func(id uint32) { p.writeHeaders(id, true, "grpc-status", "x") },
		"HTTP status 502":      func(id uint32) { p.writeHeaders(id, false, ":status", "502") },
		"Unimplemented":        func(id uint32) { p.writeHeaders(id, true, ":status", "404") },
		"unexpected EOF":       func(id uint32) { p.WriteData(id, true, prefixed("cut")[:6]) },
		"REFUSED_STREAM":       func(id uint32) { p.WriteRSTStream(id, http2.ErrCodeRefusedStream) },
		"is compressed":        func(id uint32) { p.WriteData(id, false, []byte{1, 0, 0, 0, 0}) },
		"has 4294967295 bytes": func(id uint32) { p.WriteData(id, false, []byte{0, 255, 255, 255, 255}) },
		"NotFound desc = a b": func(id uint32) {
			p.writeHeaders(id, true, "grpc-status", "5", "grpc-message", "a%20b")
		},
	} {
		stream := open(t, conn)
		end(stream.id)
		if err := stream.awaitEnd(); !strings.Contains(err.Error(), expected) || conn.IsDraining() {
			t.Errorf("%v, not %s", err, expected)
		}
	}
}

func TestBrokenPeerEndsAllStreams(t *testing.T) {
	for name, misbehave := range map[string]func(*peer){
		"closes within a frame": func(p *peer) {
			p.socket.Write([]byte{0, 0, 9, 0, 0, 0, 0, 0, 1, 0})
			p.socket.Close()
		},
		"speaks HTTP/1":       func(p *peer) { io.WriteString(p.socket, "HTTP/1.1 400 Bad Request\r\n\r\n") },
		"sends a large frame": func(p *peer) { p.WriteData(1, false, make([]byte, frameBytesMax+1)) },
		"overflows a window":  func(p *peer) { p.WriteWindowUpdate(1, windowBytesMax) },
		"sets a large window": func(p *peer) { p.WriteSettings(windowSetting(windowBytesMax + 1)) },
		"pushes": func(p *peer) {
			p.WritePushPromise(http2.PushPromiseParam{StreamID: 1, PromiseID: 2, EndHeaders: true})
		},
		"refers to no header": func(p *peer) {
			p.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: []byte{0xfe}, EndHeaders: true})
		},
	} {
		conn, p := connectToPeer(t)
		streams := []*recorder{open(t, conn), open(t, conn)}
		misbehave(p)
		for _, stream := range streams {
			if err := stream.awaitEnd(); !errors.Is(err, ErrBroken) {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}

func TestPeerThatDoesNotReadBlocksNoCaller(t *testing.T) {
	conn, p := connectToPeer(t, windowSetting(windowBytesMax))
	p.WriteWindowUpdate(0, windowBytesMax-initialWindowBytes)
	p.dataBytes()
	stream, sent := open(t, conn), 0
	for message := make([]byte, 1<<20); !stream.IsBusy(); sent += PrefixBytes + len(message) {
		stream.Send(message)
	}
	if waiting := conn.socket.waitingBytes.Load(); waiting > 2*bufferBytes {
		t.Errorf("%d bytes wait for the socket", waiting)
	}
	p.WriteData(stream.id, false, prefixed("reply"))
	stream.expectMessage("reply")
	for sent > 0 {
		sent -= len(next[*http2.DataFrame](p).Data())
	}
}

func TestPeerThatPingsWithoutReadingIsDropped(t *testing.T) {
	client, server := net.Pipe()
	var frames bytes.Buffer
	framer := http2.NewFramer(&frames, nil)
	for framer.WriteSettings(); frames.Len() < 2*backlogBytesMax; {
		framer.WritePing(false, [8]byte{})
	}
	go Connect(t.Context(), client, nil, "quorate.test")
	if _, err := frames.WriteTo(server); err == nil {
		t.Error("the client has kept all answers")
	}
}

func TestSilentPeerIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, _ := net.Pipe()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := Connect(ctx, client, nil, "quorate.test"); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
	})
}
