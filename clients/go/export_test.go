package quorate

import "time"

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
