package quorate_test

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	quorate "github.com/quorate/quorate/clients/go"
	"github.com/quorate/quorate/clients/go/quoratepb"
	"github.com/quorate/quorate/clients/go/quoratetest"
)

// ensemble has the servers that a test has started.
type ensemble []server

type server struct {
	ID      uint32 `json:"server_id"`
	Process int    `json:"pid"`
	Address string `json:"grpc"`
	// parent starts the servers that have ended again when it gets SIGUSR1.
	parent *os.Process
}

// program returns the path of Quorate's program. It skips the test if the program is neither named nor installed.
func program(t *testing.T) string {
	t.Helper()
	path, err := quoratetest.Program()
	if err != nil && os.Getenv("QUORATE_BIN") == "" {
		t.Skip(err)
	}
	check(t, err)
	return path
}

func startServer(t *testing.T, flags ...string) *quoratetest.Server {
	t.Helper()
	program(t)
	return quoratetest.Start(t, flags...)
}

// startEnsemble starts servers, which end with the test.
func startEnsemble(t *testing.T, servers int) ensemble {
	t.Helper()
	command := exec.Command(program(t), "dev-cluster", "--servers", strconv.Itoa(servers), "--base-port", "0",
		"--data-dir", t.TempDir(), "--print-addresses", "json")
	output, err := command.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		command.Process.Signal(syscall.SIGTERM)
		command.Wait()
	})
	var started ensemble
	if err := json.NewDecoder(output).Decode(&started); err != nil {
		t.Fatalf("the servers do not start: %v", err)
	}
	for i := range started {
		started[i].parent = command.Process
	}
	return started
}

// connect returns a client for all servers, which ends with the test.
func (e ensemble) connect(t *testing.T) *quorate.Client {
	t.Helper()
	var addresses []string
	for _, server := range e {
		addresses = append(addresses, server.Address)
	}
	client, err := quorate.New(addresses...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

// leader returns the server that leads.
func (e ensemble) leader(t *testing.T) server {
	t.Helper()
	channel, err := grpc.NewClient(e[0].Address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer channel.Close()
	status, err := quoratepb.NewClusterServiceClient(channel).Status(t.Context(), &quoratepb.StatusRequest{})
	if err != nil {
		t.Fatal(err)
	}
	for _, server := range e {
		if server.ID == status.LeaderId {
			return server
		}
	}
	t.Fatalf("no server leads: %v", status)
	return server{}
}

// connectToLeader returns the leader, and a client that uses it.
func (e ensemble) connectToLeader(t *testing.T) (server, *quorate.Client) {
	t.Helper()
	leader, client := e.leader(t), e.connect(t)
	for client.ServerInUse() != leader.Address {
		client = e.connect(t)
		check(t, client.Sync(t.Context()))
	}
	return leader, client
}

func (s server) signal(t *testing.T, signal syscall.Signal) {
	t.Helper()
	if err := syscall.Kill(s.Process, signal); err != nil {
		t.Fatal(err)
	}
}

// within returns a context that ends before a test hangs.
func within(t *testing.T, limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	t.Cleanup(cancel)
	return ctx
}

// receive returns the next value of a channel.
func receive[T any](t *testing.T, values <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-values:
	case <-time.After(30 * time.Second):
		t.Fatal("nothing was received")
	}
	return value
}

// waitUntil is for conditions whose change nothing signals.
func waitUntil(t *testing.T, condition func() bool) {
	t.Helper()
	for ctx := within(t, 30*time.Second); !condition(); time.Sleep(10 * time.Millisecond) {
		check(t, ctx.Err())
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
