package quorate

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"testing"

	"google.golang.org/grpc/connectivity"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// The client checks each server, even if the server replaces another one at the same address.
func TestReplacedServerIsChecked(t *testing.T) {
	get := func(context.Context, *quoratepb.GetRequest) (*quoratepb.GetResponse, error) {
		return &quoratepb.GetResponse{Header: header(1)}, nil
	}
	current, old := &fakeServer{get: get}, &fakeServer{get: get, ignoresTenants: true}
	current.start(t)
	client := connect(t, Config{Addresses: []string{current.address}, Tenant: "shop", FailFast: true})
	if _, err := client.Get(t.Context(), "/a"); err != nil {
		t.Fatal(err)
	}
	channel := client.pool.calls.current.grpc
	current.grpc.Stop()
	channel.WaitForStateChange(t.Context(), connectivity.Ready)
	old.startAt(t, current.address)
	if _, err := client.Get(t.Context(), "/a"); !errors.Is(err, ErrUnreachable) {
		t.Errorf("%v", err)
	}
}

// A process reads HTTPS_PROXY only once, so the test runs itself again in another process.
func TestConnectionWithoutTLSUsesNoProxy(t *testing.T) {
	const variable = "QUORATE_TEST_ADDRESS"
	if address := os.Getenv(variable); address != "" {
		client := connect(t, Config{Addresses: []string{address}, FailFast: true})
		if _, err := client.Get(t.Context(), "/a"); err != nil {
			t.Error(err)
		}
		return
	}
	server := &fakeServer{get: func(context.Context, *quoratepb.GetRequest) (*quoratepb.GetResponse, error) {
		return &quoratepb.GetResponse{Header: header(1)}, nil
	}}
	server.start(t)
	_, port, err := net.SplitHostPort(server.address)
	if err != nil {
		t.Fatal(err)
	}
	command := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	command.Env = append(os.Environ(),
		// 0.0.0.0 is this host, too. For 127.0.0.1, no proxy would be used anyway.
		variable+"=0.0.0.0:"+port,
		// The server cannot serve as a proxy, so a connection through it would fail.
		"HTTPS_PROXY=http://"+server.address,
		"NO_PROXY=other.example")
	if output, err := command.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, output)
	}
}
