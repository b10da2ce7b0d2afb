// Uses go-zookeeper, the most common client in Go: znodes, watches, multi, ACLs, its lock, and a broken connection.
// The arguments are ADDRESS BREAKER: a connection to BREAKER breaks all connections to ADDRESS.
package main

import (
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"sort"
	"strings"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
)

const timeout = 120 * time.Second

// Far more events than one connection of this program receives.
const eventsMax = 1000

var openACL = zk.WorldACL(zk.PermAll)

type noLogger struct{}

func (noLogger) Printf(string, ...any) {}

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

func connect(address string) (*zk.Conn, <-chan zk.Event) {
	// The channel that Connect returns holds six events, and drops later ones.
	events := make(chan zk.Event, eventsMax)
	keep := zk.WithEventCallback(func(event zk.Event) { events <- event })
	conn, _, err := zk.Connect([]string{address}, 30*time.Second, zk.WithLogger(noLogger{}), keep)
	if err != nil {
		log.Panic(err)
	}
	waitForState(events, zk.StateHasSession)
	return conn, events
}

func waitForState(events <-chan zk.Event, state zk.State) {
	for {
		select {
		case event := <-events:
			if event.State == state {
				return
			}
		case <-time.After(timeout):
			log.Panicf("the connection did not reach the state %s in time", state)
		}
	}
}

func printEvent(what string, events <-chan zk.Event) {
	select {
	case event := <-events:
		fmt.Println(what, event.Type, event.Path, event.Err)
	case <-time.After(timeout):
		log.Panicf("no event arrived in time: %s", what)
	}
}

func znodes(conn, other *zk.Conn) {
	fmt.Println("created", must(conn.Create("/go", []byte("one"), 0, openACL)))
	fmt.Println("created", must(conn.Create("/go/s-", nil, zk.FlagSequence, openACL)))
	fmt.Println("created", must(conn.CreateContainer("/go/container", nil, zk.FlagContainer, openACL)))
	fmt.Println("created", must(conn.CreateTTL("/go/ttl", nil, zk.FlagTTL, openACL, time.Hour)))
	_, err := conn.Create("/go", nil, 0, openACL)
	fmt.Println("again:", err)
	data, stat, changes, err := conn.GetW("/go")
	fmt.Println(string(data), stat.Version, stat.NumChildren, stat.Cversion, err)
	children, _, childChanges, err := conn.ChildrenW("/go")
	sort.Strings(children)
	fmt.Println(children, err)
	exists, _, existence, err := conn.ExistsW("/go/later")
	fmt.Println(exists, err)
	stat = must(other.Set("/go", []byte("two"), 0))
	fmt.Println("set", stat.Version, stat.DataLength)
	printEvent("data:", changes)
	_, err = other.Set("/go", nil, 0)
	fmt.Println("again:", err)
	must(other.Create("/go/later", nil, zk.FlagEphemeral, openACL))
	printEvent("children:", childChanges)
	printEvent("exists:", existence)
	fmt.Println("synced", must(conn.Sync("/go")))
}

func multis(conn *zk.Conn) {
	results, err := conn.Multi(
		&zk.CheckVersionRequest{Path: "/go", Version: 1},
		&zk.CreateRequest{Path: "/go/m", Data: []byte("x"), Acl: openACL},
		&zk.SetDataRequest{Path: "/go/m", Data: []byte("y"), Version: -1},
		&zk.DeleteRequest{Path: "/go/m", Version: 1})
	for _, result := range results {
		fmt.Println("multi:", result.String, result.Stat != nil, result.Error)
	}
	fmt.Println(err)
	results, err = conn.Multi(
		&zk.CreateRequest{Path: "/go/m", Acl: openACL}, &zk.DeleteRequest{Path: "/nothing", Version: -1})
	fmt.Println("failed multi:", len(results), err)
	exists, _, err := conn.Exists("/go/m")
	fmt.Println(exists, err)
}

func acls(conn, other *zk.Conn) {
	if err := conn.AddAuth("digest", []byte("user:password")); err != nil {
		log.Panic(err)
	}
	must(conn.Create("/go/mine", []byte("secret"), 0, zk.DigestACL(zk.PermAll, "user", "password")))
	_, _, err := other.Get("/go/mine")
	fmt.Println("another client:", err)
	acl, _, err := conn.GetACL("/go/mine")
	fmt.Println(acl, err)
	must(conn.SetACL("/go/mine", openACL, 0))
	data, _, err := other.Get("/go/mine")
	fmt.Println(string(data), err)
}

// The session, its ephemeral znode and its watches survive a broken connection.
func brokenConnection(conn *zk.Conn, events <-chan zk.Event, breaker string) {
	must(conn.Create("/go/here", nil, zk.FlagEphemeral, openACL))
	_, before, watch, err := conn.GetW("/go")
	fmt.Println(err)
	session := conn.SessionID()
	socket := must(net.Dial("tcp", breaker))
	// The proxy closes this connection after it has broken all connections to ADDRESS.
	must(io.ReadAll(socket))
	waitForState(events, zk.StateDisconnected)
	waitForState(events, zk.StateHasSession)
	fmt.Println("the same session:", session == conn.SessionID())
	exists, stat, err := conn.Exists("/go/here")
	fmt.Println(exists, stat.EphemeralOwner == session, err)
	fmt.Println("set", must(conn.Set("/go", nil, before.Version)).Version)
	printEvent("data:", watch)
	// Only `user` can read the znode now, so the client must have authenticated again after it reconnected.
	must(conn.SetACL("/go/mine", zk.DigestACL(zk.PermAll, "user", "password"), -1))
	data, _, err := conn.Get("/go/mine")
	fmt.Println(string(data), err)
}

func locks(address string) {
	var all sync.WaitGroup
	var inside sync.Mutex
	acquisitions := 0
	for client := 0; client < 3; client++ {
		all.Add(1)
		go func() {
			defer all.Done()
			conn, _ := connect(address)
			defer conn.Close()
			for i := 0; i < 5; i++ {
				lock := zk.NewLock(conn, "/go/lock", openACL)
				if err := lock.Lock(); err != nil {
					log.Panic(err)
				}
				if !inside.TryLock() {
					log.Panic("another client holds the lock")
				}
				acquisitions++
				inside.Unlock()
				if err := lock.Unlock(); err != nil {
					log.Panic(err)
				}
			}
		}()
	}
	all.Wait()
	fmt.Println("acquisitions:", acquisitions)
}

func fourLetterWords(address string) {
	fmt.Println("ruok:", zk.FLWRuok([]string{address}, timeout))
	socket := must(net.Dial("tcp", address))
	must(socket.Write([]byte("srvr")))
	lines := strings.Split(string(must(io.ReadAll(socket))), "\n")
	for _, line := range lines {
		fmt.Println("srvr:", strings.Split(line, ":")[0])
	}
}

func main() {
	address, breaker := os.Args[1], os.Args[2]
	conn, events := connect(address)
	other, _ := connect(address)
	znodes(conn, other)
	multis(conn)
	acls(conn, other)
	brokenConnection(conn, events, breaker)
	locks(address)
	fourLetterWords(address)
	other.Close()
	conn.Close()
	fmt.Println("done")
}
