package quorate

import (
	"context"
	"net"
	"strconv"
	"syscall"
	"testing"
)

// Linux drops the packets of new connections to a listener whose backlog is full.
func TestNameWhoseFirstIPAddressDropsPackets(t *testing.T) {
	server := &fakeServer{get: echoPath}
	working, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server.serve(t, working)
	_, port, _ := net.SplitHostPort(server.address)
	number, _ := strconv.Atoi(port)
	listener, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(listener)
	if err := syscall.Bind(listener, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 2}, Port: number}); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Listen(listener, 0); err != nil {
		t.Fatal(err)
	}
	filler, err := net.Dial("tcp", "127.0.0.2:"+port)
	if err != nil {
		t.Fatal(err)
	}
	defer filler.Close()

	client := connect(t, Config{Addresses: []string{testHost + ":" + port}, Timeout: WaitMax})
	client.pool.dialer.network.lookUp = func(context.Context, string) ([]string, error) {
		return []string{"127.0.0.2", "127.0.0.1"}, nil
	}
	mustGet(t, client, "/a")
}
