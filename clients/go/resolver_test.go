// Tests of the resolver, with real gRPC clients and instances.

package quorate_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"
	health "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	quorate "github.com/quorate/quorate/clients/go"
)

const searchTarget = "quorate:///services/search"

type instance struct {
	health.UnimplementedHealthServer
	server       *grpc.Server
	registration *quorate.Registration
	calls        atomic.Int64
}

func (i *instance) Check(ctx context.Context, in *health.HealthCheckRequest) (*health.HealthCheckResponse, error) {
	if authority := metadata.ValueFromIncomingContext(ctx, ":authority")[0]; authority != "search" {
		return nil, status.Error(codes.InvalidArgument, authority)
	}
	if in.Service == "slow" {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if in.Service == "flaky" && metadata.ValueFromIncomingContext(ctx, "grpc-previous-rpc-attempts") == nil {
		return nil, status.Error(codes.Aborted, "the first attempt")
	}
	i.calls.Add(1)
	return &health.HealthCheckResponse{}, nil
}

func startInstance(t *testing.T, client *quorate.Client) *instance {
	listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", reservePorts(t, 1)))
	check(t, err)
	i, address := &instance{server: grpc.NewServer()}, listener.Addr().String()
	health.RegisterHealthServer(i.server, i)
	go i.server.Serve(listener)
	t.Cleanup(i.server.Stop)
	i.registration, err = client.Services("/services").Register(t.Context(), "search", address, []byte(address))
	check(t, err)
	return i
}

func openChannel(t *testing.T, client *quorate.Client, target string, options ...grpc.DialOption) *grpc.ClientConn {
	channel, err := grpc.NewClient(target, append(options, grpc.WithResolvers(client.Resolver()),
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDisableRetry())...)
	check(t, err)
	t.Cleanup(func() { channel.Close() })
	return channel
}

func callOn(channel *grpc.ClientConn) error {
	ctx, cancel := context.WithTimeout(context.Background(), quorate.WaitMax)
	defer cancel()
	_, err := health.NewHealthClient(channel).Check(ctx, &health.HealthCheckRequest{})
	return err
}

func expectUnavailable(t *testing.T, channel *grpc.ClientConn, text string) {
	t.Helper()
	if err := callOn(channel); status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), text) {
		t.Errorf("%v instead of %q", err, text)
	}
}

func TestStrictResolverFailsNoCall(t *testing.T) {
	t.Parallel()
	servers := startEnsemble(t, 3, patient)
	owner := servers.connect(t)
	owner.SetSessionTimeout(strictly(t, 2*time.Second, quorate.LongSession))
	instances := []*instance{startInstance(t, owner), startInstance(t, owner), startInstance(t, owner)}
	channel := openChannel(t, servers.connect(t), searchTarget)
	var caller sync.WaitGroup
	t.Cleanup(caller.Wait)
	caller.Go(func() {
		for t.Context().Err() == nil && !t.Failed() {
			if err := callOn(channel); err != nil && t.Context().Err() == nil {
				t.Error(err)
			}
		}
	})
	allGetCalls := func() {
		for _, i := range instances {
			before := i.calls.Load()
			waitUntil(t, func() bool { return i.calls.Load() > before+10 })
		}
	}
	replaceAll := func() {
		for index, old := range instances {
			allGetCalls()
			old.registration.Close()
			old.server.GracefulStop()
			instances[index] = startInstance(t, owner)
		}
		allGetCalls()
	}
	replaceAll()

	// These clients know only a server that is killed.
	idle := openChannel(t, servers[:1].connect(t), searchTarget, grpc.WithIdleTimeout(100*time.Millisecond))
	late := openChannel(t, servers[:1].connect(t), searchTarget)
	check(t, callOn(idle))
	servers[0].signal(t, syscall.SIGKILL)
	servers[1].signal(t, syscall.SIGKILL)
	// In a strict run, the outage outlasts the sessions of the instances.
	for killedAt := time.Now(); time.Since(killedAt) < 2500*time.Millisecond; {
		allGetCalls()
	}
	waitUntil(t, func() bool { return idle.GetState() == connectivity.Idle })
	check(t, callOn(idle))
	expectUnavailable(t, late, "Quorate unreachable")
	survivor := []string{servers[2].Address}
	newcomer, err := quorate.NewWithConfig(quorate.Config{Addresses: survivor, AllowStaleStart: true})
	check(t, err)
	t.Cleanup(func() { newcomer.Close() })
	check(t, callOn(openChannel(t, newcomer, searchTarget)))

	check(t, servers[0].parent.Signal(syscall.SIGUSR1))
	waitUntil(t, func() bool { return callOn(late) == nil })
	replaceAll()
}

func TestResolverSaysWhyItHasNoInstances(t *testing.T) {
	t.Parallel()
	server, ctx := startServer(t), t.Context()
	client := server.Client(t)
	server.Config.User, server.Config.Password = "me", "secret"
	owner := server.Client(t)
	expectUnavailable(t, openChannel(t, owner, "quorate://services/search"), "three slashes")
	expectUnavailable(t, openChannel(t, owner, "quorate:///a//b"), "INVALID_PATH")
	expectUnavailable(t, openChannel(t, owner, searchTarget), "no instances")

	_, err := owner.Transaction(ctx,
		quorate.Create("/services", nil), quorate.Create("/services/search", nil, creatorOnly))
	check(t, err)
	channel := openChannel(t, client, searchTarget)
	expectUnavailable(t, channel, "not allowed")
	_, err = owner.SetACL(ctx, "/services/search", quorate.World(quorate.PermAll))
	check(t, err)
	_, err = owner.Create(ctx, "/services/search/odd", []byte("hello"))
	check(t, err)
	only := startInstance(t, owner)
	waitUntil(t, func() bool { return callOn(channel) == nil })

	leftAt := time.Now()
	only.registration.Close()
	waitUntil(t, func() bool { return callOn(channel) != nil })
	if waited := time.Since(leftAt); waited < 5*time.Second {
		t.Errorf("the empty list took effect after %v", waited)
	}
	expectUnavailable(t, channel, "no instances at /services/search: the data of odd")
	startInstance(t, owner)
	waitUntil(t, func() bool { return callOn(channel) == nil })

	channel.Close()
	waitUntil(t, func() bool { return client.ConnectionUsers() == 0 })
}

// openAsInManual adds settings for all methods to the manual's example.
func openAsInManual(t *testing.T, client *quorate.Client, policy, settings string) *grpc.ClientConn {
	config := fmt.Sprintf(`{"loadBalancingPolicy": %q, "methodConfig": [{"name": [{}], %s}]}`, policy, settings)
	channel, err := grpc.NewClient(searchTarget, grpc.WithResolvers(client.Resolver()), grpc.WithDisableServiceConfig(),
		grpc.WithDefaultServiceConfig(config), grpc.WithTransportCredentials(insecure.NewCredentials()))
	check(t, err)
	t.Cleanup(func() { channel.Close() })
	return channel
}

func TestResolverKeepsTheSettingsOfTheChannel(t *testing.T) {
	t.Parallel()
	const retries = `"retryPolicy": {"maxAttempts": 2, "initialBackoff": "0.001s", "maxBackoff": "0.001s",
		"backoffMultiplier": 1, "retryableStatusCodes": ["ABORTED"]}`
	client := startServer(t).Client(t)
	expect := func(channel *grpc.ClientConn, service string, code codes.Code) {
		t.Helper()
		_, err := health.NewHealthClient(channel).Check(t.Context(), &health.HealthCheckRequest{Service: service})
		if status.Code(err) != code {
			t.Fatalf("%v instead of %v", err, code)
		}
	}
	inTurn := openAsInManual(t, client, "quorate_round_robin", retries)
	hasty := openAsInManual(t, client, "quorate_round_robin", `"timeout": "0.1s", "waitForReady": true`)
	expectUnavailable(t, inTurn, "no instances")
	expect(hasty, "", codes.DeadlineExceeded)

	a, b := startInstance(t, client), startInstance(t, client)
	bothHaveCalls := func() bool { return a.calls.Load() > 0 && b.calls.Load() > 0 }
	first := openAsInManual(t, client, "pick_first", retries)
	for range 20 {
		expect(first, "flaky", codes.OK)
	}
	if bothHaveCalls() {
		t.Error("pick_first has called both instances")
	}
	// The second channel names no policy, so it gets that of the resolver.
	for _, channel := range []*grpc.ClientConn{
		inTurn, openChannel(t, client, searchTarget, grpc.WithDefaultServiceConfig("{}")),
	} {
		a.calls.Store(0)
		b.calls.Store(0)
		waitUntil(t, func() bool { return callOn(channel) == nil && bothHaveCalls() })
	}
	expect(inTurn, "flaky", codes.OK)
	expect(hasty, "slow", codes.DeadlineExceeded)
}

func TestResolverReadsAddresses(t *testing.T) {
	for data, expected := range map[string]string{
		" a.example:80\r\n": "a.example:80",
		"grpc://[::1]:80/":  "[::1]:80",
		`{"address": "::1", "port": 80, "sslPort": 443}`: "[::1]:80",
		`{"address": "a", "port": null, "sslPort": 443}`: "a:443",
		`{"address": "a", "port": 80, "enabled": false}`: "",
	} {
		if address, isUsable := (quorate.Instance{Data: []byte(data)}).HostPort(); address != expected || !isUsable {
			t.Errorf("%q: %q, %v", data, address, isUsable)
		}
	}
	for _, data := range []string{"", "a", "a:0", "a:65536", "::1:80", "a b:80", "null", `{"a":1`, `{"address": "a"}`} {
		if address, isUsable := (quorate.Instance{Data: []byte(data)}).HostPort(); isUsable {
			t.Errorf("%q: %q", data, address)
		}
	}
}
