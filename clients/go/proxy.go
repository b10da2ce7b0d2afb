package quorate

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"

	"golang.org/x/net/http/httpproxy"
)

// proxyReplyBytesMax is the maximum size of a proxy's reply to CONNECT, which has only a few headers.
const proxyReplyBytesMax = 64 << 10

// proxy is an HTTP proxy that forwards connections (RFC 9110, section 9.3.6).
type proxy struct {
	hostPort string
	// user is nil for a proxy without authentication.
	user *url.Userinfo
	// tlsName is the name that the proxy's certificate must have; empty for a proxy without TLS.
	tlsName string
}

// findProxy returns the proxy that the environment names for a server, or nil. Only servers with TLS have one.
func findProxy(server address) *proxy {
	settings := httpproxy.FromEnvironment()
	settings.HTTPSProxy = cmp.Or(settings.HTTPSProxy, os.Getenv("ALL_PROXY"), os.Getenv("all_proxy"))
	found, err := settings.ProxyFunc()(&url.URL{Scheme: "https", Host: server.hostPort})
	if !server.isTLS || err != nil || found == nil {
		return nil
	}
	defaultPort, isHTTP := map[string]string{"http": "80", "https": "443"}[found.Scheme]
	if !isHTTP {
		return nil
	}
	p := &proxy{hostPort: net.JoinHostPort(found.Hostname(), cmp.Or(found.Port(), defaultPort)), user: found.User}
	if found.Scheme == "https" {
		p.tlsName = found.Hostname()
	}
	return p
}

// tunnel returns the route to a server that begins with a route to the proxy. settings are those for servers.
func (p *proxy) tunnel(toProxy route, server address, settings *TLS) route {
	return func(ctx context.Context) (net.Conn, error) {
		socket, err := toProxy(ctx)
		if err != nil {
			return nil, err
		}
		defer context.AfterFunc(ctx, func() { socket.Close() })()
		tunnel := socket
		if p.tlsName != "" {
			// The first write makes the handshake, so the password goes only to a proxy with a valid certificate.
			tunnel = proxyConn{tls.Client(socket, settings.proxyConfig(p.tlsName))}
		}
		if err := p.requestTunnel(tunnel, server); err != nil {
			socket.Close()
			return nil, err
		}
		return tunnel, nil
	}
}

// proxyConn is a connection with TLS to a proxy.
type proxyConn struct{ *tls.Conn }

// Close sends no alert, which would block for seconds if the proxy does not read.
func (c proxyConn) Close() error { return c.NetConn().Close() }

func (p *proxy) requestTunnel(socket net.Conn, server address) error {
	request := &http.Request{Method: http.MethodConnect, URL: &url.URL{Host: server.hostPort}, Header: http.Header{}}
	if p.user != nil {
		password, _ := p.user.Password()
		credentials := base64.StdEncoding.EncodeToString([]byte(p.user.Username() + ":" + password))
		request.Header.Set("Proxy-Authorization", "Basic "+credentials)
	}
	if err := request.Write(socket); err != nil {
		return err
	}
	// The buffer takes no bytes of the server: in TLS, the client sends first.
	reply, err := http.ReadResponse(bufio.NewReader(io.LimitReader(socket, proxyReplyBytesMax)), request)
	if err == nil && reply.StatusCode/100 != 2 {
		return fmt.Errorf("it replies %s", reply.Status)
	}
	return err
}
