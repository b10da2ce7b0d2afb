package quorate

import "golang.org/x/sys/unix"

// These are mach_absolute_time, which is Go's clock, and mach_continuous_time.
const awakeClock, totalClock = unix.CLOCK_UPTIME_RAW, unix.CLOCK_MONOTONIC_RAW
