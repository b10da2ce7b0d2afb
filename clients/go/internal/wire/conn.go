// Package wire is a small HTTP/2 connection for a few gRPC streams, on which a call needs no other goroutine: the
// caller writes to the socket, and reads from it while it waits. The gRPC library passes each message through two more
// goroutines, which costs more processor time than the rest of a call.
//
// One goroutine at a time has the turn to read, and handles the frames of all streams. Writes never block.
package wire

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

const (
	// MessageBytesMax is the maximum size of a received message. The data of a znode has at most 1 MiB, or up to 16 MiB
	// if the servers' settings allow it.
	MessageBytesMax = 64 << 20

	// frameBytesMax is the maximum payload of a frame in both directions: the default, which each peer accepts.
	frameBytesMax = 16 << 10

	// bufferBytes is the size of reads and writes of the socket. A larger buffer is not kept after its use.
	bufferBytes = 64 << 10

	// receiveWindowBytes is the flow-control window of the connection and of each stream. It only has to be large
	// enough for long distances: received data is handled at once, and does not wait in memory.
	receiveWindowBytes = 16 << 20

	// The defaults and limits of RFC 9113.
	initialWindowBytes = 65_535
	headerTableBytes   = 4_096
	windowBytesMax     = 1<<31 - 1
	streamIDMax        = 1<<31 - 1
)

// ErrBroken is in the error of a stream that has ended with its connection.
var ErrBroken = errors.New("the connection broke")

// Conn is a connection to a gRPC server. Its methods can be called concurrently.
type Conn struct {
	socket *socket
	// transport is the socket, or TLS on top of it.
	transport         net.Conn
	scheme, authority string
	// framer reads with the turn, and writes with the mutex.
	framer *http2.Framer

	// turn has an element while no goroutine reads.
	turn chan struct{}
	// waits counts the calls of Await.
	waits atomic.Uint64
	// greeted gets an element when the server has sent settings.
	greeted chan struct{}
	// closed is closed when err is set.
	closed chan struct{}
	// isDraining is set when no more streams can be opened.
	isDraining atomic.Bool

	// The turn guards the following fields.

	input   *bufio.Reader
	decoder *hpack.Decoder
	// block is the header block that is being received.
	block headerBlock
	// receivedBytes counts the data since the last update of the connection's window.
	receivedBytes uint32

	mu sync.Mutex
	// err tells why the connection was closed.
	err error
	// output has the frames for the next write to the socket.
	output       bytes.Buffer
	encoder      *hpack.Encoder
	encoded      bytes.Buffer
	streams      []*Stream
	nextStreamID uint32
	// sendWindow is the number of bytes that the server accepts on the connection; streamWindow on a new stream.
	sendWindow, streamWindow int64
}

// Connect starts HTTP/2 on a socket, with TLS unless config is nil. It closes the socket if it fails.
func Connect(ctx context.Context, socket net.Conn, config *tls.Config, authority string) (*Conn, error) {
	c := &Conn{
		scheme:       "http",
		authority:    authority,
		turn:         make(chan struct{}, 1),
		greeted:      make(chan struct{}, 1),
		closed:       make(chan struct{}),
		nextStreamID: 1,
		sendWindow:   initialWindowBytes,
		streamWindow: initialWindowBytes,
	}
	c.socket = newSocket(socket, c.resume)
	c.transport = c.socket
	if config != nil {
		config = config.Clone()
		config.NextProtos = []string{http2.NextProtoTLS}
		secure := tls.Client(c.socket, config)
		if err := secure.HandshakeContext(ctx); err != nil {
			socket.Close()
			return nil, err
		}
		c.transport, c.scheme = secure, "https"
	}
	c.greet()
	go c.readWhileIdle()
	select {
	case <-c.greeted:
		return c, nil
	case <-c.closed:
		return nil, c.err
	case <-ctx.Done():
		c.Close()
		return nil, ctx.Err()
	}
}

// greet prepares the coders, and sends the preface of the connection.
func (c *Conn) greet() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.input = bufio.NewReaderSize(c.transport, bufferBytes)
	c.framer = http2.NewFramer(&c.output, c.input)
	c.framer.SetReuseFrames()
	c.framer.SetMaxReadFrameSize(frameBytesMax)
	c.encoder = hpack.NewEncoder(&c.encoded)
	c.decoder = hpack.NewDecoder(headerTableBytes, c.block.add)
	c.decoder.SetMaxStringLength(headerBytesMax)

	// The framer writes to a buffer, so its writes cannot fail.
	c.output.WriteString(http2.ClientPreface)
	c.framer.WriteSettings(
		http2.Setting{ID: http2.SettingEnablePush, Val: 0},
		http2.Setting{ID: http2.SettingInitialWindowSize, Val: receiveWindowBytes})
	c.framer.WriteWindowUpdate(0, receiveWindowBytes-initialWindowBytes)
	c.flush()
}

// IsDraining tells whether the connection opens no more streams: it is closed, or closes after its last stream.
func (c *Conn) IsDraining() bool { return c.isDraining.Load() }

// Close closes the connection. Its streams end soon afterwards, with [ErrBroken].
func (c *Conn) Close() { c.fail(net.ErrClosed) }

func (c *Conn) fail(cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.failLocked(cause)
}

func (c *Conn) failLocked(cause error) {
	if c.err == nil {
		c.err = fmt.Errorf("%w: %w", ErrBroken, cause)
		c.isDraining.Store(true)
		close(c.closed)
		c.transport.Close()
	}
}

// flush sends the frames in the output, and as much data of the streams as the server and the socket accept. The
// streams take turns, so a large message does not delay the others. The caller has locked the mutex.
func (c *Conn) flush() {
	for c.err == nil {
		for hasMore := !c.socket.isFull(); hasMore && c.output.Len() < bufferBytes; {
			hasMore = false
			for _, s := range c.streams {
				hasMore = s.writeFrame() || hasMore
			}
		}
		if c.output.Len() == 0 {
			break
		}
		if _, err := c.transport.Write(c.output.Bytes()); err != nil {
			c.failLocked(err)
		}
		c.output.Reset()
	}
	if c.IsDraining() && len(c.streams) == 0 {
		c.failLocked(errGoneAway)
	}
}

// resume continues to send after a change of the windows or of the socket, and tells the handlers.
func (c *Conn) resume() {
	c.mu.Lock()
	c.flush()
	streams := slices.Clone(c.streams)
	c.mu.Unlock()
	for _, s := range streams {
		s.handler.OnChange()
	}
}

// stream returns the open stream with this id, or nil. The caller has locked the mutex.
func (c *Conn) stream(id uint32) *Stream {
	for _, s := range c.streams {
		if s.id == id {
			return s
		}
	}
	return nil
}
