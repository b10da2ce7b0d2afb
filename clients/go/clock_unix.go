//go:build linux || darwin

package quorate

import (
	"time"

	"golang.org/x/sys/unix"
)

// suspended returns the total time during which the machine was suspended since it booted. Go's clock stops meanwhile,
// but the timeouts of sessions do not.
func suspended() time.Duration {
	var monotonic, withSuspension unix.Timespec
	// totalClock is read last, so the result may be too large, but not too small: a session may be lost too early, but
	// not too late.
	if unix.ClockGettime(awakeClock, &monotonic) != nil ||
		unix.ClockGettime(totalClock, &withSuspension) != nil {
		return 0
	}
	return time.Duration(withSuspension.Nano() - monotonic.Nano())
}
