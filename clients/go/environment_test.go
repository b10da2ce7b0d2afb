// Tests of the environment variables, and of the files that they name.

package quorate_test

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	quorate "github.com/quorate/quorate/clients/go"
)

// setVariables sets pairs of a name without QUORATE_ and a value, and empties the other variables.
func setVariables(t *testing.T, pairs ...string) {
	for name := range strings.FieldsSeq("SERVER CA CERT KEY SERVER_NAME PASSWORD_FILE TOKEN_FILE TOKEN TENANT") {
		t.Setenv("QUORATE_"+name, "")
	}
	for i := 0; i < len(pairs); i += 2 {
		t.Setenv("QUORATE_"+pairs[i], pairs[i+1])
	}
}

func fileWith(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	check(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func fromEnv(t *testing.T, config quorate.Config) *quorate.Client {
	t.Helper()
	client, err := quorate.FromEnvWithConfig(config)
	check(t, err)
	t.Cleanup(func() { client.Close() })
	return client.Patient()
}

func (s *secureServer) mint(t *testing.T) string {
	return s.run(t, "token", "mint", "--key", "local.key", "--subject", "olga", "--scope", "super")
}

// mintExpiring returns a token that works for these seconds. It is backdated, because servers allow 30 s for clocks.
func (s *secureServer) mintExpiring(t *testing.T, seconds int64) string {
	parts, encoding := strings.Split(s.mint(t), "."), base64.RawURLEncoding
	var claims map[string]any
	check(t, json.NewDecoder(base64.NewDecoder(encoding, strings.NewReader(parts[1]))).Decode(&claims))
	now := time.Now().Unix()
	claims["iat"], claims["nbf"], claims["exp"] = now-60, now-60, now-30+seconds
	payload, err := json.Marshal(claims)
	check(t, err)
	text, err := os.ReadFile(s.file("local.key"))
	check(t, err)
	block, _ := pem.Decode(text)
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	check(t, err)
	signed := parts[0] + "." + encoding.EncodeToString(payload)
	return signed + "." + encoding.EncodeToString(ed25519.Sign(key.(ed25519.PrivateKey), []byte(signed)))
}

func TestErrorsNameTheVariable(t *testing.T) {
	bad := fileWith(t, "top secret")
	for name, value := range map[string]string{"SERVER": "a:1,b", "CA": bad, "CERT": bad, "KEY": bad, "TENANT": "a b",
		"PASSWORD_FILE": bad, "TOKEN_FILE": bad, "TOKEN": "top secret"} {
		setVariables(t, name, value)
		_, err := quorate.FromEnv()
		if err == nil || !strings.Contains(err.Error(), "QUORATE_"+name) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestFileWithAZeroByteIsRefused(t *testing.T) {
	wide := strings.Join(strings.Split("me:secret", ""), "\x00")
	// UTF-16LE and UTF-16BE without a byte order mark, UTF-8, and UTF-16LE with a mark.
	for _, text := range []string{wide + "\x00", "\x00" + wide, "me:secret\x00", "\xff\xfe" + wide + "\x00\x00\x00"} {
		for _, name := range []string{"CA", "PASSWORD_FILE", "TOKEN_FILE"} {
			setVariables(t, name, fileWith(t, text))
			_, err := quorate.FromEnv()
			if err == nil || !strings.Contains(err.Error(), "save the file as UTF-8") {
				t.Errorf("%s with %q: %v", name, text, err)
			} else if strings.Contains(strings.ReplaceAll(err.Error(), "\x00", ""), "secret") {
				t.Errorf("%s with %q shows the content: %v", name, text, err)
			}
		}
	}
}

func TestTLSAndTokenFromEnv(t *testing.T) {
	s := startSecureServer(t)
	token := s.mint(t)
	wide := strings.Join(strings.Split(token+"\r\n", ""), "\x00")
	// The certificate is not for this name, and the address has no scheme.
	address := strings.Replace(s.address, "https://127.0.0.1", "localhost", 1)
	setVariables(t, "SERVER", address+","+s.address, "CA", s.file("cert.pem"), "SERVER_NAME", "127.0.0.1",
		"CERT", s.file("cert.pem"), "KEY", s.file("key.pem"), "TOKEN", token)
	check(t, fromEnv(t, quorate.Config{Addresses: []string{address}}).Sync(t.Context()))
	t.Setenv("QUORATE_TOKEN", "wrong")
	for _, text := range []string{"\ufeff" + token, "\xff\xfe" + wide + "\x00", "\xfe\xff\x00" + wide} {
		t.Setenv("QUORATE_TOKEN_FILE", fileWith(t, text))
		check(t, fromEnv(t, quorate.Config{}).Sync(t.Context()))
	}
	check(t, syscall.Mkfifo(s.file("pipe"), 0o600))
	go os.WriteFile(s.file("pipe"), []byte(token), 0)
	t.Setenv("QUORATE_TOKEN_FILE", s.file("pipe"))
	check(t, fromEnv(t, quorate.Config{}).Sync(t.Context()))

	t.Setenv("QUORATE_PASSWORD_FILE", s.file("missing"))
	check(t, fromEnv(t, quorate.Config{Token: token}).Sync(t.Context()))
	t.Setenv("QUORATE_TENANT", "unknown")
	if _, err := fromEnv(t, quorate.Config{Token: token}).Get(t.Context(), "/"); err == nil {
		t.Error("the tenant was ignored")
	}
}

// creatorOnly is the ACL for the identities of the caller.
var creatorOnly = quorate.WithACL(quorate.ACL{{Perms: quorate.PermAll, Scheme: "auth"}})

func TestPasswordFromEnv(t *testing.T) {
	setVariables(t, "SERVER", startServer(t).GRPC, "PASSWORD_FILE", fileWith(t, "\ufeffme:a:b \r\n"), "TOKEN_FILE", "no")
	_, err := fromEnv(t, quorate.Config{}).Create(t.Context(), "/mine", nil, creatorOnly)
	check(t, err)
	for password, expected := range map[string]error{"a:b ": nil, "a:b": quorate.ErrNoAuth} {
		_, err = fromEnv(t, quorate.Config{User: "me", Password: password}).Get(t.Context(), "/mine")
		if !errors.Is(err, expected) {
			t.Errorf("%q: %v", password, err)
		}
	}
}

func TestLockAndWatchOutliveTheFirstToken(t *testing.T) {
	t.Parallel()
	s, ctx := startSecureServer(t), patiently(t)
	swap := func(token string) {
		check(t, os.Symlink(fileWith(t, token), s.file("next")))
		check(t, os.Rename(s.file("next"), s.file("token")))
	}
	second, first, tls := s.mint(t), s.mintExpiring(t, 4), &quorate.TLS{CA: s.file("cert.pem")}
	swap(first)
	client := s.connect(t, quorate.Config{TLS: tls, TokenFile: s.file("token")})
	// Reads the first token, which on a slow machine has expired already.
	if err := client.Sync(ctx); !errors.Is(err, quorate.ErrAuthFailed) {
		check(t, err)
	}
	swap(second)
	old := s.connect(t, quorate.Config{TLS: tls, Token: first})
	expectNoInterruption(t, client, client, func() bool { return errors.Is(old.Sync(ctx), quorate.ErrAuthFailed) })
}
