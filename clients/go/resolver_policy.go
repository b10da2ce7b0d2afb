// The resolver's balancing policy. It is gRPC's round_robin, but without instances it fails calls with the resolver's
// reason instead of "no children to pick from".

package quorate

import (
	"sync/atomic"

	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/balancer/base"
	"google.golang.org/grpc/balancer/roundrobin"
)

// policyName names the policy in service configs, and the attribute with the reason.
const policyName = "quorate_round_robin"

func init() { balancer.Register(policyBuilder{}) }

type policyBuilder struct{}

func (policyBuilder) Name() string { return policyName }

func (policyBuilder) Build(channel balancer.ClientConn, options balancer.BuildOptions) balancer.Balancer {
	p := &policy{ClientConn: channel}
	p.Balancer = balancer.Get(roundrobin.Name).Build(p, options)
	return p
}

// policy stands between a channel and its round_robin.
type policy struct {
	balancer.ClientConn
	balancer.Balancer
	// whyEmpty is nil while there are instances.
	whyEmpty atomic.Pointer[error]
}

func (p *policy) UpdateClientConnState(state balancer.ClientConnState) error {
	reason, _ := state.ResolverState.Attributes.Value(policyName).(*error)
	p.whyEmpty.Store(reason)
	return p.Balancer.UpdateClientConnState(state)
}

func (p *policy) UpdateState(state balancer.State) {
	if reason := p.whyEmpty.Load(); reason != nil {
		state.Picker = base.NewErrPicker(*reason)
	}
	p.ClientConn.UpdateState(state)
}
