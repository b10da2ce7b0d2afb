//go:build !unix

package wire

import "syscall"

// writeAtOnce writes nothing, because each write of this system can wait.
func writeAtOnce(syscall.RawConn, []byte) int { return 0 }
