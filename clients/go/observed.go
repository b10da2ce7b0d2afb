package quorate

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/clients/go/quoratepb"
)

// oldTimelineMax is the maximum time for which servers that are behind still send the previous timeline after a backup
// was restored.
const oldTimelineMax = 6 * time.Second

// observedState is the newest state that a reply has shown to this client. Reads require at least that state, so they
// never go back in time.
type observedState struct {
	log *slog.Logger
	// isSynced is set when a write or a linearizable read has succeeded. Until then, zxid may lack an acknowledged write.
	isSynced atomic.Bool

	mu        sync.Mutex
	isKnown   bool
	clusterID uint64
	zxid      uint64
	// timelineID identifies the history that contains zxid. It changes when the ensemble's data is replaced. 0 if the
	// server sent none.
	timelineID uint64
	// replacedSince is the time since which all replies have had another timeline; zero if the last one had timelineID.
	replacedSince time.Time
}

// record processes the header of a reply or of an error.
func (s *observedState) record(header *quoratepb.ReplyHeader) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.isKnown {
		s.replace(header)
		return
	}
	if s.clusterID != header.GetClusterId() {
		s.log.Warn("cluster id changed", "old", s.clusterID, "new", header.GetClusterId())
		s.replace(header)
		return
	}
	if sent := header.GetTimelineId(); s.timelineID == sent || s.timelineID == 0 || sent == 0 {
		s.zxid = max(s.zxid, header.GetZxid())
		s.timelineID = max(s.timelineID, sent)
		s.replacedSince = time.Time{}
		return
	}
	if s.replacedSince.IsZero() {
		s.replacedSince = time.Now()
	}
	// Zxids keep growing when a backup is restored. A lower one is from a server that is behind, or, if no server sends
	// the known timeline any more, from a new ensemble.
	if header.GetZxid() >= s.zxid || time.Since(s.replacedSince) > oldTimelineMax {
		s.replace(header)
	}
}

func (s *observedState) replace(header *quoratepb.ReplyHeader) {
	s.isKnown, s.replacedSince = true, time.Time{}
	s.clusterID, s.zxid, s.timelineID = header.GetClusterId(), header.GetZxid(), header.GetTimelineId()
}

// chooseConsistency makes a read linearizable if it names neither a consistency nor a zxid, and the client is not
// synced.
func (s *observedState) chooseConsistency(options *quoratepb.RequestOptions) {
	isNamed := options.Consistency != quoratepb.Consistency_CONSISTENCY_UNSPECIFIED || options.MinZxid != nil
	if !isNamed && !s.isSynced.Load() {
		options.Consistency = quoratepb.Consistency_CONSISTENCY_LINEARIZABLE
	}
}

// minZxid returns the min_zxid of a read: the newest state, or the caller's own bound if that is higher. A bound from
// another ensemble is returned as well, so that the server rejects the read. A local read has only the caller's bound.
func (s *observedState) minZxid(consistency quoratepb.Consistency, own *quoratepb.ZxidBound) *quoratepb.ZxidBound {
	s.mu.Lock()
	defer s.mu.Unlock()
	isLocal := consistency == quoratepb.Consistency_CONSISTENCY_LOCAL
	if isLocal || !s.isKnown || own != nil && (own.ClusterId != s.clusterID || own.Zxid >= s.zxid) {
		return own
	}
	return &quoratepb.ZxidBound{ClusterId: s.clusterID, Zxid: s.zxid}
}

// isReplaced tells whether servers report other data than that of an earlier bound. The client has then given up the
// bound, or will do so within oldTimelineMax.
func (s *observedState) isReplaced(bound *quoratepb.ZxidBound) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.replacedSince.IsZero() || s.clusterID != bound.ClusterId || s.zxid < bound.Zxid
}

// minZxidAt returns the min_zxid of a watch that starts at this position.
func (s *observedState) minZxidAt(position uint64) *quoratepb.ZxidBound {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.isKnown {
		return nil
	}
	return &quoratepb.ZxidBound{ClusterId: s.clusterID, Zxid: max(s.zxid, position)}
}
