package wire

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// patience is the time after which a test fails instead of hanging.
const patience = 60 * time.Second

// peer is a server whose frames a test writes and reads.
type peer struct {
	*http2.Framer
	t       *testing.T
	socket  net.Conn
	encoder *hpack.Encoder
	encoded bytes.Buffer
}

// socketPair returns the ends of a connection on loopback.
func socketPair(t *testing.T) (client, server net.Conn) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	defer listener.Close()
	client, err = net.Dial("tcp", listener.Addr().String())
	check(t, err)
	server, err = listener.Accept()
	check(t, err)
	server.SetDeadline(time.Now().Add(patience))
	t.Cleanup(func() { server.Close() })
	return client, server
}

func connectToPeer(t *testing.T, settings ...http2.Setting) (*Conn, *peer) {
	client, server := socketPair(t)
	p := &peer{Framer: http2.NewFramer(server, server), t: t, socket: server}
	p.encoder = hpack.NewEncoder(&p.encoded)
	p.ReadMetaHeaders = hpack.NewDecoder(headerTableBytes, nil)
	p.SetMaxReadFrameSize(frameBytesMax)
	p.WriteSettings(settings...)
	conn, err := Connect(t.Context(), client, nil, "quorate.test")
	check(t, err)
	t.Cleanup(conn.Close)
	_, err = io.ReadFull(server, make([]byte, len(http2.ClientPreface)))
	check(t, err)
	return conn, p
}

// next returns the next frame of a type.
func next[F http2.Frame](p *peer) F {
	p.t.Helper()
	for {
		frame, err := p.ReadFrame()
		check(p.t, err)
		if found, isFound := frame.(F); isFound {
			return found
		}
	}
}

// dataBytes returns the number of bytes that the client sends for each stream before it answers a ping.
func (p *peer) dataBytes() map[uint32]int {
	p.t.Helper()
	p.WritePing(false, [8]byte{})
	for received := make(map[uint32]int); ; {
		switch frame := next[http2.Frame](p).(type) {
		case *http2.DataFrame:
			received[frame.StreamID] += len(frame.Data())
		case *http2.PingFrame:
			return received
		}
	}
}

// writeHeaders sends names and values in two frames.
func (p *peer) writeHeaders(streamID uint32, endsStream bool, fields ...string) {
	for field := range slices.Chunk(fields, 2) {
		p.encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]})
	}
	first := p.encoded.Next((p.encoded.Len() + 1) / 2)
	p.WriteHeaders(http2.HeadersFrameParam{StreamID: streamID, BlockFragment: first, EndStream: endsStream})
	p.WriteContinuation(streamID, true, p.encoded.Next(p.encoded.Len()))
}

func prefixed(message string) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...)
}

// recorder is the handler of a stream.
type recorder struct {
	*Stream
	t *testing.T
	// events has messages as strings, and the error of the end. signal has an element for each.
	events chan any
	signal chan struct{}
}

func open(t *testing.T, conn *Conn, metadata ...string) *recorder {
	r := &recorder{t: t, events: make(chan any, 16), signal: make(chan struct{}, 16)}
	var err error
	r.Stream, err = conn.Open("/test/Echo", metadata, r)
	check(t, err)
	return r
}

func (r *recorder) OnMessage(message []byte) { r.record(string(message)) }
func (r *recorder) OnChange()                {}
func (r *recorder) OnEnd(err error)          { r.record(err) }

func (r *recorder) record(event any) {
	r.events <- event
	r.signal <- struct{}{}
}

func (r *recorder) await() any {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()
	if !r.conn.Await(ctx, r.signal) {
		r.t.Fatal("the stream has no event")
	}
	return <-r.events
}

func (r *recorder) expectMessage(expected string) {
	r.t.Helper()
	if event := r.await(); event != expected {
		r.t.Fatalf("%.40v, not %.40s", event, expected)
	}
}

func (r *recorder) awaitEnd() error {
	r.t.Helper()
	event := r.await()
	err, isEnd := event.(error)
	if !isEnd {
		r.t.Fatalf("%v, not the end", event)
	}
	return err
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
