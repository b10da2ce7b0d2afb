package quorate

import (
	"path"
	"sync"
)

// heldLocks are the locks that a session holds, so that a wait for one of them does not go unnoticed. Locks are not
// reentrant. Such a wait is no error, because goroutines may share a session, and another one may be the holder.
type heldLocks struct {
	mu     sync.Mutex
	counts map[heldLock]int
}

type heldLock struct {
	directory string
	isShared  bool
}

// add counts a lock as held until the returned function is called. Further calls of it have no effect.
func (h *heldLocks) add(directory string, isShared bool) func() {
	lock := heldLock{path.Clean(directory), isShared}
	h.count(lock, 1)
	return sync.OnceFunc(func() { h.count(lock, -1) })
}

func (h *heldLocks) count(lock heldLock, change int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.counts == nil {
		h.counts = map[heldLock]int{}
	}
	h.counts[lock] += change
	if h.counts[lock] == 0 {
		delete(h.counts, lock)
	}
}

func (h *heldLocks) blocks(directory string, isShared bool) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	directory = path.Clean(directory)
	return h.counts[heldLock{directory, false}] > 0 || !isShared && h.counts[heldLock{directory, true}] > 0
}

func (s *Session) warnIfHeld(directory string, isShared bool) {
	if s.heldLocks.blocks(directory, isShared) {
		s.log.Warn("waiting for a lock that this session holds; locks are not reentrant", "path", directory)
	}
}
