package quorate

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"time"
)

// nextAddressDelay is the time after which the client also tries the next address, or IP address of a name (RFC 8305).
const nextAddressDelay = 250 * time.Millisecond

// route opens a socket to a server, each time by the same way: to one IP address, or through one of a proxy.
type route func(context.Context) (net.Conn, error)

// network has the functions of the system that the client connects with. Tests replace them.
type network struct {
	lookUp func(ctx context.Context, host string) ([]string, error)
	dial   func(ctx context.Context, network, address string) (net.Conn, error)
}

func systemNetwork() network {
	return network{lookUp: net.DefaultResolver.LookupHost, dial: new(net.Dialer).DialContext}
}

// routes returns a route to each IP address of a host.
func (n network) routes(ctx context.Context, hostPort string) ([]route, error) {
	host, port, err := net.SplitHostPort(hostPort)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	ips, err := n.lookUp(ctx, host)
	routes := make([]route, len(ips))
	for i, ip := range alternateFamilies(ips) {
		address := net.JoinHostPort(ip, port)
		routes[i] = func(ctx context.Context) (net.Conn, error) { return n.dial(ctx, "tcp", address) }
	}
	return routes, err
}

// alternateFamilies lets IPv6 and IPv4 take turns, because a network may drop all packets of one family (RFC 8305,
// section 4). The family of the first address begins, and each family keeps its order.
func alternateFamilies(ips []string) []string {
	var preferred, others []string
	for _, ip := range ips {
		if isIPv6(ip) == isIPv6(ips[0]) {
			preferred = append(preferred, ip)
		} else {
			others = append(others, ip)
		}
	}
	var ordered []string
	for i := range max(len(preferred), len(others)) {
		if i < len(preferred) {
			ordered = append(ordered, preferred[i])
		}
		if i < len(others) {
			ordered = append(ordered, others[i])
		}
	}
	return ordered
}

func isIPv6(ip string) bool { return strings.Contains(ip, ":") }

// race returns the first connection that one of the candidates gives. Each attempt starts nextAddressDelay after the
// one before, or when an attempt fails.
func race[T any](ctx context.Context, candidates []T,
	connect func(context.Context, T) (*connection, error)) (*connection, error) {
	type result struct {
		connection *connection
		err        error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results, hasEnded := make(chan result), make(chan struct{})
	defer close(hasEnded)
	attempt := func(candidate T) {
		connection, err := connect(ctx, candidate)
		select {
		case results <- result{connection, err}:
		case <-hasEnded:
			if err == nil {
				connection.close()
			}
		}
	}
	var failures []string
	for started := 0; len(failures) < len(candidates); {
		var next <-chan time.Time
		if started < len(candidates) {
			go attempt(candidates[started])
			started++
			next = time.After(nextAddressDelay)
		}
		select {
		case <-next:
		case result := <-results:
			if result.err == nil {
				return result.connection, nil
			}
			failures = append(failures, result.err.Error())
		}
	}
	return nil, errors.New(strings.Join(slices.Compact(failures), "; "))
}
