package quorate

import (
	"bufio"
	"cmp"
	"context"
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
}

// findProxy returns the proxy that the environment names for a server, or nil. Only servers with TLS have one.
func findProxy(server address) *proxy {
	settings := httpproxy.FromEnvironment()
	settings.HTTPSProxy = cmp.Or(settings.HTTPSProxy, os.Getenv("ALL_PROXY"), os.Getenv("all_proxy"))
	found, err := settings.ProxyFunc()(&url.URL{Scheme: "https", Host: server.hostPort})
	if !server.isTLS || err != nil || found == nil {
		return nil
	}
	// As in the gRPC library, the connection to the proxy has no TLS of its own with either scheme.
	defaultPort, isHTTP := map[string]string{"http": "80", "https": "443"}[found.Scheme]
	if !isHTTP {
		return nil
	}
	return &proxy{net.JoinHostPort(found.Hostname(), cmp.Or(found.Port(), defaultPort)), found.User}
}

// tunnel returns the route to a server that begins with a route to the proxy.
func (p *proxy) tunnel(toProxy route, server address) route {
	return func(ctx context.Context) (net.Conn, error) {
		socket, err := toProxy(ctx)
		if err != nil {
			return nil, err
		}
		defer context.AfterFunc(ctx, func() { socket.Close() })()
		if err := p.requestTunnel(socket, server); err != nil {
			socket.Close()
			return nil, err
		}
		return socket, nil
	}
}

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
