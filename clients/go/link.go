package quorate

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// lookingMax is the time after which the client leaves a server that looks for a leader. Elections are shorter, so the
// server is probably partitioned from the others.
const lookingMax = time.Second

// distrust is the time for which a server that the client has left is tried only when the addresses before it have
// failed. Otherwise, a near server that cannot serve would overtake the distant ones again and again.
const distrust = time.Minute

// deadlineSlack is the tolerance for comparing the silence of a server with the stall timeout. The time limit of a call
// begins slightly before the call is sent. So if the limit equals the stall timeout, the server has been silent for
// slightly less than the stall timeout when the call ends.
const deadlineSlack = 100 * time.Millisecond

// link connects calls and streams to the ensemble: to one server at a time. It dials on demand, and replaces a broken
// connection.
type link struct {
	dialer       *dialer
	observed     *observedState
	stallTimeout time.Duration
	// closed ends when the link is closed.
	closed context.Context
	cancel context.CancelFunc

	mu      sync.Mutex
	current *connection
	// dialing is the round of connection attempts in progress, if any.
	dialing *dialRound
	// nextAddress is the index of the address to dial next.
	nextAddress int
	// leftAt has the time at which the client last left each server.
	leftAt map[address]time.Time
	// failures counts failed rounds and left servers since the last reply.
	failures int
	// leaderless counts the servers that were left for lack of a leader, since the last reply of a server with one.
	leaderless int
	// lastFailure is the error of the last round; nil while there is a connection.
	lastFailure error
}

// dialRound is a round of connection attempts to all addresses. All calls wait for the same round.
type dialRound struct {
	done chan struct{}
	// err is set before done is closed.
	err error
}

// acquire returns the connection, and dials if there is none. The caller has to call release.
func (l *link) acquire(ctx context.Context) (*connection, *Error) {
	for {
		l.mu.Lock()
		if l.closed.Err() != nil {
			l.mu.Unlock()
			return nil, newError(ErrClosed, "the client was closed")
		}
		if l.current != nil && l.current.isBroken() {
			l.leaveLocked(l.current)
		}
		if connection := l.current; connection != nil {
			connection.users++
			l.mu.Unlock()
			return connection, nil
		}
		if l.dialing == nil {
			l.dialing = &dialRound{done: make(chan struct{})}
			go l.dial(l.dialing, dialBackoff.randomWait(l.failures))
		}
		round := l.dialing
		l.mu.Unlock()

		select {
		case <-round.done:
			if round.err != nil && l.closed.Err() == nil {
				return nil, newError(ErrUnreachable, "%v", round.err)
			}
		case <-ctx.Done():
			return nil, l.contextError(ctx, "not connected yet")
		}
	}
}

// contextError returns the error of a call or stream whose context has ended: if the last round of connection attempts
// has failed, the error of that round.
func (l *link) contextError(ctx context.Context, message string) *Error {
	l.mu.Lock()
	defer l.mu.Unlock()
	err := contextError(ctx, message)
	// If a lost session or lock has ended the context, that remains the reason.
	if l.lastFailure != nil && err.Reason == ErrTimeout {
		err.Reason, err.Message = ErrUnreachable, l.lastFailure.Error()
	}
	return err
}

// dial runs a round. The round does not end with the call that started it, so a later call finds the connection even if
// all calls have short deadlines.
func (l *link) dial(round *dialRound, wait time.Duration) {
	connection, err := l.dialAll(wait)
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.failures++
	}
	l.current, l.dialing, l.lastFailure, round.err = connection, nil, err, err
	close(round.done)
	if connection != nil {
		l.nextAddress += slices.Index(l.inTurn(), connection.server) + 1
		l.nextAddress %= len(l.dialer.addresses)
		connection.channels.record = func(header *quoratepb.ReplyHeader, hasProgress bool) {
			if hasProgress {
				l.record(connection, header)
			} else {
				l.recordWithoutProgress(connection, header)
			}
		}
		// Ends the calls in progress, also on a connection that the client has left.
		connection.unbind = context.AfterFunc(l.closed, func() {
			l.leave(connection)
			connection.close()
		})
	}
}

// dialAll tries each address once, until one accepts the connection.
func (l *link) dialAll(wait time.Duration) (*connection, error) {
	if err := sleep(l.closed, wait); err != nil {
		return nil, err
	}
	var failures []string
	for _, servers := range l.races() {
		connection, err := race(l.closed, servers, l.dialer.dial)
		if err == nil {
			return connection, nil
		}
		failures = append(failures, err.Error())
	}
	return nil, errors.New(strings.Join(failures, "; "))
}

// inTurn returns all addresses, beginning with the next one.
func (l *link) inTurn() []address {
	return slices.Concat(l.dialer.addresses[l.nextAddress:], l.dialer.addresses[:l.nextAddress])
}

// races returns all addresses in groups whose attempts may overlap.
func (l *link) races() (races [][]address) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, server := range l.inTurn() {
		if races == nil || time.Since(l.leftAt[server]) < distrust {
			races = append(races, nil)
		}
		races[len(races)-1] = append(races[len(races)-1], server)
	}
	return races
}

// release ends the use of a connection.
func (l *link) release(c *connection) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c.users--
	l.closeIfUnused(c)
}

// leave stops using a server. The next call dials the next address.
func (l *link) leave(c *connection) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.leaveLocked(c)
}

// leaveServer gives up the server of a stream, whose wait had this timeout. It tells whether the client has left the
// connection. If not, the next stream goes to another server.
func (l *link) leaveServer(c *connection, timeout time.Duration) (hasLeft bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leaveServerLocked(c, timeout)
}

func (l *link) leaveServerLocked(c *connection, timeout time.Duration) (hasLeft bool) {
	if c.hasOtherServer(timeout) {
		return false
	}
	l.leaveLocked(c)
	return true
}

// trackStream notes the server of a stream that can resume at another one. The caller has to call forgetStream.
func (l *link) trackStream(s *stream) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s.connection.resumable[s] = s.serverID
}

func (l *link) forgetStream(s *stream) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(s.connection.resumable, s)
}

// endStreamsAt ends the resumable streams and retires the Channels at a server that has stalled, if the connection is
// balanced and stays. A quiet stream would take long to notice the fault by itself. serverID is 0 if it is unknown.
//
// An error is no reason for this: a healthy follower replies UNAVAILABLE during an election, and the proxy could move
// its streams to the leader that hangs.
func (l *link) endStreamsAt(c *connection, serverID uint32) {
	l.mu.Lock()
	if serverID == 0 || !c.isBalanced || l.current != c {
		l.mu.Unlock()
		return
	}
	for s, id := range c.resumable {
		if id == serverID {
			s.cancel(errGivenUp)
		}
	}
	l.mu.Unlock()
	c.channels.retireAt(serverID)
}

// isBalanced tells whether the streams of a connection go to different servers.
func (l *link) isBalanced(c *connection) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return c.isBalanced
}

func (l *link) leaveLocked(c *connection) {
	if c == nil || l.current != c {
		return
	}
	l.current, l.leftAt[c.server] = nil, time.Now()
	l.failures++
	c.leave()
	l.closeIfUnused(c)
}

// closeIfUnused closes a connection that the client has left, after its last call.
func (l *link) closeIfUnused(c *connection) {
	if l.current != c && c.users == 0 {
		c.unbind()
		c.close()
	}
}

// close leaves the server and ends the calls in progress.
func (l *link) close() {
	l.cancel()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.leaveLocked(l.current)
}

// recordCall notes that the server owes a reply. It returns the time since the last call.
func (l *link) recordCall(c *connection, startedAt time.Time) (idle time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c.silentSince.IsZero() {
		c.silentSince = startedAt
	}
	idle = elapsedByEitherClock(c.lastCallAt, startedAt)
	c.lastCallAt = later(c.lastCallAt, startedAt)
	return idle
}

// record processes the header of a reply.
func (l *link) record(c *connection, header *quoratepb.ReplyHeader) {
	if header == nil {
		return
	}
	l.observed.record(header)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failures = 0
	c.silentSince = time.Time{}
	c.recordServer(header.GetServerId())
	if header.GetRole() == quoratepb.Role_ROLE_LOOKING {
		l.recordLooking(c)
	} else {
		c.lookingSince, l.leaderless = time.Time{}, 0
		c.recordService()
	}
}

// recordAnsweredKeepAlive notes that a keep-alive has its reply, and when the next one is due.
func (l *link) recordAnsweredKeepAlive(c *connection, nextAt time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if nextAt.After(c.nextKeepAliveAt) {
		c.nextKeepAliveAt = nextAt
	}
}

// recordAnsweredCall notes that a call has its reply.
func (l *link) recordAnsweredCall(c *connection, sentAt time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if sentAt.After(c.answeredCallSentAt) {
		c.answeredCallSentAt = sentAt
	}
}

// recordWithoutProgress processes the header of replies that are no sign that the server can serve.
func (l *link) recordWithoutProgress(c *connection, header *quoratepb.ReplyHeader) {
	l.observed.record(header)
	l.mu.Lock()
	defer l.mu.Unlock()
	c.recordServer(header.GetServerId())
	if header.GetRole() == quoratepb.Role_ROLE_LOOKING {
		l.recordLooking(c)
	}
}

// recordFailure processes the failure of a call or stream. It leaves a server that cannot serve.
func (l *link) recordFailure(c *connection, failure *Error, stallTimeout time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case failure.isCut:
		// The next Channel shows whether the server can serve.
	case c.lacksServer(failure):
		l.recordLooking(c)
	case failure.Reason == ErrConnectionLost:
		l.leaveServerLocked(c, stallTimeout)
	case failure.cause != nil:
		// The call has ended without a reply. The silence began with the first of several such calls, so the client
		// notices it even if all calls are short.
		stalledAt := c.transfers.postpone(c.silentSince.Add(stallTimeout), stallTimeout)
		if !c.silentSince.IsZero() && time.Until(stalledAt) <= deadlineSlack {
			l.leaveLocked(c)
		}
	case failure.Reason == ErrUnavailable:
		// Usually the server has no leader.
		l.recordLooking(c)
	default:
		c.silentSince = time.Time{}
	}
}

// recordLooking notes that a server has no leader. If there are other addresses, it leaves a server that has had none
// for longer than an election. After that, it tries each other address once without waiting for an election again.
func (l *link) recordLooking(c *connection) {
	if c.lookingSince.IsZero() {
		c.lookingSince = time.Now()
	}
	isSearching := l.leaderless > 0 && l.leaderless < len(l.dialer.addresses)
	hasWaited := isSearching || time.Since(c.lookingSince) > lookingMax
	if l.current == c && len(l.dialer.addresses) > 1 && hasWaited && l.leaveServerLocked(c, l.stallTimeout) {
		l.leaderless++
	}
}
