// Tests of how a server starts and ends. They run a test in a process of its own, which can fail or be killed.

package quoratetest

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	quorate "github.com/quorate/quorate/clients/go"
	"github.com/quorate/quorate/clients/go/internal/serverlog"
)

func TestMain(m *testing.M) {
	if _, err := Program(); err != nil && os.Getenv("QUORATE_BIN") == "" {
		fmt.Println("skipped:", err)
		return
	}
	patience = 2 * time.Minute
	serverlog.IsChecked = true
	m.Run()
}

// TestChild has a server until its input ends, if child has started it.
func TestChild(t *testing.T) {
	if flags, isChild := os.LookupEnv("CHILD_FLAGS"); isChild {
		if limit, err := time.ParseDuration(os.Getenv("CHILD_PATIENCE")); err == nil {
			patience = limit
		}
		server := Start(t, strings.Fields(flags)...)
		fmt.Println(server.GRPC, server.HTTP, server.ZooKeeper)
		io.Copy(io.Discard, os.Stdin)
	}
}

func child(t *testing.T, variables ...string) *exec.Cmd {
	command := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestChild$")
	command.Env = append(append(os.Environ(), "CHILD_FLAGS="), variables...)
	return command
}

func TestKilledTestLeavesNoServer(t *testing.T) {
	command := child(t)
	_, err := command.StdinPipe()
	check(t, err)
	output, err := command.StdoutPipe()
	check(t, err)
	// The server inherits this pipe, so its end shows that of the server. Ports could go to another test.
	running, inherited, err := os.Pipe()
	check(t, err)
	defer running.Close()
	command.ExtraFiles = []*os.File{inherited}
	check(t, command.Start())
	inherited.Close()
	var addresses [3]string
	_, err = fmt.Fscanln(output, &addresses[0], &addresses[1], &addresses[2])
	check(t, err)
	for _, address := range addresses {
		socket, err := net.Dial("tcp", address)
		check(t, err)
		socket.Close()
	}
	check(t, command.Process.Kill())
	command.Wait()
	check(t, running.SetReadDeadline(time.Now().Add(patience)))
	_, err = io.ReadAll(running)
	check(t, err)
}

func TestFailedStartSaysWhy(t *testing.T) {
	silent := filepath.Join(t.TempDir(), "silent")
	check(t, os.WriteFile(silent, []byte("#!/bin/sh\ncat\n"), 0o700))
	for expected, variables := range map[string][]string{
		"set QUORATE_BIN":          {"QUORATE_BIN=" + silent + "-missing"},
		"unexpected argument":      {"CHILD_FLAGS=--nonsense"},
		"no addresses within 50ms": {"QUORATE_BIN=" + silent, "CHILD_PATIENCE=50ms"},
	} {
		output, err := child(t, variables...).CombinedOutput()
		if err == nil || !strings.Contains(string(output), expected) {
			t.Errorf("%v: %v: %s", variables, err, output)
		}
	}
}

func TestSetenvRedirectsAServiceForOneTest(t *testing.T) {
	names := strings.Fields("SERVER CA CERT KEY SERVER_NAME PASSWORD_FILE TOKEN_FILE TOKEN TENANT")
	for _, name := range names {
		t.Setenv("QUORATE_"+name, "of production")
	}
	t.Run("service", func(t *testing.T) {
		server := Start(t)
		server.Setenv(t)
		service, err := quorate.FromEnv()
		check(t, err)
		defer service.Close()
		_, err = service.Create(t.Context(), "/report", nil)
		check(t, err)
		_, err = server.Client(t).Get(t.Context(), "/report")
		check(t, err)
	})
	for _, name := range names {
		if value := os.Getenv("QUORATE_" + name); value != "of production" {
			t.Errorf("%s: %q", name, value)
		}
	}
}
