//go:build !linux && !darwin

package quorate

import "time"

// suspended is not known on this system.
func suspended() time.Duration { return 0 }
