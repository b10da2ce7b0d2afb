// A name resolver for gRPC, on a cache of children.

package quorate

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"path"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/resolver"
)

// emptyListDelay is the time after which an empty list takes effect: after an outage, all instances may register anew
// at once. It also limits the wait of calls for the first list.
const emptyListDelay = 5 * time.Second

// Resolver lets a gRPC client call the instances of a service in turn:
//
//	channel, err := grpc.NewClient("quorate:///services/search", grpc.WithResolvers(client.Resolver()), credentials,
//		grpc.WithDisableServiceConfig(), grpc.WithDefaultServiceConfig(`{"loadBalancingPolicy": "quorate_round_robin"}`))
//
// The data of an instance is host:port, or Curator's JSON. The last list stays while Quorate is unreachable, and a list
// that becomes empty takes effect after 5 s. Without instances, calls fail with UNAVAILABLE and the reason.
//
// Add your timeouts and retries to that service config. Without grpc.WithDisableServiceConfig, the resolver's config
// replaces it, which has only that policy.
func (c *Client) Resolver() resolver.Builder { return &resolverBuilder{client: c} }

type resolverBuilder struct {
	client *Client
	// lists has the last list of each path: gRPC closes the resolver of an idle channel, and may build the next one
	// during an outage.
	lists sync.Map
}

func (*resolverBuilder) Scheme() string { return "quorate" }

func (*resolverBuilder) OverrideAuthority(target resolver.Target) string {
	return url.QueryEscape(path.Base(target.URL.Path))
}

func (b *resolverBuilder) Build(target resolver.Target, channel resolver.ClientConn,
	_ resolver.BuildOptions) (resolver.Resolver, error) {
	if target.URL.Host != "" || target.URL.Path == "" {
		return nil, errors.New("write the target with three slashes, as in quorate:///services/search")
	}
	ctx, cancel := context.WithCancel(context.Background())
	r := &serviceResolver{resolverBuilder: b, channel: channel, path: target.URL.Path, cancel: cancel}
	go r.follow(ctx)
	return r, nil
}

// serviceResolver passes the instances of one service to one channel.
type serviceResolver struct {
	*resolverBuilder
	channel resolver.ClientConn
	path    string
	cancel  context.CancelFunc
	// skipped tells which instances have unusable data; empty if none has.
	skipped string
}

func (*serviceResolver) ResolveNow(resolver.ResolveNowOptions) {}

func (r *serviceResolver) Close() { r.cancel() }

func (r *serviceResolver) follow(ctx context.Context) {
	copied := childrenOf(r.path)
	copied.start(ctx, r.client, r.path, func(error) bool { return true }, Recursive())
	defer copied.Close()
	// delay runs while calls keep the last list, or wait for the first one.
	delay := time.After(emptyListDelay)
	for isStarting, hadInstances := true, false; ; {
		changed := copied.Changed()
		stale, healthChanged := copied.health.next()
		addresses := r.addresses(copied.All())
		isPending := stale != nil && passesSoon(stale.Err) && !errors.Is(stale.Err, ErrUnreachable)
		switch {
		case len(addresses) > 0:
			isStarting, delay = false, nil
			r.publish(addresses, stale)
		case hadInstances:
			delay = time.After(emptyListDelay)
		case delay == nil || isStarting && !isPending:
			r.publish(nil, stale)
		}
		hadInstances = len(addresses) > 0
		select {
		case <-changed:
		case <-healthChanged:
		case <-delay:
			delay = nil
		case <-ctx.Done():
			return
		case <-r.client.closed.Done():
			r.client.log.Warn("the client was closed before the channel, whose list stays as it is", "resolver", r.path)
			r.publish(addresses, &Stale{Err: errClientClosed})
			return
		}
	}
}

func (r *serviceResolver) addresses(instances []Znode) (addresses []resolver.Address) {
	var unusable []string
	for _, znode := range instances {
		instance := instanceOf(znode)
		if hostPort, isUsable := instance.hostPort(); !isUsable {
			unusable = append(unusable, instance.Name)
		} else if hostPort != "" {
			addresses = append(addresses, resolver.Address{Addr: hostPort})
		}
	}
	before := r.skipped
	if r.skipped = strings.Join(unusable, ", "); r.skipped != "" && r.skipped != before {
		r.client.log.Warn("skipping instances without host:port", "resolver", r.path, "instances", r.skipped)
	}
	return addresses
}

func (r *serviceResolver) publish(addresses []resolver.Address, stale *Stale) {
	if last, isKnown := r.lists.Load(r.path); isKnown && addresses == nil && stale != nil && passesSoon(stale.Err) {
		addresses = last.([]resolver.Address)
	}
	r.lists.Store(r.path, addresses)
	state := resolver.State{Addresses: addresses}
	if addresses == nil {
		reason := r.whyEmpty(stale)
		state.Attributes = state.Attributes.WithValue(policyName, &reason)
		// For a channel with a policy of its own.
		defer r.channel.ReportError(reason)
	}
	state.ServiceConfig = r.channel.ParseServiceConfig(`{"loadBalancingConfig": [{"` + policyName + `": {}}]}`)
	// An error asks for another list, which the watch brings as soon as there is one.
	_ = r.channel.UpdateState(state)
}

func (r *serviceResolver) whyEmpty(stale *Stale) error {
	switch {
	case stale == nil && r.skipped != "":
		return fmt.Errorf("no instances at %s: the data of %s is neither host:port nor Curator's JSON",
			r.path, r.skipped)
	case stale == nil:
		return fmt.Errorf("no instances at %s", r.path)
	case errors.Is(stale.Err, ErrNoAuth) || errors.Is(stale.Err, ErrAuthFailed):
		return fmt.Errorf("not allowed to read %s: %v", r.path, stale.Err)
	case passesSoon(stale.Err):
		return fmt.Errorf("Quorate unreachable, cannot read %s: %v", r.path, stale.Err)
	}
	return fmt.Errorf("cannot read %s: %v", r.path, stale.Err)
}
