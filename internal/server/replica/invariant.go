package replica

import (
	"fmt"

	"github.com/distributedstorage/ds/internal/kv/wire"
)

// These invariants are always checked, and a violation panics. The numbering continues that of
// internal/coord/step/invariant.go.
//
//  6. The version of a key never decreases. Of two records with the same version, the higher one
//     stays.
//  7. Only the current session may write, and only with the epoch stored on the volume.
//  8. A partition's incrementally maintained digest matches its records.

func panicInvariant(invariant int, format string, args ...any) {
	panic(fmt.Sprintf("replica: broken invariant %d: ", invariant) + fmt.Sprintf(format, args...))
}

// assertOutcome checks invariant 6.
func assertOutcome(w *Write, o *Outcome) {
	ok := wire.WriteFailed(o.Code) || !o.Head.Version.Less(o.Prev.Version)
	switch o.Code {
	case wire.Applied:
		ok = ok && o.Head == w.Head && !w.Head.Version.Less(o.Prev.Version)
	case wire.Equal:
		ok = ok && o.Head == w.Head && o.Prev == o.Head
	case wire.Newer:
		ok = ok && o.Head.Newer(w.Head) && o.Prev == o.Head
	}
	if !ok {
		panicInvariant(6, "apply of %v %v to %v %v gave %v %v (outcome %d)", w.Head.Version, w.Head.Kind,
			o.Prev.Version, o.Prev.Kind, o.Head.Version, o.Head.Kind, o.Code)
	}
}

// assertCurrent checks invariant 7.
func (s *Session) assertCurrent() {
	if s.r.session != s {
		panicInvariant(7, "a session is used after another one began")
	}
	if s.admitted && s.epoch != s.r.identity.Epoch {
		panicInvariant(7, "a session of epoch %d at a volume of epoch %d", s.epoch, s.r.identity.Epoch)
	}
}
