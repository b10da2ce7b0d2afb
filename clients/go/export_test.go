package quorate

import (
	"context"
	"errors"
	"testing"
	"time"
)

const (
	// WaitMax is the deadline of every wait in real time. It only ends a test that hangs.
	WaitMax = 2 * time.Minute
	// LongSession exceeds WaitMax, so that no expiry causes what a test waits for.
	LongSession = 5 * time.Minute
)

// WaitUntil is for conditions whose change nothing signals.
func WaitUntil(t *testing.T, condition func() bool) {
	t.Helper()
	for startedAt := time.Now(); !condition(); time.Sleep(10 * time.Millisecond) {
		if time.Since(startedAt) > WaitMax {
			t.Fatal("the condition does not hold in time")
		}
	}
}

// Patient makes the timeouts of calls and sessions long. The client leaves a silent server as soon as before.
func (c *Client) Patient() *Client {
	c.timeout, c.sessionTimeout = WaitMax, LongSession
	return c
}

// ClosePatiently is Close without its short limit for the reply.
func (s *Session) ClosePatiently() error {
	err := s.Close()
	if errors.Is(err, ErrTimeout) || errors.Is(err, ErrDeadlineExceeded) {
		if err = s.closeSession(context.Background()); errors.Is(err, ErrSessionExpired) {
			return nil
		}
	}
	return err
}

// SetSessionTimeout shortens the sessions of registrations.
func (c *Client) SetSessionTimeout(timeout time.Duration) { c.sessionTimeout = timeout }

// HostPort returns the address that the resolver uses.
func (i Instance) HostPort() (string, bool) { return i.hostPort() }

// ServerInUse returns the address of the server that calls use; empty without a connection.
func (c *Client) ServerInUse() string {
	c.pool.calls.mu.Lock()
	defer c.pool.calls.mu.Unlock()
	if c.pool.calls.current == nil {
		return ""
	}
	return c.pool.calls.current.server.hostPort
}

// Connection identifies the connection that calls use; nil without one.
func (c *Client) Connection() any {
	c.pool.calls.mu.Lock()
	defer c.pool.calls.mu.Unlock()
	if c.pool.calls.current == nil {
		return nil
	}
	return c.pool.calls.current
}

// ConnectionUsers returns the number of calls and streams on that connection.
func (c *Client) ConnectionUsers() int {
	c.pool.calls.mu.Lock()
	defer c.pool.calls.mu.Unlock()
	return c.pool.calls.current.users
}
