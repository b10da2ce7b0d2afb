package wire

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"golang.org/x/net/http2"
)

var errGoneAway = errors.New("the server is closing it")

// receiveFrame handles the next frame. An error ends the connection. The caller has the turn.
func (c *Conn) receiveFrame() error {
	frame, err := c.framer.ReadFrame()
	if err != nil {
		return err
	}
	switch frame := frame.(type) {
	case *http2.DataFrame:
		c.receiveData(frame)
	case *http2.HeadersFrame:
		c.block = headerBlock{endsStream: frame.StreamEnded()}
		return c.receiveHeaders(frame.StreamID, frame.HeaderBlockFragment(), frame.HeadersEnded())
	case *http2.ContinuationFrame:
		return c.receiveHeaders(frame.StreamID, frame.HeaderBlockFragment(), frame.HeadersEnded())
	case *http2.RSTStreamFrame:
		if s := c.lookUp(frame.StreamID); s != nil && s.remove(false) {
			s.handler.OnEnd(fmt.Errorf("the stream was reset with %v", frame.ErrCode))
		}
	case *http2.SettingsFrame:
		return c.receiveSettings(frame)
	case *http2.WindowUpdateFrame:
		return c.receiveWindowUpdate(frame)
	case *http2.PingFrame:
		if !frame.IsAck() {
			c.write(func() { c.framer.WritePing(true, frame.Data) })
		}
	case *http2.GoAwayFrame:
		c.isDraining.Store(true)
		c.endStreamsAfter(frame.LastStreamID, fmt.Errorf("%w: %w", ErrBroken, errGoneAway))
		c.resume()
	case *http2.PushPromiseFrame:
		return http2.ConnectionError(http2.ErrCodeProtocol)
	}
	return nil
}

func (c *Conn) receiveData(frame *http2.DataFrame) {
	// Padding and the data of cancelled streams count as well.
	c.acknowledge(0, &c.receivedBytes, frame.Length)
	s := c.lookUp(frame.StreamID)
	if s == nil {
		return
	}
	c.acknowledge(s.id, &s.receivedBytes, frame.Length)
	if err := s.receive(frame.Data()); err != nil {
		s.end(err)
	} else if frame.StreamEnded() {
		s.end(io.ErrUnexpectedEOF)
	}
}

// acknowledge counts received bytes, and updates the window of a stream or of the connection when a quarter is used.
func (c *Conn) acknowledge(streamID uint32, receivedBytes *uint32, length uint32) {
	if *receivedBytes += length; *receivedBytes >= receiveWindowBytes/4 {
		c.write(func() { c.framer.WriteWindowUpdate(streamID, *receivedBytes) })
		*receivedBytes = 0
	}
}

func (c *Conn) receiveHeaders(streamID uint32, fragment []byte, isLast bool) error {
	// The headers of cancelled streams are decoded as well: later headers can refer to them.
	if _, err := c.decoder.Write(fragment); err != nil || !isLast {
		return err
	}
	if err := c.decoder.Close(); err != nil {
		return err
	}
	if s := c.lookUp(streamID); s != nil {
		s.hasServerHeader = s.hasServerHeader || c.block.hasServer
		if err := c.block.end(); err != nil {
			s.end(err)
		}
	}
	return nil
}

func (c *Conn) receiveSettings(frame *http2.SettingsFrame) error {
	if frame.IsAck() {
		return nil
	}
	if err := frame.ForeachSetting(http2.Setting.Valid); err != nil {
		return err
	}
	c.mu.Lock()
	for index := range frame.NumSettings() {
		switch setting := frame.Setting(index); setting.ID {
		case http2.SettingHeaderTableSize:
			c.encoder.SetMaxDynamicTableSize(setting.Val)
		case http2.SettingInitialWindowSize:
			for _, s := range c.streams {
				s.sendWindow += int64(setting.Val) - c.streamWindow
			}
			c.streamWindow = int64(setting.Val)
		}
	}
	c.framer.WriteSettingsAck()
	c.mu.Unlock()
	c.resume()
	select {
	case c.greeted <- struct{}{}:
	default:
	}
	return nil
}

func (c *Conn) receiveWindowUpdate(frame *http2.WindowUpdateFrame) error {
	var window int64
	c.mu.Lock()
	if frame.StreamID == 0 {
		c.sendWindow += int64(frame.Increment)
		window = c.sendWindow
	} else if s := c.stream(frame.StreamID); s != nil {
		s.sendWindow += int64(frame.Increment)
		window = s.sendWindow
	}
	c.mu.Unlock()
	if window > windowBytesMax {
		return http2.ConnectionError(http2.ErrCodeFlowControl)
	}
	c.resume()
	return nil
}

// write sends the frames that a function gives to the framer.
func (c *Conn) write(frames func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	frames()
	c.flush()
}

// lookUp returns the open stream with this id, or nil.
func (c *Conn) lookUp(id uint32) *Stream {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stream(id)
}

// endStreamsAfter ends the streams with a greater id. The caller has the turn.
func (c *Conn) endStreamsAfter(id uint32, err error) {
	c.mu.Lock()
	streams := slices.Clone(c.streams)
	c.mu.Unlock()
	for _, s := range streams {
		if s.id > id && s.remove(false) {
			s.handler.OnEnd(err)
		}
	}
}
