package quorate

import (
	"context"
	"log/slog"
	"time"
)

const (
	// defaultTimeout is the default of [Config.Timeout].
	defaultTimeout = 10 * time.Second

	// unlimitedTimeout is the shortest [Config.Timeout] that counts as no time limit.
	unlimitedTimeout = 365 * 24 * time.Hour
)

// Config has the settings of a client. All are optional.
type Config struct {
	// Addresses has the gRPC address of each server, as host:port. Default: 127.0.0.1:7181. A scheme turns TLS on
	// (https://a:7181) or off (http://a:7181); without a scheme, TLS is on if the field TLS is set.
	Addresses []string

	// TLS has the certificates. Default: the servers need certificates that this system trusts.
	TLS *TLS

	// Token authenticates the caller. It is sent only over TLS, or to an address on loopback.
	Token string

	// TokenFunc returns the present token. It is called in the background: at least every minute while the client is in
	// use, and when a server rejects the token. So calls, sessions and watches continue if the token is replaced at
	// least a minute before it expires.
	TokenFunc func(context.Context) (string, error)

	// TokenFile is the path of a file with the token, which is read whenever TokenFunc would be called. While the file
	// is missing or empty, the last token stays. Token wins over TokenFunc, and TokenFunc over TokenFile.
	TokenFile string

	// User and Password authenticate the caller for ACLs of the scheme digest, in place of a token. They are sent only
	// over TLS, or to an address on loopback.
	User, Password string

	// Tenant chooses the tenant whose znodes the client uses. Default: the tenant in the token, if there is one.
	Tenant string

	// Timeout is the time limit of calls whose context has no deadline. Default: 10 s.
	Timeout time.Duration

	// FailFast makes calls fail when all addresses were tried without success, instead of at their deadline.
	FailFast bool

	// AllowStaleStart lets caches and lists of instances start without a quorum, from the state of one server, which may
	// be old. Their [Health] is stale until there is a quorum.
	AllowStaleStart bool

	// WaitForAccess lets them start although the caller may not read their znode. They are stale until it may.
	WaitForAccess bool

	// RequireAccess lets such a start fail, as it does by default. It overrides WaitForAccess.
	RequireAccess bool

	// Logger gets warnings, and the reasons of retries at the level debug. Default: [slog.Default].
	Logger *slog.Logger
}

func (c Config) withDefaults() Config {
	if len(c.Addresses) == 0 {
		c.Addresses = []string{"127.0.0.1:7181"}
	}
	if c.Timeout <= 0 {
		c.Timeout = defaultTimeout
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.TokenFunc == nil && c.TokenFile != "" {
		c.TokenFunc = tokenFromFile(c.TokenFile)
	}
	return c
}

func (c Config) hasPassword() bool { return c.User != "" || c.Password != "" }

// stallTimeout returns the time without a reply after which the client leaves a server. It is a fraction of the timeout
// of calls, so that time is left for the other servers.
func (c Config) stallTimeout() time.Duration {
	timeout := c.Timeout
	if timeout >= unlimitedTimeout {
		// A client whose calls have no time limit also has to leave a stopped server.
		timeout = defaultTimeout
	}
	return max(timeout/time.Duration(len(c.Addresses)), time.Second)
}
