package wire

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
)

// backlogBytesMax is the maximum number of bytes that wait for a full socket. Data stops long before that, so only a
// peer that asks for answers to pings or settings without reading them reaches it.
const backlogBytesMax = 1 << 20

// socket is a connection whose writes never block: a goroutine sends the bytes that the system does not take at once.
// So a caller that writes can still keep its deadline, and a caller that reads can answer a ping.
type socket struct {
	net.Conn
	// raw is nil if the connection is not a socket of the system.
	raw syscall.RawConn
	// onDrained is called when the socket is no longer full.
	onDrained func()

	mu      sync.Mutex
	backlog []byte
	// waitingBytes counts the backlog, and the bytes that drain is writing. It changes only with the mutex.
	waitingBytes atomic.Int64
}

func newSocket(conn net.Conn, onDrained func()) *socket {
	s := &socket{Conn: conn, onDrained: onDrained}
	if system, isOfSystem := conn.(syscall.Conn); isOfSystem {
		s.raw, _ = system.SyscallConn()
	}
	return s
}

func (s *socket) isFull() bool { return s.waitingBytes.Load() > 0 }

func (s *socket) Write(data []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waitingBytes.Load() > backlogBytesMax {
		return 0, errors.New("the server does not read")
	}
	rest := data
	if !s.isFull() {
		if s.raw != nil {
			rest = data[writeAtOnce(s.raw, data):]
		}
		if len(rest) == 0 {
			return len(data), nil
		}
		go s.drain()
	}
	s.backlog = append(s.backlog, rest...)
	s.waitingBytes.Add(int64(len(rest)))
	return len(data), nil
}

// drain writes until no bytes wait. If that fails, it closes the connection, which the next read reports.
func (s *socket) drain() {
	s.mu.Lock()
	for s.isFull() {
		data := s.backlog
		s.backlog = nil
		s.mu.Unlock()
		if _, err := s.Conn.Write(data); err != nil {
			s.Close()
			return
		}
		s.mu.Lock()
		s.waitingBytes.Add(-int64(len(data)))
	}
	s.mu.Unlock()
	s.onDrained()
}
