package quorate

import (
	"context"
	"errors"
	"sync"
)

// Cached is a value in memory that follows the data of a znode. If the data becomes invalid or the znode is deleted,
// the last valid value stays. Reads are local, and may be stale.
type Cached[T any] struct {
	path   string
	decode func(string) (T, error)
	copied *CachedZnodes

	mu    sync.Mutex
	value T
	err   error
}

// Cache follows the data of a znode, which decode converts to a value. It returns when it has a valid value, or an
// error if the znode does not exist, has invalid data, or may not be read by the caller.
//
//	limit, err := quorate.Cache(ctx, client, "/config/limit", func(text string) (int, error) {
//		return strconv.Atoi(strings.TrimSpace(text))
//	})
func Cache[T any](ctx context.Context, client *Client, path string,
	decode func(string) (T, error)) (*Cached[T], error) {
	c := &Cached[T]{path: path, decode: decode}
	c.copied = &CachedZnodes{onChange: c.refresh}
	if _, err := client.cache(ctx, path, c.copied); err != nil {
		return nil, err
	}
	if err := c.Err(); err != nil {
		c.Close()
		// A watch reports nothing about a znode that the caller may not read.
		if _, _, denied := client.Exists(ctx, path); errors.Is(denied, ErrNoAuth) {
			return nil, denied
		}
		return nil, err
	}
	return c, nil
}

// Value returns the last valid value.
func (c *Cached[T]) Value() T {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.value
}

// Err returns the reason why the present data has no valid value, or why the value is no longer updated; nil if all is
// well.
func (c *Cached[T]) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

// Changed returns a channel that is closed at the next change. To miss no change, call Changed before reading the
// value.
func (c *Cached[T]) Changed() <-chan struct{} { return c.copied.Changed() }

// Health tells whether the value is current, and whether the present data is valid.
func (c *Cached[T]) Health() *Health { return c.copied.health }

// Close ends the updates.
func (c *Cached[T]) Close() error { return c.copied.Close() }

func (c *Cached[T]) refresh() {
	c.load()
	if c.copied.Err() == nil {
		c.copied.health.setInvalid(c.Err())
	}
}

func (c *Cached[T]) load() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err = c.copied.Err(); c.err != nil {
		return
	}
	znode, exists := c.copied.Get(c.path)
	if !exists {
		c.err = &Error{Reason: ErrNoNode, Message: "the znode does not exist", Path: c.path}
		return
	}
	value, err := c.decode(string(znode.Data))
	if err != nil {
		c.err = &Error{Reason: ErrBadArguments, Message: "invalid data: " + err.Error(), Path: c.path}
		return
	}
	c.value = value
}
