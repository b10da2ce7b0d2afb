//go:build unix

package wire

import "syscall"

// writeAtOnce writes as many bytes as the system takes without a wait, and returns their number. It ignores errors:
// the write of the other bytes gets them again.
func writeAtOnce(raw syscall.RawConn, data []byte) (written int) {
	raw.Write(func(descriptor uintptr) bool {
		written, _ = syscall.Write(int(descriptor), data)
		return true
	})
	return max(written, 0)
}
