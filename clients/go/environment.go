// A client from the environment variables of the command line.

package quorate

import (
	"cmp"
	"context"
	"errors"
	"os"
	"strings"
)

// FromEnv creates a client from the same environment variables as the command line. Empty ones count as unset.
//
//   - QUORATE_SERVER has the addresses, separated by commas. Default: 127.0.0.1:7181.
//   - QUORATE_CA, QUORATE_CERT with QUORATE_KEY, and QUORATE_SERVER_NAME are the fields of [TLS], and turn it on.
//   - The first of QUORATE_PASSWORD_FILE (with NAME:PASSWORD), QUORATE_TOKEN_FILE and QUORATE_TOKEN authenticates.
//   - QUORATE_TENANT chooses the tenant.
func FromEnv() (*Client, error) { return FromEnvWithConfig(Config{}) }

// FromEnvWithConfig does the same as [FromEnv], with settings that win over the variables. A token or password of any
// kind in config wins over all three variables that authenticate.
func FromEnvWithConfig(config Config) (*Client, error) {
	if text := os.Getenv("QUORATE_SERVER"); text != "" && len(config.Addresses) == 0 {
		config.Addresses = strings.Split(text, ",")
		for _, address := range config.Addresses {
			if _, err := parseAddress(address, false); err != nil {
				return nil, blame("QUORATE_SERVER", err)
			}
		}
	}
	if config.Tenant == "" {
		if config.Tenant = os.Getenv("QUORATE_TENANT"); !isGraphic(config.Tenant) {
			return nil, blame("QUORATE_TENANT", errors.New("it is not the name of a tenant"))
		}
	}
	if err := cmp.Or(config.addTLSFromEnv(), config.addCredentialsFromEnv()); err != nil {
		return nil, err
	}
	return NewWithConfig(config)
}

func (c *Config) addTLSFromEnv() error {
	merged := *cmp.Or(c.TLS, &TLS{})
	merged.ServerName = cmp.Or(merged.ServerName, os.Getenv("QUORATE_SERVER_NAME"))
	var ca, identity TLS
	if merged.CA == "" {
		ca.CA = os.Getenv("QUORATE_CA")
		merged.CA = ca.CA
	}
	if merged.Certificate == "" && merged.Key == "" {
		identity = TLS{Certificate: os.Getenv("QUORATE_CERT"), Key: os.Getenv("QUORATE_KEY")}
		merged.Certificate, merged.Key = identity.Certificate, identity.Key
	}
	if merged != (TLS{}) {
		c.TLS = &merged
	}
	return cmp.Or(blame("QUORATE_CA", ca.check()), blame("QUORATE_CERT and QUORATE_KEY", identity.check()))
}

func (c *Config) addCredentialsFromEnv() error {
	if c.hasPassword() || c.Token != "" || c.TokenFunc != nil || c.TokenFile != "" {
		return nil
	}
	if path := os.Getenv("QUORATE_PASSWORD_FILE"); path != "" {
		text, err := readText(path)
		if err == nil && !strings.Contains(text, ":") {
			err = errors.New("the file must contain NAME:PASSWORD")
		}
		c.User, c.Password, _ = strings.Cut(strings.TrimRight(text, "\r\n"), ":")
		return blame("QUORATE_PASSWORD_FILE", withoutPath(err))
	}
	if path := os.Getenv("QUORATE_TOKEN_FILE"); path != "" {
		c.TokenFunc = tokenFromFile(path)
		_, err := c.TokenFunc(context.Background())
		return blame("QUORATE_TOKEN_FILE", err)
	}
	c.Token = os.Getenv("QUORATE_TOKEN")
	if _, err := parseToken(c.Token); c.Token != "" && err != nil {
		return blame("QUORATE_TOKEN", errors.New(err.Message))
	}
	return nil
}

// blame names the variable that has caused an error; nil without an error.
func blame(variable string, err error) error {
	if err == nil {
		return nil
	}
	return newError(ErrBadArguments, "%s: %v", variable, err)
}
