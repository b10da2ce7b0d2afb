package quorate

import (
	"context"
	"strings"
	"unicode/utf8"
)

// callLockService repeats a call about a path until it succeeds, fails for a permanent reason, or the context ends. Each
// attempt has a stream, because it can last long, and has to end when the client leaves its server. health can be nil.
func (c *core) callLockService(ctx context.Context, path string, failFast bool, health *Health,
	attempt func(*stream) *Error) *Error {
	if !utf8.ValidString(path) {
		// The error of the gRPC library would look like a broken connection.
		return newError(ErrBadArguments, "the path %q is not valid UTF-8", path)
	}
	once := func() *Error {
		stream, err := c.openStream(ctx)
		if err != nil {
			return err
		}
		defer stream.close()
		return attempt(stream)
	}
	for failures, isTokenRejected := 1, false; ; failures++ {
		err := once()
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return c.pool.calls.contextError(ctx, "the wait for "+path+" has ended")
		case err.tokenRejection != nil && isTokenRejected:
			return err.tokenRejection
		case err.Reason == ErrUnimplemented && !strings.Contains(err.Message, "HTTP API"):
			return newError(ErrUnimplemented,
				"a proxy has no route to LockService: let it pass quorate.v1.LockService on")
		case !err.Retryable() || err.Reason == ErrUnreachable && failFast:
			return err
		}
		isTokenRejected = err.tokenRejection != nil
		if health != nil {
			health.interrupt(err)
		}
		c.log.Debug("retrying call", "path", path, "error", err)
		if sleep(ctx, retryBackoff.waitAfter(err, failures)) != nil {
			return c.pool.calls.contextError(ctx, err.Error())
		}
	}
}
