package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// PrefixBytes is the size of the prefix of each gRPC message: a flag for compression, and the length.
const PrefixBytes = 5

// UserAgent is the name by which the client introduces itself.
const UserAgent = "quorate-go"

// ErrMalformed is in the error of a stream whose data is not a sequence of acceptable gRPC messages.
var ErrMalformed = errors.New("malformed response")

// Handler gets the events of a stream. Its methods must not block. They can use the stream and its connection, and can
// still be called shortly after [Stream.Cancel].
type Handler interface {
	// OnMessage gets a message, which is valid until the method returns.
	OnMessage(message []byte)
	// OnChange tells that [Stream.IsBusy] or [Conn.IsDraining] may have changed.
	OnChange()
	// OnEnd follows the last message. The error is [io.EOF] for the status OK, any other gRPC status, or the
	// description of an end without a status.
	OnEnd(err error)
}

// Stream is an RPC.
type Stream struct {
	conn    *Conn
	id      uint32
	handler Handler

	// The turn guards the following fields.

	hasServerHeader bool
	// partial is the beginning of a message.
	partial []byte
	// receivedBytes counts the data since the last update of the stream's window.
	receivedBytes uint32

	// The mutex of the connection guards the following fields.

	unsent     bytes.Buffer
	sendWindow int64
	// hasLastMessage is set if the request ends with the unsent bytes.
	hasLastMessage bool
}

// Open starts an RPC. The metadata has names and values in turn. Open fails if the connection is draining.
func (c *Conn) Open(method string, metadata []string, handler Handler) (*Stream, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.IsDraining() {
		return nil, ErrBroken
	}
	s := &Stream{conn: c, id: c.nextStreamID, handler: handler, sendWindow: c.streamWindow}
	c.streams = append(c.streams, s)
	if c.nextStreamID += 2; c.nextStreamID > streamIDMax {
		c.isDraining.Store(true)
	}
	fields := append([]string{":method", "POST", ":scheme", c.scheme, ":path", method, ":authority", c.authority,
		"content-type", "application/grpc", "te", "trailers", "user-agent", UserAgent}, metadata...)
	for field := range slices.Chunk(fields, 2) {
		c.encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1], Sensitive: field[0] == "authorization"})
	}
	first := c.encoded.Next(frameBytesMax)
	c.framer.WriteHeaders(
		http2.HeadersFrameParam{StreamID: s.id, BlockFragment: first, EndHeaders: c.encoded.Len() == 0})
	for c.encoded.Len() > 0 {
		next := c.encoded.Next(frameBytesMax)
		c.framer.WriteContinuation(s.id, c.encoded.Len() == 0, next)
	}
	c.flush()
	return s, nil
}

// Send sends a message without waiting. The stream keeps a copy of the part that it cannot send yet, so callers limit
// its memory by [Stream.IsBusy].
func (s *Stream) Send(message []byte) { s.send(message, false) }

func (s *Stream) send(message []byte, isLast bool) {
	var prefix [PrefixBytes]byte
	binary.BigEndian.PutUint32(prefix[1:], uint32(len(message)))
	s.conn.write(func() {
		s.unsent.Write(prefix[:])
		s.unsent.Write(message)
		s.hasLastMessage = isLast
	})
}

// IsBusy tells whether a message waits for the server or the socket.
func (s *Stream) IsBusy() bool {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	return s.unsent.Len() > 0
}

// HasServerHeader tells whether the response has the header "server". Only OnMessage can call it.
func (s *Stream) HasServerHeader() bool { return s.hasServerHeader }

// Cancel ends the stream, without a call of OnEnd.
func (s *Stream) Cancel() { s.remove(true) }

// end ends the stream, and tells the handler. The caller has the turn.
func (s *Stream) end(err error) {
	if s.remove(true) {
		s.handler.OnEnd(err)
	}
}

// remove takes the stream from its connection. It returns false if the stream has ended before.
func (s *Stream) remove(needsReset bool) bool {
	c := s.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	index := slices.Index(c.streams, s)
	if index < 0 {
		return false
	}
	c.streams = slices.Delete(c.streams, index, index+1)
	if needsReset {
		c.framer.WriteRSTStream(s.id, http2.ErrCodeCancel)
	}
	c.flush()
	return true
}

// writeFrame adds a frame with unsent bytes to the output. It returns false if there are none, or if a window is used
// up. The caller has locked the mutex.
func (s *Stream) writeFrame() bool {
	length := min(int64(s.unsent.Len()), frameBytesMax, s.sendWindow, s.conn.sendWindow)
	if length <= 0 {
		return false
	}
	s.sendWindow -= length
	s.conn.sendWindow -= length
	data := s.unsent.Next(int(length))
	s.conn.framer.WriteData(s.id, s.hasLastMessage && s.unsent.Len() == 0, data)
	if s.unsent.Len() == 0 && s.unsent.Cap() > bufferBytes {
		s.unsent = bytes.Buffer{}
	}
	return true
}

// receive passes the messages that a frame completes to the handler. The caller has the turn.
func (s *Stream) receive(data []byte) error {
	if len(s.partial) > 0 {
		s.partial = append(s.partial, data...)
		data = s.partial
	}
	for len(data) >= PrefixBytes {
		length := binary.BigEndian.Uint32(data[1:])
		if data[0] != 0 {
			return fmt.Errorf("%w: a message is compressed", ErrMalformed)
		}
		if length > MessageBytesMax {
			return fmt.Errorf("%w: a message has %d bytes, more than %d", ErrMalformed, length, MessageBytesMax)
		}
		end := PrefixBytes + int(length)
		if len(data) < end {
			break
		}
		s.handler.OnMessage(data[PrefixBytes:end])
		data, s.partial = data[end:], nil
	}
	if s.partial == nil && len(data) > 0 {
		s.partial = bytes.Clone(data)
	}
	return nil
}
