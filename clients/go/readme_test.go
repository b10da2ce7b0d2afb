package quorate_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestReadme runs the example in the README in an empty module, by the commands in the README.
func TestReadme(t *testing.T) {
	readme, err := os.ReadFile("README.md")
	check(t, err)
	example, err := os.ReadFile("example/main.go")
	check(t, err)
	if !strings.Contains(string(readme), "```go\n"+string(example)+"```\n") {
		t.Error("README.md does not contain example/main.go")
	}
	server := startServer(t)
	client, err := filepath.Abs(".")
	check(t, err)
	dir := t.TempDir()
	check(t, os.WriteFile(filepath.Join(dir, "main.go"), example, 0o600))
	for _, arguments := range [][]string{
		{"mod", "init", "hello"},
		{"mod", "edit", "-require", "github.com/quorate/quorate/clients/go@v0.0.0",
			"-replace", "github.com/quorate/quorate/clients/go=" + client},
		{"mod", "tidy"},
		{"run", ".", server.GRPC},
	} {
		command := exec.Command("go", arguments...)
		command.Dir = dir
		output, err := command.CombinedOutput()
		if err != nil {
			t.Fatalf("go %s: %v\n%s", strings.Join(arguments, " "), err, output)
		}
		if arguments[0] == "run" && !strings.HasSuffix(string(output), "synced \n") {
			t.Errorf("%s", output)
		}
	}
}
