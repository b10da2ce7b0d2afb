package quorate

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
)

// TLS has the certificates of a client's connections. Each certificate or key is the path of a PEM file, or PEM text.
// Files are read again for each connection, so they can be replaced while the client runs.
type TLS struct {
	// CA has the certificates of the authorities that sign the servers' certificates. Default: those that this system
	// trusts.
	CA string
	// Certificate identifies this client to the servers. Default: none.
	Certificate string
	// Key is the private key of Certificate.
	Key string
	// ServerName is the name that the servers' certificates must have. Default: the host in the server's address.
	ServerName string
}

// config returns the settings for a connection to this host.
func (t *TLS) config(host string) (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: host}
	if t == nil {
		return config, nil
	}
	if t.ServerName != "" {
		config.ServerName = t.ServerName
	}
	if t.CA != "" {
		text, err := readPEM(t.CA)
		if err != nil {
			return nil, fmt.Errorf("cannot read the CA certificate: %w", err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("the CA certificate has no PEM block with a certificate (%s)", describePEM(t.CA))
		}
	}
	if t.Certificate != "" || t.Key != "" {
		certificate, err := readPEM(t.Certificate)
		if err != nil {
			return nil, fmt.Errorf("cannot read the client certificate: %w", err)
		}
		key, err := readPEM(t.Key)
		if err != nil {
			return nil, fmt.Errorf("cannot read the key of the client certificate: %w", err)
		}
		pair, err := tls.X509KeyPair(certificate, key)
		if err != nil {
			return nil, fmt.Errorf("cannot use the client certificate (%s) with its key (%s): %w",
				describePEM(t.Certificate), describePEM(t.Key), err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}

// check tries the files before the first connection, unless that would use them up.
func (t *TLS) check() (err error) {
	if (t.Certificate == "") != (t.Key == "") {
		return errors.New("set both the client certificate and its key")
	}
	if !isPipe(t.CA) && !isPipe(t.Certificate) && !isPipe(t.Key) {
		_, err = t.config("")
	}
	return err
}

// proxyConfig returns the settings for a connection to an HTTP proxy. Its certificate can be signed by an authority of
// this system, or by one in CA. The proxy does not get the client's certificate.
func (t *TLS) proxyConfig(host string) *tls.Config {
	config := &tls.Config{ServerName: host}
	if t == nil || t.CA == "" {
		return config
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	// The settings for the server report a CA that cannot be read.
	text, _ := readPEM(t.CA)
	roots.AppendCertsFromPEM(text)
	config.RootCAs = roots
	return config
}

func isPEM(value string) bool { return strings.Contains(value, "-----BEGIN ") }

func readPEM(value string) ([]byte, error) {
	if isPEM(value) {
		return []byte(value), nil
	}
	text, err := readText(value)
	return []byte(text), err
}

// describePEM returns the path of a file, but not PEM text, which may be a key.
func describePEM(value string) string {
	if isPEM(value) {
		return "PEM text"
	}
	return value
}
