package quorate

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

const (
	// connectTimeout is the time limit of a connection attempt to one IP address.
	connectTimeout = 2 * time.Second

	// messageBytesMax is the maximum size of a received message. The data of a znode has at most 1 MiB, or up to 16 MiB
	// if the servers' settings allow it.
	messageBytesMax = 64 << 20

	// The flow-control windows. That of a stream limits the data that waits for a slow reader; a larger message that
	// is being read extends it. At a distance of 150 ms, it allows 7 MB/s.
	streamWindowBytes     = 1 << 20
	connectionWindowBytes = 16 << 20
)

// dialer opens connections to the servers of an ensemble.
type dialer struct {
	// addresses are in a random order, so that clients spread over all servers.
	addresses  []address
	tls        *TLS
	network    network
	authorizer *authorizer
	log        *slog.Logger
}

func newDialer(config Config, authorizer *authorizer) (*dialer, error) {
	d := &dialer{tls: config.TLS, network: systemNetwork(), authorizer: authorizer, log: config.Logger}
	for _, text := range config.Addresses {
		server, err := parseAddress(text, config.TLS != nil)
		if err != nil {
			return nil, err
		}
		d.addresses = append(d.addresses, server)
	}
	rand.Shuffle(len(d.addresses), func(i, j int) {
		d.addresses[i], d.addresses[j] = d.addresses[j], d.addresses[i]
	})
	return d, nil
}

// dial opens a connection: directly, or else through the server's proxy.
func (d *dialer) dial(ctx context.Context, server address) (*connection, error) {
	config, err := d.tlsConfig(server)
	if err != nil {
		return nil, err
	}
	connection, err := d.dialHost(ctx, server.hostPort, func(ctx context.Context, direct route) (*connection, error) {
		return d.connect(ctx, server, config, direct)
	})
	if err == nil {
		return connection, nil
	}
	err = fmt.Errorf("cannot connect to %v: %w", server, err)
	if proxy := findProxy(server); proxy != nil && ctx.Err() == nil {
		return d.dialThrough(ctx, proxy, server, config, err)
	}
	return nil, err
}

// dialThrough opens a connection through a proxy, after the direct attempt has failed with an error.
func (d *dialer) dialThrough(ctx context.Context, proxy *proxy, server address, config *tls.Config,
	direct error) (*connection, error) {
	connection, err := d.dialHost(ctx, proxy.hostPort, func(ctx context.Context, toProxy route) (*connection, error) {
		return d.connect(ctx, server, config, proxy.tunnel(toProxy, server, d.tls))
	})
	if err != nil {
		return nil, fmt.Errorf("%w; nor through the proxy %s (HTTPS_PROXY or ALL_PROXY): %w",
			direct, proxy.hostPort, err)
	}
	return connection, nil
}

// dialHost returns the first connection through one of the IP addresses of a host.
func (d *dialer) dialHost(ctx context.Context, hostPort string,
	connect func(context.Context, route) (*connection, error)) (*connection, error) {
	routes, err := d.network.routes(ctx, hostPort)
	if err != nil {
		return nil, err
	}
	return race(ctx, routes, connect)
}

// connect opens a connection by one route, and checks the server.
func (d *dialer) connect(ctx context.Context, server address, config *tls.Config, route route) (*connection, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	socket, err := route(ctx)
	if err != nil {
		return nil, cmp.Or(checkInTime(ctx), err)
	}
	transfers := newTransferProgress()
	client, err := newGRPCClient(socket, config, server.authority(config), transfers)
	if err != nil {
		socket.Close()
		return nil, err
	}
	var header metadata.MD
	if err := checkResponds(ctx, server, client, &header); err != nil {
		client.Close()
		socket.Close()
		return nil, err
	}
	// The library may report the client as ready only shortly after the first reply.
	client.WaitForStateChange(ctx, connectivity.Connecting)
	c := &connection{server: server, socket: socket, grpc: client, route: route, tls: config, transfers: transfers}
	c.isProxy = len(header.Get("server")) > 0
	c.lastCallAt = time.Now()
	c.resumable = make(map[*stream]uint32)
	transfers.sendMarker = func() bool { return c.responds(historyMax) }
	c.inUse, c.leave = context.WithCancel(context.Background())
	c.channels.log, c.channels.grpc, c.channels.authorizer = d.log, client, d.authorizer
	c.channels.transfers = transfers
	go c.channels.retireWhenBroken()
	return c, nil
}

// tlsConfig returns the settings for a socket to a server; nil without TLS.
func (d *dialer) tlsConfig(server address) (*tls.Config, error) {
	if !server.isTLS {
		return nil, nil
	}
	return d.tls.config(server.host())
}

// newGRPCClient returns a client of the gRPC library for one socket. It cannot reconnect, because another server may
// listen at the address by then, which the client has not checked. So the backoff of the library does not apply either.
func newGRPCClient(socket net.Conn, config *tls.Config, authority string,
	transfers *transferProgress) (*grpc.ClientConn, error) {
	transport := insecure.NewCredentials()
	if config != nil {
		// The library takes the name from the authority.
		config = config.Clone()
		config.ServerName = ""
		transport = credentials.NewTLS(config)
	}
	var isUsed atomic.Bool
	return grpc.NewClient("passthrough:///quorate",
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) {
			if isUsed.Swap(true) {
				return nil, errors.New("the connection broke")
			}
			return socket, nil
		}),
		grpc.WithNoProxy(),
		grpc.WithAuthority(authority),
		grpc.WithTransportCredentials(monitoredCredentials{transport, transfers}),
		// Otherwise the library closes connections without calls after half an hour.
		grpc.WithIdleTimeout(0),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(messageBytesMax)),
		// With windows that adapt, the library would send a ping for each reply.
		grpc.WithStaticStreamWindowSize(streamWindowBytes),
		grpc.WithStaticConnWindowSize(connectionWindowBytes),
		grpc.WithDisableServiceConfig(),
		grpc.WithDisableRetry(),
		grpc.WithUserAgent("quorate-go"))
}

// checkInTime fails if the time of a connection attempt is over.
func checkInTime(ctx context.Context) error {
	if ctx.Err() != nil {
		return fmt.Errorf("no reply within %v", connectTimeout)
	}
	return nil
}

// checkResponds checks that a gRPC server responds to a call: the system accepts connections even if the server hangs.
// Apart from Unavailable, any status will do.
func checkResponds(ctx context.Context, server address, client *grpc.ClientConn, header *metadata.MD) error {
	_, err := grpc_health_v1.NewHealthClient(client).Check(ctx, &grpc_health_v1.HealthCheckRequest{}, grpc.Header(header))
	switch text := status.Convert(err).Message(); {
	case ctx.Err() != nil:
		return checkInTime(ctx)
	case status.Code(err) == codes.Unavailable:
		return errors.New(explain(text, server.isTLS))
	case strings.Contains(text, "unexpected HTTP status code"):
		return errors.New("the address belongs to another API: use the gRPC address")
	}
	return nil
}
