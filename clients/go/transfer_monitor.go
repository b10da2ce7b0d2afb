package quorate

import (
	"context"
	"net"
	"sync"
	"time"

	"golang.org/x/net/http2"
	"google.golang.org/grpc/credentials"
)

// transferMonitor passes the plain bytes of an HTTP/2 connection on, and keeps its transferProgress.
//
// A reply moves when more of its bytes arrive. A request moves when the server opens the window of its stream. Other
// bytes do not count: a server whose disk hangs still answers pings and local reads, and has to be left.
type transferMonitor struct {
	net.Conn
	progress *transferProgress

	// mu guards the following fields, because grpc-go reads and writes in different goroutines.
	mu       sync.Mutex
	sent     *messageScanner
	received *messageScanner
	uploads  map[streamID]pendingUpload
}

// pendingUpload stands for the large requests of a stream that the server has not consumed yet.
type pendingUpload struct {
	// began is the start of the latest request.
	began            time.Time
	unconfirmedBytes int64
}

func newTransferMonitor(socket net.Conn, progress *transferProgress) *transferMonitor {
	m := &transferMonitor{Conn: socket, progress: progress, uploads: make(map[streamID]pendingUpload)}
	m.sent = newMessageScanner(sentObserver{m}, len(http2.ClientPreface))
	m.received = newMessageScanner(receivedObserver{m}, 0)
	return m
}

func (m *transferMonitor) Read(buffer []byte) (int, error) {
	count, err := m.Conn.Read(buffer)
	if notify := m.progress.onNextRead.Swap(nil); notify != nil {
		(*notify)()
	}
	m.scan(m.received, buffer[:count])
	return count, err
}

// Write scans the bytes first, because the server can react to some of them before the socket has taken all.
func (m *transferMonitor) Write(bytes []byte) (int, error) {
	m.scan(m.sent, bytes)
	return m.Conn.Write(bytes)
}

func (m *transferMonitor) scan(scanner *messageScanner, bytes []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	scanner.scan(bytes)
}

// forget forgets the transfers of a stream that has ended.
func (m *transferMonitor) forget(stream streamID) {
	delete(m.uploads, stream)
	m.progress.forget(transferID{stream: stream})
	m.progress.forget(transferID{stream: stream, isUpload: true})
}

// sentObserver notes the large requests. Those up to the size of a Channel's batch of small calls are not followed.
type sentObserver struct{ *transferMonitor }

func (o sentObserver) onMessage(stream streamID, bytes int64) {
	if bytes > batchBytesMax {
		earlierBytes := o.uploads[stream].unconfirmedBytes
		o.uploads[stream] = pendingUpload{began: time.Now(), unconfirmedBytes: earlierBytes + bytes}
	}
}

func (sentObserver) onContinued(streamID, time.Time) {}

func (sentObserver) onCompleted(streamID) {}

func (sentObserver) onWindowUpdate(streamID, int64) {}

func (o sentObserver) onEnd(stream streamID, isReset bool) {
	if isReset {
		o.forget(stream)
		o.received.forget(stream)
	}
}

// receivedObserver records the movements of replies and of large requests.
type receivedObserver struct{ *transferMonitor }

func (receivedObserver) onMessage(streamID, int64) {}

func (o receivedObserver) onContinued(stream streamID, since time.Time) {
	o.progress.recordMovement(transferID{stream: stream}, since)
}

func (o receivedObserver) onCompleted(stream streamID) { o.progress.completeReply(stream) }

func (o receivedObserver) onWindowUpdate(stream streamID, bytes int64) {
	upload, isPending := o.uploads[stream]
	if !isPending {
		return
	}
	o.progress.recordMovement(transferID{stream: stream, isUpload: true}, upload.began)
	upload.unconfirmedBytes -= bytes
	if upload.unconfirmedBytes > 0 {
		o.uploads[stream] = upload
	} else {
		delete(o.uploads, stream)
	}
}

func (o receivedObserver) onEnd(stream streamID, _ bool) {
	o.forget(stream)
	o.sent.forget(stream)
}

// monitoredCredentials put a transferMonitor above TLS. grpc-go has no other place for that.
type monitoredCredentials struct {
	credentials.TransportCredentials
	progress *transferProgress
}

func (c monitoredCredentials) ClientHandshake(ctx context.Context, authority string,
	socket net.Conn) (net.Conn, credentials.AuthInfo, error) {
	plain, info, err := c.TransportCredentials.ClientHandshake(ctx, authority, socket)
	if err != nil {
		return nil, nil, err
	}
	return newTransferMonitor(plain, c.progress), info, nil
}

func (c monitoredCredentials) Clone() credentials.TransportCredentials {
	return monitoredCredentials{c.TransportCredentials.Clone(), c.progress}
}
