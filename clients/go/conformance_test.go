package quorate

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// conformance runs the operations of the conformance vectors: see docs/developing/client-libraries.md.
type conformance struct {
	client   *Client
	sessions map[string]*Session
	watches  map[string]*watchReader
	// keptSessions are those that the client keeps alive.
	keptSessions []*Session
}

// conformanceOperations has the operations by their names.
var conformanceOperations = map[string]func(*conformance, context.Context, *step) (any, error){
	"create":         (*conformance).create,
	"get":            (*conformance).get,
	"exists":         (*conformance).exists,
	"set":            (*conformance).set,
	"delete":         (*conformance).delete,
	"list":           (*conformance).list,
	"get_acl":        (*conformance).getACL,
	"set_acl":        (*conformance).setACL,
	"access":         (*conformance).access,
	"count":          (*conformance).count,
	"tree":           (*conformance).tree,
	"multi":          (*conformance).multi,
	"multi_read":     (*conformance).multiRead,
	"sync":           (*conformance).sync,
	"get_ephemerals": (*conformance).getEphemerals,
	"open_session":   (*conformance).openSession,
	"keep_alive":     (*conformance).keepAlive,
	"close_session":  (*conformance).closeSession,
	"keep_session":   (*conformance).keepSession,
	"cache":          (*conformance).cache,
	"leader":         (*conformance).leader,
	"watch":          (*conformance).watch,
	"events":         (*conformance).events,
	"cancel":         (*conformance).cancel,
	"end_case":       (*conformance).endCase,
}

func runConformance(address string, input io.Reader, output io.Writer) error {
	client, err := New(strings.Split(address, ",")...)
	if err != nil {
		return err
	}
	defer client.Close()
	c := &conformance{client: client, sessions: make(map[string]*Session), watches: make(map[string]*watchReader)}
	requests, replies := json.NewDecoder(input), json.NewEncoder(output)
	for {
		var request struct {
			ID        uint64 `json:"id"`
			Op        string `json:"op"`
			Arguments step   `json:"arguments"`
		}
		if err := requests.Decode(&request); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		operation, isKnown := conformanceOperations[request.Op]
		if !isKnown {
			return fmt.Errorf("unknown operation %q", request.Op)
		}
		reply := object{"id": request.ID}
		if result, err := c.run(operation, &request.Arguments); err != nil {
			reply["error"] = errorJSON(err)
		} else {
			reply["result"] = result
		}
		if err := replies.Encode(reply); err != nil {
			return err
		}
	}
}

func (c *conformance) run(operation func(*conformance, context.Context, *step) (any, error), s *step) (any, error) {
	ctx := context.Background()
	if s.DeadlineMs != 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, milliseconds(s.DeadlineMs))
		defer cancel()
	}
	return operation(c, ctx, s)
}

// session returns the session of a step. Sessions are not kept alive.
func (c *conformance) session(name string) *Session {
	if name == "unknown" {
		secret := []byte{7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7}
		return c.client.sessionOf(&quoratepb.SessionCredential{SessionId: 0x01000000deadbeef, Secret: secret}, 0)
	}
	return c.sessions[name]
}

// znodes returns the operations of the client, or of the session of a step.
func (c *conformance) znodes(s *step) *znodes {
	if s.Session == "" {
		return &c.client.znodes
	}
	return &c.session(s.Session).znodes
}

func (c *conformance) create(ctx context.Context, s *step) (any, error) {
	znode, err := c.znodes(s).Create(ctx, s.Path, s.Data.bytes, s.createOptions(c)...)
	return object{"path": znode.Path, "stat": statJSON(znode.Stat)}, err
}

func (c *conformance) get(ctx context.Context, s *step) (any, error) {
	znode, err := c.znodes(s).Get(ctx, s.Path, s.requestOptions(c))
	return znodeJSON(znode), err
}

func (c *conformance) exists(ctx context.Context, s *step) (any, error) {
	stat, exists, err := c.znodes(s).Exists(ctx, s.Path, s.requestOptions(c))
	if !exists {
		return object{}, err
	}
	return object{"stat": statJSON(stat)}, err
}

func (c *conformance) set(ctx context.Context, s *step) (any, error) {
	stat, err := c.znodes(s).Set(ctx, s.Path, s.Data.bytes, s.setOptions(c)...)
	return setJSON(stat), err
}

func (c *conformance) delete(ctx context.Context, s *step) (any, error) {
	request := deleteRequest(s.Path, s.deleteOptions(c))
	reply := &quoratepb.DeleteResponse{}
	err := c.znodes(s).write(ctx, request, &request.Options, reply)
	return object{"deleted": reply.GetDeleted()}, err
}

func (c *conformance) list(ctx context.Context, s *step) (any, error) {
	page, err := c.znodes(s).List(ctx, s.Path, s.listOptions(c)...)
	return pageJSON(page), err
}

func (c *conformance) getACL(ctx context.Context, s *step) (any, error) {
	acl, stat, err := c.znodes(s).ACL(ctx, s.Path, s.requestOptions(c))
	return object{"acl": aclJSON(acl), "stat": statJSON(stat)}, err
}

func (c *conformance) setACL(ctx context.Context, s *step) (any, error) {
	stat, err := c.znodes(s).SetACL(ctx, s.Path, s.acl(), s.setACLOptions(c)...)
	return object{"stat": statJSON(stat)}, err
}

func (c *conformance) access(ctx context.Context, s *step) (any, error) {
	perms, entries, err := c.znodes(s).Access(ctx, s.Path, s.requestOptions(c))
	return object{"perms": perms, "entries": aclJSON(entries)}, err
}

func (c *conformance) count(ctx context.Context, s *step) (any, error) {
	count, err := c.znodes(s).Count(ctx, s.Path, s.requestOptions(c))
	return object{"count": count}, err
}

func (c *conformance) tree(ctx context.Context, s *step) (any, error) {
	nodes := []any{}
	for node, err := range c.znodes(s).Tree(ctx, s.Path, s.treeOptions()...) {
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, treeNodeJSON(node))
	}
	return object{"nodes": nodes}, nil
}

func (c *conformance) multi(ctx context.Context, s *step) (any, error) {
	request := &quoratepb.MultiRequest{Options: proto.CloneOf(s.requestOptions(c).message)}
	results, err := c.znodes(s).transaction(ctx, request, s.operations(c))
	if results == nil {
		return nil, err
	}
	return object{"committed": err == nil, "results": resultsJSON(s.Operations, results)}, nil
}

func (c *conformance) multiRead(ctx context.Context, s *step) (any, error) {
	results, err := c.znodes(s).MultiRead(ctx, s.reads(c)...)
	return object{"results": resultsJSON(s.Operations, results)}, err
}

func (c *conformance) sync(ctx context.Context, s *step) (any, error) {
	return object{}, c.znodes(s).Sync(ctx)
}

func (c *conformance) getEphemerals(ctx context.Context, s *step) (any, error) {
	paths, err := c.znodes(s).ephemerals(ctx, s.Prefix)
	return object{"paths": paths}, err
}

func (c *conformance) openSession(ctx context.Context, s *step) (any, error) {
	session, err := c.client.openSession(ctx, milliseconds(s.TimeoutMs))
	if err != nil {
		return nil, err
	}
	c.sessions[s.As] = session
	return object{"session_id": session.ID(), "timeout_ms": session.timeout.Milliseconds()}, nil
}

func (c *conformance) keepAlive(ctx context.Context, s *step) (any, error) {
	reply, err := c.session(s.Session).keepAliveOnce(ctx)
	return object{"state": "alive", "timeout_ms": reply.GetTimeoutMs()}, err
}

func (c *conformance) closeSession(ctx context.Context, s *step) (any, error) {
	return object{}, c.session(s.Session).closeSession(ctx)
}

func (c *conformance) keepSession(ctx context.Context, s *step) (any, error) {
	session, err := c.client.OpenSession(ctx, milliseconds(s.TimeoutMs))
	if err != nil {
		return nil, err
	}
	c.keptSessions = append(c.keptSessions, session)
	return object{}, nil
}

func (c *conformance) cache(ctx context.Context, s *step) (any, error) {
	cache, err := c.client.CacheTree(ctx, s.Path)
	if err != nil {
		return nil, err
	}
	defer cache.Close()
	paths := []string{}
	for _, znode := range cache.All() {
		paths = append(paths, znode.Path)
	}
	return object{"paths": paths}, nil
}

func (c *conformance) leader(ctx context.Context, s *step) (any, error) {
	for leader, err := range c.client.FollowLeader(ctx, s.Path) {
		if err != nil {
			return nil, err
		}
		if leader != nil {
			return object{"data": string(leader.Data)}, nil
		}
	}
	return object{"data": nil}, nil
}

func (c *conformance) watch(_ context.Context, s *step) (any, error) {
	reader := readWatch(c.client, s.Path, s.watchOptions()...)
	c.watches[s.As] = reader
	return reader.next(), nil
}

func (c *conformance) events(_ context.Context, s *step) (any, error) {
	events := []any{}
	for range s.Count {
		events = append(events, c.watches[s.Watch].next())
	}
	return events, nil
}

func (c *conformance) cancel(ctx context.Context, s *step) (any, error) {
	// Sync shows the present zxid, which the watch may not have reached yet.
	if err := c.client.Sync(ctx); err != nil {
		return nil, err
	}
	return c.watches[s.Watch].cancel(c.client.observed.minZxidAt(0).Zxid), nil
}

func (c *conformance) endCase(ctx context.Context, _ *step) (any, error) {
	for _, reader := range c.watches {
		reader.stop()
	}
	for _, session := range c.sessions {
		// Fails if the case has closed the session.
		_ = session.closeSession(ctx)
	}
	for _, session := range c.keptSessions {
		// If this fails, the session expires.
		_ = session.Close()
	}
	c.keptSessions = nil
	clear(c.watches)
	clear(c.sessions)
	return object{}, nil
}

// watchReader collects the events of a watch.
type watchReader struct {
	// received has the events, with progress. The last one has the type canceled.
	received chan object
	stop     context.CancelFunc
	// zxid is that of the last event.
	zxid uint64
}

func readWatch(client *Client, path string, options ...WatchOption) *watchReader {
	ctx, stop := context.WithCancel(context.Background())
	reader := &watchReader{received: make(chan object, 1000), stop: stop}
	options = append(options, WithProgress(100*time.Millisecond))
	go func() {
		for event, err := range client.Watch(ctx, path, options...) {
			if err != nil {
				reader.received <- object{"type": "canceled", "error": reasonOf(err)}
				return
			}
			reader.received <- eventJSON(event)
		}
	}()
	return reader
}

// next returns the next event that is not progress.
func (r *watchReader) next() object {
	for event := range r.received {
		r.zxid, _ = event["zxid"].(uint64)
		if event["type"] != EventProgress {
			return event
		}
	}
	return nil
}

// cancel ends the watch when it has reached this zxid, and returns the position of the watch. If an event arrives
// earlier, cancel returns the event instead.
func (r *watchReader) cancel(until uint64) object {
	defer r.stop()
	for r.zxid < until {
		event := <-r.received
		r.zxid, _ = event["zxid"].(uint64)
		if event["type"] != EventProgress {
			return event
		}
	}
	return object{"type": "canceled", "resume_zxid": r.zxid}
}
