package wire

import (
	"context"
	"errors"
	"os"
	"time"
)

const (
	// idleDelay is the time for which the connection leaves the reading to its callers. Afterwards it reads by itself,
	// to answer pings and to notice its end.
	idleDelay = 100 * time.Millisecond

	frameHeaderBytes = 9
)

// Await receives from the signal, or returns false when the context ends. Meanwhile it reads from the connection and
// runs the handlers of all streams, unless another goroutine does.
//
// A goroutine that sends the signal outside of OnMessage and OnEnd has to call [Conn.Interrupt] afterwards.
func (c *Conn) Await(ctx context.Context, signal <-chan struct{}) bool {
	c.waits.Add(1)
	for turn := c.turn; ; turn = nil {
		select {
		case <-signal:
			return true
		case <-ctx.Done():
			return false
		case <-turn:
			if c.readUntil(ctx, signal) {
				return true
			}
		}
	}
}

// readUntil reads until it receives from the signal, and gives up the turn. It returns false if the context or the
// connection ends first.
func (c *Conn) readUntil(ctx context.Context, signal <-chan struct{}) bool {
	defer func() { c.turn <- struct{}{} }()
	if ctx.Done() != nil {
		defer context.AfterFunc(ctx, c.Interrupt)()
	}
	for {
		select {
		case <-signal:
			return true
		default:
			if ctx.Err() != nil || !c.read() {
				return false
			}
		}
	}
}

// Interrupt makes the goroutine that reads look at its signal.
func (c *Conn) Interrupt() { c.socket.SetReadDeadline(time.Unix(1, 0)) }

// readWhileIdle reads while no caller does. When the connection is closed, it ends the streams.
func (c *Conn) readWhileIdle() {
	for isOpen := true; isOpen; {
		for waits := c.waits.Load(); c.waits.Load() == waits && c.read(); {
		}
		c.turn <- struct{}{}
		select {
		case <-time.After(idleDelay):
		case <-c.closed:
			isOpen = false
		}
		<-c.turn
	}
	c.endStreamsAfter(0, c.err)
}

// read waits for a frame or an interrupt, and handles all frames that have arrived. It returns false if the connection
// is closed. The caller has the turn.
func (c *Conn) read() bool {
	select {
	case <-c.closed:
		return false
	default:
	}
	// The framer gets only complete frames, because it cannot continue after an interrupt.
	var err error
	for err == nil && !c.hasFrame() {
		_, err = c.input.Peek(c.input.Buffered() + 1)
	}
	for err == nil && c.hasFrame() {
		err = c.receiveFrame()
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = c.socket.SetReadDeadline(time.Time{})
	}
	if err != nil {
		c.fail(err)
	}
	return err == nil
}

// hasFrame tells whether the framer can accept or reject the next frame without a read from the socket.
func (c *Conn) hasFrame() bool {
	if c.input.Buffered() < frameHeaderBytes {
		return false
	}
	header, _ := c.input.Peek(frameHeaderBytes)
	length := int(header[0])<<16 | int(header[1])<<8 | int(header[2])
	return length > frameBytesMax || c.input.Buffered() >= frameHeaderBytes+length
}
