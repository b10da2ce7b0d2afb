// Package quoratetest starts a real server for a test:
//
//	client := quoratetest.Start(t).Client(t)
package quoratetest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	quorate "github.com/quorate/quorate/clients/go"
	"github.com/quorate/quorate/clients/go/internal/serverlog"
)

// patience limits the start and the end of a server. Both take a fraction of a second, except on a very busy machine.
var patience = 30 * time.Second

// Server is a server with free ports and without a data directory.
type Server struct {
	// GRPC, HTTP and ZooKeeper are the addresses of its APIs, as host:port.
	GRPC, HTTP, ZooKeeper string
	// Config is for [Server.Client] and [Server.EndSessions]. Add TLS or a token if your flags require them.
	Config quorate.Config `json:"-"`
}

// Program returns the path of Quorate's program: QUORATE_BIN, or else quorate in PATH.
func Program() (string, error) {
	path, err := exec.LookPath(cmp.Or(os.Getenv("QUORATE_BIN"), "quorate"))
	if err != nil {
		return "", fmt.Errorf("%w: install quorate in PATH, or set QUORATE_BIN to its absolute path", err)
	}
	return path, nil
}

// Start starts a server with further flags of "quorate serve", and returns when it is ready. The server ends with the
// test, even if the test's process is killed. A failed test shows the server's log.
func Start(t testing.TB, flags ...string) *Server {
	t.Helper()
	program, err := Program()
	check(t, err)
	// Not the context of the test, which ends before its cleanups have closed their sessions.
	ctx, kill := context.WithCancel(context.Background())
	t.Cleanup(kill)
	arguments := []string{"serve", "--temporary", "--stop-with-stdin", "--print-addresses", "json"}
	command := exec.CommandContext(ctx, program, append(arguments, flags...)...)
	var log strings.Builder
	command.Stderr, command.WaitDelay = &log, time.Second
	input, err := command.StdinPipe()
	check(t, err)
	output, err := command.StdoutPipe()
	check(t, err)
	check(t, command.Start())
	// If the program is a script, its child keeps the pipe open.
	limit := time.AfterFunc(patience, func() { kill(); output.Close() })
	t.Cleanup(func() {
		limit.Reset(patience)
		defer limit.Stop()
		input.Close()
		if err := command.Wait(); err != nil || t.Failed() {
			t.Logf("log of the server (%v):\n%s", command.ProcessState, &log)
		}
		serverlog.Check(t, log.String())
	})
	server := &Server{}
	if err = json.NewDecoder(output).Decode(server); !limit.Stop() {
		err = fmt.Errorf("no addresses within %v", patience)
	}
	if err != nil {
		t.Fatalf("%v did not start (%v): see its log below", command, err)
	}
	server.Config.Addresses = []string{server.GRPC}
	return server
}

// Client returns a new client, which is closed at the end of the test.
func (s *Server) Client(t testing.TB) *quorate.Client {
	t.Helper()
	client, err := quorate.NewWithConfig(s.Config)
	check(t, err)
	t.Cleanup(func() { client.Close() })
	return client
}

// Setenv leads [quorate.FromEnv] and child processes to this server until the end of the test: it sets QUORATE_SERVER,
// and removes the variables for TLS, credentials and the tenant. As with t.Setenv, the test cannot be parallel.
func (s *Server) Setenv(t testing.TB) {
	t.Helper()
	t.Setenv("QUORATE_SERVER", s.GRPC)
	for _, name := range []string{"CA", "CERT", "KEY", "SERVER_NAME", "PASSWORD_FILE", "TOKEN_FILE", "TOKEN", "TENANT"} {
		t.Setenv("QUORATE_"+name, "") // restores it after the test
		check(t, os.Unsetenv("QUORATE_"+name))
	}
}

// EndSessions ends all sessions, so that their owners lose their locks, leadership and ephemeral znodes.
func (s *Server) EndSessions(t testing.TB) {
	t.Helper()
	client := s.Client(t)
	defer client.Close()
	sessions, err := client.Sessions(context.Background())
	check(t, err)
	for _, session := range sessions {
		err := client.EndSession(context.Background(), session.SessionId)
		if !errors.Is(err, quorate.ErrSessionExpired) {
			check(t, err)
		}
	}
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
