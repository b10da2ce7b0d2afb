package quorate_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	quorate "github.com/quorate/quorate/clients/go"
)

// TestTenantWithTLSAndTokens uses a tenant of a server that requires TLS and tokens.
func TestTenantWithTLSAndTokens(t *testing.T) {
	s := startSecureServer(t)
	mint := []string{"token", "mint", "--key", "local.key", "--subject"}
	operator := s.run(t, append(mint, "olga", "--scope", "super,cluster:admin,cluster:read")...)
	ctx, tls := patiently(t), &quorate.TLS{CA: filepath.Join(s.dir, "cert.pem")}
	t.Setenv("QUORATE_TOKEN", operator)
	s.run(t, "--server", s.address, "--ca", "cert.pem", "tenant", "create", "shop")
	// With these roles, the token is larger than a frame of HTTP/2.
	roles := strings.Fields(strings.Repeat(" --role="+strings.Repeat("r", 80), 200))
	member := s.run(t, append(append(mint, "alice", "--tenant", "shop"), roles...)...)

	token := func(context.Context) (string, error) { return member, nil }
	alice := s.connect(t, quorate.Config{TLS: tls, TokenFunc: token})
	_, err := alice.Create(ctx, "/color", []byte("blue"))
	check(t, err)
	lock, err := openSession(t, alice).Lock(ctx, "/lock")
	check(t, err)
	check(t, lock.Unlock(ctx))

	olga := s.connect(t, quorate.Config{TLS: tls, Token: operator, Tenant: "shop"})
	lock, err = openSession(t, alice).SharedLock(ctx, "/lock")
	check(t, err)
	if holder, err := olga.Leader(ctx, "/lock"); holder == nil || holder.Path != lock.Path() {
		t.Errorf("%v, %v", holder, err)
	}
	_, err = alice.Transaction(ctx, lock.Check())
	check(t, err)
	for event, err := range olga.Watch(ctx, "/color", quorate.Initial(), quorate.WithData()) {
		if err != nil || string(event.Data) != "blue" {
			t.Errorf("%s, %v", event.Data, err)
		}
		break
	}
	if _, err = s.connect(t, quorate.Config{TLS: tls}).Get(ctx, "/"); !errors.Is(err, quorate.ErrAuthFailed) {
		t.Errorf("without a token: %v", err)
	}
	waitUntil(t, func() bool {
		_, err = s.connect(t, quorate.Config{FailFast: true}).Get(ctx, "/")
		return !strings.Contains(fmt.Sprint(err), "no reply within")
	})
	if !errors.Is(err, quorate.ErrUnreachable) || !strings.Contains(err.Error(), "TLS.CA") {
		t.Errorf("without the CA certificate: %v", err)
	}
}

func TestKeysInPKCS1AndSEC1PassATerminatorWithTLS12(t *testing.T) {
	s := startSecureServer(t)
	t.Chdir(s.dir)
	token := s.run(t, "token", "mint", "--key", "local.key", "--subject", "olga", "--scope", "super")
	pair, err := tls.LoadX509KeyPair("cert.pem", "key.pem")
	check(t, err)
	config := &tls.Config{MaxVersion: tls.VersionTLS12, NextProtos: []string{"h2"}, RootCAs: x509.NewCertPool(),
		Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequireAnyClientCert}
	config.RootCAs.AddCert(pair.Leaf)
	listener, err := tls.Listen("tcp", "127.0.0.1:0", config)
	check(t, err)
	defer listener.Close()
	pass := func(to, from net.Conn) {
		io.Copy(to, from)
		to.Close()
	}
	go func() {
		for accepted, err := listener.Accept(); err == nil; accepted, err = listener.Accept() {
			if onward, err := tls.Dial("tcp", strings.TrimPrefix(s.address, "https://"), config); err != nil {
				accepted.Close()
			} else {
				go pass(onward, accepted)
				go pass(accepted, onward)
			}
		}
	}()
	terminator := &secureServer{address: "https://" + listener.Addr().String()}
	for _, generate := range []string{"genrsa -traditional", "ecparam -genkey -name prime256v1"} {
		for _, command := range []string{generate + " -out own.key", "req -x509 -key own.key -subj /CN=a -out own.pem"} {
			check(t, exec.Command("openssl", strings.Fields(command)...).Run())
		}
		own := &quorate.TLS{CA: "cert.pem", Certificate: "own.pem", Key: "own.key"}
		check(t, terminator.connect(t, quorate.Config{TLS: own, Token: token}).Sync(patiently(t)))
	}
}

type secureServer struct {
	program, dir, address string
}

// startSecureServer starts a server with TLS and an auth file. It ends with the test.
func startSecureServer(t *testing.T) *secureServer {
	t.Helper()
	s := &secureServer{program: program(t), dir: t.TempDir()}
	writeCertificate(t, s.dir)
	s.run(t, "token", "keygen", "local")
	auth := "[issuer.local]\nkeys = \"local.pub\"\ntenant_claim = \"/tenant\"\n" +
		"scopes = [\"znode:read\", \"znode:write\", \"cluster:read\", \"cluster:admin\", \"super\"]\n"
	check(t, os.WriteFile(filepath.Join(s.dir, "auth.toml"), []byte(auth), 0o600))
	server := startServer(t, "--zookeeper", "none", "--auth", s.file("auth.toml"),
		"--tls-cert", s.file("cert.pem"), "--tls-key", s.file("key.pem"))
	s.address = "https://" + server.GRPC
	return s
}

func (s *secureServer) file(name string) string { return filepath.Join(s.dir, name) }

// run runs Quorate's program in the directory of the server, and returns its output.
func (s *secureServer) run(t *testing.T, arguments ...string) string {
	t.Helper()
	command := exec.Command(s.program, arguments...)
	command.Dir = s.dir
	var messages strings.Builder
	command.Stderr = &messages
	output, err := command.Output()
	if err != nil {
		t.Fatalf("%v: %v: %s%s", arguments, err, output, messages.String())
	}
	return strings.TrimSpace(string(output))
}

func (s *secureServer) connect(t *testing.T, config quorate.Config) *quorate.Client {
	t.Helper()
	config.Addresses = []string{s.address}
	client, err := quorate.NewWithConfig(config)
	check(t, err)
	t.Cleanup(func() { client.Close() })
	return client.Patient()
}

// writeCertificate writes a self-signed certificate for 127.0.0.1 and its key.
func writeCertificate(t *testing.T, dir string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	check(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	check(t, err)
	for name, block := range map[string]*pem.Block{
		"cert.pem": {Type: "CERTIFICATE", Bytes: certificate},
		"key.pem":  {Type: "PRIVATE KEY", Bytes: private},
	} {
		check(t, os.WriteFile(filepath.Join(dir, name), pem.EncodeToMemory(block), 0o600))
	}
}
