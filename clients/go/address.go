package quorate

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
)

// address is the gRPC address of a server.
type address struct {
	hostPort string
	isTLS    bool
}

// parseAddress parses host:port. A scheme turns TLS on or off; without a scheme, hasTLS decides.
func parseAddress(text string, hasTLS bool) (address, error) {
	a := address{hostPort: strings.TrimRight(text, "/"), isTLS: hasTLS}
	if scheme, rest, hasScheme := strings.Cut(a.hostPort, "://"); hasScheme {
		if scheme != "http" && scheme != "https" {
			return a, fmt.Errorf("%s: unknown scheme: write host:port, or https://host:port for TLS", text)
		}
		a.hostPort, a.isTLS = rest, scheme == "https"
	}
	host, port, err := net.SplitHostPort(a.hostPort)
	if _, invalid := strconv.ParseUint(port, 10, 16); err != nil || invalid != nil || host == "" {
		return a, fmt.Errorf("%q is not an address: write host:port, for example 127.0.0.1:7181", text)
	}
	return a, nil
}

func (a address) host() string {
	host, _, _ := net.SplitHostPort(a.hostPort)
	return host
}

// authority returns the server's name in requests. With TLS, that is the name that its certificate must have.
func (a address) authority(config *tls.Config) string {
	host, port, _ := net.SplitHostPort(a.hostPort)
	if config != nil {
		host = config.ServerName
	}
	if ip, err := netip.ParseAddr(host); err == nil && ip.Is6() {
		return net.JoinHostPort(ip.WithZone("").String(), port)
	}
	if config != nil {
		return host
	}
	return a.hostPort
}

// isExposed tells whether others on the network can read connections to the address.
func (a address) isExposed() bool {
	if a.isTLS || strings.EqualFold(a.host(), "localhost") {
		return false
	}
	ip, err := netip.ParseAddr(a.host())
	return err != nil || !ip.Unmap().IsLoopback()
}

func (a address) String() string {
	if a.isTLS {
		return "https://" + a.hostPort
	}
	return a.hostPort
}
