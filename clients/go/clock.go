package quorate

import (
	"context"
	"time"
)

// resumeDelayMax is the maximum time between two checks whether a session is lost. One timer for the whole timeout
// would fire too late, because Go's timers stop while the machine is suspended.
const resumeDelayMax = 100 * time.Millisecond

// suspension is a variable so that tests can simulate a suspension.
var suspension = suspended

// now returns the time of the sessions' clock, which includes the time during which the machine is suspended. Compare
// it only with other times of this clock.
func now() time.Time {
	return time.Now().Add(suspension())
}

// elapsedByEitherClock returns the time between two results of time.Now, by the wall clock if that is longer. So it
// includes a suspension of the machine, without the two system calls of now. It is too long if the wall clock leaps.
func elapsedByEitherClock(from, until time.Time) time.Duration {
	return max(until.Sub(from), until.Round(0).Sub(from.Round(0)))
}

// sleepUntil waits until now reaches a time, or until the context ends. If the machine is suspended meanwhile, the wait
// ends at most delayMax after that time.
func sleepUntil(ctx context.Context, until time.Time, delayMax time.Duration) error {
	for {
		remaining := until.Sub(now())
		if err := sleep(ctx, min(remaining, delayMax)); err != nil || remaining <= delayMax {
			return err
		}
	}
}
