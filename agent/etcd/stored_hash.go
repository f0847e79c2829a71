package etcd

// compactions is what a member's metrics show about its compactions. A field is 0 if its metric is missing.
type compactions struct {
	// process is when etcd started. The two counters begin at 0 then.
	process      float64
	begun, ended float64
	revision     float64
}

// storedHash follows the compactions of this node's member. etcd keeps the hash of a compaction in memory, and
// only if the compaction before it had ended. No request shows that, so the agent must see it happen.
type storedHash struct {
	// idle is the last state in which no compaction ran.
	idle compactions
	// proven reports whether the last compaction in idle has begun and ended alone.
	proven bool
}

// observe adds the present state. It returns the revision of the last compaction if its hash is stored, or 0.
func (s *storedHash) observe(now compactions) int64 {
	switch {
	case now.process == 0 || now.process != s.idle.process:
		if *s = (storedHash{}); now.begun == now.ended {
			s.idle = now
		}
	case now.begun != now.ended:
	case now.ended != s.idle.ended:
		*s = storedHash{idle: now, proven: now.ended == s.idle.ended+1 && now.revision > s.idle.revision}
	}
	if !s.proven || now != s.idle {
		return 0
	}
	return int64(now.revision)
}
