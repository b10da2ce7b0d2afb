package quorate

import (
	"crypto/tls"
	"errors"
	"io"
	"log"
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

// testBehindProxy runs a test with a proxy at proxy.test:3128, and one with TLS at port 443 of certifiedName.
func testBehindProxy(t *testing.T, url string, test func(*testing.T, *behindProxy)) {
	certificate, ca := testCertificate()
	setProxyVariables(t, "HTTPS_PROXY", url)
	synctest.Test(t, func(t *testing.T) {
		b := &behindProxy{fakeNetwork: newFakeNetwork(), server: &fakeServer{get: echoPath}}
		b.server.serve(t, b.listen(t, "inside:1"), grpc.Creds(credentials.NewServerTLSFromCert(&certificate)))
		go http.Serve(b.listen(t, "proxy.test:3128"), b)
		config := &tls.Config{Certificates: []tls.Certificate{certificate}}
		withTLS := &http.Server{Handler: b, ErrorLog: log.New(io.Discard, "", 0)}
		go withTLS.Serve(tls.NewListener(b.listen(t, certifiedName+":443"), config))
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
	testBehindProxy(t, "http://alice:secret@proxy.test:3128", func(t *testing.T, b *behindProxy) {
		b.hosts[testHost] = []string{"inside"}
		mustGet(t, b.client, "/a")
		if b.tunnels.Load() != 0 {
			t.Error("the proxy was used")
		}
	})
}

func TestProxyIsUsedAfterOneDirectAttempt(t *testing.T) {
	testBehindProxy(t, "http://alice:secret@proxy.test:3128", func(t *testing.T, b *behindProxy) {
		b.drop(testAddress)
		took := timeOf(func() { mustGet(t, b.client, "/a") })
		if took != connectTimeout || b.tunnels.Load() != 1 || b.server.channels.Load() != 1 {
			t.Errorf("%d tunnels and %d Channels after %v", b.tunnels.Load(), b.server.channels.Load(), took)
		}
	})
}

func TestErrorNamesTheProxyWithoutItsPassword(t *testing.T) {
	testBehindProxy(t, "http://alice:mistyped@proxy.test:3128", func(t *testing.T, b *behindProxy) {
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

func TestPasswordForAProxyWithTLSIsSentOnlyWithTLS(t *testing.T) {
	// The second proxy has a certificate for another name, and the third one has no TLS.
	for host, tunnels := range map[string]int32{certifiedName: 1, "other.test": 0, "proxy.test:3128": 0} {
		testBehindProxy(t, "https://alice:secret@"+host, func(t *testing.T, b *behindProxy) {
			b.hosts["other.test"] = []string{certifiedName}
			_, err := b.client.Get(t.Context(), "/a")
			if b.tunnels.Load() != tunnels || (err == nil) != (tunnels > 0) {
				t.Errorf("%s: %d tunnels, %v", host, b.tunnels.Load(), err)
			}
		})
	}
}
