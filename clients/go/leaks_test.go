package quorate

import (
	"cmp"
	"context"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// heapGrowthMax allows for caches of the runtime and of the gRPC library.
const heapGrowthMax = 256 << 10

// expectNoGrowth repeats an action, and checks that the sockets, goroutines and memory are those after the first
// repetitions. Timers that remain would be in the memory. QUORATE_TEST_SCALE multiplies the count.
func expectNoGrowth(t *testing.T, network *fakeNetwork, count int, action func()) {
	t.Helper()
	scale, _ := strconv.Atoi(os.Getenv("QUORATE_TEST_SCALE"))
	measure := func(count int) (sockets int32, goroutines int, heap int64) {
		for range count {
			action()
		}
		synctest.Wait()
		// The second collection empties the pools.
		runtime.GC()
		runtime.GC()
		var memory runtime.MemStats
		runtime.ReadMemStats(&memory)
		return network.open.Load(), runtime.NumGoroutine(), int64(memory.HeapAlloc)
	}
	sockets, goroutines, heap := measure(count / 10)
	socketsAfter, goroutinesAfter, heapAfter := measure(count * cmp.Or(scale, 1))
	t.Logf("sockets: %d, then %d; goroutines: %d, then %d; bytes: %d, then %d",
		sockets, socketsAfter, goroutines, goroutinesAfter, heap, heapAfter)
	if socketsAfter > sockets || goroutinesAfter > goroutines || heapAfter > heap+heapGrowthMax {
		t.Fail()
	}
}

func TestReconnectionsLeakNothing(t *testing.T) {
	server := &fakeServer{create: createAtOnce}
	inMemory(t, server, Config{Tenant: "shop"}, func(t *testing.T, client *Client, network *fakeNetwork) {
		defer openTestSession(t, client).Close()
		breaks := make(chan struct{}, 1)
		server.get = func(ctx context.Context, r *getRequest) (*getResponse, error) {
			select {
			case <-breaks:
				network.breakNewest()
			default:
			}
			return echoPath(ctx, r)
		}
		expectNoGrowth(t, network, 500, func() {
			dialed := network.dialed.Load()
			breaks <- struct{}{}
			mustGet(t, client, "/a")
			if _, err := client.Create(t.Context(), "/a", nil); err != nil || network.dialed.Load() != dialed+1 {
				t.Fatalf("%d new sockets, %v", network.dialed.Load()-dialed, err)
			}
			// The session has its next stream by then.
			time.Sleep(100 * time.Millisecond)
		})
	})
}

func TestCallsLeakNothing(t *testing.T) {
	server := &fakeServer{get: echoPath, create: createAtOnce}
	inMemory(t, server, Config{}, func(t *testing.T, client *Client, network *fakeNetwork) {
		expectNoGrowth(t, network, 500, func() {
			var calls sync.WaitGroup
			for i := range 8 {
				calls.Go(func() {
					mustGet(t, client, strconv.Itoa(i))
					client.Create(t.Context(), "/a", nil)
				})
			}
			calls.Wait()
		})
		expectCount(t, "sockets", &network.dialed, 1)
	})
}

func TestCallsWithoutRepliesLeakNothing(t *testing.T) {
	for _, isReading := range []bool{true, false} {
		server := &fakeServer{}
		server.channel = func(stream channelServer) error {
			for err := server.answerProbe(stream); isReading && err == nil; {
				_, err = stream.Recv()
			}
			<-stream.Context().Done()
			return nil
		}
		// The client does not leave the server, which would free all memory.
		inMemory(t, server, Config{Timeout: time.Hour}, func(t *testing.T, client *Client, network *fakeNetwork) {
			path := strings.Repeat("x", 2_000)
			expectNoGrowth(t, network, 2_000, func() {
				ctx, cancel := context.WithTimeout(t.Context(), 100*time.Microsecond)
				defer cancel()
				_, err := client.Get(ctx, path)
				expectError(t, err, ErrTimeout, false)
			})
			expectCount(t, "Channels", &server.channels, 1)
		})
	}
}
