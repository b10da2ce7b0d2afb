package quorate

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
)

// setProxyVariables sets these variables, as names and values in turn, and removes all others that concern proxies.
func setProxyVariables(t *testing.T, variables ...string) {
	for _, name := range []string{"HTTPS_PROXY", "ALL_PROXY", "NO_PROXY"} {
		t.Setenv(name, "")
		t.Setenv(strings.ToLower(name), "")
	}
	for i := 0; i < len(variables); i += 2 {
		t.Setenv(variables[i], variables[i+1])
	}
}

func TestProxyIsFoundInTheEnvironment(t *testing.T) {
	for _, test := range []struct {
		variables []string
		isTLS     bool
		proxy     string
	}{
		{[]string{"HTTPS_PROXY", "http://a.test:3128", "ALL_PROXY", "http://b.test:3128"}, true, "a.test:3128"},
		{[]string{"https_proxy", "a.test:3128"}, true, "a.test:3128"},
		{[]string{"ALL_PROXY", "http://b.test"}, true, "b.test:80"},
		{[]string{"all_proxy", "http://[2001:db8::1]:1"}, true, "[2001:db8::1]:1"},
		{[]string{"ALL_PROXY", "socks5://b.test:1080"}, true, ""},
		{[]string{"HTTPS_PROXY", "a.test:3128", "NO_PROXY", "other.test, " + testHost}, true, ""},
		{[]string{"HTTPS_PROXY", "a.test:3128"}, false, ""},
		{nil, true, ""},
	} {
		setProxyVariables(t, test.variables...)
		found := findProxy(address{testAddress, test.isTLS})
		if found == nil && test.proxy != "" || found != nil && found.hostPort != test.proxy {
			t.Errorf("%v: %v", test.variables, found)
		}
	}
}

// behindProxy is a server with TLS at inside:1, and a proxy that passes on connections to testAddress.
type behindProxy struct {
	*fakeNetwork
	server  *fakeServer
	client  *Client
	tunnels atomic.Int32
}

func testBehindProxy(t *testing.T, password string, test func(*testing.T, *behindProxy)) {
	certificate, ca := testCertificate()
	setProxyVariables(t, "HTTPS_PROXY", "http://alice:"+password+"@proxy.test:3128")
	synctest.Test(t, func(t *testing.T) {
		b := &behindProxy{fakeNetwork: newFakeNetwork(), server: &fakeServer{get: echoPath}}
		b.server.serve(t, b.listen(t, "inside:1"), grpc.Creds(credentials.NewServerTLSFromCert(&certificate)))
		go http.Serve(b.listen(t, "proxy.test:3128"), b)
		b.client = b.connect(t, Config{TLS: &TLS{CA: ca, ServerName: certifiedName}, FailFast: true})
		test(t, b)
	})
}

func (b *behindProxy) ServeHTTP(response http.ResponseWriter, request *http.Request) {
	const aliceSecret = "Basic YWxpY2U6c2VjcmV0"
	if request.Method != http.MethodConnect || request.Host != testAddress ||
		request.Header.Get("Proxy-Authorization") != aliceSecret {
		response.WriteHeader(http.StatusProxyAuthRequired)
		return
	}
	b.tunnels.Add(1)
	server, _ := b.dial(request.Context(), "tcp", "inside:1")
	client, _, _ := http.NewResponseController(response).Hijack()
	defer server.Close()
	defer client.Close()
	io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
	go io.Copy(client, server)
	io.Copy(server, client)
}

func TestReachableServerNeedsNoProxy(t *testing.T) {
	testBehindProxy(t, "secret", func(t *testing.T, b *behindProxy) {
		b.hosts[testHost] = []string{"inside"}
		mustGet(t, b.client, "/a")
		if b.tunnels.Load() != 0 {
			t.Error("the proxy was used")
		}
	})
}

func TestBothSocketsUseTheProxyAfterOneDirectAttempt(t *testing.T) {
	testBehindProxy(t, "secret", func(t *testing.T, b *behindProxy) {
		b.drop(testAddress)
		took := timeOf(func() { mustGet(t, b.client, "/a") })
		if took != connectTimeout || b.tunnels.Load() != 2 || b.server.channels.Load() != 1 {
			t.Errorf("%d tunnels and %d Channels after %v", b.tunnels.Load(), b.server.channels.Load(), took)
		}
	})
}

func TestErrorNamesTheProxyWithoutItsPassword(t *testing.T) {
	testBehindProxy(t, "mistyped", func(t *testing.T, b *behindProxy) {
		_, err := b.client.Get(t.Context(), "/a")
		if !errors.Is(err, ErrUnreachable) || strings.Contains(err.Error(), "mistyped") {
			t.Fatal(err)
		}
		for _, part := range []string{"connection refused", "proxy.test:3128", "HTTPS_PROXY", "407"} {
			if !strings.Contains(err.Error(), part) {
				t.Errorf("%s is not in %v", part, err)
			}
		}
	})
}
