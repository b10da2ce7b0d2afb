// The test that the README shows.

package quoratetest_test

import (
	"context"
	"testing"

	quorate "github.com/quorate/quorate/clients/go"
	"github.com/quorate/quorate/clients/go/quoratetest"
)

func TestWorkStopsWithoutItsLock(t *testing.T) {
	server := quoratetest.Start(t)
	candidate, working := server.Client(t).Candidate("/locks/report"), make(chan context.Context)
	go candidate.Run(t.Context(), func(ctx context.Context, _ quorate.Leadership) error {
		working <- ctx
		<-ctx.Done()
		return nil
	})
	first := <-working

	server.EndSessions(t)
	<-first.Done() // the work stops
	<-working      // and starts again when the service has the lock back
}
