package quorate_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	quorate "github.com/quorate/quorate/clients/go"
	"github.com/quorate/quorate/clients/go/internal/serverlog"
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

// singleServer is a server whose clients are patient.
type singleServer struct{ *quoratetest.Server }

func (s singleServer) Client(t *testing.T) *quorate.Client { return s.Server.Client(t).Patient() }

func startServer(t *testing.T, flags ...string) singleServer {
	t.Helper()
	program(t)
	server := quoratetest.Start(t, flags...)
	server.Config.Timeout = quorate.WaitMax
	return singleServer{server}
}

// reservePorts returns the first of consecutive ports that no other test gets. As in
// tests/processes/harness/ports.rs, the UDP port of the same number reserves a TCP port.
func reservePorts(t *testing.T, count int) int {
	start, free := rand.N(5_000), 0
	for i := range 5_000 {
		port := 20_000 + (start+i)%5_000
		if !reservePort(t, port) || port == 20_000 {
			free = 0
		} else if free++; free == count {
			return port - count + 1
		}
	}
	panic("no ports are free")
}

func reservePort(t *testing.T, port int) bool {
	reservation, err := net.ListenPacket("udp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		return false
	}
	t.Cleanup(func() { reservation.Close() })
	// Binds without listening: a process that is being started would inherit a listener, and keep the server out.
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	check(t, err)
	defer syscall.Close(socket)
	check(t, syscall.SetsockoptInt(socket, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1))
	return syscall.Bind(socket, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}, Port: port}) == nil
}

// Limits of silence, after which servers elect another leader. They notice a killed one at once.
const (
	patient   = "QUORATE_SYNC_LIMIT_MS=10000"
	impatient = "QUORATE_SYNC_LIMIT_MS=500"
)

// startEnsemble starts servers, which end with the test.
func startEnsemble(t *testing.T, servers int, silenceLimit string) ensemble {
	t.Helper()
	port := reservePorts(t, 10*servers)
	directory := t.TempDir()
	command := exec.Command(program(t), "dev-cluster", "--servers", strconv.Itoa(servers), "--data-dir", directory,
		"--base-port", strconv.Itoa(port), "--zookeeper-port", strconv.Itoa(port+3), "--print-addresses", "json")
	command.Env = append(os.Environ(), silenceLimit)
	var log strings.Builder
	command.Stderr = &log
	output, err := command.StdoutPipe()
	check(t, err)
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		command.Process.Signal(syscall.SIGTERM)
		command.Wait()
		serverlog.Check(t, log.String())
		checkLogFiles(t, directory)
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

// checkLogFiles checks the standard error of the servers, which dev-cluster keeps in its directory.
func checkLogFiles(t *testing.T, directory string) {
	files, err := filepath.Glob(filepath.Join(directory, "server-*.log"))
	check(t, err)
	for _, file := range files {
		log, err := os.ReadFile(file)
		check(t, err)
		serverlog.Check(t, string(log))
	}
}

// connect returns a client for all servers, which ends with the test.
func (e ensemble) connect(t *testing.T) *quorate.Client {
	t.Helper()
	var addresses []string
	for _, server := range e {
		addresses = append(addresses, server.Address)
	}
	client, err := quorate.New(addresses...)
	check(t, err)
	t.Cleanup(func() { client.Close() })
	return client.Patient()
}

// leader returns the server that leads.
func (e ensemble) leader(t *testing.T) server {
	t.Helper()
	channel, err := grpc.NewClient(e[0].Address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	check(t, err)
	defer channel.Close()
	var index int
	waitUntil(t, func() bool {
		status, _ := quoratepb.NewClusterServiceClient(channel).Status(patiently(t), &quoratepb.StatusRequest{})
		index = slices.IndexFunc(e, func(s server) bool { return s.ID == status.GetLeaderId() })
		return index >= 0
	})
	return e[index]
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

// patiently returns a context that ends before a test hangs.
func patiently(t *testing.T) context.Context { return within(t, quorate.WaitMax) }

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
	case <-time.After(quorate.WaitMax):
		t.Fatal("nothing was received")
	}
	return value
}

var waitUntil = quorate.WaitUntil

// strictly returns the first duration on an idle machine (tests/run --long strict), and otherwise the second one.
func strictly(t *testing.T, strict, usual time.Duration) time.Duration {
	if !strings.HasPrefix(t.Name(), "TestStrict") {
		t.Fatal("strict tests are selected by their names")
	}
	if os.Getenv("QUORATE_TEST_STRICT") == "" {
		return usual
	}
	return strict
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
