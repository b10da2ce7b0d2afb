package quorate

import (
	"cmp"
	"context"
	"encoding/json"
	"net"
	"path"
	"strconv"
	"strings"
	"sync/atomic"
)

// Services is a directory of services: each instance is the znode PATH/SERVICE/INSTANCE, as in Curator.
type Services struct {
	client *Client
	path   string
}

// Services returns the directory of services at a path.
func (c *Client) Services(path string) *Services {
	return &Services{c, path}
}

// Names returns the services that have instances, or had instances until recently.
func (s *Services) Names(ctx context.Context) ([]string, error) {
	children, err := s.client.listAll(ctx, s.path)
	names := make([]string, len(children))
	for i, child := range children {
		names[i] = child.Name
	}
	return names, err
}

// Register offers an instance until the registration is closed. The data is usually an address. Register returns when
// the instance is listed. If this process fails, the instance is listed until its session expires, after 10 s.
func (s *Services) Register(ctx context.Context, service, instance string, data []byte) (*Registration, error) {
	return register(ctx, s.client, childPath(childPath(s.path, service), instance), data)
}

// Follow keeps a list of the instances of a service. It returns when the list is complete.
func (s *Services) Follow(ctx context.Context, service string) (*Instances, error) {
	copied, err := s.client.CacheChildren(ctx, childPath(s.path, service))
	if err != nil {
		return nil, err
	}
	return &Instances{copied: copied}, nil
}

// Instance is an instance of a service.
type Instance struct {
	Name string
	Data []byte
}

// Address returns the data as text.
func (i Instance) Address() string { return string(i.Data) }

// hostPort returns the address in data that is host:port, a URL or Curator's JSON; empty for a disabled instance.
func (i Instance) hostPort() (hostPort string, isUsable bool) {
	var curator struct {
		Address       string
		Port, SSLPort int
		Enabled       *bool
	}
	text := strings.TrimSpace(string(i.Data))
	if json.Unmarshal(i.Data, &curator) == nil {
		if curator.Enabled != nil && !*curator.Enabled {
			return "", true
		}
		port := cmp.Or(curator.Port, curator.SSLPort)
		text = net.JoinHostPort(strings.Trim(curator.Address, "[]"), strconv.Itoa(port))
	} else if _, rest, hasScheme := strings.Cut(text, "://"); hasScheme {
		text = rest
	}
	parsed, err := parseAddress(text, false)
	isHost := isGraphic(text) && !strings.ContainsAny(parsed.hostPort, `/@,="{`)
	return parsed.hostPort, err == nil && isHost && !strings.HasSuffix(parsed.hostPort, ":0")
}

// Instances is the list of the instances of a service. An instance that has failed is listed until its session expires,
// so callers have to handle instances that do not respond.
type Instances struct {
	copied *CachedZnodes
	picks  atomic.Uint64
}

// All returns all instances, ordered by name.
func (i *Instances) All() []Instance {
	znodes := i.copied.All()
	instances := make([]Instance, len(znodes))
	for index, znode := range znodes {
		instances[index] = instanceOf(znode)
	}
	return instances
}

// Pick returns the next instance in turn, and false if there is none.
func (i *Instances) Pick() (Instance, bool) {
	znodes := i.copied.All()
	if len(znodes) == 0 {
		return Instance{}, false
	}
	return instanceOf(znodes[i.picks.Add(1)%uint64(len(znodes))]), true
}

func instanceOf(znode Znode) Instance { return Instance{path.Base(znode.Path), znode.Data} }

// Changed returns a channel that is closed at the next change. To miss no change, call Changed before reading the list.
func (i *Instances) Changed() <-chan struct{} { return i.copied.Changed() }

// Health tells whether the list is current.
func (i *Instances) Health() *Health { return i.copied.health }

// Close ends the updates of the list.
func (i *Instances) Close() error { return i.copied.Close() }
