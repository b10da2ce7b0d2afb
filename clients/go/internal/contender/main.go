// Program contender takes part in the test of all client libraries: see docs/developing/client-libraries.md.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	quorate "github.com/quorate/quorate/clients/go"
)

const (
	sessionTimeout = 5 * time.Second
	// holdTime is the time between reading the counter and changing it.
	holdTime = 50 * time.Millisecond
)

type operation struct {
	Op      string
	Kind    string
	Lock    string
	Counter string
	Path    string
	Paths   []string
	Count   int
	Size    int
	Seconds int
}

func newClient() *quorate.Client {
	config := quorate.Config{Addresses: strings.Split(os.Args[1], ","), TokenFile: os.Getenv("TOKEN_FILE")}
	if file := os.Getenv("CA_FILE"); file != "" {
		config.TLS = &quorate.TLS{CA: file}
	}
	_, config.AllowStaleStart = os.LookupEnv("START_OPTIONS")
	client, err := quorate.NewWithConfig(config)
	if err != nil {
		log.Fatal(err)
	}
	return client
}

func main() {
	client := newClient()
	defer client.Close()
	c := &contender{client: client, output: json.NewEncoder(os.Stdout)}
	var running sync.WaitGroup
	for input := json.NewDecoder(os.Stdin); ; {
		var o operation
		if err := input.Decode(&o); err == io.EOF {
			break
		} else if err != nil {
			log.Fatal(err)
		}
		running.Go(func() { c.run(context.Background(), o) })
	}
	running.Wait()
}

type contender struct {
	client *quorate.Client
	mu     sync.Mutex
	output *json.Encoder
}

func (c *contender) run(ctx context.Context, o operation) {
	switch o.Op {
	case "turns":
		c.takeTurns(ctx, o)
	case "follow":
		c.follow(ctx, o)
	case "read":
		c.read(ctx, o)
	case "append":
		c.append(ctx, o)
	case "pipeline":
		c.pipeline(ctx, o.Paths)
	case "crowd":
		c.crowd(ctx, o)
	case "ping":
		c.write(struct{}{})
	case "consume":
		if err := c.consume(ctx, o.Kind, o.Path); err != nil {
			c.write(map[string]any{"path": o.Path, "ended": failureOf(0, err).Error, "message": err.Error()})
		}
	default:
		log.Fatalf("unknown operation %q", o.Op)
	}
}

func (c *contender) write(line any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.output.Encode(line); err != nil {
		log.Fatal(err)
	}
}

type event struct {
	Event quorate.EventType `json:"event"`
	Path  string            `json:"path"`
	Zxid  uint64            `json:"zxid"`
	Data  string            `json:"data"`
}

func (c *contender) follow(ctx context.Context, o operation) {
	for e, err := range c.client.Watch(ctx, o.Path, quorate.Initial(), quorate.WithData()) {
		if err != nil {
			log.Fatal(err)
		}
		if e.Type == quorate.EventSynced {
			continue
		}
		c.write(event{e.Type, e.Path, e.Zxid, string(e.Data)})
		if o.Count--; o.Count == 0 {
			return
		}
	}
}

type success struct {
	Turn  int    `json:"turn"`
	Token uint64 `json:"token"`
	Value int    `json:"value"`
}

type failure struct {
	Turn  int            `json:"turn"`
	Error quorate.Reason `json:"error"`
	// Value and MaybeApplied are those of a failed transaction.
	Value        *int  `json:"value,omitempty"`
	MaybeApplied *bool `json:"maybe_applied,omitempty"`
}

// takeTurns uses one session after another until it has taken all turns.
func (c *contender) takeTurns(ctx context.Context, o operation) {
	for turn := 1; turn <= o.Count; {
		session, err := c.client.OpenSession(ctx, sessionTimeout)
		for err == nil && turn <= o.Count {
			err = c.takeTurn(ctx, session, o, &turn)
		}
		if err != nil {
			c.write(failureOf(turn, err))
		}
		if session != nil {
			// Fails if the session is lost, which was reported.
			_ = session.Close()
		}
	}
}

// takeTurn increments the counter while it holds the lock. After a success, it also increments the turn.
func (c *contender) takeTurn(ctx context.Context, session *quorate.Session, o operation, turn *int) error {
	lock, err := session.Lock(ctx, o.Lock)
	if err != nil {
		return err
	}
	value, err := increment(lock, session, o.Counter)
	if err == nil {
		c.write(success{*turn, lock.Token(), value})
		*turn++
	}
	return errors.Join(err, lock.Unlock(ctx))
}

func increment(lock *quorate.Lock, session *quorate.Session, path string) (int, error) {
	ctx := lock.Context()
	counter, err := session.Get(ctx, path)
	if err != nil {
		return 0, err
	}
	value, err := strconv.Atoi(string(counter.Data))
	if err != nil {
		return 0, err
	}
	value++
	time.Sleep(holdTime)
	_, err = session.Transaction(ctx, lock.Check(), quorate.Set(path, []byte(strconv.Itoa(value))))
	if err != nil {
		return 0, &transactionError{err, value}
	}
	return value, nil
}

// transactionError is the failure of the transaction that sets the counter to this value.
type transactionError struct {
	error
	value int
}

func (e *transactionError) Unwrap() error { return e.error }

func failureOf(turn int, err error) failure {
	f := failure{Turn: turn, Error: quorate.ErrProtocol}
	if e, isError := errors.AsType[*quorate.Error](err); isError {
		f.Error = e.Reason
		if failed, isTransaction := errors.AsType[*transactionError](err); isTransaction {
			f.Value, f.MaybeApplied = &failed.value, &e.MaybeApplied
		}
	}
	return f
}
