// The balancer of a channel without instances. It fails calls with the resolver's reason, which round_robin would
// replace by "no children to pick from".

package quorate

import (
	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/balancer/base"
	"google.golang.org/grpc/connectivity"
)

// failingPolicy names the balancer, and the attribute with the reason.
const failingPolicy = "quorate_no_instances"

func init() { balancer.Register(failingBalancer{}) }

type failingBalancer struct{ channel balancer.ClientConn }

func (failingBalancer) Build(channel balancer.ClientConn, _ balancer.BuildOptions) balancer.Balancer {
	return failingBalancer{channel}
}

func (b failingBalancer) UpdateClientConnState(state balancer.ClientConnState) error {
	if reason, isSet := state.ResolverState.Attributes.Value(failingPolicy).(error); isSet {
		b.ResolverError(reason)
	}
	return nil
}

func (b failingBalancer) ResolverError(reason error) {
	picker := base.NewErrPicker(reason)
	b.channel.UpdateState(balancer.State{ConnectivityState: connectivity.TransientFailure, Picker: picker})
}

func (failingBalancer) Name() string                                               { return failingPolicy }
func (failingBalancer) UpdateSubConnState(balancer.SubConn, balancer.SubConnState) {}
func (failingBalancer) ExitIdle()                                                  {}
func (failingBalancer) Close()                                                     {}
