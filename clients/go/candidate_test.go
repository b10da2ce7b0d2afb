// Tests of when a candidate stands again, and when it ends.

package quorate_test

import (
	"context"
	"errors"
	"syscall"
	"testing"
	"time"

	quorate "github.com/quorate/quorate/clients/go"
)

// campaign is a candidate whose work returns when the test sends a result.
type campaign struct {
	terms                 chan context.Context
	results, reasons, end chan error
}

func startCampaign(ctx context.Context, candidate *quorate.Candidate) campaign {
	c := campaign{make(chan context.Context, 1), make(chan error), make(chan error, 100), make(chan error, 1)}
	candidate.OnStandAgain = func(reason error) { c.reasons <- reason }
	go func() {
		c.end <- candidate.Run(ctx, func(ctx context.Context, _ quorate.Leadership) error {
			c.terms <- ctx
			return <-c.results
		})
	}()
	return c
}

func expectNext(t *testing.T, errs chan error, expected error) {
	t.Helper()
	if err := receive(t, errs); !errors.Is(err, expected) {
		t.Fatalf("%v instead of %v", err, expected)
	}
}

func TestCandidateStandsAgain(t *testing.T) {
	t.Parallel()
	client, ctx := startServer(t).Client(t), t.Context()
	lock, err := openSession(t, client).Lock(ctx, "/e")
	check(t, err)
	c := startCampaign(ctx, client.Candidate("/e", quorate.DescribeHolder("me")))
	place := func() (own quorate.Child) {
		waitUntil(t, func() bool {
			for own = range client.Children(ctx, "/e", quorate.WithData()) {
				if string(own.Data) == "me" {
					return true
				}
			}
			return false
		})
		return own
	}
	check(t, client.EndSession(ctx, place().Stat.EphemeralOwner))
	expectNext(t, c.reasons, quorate.ErrSessionExpired)

	check(t, client.Delete(ctx, "/e/"+place().Name))
	check(t, lock.Unlock(ctx))
	expectNext(t, c.reasons, quorate.ErrNoNode)

	receive(t, c.terms)
	c.results <- nil
	expectNext(t, c.reasons, nil)

	// The error counts as a loss, whether or not the client knows of the loss yet.
	receive(t, c.terms)
	check(t, client.Delete(ctx, "/e/"+place().Name))
	c.results <- errors.New("fenced off")
	expectNext(t, c.reasons, quorate.ErrNoNode)
	client.Close()
	expectNext(t, c.end, quorate.ErrClosed)
}

func TestCandidateEnds(t *testing.T) {
	client := startServer(t).Client(t)
	_, err := client.Create(t.Context(), "/closed", nil, quorate.WithACL(quorate.World(quorate.PermRead)))
	check(t, err)
	expectNext(t, startCampaign(t.Context(), client.Candidate("/closed")).end, quorate.ErrNoAuth)
	expectNext(t, startCampaign(t.Context(), client.Candidate("a//b")).end, quorate.ErrInvalidPath)

	// An error of the work ends the candidate even if it looks like an outage.
	c := startCampaign(t.Context(), client.Candidate("/e"))
	c.results <- &quorate.Error{Reason: quorate.ErrUnavailable}
	expectNext(t, c.end, quorate.ErrUnavailable)

	ctx, cancel := context.WithCancel(t.Context())
	c = startCampaign(ctx, client.Candidate("/e"))
	term := receive(t, c.terms)
	cancel()
	receive(t, term.Done())
	if leader, err := client.Leader(t.Context(), "/e"); leader == nil {
		t.Errorf("released during the work: %v", err)
	}
	c.results <- nil
	expectNext(t, c.end, context.Canceled)
	if leader, err := client.Leader(t.Context(), "/e"); leader != nil || err != nil {
		t.Errorf("not released: %v", err)
	}
}

func TestCandidateOutlastsAnOutage(t *testing.T) {
	t.Parallel()
	// The other server has no quorum, but keeps dev-cluster running.
	only := startEnsemble(t, 2, patient)[0]
	client, err := quorate.NewWithConfig(quorate.Config{Addresses: []string{only.Address}, FailFast: true})
	check(t, err)
	defer client.Close()
	candidate := client.Patient().Candidate("/early")
	candidate.SessionTimeout = 2 * time.Second
	early := startCampaign(t.Context(), candidate)
	term := receive(t, early.terms)
	only.signal(t, syscall.SIGKILL)
	receive(t, term.Done())
	late := startCampaign(t.Context(), client.Candidate("/late"))
	expectNext(t, late.reasons, quorate.ErrUnreachable)
	check(t, only.parent.Signal(syscall.SIGUSR1))
	receive(t, late.terms)
	close(late.results)
	early.results <- term.Err()
	receive(t, early.terms)
	close(early.results)
}
