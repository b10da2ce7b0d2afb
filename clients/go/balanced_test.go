package quorate

import (
	"cmp"
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

func headerOf(server uint32) *quoratepb.ReplyHeader {
	reply := header(1)
	reply.ServerId = server
	return reply
}

// balancedServer stands for a proxy. Its keep-alives reach server 1, its first Channel for reads reaches server 2, which
// cannot serve, and all later ones reach server 3.
func balancedServer(readAtSecond func() *quoratepb.ChannelReply) *fakeServer {
	server := &fakeServer{get: echoPath}
	server.keepAlive = func() (*quoratepb.KeepAliveResponse, error) {
		return &quoratepb.KeepAliveResponse{Header: headerOf(1), State: quoratepb.SessionState_SESSION_STATE_ALIVE}, nil
	}
	var isUsed atomic.Bool
	server.channel = func(stream channelServer) error {
		// The first Channel opens the session.
		if server.channels.Load() == 1 || isUsed.Swap(true) {
			return server.serveChannel(stream)
		}
		for {
			request, err := stream.Recv()
			if err != nil {
				return nil
			}
			reply := &quoratepb.ChannelReply{}
			if id := request.Operations[0].Id; id != 0 {
				if reply = readAtSecond(); reply == nil {
					continue
				}
				reply.Id = id
			}
			item := &quoratepb.ChannelItem{Item: &quoratepb.ChannelItem_Reply{Reply: reply}}
			stream.Send(&quoratepb.ChannelResponse{Header: headerOf(2), Items: []*quoratepb.ChannelItem{item}})
		}
	}
	return server
}

func TestOnlyTheChannelIsReplacedIfAProxyHasOtherServers(t *testing.T) {
	unavailable := &quoratepb.Error{Reason: quoratepb.ErrorReason_ERROR_REASON_UNAVAILABLE}
	for name, read := range map[string]func() *quoratepb.ChannelReply{
		"hangs": func() *quoratepb.ChannelReply { return nil },
		"has no leader": func() *quoratepb.ChannelReply {
			return &quoratepb.ChannelReply{Result: &quoratepb.ChannelReply_Error{Error: unavailable}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			inMemory(t, balancedServer(read), Config{}, func(t *testing.T, client *Client, network *fakeNetwork) {
				session, err := client.OpenSession(t.Context(), 10*time.Second)
				if err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Second)
				ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
				defer cancel()
				if _, err := client.Get(ctx, "/a"); err != nil {
					t.Error(err)
				}
				expectCount(t, "sockets", &network.dialed, 1)
				expectNeverSuspended(t, session)
			})
		})
	}
}

// watchesAt serves the watches of /1 and /2 in the name of these servers, and counts their streams. An item from last
// ends a watch of /failing, which is at server 2.
func watchesAt(streams *[3]atomic.Int32, last <-chan items) func(quoratepb.WatchService_WatchServer) error {
	return func(stream quoratepb.WatchService_WatchServer) error {
		request, err := stream.Recv()
		if err != nil {
			return err
		}
		server := map[string]uint32{"/1": 1, "/2": 2}[request.GetCreate().Path]
		streams[server].Add(1)
		stream.Send(&quoratepb.WatchResponse{Header: headerOf(cmp.Or(server, 2)), Items: items{created(1)}})
		var end <-chan items
		if server == 0 {
			end = last
		}
		select {
		case sent := <-end:
			return stream.Send(&quoratepb.WatchResponse{Header: headerOf(2), Items: sent})
		case <-stream.Context().Done():
			return nil
		}
	}
}

func startWatches(t *testing.T, client *Client, paths ...string) {
	for _, path := range paths {
		go func() {
			for range client.Watch(t.Context(), path) {
			}
		}()
	}
	synctest.Wait()
}

// expectOnlySecondHasMoved checks the streams of watchesAt, after server 2 was given up.
func expectOnlySecondHasMoved(t *testing.T, streams *[3]atomic.Int32, network *fakeNetwork) {
	t.Helper()
	time.Sleep(time.Second)
	expectCount(t, "watches at server 1", &streams[1], 1)
	expectCount(t, "watches at server 2", &streams[2], 2)
	expectCount(t, "sockets", &network.dialed, 1)
}

func TestWatchLeavesTheServerOfAStalledChannel(t *testing.T) {
	var streams [3]atomic.Int32
	server := balancedServer(func() *quoratepb.ChannelReply { return nil })
	server.watch = watchesAt(&streams, nil)
	inMemory(t, server, Config{}, func(t *testing.T, client *Client, network *fakeNetwork) {
		openTestSession(t, client)
		startWatches(t, client, "/1", "/2")
		_, _ = client.Get(t.Context(), "/a")
		expectOnlySecondHasMoved(t, &streams, network)
	})
}

// A healthy follower replies with these errors during an election. The proxy could move its watch to the faulty leader.
func TestWatchStaysAtTheServerOfAChannelThatRepliesWithAnError(t *testing.T) {
	late := 10*time.Second - deadlineSlack/2
	for name, failure := range map[string]struct {
		reason quoratepb.ErrorReason
		after  time.Duration
	}{
		"unavailable":                      {quoratepb.ErrorReason_ERROR_REASON_UNAVAILABLE, 0},
		"unavailable at the stall timeout": {quoratepb.ErrorReason_ERROR_REASON_UNAVAILABLE, late},
		"deadline exceeded":                {quoratepb.ErrorReason_ERROR_REASON_DEADLINE_EXCEEDED, late},
	} {
		t.Run(name, func(t *testing.T) {
			var streams [3]atomic.Int32
			server := balancedServer(func() *quoratepb.ChannelReply {
				time.Sleep(failure.after)
				result := &quoratepb.ChannelReply_Error{Error: &quoratepb.Error{Reason: failure.reason}}
				return &quoratepb.ChannelReply{Result: result}
			})
			server.watch = watchesAt(&streams, nil)
			inMemory(t, server, Config{}, func(t *testing.T, client *Client, network *fakeNetwork) {
				openTestSession(t, client)
				startWatches(t, client, "/1", "/2")
				_, _ = client.Get(t.Context(), "/a")
				time.Sleep(time.Second)
				expectCount(t, "watches at server 2", &streams[2], 1)
				expectCount(t, "sockets", &network.dialed, 1)
			})
		})
	}
}

func TestWatchLeavesTheServerOfAStalledKeepAlive(t *testing.T) {
	var streams [3]atomic.Int32
	server := &fakeServer{get: echoPath, watch: watchesAt(&streams, nil)}
	server.keepAlive = func() (*quoratepb.KeepAliveResponse, error) {
		if server.keepAlives.Load() == 2 {
			time.Sleep(4 * time.Second)
		}
		return &quoratepb.KeepAliveResponse{Header: headerOf(2), State: quoratepb.SessionState_SESSION_STATE_ALIVE}, nil
	}
	inMemory(t, server, Config{}, func(t *testing.T, client *Client, network *fakeNetwork) {
		if _, err := client.OpenSession(t.Context(), 9*time.Second); err != nil {
			t.Fatal(err)
		}
		startWatches(t, client, "/1", "/2")
		time.Sleep(5 * time.Second)
		mustGet(t, client, "/a")
		time.Sleep(2 * time.Second)
		expectOnlySecondHasMoved(t, &streams, network)
	})
}

// locksAtSecond has no leader, in the name of server 2.
type locksAtSecond struct{ fakeLocks }

func (f *locksAtSecond) Observe(_ *quoratepb.ObserveRequest, stream quoratepb.LockService_ObserveServer) error {
	f.observes.Add(1)
	stream.Send(&quoratepb.ObserveResponse{Header: headerOf(2)})
	<-stream.Context().Done()
	return nil
}

func TestStreamsStayAtTheServerOfAnUnavailableWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		checkStreamsAtSecond(t, 1, func(_ *Client, last chan<- items) {
			last <- items{canceled(quoratepb.ErrorReason_ERROR_REASON_UNAVAILABLE, 0)}
		})
	})
}

func TestStreamsExceptTreesLeaveTheServerOfAStalledTree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		checkStreamsAtSecond(t, 2, func(client *Client, _ chan<- items) {
			// The connection stays only if a server has served within the stall timeout.
			time.AfterFunc(client.stallTimeout/2, func() { _, _ = client.Get(t.Context(), "/a") })
			for range client.Tree(t.Context(), "/") {
			}
		})
	})
}

// checkStreamsAtSecond counts how often each stream at server 2 was opened, after another stream has failed there.
func checkStreamsAtSecond(t *testing.T, expected int32, fail func(client *Client, last chan<- items)) {
	var streams [3]atomic.Int32
	var trees atomic.Int32
	last, locks := make(chan items), &locksAtSecond{}
	server := &fakeServer{get: echoPath, watch: watchesAt(&streams, last), locks: locks}
	server.keepAlive = func() (*quoratepb.KeepAliveResponse, error) {
		return &quoratepb.KeepAliveResponse{Header: headerOf(2), State: quoratepb.SessionState_SESSION_STATE_ALIVE}, nil
	}
	server.tree = func(stream quoratepb.ZnodeService_StreamTreeServer) error {
		trees.Add(1)
		defer trees.Add(-1)
		stream.Send(&quoratepb.StreamTreeResponse{Header: headerOf(2), Nodes: []*quoratepb.TreeNode{{Path: "/"}}})
		<-stream.Context().Done()
		return nil
	}
	client := connectTo(t, Config{}, server)
	client.stallTimeout = 2 * time.Second
	if _, err := client.OpenSession(t.Context(), time.Minute); err != nil {
		t.Fatal(err)
	}
	go func() {
		for range client.FollowLeader(t.Context(), "/lock") {
		}
	}()
	go func() {
		for range client.Tree(t.Context(), "/") {
			<-t.Context().Done()
		}
	}()
	startWatches(t, client, "/1", "/2", "/failing")
	fail(client, last)
	time.Sleep(time.Second)
	expectCount(t, "watches at server 1", &streams[1], 1)
	expectCount(t, "watches at server 2", &streams[2], expected)
	expectCount(t, "calls of Observe", &locks.observes, expected)
	expectCount(t, "keep-alives", &server.keepAlives, expected)
	expectCount(t, "trees in progress", &trees, 1)
}

func TestChannelLeavesTheServerOfAStalledKeepAlive(t *testing.T) {
	for keeper, channels := range map[uint32]int32{1: 3, 2: 2} {
		var streams [3]atomic.Int32
		server := &fakeServer{get: echoPath, watch: watchesAt(&streams, nil)}
		server.keepAlive = func() (*quoratepb.KeepAliveResponse, error) {
			if server.keepAlives.Load() == 2 {
				time.Sleep(4 * time.Second)
			}
			state := quoratepb.SessionState_SESSION_STATE_ALIVE
			return &quoratepb.KeepAliveResponse{Header: headerOf(keeper), State: state}, nil
		}
		inMemory(t, server, Config{}, func(t *testing.T, client *Client, network *fakeNetwork) {
			if _, err := client.OpenSession(t.Context(), 9*time.Second); err != nil {
				t.Fatal(err)
			}
			startWatches(t, client, "/2")
			time.Sleep(5 * time.Second)
			// The Channels reach server 1.
			mustGet(t, client, "/a")
			time.Sleep(2 * time.Second)
			mustGet(t, client, "/a")
			expectCount(t, "Channels", &server.channels, channels)
			expectCount(t, "sockets", &network.dialed, 1)
		})
	}
}

func TestUnaryCallThatStallsBringsChannelsBack(t *testing.T) {
	server := &fakeServer{}
	server.keepAlive = func() (*quoratepb.KeepAliveResponse, error) {
		return &quoratepb.KeepAliveResponse{Header: headerOf(2), State: quoratepb.SessionState_SESSION_STATE_ALIVE}, nil
	}
	// The first Channel for reads, and the unary call that replaces it, reach a server that hangs.
	server.channel = func(stream channelServer) error {
		if server.channels.Load() == 2 {
			<-stream.Context().Done()
			return nil
		}
		return server.serveChannel(stream)
	}
	server.get = func(ctx context.Context, request *quoratepb.GetRequest) (*quoratepb.GetResponse, error) {
		if request.Path == "/stalled" {
			// Beyond the call's deadline, at which a reply could still be in time.
			time.Sleep(11 * time.Second)
		}
		return echoPath(ctx, request)
	}
	inMemory(t, server, Config{}, func(t *testing.T, client *Client, network *fakeNetwork) {
		openTestSession(t, client)
		_, _ = client.Get(t.Context(), "/stalled")
		time.Sleep(2 * time.Second)
		mustGet(t, client, "/a")
		expectCount(t, "Channels", &server.channels, 3)
		expectCount(t, "sockets", &network.dialed, 1)
	})
}

func TestStallBehindABacklogTakesTheBalancedConnection(t *testing.T) {
	hasBacklog := func(gap, answeredAgo, keepAliveDueAgo time.Duration) (found bool) {
		synctest.Test(t, func(*testing.T) {
			var c connection
			for range 40 {
				time.Sleep(gap)
				c.recordService()
			}
			c.answeredCallSentAt = time.Now().Add(-answeredAgo)
			c.nextKeepAliveAt = time.Now().Add(-keepAliveDueAgo)
			found = c.hasBacklog(3 * time.Second)
		})
		return found
	}
	if !hasBacklog(100*time.Millisecond, 4*time.Second, 4*time.Second) {
		t.Error("no backlog, although no call has overtaken the replies")
	}
	if hasBacklog(100*time.Millisecond, 2*time.Second, time.Hour) || hasBacklog(600*time.Millisecond, time.Hour, time.Hour) {
		t.Error("a backlog, although a call has overtaken the replies, or they pause")
	}
	if hasBacklog(100*time.Millisecond, time.Hour, 2*time.Second) {
		t.Error("a backlog, although the next keep-alive is not overdue")
	}
}

func TestReplyThatWasUnderWayWhenTheStallBeganKeepsNoConnection(t *testing.T) {
	hasServed := func(silence, roundTrip time.Duration) (found bool) {
		synctest.Test(t, func(*testing.T) {
			var c connection
			c.recordService()
			c.answeredCallSentAt = time.Now().Add(-roundTrip)
			time.Sleep(silence)
			found = c.hasServed(3 * time.Second)
		})
		return found
	}
	if hasServed(2900*time.Millisecond, 50*time.Millisecond) || hasServed(2*time.Second, 950*time.Millisecond) {
		t.Error("a reply counts that may be older than the stall")
	}
	if !hasServed(2*time.Second, 50*time.Millisecond) {
		t.Error("the reply to a later call does not count")
	}
}
