package health

// SetRole tells the watch whether the store accepts writes. Call it before each use.
//
// The archive of a standby or a demoted store is never late: EvaluateStandby judges those. A promotion gives the
// store's first base the time that a new archive has.
func (w *ArchiveWatch) SetRole(role Role, now int64) {
	s := &w.status
	readOnly := role != RolePrimary
	if s.ReadOnly && !readOnly && s.Location != "" {
		s.Promoted, s.Began, s.Due = now, now, now+archiveLateMillis
		s.Following, s.Released = false, false
	}
	if readOnly {
		s.Promoted = 0
	}
	s.ReadOnly = readOnly
}

// isInherited reports whether a report after a promotion still has no restore point of this store. The former
// primary's last point may seem to be of any time, since it had another clock.
func (s *ArchiveStatus) isInherited(a *Archive, now int64) bool {
	isOwn := !a.Following && a.Newest != s.Newest && min(s.Promoted, now) <= a.Newest && a.Newest <= now
	return s.Promoted != 0 && !isOwn
}

// addPromotion reports that the writes since a promotion are in no restore point yet.
func (r *Report) addPromotion(s *ArchiveStatus) {
	if s.Promoted == 0 && !s.AwaitsPoint || s.Late || s.Failed {
		return
	}
	const say = "The archive has no restore point since the promotion"
	const risk = "Until it has one, which may need a copy of all keys, this store's writes are neither backed up nor sent to a standby."
	if s.Error != "" {
		r.Add(Problem{CodeArchiveNeedsBase, Needy, say, risk + " The archiver reports: " + s.describeError()})
		return
	}
	r.Add(Problem{CodeArchiveNeedsBase, Healing, say, risk})
}

// warnOfUnprotectedWrites is addPromotion for the other sites.
func (r *Report) warnOfUnprotectedWrites(s *ArchiveStatus) {
	if s.Following && s.AwaitsPoint {
		r.Warn(CodeArchiveNeedsBase, "The primary has no restore point since its promotion",
			"If it is lost before it has one, so are all its writes since then.")
	}
}
